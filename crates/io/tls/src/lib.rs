//! The streams of Pacemaker Remote and remote CIB access: messages over TLS or plain TCP.
//!
//! A [`Connection`] turns messages into bytes and back without touching a socket, so that the
//! daemons' driver and the blocking [`Client`] share it. TLS comes from the system's GnuTLS, which
//! is loaded at first use and applies the system's policy itself.
//!
//! Sources: `lib/common/remote.c` and `lib/lrmd/lrmd_client.c` of Pacemaker 2.1.9. See
//! docs/spec/remote-transport.md.

mod client;
mod connection;
mod credentials;
mod error;
mod gnutls;
mod key;
mod settings;
#[cfg(test)]
mod tests;

pub use client::Client;
pub use connection::{Connection, HANDSHAKE_TIMEOUT, READ_BYTES, Role};
pub use error::Error;
pub use pcmk_types::remote_frame::{FrameError, Message};
pub use sansio::edge::Security;
pub use settings::{Certificates, Settings};
