//! Pacemaker's local IPC: the messages that tools and daemons exchange on one node, inside libqb
//! frames.
//!
//! Each XML payload follows a header with its lengths, flags and a version. A payload that exceeds
//! the connection's buffer is compressed, or split by the [`MultipartCodec`]. A client numbers its
//! requests. Only a request that asks for a response gets one, which is at least an
//! acknowledgement. Everything else that a server sends is an event.
//!
//! ```text
//!   libqb request:          id, size  | error, padding | header | payload NUL
//!   libqb response, event:  id, size, error            | header | payload NUL
//! ```
//!
//! As with upstream, requests use libqb's longer response header. Its last eight bytes are treated
//! as the start of the frame's body here.
//!
//! [`Codec`] converts between payloads and frames, and [`Clients`] tracks a server's clients and
//! their privileges. The requirements are in `docs/spec/messages.md`.
//!
//! Sources: `lib/common/ipc_{server,client,common}.c` of Pacemaker 2.1.5, and
//! recordings of its tools.

mod ack;
mod clients;
mod codec;
mod parts;

pub use ack::acknowledgement;
pub use clients::{Client, Clients, Users, is_sbd_name};
pub use codec::{BUFFER_DEFAULT, BUFFER_MIN, Codec, Flags, IpcError, IpcMessage, uncompressed};
pub use parts::{HeaderFormat, MultipartCodec, sender_accepts_parts};

/// How long a daemon may take to open its IPC endpoint, in seconds. pacemakerd kills it only after
/// this time, so the daemons that need it keep trying to connect for as long.
pub const STARTUP_TIMEOUT_S: u32 = 120;

/// The mutants of this module's safety requirements.
pub const MUTANTS: &[&str] = &["IPC-1/remove", "IPC-1/weaken"];
