//! Dampening: which attributes wait, and until when.

use std::collections::{BTreeMap, BTreeSet};

use sansio::Mono;

/// At most one deadline for each attribute.
#[derive(Clone, Debug, Default)]
pub(crate) struct Delays {
    by_time: BTreeSet<(Mono, String)>,
    by_name: BTreeMap<String, Mono>,
}

impl Delays {
    /// Waits until then, whatever was said before.
    pub(crate) fn start(&mut self, name: &str, until: Mono) {
        self.stop(name);
        self.by_time.insert((until, name.to_owned()));
        self.by_name.insert(name.to_owned(), until);
    }

    /// Waits no longer; whether it did.
    pub(crate) fn stop(&mut self, name: &str) -> bool {
        let until = self.by_name.remove(name);
        until.is_some_and(|until| self.by_time.remove(&(until, name.to_owned())))
    }

    pub(crate) fn is_waiting(&self, name: &str) -> bool {
        self.by_name.contains_key(name)
    }

    pub(crate) fn next(&self) -> Option<Mono> {
        self.by_time.first().map(|(until, _)| *until)
    }

    /// An attribute whose time is over.
    pub(crate) fn pop_due(&mut self, now: Mono) -> Option<String> {
        self.by_time.first().filter(|(until, _)| *until <= now)?;
        let (_, name) = self.by_time.pop_first()?;
        self.by_name.remove(&name);
        Some(name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_waits_once() {
        let mut delays = Delays::default();
        delays.start("a", Mono(5));
        delays.start("b", Mono(7));
        delays.start("a", Mono(9));
        assert_eq!((delays.next(), delays.pop_due(Mono(6))), (Some(Mono(7)), None));
        assert_eq!(delays.pop_due(Mono(9)).as_deref(), Some("b"));
        assert!(delays.stop("a") && !delays.stop("a") && !delays.is_waiting("a"));
        assert_eq!(delays.next(), None);
    }
}
