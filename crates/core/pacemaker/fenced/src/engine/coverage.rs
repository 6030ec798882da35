//! What a configuration says about the fencing of a target, for tools that run no agent.

use std::ops::RangeInclusive;

use agents::fence::{Definition, Traits};

use super::device::{Check, Device, WATCHDOG, is_watchdog_agent};
use super::topology::{Matches, Topology};
use crate::Configured;

/// A device that may be able to fence a target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reach<'a> {
    /// The device.
    pub device: &'a Definition,
    /// Whether only its agent knows the targets.
    pub needs_agent: bool,
    /// How long the fencer waits before it uses the device.
    pub delay_s: RangeInclusive<i64>,
}

impl Configured {
    /// The devices that this node could use against `target`, apart from the watchdog.
    pub fn devices_for(&self, target: &str) -> Vec<Reach<'_>> {
        let devices = self.devices.iter().filter(|def| !is_watchdog_agent(&def.agent));
        let reaches = devices.filter_map(|def| {
            let device = Device::new(def.clone());
            let needs_agent = match device.check(&Traits::default()) {
                Check::Static if device.lists(target) => false,
                Check::Static | Check::Unknown(_) => return None,
                // The default depends on the agent's metadata.
                Check::None => device.param("pcmk_host_check").is_none(),
                Check::Dynamic | Check::Status => true,
            };
            let delay = device.delay_s("reboot", Some(target));
            let longest = if delay.max_s > 0 { delay.max_s } else { delay.base_s };
            Some(Reach { device: def, needs_agent, delay_s: delay.base_s.min(longest)..=longest })
        });
        reaches.collect()
    }

    /// Whether the cluster relies on `target` to reset itself.
    pub fn has_watchdog(&self, target: &str) -> bool {
        let device = self.devices.iter().find(|def| def.id == WATCHDOG).cloned().map(Device::new);
        self.watchdog_ms > 0 && device.is_none_or(|it| it.hosts.is_empty() || it.lists(target))
    }

    /// The device IDs of each topology level that applies to `target`, in order.
    pub fn levels_for(&self, target: &str, matches: Matches) -> Vec<Vec<String>> {
        let mut topology = Topology::default();
        for level in &self.levels {
            // The fencer ignores an invalid level too.
            let _ = topology.add(level);
        }
        let levels = topology.of(target, matches, &self.nodes.attributes);
        levels.into_iter().flat_map(|levels| levels.values().cloned()).collect()
    }
}
