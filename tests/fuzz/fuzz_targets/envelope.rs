//! Opens encrypted datagrams and passes them to the replay filter. The first byte selects the hash
//! and cipher, and whether the rest gets a valid MAC, as it would from a sender with the key.
#![no_main]

use std::net::IpAddr;

use crypto::envelope::Envelope;
use crypto::{Authkey, Cipher, Hash};
use datagram_guard::DatagramFilter;
use sansio::Mono;
use sansio::cluster::Node;

const HASHES: [Hash; 5] = [Hash::Md5, Hash::Sha1, Hash::Sha256, Hash::Sha384, Hash::Sha512];
const CIPHERS: [Cipher; 4] = [Cipher::None, Cipher::Aes128, Cipher::Aes192, Cipher::Aes256];

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let Some((choice, rest)) = bytes.split_first() else { return };
    let choice = usize::from(*choice);
    let key: Vec<u8> = (0..=255).collect();
    let key = Authkey::from_bytes(&key).expect("a key");
    let envelope = Envelope::new(&key, HASHES[choice % 5], CIPHERS[choice / 5 % 4]);
    let datagram = if choice < 20 { rest.to_vec() } else { envelope.with_mac(rest) };
    let mut filter = DatagramFilter::new(Node(1), IpAddr::from([10, 0, 0, 1]));
    for _ in 0..2 {
        let stamp = envelope.open(&datagram).map(|(stamp, _)| stamp);
        let _ = filter.check(Mono(1), IpAddr::from([10, 0, 0, 2]), stamp);
    }
});
