//! The faults that are specific to the stack `cib`.

use sansio::observe::Node;

use crate::DiskWeather;
use crate::campaign::Fault;
use crate::campaign::draw::{FaultGenerator, MILLI, SECOND};
use crate::stacks::cib::DAEMON;
use crate::stacks::corosync::{CLIENT, DAEMON as RING};

impl FaultGenerator {
    /// Kills a CIB manager.
    pub(super) fn kill_manager(&mut self, at: u64) {
        let node = self.node();
        self.add(at, Fault::KillDaemon(node, DAEMON));
    }

    /// Makes one client send many changes at once.
    pub(super) fn burst(&mut self, at: u64) {
        let node = self.node();
        self.add(at, Fault::Order(node, "burst".into()));
    }

    /// Pauses one node's client during two bursts of changes, so that its notifications queue up.
    pub(super) fn pause_readers(&mut self, at: u64) {
        let (node, other) = (self.node(), self.node());
        self.add(at, Fault::Pause(node, CLIENT));
        self.add(at + MILLI, Fault::Order(other, "burst".into()));
        self.add(at + 300 * MILLI, Fault::Order(other, "burst".into()));
        let end = self.later(at, 1_000, 5_000);
        self.add(end, Fault::Resume(node, CLIENT));
    }

    /// An administrator raises the feature set.
    pub(super) fn raise_level(&mut self, at: u64) {
        let node = self.node();
        self.add(at, Fault::Order(node, "level".into()));
    }

    /// Partitions the cluster, and raises `admin_epoch` on one side so that its CIB wins the join.
    pub(super) fn raise_admin_epoch_in_partition(&mut self, at: u64) {
        self.long_cut(at);
        let node = self.node();
        let when = self.later(at, 2_500, 5_000);
        self.add(when, Fault::Order(node, "raise".into()));
    }

    /// Heals a partition, and during the resulting join crashes a node or one of its daemons,
    /// usually on the DC.
    pub(super) fn kill_primary_during_join(&mut self, at: u64) {
        self.long_cut(at);
        let healed = self.faults.last().map_or(at, |timed| timed.at);
        let victim = if self.rng.chance(700) { Node(1) } else { self.node() };
        let when = self.later(healed, 50, 3_000);
        match self.rng.below(4) {
            0 => {
                self.add(when, Fault::Kill(victim));
                self.add(when + SECOND, Fault::Boot(victim));
            }
            1 => self.add(when, Fault::KillDaemon(victim, RING)),
            2 => self.add(when, Fault::KillDaemon(victim, CLIENT)),
            _ => self.add(when, Fault::KillDaemon(victim, DAEMON)),
        }
    }

    /// Crashes a node or its CIB manager while its disk is slow and a client writes.
    pub(super) fn power_loss_while_writing(&mut self, at: u64) {
        let node = self.node();
        let slow = DiskWeather { latency_ns: (20 * MILLI, SECOND), ..DiskWeather::default() };
        self.add(at, Fault::Disk(node, slow));
        self.add(at + MILLI, Fault::Order(node, "burst".into()));
        let crash = self.later(at, 5, 2_000);
        if self.rng.chance(700) {
            self.add(crash, Fault::Kill(node));
            let back = self.later(crash, 50, 2_000);
            self.add(back, Fault::Boot(node));
        } else {
            self.add(crash, Fault::KillDaemon(node, DAEMON));
        }
        self.add(crash + MILLI, Fault::Disk(node, DiskWeather::default()));
    }

    /// Cuts the power of all nodes at almost the same time.
    pub(super) fn all_lose_power(&mut self, at: u64) {
        for node in self.nodes.clone() {
            let when = at + self.rng.below(20 * MILLI);
            self.add(when, Fault::Kill(node));
            let back = self.later(when, 50, 3_000);
            self.add(back, Fault::Boot(node));
        }
    }

    /// Replaces a node's disk during a burst of changes.
    pub(super) fn lose_disk(&mut self, at: u64) {
        let node = self.node();
        self.add(at, Fault::Order(node, "burst".into()));
        let when = self.later(at, 1, 400);
        self.add(when, Fault::LoseDisk(node));
        let back = self.later(when, 500, 4_000);
        self.add(back, Fault::Boot(node));
    }
}
