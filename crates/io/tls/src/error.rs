//! Why a stream failed. The messages leave out the peer, which the caller names.

use std::io;
use std::path::PathBuf;

use pcmk_types::remote_frame::FrameError;
use sansio::edge::DialError;

/// Why a stream could not be established or has ended.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// GnuTLS cannot be loaded. The text is the dynamic linker's error message.
    #[error("cannot load GnuTLS ({0}); install the package libgnutls30")]
    Library(String),
    /// GnuTLS rejects the local settings. `priorities` is the complete priority string.
    #[error(
        "cannot set up TLS with the priorities '{priorities}' ({reason}); check \
         PCMK_tls_priorities, PCMK_dh_min_bits, PCMK_dh_max_bits and the system's TLS policy"
    )]
    Settings { priorities: String, reason: String },
    /// No key file is usable. Each file is listed with its problem.
    #[error(
        "no usable Pacemaker Remote key ({}); copy the cluster's key to this node and make \
         it readable by the group haclient",
        list_problems(.0)
    )]
    NoKey(Vec<(PathBuf, io::Error)>),
    #[error(
        "cannot use {} for X.509 authentication ({reason}); check the settings ca_file, \
         cert_file, key_file and crl_file",
        .file.display()
    )]
    Certificate { file: PathBuf, reason: String },
    /// A file with keys for the CIB port is unusable.
    #[error("cannot use the pre-shared keys in {} ({reason})", .file.display())]
    UserKey { file: PathBuf, reason: String },
    /// Either end rejected the handshake. `advice` depends on the authentication method.
    #[error("the TLS handshake failed ({reason}); check {advice}")]
    Handshake { reason: String, advice: String },
    /// TLS failed on an established stream. The text is GnuTLS's.
    #[error("TLS failed ({0})")]
    Record(String),
    /// A message is invalid or too large.
    #[error(transparent)]
    Frame(#[from] FrameError),
    #[error("the peer closed the connection")]
    Closed,
    #[error("timed out")]
    TimedOut,
    /// Name resolution or a system call failed.
    #[error(transparent)]
    Io(#[from] io::Error),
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

pub(crate) fn list_problems(files: &[(PathBuf, io::Error)]) -> String {
    let problems = files.iter().map(|(file, error)| format!("{}: {error}", file.display()));
    problems.collect::<Vec<_>>().join(", ")
}
