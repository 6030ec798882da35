//! Finds the last failover in a sequence of events.

use std::collections::BTreeSet;

use crate::failover::{Fact, Said};

/// Events within this time after the cluster became idle are still part of the failover.
const SETTLE_MS: u64 = 3000;
/// A failover ends after this long without an event, unless an action is pending.
const SILENCE_MS: u64 = 60_000;
/// The result of a pending action may be missing from the logs.
const PENDING_MS: u64 = 3_600_000;

#[derive(Default)]
struct Progress<'a> {
    /// The nodes that have initiated an action and have not become idle since. An isolated node
    /// becomes an idle DC while the others are still recovering its resources.
    busy: BTreeSet<&'a str>,
    /// The targets whose fencing has not succeeded, each with the node that requested it.
    unfenced: BTreeSet<[&'a str; 2]>,
    has_fenced: bool,
    is_idle: bool,
    has_lost_node: bool,
    expects_departure: bool,
}

/// The events from the first cause of the last failover to its end, and whether it is unfinished.
/// `events` is sorted.
pub(crate) fn last_failover(events: &[Said]) -> Option<(&[Said], bool)> {
    let (mut range, mut open) = (None, None::<Progress<'_>>);
    for (index, event) in events.iter().enumerate() {
        let gap_ms = event.at.since(events[index.saturating_sub(1)].at);
        open = open.filter(|progress| progress.continues_with(&event.fact, gap_ms));
        if open.is_none() && event.fact.is_cause() {
            (range, open) = (Some(index..index), Some(Progress::default()));
        }
        if let Some((range, progress)) = range.as_mut().zip(open.as_mut()) {
            range.end = index + 1;
            progress.note(event);
        }
    }
    range.map(|range| (&events[range], open.is_some_and(|progress| progress.is_pending())))
}

impl<'a> Progress<'a> {
    fn is_pending(&self) -> bool {
        !self.busy.is_empty() || !self.unfenced.is_empty()
    }

    fn continues_with(&self, fact: &Fact, gap_ms: u64) -> bool {
        match fact {
            _ if self.is_pending() => gap_ms <= PENDING_MS,
            _ if !self.is_idle => gap_ms <= SILENCE_MS,
            // Corosync notices a node's absence only some time after its shutdown or fencing.
            Fact::Silent(_) | Fact::Left(_) | Fact::Lost(_) | Fact::DcLost(_) => {
                self.expects_departure && gap_ms <= SILENCE_MS
            }
            Fact::Reason(_) | Fact::Elected(_) if !self.has_fenced => gap_ms <= SILENCE_MS,
            // What follows the return of a node is the failback.
            Fact::Back(_) => false,
            _ => !fact.is_cause() && gap_ms <= SETTLE_MS,
        }
    }

    fn note(&mut self, event: &'a Said) {
        match &event.fact {
            Fact::Ordered(..) => _ = self.busy.insert(&event.by),
            Fact::FencingAsked(target) => {
                self.busy.insert(&event.by);
                self.unfenced.insert([target, &event.by]);
            }
            Fact::Fenced(node, result) if result.starts_with("OK") => {
                self.unfenced.retain(|nodes| !nodes.contains(&node.as_str()));
                self.busy.remove(node.as_str());
                self.expects_departure |= !self.has_lost_node;
                // The recovery follows, even if the DC had given up before.
                (self.has_fenced, self.is_idle) = (true, false);
            }
            Fact::Back(node) => self.unfenced.retain(|[target, _]| target != node),
            // A new DC replaces one that may never have become idle.
            Fact::Lost(node) | Fact::DcLost(node) => _ = self.busy.remove(node.as_str()),
            Fact::Leaves(_) | Fact::Reason(_) => self.expects_departure |= !self.has_lost_node,
            Fact::Idle => {
                self.busy.remove(event.by.as_str());
                self.is_idle = true;
            }
            _ => {}
        }
        if matches!(event.fact, Fact::Lost(_)) {
            (self.has_lost_node, self.expects_departure) = (true, false);
        }
    }
}

impl Fact {
    /// Whether a failover can begin with this.
    pub fn is_cause(&self) -> bool {
        self.is_root_cause() || matches!(self, Self::Silent(_) | Self::Left(_) | Self::DcLost(_))
    }

    /// Whether it also names the node or resource at fault.
    pub fn is_root_cause(&self) -> bool {
        match self {
            Self::Done(_, _, result) => !result.eq_ignore_ascii_case("ok"),
            _ => {
                matches!(self, Self::Lost(_) | Self::Leaves(_) | Self::Failed(..) | Self::Reason(_))
            }
        }
    }
}
