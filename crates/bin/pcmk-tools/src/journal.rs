//! Access to the CIB manager's own `cib.xml`, whose latest changes may be only in `cib.journal`.
//!
//! A tool that reads this file must see the current configuration. If the CIB manager has exited,
//! the tool settles the journal: it writes the journal's changes into `cib.xml`. If the CIB manager
//! is running, or the tool may not write the files, it applies the journal in memory.

use std::error::Error;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ha_xml::Document;
use nix::unistd::geteuid;
use pcmk_client::cib_files::{SettleOutcome, read_current, settle};
use sansio::edge::Level;

use crate::print::print_error;

const FILE: &str = "cib.xml";
const JOURNAL: &str = "cib.journal";
/// How long to wait for another tool that is settling the same files.
const LOCK_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Debug, thiserror::Error)]
pub(crate) enum JournalError {
    /// The journal's changes could not be written into `cib.xml`.
    #[error(transparent)]
    Settle(Box<dyn Error + Send + Sync>),
    /// The files of a running CIB manager could not be read.
    #[error(transparent)]
    Read(Box<dyn Error + Send + Sync>),
    #[error(
        "the file is in use by the running CIB manager; unset CIB_file, or stop the cluster on \
         this node first"
    )]
    InUse,
}

/// Prepares a file for reading. Returns `None` if the file itself is up to date, possibly because
/// its journal has just been settled. Otherwise returns the CIB with the journal applied.
pub(crate) fn read(path: &Path) -> Result<Option<Document>, JournalError> {
    let Some(directory) = cib_directory(path) else { return Ok(None) };
    if !has_journal(&directory) {
        return Ok(None);
    }
    match settle(&directory, owner(&directory), LOCK_TIMEOUT) {
        Ok(SettleOutcome::NoJournal) => Ok(None),
        Ok(SettleOutcome::Done(log)) => {
            for (_, text) in log.iter().filter(|(level, _)| *level <= Level::Warning) {
                print_error(&format!("{text}\n"));
            }
            Ok(None)
        }
        Ok(SettleOutcome::InUse) => {
            read_current(&directory).map_err(|error| JournalError::Read(error.into()))
        }
        Err(error) => match read_current(&directory) {
            Ok(Some(document)) => Ok(Some(document)),
            _ => Err(JournalError::Settle(error.into())),
        },
    }
}

/// Prepares a file for being overwritten, by settling its journal. The cluster's own file is
/// checked for a running CIB manager even if it has no journal.
///
/// # Errors
/// A CIB manager is using the file, or the journal cannot be settled.
pub(crate) fn prepare_write(path: &Path, is_cluster_file: bool) -> Result<(), JournalError> {
    let Some(directory) = cib_directory(path) else { return Ok(()) };
    if !is_cluster_file && !has_journal(&directory) {
        return Ok(());
    }
    match settle(&directory, owner(&directory), Duration::ZERO) {
        Ok(SettleOutcome::InUse) => Err(JournalError::InUse),
        Ok(_) => Ok(()),
        Err(error) => Err(JournalError::Settle(error.into())),
    }
}

/// The file's directory, if the file is called `cib.xml` after symbolic links are resolved.
fn cib_directory(path: &Path) -> Option<PathBuf> {
    let path = path.canonicalize().ok()?;
    let is_cib = path.file_name().is_some_and(|name| name == FILE);
    path.parent().filter(|_| is_cib).map(Path::to_path_buf)
}

fn has_journal(directory: &Path) -> bool {
    directory.join(JOURNAL).symlink_metadata().is_ok()
}

/// The user and group for the files that settling creates. Root gives them to the journal's owner,
/// so that the CIB manager can still use them.
fn owner(directory: &Path) -> Option<(u32, u32)> {
    let journal = directory.join(JOURNAL).symlink_metadata().ok()?;
    geteuid().is_root().then(|| (journal.uid(), journal.gid()))
}
