//! Kronosnet (knet), Corosync's default transport, as libknet 1.x speaks it over UDP.
//!
//! [`Knet`] is one node's end of all links. It takes messages and clear packets, and returns
//! packets, messages and link events. It is a pure core: the driver owns the sockets and the
//! ciphers, and uses a [`Keyring`] while a [`Rotation`] changes the key.
//!
//! ```text
//!  totem ── send ──▶ compress ─▶ choose links ─▶ fragment ─▶ packets ─▶ driver
//!  totem ◀─ receive ─ decompress ◀─ reassemble ◀─ drop duplicates ◀─ check the sender ◀─ driver
//! ```
//!
//! `docs/spec/knet.md` has the packet formats and the requirements that the code cites.

mod compression;
mod config;
mod keyring;
mod link;
mod output;
mod pacing;
mod packet;
mod peer;
mod reassembly;
mod rotation;
mod stats;
mod transport;
mod window;

pub use compression::{Compression, Model};
pub use config::{Config, LinkConfig, LinkMode, Overhead};
pub use keyring::Keyring;
pub use output::Output;
pub use packet::{MESSAGE_MAX, is_clear_packet};
pub use rotation::{Rotation, RotationStep};
pub use stats::{CompressionStats, Latency, LinkStats, LinkStatus, PacketCounts};
pub use transport::{Channel, Delivery, Knet, Refusal, Target, Traffic};

/// A node's ID. Packets have 16 bits for it.
pub type NodeId = u16;

/// The mutants of the safety requirements.
pub const MUTANTS: &[&str] = &["KNET-1/remove", "KNET-1/weaken", "KNET-2/remove", "KNET-2/weaken"];
