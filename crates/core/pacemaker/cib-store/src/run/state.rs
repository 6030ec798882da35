//! Whether changes become durable, and what is said when that changes.

use sansio::Now;
use sansio::edge::Level;

use super::{Out, Run, SILENT, Timer};
use crate::{Durability, Fault, Output, say};

impl Run {
    /// Nothing is written any more, and nothing waits.
    pub(super) fn switch_off(&mut self, why: String, out: &mut Out) {
        out.push(Output::Log { level: Level::Error, text: why.clone() });
        self.lines.give_up();
        self.timers.clear();
        self.state = Durability::Off(why);
        out.push(Output::State(self.state.clone()));
        self.durable_up_to(self.number, out);
    }

    /// Wakes up when an answer will have been outstanding for too long.
    pub(super) fn watch(&mut self, now: Now) {
        match self.waits_since() {
            Some(since) if since + SILENT > now.mono => {
                self.timers.arm(Timer::Silent, since + SILENT);
            }
            _ => self.timers.disarm(Timer::Silent),
        }
    }

    /// Since when something is outstanding that a change waits for.
    fn waits_since(&self) -> Option<sansio::Mono> {
        let journal = self.lines.waits_since();
        let base = self.bases.waits_since().filter(|_| self.need.is_some());
        journal.into_iter().chain(base).chain(self.checks.waits_since()).min()
    }

    /// Compares what is with what was said, and says it.
    pub(super) fn judge(&mut self, now: Now, out: &mut Out) {
        if self.is_off() || self.ended {
            return;
        }
        let is_silent = self.waits_since().is_some_and(|since| since + SILENT <= now.mono);
        let state = match &self.failing {
            Some(fault) => Durability::Waiting(fault.clone()),
            None if is_silent => {
                Durability::Waiting(Fault::new(say::silent(&self.config, SILENT), None))
            }
            None => Durability::Durable,
        };
        if state == self.state {
            return;
        }
        let is_news = match (&self.state, &state) {
            // The journal and then `cib.xml`, or the other way round: it is the disk.
            (Durability::Waiting(old), Durability::Waiting(new)) => old.errno != new.errno,
            _ => true,
        };
        let (level, text) = match &state {
            Durability::Waiting(Fault { why, .. }) | Durability::Off(why) => {
                (Level::Error, say::waiting(why))
            }
            Durability::Durable => (Level::Notice, say::durable_again(&self.config)),
        };
        if is_news {
            out.push(Output::Log { level, text });
        }
        self.state = state;
        out.push(Output::State(self.state.clone()));
    }
}
