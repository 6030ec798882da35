//! Forged, mutated and replayed datagrams. They must not cause a panic, and the ring must continue
//! or form again.

use bytes::Bytes;
use sansio::Rng;
use sansio::cluster::Node;
use totem::Input;

use crate::net::Net;
use crate::order;

/// Genuine datagrams from a run with packet loss, messages, a partition and a merge.
fn capture_traffic(seed: u64) -> Vec<Bytes> {
    let mut net = Net::new(seed, 3);
    net.capture = Some(Vec::new());
    net.faults.loss_per_mille = 50;
    net.form(&[1, 2, 3]);
    for number in 0..30_u8 {
        net.submit(Node(1 + u32::from(number) % 3), false, vec![number; 800].into()).unwrap();
    }
    net.run(500);
    net.partition(&[1]);
    net.run(8_000);
    net.heal();
    net.form(&[1, 2, 3]);
    net.capture.take().unwrap()
}

fn mutate(rng: &mut Rng, genuine: &Bytes) -> Bytes {
    let mut bytes = genuine.to_vec();
    match rng.below(6) {
        0 => bytes.truncate(usize::try_from(rng.below(bytes.len() as u64)).unwrap()),
        1 => bytes.extend((0..rng.range(1, 64)).map(|_| 0xaa)),
        2 => bytes[..2].reverse(),
        3 => {
            // Overwrite a word with a boundary value.
            let at = usize::try_from(rng.below(bytes.len() as u64 / 4 + 1)).unwrap() * 4;
            let word = *rng.pick(&[0, 1, 0x7fff_ffff, 0x8000_0000, u32::MAX]).unwrap();
            let end = bytes.len().min(at + 4);
            if at < end {
                bytes[at..end].copy_from_slice(&word.to_le_bytes()[..end - at]);
            }
        }
        4 => {
            for _ in 0..rng.range(1, 8) {
                let at = usize::try_from(rng.below(bytes.len() as u64)).unwrap();
                bytes[at] = u8::try_from(rng.below(256)).unwrap();
            }
        }
        _ => {}
    }
    bytes.into()
}

#[test]
fn mutated_and_repeated_datagrams_break_nothing() {
    for seed in 0..12 {
        let capture = capture_traffic(seed);
        let mut rng = Rng::new(seed);
        let mut net = Net::new(seed, 3);
        net.form(&[1, 2, 3]);
        for round in 0..2_000_u32 {
            let genuine = rng.pick(&capture).unwrap();
            let bytes = mutate(&mut rng, genuine);
            let node = Node(u32::try_from(rng.range(1, 3)).unwrap());
            net.input(node, Input::Datagram(bytes));
            if round % 20 == 0 {
                let _ = net.submit(node, false, vec![7; 100].into());
                net.run(rng.below(50));
            }
        }
        assert!(net.peers.values().all(|peer| peer.exit.is_none()), "{}", net.describe());
        net.form(&[1, 2, 3]);
        let before = net.messages(1).len();
        net.submit(Node(2), false, vec![9; 5_000].into()).unwrap();
        // A forged token may claim messages that no member has. The ring then stalls until
        // `fail_recv_const` is reached.
        net.until(600_000, "messages flow", |net| net.messages(1).len() > before);
    }
}

/// The hardest case: the mutated datagrams have the ID of the current ring.
#[test]
fn mutations_of_the_standing_ring_s_own_traffic() {
    for seed in 0..12 {
        let mut rng = Rng::new(seed);
        let mut net = Net::new(seed, 3);
        net.capture = Some(Vec::new());
        net.form(&[1, 2, 3]);
        for round in 0..3_000_u32 {
            let node = Node(u32::try_from(rng.range(1, 3)).unwrap());
            let capture = net.capture.as_ref().unwrap();
            let recent = &capture[capture.len().saturating_sub(20)..];
            let genuine = rng.pick(recent).unwrap();
            let bytes = mutate(&mut rng, genuine);
            net.input(node, Input::Datagram(bytes));
            if round % 10 == 0 {
                let _ = net.submit(node, false, vec![7; 100].into());
                net.run(rng.below(20));
            }
        }
        net.form(&[1, 2, 3]);
        let before = net.messages(1).len();
        net.submit(Node(2), false, vec![9; 5_000].into()).unwrap();
        // A forged token may claim messages that no member has. The ring then stalls until
        // `fail_recv_const` is reached.
        net.until(600_000, "messages flow", |net| net.messages(1).len() > before);
    }
}

/// [TOTEM-2] Replayed datagrams change neither the membership nor the order.
#[test]
fn repeated_datagrams_of_the_standing_ring_change_nothing() {
    let mut net = Net::new(5, 3);
    net.form(&[1, 2, 3]);
    net.run(1_000);
    net.capture = Some(Vec::new());
    let ring = net.peers[&Node(1)].totem.ring_id();
    let mut rng = Rng::new(5);
    for number in 0..2_000_u32 {
        let node = Node(1 + number % 3);
        net.submit(node, false, number.to_le_bytes().to_vec().into()).unwrap();
        let old = rng.pick(net.capture.as_ref().unwrap()).unwrap().clone();
        net.input(Node(1 + (number + 1) % 3), Input::Datagram(old));
        net.run(2);
    }
    net.until(5_000, "all is delivered", |net| (1..=3).all(|n| net.messages(n).len() == 2_000));
    assert_eq!(net.peers[&Node(1)].totem.ring_id(), ring);
    order::check(&net).unwrap();
}

