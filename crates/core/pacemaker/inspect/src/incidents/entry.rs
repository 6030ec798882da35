//! The input of the analysis.

use event_journal::{Event, RingMember};

use crate::failover::ClusterEvent;
pub(super) use crate::failover::seconds;

/// What one node has recorded at one time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// In milliseconds since the epoch, corrected for the node's clock offset.
    pub time_ms: i64,
    pub node: String,
    pub fact: Fact,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fact {
    Event(Event),
    /// A log line in the form of an event. A log shows only the results of its own node.
    Converted(Event),
    /// A log line for which the journal has no equivalent.
    Logged(ClusterEvent),
    /// The node may have failed to write its journal from this entry's time until `until_ms`.
    Unrecorded {
        until_ms: i64,
    },
}

impl Entry {
    pub(super) fn event(&self) -> Option<&Event> {
        match &self.fact {
            Fact::Event(event) | Fact::Converted(event) => Some(event),
            Fact::Logged(_) | Fact::Unrecorded { .. } => None,
        }
    }
}

pub(super) const COROSYNC: &str = "corosync";
pub(super) const CONTROLLER: &str = "pacemaker-controld";
/// The interval of a monitor that is known only from a log.
pub(super) const UNKNOWN_INTERVAL: u32 = u32::MAX;

pub(super) fn name_of(member: &RingMember) -> String {
    member.name.clone().unwrap_or_else(|| format!("with ID {}", member.id))
}

/// Whether a client of the fencer or the CIB manager is a controller.
pub(super) fn is_controller(client: &str) -> bool {
    client.starts_with(CONTROLLER) || client.starts_with("crmd")
}

/// The time from one instant to another, or 0 if the clocks of two nodes have reversed them.
pub(super) fn span_ms(from_ms: i64, to_ms: i64) -> u64 {
    u64::try_from(to_ms.saturating_sub(from_ms)).unwrap_or(0)
}

pub(super) fn before(time_ms: i64, span_ms: impl Into<u64>) -> i64 {
    time_ms.saturating_sub_unsigned(span_ms.into())
}
