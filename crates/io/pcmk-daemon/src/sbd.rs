//! Detects sbd, the watchdog daemon, and reads the settings that it shares with Pacemaker.

use pcmk_types::interval::interval_ms;

/// Whether sbd is running on this node.
pub fn is_running() -> bool {
    !host::procfs::root_daemons_named("sbd").is_empty()
}

/// `SBD_WATCHDOG_TIMEOUT`, which is in seconds unless it has a unit.
pub fn watchdog_timeout() -> Option<String> {
    std::env::var("SBD_WATCHDOG_TIMEOUT").ok()
}

/// The watchdog timeout in milliseconds, or `None` if sbd is not running. It is 0 if the setting is
/// missing or invalid.
pub fn timeout_ms() -> Option<u64> {
    is_running().then(|| configured_timeout_ms().unwrap_or(0))
}

/// `SBD_WATCHDOG_TIMEOUT` in milliseconds, whether or not sbd is running.
pub fn configured_timeout_ms() -> Option<u64> {
    watchdog_timeout().as_deref().and_then(interval_ms).map(u64::from)
}

/// `SBD_SYNC_RESOURCE_STARTUP`. If it is missing or invalid, sbd uses the default that it was built
/// with. The result is then `None`, unless this build is for a distribution whose sbd synchronizes.
pub fn syncs_startup() -> Option<bool> {
    let setting = std::env::var("SBD_SYNC_RESOURCE_STARTUP").ok();
    let default = pcmk_types::build_defaults::SBD_SYNC.then_some(true);
    setting.as_deref().and_then(pcmk_types::boolean::parse_boolean).or(default)
}
