//! The service manager's units, as it names them itself.

use std::time::Duration;

use pcmk_client::local_agents::Units;

/// How long systemd may take to answer; where nobody listens it is known at once.
const TIME: Duration = Duration::from_secs(25);

/// Asked over the system's bus. A machine without systemd has no units.
#[derive(Clone, Copy, Debug)]
pub(super) struct BusUnits;

impl Units for BusUnits {
    fn list(&self) -> Vec<String> {
        sysbus::agents(TIME).unwrap_or_default()
    }

    fn exists(&self, name: &str) -> bool {
        sysbus::exists(name, TIME).unwrap_or(false)
    }

    fn metadata(&self, name: &str) -> Option<String> {
        let about = sysbus::description(name, TIME).ok()?;
        Some(agents::unit::metadata(name, &about))
    }
}
