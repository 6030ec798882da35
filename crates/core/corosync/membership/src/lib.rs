//! The membership daemon, corosync, as one core.
//!
//! [`Membership`] owns the ring, the services above it and the configuration
//! map, forwards what comes in to the one that it is for, and carries what they
//! say to each other. It has hardly a will of its own.
//!
//! ```text
//!   datagrams ─▶ totem ─ messages, memberships ─▶ services ─▶ clients
//!       ▲          │  ▲                            │   │
//!       └──────────┘  └──── messages ──────────────┤   └ values, steps ─▶ map ─▶ clients
//!                     ▲                                                    │
//!                     └──────────── versions ──────────────────────────────┘
//! ```
//!
//! With knet, datagrams pass through the crate `knet` on their way from and to totem.
//!
//! Order: after each input the services are drained first, then the map, then
//! the ring, and so again until nobody has anything to say. So the message that
//! completes a synchronization has had all its effects, the ring's own release
//! among them, before the ring hands out the next one [TOTEM-9].

mod addressee;
mod config;
mod daemon;
mod fast_failover;
mod foreign;
mod kronosnet;
mod cmap;
mod plugin;
mod config_source;
mod record;
mod reload;
mod log_lines;
mod stats;
mod translate;

pub use config::{Setup, VOTES_FILE, ring_id_file};
pub use daemon::{Membership, Timer};
pub use config_source::Reading;
pub use daemon::reconfigure::LogSettings;

/// The mistakes that can be planted here.
pub const MUTANTS: &[&str] = &["CRYPT-11/remove", "CRYPT-11/weaken"];
