//! Registers and removes fence devices and topology levels, from the CIB or for clients (FENCE-11).

use std::collections::btree_map::Entry;
use std::time::Duration;

use agents::fence::{Definition, Parameters, parse_host_list};
use pcmk_proto::fencer::Verdict;
use pcmk_types::codes::ExitCode;
use sansio::Now;
use sansio::edge::Level as LogLevel;

use super::command::device_removed;
use super::device::{Device, WATCHDOG, is_watchdog_agent};
use super::replies::Notice;
use super::search::SearchId;
use super::topology::{Level, Topology};
use super::{Engine, Timer, param_checks, pluralize};
use crate::read_config::Configured;

/// A client cannot register a new device when this many exist.
const MAX_DEVICES: usize = 10_000;
/// How long queries wait for the first configuration. After that, they are answered with the
/// devices that are registered, which may be none.
const FIRST_CONFIG_TIMEOUT: Duration = Duration::from_secs(5);

impl Engine {
    /// Notes that the CIB is being read again. New device queries wait until
    /// [`Engine::apply_config`] is called.
    pub fn begin_config_read(&mut self) {
        self.reading = true;
    }

    /// [FENCE-25] Notes that the first configuration is still to be read. Device queries wait for
    /// it for a few seconds, and fencing requests wait without a time limit.
    #[deprecated = "later:begins=await_first_config"]
    pub fn begins(&mut self, now: Now) {
        self.reading = true;
        self.knows_levels = false;
        self.timers.arm(Timer::FirstConfig, now.mono + FIRST_CONFIG_TIMEOUT);
    }

    /// Applies the configuration, and resumes the requests and queries that waited for it. `None`
    /// means that it could not be read, and keeps the current one.
    #[deprecated = "later:configured=apply_config"]
    pub fn configured(&mut self, now: Now, config: Option<Configured>) {
        self.reading = false;
        self.timers.disarm(&Timer::FirstConfig);
        if let Some(config) = config {
            self.nodes = config.nodes;
            self.feature_set = config.feature_set;
            self.watchdog.timeout_ms = config.watchdog_ms;
            self.watchdog.nodes.clear();
            self.apply_cib_levels(&config.levels);
            self.apply_cib_devices(now, config.devices);
            self.presume_watchdogs();
            self.knows_levels = true;
        }
        if self.knows_levels {
            for (requester, message) in std::mem::take(&mut self.early) {
                if let Err(why) = self.begin_operation(now, requester.clone(), &message) {
                    self.send_reply(&requester, &requester.reply(&why));
                }
            }
        }
        let waiting: Vec<SearchId> = self.searches.keys().copied().collect();
        for search in waiting {
            self.run_search(now, search);
        }
    }

    /// Replaces the topology if the CIB's levels have changed. Until then, the levels that
    /// clients registered stay in effect.
    fn apply_cib_levels(&mut self, levels: &[Level]) {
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
        for (label, result) in added {
            if let Some(why) = &result.reason {
                self.log(LogLevel::Warning, format!("Ignoring topology level {label}: {why}"));
            }
            self.notify_change(Notice::LevelAdded, &result, &label);
        }
    }

    /// Registers the CIB's devices, and unregisters those that it no longer has.
    fn apply_cib_devices(&mut self, now: Now, devices: Vec<Definition>) {
        let mut obsolete: Vec<String> =
            self.devices.iter().filter(|(_, d)| d.from_cib).map(|(id, _)| id.clone()).collect();
        let has_watchdog = devices.iter().any(|def| def.id == WATCHDOG);
        let mut all = devices;
        if self.watchdog.timeout_ms > 0 && !has_watchdog {
            // Without a configured watchdog device, the implicit one covers all nodes.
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
            match self.register_device(now, def, true) {
                Ok(()) if self.devices.contains_key(&id) => obsolete.retain(|other| *other != id),
                Ok(()) => {}
                Err(why) => self.log(LogLevel::Error, why),
            }
        }
        for id in obsolete {
            self.unregister_device(now, &id, true);
        }
    }

