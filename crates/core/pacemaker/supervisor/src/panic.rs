//! Panics the node when it must not continue in any state [PCMKD-8].

use sansio::edge::{Level, Output, Reset};

use crate::runtime::{Exit, Runtime, SIGKILL};
use crate::sbd::Sbd;

/// How the node is brought down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PanicAction {
    pub reset: Reset,
    /// Whether the disks are synced first.
    pub flush: bool,
}

impl PanicAction {
    /// Parses `PCMK_panic_action`: `reboot`, `off` or `crash`, optionally prefixed with `sync-`.
    /// Any other value means a reboot, because a typo must not prevent the panic.
    pub fn parse(value: Option<&str>) -> Self {
        let value = value.unwrap_or_default();
        let (flush, action) = match value.strip_prefix("sync-") {
            Some(action) => (true, action),
            None => (false, value),
        };
        let reset = if action.eq_ignore_ascii_case("off") {
            Reset::PowerOffNow
        } else if action.eq_ignore_ascii_case("crash") {
            Reset::CrashNow
        } else {
            Reset::RebootNow
        };
        Self { reset, flush }
    }
}

/// Brings the node down. If sbd is running, it is killed first, so that the watchdog resets the node
/// even if the reset hangs. That alone is not enough, because systemd restarts a killed sbd.
pub(crate) fn panic_node(rt: &mut Runtime, sbd: &Sbd, action: PanicAction, cause: &str) {
    rt.push(event_journal::Event::Reset { reason: cause.to_owned() }.to_output());
    if let Some((process, pid)) = sbd.running() {
        rt.log(Level::Critical, format!("Signaling sbd[{pid}] to panic the system: {cause}"));
        rt.signal(process, SIGKILL);
    }
    rt.log(Level::Critical, format!("Panicking the system directly: {cause}"));
    if action.flush {
        rt.push(Output::SyncDisks);
    }
    rt.push(Output::Reset(action.reset));
    // The driver performs the remaining outputs only if the reset fails.
    rt.log(Level::Error, "Panic failed: reset this node manually or fence it");
    rt.exit(Exit::Fatal);
}
