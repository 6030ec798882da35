//! The commit of the source, from git or from the record in a source archive.

use std::fs;
use std::path::Path;

use super::{paths, within};
use crate::run::{Failure, capture};
use crate::workspace::Workspace;

/// The number of the release.
pub(crate) const RELEASE: &str = env!("CARGO_PKG_VERSION");

/// The file of a source archive that has the commit's ID and time.
const RECORD: &str = "SOURCE-COMMIT";

/// The file of a source archive that has the checksums of the repository's files.
const CHECKSUMS: &str = "SOURCE-SHA256SUMS";

/// git's own abbreviation depends on the clone, so it would not be reproducible.
const SHORT_ID_DIGITS: usize = 12;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Commit {
    pub(crate) id: String,
    /// In seconds since 1970.
    pub(crate) timestamp: u64,
    /// Whether a file of the commit has been changed or deleted. Untracked files do not count.
    pub(crate) is_modified: bool,
}

impl Commit {
    /// The commit of a workspace, or `None` if neither a record nor git can identify it.
    pub(crate) fn of(workspace: &Workspace) -> Option<Self> {
        // The record comes first, because packagers import archives into their own repositories.
        if let Ok(record) = fs::read_to_string(workspace.root.join(RECORD)) {
            let mut check = workspace.program(Path::new("sha256sum"));
            let status = check.args(["--check", "--status", CHECKSUMS]).status().ok()?;
            return Self::parse(&record, !status.success());
        }
        // git would otherwise report the commit of an enclosing repository.
        if !workspace.root.join(".git").exists() {
            return None;
        }
        let git = |args: &[&str]| capture(workspace.program(Path::new("git")).args(args)).ok();
        let head = git(&["log", "-1", "--no-show-signature", "--format=%H %ct"])?;
        // `cargo xtask qualify` records results between the builds of one commit.
        let changes = git(&[
            "--no-optional-locks",
            "status",
            "--porcelain",
            "-uno",
            ":!tests/qualification",
        ])?;
        Self::parse(&head, !changes.is_empty())
    }

    fn parse(line: &str, is_modified: bool) -> Option<Self> {
        let (id, timestamp) = line.trim().split_once(' ')?;
        let timestamp = timestamp.parse().ok()?;
        let is_id = id.len() >= SHORT_ID_DIGITS && id.bytes().all(|it| it.is_ascii_hexdigit());
        is_id.then(|| Self { id: id.to_owned(), timestamp, is_modified })
    }

    pub(crate) fn short_id(&self) -> &str {
        &self.id[..SHORT_ID_DIGITS]
    }

    /// The commit as `--version` prints it.
    pub(crate) fn label(&self) -> String {
        format!("{}{}", self.short_id(), if self.is_modified { "-modified" } else { "" })
    }

    /// Records this commit in an export of its files, where [`Commit::of`] finds it without git.
    ///
    /// # Errors
    /// When a file cannot be read or written.
    pub(crate) fn record_in(&self, export: &Workspace) -> Result<(), Failure> {
        let root = &export.root;
        let files = paths(root).into_iter().filter(|path| within(root, path).is_file());
        let mut sum = export.program(Path::new("sha256sum"));
        let checksums = capture(sum.args(files.map(|path| format!(".{path}"))))?;
        fs::write(root.join(CHECKSUMS), checksums)?;
        Ok(fs::write(root.join(RECORD), format!("{} {}\n", self.id, self.timestamp))?)
    }
}

#[cfg(test)]
mod tests {
    use tempfile::TempDir;

    use super::*;

    /// A repository with one commit of the file `inner/file`.
    fn repository() -> (TempDir, Workspace) {
        let directory = TempDir::new().unwrap();
        let workspace = Workspace::at(directory.path());
        let script = "mkdir inner && echo a > inner/file && git init -q && git add . && \
                      git -c user.name=test -c user.email=test@example.org commit -qm test";
        let mut shell = workspace.program(Path::new("sh"));
        capture(shell.args(["-c", script]).env("GIT_CONFIG_GLOBAL", "/dev/null")).unwrap();
        (directory, workspace)
    }

    #[test]
    fn only_tracked_files_make_a_checkout_modified() {
        let (_directory, workspace) = repository();
        // `cargo install --git` adds this file to its checkout.
        fs::write(workspace.root.join(".cargo-ok"), "").unwrap();
        let clean = Commit::of(&workspace).unwrap();
        assert_eq!(clean.label(), clean.short_id());
        fs::write(workspace.root.join("inner/file"), "edited").unwrap();
        assert_eq!(Commit::of(&workspace), Some(Commit { is_modified: true, ..clean }));
    }

    #[test]
    fn an_export_has_the_recorded_commit_and_not_that_of_an_enclosing_repository() {
        let (_directory, outer) = repository();
        let export = Workspace::at(outer.root.join("inner"));
        assert_eq!(Commit::of(&export), None);
        let commit = Commit { id: "ab".repeat(20), timestamp: 7, is_modified: false };
        commit.record_in(&export).unwrap();
        assert_eq!(Commit::of(&export), Some(commit));
        fs::write(export.root.join("file"), "edited").unwrap();
        assert_eq!(Commit::of(&export).unwrap().label(), "abababababab-modified");
    }

    #[test]
    fn a_damaged_record_names_no_commit() {
        for line in ["", "abc 7", "abababababab", "abababababab soon", "not-hexadecimal 7"] {
            assert_eq!(Commit::parse(line, false), None, "{line}");
        }
    }
}
