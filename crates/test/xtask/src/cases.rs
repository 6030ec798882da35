//! Upstream's scheduler cases, which are not part of the repository.

use std::path::{Path, PathBuf};

use crate::run::Failure;
use crate::workspace::Workspace;

const VARIABLE: &str = "SYSTOLE_SCHEDULER_CASES";

/// The default location, relative to the checkout. The `testkit` crate uses the same one.
const DEFAULT: &str = "../shared/reference/scheduler";

/// The directory of the cases.
///
/// # Errors
/// When they are missing; the message explains how to provide them.
pub(crate) fn directory(workspace: &Workspace) -> Result<PathBuf, Failure> {
    let named = std::env::var_os(VARIABLE).filter(|path| !path.is_empty());
    let directory = workspace.root.join(named.unwrap_or_else(|| DEFAULT.into()));
    if directory.join("xml").is_dir() {
        return Ok(directory);
    }
    Err(Failure(format!(
        "upstream's scheduler cases are not in {}; set {VARIABLE} to the directory cts/scheduler \
         of Pacemaker's source at the tag Pacemaker-2.1.9",
        directory.display()
    )))
}

/// The names of all cases in the directory, sorted.
pub(crate) fn names(directory: &Path) -> Result<Vec<String>, Failure> {
    let listed = std::fs::read_dir(directory.join("xml"))
        .map_err(|why| Failure(format!("{}: {why}", directory.display())))?;
    let names = listed
        .flatten()
        .filter_map(|entry| entry.file_name().to_str()?.strip_suffix(".xml").map(str::to_owned));
    let mut names: Vec<String> = names.collect();
    names.sort();
    Ok(names)
}
