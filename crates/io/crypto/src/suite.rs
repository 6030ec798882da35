//! The algorithms that corosync.conf can name.

use aes::cipher::block_padding::Pkcs7;
use aes::cipher::{BlockModeDecrypt, BlockModeEncrypt, InnerIvInit, KeyInit};
use ring::hmac as ring_hmac;

/// `crypto_hash`: the MAC is HMAC with this hash, not truncated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hash {
    /// `md5`: 16 bytes. It is supported for existing configurations, and not recommended.
    Md5,
    /// `sha1`: 20 bytes.
    Sha1,
    /// `sha256`: 32 bytes.
    Sha256,
    /// `sha384`: 48 bytes.
    Sha384,
    /// `sha512`: 64 bytes.
    Sha512,
}

/// `crypto_cipher`: AES in CBC mode with PKCS#7 padding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cipher {
    /// `none`: authenticated only.
    None,
    Aes128,
    Aes192,
    Aes256,
}

/// Length of an initialization vector and of a cipher block, in bytes.
pub const BLOCK: usize = 16;

impl Hash {
    /// Parses a `crypto_hash` value. It also returns `None` for `none`, which disables
    /// authentication.
    pub fn from_name(name: &str) -> Option<Self> {
        match name {
            "md5" => Some(Self::Md5),
            "sha1" => Some(Self::Sha1),
            "sha256" => Some(Self::Sha256),
            "sha384" => Some(Self::Sha384),
            "sha512" => Some(Self::Sha512),
            _ => None,
        }
    }

    /// Its name in corosync.conf.
    pub fn name(self) -> &'static str {
        match self {
            Self::Md5 => "md5",
            Self::Sha1 => "sha1",
            Self::Sha256 => "sha256",
            Self::Sha384 => "sha384",
            Self::Sha512 => "sha512",
        }
    }

    /// Length of its MAC in bytes.
    pub fn mac_len(self) -> usize {
        match self {
            Self::Md5 => 16,
            Self::Sha1 => 20,
            Self::Sha256 => 32,
            Self::Sha384 => 48,
            Self::Sha512 => 64,
        }
    }
}

impl Cipher {
    /// Parses a `crypto_cipher` value.
    pub fn from_name(name: &str) -> Option<Self> {
        match name {
            "none" => Some(Self::None),
            "aes128" => Some(Self::Aes128),
            "aes192" => Some(Self::Aes192),
            "aes256" => Some(Self::Aes256),
            _ => None,
        }
    }

    /// Its name in corosync.conf.
    pub fn name(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Aes128 => "aes128",
            Self::Aes192 => "aes192",
            Self::Aes256 => "aes256",
        }
    }

    /// Length of its key in bytes.
    pub fn key_len(self) -> usize {
        match self {
            Self::None => 0,
            Self::Aes128 => 16,
            Self::Aes192 => 24,
            Self::Aes256 => 32,
        }
    }

    /// The number of bytes that encryption adds to `len` bytes: the initialization vector and the
    /// padding.
    pub fn overhead(self, len: usize) -> usize {
        if self == Self::None { 0 } else { BLOCK + BLOCK - len % BLOCK }
    }
}

/// A keyed HMAC whose key schedule is computed once.
pub struct Mac {
    hash: Hash,
    key: MacKey,
}

enum MacKey {
    Ring(ring_hmac::Key),
    Md5(hmac::Hmac<md5::Md5>),
}

impl Mac {
    /// Computes the key schedule. `key` may have any length.
    pub fn new(hash: Hash, key: &[u8]) -> Self {
        let algorithm = match hash {
            Hash::Md5 => {
                let keyed = hmac::Hmac::new_from_slice(key).expect("HMAC takes any key length");
                return Self { hash, key: MacKey::Md5(keyed) };
            }
            Hash::Sha1 => ring_hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY,
            Hash::Sha256 => ring_hmac::HMAC_SHA256,
            Hash::Sha384 => ring_hmac::HMAC_SHA384,
            Hash::Sha512 => ring_hmac::HMAC_SHA512,
        };
        Self { hash, key: MacKey::Ring(ring_hmac::Key::new(algorithm, key)) }
    }

    /// Appends the MAC of `bytes` to them. It has [`Hash::mac_len`] bytes.
    pub fn sign_onto(&self, bytes: &mut Vec<u8>) {
        match &self.key {
            MacKey::Ring(key) => {
                let mac = ring_hmac::sign(key, bytes);
                bytes.extend_from_slice(mac.as_ref());
            }
            MacKey::Md5(keyed) => {
                use hmac::Mac as _;
                let mac = keyed.clone().chain_update(&*bytes).finalize().into_bytes();
                bytes.extend_from_slice(&mac);
            }
        }
    }

