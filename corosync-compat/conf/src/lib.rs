//! corosync.conf.
//!
//! Reads what Corosync 3.1 reads, to the same keys with the same types, and
//! what 1.x read and 3.x no longer does. Nothing here touches a file or asks the
//! operating system: the texts and what the host knows come in as data.
//!
//! ```text
//!  texts ── read ──> Keys ── configure(Host) ──> Config ── startable ──> the daemon runs on it
//!              \                 │                  └── reload::plan(running, new)
//!               wanted names ────┘
//! ```
//!
//! `docs/spec/config.md` numbers the requirements that the code cites.
//!
//! Invariants: a text is refused with file, line where there is one, and
//! reason, never with a panic; a [`Config`] has passed every check that does not
//! need the outside world.

mod characters;
mod configure;
mod grammar;
pub mod host;
mod keys;
mod known;
pub mod legacy;
pub mod link;
pub mod logging;
pub mod nozzle;
mod number;
pub mod quorum;
mod error;
pub mod reload;
mod parser;
pub mod secrets;
mod startable;
pub mod system;
#[cfg(test)]
mod testing;
pub mod timing;
pub mod totem;
pub mod report;
mod warnings;

pub use characters::decode;
pub use configure::{Config, LocalNode, NodeEntry, configure};
pub use host::{Host, Interface, Wanted};
pub use keys::Keys;
pub use error::{Kind, Refused};
pub use parser::{Document, Files, Text, read};
pub use startable::startable;
