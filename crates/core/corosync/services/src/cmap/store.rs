//! Stores the keys, their read-only marks and their trackers.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Bound;

use crate::cmap::{Event, Status, TrackFlags, Value, name};

/// Identifies a tracker. The numbers are never reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TrackerId(pub u64);

/// A change of a key, as it is reported to one tracker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Notice {
    pub tracker: TrackerId,
    pub event: Event,
    pub key: String,
    /// `None` if the key was deleted.
    pub new: Option<Value>,
    /// `None` if the key is new, or was changed by [`Store::increment`].
    pub old: Option<Value>,
}

#[derive(Clone, Debug)]
struct Subscription {
    tracker: TrackerId,
    /// `None` tracks all keys.
    key: Option<String>,
    flags: TrackFlags,
}

/// The map. Its notices are queued in the order of the changes, until [`Store::poll_notice`] takes
/// them.
#[derive(Clone, Debug, Default)]
pub struct Store {
    keys: BTreeMap<String, Value>,
    subscriptions: Vec<Subscription>,
    next_tracker: u64,
    notices: VecDeque<Notice>,
    read_only_keys: BTreeSet<String>,
    read_only_prefixes: BTreeSet<String>,
}

impl Store {
    pub fn new() -> Self {
        Self::default()
    }

    pub fn value(&self, key: &str) -> Option<&Value> {
        self.keys.get(key)
    }

    /// A key's value, if it is a UTF-8 string.
    pub fn text(&self, key: &str) -> Option<&str> {
        self.value(key)?.as_text()
    }

    /// [CMAP-3] All keys and values, in the byte order of the keys.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &Value)> {
        self.keys.iter().map(|(key, value)| (key.as_str(), value))
    }

    /// The first key with this prefix that sorts after `after`, and its value. [CMAP-3] Keys may be
    /// added and deleted between two calls.
    pub fn next(&self, prefix: &str, after: Option<&str>) -> Option<(&str, &Value)> {
        let from = match after {
            Some(after) if after >= prefix => Bound::Excluded(after),
            Some(_) | None => Bound::Included(prefix),
        };
        let (key, value) = self.keys.range::<str, _>((from, Bound::Unbounded)).next()?;
        key.starts_with(prefix).then_some((key.as_str(), value))
    }

    /// Sets a key. [CMAP-4] Setting its current value and type is not a change, and notifies no
    /// tracker.
    pub fn set(&mut self, key: &str, value: Value) -> Result<(), Status> {
        let old = match self.keys.get(key) {
            Some(old) if *old == value => return Ok(()),
            Some(_) => self.keys.remove(key),
            None if !name::is_valid(key) => return Err(Status::NameTooLong),
            None => None,
        };
        let event = if old.is_some() { Event::Modify } else { Event::Add };
        self.notify(event, key, Some(&value), old.as_ref());
        self.keys.insert(key.to_owned(), value);
        Ok(())
    }

    pub fn delete(&mut self, key: &str) -> Result<(), Status> {
        let old = self.keys.remove(key).ok_or(Status::NotExist)?;
        self.notify(Event::Delete, key, None, Some(&old));
        Ok(())
    }

    /// Adds `step` to an integer, wrapping around in its type.
    pub fn adjust(&mut self, key: &str, step: i32) -> Result<(), Status> {
        let value = self.value(key).ok_or(Status::NotExist)?;
        let value = value.adjusted(step).ok_or(Status::InvalidParam)?;
        self.set(key, value)
    }

    /// Like [`Store::adjust`], for counters that change often. Trackers do not get the old value.
    pub fn increment(&mut self, key: &str, step: i32) -> Result<(), Status> {
        let value = self.keys.get_mut(key).ok_or(Status::NotExist)?;
        let new = value.adjusted(step).ok_or(Status::InvalidParam)?;
        *value = new.clone();
        self.notify(Event::Modify, key, Some(&new), None);
        Ok(())
    }

    /// Adds a tracker for `key`. With `None` and [`TrackFlags::PREFIX`], it tracks all keys.
    pub fn track(
        &mut self,
        key: Option<&str>,
        flags: impl Into<TrackFlags>,
    ) -> Result<TrackerId, Status> {
        let flags = flags.into();
        if !TrackFlags::all().contains(flags) {
            return Err(Status::InvalidParam);
        }
        let tracker = TrackerId(self.next_tracker);
        self.next_tracker += 1;
        self.subscriptions.push(Subscription { tracker, key: key.map(str::to_owned), flags });
        Ok(tracker)
    }

    /// Removes a tracker and its queued notices.
    pub fn untrack(&mut self, tracker: TrackerId) -> Result<(), Status> {
        let before = self.subscriptions.len();
        self.subscriptions.retain(|t| t.tracker != tracker);
        self.notices.retain(|n| n.tracker != tracker);
        if self.subscriptions.len() == before { Err(Status::NotExist) } else { Ok(()) }
    }

    pub fn poll_notice(&mut self) -> Option<Notice> {
        self.notices.pop_front()
    }

    /// Sets whether clients are barred from changing a key, or all keys with a prefix.
    pub fn set_read_only(
        &mut self,
        key: &str,
        is_prefix: bool,
        read_only: bool,
    ) -> Result<(), Status> {
        let set = if is_prefix { &mut self.read_only_prefixes } else { &mut self.read_only_keys };
        match (read_only, set.contains(key)) {
            (true, true) => Err(Status::Exist),
            (true, false) => {
                set.insert(key.to_owned());
                Ok(())
            }
            (false, true) => {
                set.remove(key);
                Ok(())
            }
            (false, false) => Err(Status::NotExist),
        }
    }

    /// [CMAP-5] Whether clients are barred from changing a key.
    pub fn is_read_only(&self, key: &str) -> bool {
        self.read_only_keys.contains(key)
            || self.read_only_prefixes.iter().any(|prefix| key.starts_with(prefix))
    }

    /// [CMAP-6] Queues a notice for each matching tracker: first those of the key itself, and then
    /// those of ever shorter prefixes. For one key, trackers without `PREFIX` come first, from
    /// newest to oldest, and then those with it, from oldest to newest. Trackers of all keys come
    /// last, from newest to oldest.
    fn notify(&mut self, event: Event, key: &str, new: Option<&Value>, old: Option<&Value>) {
        let mut matching: Vec<&Subscription> =
            self.subscriptions.iter().filter(|t| t.matches(event, key)).collect();
        matching.sort_by_key(|t| t.sort_key());
        let notices = matching.into_iter().map(|t| Notice {
            tracker: t.tracker,
            event,
            key: key.to_owned(),
            new: new.cloned(),
            old: old.cloned(),
        });
        self.notices.extend(notices);
    }
}

impl Subscription {
    fn matches(&self, event: Event, key: &str) -> bool {
        self.flags.matches(self.key.as_deref(), event, key)
    }

    fn sort_key(&self) -> (std::cmp::Reverse<usize>, bool, i128) {
        let number = i128::from(self.tracker.0);
        let is_prefix = self.flags.contains(TrackFlags::PREFIX);
        let is_oldest_first = self.key.is_some() && is_prefix;
        let depth = self.key.as_ref().map_or(0, String::len);
        let age_order = if is_oldest_first { number } else { -number };
        (std::cmp::Reverse(depth), is_prefix, age_order)
    }
}

#[cfg(test)]
mod tests;
