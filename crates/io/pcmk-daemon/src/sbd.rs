//! sbd, the watchdog daemon: whether it runs, and the settings that it shares with Pacemaker.

use pcmk_types::interval::interval_ms;

/// Whether sbd runs on this node.
pub fn runs() -> bool {
    !host::procfs::root_daemons_named("sbd").is_empty()
}

/// `SBD_WATCHDOG_TIMEOUT`, which is in seconds unless it has a unit.
pub fn watchdog_timeout() -> Option<String> {
    std::env::var("SBD_WATCHDOG_TIMEOUT").ok()
}

/// The watchdog's timeout in milliseconds if sbd runs; 0 if it is not set or not valid.
pub fn timeout_ms() -> Option<u64> {
    runs().then(|| configured_timeout_ms().unwrap_or(0))
}

/// `SBD_WATCHDOG_TIMEOUT` in milliseconds, also if sbd has not started yet.
pub fn configured_timeout_ms() -> Option<u64> {
    watchdog_timeout().as_deref().and_then(interval_ms).map(u64::from)
}

/// `SBD_SYNC_RESOURCE_STARTUP`. None: it is not set or not valid, and sbd uses the default that it
/// was built with.
pub fn syncs_startup() -> Option<bool> {
    pcmk_types::boolean::parse_boolean(&std::env::var("SBD_SYNC_RESOURCE_STARTUP").ok()?)
}