    /// Checks in constant time that `mac` is the MAC of `bytes`. A truncated or empty MAC never
    /// verifies.
    pub fn verify(&self, bytes: &[u8], mac: &[u8]) -> bool {
        if mac.len() != self.hash.mac_len() {
            return false;
        }
        match &self.key {
            MacKey::Ring(key) => ring_hmac::verify(key, bytes, mac).is_ok(),
            MacKey::Md5(keyed) => {
                use hmac::Mac as _;
                keyed.clone().chain_update(bytes).verify_slice(mac).is_ok()
            }
        }
    }
}

/// A cipher whose key schedule is computed once, and wiped on drop.
pub struct KeyedCipher {
    cipher: Cipher,
    key: RoundKeys,
    /// [CRYPT-12] The processor has failed the self-test, so blocks are decrypted one at a time.
    is_serial: bool,
}

/// The round keys for encryption and for decryption.
enum RoundKeys {
    None,
    Aes128(Box<(aes::Aes128Enc, aes::Aes128Dec)>),
    Aes192(Box<(aes::Aes192Enc, aes::Aes192Dec)>),
    Aes256(Box<(aes::Aes256Enc, aes::Aes256Dec)>),
}

impl KeyedCipher {
    /// Uses the first [`Cipher::key_len`] bytes of `key`, and returns `None` if it is shorter.
    pub fn new(cipher: Cipher, key: &[u8]) -> Option<Self> {
        let key = key.get(..cipher.key_len())?;
        macro_rules! expanded {
            ($enc:ty, $dec:ty) => {
                (<$enc>::new_from_slice(key).ok()?, <$dec>::new_from_slice(key).ok()?)
            };
        }
        let key = match cipher {
            Cipher::None => RoundKeys::None,
            Cipher::Aes128 => {
                RoundKeys::Aes128(Box::new(expanded!(aes::Aes128Enc, aes::Aes128Dec)))
            }
            Cipher::Aes192 => {
                RoundKeys::Aes192(Box::new(expanded!(aes::Aes192Enc, aes::Aes192Dec)))
            }
            Cipher::Aes256 => {
                RoundKeys::Aes256(Box::new(expanded!(aes::Aes256Enc, aes::Aes256Dec)))
            }
        };
        let mut keyed = Self { cipher, key, is_serial: false };
        keyed.is_serial = !keyed.passes_self_test();
        Some(keyed)
    }

    /// [CRYPT-12] Whether a text survives a round trip if it is long enough for parallel decryption.
    /// It does not with the VAES instructions that QEMU 7.2 emulates.
    fn passes_self_test(&self) -> bool {
        let (clear, mut sealed) = ([0; 128 * BLOCK], Vec::new());
        self.encrypt_onto(&mut sealed, [0; BLOCK], &clear);
        self.decrypt([0; BLOCK], &sealed).is_some_and(|text| text == clear)
    }

    /// Appends the ciphertext of `clear` to `out`.
    pub fn encrypt_onto(&self, out: &mut Vec<u8>, iv: [u8; BLOCK], clear: &[u8]) {
        let at = out.len();
        out.extend_from_slice(clear);
        // PKCS#7 always adds padding, so that the end of a full last block is not mistaken for it.
        let padding = if self.cipher == Cipher::None { 0 } else { BLOCK - clear.len() % BLOCK };
        out.resize(at + clear.len() + padding, 0);
        macro_rules! with {
            ($keys:ident) => {{
                let encryptor = cbc::Encryptor::inner_iv_init($keys.0.clone(), &iv.into());
                let done = encryptor.encrypt_padded::<Pkcs7>(&mut out[at..], clear.len());
                done.expect("there is room for the padding");
            }};
        }
        match &self.key {
            RoundKeys::None => {}
            RoundKeys::Aes128(keys) => with!(keys),
            RoundKeys::Aes192(keys) => with!(keys),
            RoundKeys::Aes256(keys) => with!(keys),
        }
    }

