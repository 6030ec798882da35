//! Commands: what agents are to do, device by device.
//!
//! A device does as much at once as its limit lets; the rest waits. A command that several
//! devices could carry out goes to the next one when one fails; switching a node on takes
//! all devices that ask for it.

use std::collections::VecDeque;
use std::time::Duration;

use agents::fence::{self, agent_input, remapped};
use agents::standard::output_of;
use pcmk_proto::fencer::Verdict;
use sansio::edge::{ChildEvent, Level};
use sansio::{Mono, Now, mutant};

use super::answers::Asker;
use super::device::{Delay, WATCHDOG, is_fencing, is_watchdog_agent};
use super::search::SearchId;
use super::{Deed, Engine, Runs, Wake, counted, span, targeting};

/// A command that has no timeout of its own, in seconds.
const TIMEOUT_S: i64 = 60;
/// How often an agent is run at most, where the device does not say.
const TRIES: i64 = 2;
/// Commands that wait or run: ten devices are asked for each of 2,000 targets.
const COMMANDS_MAX: usize = 20_000;
/// Before an agent that failed is run again.
const BEFORE_RETRY: Duration = Duration::from_secs(1);

/// A command, by its number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct CommandId(pub(super) u64);

/// What a command is for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    /// Somebody asked for it.
    Request(Asker),
    /// To know which targets a device has.
    List(SearchId),
    /// To know whether it can fence a target.
    Status(SearchId),
}

/// An agent at work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Run {
    begun: Mono,
    tries: i64,
    /// Commands with a higher ID were requested after the agent had started.
    newest: CommandId,
}

impl Run {
    /// [FENCE-29] Whether this run's success also counts for another command. The agent may have
    /// switched the device before a later request, and the target may have changed since. That is
    /// acceptable only while the run's operation is pending, as for merged operations (FENCE-7).
    fn covers(self, id: CommandId, command: &Command, is_pending: bool) -> bool {
        let is_missed = mutant::active("FENCE-29/remove")
            || (mutant::active("FENCE-29/weaken") && command.action != "on");
        let may_need_more = command.action == "on" && !command.others.is_empty();
        ((id <= self.newest || is_pending) && !may_need_more) || is_missed
    }
}

/// See the module's header.
#[derive(Clone, Debug)]
pub(super) struct Command {
    pub(super) purpose: Purpose,
    pub(super) action: String,
    pub(super) target: Option<String>,
    /// The device that does it, once there is one.
    pub(super) device: Option<String>,
    /// Others that could, or must, too.
    pub(super) others: VecDeque<String>,
    /// Where the device has none of its own.
    pub(super) timeout_s: i64,
    /// What the request wants it to be put off; -1: it does not want any delay.
    pub(super) delay_s: i64,
    pub(super) delayed: bool,
    pub(super) run: Option<Run>,
    /// The process ID of the agent that ran last, which links the result to its logged output.
    pid: Option<u32>,
}

impl Command {
    pub(super) fn new(purpose: Purpose, action: &str, target: Option<&str>) -> Self {
        Self {
            purpose,
            action: action.to_owned(),
            target: target.map(str::to_owned),
            device: None,
            others: VecDeque::new(),
            timeout_s: TIMEOUT_S,
            delay_s: 0,
            delayed: false,
            run: None,
            pid: None,
        }
    }

    fn by(&self) -> String {
        match &self.purpose {
            Purpose::Request(asker) => {
                format!("call {} from {}", asker.call.as_deref().unwrap_or("0"), asker.label())
            }
            Purpose::List(_) | Purpose::Status(_) => "call -1 from the fencer itself".into(),
        }
    }
}

impl Engine {
    /// Whether so much waits for agents that more would cost memory without end.
    pub(super) fn is_overloaded(&self) -> bool {
        self.commands.len() >= COMMANDS_MAX
    }

    pub(super) fn add_command(&mut self, command: Command) -> CommandId {
        let id = CommandId(self.number());
        self.commands.insert(id, command);
        id
    }

