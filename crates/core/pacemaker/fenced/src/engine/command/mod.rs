//! Commands: the execution of one action by a local fence device (FENCE-15).
//!
//! ```text
//!   queued on a device ─▶ delay ─▶ free slot ─▶ agent runs ─▶ reply
//!         ▲                                     │ ▲ retry │
//!         └───────────── next device ───────────┘ └───────┘
//! ```
//!
//! A device runs at most `pcmk_action_limit` commands at once, and queues the others. If several
//! devices can execute a command, a failure moves it to the next one. An unfencing also continues
//! after a success, until every required device has executed it.

mod result;

use std::collections::VecDeque;
use std::time::Duration;

use agents::fence::{self, agent_input, effective_action};
use agents::standard::output_of;
use pcmk_proto::fencer::ActionResult;
use pcmk_types::ExecStatus;
use sansio::edge::{ChildEvent, Level};
use sansio::{Mono, Now, mutant};

use super::device::{Delay, WATCHDOG, is_fencing, is_watchdog_agent};
use super::ids::{CommandId, SearchId};
use super::requester::Requester;
use super::spawn::ChildPurpose;
use super::{Engine, EngineOutput, Timer, duration_s, targeting};

/// The timeout of a command whose request specifies none.
const DEFAULT_TIMEOUT_S: i64 = 60;
/// The maximum number of attempts, if the device does not set `pcmk_ACTION_retries`.
const DEFAULT_MAX_ATTEMPTS: i64 = 2;
/// The limit of queued and running commands. It allows for ten devices in each of 2,000 searches.
const MAX_COMMANDS: usize = 20_000;
/// The pause before a failed agent is run again.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Why a command is executed, which determines where its result goes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum CommandPurpose {
    /// A client or peer has requested it.
    Request(Requester),
    /// A search needs the device's targets (`pcmk_host_check=dynamic-list`).
    List(SearchId),
    /// A search needs to know whether the device can fence its target (`pcmk_host_check=status`).
    Status(SearchId),
}

/// The execution of a command on one device, including its retries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Run {
    started: Mono,
    /// The number of times that the agent has exited.
    attempts: i64,
    /// The latest ID that had been assigned when the run began. Commands with a higher ID were
    /// requested after the agent had started.
    last_id_at_start: CommandId,
}

/// An action, such as `reboot` or `monitor`, that is waiting for a local device or running on it.
#[derive(Clone, Debug)]
pub(super) struct Command {
    purpose: CommandPurpose,
    pub(super) action: String,
    pub(super) target: Option<String>,
    /// The device that executes it, or `None` while the search for devices is pending.
    pub(super) device: Option<String>,
    /// Further capable devices, which are fallbacks or are required for unfencing.
    pub(super) other_devices: VecDeque<String>,
    /// The request's timeout. The device's `pcmk_ACTION_timeout` overrides it.
    pub(super) timeout_s: i64,
    /// The delay that the request specifies. A negative value also disables the device's delays.
    pub(super) delay_s: i64,
    /// Whether its delay timer is running.
    is_delayed: bool,
    /// The execution on the current device, or `None` while the command is queued.
    run: Option<Run>,
    /// The process ID of the agent that ran last, which links the result to its logged output.
    pid: Option<u32>,
}

impl Command {
    pub(super) fn new(purpose: CommandPurpose, action: &str, target: Option<&str>) -> Self {
        Self {
            purpose,
            action: action.to_owned(),
            target: target.map(str::to_owned),
            device: None,
            other_devices: VecDeque::new(),
            timeout_s: DEFAULT_TIMEOUT_S,
            delay_s: 0,
            is_delayed: false,
            run: None,
            pid: None,
        }
    }

    /// Describes the requester for log messages.
    fn requester_text(&self) -> String {
        match &self.purpose {
            CommandPurpose::Request(requester) => {
                format!(
                    "call {} from {}",
                    requester.call_id.as_deref().unwrap_or("0"),
                    requester.label()
                )
            }
            CommandPurpose::List(_) | CommandPurpose::Status(_) => {
                "call -1 from the fencer itself".into()
            }
        }
    }
}

impl Engine {
    /// Whether the limit of pending commands is reached, so that new ones must be rejected.
    pub(super) fn is_overloaded(&self) -> bool {
        self.commands.len() >= MAX_COMMANDS
    }

