//! Tracks whether changes become durable, and reports when that changes [STO-13].

use sansio::Now;
use sansio::edge::Level;

use super::{DISK_TIMEOUT, DiskWriter, StoreOutbox, Timer};
use crate::interface::{Durability, Fault, Output};
use crate::messages;

impl DiskWriter {
    /// Disables all further writes. Changes then count as durable, so that no client waits.
    pub(super) fn disable_writes(&mut self, reason: String, out: &mut StoreOutbox) {
        out.push(Output::Log { level: Level::Error, text: reason.clone() });
        self.journal.abandon();
        self.timers.clear();
        self.state = Durability::Disabled(reason);
        out.push(Output::State(self.state.clone()));
        self.mark_durable(self.last_change, out);
    }

    /// Arms the timer for the moment at which the disk would count as unresponsive.
    pub(super) fn arm_disk_timeout(&mut self, now: Now) {
        match self.in_flight_since() {
            Some(since) if since + DISK_TIMEOUT > now.mono => {
                self.timers.arm(Timer::Unresponsive, since + DISK_TIMEOUT);
            }
            _ => self.timers.disarm(Timer::Unresponsive),
        }
    }

    /// When the oldest operation that a change depends on was started.
    fn in_flight_since(&self) -> Option<sansio::Mono> {
        let journal = self.journal.in_flight_since();
        let base = self.base.in_flight_since().filter(|_| self.required_in_base.is_some());
        journal.into_iter().chain(base).chain(self.test_writes.in_flight_since()).min()
    }

    /// Recomputes the state. If it has changed, it is logged and reported to the owner.
    pub(super) fn update_durability(&mut self, now: Now, out: &mut StoreOutbox) {
        if self.is_disabled() || self.has_stopped {
            return;
        }
        let is_unresponsive =
            self.in_flight_since().is_some_and(|since| since + DISK_TIMEOUT <= now.mono);
        let state = match &self.fault {
            Some(fault) => Durability::Failing(fault.clone()),
            None if is_unresponsive => Durability::Failing(Fault::new(
                messages::unresponsive(&self.config, DISK_TIMEOUT),
                None,
            )),
            None => Durability::Durable,
        };
        if state == self.state {
            return;
        }
        let is_worth_logging = match (&self.state, &state) {
            // The journal and `cib.xml` usually fail for the same reason, which is logged once.
            (Durability::Failing(old), Durability::Failing(new)) => old.errno != new.errno,
            _ => true,
        };
        let (level, text) = match &state {
            Durability::Failing(Fault { reason, .. }) | Durability::Disabled(reason) => {
                (Level::Error, messages::not_durable(reason))
            }
            Durability::Durable => (Level::Notice, messages::durable_again(&self.config)),
        };
        if is_worth_logging {
            out.push(Output::Log { level, text });
        }
        self.state = state;
        out.push(Output::State(self.state.clone()));
    }
}
