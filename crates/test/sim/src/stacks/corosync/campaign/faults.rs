//! Fault generators for Corosync clusters, in addition to those that all stacks share.

use std::collections::BTreeSet;

use sansio::observe::Node;

use crate::DiskWeather;
use crate::campaign::Fault;
use crate::campaign::draw::{FaultGenerator, MILLI, SECOND};
use crate::stacks::corosync::{DAEMON, shape::configuration};

impl FaultGenerator {
    /// Injects corrupted and replayed datagrams.
    pub(super) fn hostile(&mut self, at: u64) {
        let (from, to) = (self.node(), self.node());
        let count = u32::try_from(self.rng.range(20, 150)).unwrap_or(20);
        let within = self.rng.range(10, 2_000) * MILLI;
        self.add(at, Fault::Inject(from, to, count, within));
    }

    /// A daemon starts while every write fails. A running daemon writes too seldom for
    /// [`FaultGenerator::disk`] to hit it.
    pub(in crate::stacks) fn start_on_failing_disk(&mut self, at: u64) {
        let node = self.node();
        self.add(at, Fault::Disk(node, DiskWeather { fail: 1000, ..DiskWeather::default() }));
        self.add(at + MILLI, Fault::KillDaemon(node, DAEMON));
        let end = self.later(at, 1_000, 4_000);
        self.add(end, Fault::Disk(node, DiskWeather::default()));
    }

    /// A disk takes longer than the daemon's write timeout.
    pub(in crate::stacks) fn hanging_disk(&mut self, at: u64) {
        let node = self.node();
        let hung = DiskWeather { latency_ns: (4 * SECOND, 9 * SECOND), ..DiskWeather::default() };
        self.add(at, Fault::Disk(node, hung));
        if self.rng.chance(500) {
            self.add(at + MILLI, Fault::KillDaemon(node, DAEMON));
        }
        let end = self.later(at, 2_000, 9_000);
        self.add(end, Fault::Disk(node, DiskWeather::default()));
    }

    /// At a cluster-wide reload, one node has a different corosync.conf than the others. That node
    /// then reloads by itself.
    pub(super) fn reconfigure_unevenly(&mut self, at: u64) {
        let odd = self.node();
        let can_shrink = self.nodes.len() >= 4;
        let own = if can_shrink { configuration::WITHOUT_LAST } else { configuration::INVALID };
        self.reload_unevenly(at, configuration::SLOWER, odd, own);
        let alone = self.later(at, 2, 2_000);
        self.add(alone, Fault::Reload(odd));
        if self.rng.chance(500) {
            let (again, node) = (self.later(alone, 1, 3_000), self.node());
            self.add(again, Fault::KillDaemon(node, DAEMON));
        }
        let end = self.later(alone, 3_000, 9_000);
        self.reload_config(end, configuration::INITIAL);
    }

    /// Reloads with the configuration `own` on the node `odd`, and `number` on all other nodes.
    pub(super) fn reload_unevenly(&mut self, at: u64, number: u32, odd: Node, own: u32) {
        let requester = self.node();
        for node in self.nodes.clone() {
            self.add(at, Fault::Configure(node, if node == odd { own } else { number }));
        }
        self.add(at + MILLI, Fault::Order(requester, "reload".into()));
    }

    /// Reloads a different configuration on all nodes, and later restores the initial one.
    pub(super) fn reconfigure(&mut self, at: u64) {
        let can_shrink = self.nodes.len() >= 4;
        let numbers = [configuration::SLOWER, configuration::INVALID, configuration::WITHOUT_LAST];
        let numbers = if can_shrink { &numbers[..] } else { &numbers[..2] };
        let number = self.rng.pick(numbers).copied().unwrap_or(configuration::SLOWER);
        self.reload_config(at, number);
        let end = self.later(at, 1_000, 8_000);
        self.reload_config(end, configuration::INITIAL);
    }

    /// Installs the configuration `number` on all nodes, and requests a reload on one of them.
    pub(super) fn reload_config(&mut self, at: u64, number: u32) {
        let requester = self.node();
        for node in self.nodes.clone() {
            self.add(at, Fault::Configure(node, number));
        }
        self.add(at + MILLI, Fault::Order(requester, "reload".into()));
    }

    /// `corosync-quorumtool -e`.
    pub(super) fn expected_votes(&mut self, at: u64) {
        let node = self.node();
        let votes = self.rng.range(1, self.nodes.len() as u64);
        self.add(at, Fault::Order(node, format!("expected {votes}")));
    }

    /// `corosync-cfgtool -H`, in a random shutdown mode.
    pub(super) fn shut_down(&mut self, at: u64) {
        let (node, flags) = (self.node(), self.rng.below(3));
        self.add(at, Fault::Order(node, format!("shutdown {flags}")));
    }

