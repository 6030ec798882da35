//! Generates the random faults that apply to any stack. The stacks add their own kinds.

use std::collections::BTreeSet;

use sansio::Rng;
use sansio::observe::Node;

use super::plan::{Fault, TimedFault};
use crate::{DiskWeather, Weather};

pub(crate) const SECOND: u64 = 1_000_000_000;
pub(crate) const MILLI: u64 = 1_000_000;

/// Generates the faults of one plan.
#[derive(Debug)]
pub struct FaultGenerator {
    pub nodes: Vec<Node>,
    /// The daemons of each node. The first is the membership daemon.
    pub daemons: Vec<&'static str>,
    pub rng: Rng,
    /// The faults generated so far, unsorted.
    pub faults: Vec<TimedFault>,
    /// The duration of the fault phase in nanoseconds.
    pub length: u64,
}

/// Adds one kind of fault at the given time in nanoseconds, together with its repair. A *menu* is a
/// list of these functions.
pub type DrawFault = fn(&mut FaultGenerator, u64);

impl FaultGenerator {
    /// Fills the fault phase from a menu. Each seed uses only a few of the menu's kinds, so that
    /// rare combinations occur often enough.
    pub fn generate(&mut self, menu: &[DrawFault]) {
        let mut menu: Vec<DrawFault> = menu.to_vec();
        let keep = self.rng.range(2, 6);
        while menu.len() as u64 > keep {
            let index = usize::try_from(self.rng.below(menu.len() as u64)).unwrap_or(0);
            menu.swap_remove(index);
        }
        // In most plans the cluster has time to form before the first fault.
        let first = if self.rng.chance(800) { 3 * SECOND } else { 0 };
        let mut at = first + self.rng.below(SECOND);
        while at < self.length {
            if let Some(draw) = self.rng.pick(&menu).copied() {
                draw(self, at);
            }
            at += self.next_gap();
        }
    }

    /// The time until the next fault. Some faults overlap, and others leave time to recover.
    fn next_gap(&mut self) -> u64 {
        match self.rng.below(3) {
            0 => self.rng.range(MILLI, 400 * MILLI),
            1 => self.rng.range(300 * MILLI, 3 * SECOND),
            _ => self.rng.range(2 * SECOND, 8 * SECOND),
        }
    }

    pub fn add(&mut self, at: u64, fault: Fault) {
        self.faults.push(TimedFault { at, fault });
    }

    /// A random node.
    pub fn node(&mut self) -> Node {
        // Prefer the lowest node, which coordinates and often runs the resource.
        if self.rng.chance(250) {
            return Node(1);
        }
        self.rng.pick(&self.nodes).copied().unwrap_or(Node(1))
    }

    /// A random time between `min_ms` and `max_ms` after `at`.
    pub fn later(&mut self, at: u64, min_ms: u64, max_ms: u64) -> u64 {
        at + self.rng.range(min_ms, max_ms) * MILLI
    }

    fn draw_weather(&mut self) -> Weather {
        let rng = &mut self.rng;
        let mut share =
            |max| if rng.chance(500) { u32::try_from(rng.below(max)).unwrap_or(0) } else { 0 };
        let (loss, duplicate, reorder, garble) = (share(400), share(300), share(500), share(100));
        let slowest = [300_000, 5 * MILLI, 60 * MILLI, 300 * MILLI];
        let max = self.rng.pick(&slowest).copied().unwrap_or(MILLI);
        Weather { loss, duplicate, reorder, garble, delay_ns: (50_000, max) }
    }

    pub(crate) fn weather(&mut self, at: u64) {
        let weather = self.draw_weather();
        self.add(at, Fault::Weather(weather));
        let end = self.later(at, 500, 10_000);
        self.add(end, Fault::HealNetwork);
    }

    pub(crate) fn local_weather(&mut self, at: u64) {
        let (from, to, weather) = (self.node(), self.node(), self.draw_weather());
        self.add(at, Fault::LocalWeather(from, to, weather));
    }

    /// Partitions the network into two or three sides for a while.
    pub fn cut(&mut self, at: u64) {
        let mut sides = vec![BTreeSet::new(); if self.rng.chance(800) { 2 } else { 3 }];
        for node in self.nodes.clone() {
            let side = usize::try_from(self.rng.below(sides.len() as u64)).unwrap_or(0);
            sides[side].insert(node);
        }
        self.add(at, Fault::Cut(sides));
        let end = self.later(at, 100, 12_000);
        self.add(end, Fault::HealNetwork);
    }