    pub(super) fn add_command(&mut self, command: Command) -> CommandId {
        let id = CommandId(self.next_id());
        self.commands.insert(id, command);
        id
    }

    /// Queues a command on a device. It starts when its delay has expired and the device has a free
    /// slot.
    pub(super) fn queue_command(&mut self, now: Now, id: CommandId, device_id: &str) {
        let Some(device) = self.devices.get_mut(device_id) else { return };
        let Some(command) = self.commands.get_mut(&id) else { return };
        debug_assert!(command.run.is_none(), "a command runs on one device at a time");
        device.queue.push_back(id);
        command.device = Some(device_id.to_owned());
        (command.run, command.is_delayed, command.pid) = (None, false, None);
        let delay = device.delay(&command.action, command.target.as_deref());
        let (action, target) = (command.action.clone(), command.target.clone());
        let requested_s = command.delay_s;
        let capabilities = self.metadata.capabilities(&device.def).unwrap_or_default();
        let timeout_s =
            device.action_timeout_s(&capabilities, &action).unwrap_or(command.timeout_s);
        let delay = self.clamp_delay(delay, &action, device_id);
        let delay_s = self.draw_delay_s(requested_s, delay);
        if delay_s > 0 {
            let target = targeting(target.as_deref());
            let text = format!(
                "Delaying '{action}' action{target} using {device_id} for {delay_s}s | \
                 timeout={timeout_s}s requested_delay={requested_s}s base={}s max={}s",
                delay.base_s, delay.max_s
            );
            self.log(Level::Notice, text);
            if let Some(command) = self.commands.get_mut(&id) {
                command.is_delayed = true;
            }
            self.timers.arm(Timer::Delay(id), now.mono + duration_s(delay_s));
        }
        self.start_ready_commands(now, device_id);
    }

    /// Limits the base delay to the maximum, which defaults to the base delay.
    fn clamp_delay(&mut self, delay: Delay, action: &str, device: &str) -> Delay {
        let max_s = if delay.max_s == 0 { delay.base_s } else { delay.max_s };
        if delay.base_s > max_s {
            let text = format!(
                "pcmk_delay_base ({}s) is larger than pcmk_delay_max ({max_s}s) for {action} using \
                 {device} (limiting to maximum delay)",
                delay.base_s
            );
            self.log(Level::Warning, text);
        }
        Delay { base_s: delay.base_s.min(max_s), max_s }
    }

    /// The requested delay plus a random one between the device's base and maximum.
    fn draw_delay_s(&mut self, requested_s: i64, Delay { base_s, max_s }: Delay) -> i64 {
        if requested_s < 0 {
            return 0;
        }
        let range_s = u64::try_from(max_s - base_s).unwrap_or(0);
        let random = if range_s > 0 { self.rng.below(range_s) } else { 0 };
        requested_s.saturating_add(base_s).saturating_add(i64::try_from(random).unwrap_or(0))
    }

    pub(super) fn on_delay_expired(&mut self, now: Now, id: CommandId) {
        let Some(command) = self.commands.get_mut(&id) else { return };
        command.is_delayed = false;
        if let Some(device) = command.device.clone() {
            self.start_ready_commands(now, &device);
        }
    }

    /// Starts a device's queued commands whose delay has expired, up to `pcmk_action_limit`.
    /// Nothing starts while the agent's metadata is being queried.
    pub(super) fn start_ready_commands(&mut self, now: Now, device_id: &str) {
        loop {
            let Some(device) = self.devices.get(device_id) else { return };
            if self.metadata.settled_capabilities(&device.def).is_none() {
                return;
            }
            let is_running = |command: &&Command| {
                command.run.is_some() && command.device.as_deref() == Some(device_id)
            };
            let limit = device.action_limit();
            if limit.is_some_and(|limit| self.commands.values().filter(is_running).count() >= limit)
            {
                return;
            }
            let is_ready = |id: &CommandId| self.commands.get(id).is_some_and(|c| !c.is_delayed);
            let Some(at) = device.queue.iter().position(is_ready) else { return };
            let next = self.devices.get_mut(device_id).and_then(|device| device.queue.remove(at));
            let Some(id) = next else { return };
            if let Some(command) = self.commands.get_mut(&id) {
                debug_assert!(command.run.is_none(), "a running command is in no queue");
                command.run = Some(Run {
                    started: now.mono,
                    attempts: 0,
                    last_id_at_start: CommandId(self.last_id),
                });
            }
            self.start_attempt(now, id);
        }
    }

