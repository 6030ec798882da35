//! Total order and virtual synchrony: all nodes deliver in one order, and nodes that move together
//! to the next ring have delivered the same messages.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use sansio::Rng;
use sansio::cluster::ring::ConfigurationKind;
use sansio::cluster::{Node, RingId};

use crate::net::{Delivered, Net};

type Message = (Node, Bytes);

/// What one node delivered in one ring.
struct RingTenure {
    node: Node,
    earlier_rings: Vec<RingId>,
    messages: Vec<Message>,
    /// The node's next ring, and the members of the transitional configuration before it.
    next: Option<(RingId, BTreeSet<Node>)>,
}

/// Splits each node's deliveries at its regular configurations, and groups the parts by ring.
fn tenures(net: &Net) -> BTreeMap<RingId, Vec<RingTenure>> {
    let mut rings: BTreeMap<RingId, Vec<RingTenure>> = BTreeMap::new();
    for (node, peer) in &net.peers {
        let mut current: Option<RingId> = None;
        let mut earlier_rings = Vec::new();
        let mut messages = Vec::new();
        let mut transitional_members = BTreeSet::new();
        for delivered in &peer.delivered {
            match delivered {
                Delivered::Message(from, bytes) => messages.push((*from, bytes.clone())),
                Delivered::Configuration(c) if c.kind == ConfigurationKind::Transitional => {
                    transitional_members = c.members.clone();
                }
                Delivered::Configuration(c) => {
                    let messages = std::mem::take(&mut messages);
                    if let Some(ring) = current {
                        let next = Some((c.ring, transitional_members.clone()));
                        let earlier_rings = earlier_rings.clone();
                        let tenure = RingTenure { node: *node, earlier_rings, messages, next };
                        rings.entry(ring).or_default().push(tenure);
                    }
                    earlier_rings.extend(current.replace(c.ring));
                }
            }
        }
        if let Some(ring) = current {
            rings.entry(ring).or_default().push(RingTenure {
                node: *node,
                earlier_rings,
                messages,
                next: None,
            });
        }
    }
    rings
}

/// The checker: total order in each ring, no duplicates, and virtual synchrony.
pub(crate) fn check(net: &Net) -> Result<(), String> {
    for (ring, tenures) in tenures(net) {
        for tenure in &tenures {
            let distinct: BTreeSet<&Message> = tenure.messages.iter().collect();
            if distinct.len() != tenure.messages.len() {
                return Err(format!("{} delivers twice in {ring}", tenure.node));
            }
        }
        for a in &tenures {
            for b in &tenures {
                same_order(ring, a, b)?;
                same_messages(ring, a, b)?;
            }
        }
    }
    Ok(())
}

fn same_order(ring: RingId, a: &RingTenure, b: &RingTenure) -> Result<(), String> {
    let positions_in_b: BTreeMap<&Message, usize> =
        b.messages.iter().enumerate().map(|(i, m)| (m, i)).collect();
    let positions: Vec<usize> =
        a.messages.iter().filter_map(|m| positions_in_b.get(m).copied()).collect();
    if positions.is_sorted() {
        return Ok(());
    }
    Err(format!("{} and {} differ in the order of {ring}", a.node, b.node))
}

fn same_messages(ring: RingId, a: &RingTenure, b: &RingTenure) -> Result<(), String> {
    let (Some((next_a, with_a)), Some((next_b, with_b))) = (&a.next, &b.next) else {
        return Ok(());
    };
    let go_together = next_a == next_b && with_a.contains(&b.node);
    if go_together && with_a != with_b {
        return Err(format!("{} and {} disagree on which nodes leave {ring}", a.node, b.node));
    }
    if go_together && comparable_messages(a, b) != comparable_messages(b, a) {
        let lens = (a.messages.len(), b.messages.len());
        return Err(format!("{} and {} leave {ring} with {lens:?} messages", a.node, b.node));
    }
    Ok(())
}

/// The messages of `a` that `b` must have delivered too. If the two nodes come from different
/// rings, a sender's first message may have begun before `b` was a member, provided that it is long
/// enough to be fragmented.
fn comparable_messages<'a>(a: &'a RingTenure, b: &RingTenure) -> Vec<&'a Message> {
    let mut senders = BTreeSet::new();
    let counts = |message: &&Message| {
        let first = senders.insert(message.0);
        let older = first && a.earlier_rings != b.earlier_rings && message.1.len() > 64;
        !older || b.messages.contains(message)
    };
    a.messages.iter().filter(counts).collect()
}

fn payload(node: u32, number: u64, len: usize) -> Bytes {
    let mut bytes = [&node.to_le_bytes()[..], &number.to_le_bytes()].concat();
    bytes.resize(12 + len, 0x5a);
    bytes.into()
}

