//! A blocking client for Corosync's local services.
//!
//! Each service has a type: [`Cmap`], [`Cfg`], [`Quorum`], [`Votequorum`] and [`Cpg`]. A call sends
//! one request and waits for its reply, and events arrive on the same connection. A call that fails
//! returns the [`CsError`] that upstream's library returns in the same case, so that a tool can
//! print the same number or name.
//!
//! [`corosync_proto`] defines the messages.

mod cfg;
mod clock;
mod cmap;
mod connection;
mod cpg;
mod error;
mod quorum;
mod resolve;
mod votequorum;

pub use cfg::{Cfg, NodeStatusReply};
pub use clock::{LocalTime, local_time};
pub use cmap::{Change, Cmap, Track};
pub use corosync_proto::cfg::{MAX_LINKS, ShutdownMode};
pub use corosync_proto::cmap::{Entry, Map, Type, Value};
pub use corosync_proto::cpg::{IterationEntry, IterationScope};
pub use corosync_proto::votequorum::{InfoFlags, NodeInfo};
pub use cpg::Cpg;
pub use error::CsError;
pub use quorum::{Quorum, QuorumStatus};
pub use resolve::{Lookup, host_name};
pub use votequorum::Votequorum;
