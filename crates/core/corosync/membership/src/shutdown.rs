//! Leaving the ring and exiting.

use std::time::Duration;

use corosync_conf::Config;
use sansio::edge::Output;
use sansio::{Core, Now};
use services::Services;
use services::watchdog::ResourceWatchdog;
use totem::Totem;

use crate::log_lines;
use crate::outbox::Outbox;
use crate::timer::{Timer, Timers};

/// The exit status after `corosync-cfgtool -k` on another node.
pub(crate) const EXIT_KILLED: u8 = 15;
/// The exit status if the ring ID cannot be written.
pub(crate) const EXIT_RING_ID_NOT_STORED: u8 = 21;

/// How long votequorum gets to announce that this node is leaving.
const LEAVE_DELAY: Duration = Duration::from_millis(500);

#[derive(Clone, Debug, Default)]
pub(crate) struct Shutdown {
    is_leaving: bool,
}

impl Shutdown {
    pub(crate) fn is_leaving(&self) -> bool {
        self.is_leaving
    }

    /// Begins a clean shutdown, unless one has begun already. The daemon exits when totem reports
    /// that it has left the ring.
    pub(crate) fn leave(
        &mut self,
        now: Now,
        config: &Config,
        services: &mut Services,
        totem: &mut Totem,
        timers: &mut Timers,
    ) {
        if std::mem::replace(&mut self.is_leaving, true) {
            return;
        }
        services.leave(now);
        // With `allow_downscale`, the others lower their expected votes only if votequorum's last
        // message reaches them.
        let has_last_message = config.quorum.as_ref().is_some_and(|it| it.allow_downscale);
        if has_last_message && totem.members().is_some() {
            timers.arm(Timer::Leave, now.mono + LEAVE_DELAY);
        } else {
            totem.handle(now, totem::Input::Leave);
        }
    }
}

/// Ends the process. Only a clean exit stops the watchdog service first.
pub(crate) fn exit(code: u8, config: &Config, resources: &mut ResourceWatchdog, out: &mut Outbox) {
    if code == 0 {
        resources.shut_down();
        while let Some(output) = resources.poll_output() {
            out.push_watchdog(output);
        }
    }
    log_lines::exit(code, config, out);
    out.push(Output::Exit { code });
}
