//! The Totem single-ring protocol (Amir, Moser, Melliar-Smith, Agarwal and Ciarfella, 1995),
//! wire-compatible with Corosync 3, and Corosync's process group layer (totempg) above it.
//!
//! [`Totem`] is one node. Its inputs are datagrams and the messages of the local services. Its
//! outputs are datagrams, totally ordered messages and configuration changes, with the guarantees
//! of extended virtual synchrony. It is a pure core, whose driver provides sockets, encryption,
//! files and the clock.
//!
//! ```text
//!   services ── submit ──▶ group::SendQueues ──── frames ───▶ ring ── datagrams ──▶ driver
//!   services ◀─ Deliver ── group::Assembler ◀─ ordered frames ─ ring ◀─ datagrams ── driver
//! ```
//!
//! `docs/spec/totem.md` has the wire format, the requirements that the code cites, and the
//! differences from the paper and from upstream.

pub mod failure_detector;
mod group;
mod message;
mod ring;
mod seq;
mod stats;
mod timing;

pub use group::{Delivery, Group, MessageClass, QueueLevel, SubmitError, reported_mtu};
pub use ring::{Config, Destination, ExitReason, Input, Output, RingEnd, Timer, Totem};
pub use seq::{start_near_limit, take_wraps};
pub use stats::{Stats, TokenAverages};
pub use timing::Timing;

/// The mutants that the tests must detect, two for each safety requirement.
pub const MUTANTS: &[&str] = &[
    "TOTEM-3/remove",
    "TOTEM-3/weaken",
    "TOTEM-4/remove",
    "TOTEM-4/weaken",
    "TOTEM-5/remove",
    "TOTEM-5/weaken",
    "TOTEM-6/remove",
    "TOTEM-6/weaken",
    "TOTEM-7/remove",
    "TOTEM-7/weaken",
    "TOTEM-8/remove",
    "TOTEM-8/weaken",
];
