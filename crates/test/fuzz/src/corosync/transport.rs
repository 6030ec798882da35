//! Targets for encryption, knet, failure probes and the miniature's datagrams.

use std::collections::BTreeSet;
use std::time::Duration;

use crypto::{Authkey, Cipher, Envelope, Hash, KnetEnvelope};
use datagram_guard::{DatagramFilter, ReplayGuard, Stamp, Verdict};
use knet::{Knet, LinkConfig};
use miniature::ring::Ring;
use sansio::cluster::{Node, RingId};
use sansio::edge::{Input, Link, Output};
use sansio::{Now, run_due, step};
use totem::failure_detector::{self, FailureDetector, WatchedRing};

use super::{START, address};
use crate::records;

const HASHES: [Hash; 5] = [Hash::Md5, Hash::Sha1, Hash::Sha256, Hash::Sha384, Hash::Sha512];
const CIPHERS: [Cipher; 4] = [Cipher::None, Cipher::Aes128, Cipher::Aes192, Cipher::Aes256];

/// Opens a datagram in the envelopes of udp and of knet. The first byte selects the hash and
/// cipher, and whether the rest gets a valid MAC, as it would from a sender with the key.
pub(super) fn envelopes(bytes: &[u8]) -> bool {
    let Some((choice, rest)) = bytes.split_first() else { return false };
    let choice = usize::from(*choice);
    let (hash, cipher) = (HASHES[choice % 5], CIPHERS[choice / 5 % 4]);
    let key: Vec<u8> = (0..=255).collect();
    let key = Authkey::from_bytes(&key).expect("a valid key");
    let _ = Authkey::from_bytes(rest);
    knet_envelope(&key, hash, cipher, rest);
    replay_window(rest);

    let envelope = Envelope::new(&key, hash, cipher);
    let datagram = if choice < 20 { rest.to_vec() } else { envelope.with_mac(rest) };
    let mut filter = DatagramFilter::new(Node(1), address(1).ip());
    let mut admits = || {
        let stamp = envelope.open(&datagram).map(|(stamp, _)| stamp);
        filter.check(START.mono, address(2).ip(), stamp).is_ok()
    };
    let is_accepted = admits();
    assert!(!admits(), "a replayed datagram was accepted");
    is_accepted
}

fn knet_envelope(key: &Authkey, hash: Hash, cipher: Cipher, bytes: &[u8]) {
    let envelope = KnetEnvelope::new(key, hash, cipher);
    // The MAC does not depend on the cipher, so this takes arbitrary bytes to the decryption.
    let signed = KnetEnvelope::new(key, hash, Cipher::None).seal(bytes).expect("no IV is needed");
    for datagram in [bytes, signed.as_slice()] {
        assert!(envelope.open(datagram).is_none_or(|clear| clear.len() < datagram.len()));
    }
    let mut sealed = envelope.seal(bytes).expect("a random IV");
    assert_eq!(sealed.len(), envelope.sealed_len(bytes.len()));
    assert_eq!(envelope.open(&sealed).as_deref(), Some(bytes));
    sealed[bytes.len()] ^= 1;
    assert_eq!(envelope.open(&sealed), None);
}

/// Reads the bytes as a sequence of stamps, none of which may be admitted twice.
fn replay_window(bytes: &[u8]) {
    let (mut guard, mut admitted) = (ReplayGuard::new(), BTreeSet::new());
    for &[origin, counter @ ..] in bytes.as_chunks::<9>().0 {
        let (sender, start) = (Node(u32::from(origin & 1)), u64::from(origin >> 6));
        let counter = u64::from_le_bytes(counter);
        if guard.admit(Stamp { sender, start, counter }) == Verdict::Fresh {
            assert!(admitted.insert((sender, start, counter)), "a stamp was admitted twice");
        }
    }
}

