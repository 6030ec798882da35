//! Access to the installed agents, which include the units of systemd.

use std::time::Duration;

use pcmk_client::local_agents::{InstalledAgents, UnitSource};

/// The timeout for a D-Bus call. If systemd is not running, the call fails at once.
const BUS_TIMEOUT: Duration = Duration::from_secs(25);

/// The resource agents of this node.
pub(super) fn installed_agents() -> InstalledAgents<'static, BusUnits> {
    InstalledAgents { units: &BusUnits }
}

/// Queries systemd over the system bus. A machine without systemd has no units.
#[derive(Clone, Copy, Debug)]
pub(super) struct BusUnits;

impl UnitSource for BusUnits {
    fn list(&self) -> Vec<String> {
        sysbus::agents(BUS_TIMEOUT).unwrap_or_default()
    }

    fn exists(&self, name: &str) -> bool {
        sysbus::exists(name, BUS_TIMEOUT).unwrap_or(false)
    }

    fn metadata(&self, name: &str) -> Option<String> {
        let description = sysbus::description(name, BUS_TIMEOUT).ok()?;
        Some(agents::unit::metadata(name, &description))
    }
}
