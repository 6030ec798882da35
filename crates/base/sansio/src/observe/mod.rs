//! Observations: the facts about a cluster that test checkers read.
//!
//! Checkers see a cluster only through these events. In the simulator they come directly from the
//! cores. On real nodes they come from the lab's monitoring process on each node (`lab::probe`),
//! the agents' journals and the journal of the power switch. Each observation has a one-line text
//! form (`Display` and `FromStr`), so a trace can be read, edited and checked again.
//!
//! All nodes of a run share one clock: virtual time, or the `CLOCK_REALTIME` of the machine that
//! hosts them. A checker may compare the times of two nodes, but the code under test never does.

#[cfg(test)]
mod corpus;
mod text;

use std::collections::BTreeSet;

pub use crate::cluster::{Node, RingId};
pub use text::ParseError;

/// An event with its time and node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Observation {
    /// Nanoseconds on the clock that all nodes of the run share.
    pub at: u64,
    /// The node where it happened, or node 0 for the power switch and the test runner.
    pub node: Node,
    pub event: Event,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// The membership service started. It has no state other than its files.
    RingUp,
    /// The node installed a membership.
    View {
        ring: RingId,
        /// The members, including this node.
        members: BTreeSet<Node>,
    },
    /// The node reports whether the membership `ring` is quorate.
    Quorum { ring: RingId, quorate: bool },
    /// An ordered message was delivered to this node's *observer*: the test client that joins a
    /// process group and reports what it receives.
    Deliver {
        /// The membership in which it was delivered.
        ring: RingId,
        /// The process group that it was sent to.
        group: String,
        sender: Node,
        /// The sender's sequence number, which starts at 1 in each `epoch`.
        number: u64,
        /// Identifies the sender's incarnation. It can be any unique number, such as a start time
        /// or pid.
        epoch: u64,
    },
    /// The observer on this node was notified of a membership. This is ordered with its `Deliver`
    /// events: all earlier ones belong to the previous membership.
    Watch {
        ring: RingId,
        /// Whether the observer has just started. It may then have missed deliveries in this and
        /// earlier memberships.
        first: bool,
    },
    /// A resource agent's start or promote action began or returned.
    Start {
        /// The resource's ID, including the instance number of a clone. The promoted role counts as
        /// a resource of its own, named `ID@promoted`.
        rsc: String,
        step: Step,
    },
    /// A resource agent's stop or demote action began or returned. `rsc` is as in `Start`.
    Stop { rsc: String, step: Step },
    /// A node's power was switched. The switch itself reports this, so it is the ground truth.
    Power {
        /// The node that was switched. The observation's `node` is 0.
        target: Node,
        on: bool,
        cause: PowerCause,
    },
    /// A fence agent returned. This is what the cluster believes, and it may be false.
    Fenced {
        /// The node that was to be fenced.
        target: Node,
        /// Whether the agent reported success.
        ok: bool,
    },
    /// The version and digest of the node's copy of the cluster state.
    State {
        /// `admin_epoch.epoch.num_updates`, or a count of changes.
        version: (u64, u64, u64),
        /// Digest of the content, in hexadecimal.
        digest: String,
    },
    /// A client on the node requested that the configuration set `key` to `number`, or that request
    /// completed.
    Write {
        /// Identifies the client, because each client writes its own key.
        key: String,
        /// Increases with each of the client's requests.
        number: u64,
        /// `Begin` for the request and `Ok` for an acknowledgement. `Failed` means that it was
        /// rejected or never answered.
        step: Step,
    },
    /// The node's copy of the configuration has the value `number` for a client's `key`.
    Holds { key: String, number: u64 },
    /// The node's cluster software shut down cleanly, after stopping all its resources.
    Left,
    /// The test runner injected or ended a fault, or a scenario reached a step. The text is for
    /// people who read the timeline.
    Mark { text: String },
}

/// The progress of an agent's action or a client's request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// The action was called. From here on, the resource must be assumed to be active.
    Begin,
    /// The action succeeded.
    Ok,
    /// The action failed or timed out, so the resource may still be active.
    Failed,
}

/// Why a node's power was switched.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PowerCause {
    /// A fence agent requested it.
    Fence,
    /// The scenario simulated a failure.
    Fault,
    /// The scenario acted as an administrator.
    Operator,
}
