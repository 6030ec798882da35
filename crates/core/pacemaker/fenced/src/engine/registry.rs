//! Registers and removes fence devices and topology levels, from the CIB or for clients (FENCE-11).

use std::collections::btree_map::Entry;

use agents::fence::{DeviceDefinition, Parameters, parse_host_list};
use pcmk_proto::fencer::ActionResult;
use pcmk_types::codes::ExitCode;
use sansio::Now;
use sansio::edge::Level as LogLevel;

use super::command::device_removed;
use super::device::{Device, Registrant, WATCHDOG, is_watchdog_agent};
use super::topology::{LevelError, TopologyLevel};
use super::{Engine, param_checks, pluralize};

/// A client cannot register a new device when this many exist.
const MAX_DEVICES: usize = 10_000;

/// Why a device was not registered.
#[derive(Debug, thiserror::Error)]
pub(super) enum RegisterError {
    #[error("Cannot register device '{id}': the limit of {MAX_DEVICES} devices is reached")]
    TooManyDevices { id: String },
    #[error("Ignoring watchdog fence device without stonith-watchdog-timeout set.")]
    WatchdogDisabled,
    #[error(
        "Ignoring watchdog fence device with unknown agent '{agent}' unequal 'fence_watchdog'."
    )]
    WrongWatchdogAgent { agent: String },
    #[error("Ignoring watchdog fence device named {id} !='{WATCHDOG}'.")]
    WrongWatchdogId { id: String },
}

impl Engine {
    /// Registers a device, or replaces its definition.
    pub(super) fn register_device(
        &mut self,
        now: Now,
        def: DeviceDefinition,
        registrant: Registrant,
    ) -> Result<(), RegisterError> {
        let Some(mut def) = self.prepare_watchdog_device(def.with_plugin_wrapped())? else {
            self.unregister_device(now, WATCHDOG, registrant);
            return Ok(());
        };
        let action_warnings = remap_action_parameter(&mut def);
        let id = def.id.clone();
        let from_cib = registrant == Registrant::Cib;
        if !from_cib && self.devices.len() >= MAX_DEVICES && !self.devices.contains_key(&id) {
            return Err(RegisterError::TooManyDevices { id });
        }
        let is_same = |old: &Device| {
            old.def.agent.eq_ignore_ascii_case(&def.agent)
                && significant_params(&old.def.params).eq(significant_params(&def.params))
                && (old.def.provides_unfencing == def.provides_unfencing || !from_cib)
        };
        self.ensure_metadata(&def.agent);
        let is_unchanged = self.devices.get(&id).is_some_and(is_same);
        if !is_unchanged {
            let mut device = Device::new(def);
            for text in action_warnings.into_iter().chain(param_checks::warnings(&device)) {
                self.log(LogLevel::Warning, text);
            }
            if let Some(old) = self.devices.remove(&id) {
                device.inherit(old);
            }
            self.devices.insert(id.clone(), device);
            let count = pluralize(self.devices.len(), "active device");
            self.log(LogLevel::Notice, format!("Added '{id}' to device list ({count})"));
            self.log_device_requirements(&id);
        }
        if let Some(device) = self.devices.get_mut(&id) {
            device.register(registrant);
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
        mut def: DeviceDefinition,
    ) -> Result<Option<DeviceDefinition>, RegisterError> {
        let has_watchdog_agent = is_watchdog_agent(&def.agent);
        if def.id != WATCHDOG && !has_watchdog_agent {
            return Ok(Some(def));
        }
        if !self.watchdog.is_enabled() {
            return Err(RegisterError::WatchdogDisabled);
        }
        if !has_watchdog_agent {
            return Err(RegisterError::WrongWatchdogAgent { agent: def.agent });
        }
        if def.id != WATCHDOG {
            return Err(RegisterError::WrongWatchdogId { id: def.id });
        }
        let host_list = def.params.get("pcmk_host_list").map_or("", String::as_str);
        self.watchdog.set_host_list(parse_host_list(host_list));
        if !self.watchdog.covers(&self.settings.node_name) {
            return Ok(None);
        }
        def.params.insert("pcmk_host_list".into(), self.settings.node_name.clone());
        Ok(Some(def))
    }

    /// Removes the CIB's or the clients' registration of a device. The device is removed, and its
    /// queued commands fail, when it has neither.
    pub(super) fn unregister_device(&mut self, now: Now, id: &str, registrant: Registrant) {
        let Some(device) = self.devices.get_mut(id) else {
            let count = pluralize(self.devices.len(), "active device");
            return self.log(LogLevel::Info, format!("Device '{id}' not found ({count})"));
        };
        device.unregister(registrant);
        if device.is_registered() {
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

    /// Converts the outcome of adding or removing a level to a result, and logs an error.
    pub(super) fn level_change_result(
        &mut self,
        level: &TopologyLevel,
        outcome: Result<(), LevelError>,
    ) -> ActionResult {
        let Err(error) = outcome else { return ActionResult::ok() };
        self.log(LogLevel::Warning, format!("Ignoring topology level {}: {error}", level.label()));
        ActionResult::invalid(ExitCode::INVALID_PARAM, error.to_string())
    }
}

/// Replaces a configured `action` parameter by `pcmk_off_action` and `pcmk_reboot_action`, and
/// returns warnings for the log. The fencer sets `action` itself, but administrators that know an
/// agent from its command line sometimes configure it.
fn remap_action_parameter(def: &mut DeviceDefinition) -> Vec<String> {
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
            Entry::Occupied(existing) => {
                format!("Ignoring action='{value}', see {} instead", existing.key())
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
