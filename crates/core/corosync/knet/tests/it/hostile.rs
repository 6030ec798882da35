//! Forged, replayed and damaged packets.

use std::path::Path;

use bytes::Bytes;
use knet::{Refusal, Target, Traffic};
use sansio::Rng;

use crate::wire::{PING, PONG, Pair, address};

/// A data packet of node 2.
fn fragment(sequence: u16, (index, count): (u8, u8), payload: &[u8]) -> Vec<u8> {
    let [high, low] = sequence.to_be_bytes();
    [&[1, 0, 0, 2, 0, 0, high, low, 0, 0, 1, count, index, 0][..], payload].concat()
}

/// The second half is CVE-2026-15812.
#[test]
fn a_packet_must_come_from_its_nodes_address_on_the_link_that_it_names() {
    let ping = |link| [&[1, PING, 0, 2, 0, 0, link][..], &[0; 19]].concat();
    for blocks in [true, false] {
        let mut pair = Pair::connected(2, |config| config.blocks_unlisted = blocks);
        let mut from_elsewhere = |bytes: Vec<u8>| {
            pair.nodes[0].receive(pair.now, (0, address(9, 0)), &bytes.into()).err()
        };
        assert_eq!(from_elsewhere(fragment(1, (0, 1), b"x")), Some(Refusal::WrongAddress));
        assert_eq!(from_elsewhere(ping(0)), blocks.then_some(Refusal::WrongAddress));
        for link in [1, 8, 255] {
            assert_eq!(pair.inject(0, &ping(link)), Err(Refusal::WrongLink));
        }
    }
}

/// The first four cases are CVE-2026-15813.
#[test]
fn impossible_fragments_are_refused() {
    let mut pair = Pair::connected(1, |_| {});
    for position in [(0, 2), (3, 2), (255, 254), (0, 0)] {
        assert_eq!(pair.inject(0, &fragment(1, position, b"x")), Err(Refusal::BadFragment));
    }
    for (sequence, lens) in [(2, [10, 11]), (3, [60_000, 6_000])] {
        assert_eq!(pair.inject(0, &fragment(sequence, (1, 2), &vec![0; lens[0]])), Ok(None));
        let last = fragment(sequence, (2, 2), &vec![0; lens[1]]);
        assert_eq!(pair.inject(0, &last), Err(Refusal::BadFragment));
    }
}

#[test]
fn a_message_is_joined_only_from_all_of_its_own_fragments() {
    let mut pair = Pair::connected(1, |_| {});
    assert_eq!(pair.inject(0, &fragment(5, (1, 3), b"ol")), Ok(None));
    pair.run_ms(3000);
    for (index, payload) in [(3, &b"e"[..]), (2, b"cd"), (2, b"cd")] {
        assert_eq!(pair.inject(0, &fragment(5, (index, 3), payload)), Ok(None));
    }
    let delivery = pair.inject(0, &fragment(5, (1, 3), b"ab")).unwrap().unwrap();
    assert_eq!(delivery.message, "abcde");
}

#[test]
fn incomplete_messages_take_bounded_memory() {
    let mut pair = Pair::connected(1, |_| {});
    let size = |pair: &Pair| format!("{:?}", pair.nodes[0]).len();
    let flood = |pair: &mut Pair, count| {
        for sequence in 1..count {
            assert_eq!(pair.inject(0, &fragment(sequence, (1, 255), &[0; 200])), Ok(None));
        }
    };
    flood(&mut pair, 100);
    let early = size(&pair);
    flood(&mut pair, u16::MAX);
    assert!(size(&pair) < early + 1000);
}

#[test]
fn a_replayed_pong_does_not_keep_a_link_up() {
    let mut pair = Pair::connected(1, |_| {});
    pair.run_ms(1000);
    let pong =
        pair.sent.iter().rfind(|sent| sent.from == 2 && sent.bytes[1] == PONG).unwrap().clone();
    pair.drops = Box::new(|_| true);
    for _ in 0..30 {
        assert_eq!(pair.inject(0, &pong.bytes), Ok(None));
        pair.run_ms(100);
    }
    assert!(pair.nodes[0].links(2).all(|link| !link.is_connected));
}

#[test]
fn the_fuzz_corpus_and_its_mutations_leave_the_link_working() {
    let corpus = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../../tests/fuzz/corpus/knet");
    #[allow(clippy::disallowed_methods)]
    let read = |entry: std::io::Result<std::fs::DirEntry>| std::fs::read(entry.unwrap().path());
    let files: Vec<Vec<u8>> =
        corpus.read_dir().unwrap().map(|entry| read(entry).unwrap()).collect();
    assert!(files.len() >= 8);
    let (mut pair, mut rng) = (Pair::connected(2, |_| {}), Rng::new(1));
    for mut packet in files.iter().cycle().take(20_000).cloned() {
        for _ in 0..rng.below(4) {
            let at = usize::try_from(rng.below(packet.len() as u64)).unwrap();
            packet[at] = rng.next_u64().to_le_bytes()[0];
        }
        packet.truncate(if rng.chance(200) { packet.len() / 2 } else { packet.len() });
        let received = pair.nodes[0].receive(pair.now, (0, address(2, 0)), &Bytes::from(packet));
        assert!(received.ok().flatten().is_none_or(|one| one.message.len() <= knet::MESSAGE_MAX));
        while pair.nodes[0].poll_output().is_some() {}
    }
    pair.run_ms(3000);
    pair.nodes[1].send(pair.now, Target::All, Traffic::Ordered, &[1; 9000]);
    pair.run_ms(1);
    assert_eq!(pair.delivered.len(), 1);
}

#[cfg(debug_assertions)]
#[test]
fn every_mutant_is_detected() {
    let rules: [fn(); 2] = [
        a_packet_must_come_from_its_nodes_address_on_the_link_that_it_names,
        a_message_is_joined_only_from_all_of_its_own_fragments,
    ];
    for mutant in knet::MUTANTS {
        sansio::mutant::set(Some(mutant));
        let is_detected = rules.iter().any(|rule| std::panic::catch_unwind(rule).is_err());
        sansio::mutant::set(None);
        assert!(is_detected, "{mutant} survives");
    }
}
