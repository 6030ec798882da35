//! Reads the files in the daemon's state directory.

use std::io;
use std::path::{Path, PathBuf};

#[derive(Debug, thiserror::Error)]
#[error("cannot read {}: {source}", path.display())]
pub(crate) struct StateFileError {
    path: PathBuf,
    source: io::Error,
}

/// Reads a state file. Returns `None` if it does not exist, as at a node's first start.
pub(crate) fn read(path: &Path) -> Result<Option<Vec<u8>>, StateFileError> {
    match std::fs::read(path) {
        Ok(bytes) => Ok(Some(bytes)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(source) => Err(StateFileError { path: path.to_owned(), source }),
    }
}
