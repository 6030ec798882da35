//! Searches: which devices of this node can do something to a target.
//!
//! Some know by their configuration, others must be asked; an answer is given when all
//! are known.

use std::collections::{BTreeSet, VecDeque};

use agents::fence::{can, targets};
use pcmk_proto::fencer::{Verdict, options};
use sansio::Now;
use sansio::edge::Level;

use super::answers::Asker;
use super::command::{Command, CommandId, Purpose};
use super::device::{Check, Listed, contains};
use super::{Engine, counted, seconds, spawn};

/// How long a list of targets is believed, in seconds.
const LIST_AGE_S: i64 = 60;
/// What a status that is no error says: the target is on, or off.
const KNOWN: [i32; 2] = [0, 2];
/// The agent does not know the target.
const NOT_ITS: i32 = 1;

/// A search, by its number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SearchId(pub(super) u64);

/// What is done with its result.
#[derive(Clone, Debug)]
pub(super) enum Then {
    /// Somebody is told.
    Tell(Asker),
    /// One of them does it.
    Do(CommandId),
}

/// See the module's header.
#[derive(Clone, Debug)]
pub(super) struct Search {
    pub(super) target: Option<String>,
    pub(super) action: Option<String>,
    /// For each device that must be asked, in seconds.
    pub(super) timeout_s: i64,
    /// Whether this node may do it to itself.
    pub(super) on_itself: bool,
    /// Devices that cannot switch on do not count.
    pub(super) only_on: bool,
    /// Devices whose agents are not known yet.
    unknown: BTreeSet<String>,
    /// Devices that have been asked.
    asked: BTreeSet<String>,
    capable: BTreeSet<String>,
    pub(super) then: Then,
}

impl Search {
    pub(super) fn new(target: Option<&str>, action: Option<&str>, then: Then) -> Self {
        Self {
            target: target.map(str::to_owned),
            action: action.map(str::to_owned),
            timeout_s: 0,
            on_itself: false,
            only_on: false,
            unknown: BTreeSet::new(),
            asked: BTreeSet::new(),
            capable: BTreeSet::new(),
            then,
        }
    }
}

/// What is known of a device at once.
enum Seen {
    Can,
    Cannot,
    /// It is being asked.
    Asked,
    /// Its agent has not said yet what it is.
    Unknown,
}

impl Engine {
    /// Begins a search, when the configuration has been read.
    pub(super) fn search(&mut self, now: Now, search: Search) {
        if search.target.is_some() {
            self.retry_agents();
        }
        let id = SearchId(self.number());
        self.searches.insert(id, search);
        if !self.reading {
            self.look(now, id);
        }
    }

    pub(super) fn look(&mut self, now: Now, id: SearchId) {
        let devices: Vec<String> = self.devices.keys().cloned().collect();
        if let Some(search) = self.searches.get_mut(&id) {
            search.unknown = devices.iter().cloned().collect();
        }
        for device in devices {
            self.look_at(now, id, &device);
        }
        self.finish_search(now, id);
    }

