//! Heartbeats, link modes and path MTU discovery.

use knet::{Knet, LinkMode, MESSAGE_MAX, Output, Overhead, Target, Traffic};
use sansio::Rng;

use crate::wire::{DATA, PING, PONG, Pair, address, config};

fn send(pair: &mut Pair, len: usize) {
    pair.nodes[0].send(pair.now, Target::All, Traffic::Ordered, &vec![7; len]);
    pair.run_ms(1);
}

fn connected(pair: &Pair) -> Vec<bool> {
    pair.nodes[0].links(2).map(|link| link.is_connected).collect()
}

#[test]
fn links_come_up_without_waiting_and_the_first_ping_has_sequence_0() {
    let mut pair = Pair::new(8, |_| {});
    pair.run_ms(0);
    assert_eq!(connected(&pair), [true; 8]);
    assert_eq!((pair.sent[0].bytes[1], &pair.sent[0].bytes[23..]), (PING, &[0, 0, 1][..]));
}

#[test]
fn libknet_gets_three_pongs_for_its_first_ping_and_then_one() {
    let mut pair = Pair::new(1, |_| {});
    let ping = [&[1, PING, 0, 2, 0, 0, 0][..], &[3; 16], &[0, 9, 1]].concat();
    let pong = [&[1, PONG, 0, 1][..], &ping[4..]].concat();
    for expected in [3, 1] {
        pair.inject(0, &ping).unwrap();
        let outputs = std::iter::from_fn(|| pair.nodes[0].poll_output());
        let is_pong =
            |output: &Output| matches!(output, Output::Send { bytes, .. } if *bytes == pong);
        assert_eq!(outputs.filter(is_pong).count(), expected);
    }
}

#[test]
fn each_mode_uses_its_links_and_delivers_every_message_once() {
    for (mode, links) in [
        (LinkMode::Passive, &[1, 1, 1][..]),
        (LinkMode::RoundRobin, &[1, 2, 0]),
        (LinkMode::Active, &[0, 1, 2, 0, 1, 2, 0, 1, 2]),
    ] {
        let mut pair = Pair::connected(3, |config| {
            config.mode = mode;
            config.links.range_mut(1..).for_each(|(_, link)| link.priority = 5);
        });
        (0..3).for_each(|_| send(&mut pair, 100));
        assert_eq!(pair.data_links(), links);
        send(&mut pair, MESSAGE_MAX);
        let lens: Vec<usize> = pair.delivered.iter().map(|one| one.message.len()).collect();
        assert_eq!(lens, [100, 100, 100, MESSAGE_MAX]);
    }
}

/// The MTUs are those that libknet 1.25 shows on Ethernet.
#[test]
fn discovery_finds_the_mtu_that_libknet_shows() {
    for (has_cipher, mac_len, len_max, shown) in [
        (true, 32, 1423, 1397),
        (true, 64, 1391, 1365),
        (false, 0, 1472, 1446),
        (false, 0, 4000, 3974),
    ] {
        let mut pair = Pair::new(1, |config| config.overhead = Overhead { has_cipher, mac_len });
        pair.len_max = len_max;
        pair.run_ms(1000);
        assert_eq!(pair.nodes[0].links(2).next().unwrap().data_mtu, shown);
    }
}

#[test]
fn a_fixed_mtu_is_used_without_probes() {
    let mut pair = Pair::connected(1, |config| config.fixed_mtu = Some(1000));
    send(&mut pair, 5000);
    pair.run_ms(60_000);
    assert_eq!(pair.sent.iter().map(|sent| sent.bytes.len()).max(), Some(972));
    assert_eq!(pair.nodes[0].links(2).next().unwrap().stats.pmtu.tx_packets, 0);
}

#[test]
fn discovery_waits_for_the_end_of_a_key_change() {
    let probes = |pair: &Pair| pair.nodes[0].links(2).next().unwrap().stats.pmtu.tx_packets;
    let mut pair = Pair::connected(1, |config| config.is_changing_key = true);
    pair.run_ms(60_000);
    assert_eq!(probes(&pair), 0);
    pair.nodes[0].reconfigure(pair.now, config(1, 1));
    pair.run_ms(1000);
    assert!(probes(&pair) > 0);
}

#[test]
fn the_best_link_is_logged_as_by_libknet() {
    let mut pair = Pair::connected(2, |_| {});
    pair.drops = Box::new(|sent| sent.link == 0);
    pair.run_ms(5000);
    let last = pair.logs.iter().rfind(|line| line.starts_with("host: host: 2"));
    assert_eq!(last.unwrap(), "host: host: 2 (passive) best link: 1 (pri: 1)");
}

#[test]
fn the_loss_warning_mentions_a_fixed_mtu() {
    for fixed_mtu in [None, Some(1400)] {
        let mut pair = Pair::connected(1, |config| config.fixed_mtu = fixed_mtu);
        pair.drops = Box::new(|sent| sent.bytes[1] == DATA);
        for _ in 0..20 {
            send(&mut pair, 1000);
            pair.run_ms(200);
        }
        let warning = pair.logs.iter().find(|line| line.contains("to node 2 lost")).unwrap();
        assert_eq!(warning.contains("1400 bytes, as knet_mtu says"), fixed_mtu.is_some());
    }
}

