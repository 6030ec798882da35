//! Applies the configuration from the CIB, and holds back the work that depends on it while it is
//! being read (FENCE-10, FENCE-25).

use std::time::Duration;

use agents::fence::DeviceDefinition;
use pcmk_proto::fencer::{ActionResult, Message};
use pcmk_types::ExecStatus;
use sansio::Now;
use sansio::edge::Level as LogLevel;

use super::device::{Registrant, WATCHDOG};
use super::ids::SearchId;
use super::replies::NotificationKind;
use super::requester::Requester;
use super::topology::{LevelError, LevelTarget, Topology, TopologyLevel};
use super::{Engine, FencingConfig, Timer};

/// How long queries wait for the first configuration. After that, they are answered with the
/// devices that are registered, which may be none.
const FIRST_CONFIG_TIMEOUT: Duration = Duration::from_secs(5);
/// The limit of fencing requests that wait for the first configuration.
const MAX_DEFERRED_REQUESTS: usize = 100;

/// Tracks whether the configuration is being read, and the requests that wait for it. In the
/// default state nothing waits, which suits a fencer without a CIB.
#[derive(Debug, Default)]
pub(super) struct ConfigState {
    is_reading: bool,
    awaits_topology: bool,
    /// The fencing requests that arrived before the first configuration.
    deferred: Vec<(Requester, Message)>,
    /// The levels of the latest configuration, to detect whether they change.
    cib_levels: Vec<TopologyLevel>,
}

impl ConfigState {
    /// Whether the devices may be about to change, so that new searches must wait.
    pub(super) fn is_reading(&self) -> bool {
        self.is_reading
    }

    /// Refuses a client's removal of a level that the CIB has. This node would otherwise fence with
    /// fewer devices than the configuration requires, such as one of two power feeds.
    pub(super) fn check_removal(&self, level: &TopologyLevel) -> Result<(), LevelError> {
        let key = |it: &TopologyLevel| it.target.as_ref().map(LevelTarget::key);
        let is_removed =
            |it: &&TopologyLevel| key(it) == key(level) && [0, it.index].contains(&level.index);
        match self.cib_levels.iter().find(is_removed) {
            Some(found) => Err(LevelError::Configured { id: found.id.clone().unwrap_or_default() }),
            None => Ok(()),
        }
    }

    /// Whether no configuration has been read yet, so that no operation may begin.
    pub(super) fn awaits_topology(&self) -> bool {
        self.awaits_topology
    }
}

impl Engine {
    /// [FENCE-25] Notes that the first configuration is still to be read. Device queries wait for
    /// it for a few seconds, and fencing requests wait without a time limit.
    pub fn await_first_config(&mut self, now: Now) {
        self.config.is_reading = true;
        self.config.awaits_topology = true;
        self.timers.arm(Timer::FirstConfig, now.mono + FIRST_CONFIG_TIMEOUT);
    }

    /// Notes that the CIB is being read again. New device queries wait until
    /// [`Engine::apply_config`] is called.
    pub fn begin_config_read(&mut self) {
        self.config.is_reading = true;
    }

    /// Applies the configuration, and resumes the requests and queries that waited for it. `None`
    /// means that it could not be read, and keeps the current one.
    pub fn apply_config(&mut self, now: Now, config: Option<FencingConfig>) {
        self.config.is_reading = false;
        self.timers.disarm(&Timer::FirstConfig);
        if let Some(config) = config {
            self.nodes.set_cib_nodes(config.nodes);
            self.feature_set = config.feature_set;
            let had_watchdog = self.watchdog.is_enabled();
            self.watchdog.configure(config.watchdog_ms);
            self.apply_cib_levels(&config.levels);
            self.apply_cib_devices(now, config.devices);
            self.presume_watchdogs();
            self.config.awaits_topology = false;
            // The empty CIB of a new node says nothing about the cluster's setting.
            if had_watchdog {
                self.distrust_absent_nodes_if_disabled();
            }
        }
        if !self.config.awaits_topology {
            for (requester, message) in std::mem::take(&mut self.config.deferred) {
                if let Err(result) = self.begin_operation(now, requester.clone(), &message) {
                    self.send_reply(&requester, &requester.reply(&result));
                }
            }
        }
        let waiting: Vec<SearchId> = self.searches.keys().copied().collect();
        for search in waiting {
            self.run_search(now, search);
        }
    }

    /// Keeps a fencing request until the first configuration has been read. If too many are
    /// waiting, returns the result with which to reject it.
    pub(super) fn defer_request(
        &mut self,
        requester: Requester,
        message: &Message,
    ) -> Result<(), ActionResult> {
        debug_assert!(self.config.awaits_topology, "only the first configuration resumes it");
        if self.config.deferred.len() >= MAX_DEFERRED_REQUESTS {
            let reason = "Too many requests are waiting for the fencer to read the CIB";
            return Err(ActionResult::failed(ExecStatus::Error, reason));
        }
        self.log(LogLevel::Notice, "Delaying fencing request until the CIB has been read");
        self.config.deferred.push((requester, message.clone()));
        Ok(())
    }

    /// Replaces the topology if the CIB's levels have changed. Otherwise the levels that clients
    /// have registered stay in effect.
    fn apply_cib_levels(&mut self, levels: &[TopologyLevel]) {
        if self.config.cib_levels == levels {
            return;
        }
        self.config.cib_levels = levels.to_vec();
        self.topology = Topology::default();
        for level in levels {
            let outcome = self.topology.add(level);
            let result = self.level_change_result(level, outcome);
            self.notify_change(NotificationKind::LevelAdded, &result, &level.label());
        }
    }

    /// Registers the CIB's devices, and unregisters those that it no longer has.
    fn apply_cib_devices(&mut self, now: Now, devices: Vec<DeviceDefinition>) {
        let mut obsolete: Vec<String> = self
            .devices
            .iter()
            .filter(|(_, device)| device.is_registered_by(Registrant::Cib))
            .map(|(id, _)| id.clone())
            .collect();
        let has_watchdog = devices.iter().any(|def| def.id == WATCHDOG);
        let mut all = devices;
        if self.watchdog.is_enabled() && !has_watchdog {
            // Without a configured watchdog device, the implicit one covers all nodes.
            let (id, agent) = (WATCHDOG.to_owned(), "fence_watchdog".to_owned());
            all.push(DeviceDefinition {
                id,
                agent,
                namespace: Some("internal".into()),
                ..DeviceDefinition::default()
            });
        }
        for def in all {
            let id = def.id.clone();
            match self.register_device(now, def, Registrant::Cib) {
                Ok(()) if self.devices.contains_key(&id) => obsolete.retain(|other| *other != id),
                Ok(()) => {}
                Err(error) => self.log(LogLevel::Error, error.to_string()),
            }
        }
        for id in obsolete {
            self.unregister_device(now, &id, Registrant::Cib);
        }
    }
}
