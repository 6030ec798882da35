//! Deadlines by what they are for.

use std::collections::{BTreeMap, BTreeSet};

use sansio::Mono;

/// One deadline for each of any number of things.
#[derive(Clone, Debug)]
pub(crate) struct Alarms<K> {
    by_time: BTreeSet<(Mono, K)>,
    by_key: BTreeMap<K, Mono>,
}

impl<K> Default for Alarms<K> {
    fn default() -> Self {
        Self { by_time: BTreeSet::new(), by_key: BTreeMap::new() }
    }
}

impl<K: Ord + Clone> Alarms<K> {
    /// Sets a deadline, in place of one that there is.
    pub(crate) fn arm(&mut self, key: K, at: Mono) {
        self.disarm(&key);
        self.by_key.insert(key.clone(), at);
        self.by_time.insert((at, key));
    }

    /// Takes a deadline away; says whether there was one.
    pub(crate) fn disarm(&mut self, key: &K) -> bool {
        match self.by_key.remove(key) {
            Some(at) => self.by_time.remove(&(at, key.clone())),
            None => false,
        }
    }

    /// Whether there is a deadline.
    pub(crate) fn is_armed(&self, key: &K) -> bool {
        self.by_key.contains_key(key)
    }

    /// The earliest.
    pub(crate) fn next(&self) -> Option<Mono> {
        self.by_time.first().map(|(at, _)| *at)
    }

    /// Takes the earliest that has passed.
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
    fn one_deadline_for_each_the_earliest_first() {
        let mut alarms = Alarms::default();
        alarms.arm('a', Mono(5));
        alarms.arm('b', Mono(3));
        alarms.arm('a', Mono(9));
        assert_eq!((alarms.next(), alarms.pop_due(Mono(2))), (Some(Mono(3)), None));
        assert_eq!((alarms.pop_due(Mono(9)), alarms.pop_due(Mono(9))), (Some('b'), Some('a')));
        assert!(!alarms.disarm(&'a') && !alarms.is_armed(&'a') && alarms.next().is_none());
    }
}
