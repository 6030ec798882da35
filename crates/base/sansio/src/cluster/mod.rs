//! Node IDs, ring IDs and other types that both Corosync and Pacemaker use.

pub mod errno;
pub mod ring;

use std::fmt;

/// A cluster node's ID (`nodeid` in corosync.conf). IDs start at 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Node(pub u32);

/// The ID of a totem membership.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RingId {
    /// Increases with every membership that a node installs.
    pub seq: u64,
    /// The representative, which is the node that formed the ring.
    pub rep: Node,
}

impl fmt::Display for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "n{}", self.0)
    }
}

impl fmt::Display for RingId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.rep.0, self.seq)
    }
}
