//! The client of the CIB manager.
//!
//! A client sends a [`registration`] and receives a token. Each [`Call`] carries the token, a
//! number and options. A call with [`CallOptions::SYNC_CALL`] is answered by a response, and any
//! other by an event with the call's number. Notifications arrive as events between them.
//!
//! ```text
//!   client                                            pacemaker-based
//!   <cib_command cib_op="register" cib_clientname=>   ->
//!                                    <-  <cib_command cib_op="register" cib_clientid=>
//!   <cib_command cib_op= cib_callid= cib_callopt=>     ->
//!                                    <-  <cib-reply cib_callid= cib_rc= ><cib_calldata>
//!                                    <-  <notify t="cib_notify" subt="cib_diff_notify">
//! ```
//!
//! [`session`] runs this exchange for a daemon, and [`copy`] keeps a copy of the configuration.
//!
//! Sources: `lib/cib/cib_native.c` of Pacemaker 2.1.5 and 2.1.9, and their daemons as observed.

mod call;
pub mod copy;
mod incoming;
pub mod session;

pub use cib::{CallOptions, Operation};

pub use self::call::{
    Call, CallData, OperationName, registration, subscription, subscription_without_history,
    transaction,
};
pub use self::incoming::{Incoming, Reply};

/// The IPC service that accepts only queries.
pub const SERVICE_READ_ONLY: &str = "cib_ro";
/// The IPC service that accepts every call.
pub const SERVICE_READ_WRITE: &str = "cib_rw";
/// Like [`SERVICE_READ_WRITE`], but always in shared memory.
pub const SERVICE_SHARED_MEMORY: &str = "cib_shm";

/// The notification that carries the patchset of each change.
pub const DIFF_NOTIFY: &str = "cib_diff_notify";
/// The notification by which Pacemaker up to 2.1.8 reports that the CIB was replaced.
pub const REFRESH_NOTIFY: &str = "cib_refresh_notify";