    /// Starts an attempt of a command by spawning its agent. The fencer executes the commands of
    /// the watchdog device itself.
    fn start_attempt(&mut self, now: Now, id: CommandId) {
        let Some(command) = self.commands.get(&id) else { return };
        debug_assert!(
            command.run.is_some() && !command.is_delayed,
            "an agent starts only in a slot of its device, and after its delay"
        );
        let Some(device_id) = command.device.clone() else { return };
        let Some(device) = self.devices.get(&device_id) else { return };
        let Some(capabilities) = self.metadata.capabilities(&device.def) else { return };
        if is_watchdog_agent(&device.def.agent) {
            return self.execute_watchdog_command(now, id);
        }
        let action = command.action.clone();
        if effective_action(&capabilities, &action) != action {
            let agent = &device.def.agent;
            let (level, reason) = if capabilities.has_metadata {
                (Level::Notice, format!("agent '{agent}' does not support reboot"))
            } else {
                (Level::Warning, format!("the metadata of agent '{agent}' could not be retrieved"))
            };
            let target = targeting(command.target.as_deref());
            let text = format!(
                "Remapping 'reboot' action{target} using {device_id} to 'off' because {reason}"
            );
            self.log(level, text);
        }
        let Some((command, device)) = self.commands.get(&id).zip(self.devices.get(&device_id))
        else {
            return;
        };
        let capabilities = capabilities.for_feature_set(self.feature_set);
        let needs_node_id = capabilities.takes_node_id && device.param("nodeid").is_none();
        let node_id = command.target.as_deref().filter(|_| needs_node_id);
        let node_id = node_id.and_then(|target| self.nodes.id_of(target));
        let input =
            agent_input(&device.def, &capabilities, &action, command.target.as_deref(), node_id);
        let timeout_s =
            device.action_timeout_s(&capabilities, &action).unwrap_or(command.timeout_s);
        // As in Pacemaker, the pause before a retry does not shorten that retry's timeout.
        let spent = command.run.map_or(Duration::ZERO, |run| now.mono.since(run.started));
        let spent = spent.saturating_sub(RETRY_DELAY);
        let remaining = duration_s(timeout_s).saturating_sub(spent).as_millis();
        let agent = device.def.agent.clone();
        if let Some(node_id) = node_id {
            let text = format!(
                "Passing '{node_id}' as nodeid with fence action '{}'{}",
                effective_action(&capabilities, &action),
                targeting(command.target.as_deref())
            );
            self.log(Level::Info, text);
        }
        let remaining_ms = u64::try_from(remaining).unwrap_or(u64::MAX).max(1);
        self.spawn(ChildPurpose::Command(id), &agent, input.lines, input.secrets, remaining_ms);
    }

    /// [FENCE-4] Executes a command of the watchdog device, which can fence only the local node.
    ///
    /// This node panics only if it is the named target and has a watchdog. Otherwise a request for
    /// another node would reset a healthy node, and leave the real target running.
    fn execute_watchdog_command(&mut self, now: Now, id: CommandId) {
        let Some(command) = self.commands.get(&id) else { return };
        let action = command.action.clone();
        if !is_fencing(&action) {
            self.log(Level::Info, format!("Faking success for {action} watchdog operation"));
            return self.on_command_result(now, id, &ActionResult::ok());
        }
        let is_local_target = match command.target.as_deref() {
            Some(target) => self.is_local(target),
            None => mutant::active("FENCE-4/weaken"),
        };
        if (is_local_target || mutant::active("FENCE-4/remove"))
            && self.watchdog.covers(self.node_name())
        {
            self.log(
                Level::Critical,
                "Panicking because this node is the target of watchdog fencing",
            );
            // Free the device's slot, so that another request can still run if the reset hangs.
            self.commands.remove(&id);
            return self.out.push(EngineOutput::Panic);
        }
        let reason =
            format!("Device '{WATCHDOG}' can fence only the local node, if it has a watchdog");
        self.on_command_result(now, id, &ActionResult::failed(ExecStatus::Error, reason));
    }

