//! Why a stream failed. The messages leave out the peer, which the caller names.

use std::path::PathBuf;
use std::{fmt, io};

use remote_frame::FrameError;
use sansio::edge::DialError;

/// Why a stream could not be established or has ended.
#[derive(Debug)]
pub enum Error {
    /// GnuTLS cannot be loaded. The text is the dynamic linker's.
    Library(String),
    /// GnuTLS refuses the local settings.
    Settings {
        /// The complete priority string.
        priorities: String,
        /// The reason that GnuTLS gives.
        reason: String,
    },
    /// No key file is usable. Each file is listed with its problem.
    NoKey(Vec<(PathBuf, io::Error)>),
    /// The peer refused the handshake, or was refused.
    Handshake {
        /// The reason that GnuTLS gives.
        reason: String,
        /// The local key's file and size, if the stream uses a key.
        key: Option<(PathBuf, usize)>,
    },
    /// TLS failed on an established stream.
    Record(String),
    /// A message is invalid or too large.
    Frame(FrameError),
    /// The peer closed the stream.
    Closed,
    /// The operation did not complete in time.
    TimedOut,
    /// Name resolution or a system call failed.
    Io(io::Error),
}

impl Error {
    /// Classifies a failure to establish a stream.
    pub fn dial_error(&self) -> DialError {
        match self {
            Self::Library(_) | Self::Settings { .. } | Self::NoKey(_) => DialError::Key,
            Self::Handshake { .. } | Self::Record(_) | Self::Frame(_) => DialError::Rejected,
            Self::Closed | Self::TimedOut | Self::Io(_) => DialError::Unreachable,
        }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const POLICY: &str = "that PCMK_tls_priorities and the system's TLS policy allow";
        match self {
            Self::Library(reason) => {
                write!(f, "cannot load GnuTLS ({reason}); install the package libgnutls30")
            }
            Self::Settings { priorities, reason } => write!(
                f,
                "cannot set up TLS with the priorities '{priorities}' ({reason}); check \
                 PCMK_tls_priorities, PCMK_dh_min_bits, PCMK_dh_max_bits and the system's TLS policy"
            ),
            Self::NoKey(files) => write!(
                f,
                "no usable Pacemaker Remote key ({}); copy the cluster's key to this node and make \
                 it readable by the group haclient",
                crate::key::list_problems(files)
            ),
            Self::Handshake { reason, key: Some((file, size)) } => write!(
                f,
                "the TLS handshake failed ({reason}); check that the key in {} ({size} bytes) is \
                 identical on both nodes, and {POLICY} a common cipher",
                file.display()
            ),
            Self::Handshake { reason, key: None } => write!(
                f,
                "the TLS handshake failed ({reason}); check on both nodes {POLICY} anonymous \
                 Diffie-Hellman"
            ),
            Self::Record(reason) => write!(f, "TLS failed ({reason})"),
            Self::Frame(error) => error.fmt(f),
            Self::Closed => f.write_str("the peer closed the connection"),
            Self::TimedOut => f.write_str("timed out"),
            Self::Io(error) => error.fmt(f),
        }
    }
}

impl std::error::Error for Error {}

impl From<io::Error> for Error {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}

impl From<FrameError> for Error {
    fn from(error: FrameError) -> Self {
        Self::Frame(error)
    }
}
