//! Connections to remote nodes, which are resources without an agent: the
//! controller itself would make them, and this one cannot yet.
//!
//! It answers truthfully: nothing of them is active here, so probes and stops go
//! well, and a start fails in the way that has the scheduler look for another node
//! instead of fencing this one. (`controld_remote_ra.c` makes them.)

use pcmk_types::{ExecStatus, ocf};
use sansio::Now;

use crate::invoke::Held;
use crate::resources::LocalResources;

const WHY: &str = "Systole does not support connections to Pacemaker Remote nodes";

impl LocalResources {
    pub(crate) fn without_connection(&mut self, now: Now, held: &Held) {
        let recurs = held.interval_ms() > 0;
        let (exit, status, why) = match held.task() {
            "monitor" if !recurs => (ocf::NOT_RUNNING, ExecStatus::Done, ""),
            "stop" => (ocf::OK, ExecStatus::Done, ""),
            _ => (ocf::NOT_INSTALLED, ExecStatus::NotInstalled, WHY),
        };
        self.pretend(now, held, exit, status, why);
    }
}
