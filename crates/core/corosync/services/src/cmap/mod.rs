//! The configuration map (cmap).
//!
//! Corosync's configuration, the state that it computes, and the commands of some tools are all
//! keys with typed values. [`Store`] holds the keys and their trackers. [`service::CmapService`]
//! serves libcmap's clients. [`sync`] compares the configuration's version with that of the other
//! nodes.
//!
//! No request can make the service panic or exceed its limits. `docs/spec/cmap.md` has the
//! requirements.

pub mod access;
pub mod name;
pub mod service;
pub mod stats;
mod store;
pub mod sync;

pub use corosync_proto::Status;
pub use corosync_proto::cmap::{Event, TrackFlags, Type, Value};
pub use store::{Notice, Store, TrackerId};