    /// A device's agent has said what it is, or the device is gone.
    pub(super) fn look_again(&mut self, now: Now, device: &str) {
        let waiting = self.searches.iter().filter(|(_, search)| search.unknown.contains(device));
        for id in waiting.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.look_at(now, id, device);
            self.finish_search(now, id);
        }
    }

    fn look_at(&mut self, now: Now, id: SearchId, device: &str) {
        let seen = self.see(now, id, device);
        let Some(search) = self.searches.get_mut(&id) else { return };
        match seen {
            Seen::Unknown => return,
            Seen::Asked => {
                search.asked.insert(device.to_owned());
            }
            Seen::Can => {
                search.capable.insert(device.to_owned());
            }
            Seen::Cannot => {}
        }
        search.unknown.remove(device);
    }

    fn see(&mut self, now: Now, id: SearchId, device_id: &str) -> Seen {
        let Some(search) = self.searches.get(&id).cloned() else { return Seen::Cannot };
        let Some(device) = self.devices.get(device_id) else { return Seen::Cannot };
        let Some(traits) = self.agents.settled(&device.def) else { return Seen::Unknown };
        let Some(action) = search.action.as_deref() else { return Seen::Cannot };
        let Some(target) = search.target.as_deref() else { return Seen::Can };
        let (can, why) = if action == "on" && !traits.has(can::ON) {
            (false, "Agent does not support 'on'".to_owned())
        } else if !self.may_here_somehow(device_id, action, target, search.on_itself) {
            (false, "This node is not allowed to execute action".to_owned())
        } else {
            match device.check(&traits) {
                Check::Status | Check::Dynamic if self.is_overloaded() => {
                    (false, "Too many commands are pending".into())
                }
                Check::None => (true, "none".into()),
                Check::Static => (device.lists(target), "static-list".into()),
                Check::Unknown(word) => (false, format!("Invalid pcmk_host_check: {word}")),
                Check::Status => {
                    self.ask_device(now, id, device_id, "status", Some(target), search.timeout_s);
                    return Seen::Asked;
                }
                Check::Dynamic => {
                    // An empty one may have come too early.
                    let fresh = |listed: &&Listed| {
                        !listed.targets.is_empty() && listed.at_s + LIST_AGE_S >= seconds(now)
                    };
                    let Some(listed) = device.listed.as_ref().filter(fresh) else {
                        self.ask_device(now, id, device_id, "list", None, search.timeout_s);
                        return Seen::Asked;
                    };
                    let name = device.alias(target).unwrap_or(target);
                    (contains(&listed.targets, name), "dynamic-list".into())
                }
            }
        };
        let alias = self.devices.get(device_id).and_then(|device| device.alias(target));
        let alias = alias.map(|alias| format!(" (as '{alias}')")).unwrap_or_default();
        let not = if can { "" } else { " not" };
        let text =
            format!("{device_id} is{not} eligible to fence ({action}) {target}{alias}: {why}");
        self.log(Level::Info, text);
        if can { Seen::Can } else { Seen::Cannot }
    }

    /// Whether this node may do an action to a target with a device.
    pub(super) fn may_here(
        &self,
        device: &str,
        action: &str,
        target: &str,
        on_itself: bool,
    ) -> bool {
        let device = self.devices.get(device);
        let traits = device.and_then(|device| self.agents.traits(&device.def));
        if traits.is_some_and(|traits| spawn::is_for_target(&traits, action)) {
            return self.is_own(target);
        }
        on_itself || !self.is_own(target)
    }

    /// The same, where a reboot may become an off and an on.
    fn may_here_somehow(&self, device: &str, action: &str, target: &str, on_itself: bool) -> bool {
        self.may_here(device, action, target, on_itself)
            || (action == "reboot"
                && (self.may_here(device, "off", target, on_itself)
                    || self.may_here(device, "on", target, false)))
    }

    fn ask_device(
        &mut self,
        now: Now,
        id: SearchId,
        device: &str,
        action: &str,
        target: Option<&str>,
        timeout_s: i64,
    ) {
        let purpose = if target.is_some() { Purpose::Status(id) } else { Purpose::List(id) };
        let mut command = Command::new(purpose, action, target);
        if timeout_s > 0 {
            command.timeout_s = timeout_s;
        }
        let command = self.add_command(command);
        self.schedule(now, command, device);
    }

    /// A device has said which targets it has, or could not.
    pub(super) fn device_listed(
        &mut self,
        now: Now,
        id: SearchId,
        device_id: &str,
        verdict: &Verdict,
    ) {
        let target = self.searches.get(&id).and_then(|search| search.target.clone());
        let (target, mut can, mut log) = (target.unwrap_or_default(), false, None);
        if let Some(device) = self.devices.get_mut(device_id) {
            let why = match verdict.status {
                Some(pcmk_types::ExecStatus::Done) => {
                    format!("list returned error code {}", verdict.exit)
                }
                _ => format!(
                    "list could not be executed: {}{}",
                    verdict.status_text(),
                    verdict.because()
                ),
            };
            if verdict.is_ok() {
                let targets = targets(verdict.output.as_deref().unwrap_or_default());
                device.listed = Some(Listed { targets, at_s: seconds(now) });
            } else if device.listed.is_some() {
                let text = format!("Reusing most recent target list for {device_id} because {why}");
                log = Some((Level::Info, text));
            } else {
                device.falls_back = true;
                let text = format!("Assuming {device_id} cannot fence {target} because {why}");
                log = Some((Level::Warning, text));
            }
            let name = device.alias(&target).unwrap_or(&target);
            can = device.listed.as_ref().is_some_and(|listed| contains(&listed.targets, name));
        }
        if let Some((level, text)) = log {
            self.log(level, text);
        }
        self.asked_device_said(now, id, device_id, can);
    }

    /// A device has said how a target is, or could not.
    pub(super) fn device_told(&mut self, now: Now, id: SearchId, device: &str, verdict: &Verdict) {
        let done = verdict.status == Some(pcmk_types::ExecStatus::Done);
        let can = done && KNOWN.contains(&verdict.exit);
        let known = can || (done && verdict.exit == NOT_ITS);
        if !known {
            let why = match done {
                true => format!("status returned unknown code {}", verdict.exit),
                false => format!("status could not be executed: {}", verdict.status_text()),
            };
            let target = self.searches.get(&id).and_then(|search| search.target.clone());
            let target = target.unwrap_or_default();
            let text = format!("Assuming {device} cannot fence {target} because {why}");
            self.log(Level::Warning, text);
        }
        self.asked_device_said(now, id, device, can);
    }

    fn asked_device_said(&mut self, now: Now, id: SearchId, device: &str, can: bool) {
        if let Some(search) = self.searches.get_mut(&id) {
            search.asked.remove(device);
            if can {
                search.capable.insert(device.to_owned());
            }
        }
        self.finish_search(now, id);
    }

    fn finish_search(&mut self, now: Now, id: SearchId) {
        let is_over = |search: &&Search| search.unknown.is_empty() && search.asked.is_empty();
        if self.searches.get(&id).filter(is_over).is_none() {
            return;
        }
        let Some(search) = self.searches.remove(&id) else { return };
        let able = |id: &String| {
            let device = self.devices.get(id)?;
            let traits = self.agents.traits(&device.def)?;
            (!search.only_on || traits.has(can::ON)).then(|| id.clone())
        };
        let capable: VecDeque<String> = search.capable.iter().filter_map(able).collect();
        match &search.then {
            Then::Tell(asker) => {
                let on_itself = asker.options & options::SELF_FENCING != 0;
                self.tell_devices(asker, &search, &capable, on_itself);
            }
            Then::Do(command) => self.devices_found(now, *command, capable),
        }
    }

    /// What could carry a command out is known: the first begins.
    fn devices_found(&mut self, now: Now, id: CommandId, mut capable: VecDeque<String>) {
        let Some(command) = self.commands.get_mut(&id) else { return };
        let target = command.target.clone().unwrap_or_default();
        let found = counted(capable.len(), "matching device");
        let first = capable.pop_front();
        command.others = capable;
        self.log(Level::Info, format!("Found {found} for target '{target}'"));
        match first {
            Some(first) => self.schedule(now, id, &first),
            None => {
                let reason = format!("No device configured for target '{target}'");
                let verdict = Verdict::failed(pcmk_types::ExecStatus::NoFenceDevice, reason);
                self.command_ended(now, id, &verdict);
            }
        }
    }
}