    /// Decrypts `sealed` and removes the padding. Returns `None` if the padding is invalid. After
    /// the MAC has verified, only a key holder can cause that.
    pub fn decrypt(&self, iv: [u8; BLOCK], sealed: &[u8]) -> Option<Vec<u8>> {
        // The last block has the padding.
        let serial_len =
            if self.is_serial { sealed.len().saturating_sub(1) / BLOCK * BLOCK } else { 0 };
        macro_rules! with {
            ($keys:ident) => {{
                let mut decryptor = cbc::Decryptor::inner_iv_init($keys.1.clone(), &iv.into());
                let mut clear = sealed.to_vec();
                let (blocks, padded) = clear.split_at_mut(serial_len);
                for block in blocks.as_chunks_mut::<BLOCK>().0 {
                    decryptor.decrypt_block(block.into());
                }
                let rest_len = decryptor.decrypt_padded::<Pkcs7>(padded).ok()?.len();
                clear.truncate(serial_len + rest_len);
                Some(clear)
            }};
        }
        match &self.key {
            RoundKeys::None => Some(sealed.to_vec()),
            RoundKeys::Aes128(keys) => with!(keys),
            RoundKeys::Aes192(keys) => with!(keys),
            RoundKeys::Aes256(keys) => with!(keys),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hex(text: &str) -> Vec<u8> {
        let digits: Vec<u32> = text.chars().filter_map(|c| c.to_digit(16)).collect();
        digits.chunks(2).map(|pair| u8::try_from(pair[0] * 16 + pair[1]).unwrap()).collect()
    }

    /// The MAC of `text`, without the text.
    fn signed(mac: &Mac, text: &[u8]) -> Vec<u8> {
        let mut bytes = text.to_vec();
        mac.sign_onto(&mut bytes);
        bytes.split_off(text.len())
    }

    /// RFC 2202 and RFC 4231, test case 2: key "Jefe".
    #[test]
    fn macs_are_those_of_the_rfcs() {
        let text = b"what do ya want for nothing?";
        let cases = [
            (Hash::Md5, "750c783e6ab0b503eaa86e310a5db738"),
            (Hash::Sha1, "effcdf6ae5eb2fa2d27416d5f184df9c259a7c79"),
            (Hash::Sha256, "5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843"),
        ];
        for (hash, expected) in cases {
            let mac = Mac::new(hash, b"Jefe");
            assert_eq!(signed(&mac, text), hex(expected), "{}", hash.name());
            assert!(mac.verify(text, &hex(expected)));
        }
    }

    #[test]
    fn a_short_or_empty_mac_never_verifies() {
        for name in ["md5", "sha1", "sha256", "sha384", "sha512"] {
            let hash = Hash::from_name(name).unwrap();
            let mac = Mac::new(hash, b"key");
            let whole = signed(&mac, b"text");
            assert_eq!(whole.len(), hash.mac_len());
            for len in 0..whole.len() {
                assert!(!mac.verify(b"text", &whole[..len]));
            }
            let mut wrong = whole.clone();
            wrong[0] ^= 1;
            assert!(mac.verify(b"text", &whole) && !mac.verify(b"text", &wrong));
        }
    }

    /// NIST SP 800-38A, F.2.1, F.2.3 and F.2.5: the first block.
    #[test]
    fn ciphers_are_those_of_nist() {
        let iv: [u8; 16] = hex("000102030405060708090a0b0c0d0e0f").try_into().unwrap();
        let clear = hex("6bc1bee22e409f96e93d7e117393172a");
        let cases = [
            (
                Cipher::Aes128,
                "2b7e151628aed2a6abf7158809cf4f3c",
                "7649abac8119b246cee98e9b12e9197d",
            ),
            (
                Cipher::Aes192,
                "8e73b0f7da0e6452c810f32b809079e562f8ead2522c6b7b",
                "4f021db243bc633d7178183a9fa071e8",
            ),
            (
                Cipher::Aes256,
                "603deb1015ca71be2b73aef0857d77811f352c073b6108d72d9810a30914dff4",
                "f58c4c04d6e5f1ba779eabfb5f7bfbd6",
            ),
        ];
        for (cipher, key, expected) in cases {
            let keyed = KeyedCipher::new(cipher, &hex(key)).unwrap();
            let mut sealed = Vec::new();
            keyed.encrypt_onto(&mut sealed, iv, &clear);
            assert_eq!(sealed[..16], hex(expected), "{}", cipher.name());
            assert_eq!(keyed.decrypt(iv, &sealed).unwrap(), clear);
            assert_eq!(keyed.decrypt(iv, &sealed[..17]), None);
        }
    }

    #[test]
    fn serial_decryption_gives_the_same_text() {
        let mut keyed = KeyedCipher::new(Cipher::Aes256, &[1; 32]).unwrap();
        keyed.is_serial = true;
        for len in [0, 15, 16, 17, 1400] {
            let (clear, mut sealed) = (Vec::from_iter((0..=255).cycle().take(len)), Vec::new());
            keyed.encrypt_onto(&mut sealed, [2; BLOCK], &clear);
            assert_eq!(keyed.decrypt([2; BLOCK], &sealed), Some(clear));
            assert_eq!(keyed.decrypt([2; BLOCK], &sealed[1..]), None);
        }
        assert_eq!(keyed.decrypt([2; BLOCK], &[]), None);
    }

    #[test]
    fn a_short_key_is_refused() {
        assert!(KeyedCipher::new(Cipher::Aes256, &[1; 31]).is_none());
        assert!(KeyedCipher::new(Cipher::Aes256, &[1; 32]).is_some());
    }
}
