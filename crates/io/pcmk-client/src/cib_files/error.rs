//! Why the CIB's files cannot be read or settled.

use std::io;
use std::path::{Path, PathBuf};

use sansio::edge::FileError;

/// An error of [`settle`](super::settle) or [`read_current`](super::read_current). The messages
/// are for the administrator.
#[derive(Debug, thiserror::Error)]
pub enum CibFilesError {
    #[error("cannot read {}: {error}", directory.display())]
    Unreadable { directory: PathBuf, error: io::Error },
    #[error("cannot read {}: a file changed while it was being read", directory.display())]
    ChangedWhileRead { directory: PathBuf },
    /// The files changed during each attempt to read them.
    #[error("the files in {} change faster than they can be read", directory.display())]
    KeepsChanging { directory: PathBuf },
    #[error("cannot read /dev/urandom: {0}")]
    NoRandomness(io::Error),
    /// The store rejected the files with this log message. A daemon would not start on them.
    #[error("{reason}")]
    Rejected { reason: String },
    /// The store neither loaded nor rejected the files.
    #[error("cannot load the CIB files")]
    NotLoaded,
    /// The store could not write `cib.xml` or remove the journal.
    #[error("{}", logged_errors.join("; "))]
    NotSettled { logged_errors: Vec<String> },
}

impl CibFilesError {
    pub(super) fn unreadable(directory: &Path, error: FileError) -> Self {
        let directory = directory.to_owned();
        match error {
            FileError::System(errno) => {
                Self::Unreadable { directory, error: io::Error::from_raw_os_error(errno) }
            }
            FileError::Changed => Self::ChangedWhileRead { directory },
        }
    }
}
