//! A `cib.xml` that a CIB manager keeps: beside it may stand a journal with changes
//! that the file does not have.
//!
//! Whatever reads such a file gets what is in force: the journal is settled first
//! where the manager has ended, and read along where it runs or where the files
//! are somebody else's.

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
/// How long another tool that settles the same files may take.
const PATIENCE: Duration = Duration::from_secs(2);

/// The folder of a file with this role, by whatever name it was given.
fn folder(path: &Path) -> Option<PathBuf> {
    let path = path.canonicalize().ok()?;
    let is_it = path.file_name().is_some_and(|name| name == FILE);
    path.parent().filter(|_| is_it).map(Path::to_path_buf)
}

fn has_journal(folder: &Path) -> bool {
    folder.join(JOURNAL).symlink_metadata().is_ok()
}

/// Whose the journal is, if root settles it: so what is written will be.
fn owner(folder: &Path) -> Option<(u32, u32)> {
    let journal = folder.join(JOURNAL).symlink_metadata().ok()?;
    geteuid().is_root().then(|| (journal.uid(), journal.gid()))
}

/// Settles what stands beside a file. Where that cannot be, the configuration
/// that file and journal come to; else nothing, and the file has everything.
///
/// # Errors
/// Why neither can be.
pub(crate) fn read(path: &Path) -> Result<Option<Document>, String> {
    let Some(folder) = folder(path) else { return Ok(None) };
    if !has_journal(&folder) {
        return Ok(None);
    }
    match settle(&folder, owner(&folder), PATIENCE) {
        Ok(SettleOutcome::NoJournal) => Ok(None),
        Ok(SettleOutcome::Done(said)) => {
            for (_, text) in said.iter().filter(|(level, _)| *level <= Level::Warning) {
                print_error(&format!("{text}\n"));
            }
            Ok(None)
        }
        Ok(SettleOutcome::InUse) => read_current(&folder).map_err(|e| e.to_string()),
        Err(why) => match read_current(&folder) {
            Ok(Some(document)) => Ok(Some(document)),
            _ => Err(why.to_string()),
        },
    }
}

/// Whether a file may be written: not while a manager keeps it, and not before
/// the changes in its journal are in it.
///
/// # Errors
/// Why not, and what to do.
pub(crate) fn may_write(path: &Path, is_live: bool) -> Result<(), String> {
    let Some(folder) = folder(path) else { return Ok(()) };
    if !is_live && !has_journal(&folder) {
        return Ok(());
    }
    match settle(&folder, owner(&folder), Duration::ZERO) {
        Ok(SettleOutcome::InUse) => Err("the file is in use by the running CIB manager; unset \
                                   CIB_file, or stop the cluster on this node first"
            .into()),
        Ok(_) => Ok(()),
        Err(why) => Err(why.to_string()),
    }
}
