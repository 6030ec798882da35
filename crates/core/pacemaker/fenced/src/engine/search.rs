//! Searches for the local devices that can execute an action on a target (FENCE-13).
//!
//! A static host list gives the answer at once. For other devices, the search runs the agent's
//! `list` or `status` action. It completes when the answer is known for every device.

use std::collections::{BTreeSet, VecDeque};

use agents::fence::{DeviceSupport, parse_targets};
use pcmk_proto::fencer::{ActionResult, options};
use pcmk_types::ExecStatus;
use sansio::Now;
use sansio::edge::Level;

use super::command::{Command, CommandPurpose};
use super::device::{HostCheck, is_watchdog_agent, runs_on_target_only};
use super::ids::{CommandId, SearchId};
use super::requester::Requester;
use super::{Engine, epoch_s, pluralize};

/// The exit statuses of `status` that mean that the target is on or off, so the device controls it.
const STATUS_ON_OR_OFF: [i32; 2] = [0, 2];
/// The exit status of `status` that means that the agent does not know the target.
const STATUS_UNKNOWN_TARGET: i32 = 1;

/// What a search's result is used for.
#[derive(Clone, Debug)]
pub(super) enum SearchPurpose {
    /// The devices are listed in the reply to a query.
    Query(Requester),
    /// The devices execute a command that names none.
    Command(CommandId),
}

/// A pending search. Without a target, it matches every device.
#[derive(Clone, Debug)]
pub(super) struct Search {
    pub(super) target: Option<String>,
    pub(super) action: Option<String>,
    /// The timeout of each `list` or `status` action, or 0 for the default.
    pub(super) timeout_s: i64,
    /// Whether this node may execute the action if it is the target.
    pub(super) allows_self_fencing: bool,
    /// Whether devices that do not support `on` are excluded.
    pub(super) needs_on_support: bool,
    /// The devices that have not been checked yet, because their agent's metadata is being queried.
    awaiting_metadata: BTreeSet<String>,
    /// The devices whose `list` or `status` action is pending.
    awaiting_agent: BTreeSet<String>,
    capable: BTreeSet<String>,
    purpose: SearchPurpose,
}

impl Search {
    pub(super) fn new(target: Option<&str>, action: Option<&str>, purpose: SearchPurpose) -> Self {
        Self {
            target: target.map(str::to_owned),
            action: action.map(str::to_owned),
            timeout_s: 0,
            allows_self_fencing: false,
            needs_on_support: false,
            awaiting_metadata: BTreeSet::new(),
            awaiting_agent: BTreeSet::new(),
            capable: BTreeSet::new(),
            purpose,
        }
    }
}

/// The immediate result of checking one device for a search.
enum Eligibility {
    Capable,
    Incapable,
    /// A `list` or `status` command has been queued.
    AwaitingAgent,
    AwaitingMetadata,
}

impl Engine {
    /// Begins a search. While the configuration is being read, the search waits for it.
    pub(super) fn start_search(&mut self, now: Now, search: Search) {
        if search.target.is_some() {
            self.retry_failed_metadata();
        }
        let id = SearchId(self.next_id());
        self.searches.insert(id, search);
        if !self.config.is_reading() {
            self.run_search(now, id);
        }
    }

    /// Checks every registered device for a search. It runs again when the configuration changes.
    pub(super) fn run_search(&mut self, now: Now, id: SearchId) {
        let devices: Vec<String> = self.devices.keys().cloned().collect();
        if let Some(search) = self.searches.get_mut(&id) {
            search.awaiting_metadata = devices.iter().cloned().collect();
        }
        for device in devices {
            self.check_device(now, id, &device);
        }
        self.complete_search_if_ready(now, id);
    }

