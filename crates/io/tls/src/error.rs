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
    /// A file for X.509 authentication is unusable.
    Certificate {
        /// The file.
        file: PathBuf,
        /// What is wrong with it.
        reason: String,
    },
    /// A file with keys for the CIB port is unusable.
    UserKey {
        /// The file.
        file: PathBuf,
        /// What is wrong with it.
        reason: String,
    },
    /// The peer refused the handshake, or was refused.
    Handshake {
        /// The reason that GnuTLS gives.
        reason: String,
        /// What to check, which depends on the kind of authentication.
        advice: String,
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
            Self::Library(_)
            | Self::Settings { .. }
            | Self::NoKey(_)
            | Self::Certificate { .. }
            | Self::UserKey { .. } => DialError::Key,
            Self::Handshake { .. } | Self::Record(_) | Self::Frame(_) => DialError::Rejected,
            Self::Closed | Self::TimedOut | Self::Io(_) => DialError::Unreachable,
        }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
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
            Self::Certificate { file, reason } => write!(
                f,
                "cannot use {} for X.509 authentication ({reason}); check the settings ca_file, \
                 cert_file, key_file and crl_file",
                file.display()
            ),
            Self::UserKey { file, reason } => {
                write!(f, "cannot use the pre-shared keys in {} ({reason})", file.display())
            }
            Self::Handshake { reason, advice } => {
                write!(f, "the TLS handshake failed ({reason}); check {advice}")
            }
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
