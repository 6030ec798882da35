//! Authenticates and encrypts (*seals*) the datagrams of udp and udpu, and *opens* received ones.
//!
//! ```text
//!  0  magic "sysD"   4  version 1   5  hash   6  cipher   7  zero
//!  8  u32 sender    12  u64 start  20  u64 counter
//! 28  [16-byte initialization vector, only with a cipher]  payload
//! end: MAC over everything before it
//! ```
//! Integers are little-endian. The first two bytes differ from totem's magic number, so a clear
//! datagram is recognized and rejected.

use datagram_guard::{RejectReason, Stamp};
use ring::hkdf;
use ring::rand::{SecureRandom, SystemRandom};
use sansio::cluster::Node;
use sansio::mutant;
use sansio::wire::{Reader, Writer};
use zeroize::Zeroizing;

use crate::authkey::Authkey;
use crate::suite::{BLOCK, Cipher, Hash, KeyedCipher, Mac};

const MAGIC: u32 = u32::from_le_bytes(*b"sysD");
const VERSION: u8 = 1;
const HEADER_LEN: usize = 28;

/// Seals and opens datagrams under one key and suite.
pub struct Envelope {
    hash: Hash,
    cipher: Cipher,
    mac: Mac,
    keyed_cipher: KeyedCipher,
    ivs: IvPool,
}

/// Random initialization vectors from the operating system. They are fetched in batches, because a
/// system call for each datagram would cost more than its encryption.
pub(crate) struct IvPool {
    system: SystemRandom,
    ready: Vec<u8>,
}

const IV_BATCH: usize = 64;

impl IvPool {
    pub(crate) fn new() -> Self {
        Self { system: SystemRandom::new(), ready: Vec::new() }
    }

    /// A new initialization vector, or `None` if the system provides no random numbers.
    pub(crate) fn next(&mut self) -> Option<[u8; BLOCK]> {
        if self.ready.is_empty() {
            let mut fresh = vec![0; IV_BATCH * BLOCK];
            self.system.fill(&mut fresh).ok()?;
            self.ready = fresh;
        }
        let rest = self.ready.len() - BLOCK;
        let iv = self.ready[rest..].try_into().ok();
        self.ready.truncate(rest);
        iv
    }
}

impl Envelope {
    /// [CRYPT-2] Derives the MAC key and the encryption key from the authkey.
    pub fn new(authkey: &Authkey, hash: Hash, cipher: Cipher) -> Self {
        let mac_key = derive_key(authkey, hash, cipher, "mac", 64);
        let cipher_key = derive_key(authkey, hash, cipher, "encrypt", cipher.key_len());
        Self {
            hash,
            cipher,
            mac: Mac::new(hash, &mac_key),
            keyed_cipher: KeyedCipher::new(cipher, &cipher_key).expect("derived with its length"),
            ivs: IvPool::new(),
        }
    }

    /// The number of bytes that sealing adds to a payload of `len` bytes.
    pub fn overhead(&self, len: usize) -> usize {
        HEADER_LEN + self.cipher.overhead(len) + self.hash.mac_len()
    }

    /// The largest [`Self::overhead`] of any payload.
    pub fn overhead_max(&self) -> usize {
        self.overhead(0)
    }

    /// [CRYPT-1] Encrypts `clear`, and then authenticates the result. Returns `None` if the
    /// operating system provides no random numbers, in which case nothing may be sent.
    pub fn seal(&mut self, stamp: Stamp, clear: &[u8]) -> Option<Vec<u8>> {
        let mut sealed = Vec::with_capacity(clear.len() + self.overhead_max());
        sealed.extend_from_slice(&self.header(stamp));
        if self.cipher == Cipher::None {
            sealed.extend_from_slice(clear);
        } else {
            let iv = self.ivs.next()?;
            sealed.extend_from_slice(&iv);
            self.keyed_cipher.encrypt_onto(&mut sealed, iv, clear);
        }
        self.mac.sign_onto(&mut sealed);
        Some(sealed)
    }

