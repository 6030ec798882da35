//! TCP streams: Pacemaker Remote and remote CIB access.
//!
//! [`Output::Dial`](super::Output::Dial) and [`Output::Listen`](super::Output::Listen) set a
//! stream up. Once established, it uses the inputs and outputs of a local connection: `Frame`,
//! `Closed`, `Close`, `Blocked` and `Writable`. The driver does the TLS handshake and adds and
//! checks the header of each message, so that a core sees neither keys nor partial messages.

use super::ipc::{Channel, Frame};

/// How a stream is protected. Keys and priority strings stay in the driver.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Security {
    /// Plain TCP.
    Clear,
    /// TLS that authenticates both ends with the cluster's pre-shared key. If certificates are
    /// configured, the driver uses those instead (RTP-10).
    Psk,
    /// TLS for remote CIB access. It authenticates neither end, unless the driver has certificates
    /// (RTP-10) or a pre-shared key for each user (RTP-11).
    Anonymous,
}

/// A listening TCP socket, numbered by the core.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ListenerId(pub u32);

/// Why an outgoing stream could not be established.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DialError {
    /// There is no usable local key.
    Key,
    /// The peer was reached, but the TLS handshake failed.
    Rejected,
    /// The name is unknown, there is no route, the port is closed, or the time ran out.
    Unreachable,
}

impl Frame {
    /// One whole message on a stream. `text` is its XML without the trailing NUL.
    pub fn stream(id: i32, text: impl Into<Vec<u8>>) -> Self {
        Self { channel: Channel::Event, id, error: 0, body: text.into() }
    }
}
