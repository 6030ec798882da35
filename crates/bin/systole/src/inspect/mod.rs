//! The commands that inspect a cluster, and the sources that they read.

pub(crate) mod check;
pub(crate) mod cib;
mod controller;
pub(crate) mod corosync;
mod error;
mod facts;
mod journal;
mod logs;
pub(crate) mod output;
mod peers;
pub(crate) mod plan;
pub(crate) mod questions;
mod saved_inputs;
mod settings;
pub(crate) mod stack;
mod startable;
mod syntax;
pub(crate) mod timeline;
pub(crate) mod times;
pub(crate) mod why;

pub(crate) use error::InspectError;

/// The name under which the daemons log this client.
pub(crate) const CLIENT_NAME: &str = "systole";
