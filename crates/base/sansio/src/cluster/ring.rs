//! The events that the totem ring delivers to the services above it.
//!
//! Events are totally ordered: nodes that move from one ring to the next together see the same
//! messages and configuration changes in the same order (extended virtual synchrony).

use std::collections::BTreeSet;

use crate::cluster::{Node, RingId};

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A complete message, in agreed order. A node also receives its own messages.
    Deliver {
        from: Node,
        bytes: Vec<u8>,
    },
    Configuration(Configuration),
}

/// A membership change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Configuration {
    pub kind: ConfigurationKind,
    /// The ID of the new ring, or that of the old ring in a transitional configuration.
    pub ring: RingId,
    pub members: BTreeSet<Node>,
    /// The nodes that are no longer members.
    pub left: BTreeSet<Node>,
    /// The nodes that have become members.
    pub joined: BTreeSet<Node>,
}

/// The two kinds of configuration of extended virtual synchrony.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConfigurationKind {
    /// The members of the old ring that move to the new ring together.
    Transitional,
    /// The new ring.
    Regular,
}
