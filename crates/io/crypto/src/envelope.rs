//! Sealing and opening the datagrams of udp and udpu.
//!
//! ```text
//!  0  magic "sysD"   4  version 1   5  hash   6  cipher   7  zero
//!  8  u32 sender    12  u64 start  20  u64 counter
//! 28  [16 bytes vector, where there is a cipher]  payload
//! end: MAC over everything before it
//! ```
//! Integers are little-endian. The first two bytes differ from totem's magic, so
//! a clear datagram is told from a sealed one and refused.

use datagram_guard::{Stamp, Why};
use ring::hkdf;
use ring::rand::{SecureRandom, SystemRandom};
use sansio::cluster::Node;
use sansio::mutant;
use sansio::wire::{Reader, Writer};
use zeroize::Zeroizing;

use crate::authkey::Authkey;
use crate::suite::{BLOCK, Cipher, Hash, Keyed, Mac};

const MAGIC: u32 = u32::from_le_bytes(*b"sysD");
const VERSION: u8 = 1;
const HEADER: usize = 28;

/// Seals and opens datagrams under one key and suite.
pub struct Envelope {
    hash: Hash,
    cipher: Cipher,
    mac: Mac,
    keyed: Keyed,
    vectors: Vectors,
}

/// Unpredictable vectors of the operating system, asked for in bulk: one call for
/// each datagram would cost more than its encryption.
pub(crate) struct Vectors {
    system: SystemRandom,
    ready: Vec<u8>,
}

/// How many vectors one call brings.
const VECTORS: usize = 64;

impl Vectors {
    pub(crate) fn new() -> Self {
        Self { system: SystemRandom::new(), ready: Vec::new() }
    }

    /// One that was never used; None when the system has none.
    pub(crate) fn next(&mut self) -> Option<[u8; BLOCK]> {
        if self.ready.is_empty() {
            let mut fresh = vec![0; VECTORS * BLOCK];
            self.system.fill(&mut fresh).ok()?;
            self.ready = fresh;
        }
        let rest = self.ready.len() - BLOCK;
        let vector = self.ready[rest..].try_into().ok();
        self.ready.truncate(rest);
        vector
    }
}

impl Envelope {
    /// Derives the keys of this construction from the authkey [CRYPT-2].
    pub fn new(authkey: &Authkey, hash: Hash, cipher: Cipher) -> Self {
        let mac_key = derive(authkey, hash, cipher, "mac", 64);
        let cipher_key = derive(authkey, hash, cipher, "encrypt", cipher.key_len());
        Self {
            hash,
            cipher,
            mac: Mac::new(hash, &mac_key),
            keyed: Keyed::new(cipher, &cipher_key).expect("derived with its length"),
            vectors: Vectors::new(),
        }
    }

    /// How much longer a payload of `len` bytes becomes.
    pub fn overhead(&self, len: usize) -> usize {
        HEADER + self.cipher.overhead(len) + self.hash.mac_len()
    }

    /// How much longer a payload becomes at most.
    pub fn overhead_max(&self) -> usize {
        self.overhead(0)
    }

    /// Seals `clear` [CRYPT-1]; None when the operating system has no random
    /// numbers, without which nothing may be sent.
    pub fn seal(&mut self, stamp: Stamp, clear: &[u8]) -> Option<Vec<u8>> {
        let mut sealed = Vec::with_capacity(clear.len() + self.overhead_max());
        sealed.extend_from_slice(&self.header(stamp));
        if self.cipher == Cipher::None {
            sealed.extend_from_slice(clear);
        } else {
            let iv = self.vectors.next()?;
            sealed.extend_from_slice(&iv);
            self.keyed.encrypt_onto(&mut sealed, iv, clear);
        }
        self.mac.sign_onto(&mut sealed);
        Some(sealed)
    }

    /// `unsigned` with its MAC: what a holder of the key can make of anything, for
    /// those who try what becomes of it.
    pub fn signed(&self, unsigned: &[u8]) -> Vec<u8> {
        let mut signed = unsigned.to_vec();
        self.mac.sign_onto(&mut signed);
        signed
    }

    fn header(&self, stamp: Stamp) -> Vec<u8> {
        let mut w = Writer::new();
        w.u32(MAGIC).u8(VERSION).u8(self.hash as u8).u8(self.cipher as u8).u8(0);
        w.u32(stamp.sender.0).u64(stamp.start).u64(stamp.counter);
        w.finish()
    }

    /// Verifies, then decrypts [CRYPT-1] [CRYPT-3].
    pub fn open(&self, datagram: &[u8]) -> Result<(Stamp, Vec<u8>), Why> {
        if datagram.get(..4) != Some(MAGIC.to_le_bytes().as_slice()) {
            return Err(Why::NotAuthenticated);
        }
        let mac_at = datagram.len().checked_sub(self.hash.mac_len());
        let mac_at = mac_at.filter(|at| *at >= HEADER).ok_or(Why::InvalidDigest)?;
        let (signed, mac) = datagram.split_at(mac_at);
        if !self.is_whole(signed, mac) {
            return Err(Why::InvalidDigest);
        }
        self.read(signed).ok_or(Why::Malformed)
    }

    /// Whether the sender had the key and nothing was changed since.
    fn is_whole(&self, signed: &[u8], mac: &[u8]) -> bool {
        if mutant::active("CRYPT-1/remove") {
            return true;
        }
        if mutant::active("CRYPT-1/weaken") {
            return self.signed(signed)[signed.len()..][..4] == mac[..4];
        }
        self.mac.verify(signed, mac)
    }