    /// Gives a command to a device, to be begun when its delay is over and the device free.
    pub(super) fn schedule(&mut self, now: Now, id: CommandId, device_id: &str) {
        let Some(device) = self.devices.get_mut(device_id) else { return };
        let Some(command) = self.commands.get_mut(&id) else { return };
        device.pending.push_back(id);
        command.device = Some(device_id.to_owned());
        (command.run, command.delayed, command.pid) = (None, false, None);
        let delay = device.delay_s(&command.action, command.target.as_deref());
        let (action, target) = (command.action.clone(), command.target.clone());
        let requested_s = command.delay_s;
        let traits = self.agents.traits(&device.def).unwrap_or_default();
        let timeout_s = device.own_timeout_s(&traits, &action).unwrap_or(command.timeout_s);
        let delay = self.bounded(delay, &action, device_id);
        let delay_s = self.drawn(requested_s, delay);
        if delay_s > 0 {
            let target = targeting(target.as_deref());
            let text = format!(
                "Delaying '{action}' action{target} using {device_id} for {delay_s}s | \
                 timeout={timeout_s}s requested_delay={requested_s}s base={}s max={}s",
                delay.base_s, delay.max_s
            );
            self.log(Level::Notice, text);
            if let Some(command) = self.commands.get_mut(&id) {
                command.delayed = true;
            }
            self.alarms.arm(Wake::Delay(id), now.mono + span(delay_s));
        }
        self.pump(now, device_id);
    }

