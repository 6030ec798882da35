//! Upstream's scheduler cases, which are not part of the repository.
//!
//! A test that reads them is marked `#[ignore = "needs upstream's scheduler cases"]`.
//! `cargo xtask test` runs it when the cases are present and otherwise reports it as not run.

use std::path::PathBuf;

const VARIABLE: &str = "SYSTOLE_SCHEDULER_CASES";

/// The default location, relative to the checkout.
const DEFAULT: &str = "../shared/reference/scheduler";

/// Pacemaker 2.1.9 has more cases than this; fewer means an incomplete copy.
const AT_LEAST: usize = 700;

/// The directory with the subdirectories `xml`, `exp`, `dot`, `scores` and `summary`.
///
/// # Panics
/// When the cases are missing: a test must not pass without its data.
pub fn scheduler_cases() -> PathBuf {
    let named = std::env::var_os(VARIABLE).filter(|path| !path.is_empty());
    let directory = crate::checkout().join(named.unwrap_or_else(|| DEFAULT.into()));
    assert!(
        directory.join("xml").is_dir(),
        "upstream's scheduler cases are not in {}: set {VARIABLE} (see docs/TESTING.md)",
        directory.display()
    );
    directory
}

/// The input CIB of every case, sorted by name.
///
/// # Panics
/// When the cases are missing or incomplete.
pub fn scheduler_inputs() -> Vec<PathBuf> {
    let directory = scheduler_cases().join("xml");
    let entries = std::fs::read_dir(&directory).expect("a readable directory");
    let mut files: Vec<PathBuf> = entries.map(|entry| entry.expect("an entry").path()).collect();
    files.retain(|path| path.extension().is_some_and(|extension| extension == "xml"));
    files.sort();
    assert!(files.len() > AT_LEAST, "{} has only {} cases", directory.display(), files.len());
    files
}