/// One seeded run with random nodes, network faults and partitions, under continuous traffic.
pub(crate) fn campaign(seed: u64) -> Result<(), String> {
    let mut rng = Rng::new(seed);
    let count = u32::try_from(rng.range(2, 6)).unwrap();
    let mut net = Net::new(seed, count);
    let all: Vec<u32> = (1..=count).collect();
    net.form(&all);
    net.faults.loss_per_mille =
        u32::try_from(rng.pick(&[0, 10, 50, 150]).copied().unwrap()).unwrap();
    net.faults.duplication_per_mille = 30;
    net.faults.jitter_us = *rng.pick(&[100, 1_000, 5_000]).unwrap();
    let mut sent = BTreeMap::new();
    for _ in 0..rng.range(5, 25) {
        fault(&mut net, &mut rng, count);
        for _ in 0..rng.range(1, 12) {
            let node = u32::try_from(rng.range(1, count.into())).unwrap();
            for _ in 0..rng.range(1, 6) {
                let number = sent.entry(node).or_insert(0_u64);
                *number += 1;
                let len = usize::try_from(*rng.pick(&[0, 10, 500, 1_300, 6_000, 40_000]).unwrap());
                let bytes = payload(node, *number, len.unwrap());
                let _ = net.submit(Node(node), rng.chance(300), bytes);
            }
            net.run(rng.range(0, 60));
        }
    }
    net.heal();
    net.faults = crate::net::NetworkFaults { jitter_us: 100, ..Default::default() };
    for node in &all {
        net.thaw(Node(*node));
    }
    net.form(&all);
    net.run(5_000);
    check(&net)?;
    own_messages_in_order(&net)
}

fn fault(net: &mut Net, rng: &mut Rng, count: u32) {
    let node = Node(u32::try_from(rng.range(1, count.into())).unwrap());
    match rng.below(8) {
        0 => {
            let one: Vec<u32> = (1..=count).filter(|_| rng.chance(500)).collect();
            net.partition(&one);
        }
        1 | 2 => net.heal(),
        3 => {
            let other = Node(u32::try_from(rng.range(1, count.into())).unwrap());
            net.cuts.insert((node, other));
        }
        4 => net.freeze(node),
        5 => net.thaw(node),
        6 => net.run(rng.range(0, 4_000)),
        _ => {}
    }
}

/// A node that was never restarted delivers all of its own messages, in the
/// order in which it sent them.
fn own_messages_in_order(net: &Net) -> Result<(), String> {
    for node in net.peers.keys() {
        let own = net.messages(node.0).into_iter().filter(|(from, _)| from == node);
        let numbers: Vec<u64> =
            own.map(|(_, b)| u64::from_le_bytes(b[4..12].try_into().unwrap())).collect();
        if !numbers.is_sorted() {
            return Err(format!("{node} delivers its own messages out of order"));
        }
    }
    Ok(())
}

fn assert_campaigns_pass(seeds: std::ops::Range<u64>) {
    for seed in seeds {
        if let Err(error) = campaign(seed) {
            panic!("seed {seed}: {error}");
        }
    }
}

#[test]
fn order_and_virtual_synchrony_hold_under_faults() {
    assert_campaigns_pass(0..40);
}

#[test]
#[ignore = "long: more seeds"]
fn order_and_virtual_synchrony_hold_under_more_faults() {
    assert_campaigns_pass(40..150);
}

#[test]
fn a_seed_determines_the_run() {
    let trace = |seed| {
        let mut net = Net::new(seed, 4);
        net.faults.loss_per_mille = 100;
        net.form(&[1, 2, 3, 4]);
        for number in 0..50 {
            net.submit(Node(1 + number % 4), false, payload(1, number.into(), 900)).unwrap();
            net.run(3);
        }
        net.run(2_000);
        (net.datagrams, net.messages(1), net.now)
    };
    assert_eq!(trace(11), trace(11));
    assert_ne!(trace(11).0, trace(12).0);
}

#[test]
fn all_deliver_all_in_one_order() {
    let mut net = Net::new(1, 5);
    net.form(&[1, 2, 3, 4, 5]);
    net.faults.loss_per_mille = 50;
    for number in 0..400_u32 {
        let node = 1 + number % 5;
        net.submit(Node(node), number % 7 == 0, payload(node, number.into(), 300)).unwrap();
    }
    net.until(60_000, "all is delivered", |net| (1..=5).all(|n| net.messages(n).len() == 400));
    let first = net.messages(1);
    assert!((2..=5).all(|node| net.messages(node) == first));
    check(&net).unwrap();
}

/// [TOTEM-5] No node delivers a safe message before all have received it.
pub(crate) fn safe_waits_for_the_slowest() -> Result<(), String> {
    let mut net = Net::new(2, 3);
    net.form(&[1, 2, 3]);
    net.run(500);
    // Without jitter, only the safe delivery rule can delay the message.
    net.faults.jitter_us = 0;
    // Node 3 receives the token from node 2, but no messages from node 1.
    net.cuts.insert((Node(1), Node(3)));
    net.submit(Node(1), true, payload(1, 1, 10)).unwrap();
    net.submit(Node(1), false, payload(1, 2, 10)).unwrap();
    net.run(3);
    if !net.messages(2).is_empty() {
        return Err("delivered, and not everywhere yet".into());
    }
    net.heal();
    net.until(5_000, "then everywhere", |net| (1..=3).all(|n| net.messages(n).len() == 2));
    Ok(())
}

#[test]
fn safe_messages_wait_for_the_slowest() {
    safe_waits_for_the_slowest().unwrap();
}