    /// A device's delay with a maximum that is set and a base that does not exceed it.
    fn bounded(&mut self, delay: Delay, action: &str, device: &str) -> Delay {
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
    fn drawn(&mut self, requested_s: i64, Delay { base_s, max_s }: Delay) -> i64 {
        if requested_s < 0 {
            return 0;
        }
        let room = u64::try_from(max_s - base_s).unwrap_or(0);
        let random = if room > 0 { self.rng.below(room) } else { 0 };
        requested_s.saturating_add(base_s).saturating_add(i64::try_from(random).unwrap_or(0))
    }

    pub(super) fn delay_over(&mut self, now: Now, id: CommandId) {
        let Some(command) = self.commands.get_mut(&id) else { return };
        command.delayed = false;
        if let Some(device) = command.device.clone() {
            self.pump(now, &device);
        }
    }

    /// Begins what a device has room for, once its agent is known.
    pub(super) fn pump(&mut self, now: Now, device_id: &str) {
        loop {
            let Some(device) = self.devices.get(device_id) else { return };
            if self.agents.settled(&device.def).is_none() {
                return;
            }
            let runs = |command: &&Command| {
                command.run.is_some() && command.device.as_deref() == Some(device_id)
            };
            let limit = device.limit();
            if limit.is_some_and(|limit| self.commands.values().filter(runs).count() >= limit) {
                return;
            }
            let is_ready = |id: &CommandId| self.commands.get(id).is_some_and(|c| !c.delayed);
            let Some(at) = device.pending.iter().position(is_ready) else { return };
            let next = self.devices.get_mut(device_id).and_then(|device| device.pending.remove(at));
            let Some(id) = next else { return };
            if let Some(command) = self.commands.get_mut(&id) {
                command.run = Some(Run { begun: now.mono, tries: 0, newest: CommandId(self.last) });
            }
            self.begin(now, id);
        }
    }

    /// Runs a command's agent; the watchdog's never.
    fn begin(&mut self, now: Now, id: CommandId) {
        let Some(command) = self.commands.get(&id) else { return };
        let Some(device_id) = command.device.clone() else { return };
        let Some(device) = self.devices.get(&device_id) else { return };
        let Some(traits) = self.agents.traits(&device.def) else { return };
        if is_watchdog_agent(&device.def.agent) {
            return self.watchdog_command(now, id);
        }
        let action = command.action.clone();
        if remapped(&traits, &action) != action {
            let agent = &device.def.agent;
            let (level, why) = if traits.described {
                (Level::Notice, format!("agent '{agent}' does not support reboot"))
            } else {
                (Level::Warning, format!("the metadata of agent '{agent}' could not be retrieved"))
            };
            let target = targeting(command.target.as_deref());
            let text = format!(
                "Remapping 'reboot' action{target} using {device_id} to 'off' because {why}"
            );
            self.log(level, text);
        }
        let Some((command, device)) = self.commands.get(&id).zip(self.devices.get(&device_id))
        else {
            return;
        };
        let traits = traits.at(self.feature_set);
        let wants_number = traits.wants_number && device.param("nodeid").is_none();
        let number = command.target.as_deref().filter(|_| wants_number);
        let number = number.and_then(|target| self.number_of(target));
        let told = agent_input(&device.def, &traits, &action, command.target.as_deref(), number);
        let timeout_s = device.own_timeout_s(&traits, &action).unwrap_or(command.timeout_s);
        // As in Pacemaker, the pause before a retry does not shorten that retry's timeout.
        let spent = command.run.map_or(Duration::ZERO, |run| now.mono.since(run.begun));
        let spent = spent.saturating_sub(BEFORE_RETRY);
        let left = span(timeout_s).saturating_sub(spent).as_millis();
        let agent = device.def.agent.clone();
        if let Some(number) = number {
            let text = format!(
                "Passing '{number}' as nodeid with fence action '{}'{}",
                remapped(&traits, &action),
                targeting(command.target.as_deref())
            );
            self.log(Level::Info, text);
        }
        let left_ms = u64::try_from(left).unwrap_or(u64::MAX).max(1);
        self.spawn(Runs::Command(id), &agent, told.input, told.secrets, left_ms);
    }

    fn number_of(&self, target: &str) -> Option<u32> {
        let mut nodes = self.peer_names.iter().chain(&self.nodes.names);
        nodes.find(|(_, name)| name.eq_ignore_ascii_case(target)).map(|(number, _)| *number)
    }

    /// [FENCE-4] This node ends itself by its watchdog, and nobody else by it.
    fn watchdog_command(&mut self, now: Now, id: CommandId) {
        let Some(command) = self.commands.get(&id) else { return };
        let action = command.action.clone();
        if !is_fencing(&action) {
            self.log(Level::Info, format!("Faking success for {action} watchdog operation"));
            return self.command_ended(now, id, &Verdict::ok());
        }
        let is_us = match command.target.as_deref() {
            Some(target) => self.is_own(target),
            None => mutant::active("FENCE-4/weaken"),
        };
        if (is_us || mutant::active("FENCE-4/remove")) && self.watchdog.covers(self.own()) {
            self.log(
                Level::Critical,
                "Panicking because this node is the target of watchdog fencing",
            );
            // If that hangs, the next order is to be carried out, too.
            self.commands.remove(&id);
            return self.out.push(Deed::Panic);
        }
        let reason =
            format!("Device '{WATCHDOG}' can fence only the local node, if it has a watchdog");
        self.command_ended(now, id, &Verdict::failed(pcmk_types::ExecStatus::Error, reason));
    }

    /// An agent has ended. One that failed is tried again while a good part of its time is
    /// left.
    pub(super) fn agent_ended(&mut self, now: Now, id: CommandId, event: &ChildEvent) {
        let Some(command) = self.commands.get_mut(&id) else { return };
        let Some(run) = &mut command.run else { return };
        run.tries += 1;
        let run = *run;
        command.pid = output_of(event).map(|said| said.pid);
        let device = command.device.as_deref().and_then(|device| self.devices.get(device));
        let traits = device.and_then(|device| self.agents.traits(&device.def));
        let (mut timeout_s, mut tries, mut program) = (command.timeout_s, TRIES, String::new());
        let mut action = command.action.clone();
        if let Some((device, traits)) = device.zip(traits) {
            timeout_s = device.own_timeout_s(&traits, &command.action).unwrap_or(timeout_s);
            action = remapped(&traits, &command.action).to_owned();
            let own = device.param(&format!("pcmk_{action}_retries"));
            tries = own.map_or(TRIES, |own| pcmk_types::number::integer(own).unwrap_or(0));
            program = fence::program(&device.def.agent);
        }
        let mut verdict = Verdict::of_agent(&program, timeout_s, event);
        if super::device::is_fencing(&command.action) {
            verdict.shorten_output();
        }
        self.log_output(program.rsplit('/').next().unwrap_or_default(), event, !verdict.is_ok());
        let early = now.mono.since(run.begun) * 10 < span(timeout_s) * 7;
        let timed_out = verdict.status == Some(pcmk_types::ExecStatus::Timeout);
        if !verdict.is_ok() && !program.is_empty() {
            let agent = program.rsplit('/').next().unwrap_or_default();
            if run.tries >= tries {
                let text = format!(
                    "Attempted to execute agent {agent} ({action}) the maximum number of times \
                     ({tries}) allowed"
                );
                self.log(Level::Info, text);
            } else if !timed_out && early {
                let text = format!("Attempt {} to execute {agent} ({action})", run.tries + 1);
                self.log(Level::Info, text);
                return self.alarms.arm(Wake::Retry(id), now.mono + BEFORE_RETRY);
            }
        }
        self.command_ended(now, id, &verdict);
    }

    pub(super) fn try_again(&mut self, now: Now, id: CommandId) {
        let Some(command) = self.commands.get(&id) else { return };
        match command.device.as_ref().and_then(|device| self.devices.get(device)) {
            None => self.command_ended(now, id, &removed()),
            // The device has a new agent, whose metadata query is still running.
            Some(device) if self.agents.traits(&device.def).is_none() => {
                self.alarms.arm(Wake::Retry(id), now.mono + BEFORE_RETRY);
            }
            Some(_) => self.begin(now, id),
        }
    }

    /// A command has ended on a device: it may go on with the next one.
    pub(super) fn command_ended(&mut self, now: Now, id: CommandId, verdict: &Verdict) {
        let Some(mut command) = self.commands.remove(&id) else { return };
        let run = command.run.take();
        self.alarms.disarm(&Wake::Delay(id));
        let device_id = command.device.clone().unwrap_or_default();
        let known = matches!(&*command.action, "list" | "monitor" | "status");
        if let Some(device) = self.devices.get_mut(&device_id) {
            device.verified |= verdict.is_ok() && known;
        }
        match command.purpose.clone() {
            Purpose::List(search) => {
                let others = if verdict.is_ok() { self.take_lists(&device_id) } else { Vec::new() };
                for search in std::iter::once(search).chain(others) {
                    self.device_listed(now, search, &device_id, verdict);
                }
            }
            Purpose::Status(search) => self.device_told(now, search, &device_id, verdict),
            Purpose::Request(asker) => match self.next_device(&mut command, &device_id, verdict) {
                Some(next) => {
                    self.log_result(&command, verdict, Some(&next), false);
                    self.commands.insert(id, command);
                    self.schedule(now, id, &next);
                }
                None => {
                    self.log_result(&command, verdict, None, false);
                    self.answer_command(&asker, &command, verdict, false);
                    if let Some(run) = run.filter(|_| verdict.is_ok()) {
                        self.answer_twins(now, &command, run, &asker, verdict);
                    }
                }
            },
        }
        self.pump(now, &device_id);
    }

    /// Searches for which a device was to be asked for its targets again: they have the same list.
    fn take_lists(&mut self, device: &str) -> Vec<SearchId> {
        let Some(device) = self.devices.get_mut(device) else { return Vec::new() };
        let mut searches = Vec::new();
        device.pending.retain(|id| match self.commands.get(id).map(|command| &command.purpose) {
            Some(Purpose::List(search)) => {
                searches.push(*search);
                self.commands.remove(id);
                self.alarms.disarm(&Wake::Delay(*id));
                false
            }
            _ => true,
        });
        searches
    }

    /// [FENCE-2] After success the next device that must do it, too; after a failure the
    /// next that could, unless the one that failed must.
    fn next_device(
        &self,
        command: &mut Command,
        device: &str,
        verdict: &Verdict,
    ) -> Option<String> {
        let is_required = |id: &str| {
            let device = self.devices.get(id)?;
            let traits = self.agents.traits(&device.def)?;
            Some(device.is_required(&traits, &command.action))
        };
        if verdict.is_ok() {
            if mutant::active("FENCE-2/remove") {
                return None;
            }
            let at = command.others.iter().position(|id| is_required(id) == Some(true))?;
            return command.others.drain(..=at).next_back();
        }
        if is_required(device) == Some(true) && !mutant::active("FENCE-2/weaken") {
            return None;
        }
        let known = |id: &String| self.devices.contains_key(id);
        let next = command.others.pop_front()?;
        known(&next).then_some(next)
    }

    /// Others that wait for the same action of the same device have it now.
    fn answer_twins(
        &mut self,
        now: Now,
        done: &Command,
        run: Run,
        asker: &Asker,
        verdict: &Verdict,
    ) {
        let is_twin = |command: &Command| {
            let Purpose::Request(other) = &command.purpose else { return false };
            let same = |a: &Option<String>, b: &Option<String>| match (a, b) {
                (Some(a), Some(b)) => a.eq_ignore_ascii_case(b),
                (a, b) => a == b,
            };
            !other.client.eq_ignore_ascii_case(&asker.client)
                && command.action == done.action
                && same(&command.target, &done.target)
                && command.device == done.device
        };
        let operation = asker.operation.as_deref().and_then(|id| self.operations.get(id));
        let is_pending = operation.is_some_and(|operation| !operation.state.is_over());
        let twins = self
            .commands
            .iter()
            .filter(|(id, command)| is_twin(command) && run.covers(**id, command, is_pending));
        for id in twins.map(|(id, _)| *id).collect::<Vec<_>>() {
            let Some(command) = self.commands.remove(&id) else { continue };
            let Purpose::Request(other) = &command.purpose else { continue };
            let text = format!(
                "Merging fencing action '{}'{} originating from client {} with identical fencing \
                 request from client {}",
                command.action,
                targeting(command.target.as_deref()),
                other.label(),
                asker.label()
            );
            self.log(Level::Notice, text);
            self.alarms.disarm(&Wake::Delay(id));
            if let Some(device) = self.devices.get_mut(done.device.as_deref().unwrap_or_default()) {
                device.pending.retain(|waiting| *waiting != id);
            }
            self.log_result(&command, verdict, None, true);
            self.answer_command(other, &command, verdict, true);
        }
        if let Some(device) = &done.device {
            self.pump(now, &device.clone());
        }
    }

    fn log_result(
        &mut self,
        command: &Command,
        verdict: &Verdict,
        next: Option<&str>,
        merged: bool,
    ) {
        let fences = command.target.is_some();
        let level = match (verdict.is_ok(), fences) {
            (true, false) => Level::Debug,
            (true, true) | (false, false) => Level::Notice,
            (false, true) => Level::Error,
        };
        let using = command.device.as_ref().map(|device| format!(" using {device}"));
        let how = match verdict.status {
            Some(pcmk_types::ExecStatus::Done) => format!("returned {}", verdict.exit),
            _ => format!("could not be executed: {}", verdict.status_text()),
        };
        let reason = verdict.reason.as_ref().map(|reason| format!(" ({reason})"));
        let next = next.filter(|_| !verdict.is_ok()).map(|next| format!(", retrying with {next}"));
        let left = command.others.len();
        let left = (left > 0).then(|| format!(" ({} remaining)", counted(left, "device")));
        let text = format!(
            "Operation '{}'{}{}{} {how}{}{}{} | {}{}",
            command.action,
            command.pid.map(|pid| format!(" [{pid}]")).unwrap_or_default(),
            targeting(command.target.as_deref()),
            using.unwrap_or_default(),
            reason.unwrap_or_default(),
            next.unwrap_or_default(),
            left.unwrap_or_default(),
            if merged { "merged " } else { "" },
            command.by()
        );
        self.log(level, text);
    }
}

/// What a command ends with whose device is gone.
pub(super) fn removed() -> Verdict {
    let reason = "Device was removed before action could be executed";
    Verdict::failed(pcmk_types::ExecStatus::NoFenceDevice, reason)
}
