//! Sizes, back-pressure, and the idle ring.

use std::time::Duration;

use bytes::Bytes;
use sansio::cluster::Node;
use totem::{QueueLevel, SubmitError};

use crate::net::Net;

fn pattern(len: usize) -> Bytes {
    (0..len).map(|i| u8::try_from(i * 31 % 251).unwrap()).collect::<Vec<_>>().into()
}

#[test]
fn messages_of_all_sizes_arrive_whole() {
    let mut net = Net::new(1, 3);
    net.max_message_len = 4 << 20;
    for id in 1..=3 {
        net.kill(Node(id));
        net.boot(Node(id), None);
    }
    net.form(&[1, 2, 3]);
    let lens = [0, 1, 2, 255, 1_000, 1_365, 1_366, 1_374, 1_400, 65_535, 65_536, 300_000];
    let lens = [&lens[..], &[1 << 20, 3 << 20]].concat();
    for len in &lens {
        net.submit(Node(2), false, pattern(*len)).unwrap();
        net.until(60_000, &format!("{len} bytes"), |net| {
            let whole = |n| net.messages(n).last().is_some_and(|(_, b)| b.len() == *len);
            (1..=3).all(whole)
        });
        for node in 1..=3 {
            assert_eq!(net.messages(node).last().unwrap().1, pattern(*len));
        }
    }
    assert_eq!(net.messages(1).len(), lens.len());
}

#[test]
fn a_full_queue_refuses_messages_and_recovers() {
    let mut net = Net::new(2, 2);
    net.form(&[1, 2]);
    let mut taken = 0;
    let refusal = loop {
        match net.submit(Node(1), false, pattern(50_000)) {
            Ok(()) => taken += 1,
            Err(why) => break why,
        }
        assert!(taken < 1_000, "no bound");
    };
    assert_eq!(refusal, SubmitError::Full);
    assert_eq!(net.peers[&Node(1)].max_level, Some(QueueLevel::Critical));
    net.until(60_000, "all is delivered", |net| net.messages(2).len() == taken);
    net.submit(Node(1), false, pattern(10)).unwrap();
    assert_eq!(net.submit(Node(1), false, pattern(2 << 20)), Err(SubmitError::TooLong));
}

/// The token of an idle ring is held, and a new message releases it at once.
#[test]
fn the_token_of_an_idle_ring_is_held() {
    let mut net = Net::new(3, 3);
    net.form(&[1, 2, 3]);
    net.run(5_000);
    let before = net.datagrams;
    net.run(10_000);
    let per_second = (net.datagrams - before) / 10;
    assert!(per_second < 60, "{per_second} datagrams per second when idle");
    let start = net.now;
    net.submit(Node(2), false, pattern(10)).unwrap();
    net.until(1_000, "delivered", |net| (1..=3).all(|n| !net.messages(n).is_empty()));
    assert!((net.now - start).as_millis() < 5, "took {:?}", net.now - start);
}

/// [TOTEM-14] Soon after a message the ring sends few datagrams, and the resting token does not
/// delay the next sender.
#[test]
fn the_token_of_a_quiet_ring_rests() {
    for sender in 1..=3 {
        let mut net = Net::new(3, 3);
        net.form(&[1, 2, 3]);
        net.run(5_000);
        let time_of = |net: &mut Net, count: usize| {
            let start = net.now;
            net.submit(Node(sender), false, pattern(10)).unwrap();
            let all_have = |net: &Net| (1..=3).all(|n| net.messages(n).len() == count);
            net.until(1_000, "delivered", all_have);
            net.now - start
        };
        let idle = time_of(&mut net, 1);
        let before = net.datagrams;
        net.run(10);
        let sent = net.datagrams - before;
        assert!(sent < 60, "{sent} datagrams in the 10 ms after a message");
        let quiet = time_of(&mut net, 2);
        assert!(quiet <= idle + Duration::from_micros(500), "{sender}: {quiet:?}, idle {idle:?}");
    }
}

