//! Devices and levels come and go: by the configuration, and by clients.

use std::collections::btree_map::Entry;
use std::time::Duration;

use agents::fence::{Definition, Parameters, host_list};
use pcmk_proto::fencer::Verdict;
use pcmk_types::codes::ExitCode;
use sansio::Now;
use sansio::edge::Level as LogLevel;

use super::answers::Notice;
use super::command::removed;
use super::device::{Device, WATCHDOG, is_watchdog_agent};
use super::search::SearchId;
use super::topology::{Level, Topology};
use super::{Engine, Wake, checks, counted};
use crate::configured::Configured;

/// Devices that clients can register, as a bound.
const DEVICES_MAX: usize = 10_000;
/// How long the CIB manager may take to tell the first configuration before this node counts
/// as one without devices.
const FIRST: Duration = Duration::from_secs(5);

impl Engine {
    /// The configuration is being read anew: who asks for devices waits for it.
    pub fn reading(&mut self) {
        self.reading = true;
    }

    /// The first configuration is to come: who asks for devices waits for it, though not long,
    /// and who wants something fenced as long as it takes.
    pub fn begins(&mut self, now: Now) {
        self.reading = true;
        self.knows_levels = false;
        self.alarms.arm(Wake::First, now.mono + FIRST);
    }

    /// Takes over what the configuration says; nothing where it could not be read.
    pub fn configured(&mut self, now: Now, configured: Option<Configured>) {
        self.reading = false;
        self.alarms.disarm(&Wake::First);
        if let Some(configured) = configured {
            self.nodes = configured.nodes;
            self.feature_set = configured.feature_set;
            self.watchdog.timeout_ms = configured.watchdog_ms;
            self.watchdog.nodes.clear();
            self.take_levels(&configured.levels);
            self.take_devices(now, configured.devices);
            self.presume_watchdogs();
            self.knows_levels = true;
        }
        if self.knows_levels {
            for (asker, message) in std::mem::take(&mut self.early) {
                if let Err(why) = self.begin_operation(now, asker.clone(), &message) {
                    self.answer(&asker, &asker.reply(&why));
                }
            }
        }
        let waiting: Vec<SearchId> = self.searches.keys().copied().collect();
        for search in waiting {
            self.look(now, search);
        }
    }

    /// Replaces the topology if the CIB's levels have changed. Until then, the levels that
    /// clients registered stay in effect.
    fn take_levels(&mut self, levels: &[Level]) {
        if self.cib_levels == levels {
            return;
        }
        self.cib_levels = levels.to_vec();
        let mut topology = Topology::default();
        let added: Vec<(String, Verdict)> = levels
            .iter()
            .map(|level| match topology.add(level) {
                Ok(()) => (level.label(), Verdict::ok()),
                Err(why) => (level.label(), Verdict::invalid(ExitCode::INVALID_PARAM, why)),
            })
            .collect();
        self.topology = topology;
        for (label, verdict) in added {
            if let Some(why) = &verdict.reason {
                self.log(LogLevel::Warning, format!("Ignoring topology level {label}: {why}"));
            }
            self.notify_change(Notice::LevelAdded, &verdict, &label);
        }
    }

    fn take_devices(&mut self, now: Now, devices: Vec<Definition>) {
        let mut gone: Vec<String> =
            self.devices.iter().filter(|(_, d)| d.from_cib).map(|(id, _)| id.clone()).collect();
        let has_watchdog = devices.iter().any(|def| def.id == WATCHDOG);
        let mut all = devices;
        if self.watchdog.timeout_ms > 0 && !has_watchdog {
            // Nobody has configured it: then all nodes have one.
            let (id, agent) = (WATCHDOG.to_owned(), "fence_watchdog".to_owned());
            all.push(Definition {
                id,
                agent,
                namespace: Some("internal".into()),
                ..Definition::default()
            });
        }
        for def in all {
            let id = def.id.clone();
            match self.register(now, def, true) {
                Ok(()) if self.devices.contains_key(&id) => gone.retain(|other| *other != id),
                Ok(()) => {}
                Err(why) => self.log(LogLevel::Error, why),
            }
        }
        for id in gone {
            self.unregister(now, &id, true);
        }
    }

