//! Writes the commit into linked programs, where `cli_help::release_line` reads it.

use std::fs;
use std::path::Path;

use super::table::{Source, TABLE};
use super::{Commit, RELEASE, within};
use crate::architecture;
use crate::run::{Failure, capture};

/// The label in a program that cargo has built.
const UNKNOWN: &str = "unknown";

/// Replaces the placeholder in a program. A program without `--version` may have none.
pub(super) fn write(program: &Path, commit: &Commit) -> Result<(), Failure> {
    let (placeholder, stamp) = (encode(UNKNOWN), encode(&commit.label()));
    let mut bytes = fs::read(program)?;
    let mut windows = bytes.windows(placeholder.len());
    if let Some(at) = windows.position(|it| it[0] == placeholder[0] && it == placeholder) {
        bytes[at..at + placeholder.len()].copy_from_slice(&stamp);
        fs::write(program, bytes)?;
    }
    Ok(())
}

fn encode(label: &str) -> Vec<u8> {
    format!("systole-commit:{label:<24}").into_bytes()
}

/// Runs every program of a tree in Debian's layout that has a version option.
///
/// # Errors
/// When one does not name this release and commit.
pub(crate) fn check_versions(tree: &Path, commit: Option<&Commit>) -> Result<(), Failure> {
    let label = commit.map_or(UNKNOWN.to_owned(), Commit::label);
    let expected = format!("Release {RELEASE}, commit {label}");
    for entry in TABLE.iter() {
        let Source::Program { package, .. } = entry.source else { continue };
        let option = match package {
            "corosync-tools" | "miniatured" => continue,
            "corosync" => "-v",
            _ => "--version",
        };
        let printed = capture(architecture::command(&within(tree, entry.path)).arg(option))?;
        if printed.lines().next_back() != Some(expected.as_str()) {
            return Err(Failure(format!(
                "`{} {option}` must end with {expected:?}, but printed {printed:?}",
                entry.path
            )));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longest_label_changes_only_the_placeholder() {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(file.path(), "<systole-commit:unknown                 >").unwrap();
        let commit = Commit { id: "ab".repeat(20), timestamp: 0, is_modified: true };
        write(file.path(), &commit).unwrap();
        let stamped = fs::read_to_string(file.path()).unwrap();
        assert_eq!(stamped, "<systole-commit:abababababab-modified   >");
    }
}
