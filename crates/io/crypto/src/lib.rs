//! Keys, ciphers and MACs of datagrams.
//!
//! [`suite`] has the primitives under the names of corosync.conf (`crypto_hash`,
//! `crypto_cipher`), and [`knet_envelope`] is libknet's construction with them;
//! [`envelope`] is the construction for udp and udpu, encrypt-then-MAC with the
//! sender's stamp under the MAC; [`authkey`] loads and judges the key file.
//! Construction, key derivation and limits: docs/spec/crypto.md.
//!
//! Freshness is not judged here: a verified stamp goes to the core
//! `datagram-guard`. [`shield`] puts both together for the links of one node.

pub mod authkey;
pub mod envelope;
pub mod knet_envelope;
pub mod protector;
pub mod suite;

pub use authkey::{Authkey, KeyError};
pub use envelope::Envelope;
pub use knet_envelope::KnetEnvelope;
// COMPAT: crypto::shield => crypto::protector
pub use protector as shield;
pub use suite::{Cipher, Hash};

/// The mistakes that can be planted.
pub const MUTANTS: &[&str] = &["CRYPT-1/remove", "CRYPT-1/weaken"];
