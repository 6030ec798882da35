//! Parses and validates corosync.conf.
//!
//! A file that Corosync 3.1 accepts results in the same cmap keys, with the same types. The files
//! of Corosync 1.x and 2.x, which version 3 refuses, are accepted too. This crate does no I/O: the
//! caller passes in the contents of the files and the facts about the host.
//!
//! ```text
//!  Files ── parse ──> Document ── configure ──> Config ── check_startable ──> the daemon starts
//!             ▲                       ▲           └── reload::plan ──> changes to a running daemon
//!             └──────── Host ─────────┘
//! ```
//!
//! `options/table.rs` describes every option. `docs/spec/config.md` has the requirements that the
//! code cites.
//!
//! No input causes a panic. An invalid configuration is refused with the file, the reason and, if
//! one line is at fault, that line.

mod characters;
mod config;
mod configure;
mod document;
mod error;
mod files;
mod grammar;
pub mod host;
mod keys;
pub mod legacy;
pub mod link;
pub mod logging;
mod max_pause;
pub mod nozzle;
mod number;
mod options;
mod parser;
pub mod quorum;
pub mod reload;
pub mod report;
pub mod secrets;
mod startable;
pub mod system;
#[cfg(test)]
mod testing;
pub mod timing;
pub mod totem;
mod transport;
mod warnings;

pub use characters::decode;
pub use config::{Config, LocalNode, NodeEntry};
pub use configure::configure;
pub use document::{Document, PluginService};
pub use error::{ConfigError, ErrorKind};
pub use files::{Files, SourceFile};
pub use host::{AccountNames, Host, Interface};
pub use keys::Keys;
pub use parser::parse;
pub use startable::check_startable;
