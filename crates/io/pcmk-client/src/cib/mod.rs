//! A blocking client of the CIB manager, for tools.
//!
//! [`pcmk_proto::cib`] describes the protocol. This module adds the connection and the timeouts.
//!
//! Sources: Pacemaker 2.1.5's `cibadmin` and `pacemaker-based` as observed, and
//! `lib/cib/cib_native.c`.

mod client;
mod error;
mod remote;
mod reply_text;

pub use client::{Channel, Client};
pub use error::{Error, ReplyError};
pub use remote::{RemoteError, RemoteServer};
pub use tls::Settings as TlsSettings;