    /// Registers a device, or another definition of one.
    ///
    /// # Errors
    /// Why it is not.
    pub(super) fn register(
        &mut self,
        now: Now,
        def: Definition,
        from_cib: bool,
    ) -> Result<(), String> {
        let Some(mut def) = self.as_watchdog(def.with_plugin_wrapped())? else {
            self.unregister(now, WATCHDOG, from_cib);
            return Ok(());
        };
        let odd = take_action(&mut def);
        let id = def.id.clone();
        if !from_cib && self.devices.len() >= DEVICES_MAX && !self.devices.contains_key(&id) {
            return Err(format!(
                "Cannot register device '{id}': the limit of {DEVICES_MAX} devices is reached"
            ));
        }
        let is_same = |old: &Device| {
            old.def.agent.eq_ignore_ascii_case(&def.agent)
                && plain(&old.def.params).eq(plain(&def.params))
                && (old.def.unfences == def.unfences || !from_cib)
        };
        self.want_agent(&def.agent);
        let is_known = self.devices.get(&id).is_some_and(is_same);
        if !is_known {
            let mut device = Device::new(def);
            for text in odd.into_iter().chain(checks::warnings(&device)) {
                self.log(LogLevel::Warning, text);
            }
            if let Some(old) = self.devices.remove(&id) {
                // What waits for it waits for the device, not for its parameters.
                (device.from_cib, device.from_client) = (old.from_cib, old.from_client);
                device.pending = old.pending;
            }
            self.devices.insert(id.clone(), device);
            let count = counted(self.devices.len(), "active device");
            self.log(LogLevel::Notice, format!("Added '{id}' to device list ({count})"));
            self.announce(&id);
        }
        if let Some(device) = self.devices.get_mut(&id) {
            device.from_cib |= from_cib;
            device.from_client |= !from_cib;
        }
        self.pump(now, &id);
        Ok(())
    }

    /// The watchdog's device has a name and agents of its own, and is there on nodes that
    /// have a watchdog; nothing where it is not for this node.
    fn as_watchdog(&mut self, mut def: Definition) -> Result<Option<Definition>, String> {
        let by_agent = is_watchdog_agent(&def.agent);
        if def.id != WATCHDOG && !by_agent {
            return Ok(Some(def));
        }
        if self.watchdog.timeout_ms == 0 {
            return Err(
                "Ignoring watchdog fence device without stonith-watchdog-timeout set.".into()
            );
        }
        if !by_agent {
            let text = "Ignoring watchdog fence device with unknown agent";
            return Err(format!("{text} '{}' unequal 'fence_watchdog'.", def.agent));
        }
        if def.id != WATCHDOG {
            return Err(format!("Ignoring watchdog fence device named {} !='{WATCHDOG}'.", def.id));
        }
        let listed = def.params.get("pcmk_host_list").map_or("", String::as_str);
        self.watchdog.nodes = host_list(listed);
        if !self.watchdog.covers(&self.settings.own.clone()) {
            return Ok(None);
        }
        def.params.insert("pcmk_host_list".into(), self.settings.own.clone());
        Ok(Some(def))
    }

    /// Takes a device away; one that is registered in the other way stays.
    pub(super) fn unregister(&mut self, now: Now, id: &str, from_cib: bool) {
        let Some(device) = self.devices.get_mut(id) else {
            let count = counted(self.devices.len(), "active device");
            return self.log(LogLevel::Info, format!("Device '{id}' not found ({count})"));
        };
        if from_cib {
            device.from_cib = false;
        } else {
            device.from_client = false;
            device.verified = false;
        }
        if device.from_cib || device.from_client {
            return;
        }
        let pending = std::mem::take(&mut device.pending);
        self.devices.remove(id);
        let count = counted(self.devices.len(), "active device");
        self.log(LogLevel::Info, format!("Removed '{id}' from device list ({count})"));
        for command in pending {
            self.command_ended(now, command, &removed());
        }
        self.look_again(now, id);
    }

    /// Registers a level, or takes it away.
    pub(super) fn change_level(&mut self, level: &Level, add: bool) -> Verdict {
        let changed = if add { self.topology.add(level) } else { self.topology.remove(level) };
        match changed {
            Ok(()) => Verdict::ok(),
            Err(why) => {
                self.log(
                    LogLevel::Warning,
                    format!("Ignoring topology level {}: {why}", level.label()),
                );
                Verdict::invalid(ExitCode::INVALID_PARAM, why)
            }
        }
    }
}

/// `action` is no parameter of a device, but is configured by those who know it from elsewhere: it
/// takes the place of what is done to nodes. What is to be said of that.
fn take_action(def: &mut Definition) -> Vec<String> {
    let Some(value) = def.params.remove("action") else { return Vec::new() };
    let id = &def.id;
    let mut said = vec![format!(
        "{id} has 'action' parameter, which should never be specified in configuration"
    )];
    let replaced: &[&str] = match &*value {
        "" | "reboot" => &[],
        "off" => &["reboot"],
        _ => &["off", "reboot"],
    };
    if replaced.is_empty() {
        said.push(format!("Ignoring action='{value}'"));
    }
    for action in replaced {
        let name = format!("pcmk_{action}_action");
        said.push(match def.params.entry(name) {
            Entry::Occupied(known) => {
                format!("Ignoring action='{value}', see {} instead", known.key())
            }
            Entry::Vacant(free) => {
                let text = format!("Mapping action='{value}' to {}='{value}'", free.key());
                free.insert(value.clone());
                text
            }
        });
    }
    said
}

/// Parameters that make a device another one.
fn plain(params: &Parameters) -> impl Iterator<Item = (&String, &String)> {
    let counts = |name: &str| !name.starts_with("CRM_meta") && name != "crm_feature_set";
    params.iter().filter(move |(name, _)| counts(name))
}
