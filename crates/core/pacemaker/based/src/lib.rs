//! The CIB manager: every node has a copy of the CIB, and executes the same changes in the same
//! order.
//!
//! ```text
//!  client ── request ──▶ route ── query ──▶ execute ──▶ reply
//!                          │ change
//!                          ▼
//!                   process group (one delivery order for all nodes)
//!                          │
//!  peers ── message ───▶ route ───────────▶ execute ──▶ notifications, log, disk
//!                          │                   └──────▶ reply, on the client's node
//!                          └──▶ relayed replies, digest comparison
//! ```
//!
//! [`Based`] routes inputs to these components, each of which owns its state:
//!
//! | Component | Concern |
//! |---|---|
//! | `LocalCib` | The document, and the execution of requests on it |
//! | `Clients` | Identities, privileges, replies and subscriptions |
//! | `RemoteAccess` | TCP listeners and logins |
//! | `Peers` | The cluster connection and its messages |
//! | `Synchronizer` | The primary role, digest comparisons and full syncs |
//! | `Persistence` | The store, and the requests and replies that wait for the disk |
//! | `Shutdown` | The handshake before the daemon leaves the process group |
//!
//! # Invariants
//! - In a cluster, a change is executed only when the process group delivers it.
//! - A read-only client changes nothing.
//! - No message from a client or a peer makes the daemon exit, except the acknowledgement of its
//!   own shutdown request.
//!
//! `docs/spec/based.md` has the requirements. Sources: `daemons/based` and `lib/cib` of Pacemaker
//! 2.1.5 and 2.1.9, and recordings of 2.1.5's daemons.

mod audit;
mod clients;
mod config;
mod daemon;
mod journal;
mod level;
mod local_cib;
pub mod login_check;
mod notify;
mod outbox;
mod peers;
mod persistence;
mod promotion_score;
mod rc;
mod record;
mod remote;
mod removals;
mod reply;
mod request;
mod route;
mod shutdown;
mod stamp;
mod sync;
mod upgrade;
mod warnings;

pub use clients::SERVICES;
pub use config::{Config, StorageConfig};
pub use daemon::Based;
pub use remote::PORT_ATTRIBUTES;
pub use warnings::DAEMON_BACKLOG;

/// The mutants of the safety requirements in `docs/spec/based.md`.
pub const MUTANTS: &[&str] = &[
    "BASED-1/remove",
    "BASED-1/weaken",
    "BASED-2/remove",
    "BASED-2/weaken",
    "BASED-3/remove",
    "BASED-3/weaken",
    "BASED-4/remove",
    "BASED-4/weaken",
    "BASED-5/remove",
    "BASED-5/weaken",
    "BASED-16/remove",
    "BASED-16/weaken",
    "BASED-17/remove",
    "BASED-17/weaken",
    "BASED-18/remove",
    "BASED-18/weaken",
    "BASED-19/remove",
    "BASED-19/weaken",
];

/// The mutants of remote access. They are listed separately, because the simulator has no remote
/// clients.
pub const REMOTE_MUTANTS: &[&str] =
    &["BASED-25/remove", "BASED-25/weaken", "BASED-27/remove", "BASED-27/weaken"];
