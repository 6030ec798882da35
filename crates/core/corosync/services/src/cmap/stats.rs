//! The statistics map, which is read-only and computed on demand.

use crate::cmap::{Status, TrackFlags, Type, Value};

/// The source of the statistics. The daemon implements it.
pub trait Stats {
    /// A statistic's current value.
    fn value(&self, key: &str) -> Option<Value>;

    /// The first key with this prefix that sorts after `after`, and its type.
    fn next(&self, prefix: &str, after: Option<&str>) -> Option<(String, Type)>;
}

/// The group of statistics that a client resets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum StatsGroup {
    /// `stats.clear.knet`
    Knet,
    /// `stats.clear.ipc`
    Ipc,
    /// `stats.clear.totem`
    Totem,
    /// `stats.clear.schedmiss`
    SchedMiss,
    /// `stats.clear.all`
    All,
}

const CLEAR_PREFIX: &str = "stats.clear.";
const CLEAR_KEYS: [(&str, StatsGroup); 5] = [
    ("stats.clear.knet", StatsGroup::Knet),
    ("stats.clear.ipc", StatsGroup::Ipc),
    ("stats.clear.totem", StatsGroup::Totem),
    ("stats.clear.schedmiss", StatsGroup::SchedMiss),
    ("stats.clear.all", StatsGroup::All),
];

/// Only the `stats.clear.` keys can be written.
pub fn is_read_only(key: &str) -> bool {
    !key.starts_with(CLEAR_PREFIX)
}

/// The statistics that a write to this key resets.
pub fn cleared_by(key: &str) -> Result<StatsGroup, Status> {
    let found = CLEAR_KEYS.into_iter().find(|(prefix, _)| key.starts_with(prefix));
    found.map(|(_, clear)| clear).ok_or(Status::NotSupported)
}

/// Validates the flags of a tracker of statistics. A prefix tracker gets only additions and
/// deletions, and must request both.
pub fn check_track_flags(flags: TrackFlags) -> Result<(), Status> {
    let has_both = flags.contains(TrackFlags::ADD | TrackFlags::DELETE);
    if flags.contains(TrackFlags::PREFIX) && !has_both { Err(Status::NotSupported) } else { Ok(()) }
}

/// An empty statistics map, for tests and simulations.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoStats;

impl Stats for NoStats {
    fn value(&self, _: &str) -> Option<Value> {
        None
    }

    fn next(&self, _: &str, _: Option<&str>) -> Option<(String, Type)> {
        None
    }
}
