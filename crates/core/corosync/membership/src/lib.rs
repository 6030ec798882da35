//! The core of the `corosync` daemon.
//!
//! [`Membership`] owns the totem ring, the transport below it, and the services and cmap above it.
//! It routes each input to the component that handles it, and each component's outputs to the
//! others. Every component owns its state, and none of them knows `Membership`.
//!
//! ```text
//!   datagrams ◀─▶ transport ◀─▶ totem ─ messages, memberships ─▶ services ─▶ clients
//!                                ▲  ▲                             │    │
//!                                │  └───────── messages ──────────┘    └ keys ─▶ cmap ─▶ clients
//!                                └─────────────── config versions ────────────────┘
//! ```
//!
//! | Module | State |
//! |---|---|
//! | `transport`, `udp`, `kronosnet` | peers' addresses, knet's links, key changes, the nozzle device |
//! | `interface`, `foreign` | whether the interface is up; the rate limit of warnings about datagrams |
//! | `ring_status`, `persistence` | the installed ring; pending writes of the ring ID and the votes |
//! | `cmap`, `clients`, `stats` | the configuration map, local connections, statistics |
//! | `reload` | pending reloads, and the members' vote on one |
//! | `fast_failover` | the failure detector, and whether it may run |
//! | `plugin`, `shutdown` | starting and stopping Pacemaker for a 1.x file; leaving the ring |
//!
//! After each input, the outputs of the services are routed first, then those of cmap, and then one
//! output of the ring. This repeats until no component has an output. So the message that completes
//! a synchronization has had all its effects, including the release of the ring, before the ring
//! delivers the next one [TOTEM-9].

mod addressee;
mod child;
mod clients;
mod cmap;
mod config;
mod config_source;
mod daemon;
mod fast_failover;
mod foreign;
mod interface;
mod journal;
mod kronosnet;
mod log_lines;
mod log_settings;
mod outbox;
mod persistence;
mod plugin;
mod record;
mod reload;
mod ring_status;
mod shutdown;
mod stats;
mod timer;
mod translate;
mod transport;
mod udp;

pub use config::{Setup, VOTES_FILE, ring_id_file};
pub use config_source::ConfigSource;
pub use daemon::{Membership, StartError};
pub use log_settings::LogSettings;
pub use timer::Timer;

/// The mutants that a test in `addressee` must detect.
pub const MUTANTS: &[&str] = &["CRYPT-11/remove", "CRYPT-11/weaken"];
