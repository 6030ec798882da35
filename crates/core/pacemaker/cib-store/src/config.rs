//! The store's configuration, and the random values that are derived from it.

use std::fmt::Write as _;

use ha_xml::digest;

use crate::text;

/// The configuration of a [`Store`](crate::Store).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// The CIB directory, for messages.
    pub directory: String,
    /// Whether files are written. If not, unusable files are not renamed either, and every change
    /// counts as durable. It is false for `pacemaker-based -s` without `-w`.
    pub writes: bool,
    /// Whether a status section in the file is loaded, as with `pacemaker-based -s`.
    pub keep_status: bool,
    /// The CIB to use if there is no usable file: version 0.0.0, with empty sections.
    pub empty_cib: String,
    /// Random bytes from the operating system, which must differ in each run.
    pub random: [u8; 16],
}

impl Config {
    /// The `n`th pseudo-random value derived from `random`.
    pub(crate) fn derive_random(&self, n: u64) -> [u8; 16] {
        text::unhex(&digest::md5_hex(&[&self.random[..], &n.to_le_bytes()].concat()))
    }

    /// The `n`th suffix of six letters and digits, for the name of a file that is set aside.
    pub(crate) fn random_suffix(&self, n: u64) -> String {
        const ALPHABET: &[u8; 62] =
            b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
        let random = self.derive_random(n | 1 << 63);
        random[..6].iter().fold(String::new(), |mut name, byte| {
            let _ = name.write_char(char::from(ALPHABET[usize::from(*byte) % ALPHABET.len()]));
            name
        })
    }
}
