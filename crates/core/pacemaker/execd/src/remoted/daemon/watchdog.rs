//! `lrmd_check`: whether sbd would reset this node before the cluster assumes that it has.
//!
//! The service manager starts sbd and this daemon at the same time, so the driver looks for sbd
//! when a check arrives. The executor then makes the decision.

use ha_xml::NodeRef;
use pcmk_types::codes::ExitCode;
use pcmk_types::interval::stonith_watchdog_ms;
use pcmk_types::options::cluster::STONITH_WATCHDOG_TIMEOUT;
use sansio::edge::{Conn, Output};
use sansio::{Now, mutant};

use super::Remoted;
use crate::remoted::config::decode_sbd_timeout;

pub(super) struct WatchdogCheck {
    /// `SBD_WATCHDOG_TIMEOUT`, or 0.
    configured_ms: u32,
    /// While the driver is looking for sbd: the peer that requested the latest check, and the
    /// `stonith-watchdog-timeout` of that request in milliseconds.
    pending: Option<(Conn, u32)>,
    pub(super) has_failed: bool,
    /// Whether the latest controller's last check was not 0, so that the cluster relies on the watchdog.
    pub(super) is_relied_on: bool,
}

impl WatchdogCheck {
    pub(super) fn new(configured_ms: Option<u64>) -> Self {
        let configured_ms = u32::try_from(configured_ms.unwrap_or(0)).unwrap_or(u32::MAX);
        Self { configured_ms, pending: None, has_failed: false, is_relied_on: false }
    }
}

impl Remoted {
    /// [RMD-5] Starts a check, unless watchdog fencing is off.
    pub(super) fn check_watchdog(&mut self, conn: Conn, request: NodeRef<'_>) {
        let data = request.child("lrmd_calldata").and_then(|data| data.elements().next());
        let value = STONITH_WATCHDOG_TIMEOUT.text(data.and_then(|data| data.attr("lrmd_watchdog")));
        let configured_ms =
            if mutant::active("RMD-5/weaken") { 0 } else { self.watchdog.configured_ms };
        let wanted_ms = stonith_watchdog_ms(value, configured_ms);
        self.watchdog.is_relied_on = wanted_ms > 0;
        if wanted_ms == 0 || mutant::active("RMD-5/remove") {
            return;
        }
        if self.watchdog.pending.replace((conn, wanted_ms)).is_none() {
            self.out.push(Output::ReadConfig);
        }
    }

    /// Has the executor complete the pending check, given the driver's `answer` about sbd.
    pub(super) fn sbd_located(&mut self, now: Now, answer: Option<&[u8]>) {
        let Some((conn, wanted_ms)) = self.watchdog.pending.take() else { return };

        self.executor.set_sbd_timeout_ms(answer.and_then(decode_sbd_timeout));
        let request = format!(
            "<lrmd_command lrmd_op=\"lrmd_check\"><lrmd_calldata>\
             <lrmd_op lrmd_watchdog=\"{wanted_ms}ms\"/></lrmd_calldata></lrmd_command>"
        );
        // If the peer has left, the next controller sends its own check.
        if self.peers.contains_key(&conn) {
            self.submit(now, conn, 0, request.as_bytes());
            // The controller expects no reply, and would mistake one for the reply to another
            // request.
            self.drain_executor_except(|_| true);
        }
        if self.watchdog.has_failed && self.executor.has_claims() {
            self.stop(now);
        }
    }

    /// [RMD-5] Passes the executor's exit on, unless a check has failed while resources may be
    /// running. The daemon then stays until the cluster has stopped them.
    pub(super) fn on_executor_exit(&mut self, code: u8) {
        let fatal = ExitCode::FATAL.status();
        self.watchdog.has_failed |= code == fatal;
        if code != fatal || !self.executor.has_claims() {
            self.out
                .push(Output::Exit { code: if self.watchdog.has_failed { fatal } else { code } });
        }
    }
}