    /// Corosync starts while its disk is slow, and is killed before the write completes. The node
    /// is partitioned from the others, so it restarts alone.
    pub(super) fn kill_during_startup(&mut self, at: u64) {
        let node = self.node();
        let mut weather =
            DiskWeather { latency_ns: (400 * MILLI, 2 * SECOND), ..DiskWeather::default() };
        match self.rng.below(6) {
            0 => weather.fail = 700,
            1 => weather.full = true,
            _ => {}
        }
        self.add(at, Fault::Disk(node, weather));
        let others = self.nodes.iter().copied().filter(|other| *other != node).collect();
        self.add(at, Fault::Cut(vec![BTreeSet::from([node]), others]));
        let mut when = at;
        for _ in 0..self.rng.range(1, 4) {
            self.add(when, Fault::KillDaemon(node, DAEMON));
            when = self.later(when, 300, 3_000);
        }
        self.add(when, Fault::Disk(node, DiskWeather::default()));
        self.add(when + 5 * SECOND, Fault::HealNetwork);
    }

    /// Corosync restarts on all nodes while the network is split in two.
    pub(super) fn restart_partitioned(&mut self, at: u64) {
        let sides = self.two_sides();
        self.add(at, Fault::Cut(sides));
        for node in self.nodes.clone() {
            let when = self.later(at, 1, 300);
            self.add(when, Fault::KillDaemon(node, DAEMON));
        }
        let end = self.later(at, 6_000, 10_000);
        self.add(end, Fault::HealNetwork);
    }

    /// Partitions the cluster for longer than `last_man_standing_window`, and then splits the
    /// larger partition again. The nodes that were cut off restart Corosync.
    pub(super) fn shrink_and_start(&mut self, at: u64) {
        let order = self.shuffled();
        let count = order.len();
        let most = count.div_ceil(2) + 1;
        let first =
            usize::try_from(self.rng.range((count / 2 + 1) as u64, most as u64)).unwrap_or(count);
        let second = first / 2 + 1;
        let side = |from: usize, to: usize| order[from..to.min(count)].iter().copied().collect();
        let mut when = at;
        self.add(when, Fault::Cut(vec![side(0, first), side(first, count)]));
        when = self.later(when, 4_500, 6_000);
        self.add(when, Fault::Cut(vec![side(0, second), side(second, count)]));
        for node in &order[second..] {
            let later = self.later(when, 1, 500);
            self.add(later, Fault::KillDaemon(*node, DAEMON));
        }
        let end = self.later(when, 5_000, 8_000);
        self.add(end, Fault::HealNetwork);
    }

    /// Some nodes leave cleanly, one after the other, and then restart in a partition of their own.
    pub(super) fn leave_and_start(&mut self, at: u64) {
        let order = self.shuffled();
        let stay = self.rng.range(1, order.len() as u64 / 2 + 1);
        let stay = usize::try_from(stay).unwrap_or(1);
        let (here, gone) = order.split_at(stay);
        let mut when = at;
        for node in gone {
            self.add(when, Fault::Stop(*node));
            when = self.later(when, 900, 2_500);
        }
        let sides = vec![here.iter().copied().collect(), gone.iter().copied().collect()];
        self.add(when, Fault::Cut(sides));
        for node in gone {
            let later = self.later(when, 1, 500);
            self.add(later, Fault::Start(*node));
        }
        let end = self.later(when, 6_000, 9_000);
        self.add(end, Fault::HealNetwork);
    }

    fn two_sides(&mut self) -> Vec<BTreeSet<Node>> {
        let order = self.shuffled();
        let at = self.rng.range(1, (order.len() as u64 - 1).max(1));
        let (one, other) = order.split_at(usize::try_from(at).unwrap_or(1));
        vec![one.iter().copied().collect(), other.iter().copied().collect()]
    }

    fn shuffled(&mut self) -> Vec<Node> {
        let mut order = self.nodes.clone();
        for last in (1..order.len()).rev() {
            order.swap(last, usize::try_from(self.rng.below(last as u64 + 1)).unwrap_or(0));
        }
        order
    }

    /// Splits the network in two for long enough that both sides form a ring.
    pub(in crate::stacks) fn long_cut(&mut self, at: u64) {
        let sides = self.two_sides();
        self.add(at, Fault::Cut(sides));
        let end = self.later(at, 5_000, 9_000);
        self.add(end, Fault::HealNetwork);
    }

    /// Freezes a node for longer than the token timeout.
    pub(in crate::stacks) fn long_freeze(&mut self, at: u64) {
        let node = self.node();
        self.add(at, Fault::Freeze(node));
        let end = self.later(at, 1_000, 8_000);
        self.add(end, Fault::Thaw(node));
    }
}
