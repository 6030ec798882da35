//! `systole uninstall`

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use crate::error::Error;
use crate::record::{self, Record};
use crate::root::{REPLACED, Root};
use crate::system;

const CIB_DIRECTORY: &str = "var/lib/pacemaker/cib";

/// Removes what `systole install` wrote, and restores what it replaced.
pub(crate) fn run(root: &Root) -> Result<(), Error> {
    let record = root.read_record()?;
    let record = record.ok_or_else(|| Error::NotInstalled(root.path.join(record::PATH)))?;
    if root.is_live() {
        system::require_stopped()?;
    }
    settle_cib(root, &record)?;
    remove_files(root, &record, &record.paths())?;
    record.replaced.iter().try_for_each(|path| restore(root, path))?;
    record.diverted.iter().try_for_each(|name| root.divert("--remove", name))?;
    root.sync("usr")?;
    root.remove(record::PATH)?;
    remove_empty_directories(root, &record);
    if root.is_live() {
        system::reload_units()?;
    }
    println!("Removed Systole from {}.", root.path.display());
    Ok(())
}

/// Removes those of `paths` that are unchanged since their installation.
pub(crate) fn remove_files(
    root: &Root,
    record: &Record,
    paths: &BTreeSet<&str>,
) -> Result<(), Error> {
    for path in paths {
        if record.owns(&root.path, path) {
            root.remove(path)?;
        } else if root.has(path) && !record.replaced.contains(*path) {
            println!("Kept {}, which has changed.", root.path.join(path).display());
        }
    }
    Ok(())
}

/// Has pacemaker-based merge the CIB's journal into cib.xml. Upstream's CIB manager reads only
/// cib.xml, so it would lose the changes that are in the journal.
fn settle_cib(root: &Root, record: &Record) -> Result<(), Error> {
    let is_based =
        |path: &&str| path.ends_with("/pacemaker-based") && record.owns(&root.path, path);
    match record.paths().into_iter().find(is_based) {
        Some(based) if root.has(&format!("{CIB_DIRECTORY}/cib.journal")) => {
            let directory = root.path.join(CIB_DIRECTORY);
            let argument = format!("--settle={}", directory.display());
            system::run(Command::new(root.path.join(based)).arg(argument))
        }
        _ => Ok(()),
    }
}

fn restore(root: &Root, path: &str) -> Result<(), Error> {
    let backup = format!("{REPLACED}/{path}");
    // The original's package may have been removed in the meantime.
    if !root.has(&backup) {
        return Ok(());
    }
    if root.has(path) {
        let edited = format!("{backup}.edited");
        root.rename(path, &edited)?;
        println!("Moved /{path}, which has changed, to {}.", root.path.join(edited).display());
    }
    root.rename(&backup, path)
}

fn remove_empty_directories(root: &Root, record: &Record) {
    let kept = record.replaced.iter().map(|path| Path::new(REPLACED).join(path));
    let kept: Vec<_> = kept.chain([record::PATH.into()]).collect();
    let own = kept.iter().flat_map(|path| path.ancestors().skip(1));
    let own = own.filter(|path| path.iter().any(|part| part == "systole"));
    let directories: BTreeSet<&Path> =
        own.chain(record.directories.iter().map(Path::new)).collect();
    for directory in directories.iter().rev() {
        // A directory that still holds configuration or state stays.
        let _ = fs::remove_dir(root.path.join(directory));
    }
}
