//! Local IPC connections (libqb). Established TCP streams share [`Conn`] and [`Frame`].

/// The ID of a local IPC connection or a TCP stream. It is not reused while the daemon runs.
///
/// The core numbers the connections that it opens from 1, and the driver numbers accepted ones
/// from 2^32.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Conn(pub u64);

/// The process at the other end of a local connection, as reported by the kernel. The user and
/// group are the effective ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Credentials {
    pub pid: u32,
    pub uid: u32,
    pub gid: u32,
}

/// The three channels of a libqb connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Channel {
    /// From the client to the server.
    Request,
    /// From the server to the client, in the order of the requests.
    Response,
    /// Unsolicited messages from the server to the client.
    Event,
}

/// One message on a connection: its body, and the fields of libqb's header that applications use.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Frame {
    pub channel: Channel,
    /// The message ID. Negative IDs are reserved for libqb.
    pub id: i32,
    /// The error code of a response or event. It is 0 in a request.
    pub error: i32,
    pub body: Vec<u8>,
}

/// A local user or group that may be granted access to a daemon's IPC services.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Principal {
    /// Clients with this user ID.
    User(u32),
    /// Clients with this primary group ID.
    Group(u32),
}