/// [TOTEM-2] Values that no member would ever remove from the token: a forged `fcc` or `backlog`, a
/// forged `aru_addr`, and retransmission requests that no member can answer.
#[test]
fn forged_tokens_do_not_stall_the_ring() {
    type Forge = fn(&mut Vec<u8>);
    let forgeries: [Forge; 4] = [
        |token| token[45..49].copy_from_slice(&0x7fff_0000_u32.to_le_bytes()),
        |token| token[41..45].copy_from_slice(&0x7fff_0000_u32.to_le_bytes()),
        |token| {
            token[21..25].fill(0);
            token[25..29].copy_from_slice(&77_u32.to_le_bytes());
        },
        |token| {
            let ring = token[29..41].to_vec();
            token[53..57].copy_from_slice(&30_u32.to_le_bytes());
            token.truncate(57);
            for seq in 0..30_u32 {
                token.extend(&ring);
                token.extend((100_000 + seq).to_le_bytes());
            }
        },
    ];
    for (seed, forge) in (0..).zip(forgeries) {
        let mut net = Net::new(seed, 3);
        net.form(&[1, 2, 3]);
        net.forge = Some(forge);
        for _ in 0..3_000 {
            net.submit(Node(1), false, vec![1; 1_300].into()).unwrap();
            net.submit(Node(3), false, vec![3; 1_300].into()).unwrap();
            net.run(2);
        }
        net.until(30_000, &format!("forgery {seed}"), |net| {
            (1..=3).all(|node| net.messages(node).len() == 6_000)
        });
    }
}

/// [TOTEM-13] A token that is duplicated while it lingers is used only once. Otherwise two messages
/// would get the same sequence number.
#[test]
fn a_token_that_waits_is_not_used_again_when_it_is_repeated() {
    let mut net = Net::new(8, 3);
    net.form(&[1, 2, 3]);
    net.faults.duplication_per_mille = 1_000;
    let ring = net.peers[&Node(1)].totem.ring_id();
    let mut rng = Rng::new(8);
    for number in 0..3_000_u32 {
        for node in 1..=3 {
            net.peer(Node(node)).totem.expect_more();
        }
        let node = Node(1 + number % 3);
        net.submit(node, false, number.to_le_bytes().to_vec().into()).unwrap();
        net.run_us(rng.below(400));
    }
    net.until(5_000, "all is delivered", |net| (1..=3).all(|n| net.messages(n).len() == 3_000));
    assert_eq!(net.peers[&Node(1)].totem.ring_id(), ring);
    order::check(&net).unwrap();
}

/// [TOTEM-2] A forged join with the highest valid ring sequence does not prevent new rings, even
/// after a restart.
#[test]
fn a_join_from_the_end_of_sequences_does_not_end_the_cluster() {
    let mut net = Net::new(7, 3);
    net.capture = Some(Vec::new());
    net.form(&[1, 2, 3]);
    let genuine = net.capture.take().unwrap().into_iter().find(|bytes| bytes[3] == 3).unwrap();
    let mut forged = genuine.to_vec();
    forged[25..33].copy_from_slice(&(1_u64 << 60).to_le_bytes());
    let from = forged[13];
    let victim = Node(1 + u32::from(from) % 3);
    net.input(victim, Input::Datagram(forged.into()));
    net.run(2_000);
    net.form(&[1, 2, 3]);
    let disk = net.kill(victim);
    net.run(5_000);
    net.boot(victim, disk);
    net.form(&[1, 2, 3]);
}

/// [TOTEM-2] Messages from nodes outside the ring are dropped. Their partial messages would never
/// be freed.
#[test]
fn a_message_from_a_non_member_is_not_delivered() {
    let mut net = Net::new(9, 3);
    net.capture = Some(Vec::new());
    net.form(&[1, 2, 3]);
    net.submit(Node(2), false, vec![1; 10].into()).unwrap();
    net.until(5_000, "it comes", |net| net.messages(1).len() == 1);
    let capture = net.capture.take().unwrap();
    let mut forged = capture.iter().rfind(|bytes| bytes[3] == 1).unwrap().to_vec();
    forged[5..9].copy_from_slice(&99_u32.to_le_bytes());
    let seq = u32::from_le_bytes(forged[17..21].try_into().unwrap()) + 1;
    forged[17..21].copy_from_slice(&seq.to_le_bytes());
    net.input(Node(1), Input::Datagram(forged.into()));
    assert_eq!(net.messages(1).len(), 1);
    net.submit(Node(3), false, vec![2; 10].into()).unwrap();
    net.until(5_000, "all is delivered", |net| (1..=3).all(|n| net.messages(n).len() == 2));
    order::check(&net).unwrap();
}

#[test]
fn dropped_datagrams_are_counted() {
    let mut net = Net::new(6, 1);
    net.form(&[1]);
    let before = net.peers[&Node(1)].totem.stats().rx_msg_dropped;
    for bytes in [&b""[..], b"\x70", &[0xff; 40], b"\x70\xc0\x03\x09\x00\0\0\0\0\0\0\0\0"] {
        net.input(Node(1), Input::Datagram(Bytes::copy_from_slice(bytes)));
    }
    assert_eq!(net.peers[&Node(1)].totem.stats().rx_msg_dropped, before + 4);
}
