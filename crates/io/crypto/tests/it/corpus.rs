//! The fuzz corpus of sealed datagrams and seeded mutations of it.

use std::net::IpAddr;
use std::path::Path;

use crypto::envelope::Envelope;
use crypto::{Authkey, Cipher, Hash};
use datagram_guard::{DatagramFilter, RejectReason};
use sansio::cluster::Node;
use sansio::{Mono, Rng};

const MUTATIONS: usize = 3000;
const HASHES: [Hash; 5] = [Hash::Md5, Hash::Sha1, Hash::Sha256, Hash::Sha384, Hash::Sha512];
const CIPHERS: [Cipher; 4] = [Cipher::None, Cipher::Aes128, Cipher::Aes192, Cipher::Aes256];

/// Opens a datagram twice, and returns both results. As in the fuzz target, the first byte selects
/// the suite and whether the rest gets a valid MAC.
fn read(bytes: &[u8], envelopes: &[Envelope]) -> [Result<(), RejectReason>; 2] {
    let (choice, rest) =
        bytes.split_first().map_or((0, bytes), |(c, rest)| (usize::from(*c), rest));
    let envelope = &envelopes[choice % 20];
    let datagram = if choice < 20 { rest.to_vec() } else { envelope.with_mac(rest) };
    let mut filter = DatagramFilter::new(Node(1), IpAddr::from([10, 0, 0, 1]));
    let mut check = || {
        let stamp = envelope.open(&datagram).map(|(stamp, clear)| {
            assert!(clear.len() < datagram.len());
            stamp
        });
        filter
            .check(Mono(1), IpAddr::from([10, 0, 0, 2]), stamp)
            .map_err(|rejection| rejection.reason)
    };
    [check(), check()]
}

fn envelopes() -> Vec<Envelope> {
    let key: Vec<u8> = (0..=255).collect();
    let key = Authkey::from_bytes(&key).unwrap();
    (0..20).map(|choice| Envelope::new(&key, HASHES[choice % 5], CIPHERS[choice / 5])).collect()
}

#[test]
fn sealed_datagrams_are_read_without_trust() {
    let fuzz = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/fuzz");
    let entries = std::fs::read_dir(fuzz.join("corpus/envelope")).unwrap();
    let mut files: Vec<_> = entries.map(|entry| entry.unwrap().path()).collect();
    files.sort();
    let envelopes = envelopes();
    let mut outcomes = Vec::new();
    for (seed, file) in files.iter().enumerate() {
        let original = std::fs::read(file).unwrap();
        let name = file.file_name().unwrap().to_str().unwrap().to_owned();
        outcomes.push((name, read(&original, &envelopes)));
        let mut rng = Rng::new(seed as u64);
        for _ in 0..MUTATIONS {
            let mut bytes = original.clone();
            for _ in 0..=rng.below(4) {
                let at = usize::try_from(rng.below(bytes.len().max(1) as u64)).unwrap();
                match rng.below(4) {
                    0 => bytes.truncate(at),
                    1 => bytes.push(u8::try_from(rng.below(256)).unwrap()),
                    _ if at < bytes.len() => bytes[at] ^= 1 << rng.below(8),
                    _ => {}
                }
            }
            // No datagram is accepted twice.
            assert_ne!(read(&bytes, &envelopes)[1], Ok(()));
        }
    }
    let same = |why| [Err(why), Err(why)];
    let taken = [Ok(()), Err(RejectReason::Repeated)];
    let expected = [
        ("bad-padding", same(RejectReason::Malformed)),
        ("cipher-of-another-suite", same(RejectReason::Malformed)),
        ("clear", same(RejectReason::NotAuthenticated)),
        ("counter-zero", same(RejectReason::Repeated)),
        ("empty", same(RejectReason::NotAuthenticated)),
        ("header-alone", same(RejectReason::InvalidDigest)),
        ("no-payload", taken),
        ("no-vector", same(RejectReason::Malformed)),
        ("own-number", same(RejectReason::Own)),
        ("token", taken),
        ("whole-aes256", taken),
    ];
    let expected = expected.map(|(name, outcome)| (name.to_owned(), outcome));
    assert_eq!(outcomes, expected);
}
