//! How each node of the cluster stands with this controller: how far it has come
//! in joining, and what is expected of it.

use std::collections::BTreeMap;

use cib::Level as Feature;
use sansio::Mono;

/// How far a node has come in joining, from the DC's side.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Join {
    /// It was refused, and is too old to be told (below feature set 3.17.0).
    NackQuiet,
    /// It was refused, and will be told.
    Nack,
    /// It takes no part.
    #[default]
    None,
    /// It was asked to join.
    Welcomed,
    /// It wants to, and may.
    Integrated,
    /// It was told that it may.
    Finalized,
    /// It has sent the history of its resources.
    Confirmed,
}

impl Join {
    #[cfg(test)]
    const ALL: [Self; 7] = [
        Self::NackQuiet,
        Self::Nack,
        Self::None,
        Self::Welcomed,
        Self::Integrated,
        Self::Finalized,
        Self::Confirmed,
    ];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::NackQuiet => "nack_quiet",
            Self::Nack => "nack",
            Self::None => "none",
            Self::Welcomed => "welcomed",
            Self::Integrated => "integrated",
            Self::Finalized => "finalized",
            Self::Confirmed => "confirmed",
        }
    }

    /// One step after the other, and back to the beginning at any time.
    pub(crate) fn may_become(self, next: Self) -> bool {
        next <= Self::None || next as u8 == self as u8 + 1
    }
}

/// What is expected of a node, by the words of `expected` in its state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Expected {
    Member,
    Pending,
    /// It has asked to leave, and may run something until it says good-bye.
    Leaving,
    Down,
    Banned,
}

impl Expected {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Member | Self::Leaving => "member",
            Self::Pending => "pending",
            Self::Down => "down",
            Self::Banned => "banned",
        }
    }
}

/// How a node stands.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Standing {
    pub(crate) join: Join,
    pub(crate) expected: Option<Expected>,
    /// The highest feature set that it can speak, as it said when it joined.
    pub(crate) limit: Option<Feature>,
    /// Its process has left the group while the node was a member.
    pub(crate) lost_process: bool,
    /// It was lost together with its process, which had not left before.
    pub(crate) vanished: bool,
    /// Until when that process may be back: it is started again at once.
    pub(crate) back_by: Option<Mono>,
    /// Its transient attributes were left in the CIB for that process; they go with the node.
    pub(crate) keeps_attributes: bool,
}

/// All nodes, by number. A node that was never told of stands as one that takes
/// no part.
#[derive(Clone, Debug, Default)]
pub(crate) struct Roster(BTreeMap<u32, Standing>);

impl Roster {
    pub(crate) fn get(&self, node: u32) -> Standing {
        self.0.get(&node).copied().unwrap_or_default()
    }

    pub(crate) fn entry(&mut self, node: u32) -> &mut Standing {
        self.0.entry(node).or_default()
    }

    pub(crate) fn forget(&mut self, node: u32) {
        self.0.remove(&node);
    }

    /// Until when a controller is waited for that has ended on a node that lives.
    pub(crate) fn all_back_by(&self, now: Mono) -> Option<Mono> {
        let awaited = self.0.values().filter_map(|standing| standing.back_by);
        awaited.filter(|until| *until > now).max()
    }

    /// How many nodes have come just so far.
    pub(crate) fn count(&self, join: Join) -> usize {
        self.0.values().filter(|standing| standing.join == join).count()
    }

    /// Nobody takes part any more: a new round begins.
    pub(crate) fn restart(&mut self) {
        for standing in self.0.values_mut() {
            standing.join = Join::None;
        }
    }

    /// Nodes that have come just so far, by number.
    pub(crate) fn at(&self, join: Join) -> Vec<u32> {
        let there = self.0.iter().filter(|(_, standing)| standing.join == join);
        there.map(|(node, _)| *node).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_controller_is_waited_for() {
        let mut roster = Roster::default();
        assert_eq!(roster.all_back_by(Mono(5)), None);
        for (node, until) in [(1, 10), (2, 20)] {
            roster.entry(node).back_by = Some(Mono(until));
        }
        assert_eq!(roster.all_back_by(Mono(5)), Some(Mono(20)));
        assert_eq!(roster.all_back_by(Mono(20)), None);
    }

    #[test]
    fn joining_goes_step_by_step_and_begins_anew_at_any_time() {
        let mut matrix = String::new();
        for from in Join::ALL {
            let may = Join::ALL.into_iter().filter(|to| from.may_become(*to)).map(Join::name);
            matrix += &format!("{}: {}\n", from.name(), may.collect::<Vec<_>>().join(" "));
        }
        let expected = "\
nack_quiet: nack_quiet nack none
nack: nack_quiet nack none
none: nack_quiet nack none welcomed
welcomed: nack_quiet nack none integrated
integrated: nack_quiet nack none finalized
finalized: nack_quiet nack none confirmed
confirmed: nack_quiet nack none
";
        assert_eq!(matrix, expected);
    }
}
