//! Access to the CIB's files without the CIB manager.
//!
//! A CIB manager that was killed may leave changes in `cib.journal` that `cib.xml` lacks.
//!
//! - [`settle`] applies the journal to `cib.xml` and removes it, as the daemon's next start would.
//!   It must run before another program reads `cib.xml` directly: upstream's daemon, pcs, or a tool
//!   with `CIB_file`.
//! - [`read_current`] returns the configuration without changing any file. It also works while the
//!   daemon is running.

mod blocking_store;
mod error;

use std::path::Path;
use std::time::Duration;

use cib_store::{CibSource, Input, names};
use ha_xml::Document;
use host::files::StateDirectory;
use nix::libc::{ENOENT, EWOULDBLOCK};
use sansio::edge::{FileEntry, FileError, FileStep, FileStepResult, FilesFailed, Level};

use blocking_store::{Access, BlockingStore};
pub use error::CibFilesError;

/// How often [`read_current`] tries to read files that the daemon keeps changing.
const MAX_READ_ATTEMPTS: usize = 20;

/// The result of [`settle`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SettleOutcome {
    /// There is no journal, or no such directory.
    NoJournal,
    /// `cib.xml` is up to date. These are the lines that a starting daemon would have logged.
    Done(Vec<(Level, String)>),
    /// Another process, normally the running daemon, has locked the files. Use [`read_current`].
    InUse,
}

/// Applies the journal in `directory` to `cib.xml`, and removes the journal.
///
/// New files belong to `owner`, a user ID and a group ID, or else to this process's user. If
/// another process has locked the directory, this waits for up to `lock_timeout`.
///
/// # Errors
/// The files cannot be read or written. The journal is then left in place.
pub fn settle(
    directory: &Path,
    owner: Option<(u32, u32)>,
    lock_timeout: Duration,
) -> Result<SettleOutcome, CibFilesError> {
    let mut files = StateDirectory::locked(directory).with_lock_timeout(lock_timeout);
    if let Some((uid, gid)) = owner {
        files = files.owned_by(uid, gid);
    }
    // The first file operation takes the lock, which is held until `files` is dropped.
    let entries = match list_cib_files(&files) {
        Ok(entries) => entries,
        Err(FileError::System(EWOULDBLOCK)) => return Ok(SettleOutcome::InUse),
        Err(FileError::System(ENOENT)) => return Ok(SettleOutcome::NoJournal),
        Err(error) => return Err(CibFilesError::unreadable(directory, error)),
    };
    if !has_journal(&entries) {
        return Ok(SettleOutcome::NoJournal);
    }

    let mut store = BlockingStore::new(directory, &files, Access::ReadWrite)?;
    if store.load()?.source != CibSource::Empty {
        // The store waits for this before it writes. The daemon validates the CIB when it starts.
        store.handle(Input::Validated { valid: true });
    }
    // A clean stop writes all changes to `cib.xml` and removes the journal.
    store.handle(Input::Stop);
    if store.has_stopped() && list_cib_files(&files).is_ok_and(|entries| !has_journal(&entries)) {
        return Ok(SettleOutcome::Done(store.into_log()));
    }
    let errors = store.into_log().into_iter().filter(|(level, _)| *level == Level::Error);
    Err(CibFilesError::NotSettled { logged_errors: errors.map(|(_, text)| text).collect() })
}

/// The CIB that a daemon would start with from the files in `directory`, with an empty status, or
/// `None` if there is no usable one. This changes no file and takes no lock.
///
/// # Errors
/// The files cannot be read, or they keep changing.
pub fn read_current(directory: &Path) -> Result<Option<Document>, CibFilesError> {
    // Each pass opens the directory again, in case it has been replaced.
    let list = || {
        list_cib_files(&StateDirectory::shared(directory))
            .map_err(|error| CibFilesError::unreadable(directory, error))
    };
    for _ in 0..MAX_READ_ATTEMPTS {
        let before = list()?;
        let files = StateDirectory::shared(directory);
        let loaded = BlockingStore::new(directory, &files, Access::ReadOnly)?.load();
        // If the daemon has replaced a file meanwhile, the files that were read may not belong
        // together. Neither a result nor an error can then be trusted.
        if list()? == before {
            let loaded = loaded?;
            return Ok((loaded.source != CibSource::Empty).then_some(loaded.cib));
        }
    }
    Err(CibFilesError::KeepsChanging { directory: directory.to_owned() })
}

fn list_cib_files(files: &StateDirectory) -> Result<Vec<FileEntry>, FileError> {
    let results = files
        .execute(&[FileStep::List { prefix: "cib".into() }])
        .map_err(|failed: FilesFailed| failed.error)?;
    let listings = results.into_iter().filter_map(|result| match result {
        FileStepResult::Listed(entries) => Some(entries),
        FileStepResult::Content(_) => None,
    });
    Ok(listings.flatten().collect())
}

fn has_journal(entries: &[FileEntry]) -> bool {
    entries.iter().any(|entry| entry.name == names::JOURNAL)
}