    fn read(&self, signed: &[u8]) -> Option<(Stamp, Vec<u8>)> {
        let mut r = Reader::new(signed);
        let suite = [VERSION, self.hash as u8, self.cipher as u8, 0];
        r.u32("a magic number").ok()?;
        if r.take(4, "a suite").ok()? != suite {
            return None;
        }
        let stamp = Stamp {
            sender: Node(r.u32("a sender").ok()?),
            start: r.u64("a start").ok()?,
            counter: r.u64("a counter").ok()?,
        };
        if self.cipher == Cipher::None {
            return Some((stamp, r.take(r.remaining(), "a payload").ok()?.to_vec()));
        }
        let mut iv = [0; BLOCK];
        iv.copy_from_slice(r.take(BLOCK, "an initialization vector").ok()?);
        let sealed = r.take(r.remaining(), "a payload").ok()?;
        Some((stamp, self.keyed.decrypt(iv, sealed)?))
    }
}

struct Length(usize);

impl hkdf::KeyType for Length {
    fn len(&self) -> usize {
        self.0
    }
}

/// HKDF-SHA256; the suite is part of the label, so that two suites under one
/// authkey share no key.
fn derive(
    authkey: &Authkey,
    hash: Hash,
    cipher: Cipher,
    purpose: &str,
    len: usize,
) -> Zeroizing<Vec<u8>> {
    let salt = hkdf::Salt::new(hkdf::HKDF_SHA256, b"systole datagram 1");
    let extracted = salt.extract(authkey.bytes());
    let suite = format!("{}/{}", hash.name(), cipher.name());
    let label = [purpose.as_bytes(), b" ", suite.as_bytes()];
    let mut key = Zeroizing::new(vec![0; len]);
    let expanded = extracted.expand(&label, Length(len)).expect("far below the limit of HKDF");
    expanded.fill(&mut key).expect("the length is the one asked for");
    key
}

#[cfg(test)]
mod tests {
    use super::*;

    const STAMP: Stamp = Stamp { sender: Node(7), start: 9, counter: 3 };

    fn key(seed: u8) -> Authkey {
        let bytes: Vec<u8> = (0..=255).map(|n: u8| n.wrapping_mul(31) ^ seed).collect();
        Authkey::from_bytes(&bytes).unwrap()
    }

    fn suites() -> Vec<(Hash, Cipher)> {
        let hashes = [Hash::Md5, Hash::Sha1, Hash::Sha256, Hash::Sha384, Hash::Sha512];
        let ciphers = [Cipher::None, Cipher::Aes128, Cipher::Aes192, Cipher::Aes256];
        hashes.into_iter().flat_map(|h| ciphers.map(|c| (h, c))).collect()
    }

    #[test]
    fn what_is_sealed_opens_in_every_suite() {
        for (hash, cipher) in suites() {
            let mut envelope = Envelope::new(&key(1), hash, cipher);
            for len in [0, 1, 15, 16, 17, 1400] {
                let clear = vec![0xa5; len];
                let sealed = envelope.seal(STAMP, &clear).unwrap();
                assert_eq!(sealed.len(), len + envelope.overhead(len));
                assert!(envelope.overhead(len) <= envelope.overhead_max());
                assert_eq!(envelope.open(&sealed), Ok((STAMP, clear)));
            }
        }
    }

    /// Every byte of a datagram counts, and all of them.
    fn tampering_is_seen() {
        for (hash, cipher) in suites() {
            let mut envelope = Envelope::new(&key(1), hash, cipher);
            let sealed = envelope.seal(STAMP, b"token").unwrap();
            for at in 4..sealed.len() {
                let mut bad = sealed.clone();
                bad[at] ^= 0x40;
                assert_eq!(envelope.open(&bad), Err(Why::InvalidDigest));
                assert_eq!(envelope.open(&sealed[..at]), Err(Why::InvalidDigest));
            }
        }
    }

    #[test]
    fn any_changed_or_missing_byte_is_an_invalid_digest() {
        tampering_is_seen();
    }

    #[cfg(debug_assertions)]
    #[test]
    fn planted_mistakes_are_found() {
        for mutant in crate::MUTANTS {
            sansio::mutant::set(Some(mutant));
            let found = std::panic::catch_unwind(tampering_is_seen).is_err();
            sansio::mutant::set(None);
            assert!(found, "{mutant} survives");
        }
    }

    #[test]
    fn another_key_or_suite_does_not_open() {
        let sealed =
            Envelope::new(&key(1), Hash::Sha256, Cipher::Aes256).seal(STAMP, b"x").unwrap();
        for (hash, cipher) in suites() {
            let expect_open = (hash, cipher) == (Hash::Sha256, Cipher::Aes256);
            assert_eq!(Envelope::new(&key(1), hash, cipher).open(&sealed).is_ok(), expect_open);
            assert!(Envelope::new(&key(2), hash, cipher).open(&sealed).is_err());
        }
    }

    #[test]
    fn clear_datagrams_are_told_apart() {
        let envelope = Envelope::new(&key(1), Hash::Sha1, Cipher::None);
        assert_eq!(envelope.open(&[0x70, 0xc0, 3, 0, 0, 0]), Err(Why::NotAuthenticated));
        assert_eq!(envelope.open(&[]), Err(Why::NotAuthenticated));
    }

    #[test]
    fn no_two_seals_of_one_text_are_the_same() {
        let mut envelope = Envelope::new(&key(1), Hash::Sha256, Cipher::Aes128);
        let mut vectors = std::collections::BTreeSet::new();
        for _ in 0..3 * VECTORS {
            vectors.insert(envelope.seal(STAMP, b"same").unwrap()[HEADER..HEADER + BLOCK].to_vec());
        }
        assert_eq!(vectors.len(), 3 * VECTORS);
    }
}
