//! `benchmarks seal`: the time to protect and to verify one datagram.
//!
//! It prints the median of several rounds for each pair of hash and cipher, for the size of a token
//! and for a full datagram.

use std::hint::black_box;
use std::net::IpAddr;
use std::process::ExitCode;
use std::time::Instant;

use crypto::envelope::Envelope;
use crypto::protector::DatagramProtector;
use crypto::{Authkey, Cipher, Hash};
use datagram_guard::Incarnation;
use sansio::Mono;
use sansio::cluster::Node;

use crate::Outcome;

const LENGTHS: [usize; 2] = [100, 1350];
const ROUNDS: usize = 9;
const DATAGRAMS: u32 = 4000;
const SUITES: [(Hash, Cipher); 6] = [
    (Hash::Sha256, Cipher::Aes256),
    (Hash::Sha256, Cipher::Aes128),
    (Hash::Sha1, Cipher::Aes128),
    (Hash::Sha512, Cipher::Aes256),
    (Hash::Sha256, Cipher::None),
    (Hash::Md5, Cipher::None),
];

pub(crate) fn run(_: &[String]) -> Outcome {
    println!("| hash | cipher | bytes | seal µs | seal MB/s | open µs | open MB/s |");
    println!("|---|---|---:|---:|---:|---:|---:|");
    for (hash, cipher) in SUITES {
        for len in LENGTHS {
            let mut rounds: Vec<_> = (0..ROUNDS).map(|_| round(hash, cipher, len)).collect();
            let mut median = |which: fn(&(f64, f64)) -> f64| {
                rounds.sort_by(|a, b| which(a).total_cmp(&which(b)));
                which(&rounds[ROUNDS / 2])
            };
            let (seal, open) = (median(|r| r.0), median(|r| r.1));
            let rate = |us: f64| len as f64 / us;
            println!(
                "| {} | {} | {len} | {seal:.2} | {:.0} | {open:.2} | {:.0} |",
                hash.name(),
                cipher.name(),
                rate(seal),
                rate(open)
            );
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// The microseconds to seal one datagram, and to open one including the replay check.
fn round(hash: Hash, cipher: Cipher, len: usize) -> (f64, f64) {
    let (mut sender, mut receiver) = (protector(1, hash, cipher), protector(2, hash, cipher));
    let from = IpAddr::from([10, 0, 0, 1]);
    let clear = vec![0x5a; len];
    let begin = Instant::now();
    for _ in 0..DATAGRAMS {
        black_box(sender.seal(&clear));
    }
    let seal = begin.elapsed();
    let sealed: Vec<_> = (0..DATAGRAMS).filter_map(|_| sender.seal(&clear)).collect();
    let begin = Instant::now();
    let opened = sealed.iter().filter(|s| receiver.open(Mono(1), from, s).is_ok()).count();
    let open = begin.elapsed();
    assert_eq!(opened, DATAGRAMS as usize, "all are taken");
    let each = |time: std::time::Duration| time.as_secs_f64() * 1e6 / f64::from(DATAGRAMS);
    (each(seal), each(open))
}

fn protector(node: u32, hash: Hash, cipher: Cipher) -> DatagramProtector {
    let bytes: Vec<u8> = (0..=255).collect();
    let key = Authkey::from_bytes(&bytes).expect("a key");
    let incarnation = Incarnation::begin(Node(node), None, 1).expect("a first life");
    let address = IpAddr::from([10, 0, 0, u8::try_from(node).unwrap_or(0)]);
    DatagramProtector::new(Envelope::new(&key, hash, cipher), incarnation.into_stamper(), address)
}
