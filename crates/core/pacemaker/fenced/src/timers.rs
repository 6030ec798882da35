//! A set of one-shot timers, each identified by a key.

use std::collections::{BTreeMap, BTreeSet};

use sansio::Mono;

/// Holds at most one deadline for each key. Timers with equal deadlines expire in key order.
#[derive(Clone, Debug)]
pub(crate) struct Timers<K> {
    by_time: BTreeSet<(Mono, K)>,
    by_key: BTreeMap<K, Mono>,
}

impl<K> Default for Timers<K> {
    fn default() -> Self {
        Self { by_time: BTreeSet::new(), by_key: BTreeMap::new() }
    }
}

impl<K: Ord + Clone> Timers<K> {
    /// Starts the timer for `key`, replacing its earlier deadline if it has one.
    pub(crate) fn arm(&mut self, key: K, at: Mono) {
        self.disarm(&key);
        self.by_key.insert(key.clone(), at);
        self.by_time.insert((at, key));
        debug_assert_eq!(self.by_time.len(), self.by_key.len());
    }

    /// Cancels a timer. Returns whether it was armed.
    pub(crate) fn disarm(&mut self, key: &K) -> bool {
        match self.by_key.remove(key) {
            Some(at) => self.by_time.remove(&(at, key.clone())),
            None => false,
        }
    }

    pub(crate) fn is_armed(&self, key: &K) -> bool {
        self.by_key.contains_key(key)
    }

    pub(crate) fn deadline(&self, key: &K) -> Option<Mono> {
        self.by_key.get(key).copied()
    }

    pub(crate) fn next_deadline(&self) -> Option<Mono> {
        self.by_time.first().map(|(at, _)| *at)
    }

    /// Removes the earliest timer that has expired, and returns its key.
    pub(crate) fn pop_due(&mut self, now: Mono) -> Option<K> {
        let (at, key) = self.by_time.first().cloned().filter(|(at, _)| *at <= now)?;
        self.by_time.remove(&(at, key.clone()));
        self.by_key.remove(&key);
        Some(key)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rearming_replaces_a_deadline_and_the_earliest_expires_first() {
        let mut timers = Timers::default();
        timers.arm('a', Mono(5));
        timers.arm('b', Mono(3));
        timers.arm('a', Mono(9));
        assert_eq!((timers.next_deadline(), timers.pop_due(Mono(2))), (Some(Mono(3)), None));
        assert_eq!((timers.pop_due(Mono(9)), timers.pop_due(Mono(9))), (Some('b'), Some('a')));
        assert!(!timers.disarm(&'a') && !timers.is_armed(&'a') && timers.next_deadline().is_none());
    }
}
