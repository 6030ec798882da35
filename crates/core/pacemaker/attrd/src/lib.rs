//! The attribute manager (`pacemaker-attrd`). It replicates transient node attributes to all nodes
//! and writes them to the CIB's status section.
//!
//! ```text
//!  client request ─▶ access ─▶ request ─▶ CPG (the same order on all nodes)
//!                                          │
//!  updates and syncs from peers ───────────┴─▶ table ─▶ sync_points: acknowledge the client
//!                                                │
//!                               on the elected writer, after the dampening
//!                                                ▼
//!                                              writes ─▶ CIB manager, alerts
//! ```
//!
//! Invariants:
//!
//! - Every node, including the sender, applies an update only when CPG delivers it [ATTR-1].
//! - Only the elected writer starts a CIB write when a value changes. A client's `refresh` makes
//!   any node write.
//! - A node's own values take priority over what its peers remember about it [ATTR-5].
//!
//! [`AttributeManager`] in `daemon` routes the inputs and coordinates these parts, each of which
//! owns its state:
//!
//! | Module | State |
//! |---|---|
//! | `table` | All attributes and their values |
//! | `peers` | The Corosync connection, the local node and the node list |
//! | `cib_link` | The connection to the CIB manager, and the CIB's feature set |
//! | `election` | The election of the writer, and its current winner |
//! | `writes` | The attributes that are being dampened, queued or written |
//! | `clients`, `sync_points` | IPC clients, and the requests that wait to be acknowledged |
//! | `access` | The requests that wait for an ACL check |
//! | `alerts` | The configured alerts, and the connection to the executor |
//! | `restore` | The local node's attributes, read back after a respawn |
//!
//! The requirements are in `docs/spec/attributes.md`. Sources: `daemons/attrd` of Pacemaker 2.1.5
//! and 2.1.9, and observation of those daemons.

mod access;
mod alerts;
mod batch;
mod cib_link;
mod cib_notification;
mod clients;
mod config;
mod daemon;
mod dampening;
mod election;
mod erase;
mod failures;
mod held_requests;
mod increment;
mod message;
mod outputs;
mod peers;
mod record;
mod request;
mod restore;
mod sync_points;
mod table;
mod update;
mod writes;

pub use config::{Config, PatternError, PatternMatcher};
pub use daemon::AttributeManager;
