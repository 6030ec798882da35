//! A seeded campaign with restarting senders, clocks that jump, a network that loses, delays and
//! duplicates datagrams, and replays of everything that was sent.
//!
//! It must also detect each mutant of `docs/spec/crypto.md`.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use datagram_guard::{DatagramFilter, Incarnation, Stamp, Stamper};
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
        let incarnation = Incarnation::begin(node, None, clock).unwrap();
        Self { node, disk: Some(incarnation.bytes()), clock, stamper: incarnation.into_stamper() }
    }

    /// Starts a new incarnation. The process may crash repeatedly before its start is on disk.
    fn restart(&mut self, rng: &mut Rng) {
        self.clock = if rng.chance(500) { rng.below(1 << 40) } else { self.clock + 1 };
        loop {
            let stored = self.disk.as_ref().map(<[u8; 8]>::as_slice);
            let incarnation = Incarnation::begin(self.node, stored, self.clock).unwrap();
            if rng.chance(300) {
                continue;
            }
            self.disk = Some(incarnation.bytes());
            self.stamper = incarnation.into_stamper();
            return;
        }
    }
}

/// A receiver, and the checker's complete record of what it has accepted.
struct Receiver {
    filter: DatagramFilter,
    accepted: BTreeSet<(Node, u64, u64)>,
    latest_starts: BTreeMap<Node, u64>,
}

impl Receiver {
    fn new() -> Self {
        let filter = DatagramFilter::new(Node(99), IpAddr::from([10, 0, 0, 99]));
        Self { filter, accepted: BTreeSet::new(), latest_starts: BTreeMap::new() }
    }

    /// Returns whether the datagram was accepted, or an error if that violates a requirement.
    fn receive(&mut self, stamp: Stamp) -> Result<bool, String> {
        let from = IpAddr::from([10, 0, 0, 1]);
        if self.filter.check(Mono(1), from, Ok(stamp)).is_err() {
            return Ok(false);
        }
        if !self.accepted.insert((stamp.sender, stamp.start, stamp.counter)) {
            return Err(format!("{stamp:?} was taken twice"));
        }
        let latest = self.latest_starts.entry(stamp.sender).or_insert(stamp.start);
        if stamp.start < *latest {
            return Err(format!("{stamp:?} was taken after one of life {latest}"));
        }
        *latest = stamp.start;
        Ok(true)
    }
}

struct World {
    rng: Rng,
    senders: Vec<Sender>,
    receivers: Vec<Receiver>,
    /// Everything that was ever sent.
    sent: Vec<Stamp>,
    /// Delayed datagrams, with the index of their receiver.
    delayed: Vec<(usize, Stamp)>,
}

impl World {
    fn new(seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        let senders = 1 + u32::try_from(rng.below(4)).unwrap();
        let senders = (1..=senders).map(|n| Sender::new(Node(n), rng.below(1 << 40))).collect();
        let receivers = vec![Receiver::new(), Receiver::new()];
        Self { rng, senders, receivers, sent: Vec::new(), delayed: Vec::new() }
    }

    fn pick(&mut self, len: usize) -> usize {
        usize::try_from(self.rng.below(len as u64)).unwrap()
    }

    /// Sends a burst from one sender. Datagrams that arrive in order must be accepted, even after a
    /// restart.
    fn send(&mut self) -> Result<(), String> {
        let sender = self.pick(self.senders.len());
        let burst = if self.rng.chance(100) { 3000 } else { 1 + self.rng.below(20) };
        for _ in 0..burst {
            let stamp = self.senders[sender].stamper.next_stamp().unwrap();
            self.sent.push(stamp);
            for at in 0..self.receivers.len() {
                match self.rng.below(10) {
                    0 => {}
                    1 => self.delayed.push((at, stamp)),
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
        while !self.delayed.is_empty() && self.rng.chance(900) {
            let which = self.pick(self.delayed.len());
            let (at, stamp) = self.delayed.swap_remove(which);
            self.receivers[at].receive(stamp)?;
        }
        Ok(())
    }

    fn replay(&mut self) -> Result<(), String> {
        for _ in 0..200 {
            if self.sent.is_empty() {
                return Ok(());
            }
            let recent = self.sent.len().min(if self.rng.chance(500) { 6000 } else { 1 << 30 });
            let back = self.pick(recent);
            let stamp = self.sent[self.sent.len() - 1 - back];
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
                self.delayed.clear();
            }
            1 | 2 => self.arrive_late()?,
            3 | 4 => self.replay()?,
            _ => self.send()?,
        }
        Ok(())
    }
}

/// Runs one seed. The error describes the violation.
fn campaign(seed: u64) -> Result<(), String> {
    let mut world = World::new(seed);
    (0..STEPS).try_for_each(|_| world.step()).map_err(|error| format!("seed {seed}: {error}"))
}

#[test]
fn replays_are_rejected_and_no_sender_is_locked_out() {
    for seed in 0..SEEDS {
        campaign(seed).unwrap();
    }
}

#[cfg(debug_assertions)]
#[test]
fn every_mutant_is_detected() {
    for mutant in datagram_guard::MUTANTS {
        sansio::mutant::set(Some(mutant));
        let found = (0..SEEDS).any(|seed| campaign(seed).is_err());
        sansio::mutant::set(None);
        assert!(found, "{mutant} survives");
    }
}
