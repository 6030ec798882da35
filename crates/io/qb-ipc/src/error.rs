//! The errors of a client.

use std::io;

/// Why a client's call failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The server answered the connection request with this error number.
    #[error("the server refused: {}", io::Error::from_raw_os_error(*.0))]
    Refused(i32),
    /// The server's credentials are not those that the client requires.
    #[error("the server is not trusted: {0}")]
    NotAuthentic(String),
    /// The connection has closed, or no server is listening.
    #[error("disconnected: {0}")]
    Disconnected(String),
    /// The server exited or closed the socket before it answered the connection request.
    #[error("the server reset the connection before it replied")]
    Reset,
    /// Flow control is on, or the channel is full. The call may be retried.
    #[error("the server is not accepting requests at the moment")]
    Again,
    #[error("timed out")]
    TimedOut,
    /// Both lengths are in bytes, and include the header.
    #[error("a message of {len} bytes exceeds the limit of {max} bytes")]
    TooLong { len: usize, max: usize },
    #[error("protocol error from the server: {0}")]
    Malformed(String),
    #[error("{0}")]
    Io(io::Error),
}

impl Error {
    /// The `errno` that libqb's client library reports in this case.
    pub fn errno(&self) -> i32 {
        match self {
            Self::Refused(errno) => *errno,
            Self::NotAuthentic(_) => libc::EACCES,
            Self::Disconnected(_) => libc::ENOTCONN,
            Self::Reset => libc::ECONNRESET,
            Self::Again => libc::EAGAIN,
            Self::TimedOut => libc::ETIMEDOUT,
            Self::TooLong { .. } => libc::EMSGSIZE,
            Self::Malformed(_) => libc::EBADMSG,
            Self::Io(e) => e.raw_os_error().unwrap_or(libc::EIO),
        }
    }

    /// Whether the connection is unusable after this error.
    pub fn is_fatal(&self) -> bool {
        !matches!(self, Self::Again | Self::TimedOut | Self::TooLong { .. })
    }
}

impl From<io::Error> for Error {
    fn from(e: io::Error) -> Self {
        match e.raw_os_error() {
            Some(libc::EAGAIN | libc::ENOBUFS) => Self::Again,
            Some(libc::ECONNREFUSED | libc::ENOENT) => {
                Self::Disconnected("the daemon is not running".into())
            }
            Some(libc::ECONNRESET | libc::EPIPE | libc::ENOTCONN) => {
                Self::Disconnected(e.to_string())
            }
            _ => Self::Io(e),
        }
    }
}

impl From<nix::Error> for Error {
    fn from(e: nix::Error) -> Self {
        io::Error::from(e).into()
    }
}

impl From<sansio::wire::Malformed> for Error {
    fn from(e: sansio::wire::Malformed) -> Self {
        Self::Malformed(e.to_string())
    }
}
