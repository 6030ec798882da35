//! The attribute manager: values that belong to nodes, alike on all of them, and in
//! the CIB's status.
//!
//! ```text
//!  client ─ update ─▶ clients ─▶ cluster (one order for all nodes)
//!                                    │
//!  peers ── updates, whole tables ───┴─▶ updates ─▶ Table ─▶ waits: the client hears of it
//!                                                    │
//!                          the writer alone, when the value has settled
//!                                                    ▼
//!                                               writes ─▶ CIB manager
//! ```
//!
//! Invariants: a value changes where and when the group's order has it and nowhere
//! else; only the elected writer writes values to the CIB; what a node says of itself
//! counts more than what others remember of it.
//!
//! [`Attrs`] owns the conversations with the CIB manager and the membership daemon,
//! the writer's election, and its clients. `docs/spec/attributes.md` has the rules.
//!
//! Sources: `daemons/attrd` of Pacemaker 2.1.5 and 2.1.9, and their daemons as
//! observed.

mod access;
mod alerts;
mod cib_notification;
mod clients;
mod config;
mod daemon;
mod dampening;
mod election;
mod erase;
mod failures;
mod increment;
mod message;
mod peers;
mod record;
mod restore;
mod sync_points;
mod table;
mod update;
mod updates;
mod writes;

pub use config::{Config, Patterns};
pub use daemon::Attrs;