/// [TOTEM-14] The rests of a large ring are long, and a sender at any position ends them.
#[test]
fn a_large_ring_rests_longer_without_delaying_a_sender() {
    let mut net = Net::new(3, 16);
    net.form(&(1..=16).collect::<Vec<_>>());
    for sender in 1..=16 {
        net.submit(Node(sender), false, pattern(10)).unwrap();
        net.until(12, "delivered", |net| {
            (1..=16).all(|n| net.messages(n).len() == sender as usize)
        });
        let before = net.datagrams;
        net.run(100 + u64::from(sender));
        assert!(net.datagrams - before < 12 * 16, "{} datagrams", net.datagrams - before);
    }
}

fn ring_with_rests(size: u32, members_end_rests: bool) -> Net {
    let mut net = Net::new(3, size);
    net.form(&(1..=size).collect::<Vec<_>>());
    for peer in net.peers.values_mut() {
        peer.totem.set_members_end_rests(members_end_rests);
    }
    net
}

/// Runs until node 2 has received `count` more tokens, and returns how long that took.
fn rotate(net: &mut Net, count: u64) -> Duration {
    let tokens = |net: &Net| net.peers[&Node(2)].totem.stats().orf_token_rx;
    let (start, before) = (net.now, tokens(net));
    net.until(5_000, "the token rotates", |net| tokens(net) >= before + count);
    net.now - start
}

/// [TOTEM-14] Only a large ring of Systole nodes rests for 8 ms per member, and at most for `hold`,
/// which is 180 ms here.
#[test]
fn the_length_of_a_rest_depends_on_the_members() {
    for (size, members_end_rests, rest_ms) in
        [(5, true, 1), (6, false, 6), (6, true, 48), (16, true, 128), (24, true, 180)]
    {
        let mut net = ring_with_rests(size, members_end_rests);
        net.submit(Node(2), false, pattern(10)).unwrap();
        rotate(&mut net, 12);
        let rotation = rotate(&mut net, 1);
        let rest = Duration::from_millis(rest_ms);
        let longest = rest + Duration::from_micros(200) * size;
        assert!((rest..=longest).contains(&rotation), "{size} {members_end_rests}: {rotation:?}");
    }
}

/// [TOTEM-14] Each message is submitted with about 100 ms of a rest remaining.
#[test]
fn any_sender_ends_a_long_rest() {
    let mut net = ring_with_rests(16, true);
    net.submit(Node(1), false, pattern(10)).unwrap();
    for sender in 1..=16 {
        rotate(&mut net, 6);
        net.run(30);
        let before = net.messages(1).len();
        net.submit(Node(sender), false, pattern(10)).unwrap();
        net.until(12, "delivered", |net| (1..=16).all(|n| net.messages(n).len() > before));
    }
}

/// [TOTEM-16] Node 2 sends a message whenever it has received its last one.
#[test]
fn a_lone_sender_needs_few_rotations_and_shuts_no_node_out() {
    for loss in [0, 20] {
        let mut net = Net::new(3, 3);
        net.form(&[1, 2, 3]);
        (net.faults.loss_per_mille, net.faults.duplication_per_mille) = (loss, 100);
        let tokens = |net: &Net| net.peers[&Node(2)].totem.stats().orf_token_rx;
        let before = tokens(&net);
        for number in 0..400 {
            if number == 200 {
                net.submit(Node(3), true, pattern(7)).unwrap();
            }
            net.submit(Node(2), false, pattern(10 + number)).unwrap();
            let is_own = |(from, _): &&(Node, _)| *from == Node(2);
            let is_back = (0..100_000).any(|_| {
                net.run_us(50);
                net.messages(2).iter().filter(is_own).count() > number
            });
            assert!(is_back, "message {number} is lost");
        }
        assert!(loss > 0 || tokens(&net) - before < 100, "{} rotations", tokens(&net) - before);
        net.until(5_000, "delivered", |net| (1..=3).all(|n| net.messages(n).len() == 401));
        assert!(net.messages(1) == net.messages(2) && net.messages(3) == net.messages(2));
        assert!(net.messages(1)[..240].iter().any(|(from, _)| *from == Node(3)));
    }
}

