//! [VQ-17] The members that have run no resource manager since they booted or stopped all resources.

use std::collections::BTreeSet;

use sansio::cluster::Node;

use crate::votequorum::VoteQuorum;
use crate::votequorum::message::flags;

impl VoteQuorum {
    /// A node has no resource manager, and runs no resources.
    pub fn mark_idle(&mut self, node: Node) {
        self.idle.insert(node);
    }

    /// A resource manager has started on a node.
    pub fn mark_busy(&mut self, node: Node) {
        self.idle.remove(&node);
    }

    /// The idle members of the current ring.
    pub fn idle_nodes(&self) -> &BTreeSet<Node> {
        &self.idle
    }

    /// Only a synchronization carries the flag. Another message could arrive after a controller's
    /// join that was sent later.
    pub(crate) fn idle_flag(&self, node: Node) -> u32 {
        if self.synchronizing && self.idle.contains(&node) { flags::IDLE } else { 0 }
    }

    /// Records a peer's flag, and returns its other flags.
    pub(crate) fn take_idle_flag(&mut self, from: Node, node: Node, all: u32) -> u32 {
        if all & flags::IDLE != 0 && self.synchronizing && node == from && node != self.me {
            self.idle.insert(node);
        }
        all & !flags::IDLE
    }
}
