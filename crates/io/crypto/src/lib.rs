//! Keys, ciphers and MACs for Corosync's datagrams.
//!
//! - [`authkey`] loads and validates the key file.
//! - [`suite`] has the algorithms that `crypto_hash` and `crypto_cipher` select.
//! - [`knet_envelope`] is libknet's packet format.
//! - [`envelope`] is the format for udp and udpu: encrypt-then-MAC, with a stamp against replays.
//! - [`protector`] combines that with the replay protection of the core crate `datagram-guard`.
//!
//! `docs/spec/crypto.md` has the format, the key derivation and the limits.

pub mod authkey;
pub mod envelope;
pub mod knet_envelope;
pub mod protector;
pub mod suite;

pub use authkey::{Authkey, KeyError};
pub use envelope::Envelope;
pub use knet_envelope::KnetEnvelope;
pub use suite::{Cipher, Hash};

/// The mutants that the tests must detect.
pub const MUTANTS: &[&str] = &["CRYPT-1/remove", "CRYPT-1/weaken"];