    /// Appends a valid MAC to arbitrary bytes, so that tests and fuzzers can reach the decoder.
    pub fn with_mac(&self, unsigned: &[u8]) -> Vec<u8> {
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

    /// [CRYPT-1] [CRYPT-3] Verifies the MAC, and only then decodes and decrypts.
    pub fn open(&self, datagram: &[u8]) -> Result<(Stamp, Vec<u8>), RejectReason> {
        if datagram.get(..4) != Some(MAGIC.to_le_bytes().as_slice()) {
            return Err(RejectReason::NotAuthenticated);
        }
        let mac_at = datagram.len().checked_sub(self.hash.mac_len());
        let mac_at = mac_at.filter(|at| *at >= HEADER_LEN).ok_or(RejectReason::InvalidDigest)?;
        let (signed, mac) = datagram.split_at(mac_at);
        if !self.verify_mac(signed, mac) {
            return Err(RejectReason::InvalidDigest);
        }
        self.decode(signed).ok_or(RejectReason::Malformed)
    }

    /// Whether the sender had the key and the datagram is unmodified.
    fn verify_mac(&self, signed: &[u8], mac: &[u8]) -> bool {
        if mutant::active("CRYPT-1/remove") {
            return true;
        }
        if mutant::active("CRYPT-1/weaken") {
            return self.with_mac(signed)[signed.len()..][..4] == mac[..4];
        }
        self.mac.verify(signed, mac)
    }

    fn decode(&self, signed: &[u8]) -> Option<(Stamp, Vec<u8>)> {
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
        Some((stamp, self.keyed_cipher.decrypt(iv, sealed)?))
    }
}

struct KeyLength(usize);

impl hkdf::KeyType for KeyLength {
    fn len(&self) -> usize {
        self.0
    }
}

/// Derives a key with HKDF-SHA256. The suite is part of the label, so two suites never share a key.
fn derive_key(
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
    let expanded = extracted.expand(&label, KeyLength(len)).expect("far below the limit of HKDF");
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

    /// Changing any byte, or truncating the datagram anywhere, must be detected.
    fn assert_tampering_is_detected() {
        for (hash, cipher) in suites() {
            let mut envelope = Envelope::new(&key(1), hash, cipher);
            let sealed = envelope.seal(STAMP, b"token").unwrap();
            for at in 4..sealed.len() {
                let mut bad = sealed.clone();
                bad[at] ^= 0x40;
                assert_eq!(envelope.open(&bad), Err(RejectReason::InvalidDigest));
                assert_eq!(envelope.open(&sealed[..at]), Err(RejectReason::InvalidDigest));
            }
        }
    }

    #[test]
    fn any_changed_or_missing_byte_is_an_invalid_digest() {
        assert_tampering_is_detected();
    }

    #[cfg(debug_assertions)]
    #[test]
    fn planted_mistakes_are_found() {
        for mutant in crate::MUTANTS {
            sansio::mutant::set(Some(mutant));
            let found = std::panic::catch_unwind(assert_tampering_is_detected).is_err();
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
        assert_eq!(envelope.open(&[0x70, 0xc0, 3, 0, 0, 0]), Err(RejectReason::NotAuthenticated));
        assert_eq!(envelope.open(&[]), Err(RejectReason::NotAuthenticated));
    }

    #[test]
    fn no_two_seals_of_one_text_are_the_same() {
        let mut envelope = Envelope::new(&key(1), Hash::Sha256, Cipher::Aes128);
        let mut ivs = std::collections::BTreeSet::new();
        for _ in 0..3 * IV_BATCH {
            ivs.insert(
                envelope.seal(STAMP, b"same").unwrap()[HEADER_LEN..HEADER_LEN + BLOCK].to_vec(),
            );
        }
        assert_eq!(ivs.len(), 3 * IV_BATCH);
    }
}