#[test]
#[ignore = "long: simulates two days"]
fn memory_stays_flat_through_two_days_of_loss() {
    let mut pair = Pair::connected(2, |_| {});
    let mut rng = Rng::new(1);
    pair.drops = Box::new(move |_| rng.range(0, 10) == 0);
    let mut size_after_hours = |hours: u32| {
        for _ in 0..hours * 360 {
            send(&mut pair, 4000);
            pair.run_ms(10_000);
            pair.sent.clear();
        }
        assert!(!std::mem::take(&mut pair.delivered).is_empty());
        // Counters gain digits, and the duplicate window changes, so only the elements count.
        format!("{:?}", pair.nodes).matches(',').count()
    };
    let early = size_after_hours(1);
    assert!(size_after_hours(47) < early + 100);
}

#[test]
fn lost_pongs_do_not_take_a_link_down_while_data_arrives() {
    let mut pair = Pair::connected(1, |_| {});
    pair.drops = Box::new(|sent| sent.bytes[1] == PONG && sent.from == 2);
    for seconds in [3, 3] {
        assert_eq!(connected(&pair), [true]);
        for _ in 0..seconds * 10 {
            pair.nodes[1].send(pair.now, Target::All, Traffic::Ordered, b"data");
            pair.run_ms(100);
        }
    }
    assert_eq!(connected(&pair), [false], "a link that works in one direction only is down");
}

#[test]
fn a_link_that_has_failed_is_used_again_only_after_pongs_at_the_normal_interval() {
    let mut pair = Pair::connected(2, |_| {});
    pair.drops = Box::new(|sent| sent.link == 0);
    pair.run_ms(2500);
    assert_eq!(connected(&pair), [false, true]);
    assert!(pair.logs.iter().any(|line| line == "link: host: 2 link: 0 is down"));
    pair.drops = Box::new(|_| false);
    for (ms, link) in [(1400, 1), (1000, 0)] {
        pair.run_ms(ms);
        send(&mut pair, 100);
        assert_eq!(pair.data_links(), [link]);
    }
}

/// libknet could end up with a link that was up but not in use.
#[test]
fn a_link_that_is_up_carries_data_after_flapping_during_discovery() {
    for seed in 0..200 {
        let mut pair = Pair::new(1, |_| {});
        let mut rng = sansio::Rng::new(seed);
        for _ in 0..6 {
            let (mut dice, loss) = (rng.fork(1), *rng.pick(&[0, 500, 1000]).unwrap());
            pair.drops = Box::new(move |_| dice.chance(loss));
            let most_ms = *rng.pick(&[30, 3000]).unwrap();
            pair.run_ms(rng.below(most_ms));
        }
        pair.drops = Box::new(|_| false);
        pair.run_ms(800);
        send(&mut pair, 20_000);
        assert_eq!((connected(&pair), pair.delivered.len()), (vec![true], 1), "seed {seed}");
    }
}

#[test]
fn a_restarted_peers_messages_are_not_taken_for_duplicates() {
    let mut pair = Pair::connected(1, |_| {});
    for expected in 1..=3 {
        // The same seed makes it use the same sequence numbers.
        pair.nodes[0] = Knet::new(pair.now, config(1, 1), 1);
        pair.run_ms(1);
        send(&mut pair, 100);
        assert_eq!(pair.delivered.len(), expected);
    }
}

#[test]
fn a_peers_quick_restart_is_not_taken_for_packet_loss() {
    let mut pair = Pair::connected(1, |_| {});
    (0..100).for_each(|_| send(&mut pair, 10));
    pair.run_ms(1000);
    pair.nodes[1] = Knet::new(pair.now, config(2, 1), 7);
    (0..200).for_each(|_| send(&mut pair, 10));
    pair.run_ms(5000);
    assert_eq!(pair.delivered.len(), 300);
    assert_eq!(pair.logs.iter().find(|line| line.contains(" lost ")), None);
}

#[test]
fn no_message_is_lost_when_the_sequence_number_wraps() {
    let mut pair = Pair::connected(1, |_| {});
    (0..70_000).for_each(|_| pair.nodes[0].send(pair.now, Target::Node(2), Traffic::Control, b"x"));
    pair.run_ms(1);
    assert_eq!(pair.delivered.len(), 70_000);
}

/// [KNET-23]
#[test]
fn with_many_peers_the_mtu_is_verified_only_after_a_retransmission() {
    let mut pair = Pair::connected(1, |config| {
        let addresses = &mut config.links.get_mut(&0).unwrap().addresses;
        addresses.extend((3..=8).map(|node| (node, (address(node, 0), 5405).into())));
    });
    let probes_in_3_s = |pair: &mut Pair| {
        let probes = |pair: &Pair| pair.nodes[0].links(2).next().unwrap().stats.pmtu.tx_packets;
        let before = probes(pair);
        (0..3000).for_each(|_| send(pair, 1000));
        probes(pair) - before
    };
    assert_eq!(probes_in_3_s(&mut pair), 0);
    pair.nodes[0].on_retransmission(pair.now);
    assert!(probes_in_3_s(&mut pair) >= 29);
}
