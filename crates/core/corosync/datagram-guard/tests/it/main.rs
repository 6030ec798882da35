//! Nodes with lives, clocks that jump, a network that loses, delays and doubles,
//! and somebody who has recorded everything and plays it again.
//!
//! `cargo test -p datagram-guard` plants the mistakes of
//! docs/spec/crypto.md, each of which must be found.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use datagram_guard::{Gate, Life, Stamp, Stamper};
use sansio::cluster::Node;
use sansio::{Mono, Rng};

const STEPS: u64 = 150;
const SEEDS: u64 = 60;

/// A sender with its disk and its clock.
struct Sender {
    node: Node,
    disk: Option<[u8; 8]>,
    clock: u64,
    stamper: Stamper,
}

impl Sender {
    fn new(node: Node, clock: u64) -> Self {
        let life = Life::begin(node, None, clock).unwrap();
        Self { node, disk: Some(life.bytes()), clock, stamper: life.is_stored() }
    }

    /// A new life; before its start is on disk it may die, again and again.
    fn restart(&mut self, rng: &mut Rng) {
        self.clock = if rng.chance(500) { rng.below(1 << 40) } else { self.clock + 1 };
        loop {
            let stored = self.disk.as_ref().map(<[u8; 8]>::as_slice);
            let life = Life::begin(self.node, stored, self.clock).unwrap();
            if rng.chance(300) {
                continue;
            }
            self.disk = Some(life.bytes());
            self.stamper = life.is_stored();
            return;
        }
    }
}

/// A receiver, and what an omniscient witness knows of it.
struct Receiver {
    gate: Gate,
    taken: BTreeSet<(Node, u64, u64)>,
    lives: BTreeMap<Node, u64>,
}

impl Receiver {
    fn new() -> Self {
        let gate = Gate::new(Node(99), IpAddr::from([10, 0, 0, 99]));
        Self { gate, taken: BTreeSet::new(), lives: BTreeMap::new() }
    }

    /// Whether it was taken; an error when that breaks a rule.
    fn receive(&mut self, stamp: Stamp) -> Result<bool, String> {
        let from = IpAddr::from([10, 0, 0, 1]);
        if self.gate.judge(Mono(1), from, Ok(stamp)).is_err() {
            return Ok(false);
        }
        if !self.taken.insert((stamp.sender, stamp.start, stamp.counter)) {
            return Err(format!("{stamp:?} was taken twice"));
        }
        let life = self.lives.entry(stamp.sender).or_insert(stamp.start);
        if stamp.start < *life {
            return Err(format!("{stamp:?} was taken after one of life {life}"));
        }
        *life = stamp.start;
        Ok(true)
    }
}

struct World {
    rng: Rng,
    senders: Vec<Sender>,
    receivers: Vec<Receiver>,
    /// Everything that was ever sent.
    heard: Vec<Stamp>,
    /// On its way, by receiver.
    late: Vec<(usize, Stamp)>,
}

impl World {
    fn new(seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        let senders = 1 + u32::try_from(rng.below(4)).unwrap();
        let senders = (1..=senders).map(|n| Sender::new(Node(n), rng.below(1 << 40))).collect();
        let receivers = vec![Receiver::new(), Receiver::new()];
        Self { rng, senders, receivers, heard: Vec::new(), late: Vec::new() }
    }

    fn pick(&mut self, len: usize) -> usize {
        usize::try_from(self.rng.below(len as u64)).unwrap()
    }

    /// A burst of one sender. What comes in order must be taken, in whatever life.
    fn send(&mut self) -> Result<(), String> {
        let sender = self.pick(self.senders.len());
        let burst = if self.rng.chance(100) { 3000 } else { 1 + self.rng.below(20) };
        for _ in 0..burst {
            let stamp = self.senders[sender].stamper.next_stamp().unwrap();
            self.heard.push(stamp);
            for at in 0..self.receivers.len() {
                match self.rng.below(10) {
                    0 => {}
                    1 => self.late.push((at, stamp)),
                    doubled => {
                        if !self.receivers[at].receive(stamp)? {
                            return Err(format!("{stamp:?} is new and was refused"));
                        }
                        if doubled == 2 {
                            self.receivers[at].receive(stamp)?;
                        }
                    }
                }
            }
        }
        Ok(())
    }

    fn arrive_late(&mut self) -> Result<(), String> {
        while !self.late.is_empty() && self.rng.chance(900) {
            let which = self.pick(self.late.len());
            let (at, stamp) = self.late.swap_remove(which);
            self.receivers[at].receive(stamp)?;
        }
        Ok(())
    }

    fn replay(&mut self) -> Result<(), String> {
        for _ in 0..200 {
            if self.heard.is_empty() {
                return Ok(());
            }
            let recent = self.heard.len().min(if self.rng.chance(500) { 6000 } else { 1 << 30 });
            let back = self.pick(recent);
            let stamp = self.heard[self.heard.len() - 1 - back];
            let at = self.pick(self.receivers.len());
            self.receivers[at].receive(stamp)?;
        }
        Ok(())
    }

    fn step(&mut self) -> Result<(), String> {
        match self.rng.below(10) {
            0 => {
                let sender = self.pick(self.senders.len());
                self.senders[sender].restart(&mut self.rng);
            }
            1 if self.rng.chance(200) => {
                let at = self.pick(self.receivers.len());
                self.receivers[at] = Receiver::new();
                self.late.clear();
            }
            1 | 2 => self.arrive_late()?,
            3 | 4 => self.replay()?,
            _ => self.send()?,
        }
        Ok(())
    }
}

/// One seed; the error names the rule that was broken.
fn campaign(seed: u64) -> Result<(), String> {
    let mut world = World::new(seed);
    (0..STEPS).try_for_each(|_| world.step()).map_err(|why| format!("seed {seed}: {why}"))
}

#[test]
fn nothing_is_taken_twice_nor_after_its_time_and_nobody_is_silenced() {
    for seed in 0..SEEDS {
        campaign(seed).unwrap();
    }
}

#[cfg(debug_assertions)]
#[test]
fn planted_mistakes_are_found() {
    for mutant in datagram_guard::MUTANTS {
        sansio::mutant::set(Some(mutant));
        let found = (0..SEEDS).any(|seed| campaign(seed).is_err());
        sansio::mutant::set(None);
        assert!(found, "{mutant} survives");
    }
}
