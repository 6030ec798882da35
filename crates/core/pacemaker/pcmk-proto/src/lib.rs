//! The client side of the local protocols of Pacemaker's daemons.
//!
//! | module | daemon |
//! |---|---|
//! | [`cib`](mod@crate::cib) | the CIB manager |
//! | [`executor`] | the executor |
//! | [`fencer`] | the fencer |
//! | [`attrd`] | the attribute manager |
//!
//! Each module has typed requests that produce their XML, and readers for replies and
//! notifications. Nothing here does I/O: a daemon's link or a tool's blocking client owns the
//! connection, numbers the calls, and decides about timeouts and retries.

pub mod attrd;
pub mod cib;
pub mod executor;
pub mod fencer;
pub mod xml;
