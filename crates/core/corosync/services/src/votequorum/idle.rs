//! [VQ-17] Tracks the idle members: those that have run no resource manager since they booted, or
//! since a clean shutdown that stopped all resources.

use std::collections::BTreeSet;

use sansio::cluster::Node;

use super::{NodeFlags, VoteQuorum};

impl VoteQuorum {
    /// Records that a node has no resource manager, and runs no resources.
    pub fn mark_idle(&mut self, node: Node) {
        self.idle.insert(node);
    }

    /// Records that a resource manager has started on a node.
    pub fn mark_busy(&mut self, node: Node) {
        self.idle.remove(&node);
    }

    /// The idle members of the current ring.
    pub fn idle_nodes(&self) -> &BTreeSet<Node> {
        &self.idle
    }

    /// The `IDLE` flag to send for `node`, which is set only during a synchronization. At other
    /// times, the message could be delivered after a controller's later join, and mark a busy node
    /// as idle.
    pub(super) fn idle_flag(&self, node: Node) -> NodeFlags {
        let is_idle = self.synchronizing && self.idle.contains(&node);
        if is_idle { NodeFlags::IDLE } else { NodeFlags::empty() }
    }

    /// Records a peer's idle flag, and returns its other flags.
    pub(super) fn take_idle_flag(&mut self, from: Node, node: Node, flags: NodeFlags) -> NodeFlags {
        let is_about_peer = node == from && node != self.me;
        if flags.contains(NodeFlags::IDLE) && self.synchronizing && is_about_peer {
            self.idle.insert(node);
        }
        flags.difference(NodeFlags::IDLE)
    }
}