/// [TOTEM-13] The token waits briefly for a busy client, unless a visit's worth is already queued.
#[test]
fn messages_that_are_expected_share_a_round() {
    let round = |expects_more: bool, len: usize| {
        let mut net = Net::new(3, 3);
        net.form(&[1, 2, 3]);
        net.run(5_000);
        net.submit(Node(2), false, pattern(10)).unwrap();
        net.until(1_000, "the token goes round", |net| !net.messages(1).is_empty());
        let (start, sent) = (net.now, net.peers[&Node(2)].totem.stats().mcast_tx);
        net.submit(Node(2), false, pattern(len)).unwrap();
        if expects_more {
            net.peer(Node(2)).totem.expect_more();
        }
        net.until(1_000, "delivered", |net| net.messages(1).len() == 2);
        assert!(net.peers[&Node(2)].totem.stats().mcast_tx > sent);
        net.now - start
    };
    let (at_once, late) = (round(false, 10), round(true, 10));
    assert!(at_once < late && late < at_once + Duration::from_millis(1), "{at_once:?} {late:?}");
    assert_eq!(round(true, 40_000), round(false, 40_000), "a full visit waits for nothing");
}

/// A message that is in progress at a membership change reaches the nodes that were members from
/// its beginning, and does not affect the others.
#[test]
fn a_message_survives_a_membership_change() {
    for seed in 0..30 {
        let mut net = Net::new(seed, 2);
        net.form(&[1, 2]);
        net.submit(Node(1), false, pattern(700_000)).unwrap();
        net.submit(Node(1), false, pattern(20)).unwrap();
        net.run(seed % 10);
        net.boot(Node(3), None);
        net.form(&[1, 2, 3]);
        net.until(30_000, "both are delivered", |net| (1..=2).all(|n| net.messages(n).len() == 2));
        assert_eq!(net.messages(1), net.messages(2));
        let late = net.messages(3);
        assert!(late.iter().all(|m| net.messages(1).contains(m)));
    }
}

/// A node that fails to receive forms its own ring, and the others continue.
#[test]
fn a_node_that_fails_to_receive_forms_its_own_ring() {
    let mut net = Net::new(4, 3);
    net.timing.fail_recv_const = 50;
    for id in 1..=3 {
        net.kill(Node(id));
        net.boot(Node(id), None);
    }
    net.form(&[1, 2, 3]);
    net.drop_type = Some((Node(3), 1));
    net.submit(Node(1), false, pattern(10)).unwrap();
    net.until(60_000, "it notices", |net| {
        net.peers[&Node(3)].logs.iter().any(|line| line == "FAILED TO RECEIVE")
    });
    net.until(5_000, "apart", |net| {
        net.is_ring(&[1, 2]) && net.peers[&Node(3)].totem.members() == Some(&[Node(3)].into())
    });
}

/// [TOTEM-12]
#[test]
fn a_window_beyond_the_sort_queue_does_not_stall_recovery() {
    for window_size in [300, 16_384, u32::MAX] {
        let mut net = Net::new(1, 0);
        net.timing.window_size = window_size;
        (1..=3).for_each(|id| net.boot(Node(id), None));
        net.form(&[1, 2, 3]);
        // Node 2 misses ordered messages, which nodes 1 and 3 must send again in recovery.
        net.drop_type = Some((Node(2), 1));
        for _ in 0..10 {
            net.submit(Node(1), false, pattern(1_300)).unwrap();
        }
        net.until(1_000, "node 3 delivers", |net| !net.messages(3).is_empty());
        net.boot(Node(4), None);
        net.until(5_000, "the ring ends", |net| !net.is_ring(&[1, 2, 3]));
        assert!(net.messages(2).is_empty());
        net.drop_type = None;
        net.until(20_000, &format!("recovery with a window of {window_size}"), |net| {
            net.is_ring(&[1, 2, 3, 4]) && net.messages(2).len() == 10
        });
    }
}