    /// Registers a device, or replaces its definition.
    pub(super) fn register_device(
        &mut self,
        now: Now,
        def: Definition,
        from_cib: bool,
    ) -> Result<(), String> {
        let Some(mut def) = self.prepare_watchdog_device(def.with_plugin_wrapped())? else {
            self.unregister_device(now, WATCHDOG, from_cib);
            return Ok(());
        };
        let action_warnings = remap_action_parameter(&mut def);
        let id = def.id.clone();
        if !from_cib && self.devices.len() >= MAX_DEVICES && !self.devices.contains_key(&id) {
            return Err(format!(
                "Cannot register device '{id}': the limit of {MAX_DEVICES} devices is reached"
            ));
        }
        let is_same = |old: &Device| {
            old.def.agent.eq_ignore_ascii_case(&def.agent)
                && significant_params(&old.def.params).eq(significant_params(&def.params))
                && (old.def.unfences == def.unfences || !from_cib)
        };
        self.ensure_metadata(&def.agent);
        let is_unchanged = self.devices.get(&id).is_some_and(is_same);
        if !is_unchanged {
            let mut device = Device::new(def);
            for text in action_warnings.into_iter().chain(param_checks::warnings(&device)) {
                self.log(LogLevel::Warning, text);
            }
            if let Some(old) = self.devices.remove(&id) {
                // The registrations and the queued commands belong to the device, not to its
                // definition.
                (device.from_cib, device.from_client) = (old.from_cib, old.from_client);
                device.queue = old.queue;
            }
            self.devices.insert(id.clone(), device);
            let count = pluralize(self.devices.len(), "active device");
            self.log(LogLevel::Notice, format!("Added '{id}' to device list ({count})"));
            self.log_device_requirements(&id);
        }
        if let Some(device) = self.devices.get_mut(&id) {
            device.from_cib |= from_cib;
            device.from_client |= !from_cib;
        }
        self.start_ready_commands(now, &id);
        Ok(())
    }

    /// Validates the watchdog device, and restricts it to the local node. Its configured host list
    /// determines which nodes have a watchdog.
    ///
    /// Returns `None` if that list excludes this node. Any other device is returned unchanged.
    fn prepare_watchdog_device(
        &mut self,
        mut def: Definition,
    ) -> Result<Option<Definition>, String> {
        let has_watchdog_agent = is_watchdog_agent(&def.agent);
        if def.id != WATCHDOG && !has_watchdog_agent {
            return Ok(Some(def));
        }
        if self.watchdog.timeout_ms == 0 {
            return Err(
                "Ignoring watchdog fence device without stonith-watchdog-timeout set.".into()
            );
        }
        if !has_watchdog_agent {
            let text = "Ignoring watchdog fence device with unknown agent";
            return Err(format!("{text} '{}' unequal 'fence_watchdog'.", def.agent));
        }
        if def.id != WATCHDOG {
            return Err(format!("Ignoring watchdog fence device named {} !='{WATCHDOG}'.", def.id));
        }
        let listed = def.params.get("pcmk_host_list").map_or("", String::as_str);
        self.watchdog.nodes = parse_host_list(listed);
        if !self.watchdog.covers(&self.settings.own.clone()) {
            return Ok(None);
        }
        def.params.insert("pcmk_host_list".into(), self.settings.own.clone());
        Ok(Some(def))
    }

    /// Removes the CIB's or the clients' registration of a device. The device is removed, and its
    /// queued commands fail, when it has neither.
    pub(super) fn unregister_device(&mut self, now: Now, id: &str, from_cib: bool) {
        let Some(device) = self.devices.get_mut(id) else {
            let count = pluralize(self.devices.len(), "active device");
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
        let pending = std::mem::take(&mut device.queue);
        self.devices.remove(id);
        let count = pluralize(self.devices.len(), "active device");
        self.log(LogLevel::Info, format!("Removed '{id}' from device list ({count})"));
        for command in pending {
            self.on_command_result(now, command, &device_removed());
        }
        self.resume_searches(now, id);
    }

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

/// Replaces a configured `action` parameter by `pcmk_off_action` and `pcmk_reboot_action`, and
/// returns warnings for the log. The fencer sets `action` itself, but administrators who know an
/// agent from its command line sometimes configure it.
fn remap_action_parameter(def: &mut Definition) -> Vec<String> {
    let Some(value) = def.params.remove("action") else { return Vec::new() };
    let id = &def.id;
    let mut warnings = vec![format!(
        "{id} has 'action' parameter, which should never be specified in configuration"
    )];
    let replaced: &[&str] = match &*value {
        "" | "reboot" => &[],
        "off" => &["reboot"],
        _ => &["off", "reboot"],
    };
    if replaced.is_empty() {
        warnings.push(format!("Ignoring action='{value}'"));
    }
    for action in replaced {
        let name = format!("pcmk_{action}_action");
        warnings.push(match def.params.entry(name) {
            Entry::Occupied(known) => {
                format!("Ignoring action='{value}', see {} instead", known.key())
            }
            Entry::Vacant(vacant) => {
                let text = format!("Mapping action='{value}' to {}='{value}'", vacant.key());
                vacant.insert(value.clone());
                text
            }
        });
    }
    warnings
}

/// The parameters whose change redefines a device.
fn significant_params(params: &Parameters) -> impl Iterator<Item = (&String, &String)> {
    let is_significant = |name: &str| !name.starts_with("CRM_meta") && name != "crm_feature_set";
    params.iter().filter(move |(name, _)| is_significant(name))
}
