//! Encryption and authentication of knet's packets, as libknet does them with NSS or OpenSSL.
//!
//! ```text
//! [16-byte IV and AES-CBC of the packet | or the clear packet]  HMAC of all that
//! ```

use std::cell::RefCell;

use crate::authkey::Authkey;
use crate::envelope::IvPool;
use crate::suite::{BLOCK, Cipher, Hash, KeyedCipher, Mac};

/// Seals and opens packets under one key, cipher and hash.
pub struct KnetEnvelope {
    hash: Hash,
    cipher: Cipher,
    mac: Mac,
    keyed_cipher: KeyedCipher,
    ivs: RefCell<IvPool>,
}

impl KnetEnvelope {
    /// Uses the authkey directly, because libknet derives no keys. The cipher takes the first bytes
    /// of the authkey, and the MAC all of it.
    pub fn new(key: &Authkey, hash: Hash, cipher: Cipher) -> Self {
        let keyed_cipher =
            KeyedCipher::new(cipher, key.bytes()).expect("an authkey has at least 128 bytes");
        let (mac, ivs) = (Mac::new(hash, key.bytes()), RefCell::new(IvPool::new()));
        Self { hash, cipher, mac, keyed_cipher, ivs }
    }

    /// Encrypts a packet and appends its MAC. Returns `None` if the operating system provides no
    /// random numbers.
    pub fn seal(&self, clear: &[u8]) -> Option<Vec<u8>> {
        let mut sealed = Vec::with_capacity(clear.len() + 2 * BLOCK + self.hash.mac_len());
        if self.cipher == Cipher::None {
            sealed.extend_from_slice(clear);
        } else {
            let iv = self.ivs.borrow_mut().next()?;
            sealed.extend_from_slice(&iv);
            self.keyed_cipher.encrypt_onto(&mut sealed, iv, clear);
        }
        self.mac.sign_onto(&mut sealed);
        Some(sealed)
    }

    /// Verifies the MAC in constant time, and only then decrypts.
    pub fn open(&self, datagram: &[u8]) -> Option<Vec<u8>> {
        let (signed, mac) = datagram.split_at(datagram.len().checked_sub(self.hash.mac_len())?);
        if !self.mac.verify(signed, mac) {
            return None;
        }
        if self.cipher == Cipher::None {
            return Some(signed.to_vec());
        }
        let (iv, encrypted) = signed.split_first_chunk()?;
        self.keyed_cipher.decrypt(*iv, encrypted)
    }

    /// The length of a sealed packet whose clear text has this length.
    pub fn sealed_len(&self, clear_len: usize) -> usize {
        clear_len + self.cipher.overhead(clear_len) + self.hash.mac_len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_unchanged_packet_under_the_same_key_opens() {
        let key = |seed: u8| Authkey::from_bytes(&(0..=255).map(|n| n ^ seed).collect::<Vec<_>>());
        for hash in [Hash::Md5, Hash::Sha1, Hash::Sha256, Hash::Sha384, Hash::Sha512] {
            for cipher in [Cipher::None, Cipher::Aes128, Cipher::Aes192, Cipher::Aes256] {
                let [own, other] =
                    [0, 1].map(|n| KnetEnvelope::new(&key(n).unwrap(), hash, cipher));
                let sealed = own.seal(&[7; 26]).unwrap();
                assert_eq!(sealed.len(), own.sealed_len(26));
                assert_eq!((own.open(&sealed), other.open(&sealed)), (Some(vec![7; 26]), None));
                for at in 0..sealed.len() {
                    let mut changed = sealed.clone();
                    changed[at] ^= 1;
                    assert_eq!((own.open(&changed), own.open(&sealed[..at])), (None, None));
                }
            }
        }
    }
}
