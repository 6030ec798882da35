//! Pacemaker's local messages: what its tools and daemons say to each other on
//! one machine, inside libqb's messages.
//!
//! Before each text stands a head with its lengths, flags and a version; a text
//! too long for the connection's buffer is compressed, or sent in [`Parts`]. A client numbers its
//! requests, and only those that say so get a response (at least an
//! acknowledgement); everything else that a server says is an event.
//!
//! ```text
//!   libqb request:          id, size  | error, padding | head | text NUL
//!   libqb response, event:  id, size, error            | head | text NUL
//! ```
//!
//! Requests carry the longer header of responses, as the reference sends them:
//! its last eight bytes are the first of the body here.
//!
//! Pure: [`Codec`] makes frames of texts and back, [`Clients`] knows who is
//! connected and what they may. `docs/spec/messages.md` has the rules.
//!
//! Sources: `lib/common/ipc_{server,client,common}.c` of Pacemaker 2.1.5, and
//! recordings of its tools.

mod ack;
mod clients;
mod codec;
mod parts;

pub use ack::acknowledgement;
pub use clients::{Client, Clients, Users};
pub use codec::{BUFFER_DEFAULT, BUFFER_MIN, Codec, Flags, IpcError, Text, uncompressed};
pub use parts::{Header, Parts, is_marked};

/// The mutations of the specification.
pub const MUTANTS: &[&str] = &["IPC-1/remove", "IPC-1/weaken"];