    /// Resumes the searches that waited for a device, after its agent's metadata query has
    /// completed or the device was removed.
    pub(super) fn resume_searches(&mut self, now: Now, device: &str) {
        let waiting =
            self.searches.iter().filter(|(_, search)| search.awaiting_metadata.contains(device));
        for id in waiting.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.check_device(now, id, device);
            self.complete_search_if_ready(now, id);
        }
    }

    fn check_device(&mut self, now: Now, id: SearchId, device: &str) {
        let eligibility = self.eligibility(now, id, device);
        let Some(search) = self.searches.get_mut(&id) else { return };
        match eligibility {
            Eligibility::AwaitingMetadata => return,
            Eligibility::AwaitingAgent => {
                search.awaiting_agent.insert(device.to_owned());
            }
            Eligibility::Capable => {
                search.capable.insert(device.to_owned());
            }
            Eligibility::Incapable => {}
        }
        search.awaiting_metadata.remove(device);
    }

    /// Applies a device's host check to a search, and logs the result if it is known at once.
    fn eligibility(&mut self, now: Now, id: SearchId, device_id: &str) -> Eligibility {
        let Some(search) = self.searches.get(&id).cloned() else { return Eligibility::Incapable };
        let Some(device) = self.devices.get(device_id) else { return Eligibility::Incapable };
        let Some(capabilities) = self.metadata.settled_capabilities(&device.def) else {
            return Eligibility::AwaitingMetadata;
        };
        let Some(action) = search.action.as_deref() else { return Eligibility::Incapable };
        let Some(target) = search.target.as_deref() else { return Eligibility::Capable };
        let (is_capable, reason) = if action == "on" && !capabilities.supports(DeviceSupport::ON) {
            (false, "Agent does not support 'on'".to_owned())
        } else if !self.may_execute_any_phase(device_id, action, target, search.allows_self_fencing)
        {
            (false, "This node is not allowed to execute action".to_owned())
        } else {
            match device.host_check(&capabilities) {
                // The watchdog device has no agent to ask. Its commands would succeed for any
                // target, and before the search has begun to wait for them.
                HostCheck::Status | HostCheck::DynamicList
                    if is_watchdog_agent(&device.def.agent) =>
                {
                    (self.is_local(target), "A watchdog fences only its own node".into())
                }
                HostCheck::Status | HostCheck::DynamicList if self.is_overloaded() => {
                    (false, "Too many commands are pending".into())
                }
                HostCheck::None => (true, "none".into()),
                HostCheck::StaticList => (device.lists_target(target), "static-list".into()),
                HostCheck::Invalid(value) => (false, format!("Invalid pcmk_host_check: {value}")),
                HostCheck::Status => {
                    self.queue_host_check(now, id, device_id, Some(target), search.timeout_s);
                    return Eligibility::AwaitingAgent;
                }
                HostCheck::DynamicList if device.has_fresh_targets(epoch_s(now)) => {
                    (device.is_cached_target(target), "dynamic-list".into())
                }
                HostCheck::DynamicList => {
                    self.queue_host_check(now, id, device_id, None, search.timeout_s);
                    return Eligibility::AwaitingAgent;
                }
            }
        };
        let alias = self.devices.get(device_id).and_then(|device| device.port_for(target));
        let alias = alias.map(|alias| format!(" (as '{alias}')")).unwrap_or_default();
        let not = if is_capable { "" } else { " not" };
        let text =
            format!("{device_id} is{not} eligible to fence ({action}) {target}{alias}: {reason}");
        self.log(Level::Info, text);
        if is_capable { Eligibility::Capable } else { Eligibility::Incapable }
    }

    /// Whether this node may execute an action on a target with a device. An `on_target` action
    /// runs only on the target. Any other action runs there only if self-fencing is allowed.
    pub(super) fn may_execute(
        &self,
        device: &str,
        action: &str,
        target: &str,
        allows_self_fencing: bool,
    ) -> bool {
        let device = self.devices.get(device);
        let capabilities = device.and_then(|device| self.metadata.capabilities(&device.def));
        if capabilities.is_some_and(|capabilities| runs_on_target_only(&capabilities, action)) {
            return self.is_local(target);
        }
        allows_self_fencing || !self.is_local(target)
    }

    /// Like [`Engine::may_execute`], but a reboot is also allowed if this node may execute the
    /// `off` or the `on` to which a topology can remap it.
    fn may_execute_any_phase(
        &self,
        device: &str,
        action: &str,
        target: &str,
        allows_self_fencing: bool,
    ) -> bool {
        self.may_execute(device, action, target, allows_self_fencing)
            || (action == "reboot"
                && (self.may_execute(device, "off", target, allows_self_fencing)
                    || self.may_execute(device, "on", target, false)))
    }

    /// Queues a `status` command if there is a target, and otherwise a `list` command.
    fn queue_host_check(
        &mut self,
        now: Now,
        id: SearchId,
        device: &str,
        target: Option<&str>,
        timeout_s: i64,
    ) {
        let (purpose, action) = match target {
            Some(_) => (CommandPurpose::Status(id), "status"),
            None => (CommandPurpose::List(id), "list"),
        };
        let mut command = Command::new(purpose, action, target);
        if timeout_s > 0 {
            command.timeout_s = timeout_s;
        }
        let command = self.add_command(command);
        self.queue_command(now, command, device);
    }

    /// Handles the result of a device's `list` action. After a failure, an earlier list is reused.
    pub(super) fn on_list_result(
        &mut self,
        now: Now,
        id: SearchId,
        device_id: &str,
        result: &ActionResult,
    ) {
        let target = self.searches.get(&id).and_then(|search| search.target.clone());
        let (target, mut is_capable, mut log) = (target.unwrap_or_default(), false, None);
        if let Some(device) = self.devices.get_mut(device_id) {
            let reason = match result.status {
                Some(ExecStatus::Done) => {
                    format!("list returned error code {}", result.exit)
                }
                _ => format!(
                    "list could not be executed: {}{}",
                    result.status_text(),
                    result.reason_suffix()
                ),
            };
            if result.is_ok() {
                let targets = parse_targets(result.output.as_deref().unwrap_or_default());
                device.cache_targets(targets, epoch_s(now));
            } else if device.has_cached_targets() {
                let text =
                    format!("Reusing most recent target list for {device_id} because {reason}");
                log = Some((Level::Info, text));
            } else {
                device.fall_back_to_status();
                let text = format!("Assuming {device_id} cannot fence {target} because {reason}");
                log = Some((Level::Warning, text));
            }
            is_capable = device.is_cached_target(&target);
        }
        if let Some((level, text)) = log {
            self.log(level, text);
        }
        self.on_host_check_result(now, id, device_id, is_capable);
    }

    /// Handles the result of a device's `status` action.
    pub(super) fn on_status_result(
        &mut self,
        now: Now,
        id: SearchId,
        device: &str,
        result: &ActionResult,
    ) {
        let done = result.status == Some(ExecStatus::Done);
        let is_capable = done && STATUS_ON_OR_OFF.contains(&result.exit);
        let is_valid_status = is_capable || (done && result.exit == STATUS_UNKNOWN_TARGET);
        if !is_valid_status {
            let reason = match done {
                true => format!("status returned unknown code {}", result.exit),
                false => format!("status could not be executed: {}", result.status_text()),
            };
            let target = self.searches.get(&id).and_then(|search| search.target.clone());
            let target = target.unwrap_or_default();
            let text = format!("Assuming {device} cannot fence {target} because {reason}");
            self.log(Level::Warning, text);
        }
        self.on_host_check_result(now, id, device, is_capable);
    }

    fn on_host_check_result(&mut self, now: Now, id: SearchId, device: &str, is_capable: bool) {
        if let Some(search) = self.searches.get_mut(&id) {
            search.awaiting_agent.remove(device);
            if is_capable {
                search.capable.insert(device.to_owned());
            }
        }
        self.complete_search_if_ready(now, id);
    }

    /// Completes a search if no device is pending.
    fn complete_search_if_ready(&mut self, now: Now, id: SearchId) {
        let is_complete = |search: &&Search| {
            search.awaiting_metadata.is_empty() && search.awaiting_agent.is_empty()
        };
        if self.searches.get(&id).filter(is_complete).is_none() {
            return;
        }
        let Some(search) = self.searches.remove(&id) else { return };
        let usable = |id: &String| {
            let device = self.devices.get(id)?;
            let capabilities = self.metadata.capabilities(&device.def)?;
            (!search.needs_on_support || capabilities.supports(DeviceSupport::ON))
                .then(|| id.clone())
        };
        let capable: VecDeque<String> = search.capable.iter().filter_map(usable).collect();
        match &search.purpose {
            SearchPurpose::Query(requester) => {
                let allows_self_fencing = requester.options & options::SELF_FENCING != 0;
                self.reply_to_query(requester, &search, &capable, allows_self_fencing);
            }
            SearchPurpose::Command(command) => self.execute_on_devices(now, *command, capable),
        }
    }

    /// Queues a command on the first capable device, or fails it if there is none.
    fn execute_on_devices(&mut self, now: Now, id: CommandId, mut capable: VecDeque<String>) {
        let Some(command) = self.commands.get_mut(&id) else { return };
        let target = command.target.clone().unwrap_or_default();
        let found = pluralize(capable.len(), "matching device");
        let first = capable.pop_front();
        command.other_devices = capable;
        self.log(Level::Info, format!("Found {found} for target '{target}'"));
        match first {
            Some(first) => self.queue_command(now, id, &first),
            None => {
                let reason = format!("No device configured for target '{target}'");
                let result = ActionResult::failed(ExecStatus::NoFenceDevice, reason);
                self.on_command_result(now, id, &result);
            }
        }
    }
}