/// Receives unencrypted knet packets from a peer's address. Four 0xff bytes separate the packets.
pub(super) fn knet_packets(bytes: &[u8]) -> bool {
    let link = LinkConfig {
        addresses: [1, 2, 3].map(|node: u8| (u16::from(node), address(node))).into(),
        priority: 1,
        ping_interval: Duration::from_millis(750),
        ping_timeout: Duration::from_millis(1500),
        ping_precision: 2048,
        ..LinkConfig::default()
    };
    let config = knet::Config {
        node: 1,
        links: [(0, link)].into(),
        discovery_interval: Duration::from_secs(30),
        blocks_unlisted: true,
        ..knet::Config::default()
    };
    let (mut rest, mut now, mut is_accepted) = (bytes, START.mono, false);
    let mut knet = Knet::new(now, config, 1);
    while !rest.is_empty() {
        let len = rest.windows(4).position(|mark| mark == [0xff; 4]).unwrap_or(rest.len());
        knet.handle_timeout(now);
        let received = knet.receive(now, (0, address(2).ip()), &rest[..len].to_vec().into());
        is_accepted |= received.is_ok();
        assert!(received.ok().flatten().is_none_or(|one| one.message.len() <= knet::MESSAGE_MAX));
        while knet.poll_output().is_some() {}
        (rest, now) = (rest.get(len + 4..).unwrap_or_default(), now + Duration::from_millis(20));
    }
    is_accepted
}

/// Delivers probes to node 1 of ring 1.4, which has four members. A record's header has the
/// milliseconds to wait after its probe, and a node whose port is reported as closed.
pub(super) fn failure_probes(bytes: &[u8]) -> bool {
    let (id, members) = (RingId { rep: Node(1), seq: 4 }, (1..=4).map(Node).collect());
    let (mut detector, mut now) = (FailureDetector::new(Node(1)), START.mono);
    detector.watch(now, Some(WatchedRing { id, members, token: Duration::from_secs(1), links: 1 }));
    let mut is_accepted = true;
    for ([wait_ms, closed], probe) in records::<2>(bytes) {
        is_accepted &= failure_detector::is_probe(probe) && detector.receive(now, probe).is_ok();
        detector.on_refusal(now, Node(closed.into()), 0);
        let end = now + Duration::from_millis(wait_ms.into());
        while let Some(at) = detector.poll_timeout().filter(|at| *at <= end) {
            detector.handle_timeout(at.max(now));
        }
        now = end;
        while let Some(output) = detector.poll_output() {
            match output {
                failure_detector::Output::Send(to, probe) => {
                    assert_eq!(FailureDetector::new(to).receive(now, &probe), Ok(()));
                }
                failure_detector::Output::Failed(ring, nodes) => {
                    assert!(ring == id && nodes.iter().all(|node| (2..=4).contains(&node.0)));
                    assert!(nodes.len() <= 2, "a majority was excluded");
                }
            }
        }
    }
    is_accepted
}

/// Delivers datagrams to the miniature's newly started membership daemon. A record's header selects
/// the sender. Returns whether there was a record; the miniature's own tests decode the seeds.
pub(super) fn miniature_ring(bytes: &[u8]) -> bool {
    let nodes = (1..=3).map(|node: u8| (Node(node.into()), address(node))).collect();
    let config = miniature::ring::Config { node: Node(1), epoch: 1, nodes, stored: None };
    let (mut ring, mut now) = (Ring::new(START, config), START);
    for ([sender], datagram) in records::<1>(bytes) {
        let (from, bytes) = (address(2 + sender % 2), datagram.to_vec());
        let mut outputs = step(&mut ring, now, Input::Datagram { link: Link(0), from, bytes });
        now = Now { mono: now.mono + Duration::from_millis(50), ..now };
        outputs.extend(run_due(&mut ring, now));
        while let Some(output) = outputs.pop() {
            if let Output::Persist { id, .. } = output {
                outputs.extend(step(&mut ring, now, Input::Persisted(id)));
            }
        }
    }
    now.mono > START.mono
}