    /// Handles the exit of a command's agent. A failure other than a timeout is retried if the
    /// device allows another attempt and more than 30% of the timeout remains.
    pub(super) fn on_agent_exit(&mut self, now: Now, id: CommandId, event: &ChildEvent) {
        let Some(command) = self.commands.get_mut(&id) else { return };
        let Some(run) = &mut command.run else { return };
        run.attempts += 1;
        let run = *run;
        command.pid = output_of(event).map(|output| output.pid);
        let device = command.device.as_deref().and_then(|device| self.devices.get(device));
        let capabilities = device.and_then(|device| self.metadata.capabilities(&device.def));
        let (mut timeout_s, mut max_attempts, mut program) =
            (command.timeout_s, DEFAULT_MAX_ATTEMPTS, String::new());
        let mut action = command.action.clone();
        if let Some((device, capabilities)) = device.zip(capabilities) {
            timeout_s =
                device.action_timeout_s(&capabilities, &command.action).unwrap_or(timeout_s);
            action = effective_action(&capabilities, &command.action).to_owned();
            let retries = device.param(&format!("pcmk_{action}_retries"));
            max_attempts = retries.map_or(DEFAULT_MAX_ATTEMPTS, |retries| {
                pcmk_types::number::integer(retries).unwrap_or(0)
            });
            program = fence::agent_path(&device.def.agent);
        }
        let mut result = ActionResult::from_child_event(&program, timeout_s, event);
        if is_fencing(&command.action) {
            result.shorten_output();
        }
        let agent = program.rsplit('/').next().unwrap_or_default();
        self.log_agent_output(agent, event, !result.is_ok());
        self.journal_agent_failure(id, event, &result);
        let has_time_left = now.mono.since(run.started) * 10 < duration_s(timeout_s) * 7;
        let timed_out = result.status == Some(ExecStatus::Timeout);
        // The program is unknown, and there is no retry, if the device was removed or given a new
        // agent while this one ran.
        if !result.is_ok() && !program.is_empty() {
            if run.attempts >= max_attempts {
                let text = format!(
                    "Attempted to execute agent {agent} ({action}) the maximum number of times \
                     ({max_attempts}) allowed"
                );
                self.log(Level::Info, text);
            } else if !timed_out && has_time_left {
                let text = format!("Attempt {} to execute {agent} ({action})", run.attempts + 1);
                self.log(Level::Info, text);
                return self.timers.arm(Timer::Retry(id), now.mono + RETRY_DELAY);
            }
        }
        self.on_command_result(now, id, &result);
    }

    /// [FENCE-37] Drops the commands of a cancelled operation, and kills their agents.
    pub(super) fn cancel_commands(&mut self, now: Now, operation: &str) {
        let is_cancelled = |command: &Command| match &command.purpose {
            CommandPurpose::Request(it) => it.operation_id.as_deref() == Some(operation),
            CommandPurpose::List(_) | CommandPurpose::Status(_) => false,
        };
        let cancelled = self.commands.iter().filter(|(_, command)| is_cancelled(command));
        for id in cancelled.map(|(id, _)| *id).collect::<Vec<_>>() {
            let device_id = self.commands.remove(&id).and_then(|command| command.device);
            self.timers.disarm(&Timer::Delay(id));
            self.timers.disarm(&Timer::Retry(id));
            self.kill_agent(id);
            let Some(device_id) = device_id else { continue };
            if let Some(device) = self.devices.get_mut(&device_id) {
                device.queue.retain(|waiting| *waiting != id);
            }
            self.start_ready_commands(now, &device_id);
        }
    }

    /// Starts the next attempt of a command after the pause that follows a failure.
    pub(super) fn retry_command(&mut self, now: Now, id: CommandId) {
        let Some(command) = self.commands.get(&id) else { return };
        match command.device.as_ref().and_then(|device| self.devices.get(device)) {
            None => self.on_command_result(now, id, &device_removed()),
            // The device has a new agent, whose metadata query is still running.
            Some(device) if self.metadata.capabilities(&device.def).is_none() => {
                self.timers.arm(Timer::Retry(id), now.mono + RETRY_DELAY);
            }
            Some(_) => self.start_attempt(now, id),
        }
    }
}

/// The result of a command whose device was removed before the command could run.
pub(super) fn device_removed() -> ActionResult {
    let reason = "Device was removed before action could be executed";
    ActionResult::failed(ExecStatus::NoFenceDevice, reason)
}
