//! The timers that delay the writes of attributes [ATTR-8].

use std::collections::{BTreeMap, BTreeSet};

use sansio::Mono;

/// At most one deadline for each attribute.
#[derive(Clone, Debug, Default)]
pub(crate) struct DampeningTimers {
    by_time: BTreeSet<(Mono, String)>,
    by_name: BTreeMap<String, Mono>,
}

impl DampeningTimers {
    /// Starts or restarts an attribute's timer.
    pub(crate) fn start(&mut self, name: &str, deadline: Mono) {
        self.stop(name);
        self.by_time.insert((deadline, name.to_owned()));
        self.by_name.insert(name.to_owned(), deadline);
        debug_assert_eq!(self.by_time.len(), self.by_name.len(), "both indexes list every timer");
    }

    /// Stops an attribute's timer, and returns whether it was running.
    pub(crate) fn stop(&mut self, name: &str) -> bool {
        let deadline = self.by_name.remove(name);
        deadline.is_some_and(|deadline| self.by_time.remove(&(deadline, name.to_owned())))
    }

    pub(crate) fn is_running(&self, name: &str) -> bool {
        self.by_name.contains_key(name)
    }

    pub(crate) fn next_deadline(&self) -> Option<Mono> {
        self.by_time.first().map(|(deadline, _)| *deadline)
    }

    /// Stops the earliest timer if it has expired, and returns its attribute.
    pub(crate) fn pop_due(&mut self, now: Mono) -> Option<String> {
        self.by_time.first().filter(|(deadline, _)| *deadline <= now)?;
        let (_, name) = self.by_time.pop_first()?;
        self.by_name.remove(&name);
        Some(name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_attribute_has_at_most_one_timer() {
        let mut timers = DampeningTimers::default();
        timers.start("a", Mono(5));
        timers.start("b", Mono(7));
        timers.start("a", Mono(9));
        assert_eq!((timers.next_deadline(), timers.pop_due(Mono(6))), (Some(Mono(7)), None));
        assert_eq!(timers.pop_due(Mono(9)).as_deref(), Some("b"));
        assert!(timers.stop("a") && !timers.stop("a") && !timers.is_running("a"));
        assert_eq!(timers.next_deadline(), None);
    }
}