    /// Cuts one direction between two nodes for a while.
    pub fn one_way(&mut self, at: u64) {
        let (from, to) = (self.node(), self.node());
        self.add(at, Fault::OneWay(from, to));
        let end = self.later(at, 100, 10_000);
        self.add(end, Fault::HealNetwork);
    }

    /// Cuts a node's power for a while.
    pub fn kill(&mut self, at: u64) {
        let node = self.node();
        self.add(at, Fault::Kill(node));
        let end = self.later(at, 50, 12_000);
        self.add(end, Fault::Boot(node));
    }

    /// Freezes a node for a while.
    pub fn freeze(&mut self, at: u64) {
        let node = self.node();
        self.add(at, Fault::Freeze(node));
        let end = self.later(at, 50, 8_000);
        self.add(end, Fault::Thaw(node));
    }

    fn daemon(&mut self) -> &'static str {
        self.rng.pick(&self.daemons).copied().unwrap_or(self.daemons[0])
    }

    /// Kills one daemon.
    pub fn kill_daemon(&mut self, at: u64) {
        let (node, daemon) = (self.node(), self.daemon());
        self.add(at, Fault::KillDaemon(node, daemon));
    }

    /// Pauses one daemon for a while.
    pub fn pause(&mut self, at: u64) {
        let (node, daemon) = (self.node(), self.daemon());
        self.add(at, Fault::Pause(node, daemon));
        let end = self.later(at, 20, 6_000);
        self.add(end, Fault::Resume(node, daemon));
    }

    /// Makes a disk slow, unreliable or full for a while.
    pub fn disk(&mut self, at: u64) {
        let node = self.node();
        let mut weather = DiskWeather::default();
        match self.rng.below(3) {
            0 => weather.latency_ns.1 = self.rng.range(10, 1500) * MILLI,
            1 => weather.fail = u32::try_from(self.rng.range(50, 1000)).unwrap_or(1000),
            _ => weather.full = true,
        }
        self.add(at, Fault::Disk(node, weather));
        let end = self.later(at, 300, 8_000);
        self.add(end, Fault::Disk(node, DiskWeather::default()));
    }

    pub(crate) fn wall_clock_jump(&mut self, at: u64) {
        let node = self.node();
        let by = i64::try_from(self.rng.below(200 * SECOND)).unwrap_or(0) - 100_000_000_000;
        self.add(at, Fault::Calendar(node, by));
        self.add(at + MILLI, Fault::Reload(node));
    }

    /// Stops a node cleanly, and starts it again later.
    pub fn leave(&mut self, at: u64) {
        let node = self.node();
        self.add(at, Fault::Stop(node));
        let end = self.later(at, 500, 12_000);
        self.add(end, Fault::Start(node));
    }

    /// Slows down the local IPC on one node for a while.
    pub fn slow_local(&mut self, at: u64) {
        let node = self.node();
        let max = self.rng.range(20, 1500) * MILLI;
        self.add(at, Fault::SlowLocal(node, max));
        let end = self.later(at, 1_000, 8_000);
        self.add(end, Fault::SlowLocal(node, 0));
    }

    /// Forces a new membership while a node's disk is slow, and crashes that node or its membership
    /// daemon before the write completes.
    pub(crate) fn crash_while_writing(&mut self, at: u64) {
        let (node, other) = (self.node(), self.node());
        let slow = DiskWeather { latency_ns: (200 * MILLI, 2 * SECOND), ..DiskWeather::default() };
        self.add(at, Fault::Disk(node, slow));
        self.add(at, Fault::KillDaemon(other, self.daemons[0]));
        let crash = self.later(at, 200, 2_500);
        if self.rng.chance(500) {
            self.add(crash, Fault::KillDaemon(node, self.daemons[0]));
        } else {
            self.add(crash, Fault::Kill(node));
            self.add(crash + 50 * MILLI, Fault::Boot(node));
        }
        self.add(crash + MILLI, Fault::Disk(node, DiskWeather::default()));
    }

    /// Isolates every node, for longer than a node may take to stop its resources. No partition has
    /// quorum, so no node can be fenced.
    pub fn isolate_all(&mut self, at: u64) {
        let alone = self.nodes.iter().map(|node| BTreeSet::from([*node])).collect();
        self.add(at, Fault::Cut(alone));
        let end = self.later(at, 16_000, 22_000);
        self.add(end, Fault::HealNetwork);
        self.length = self.length.max(end);
    }
}
