//! The record of what `systole install` has changed. systole(8) describes the format.
//!
//! The record is written before the changes that it lists, so `systole install` and `systole
//! uninstall` can be repeated after an interruption.

use std::collections::BTreeSet;
use std::path::{Component, Path};

use md5::{Digest, Md5};

/// The path of the record, relative to the root.
pub(crate) const PATH: &str = "var/lib/systole/installed";

const HEADER: &str = "systole-install 1";

/// What an installation has changed. All paths are relative to the root.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Record {
    /// The directories that the installation created.
    pub(crate) directories: BTreeSet<String>,
    /// The path and checksum of each installed file. During an upgrade, a path is listed with both
    /// its old and its new checksum.
    pub(crate) files: BTreeSet<(String, String)>,
    /// The existing files, such as Pacemaker's, that were moved aside to make room for Systole's.
    pub(crate) replaced: BTreeSet<String>,
    /// The replaced files that belong to a package, by their path in dpkg's database. Each has a
    /// diversion, so that a package upgrade does not overwrite Systole's file.
    pub(crate) diverted: BTreeSet<String>,
}

impl Record {
    /// # Errors
    /// The number of the first line that is invalid.
    pub(crate) fn parse(text: &str) -> Result<Self, usize> {
        let mut lines = text.lines().zip(1_usize..);
        if lines.next().map(|(line, _)| line) != Some(HEADER) {
            return Err(1);
        }
        let mut record = Self::default();
        lines.try_for_each(|(line, number)| record.add_line(line).ok_or(number))?;
        Ok(record)
    }

    fn add_line(&mut self, line: &str) -> Option<()> {
        let (words, path) = line.split_once(" /")?;
        if !Path::new(path).components().all(|part| matches!(part, Component::Normal(_))) {
            return None;
        }
        let path = path.to_owned();
        match words.split_once(' ').unwrap_or((words, "")) {
            ("directory", "") => self.directories.insert(path),
            ("file", checksum) => self.files.insert((path, checksum.to_owned())),
            ("replaced", "") => self.replaced.insert(path),
            ("diverted", "") => self.diverted.insert(path),
            _ => return None,
        };
        Some(())
    }

    pub(crate) fn text(&self) -> String {
        let section = |word: &str, paths: &BTreeSet<String>| -> String {
            paths.iter().map(|path| format!("{word} /{path}\n")).collect()
        };
        let files = self.files.iter().map(|(path, checksum)| format!("file {checksum} /{path}\n"));
        [
            format!("{HEADER}\n"),
            section("directory", &self.directories),
            files.collect(),
            section("replaced", &self.replaced),
            section("diverted", &self.diverted),
        ]
        .concat()
    }

    pub(crate) fn paths(&self) -> BTreeSet<&str> {
        self.files.iter().map(|(path, _)| path.as_str()).collect()
    }

    /// Whether the file at `path` is one that an installation wrote, and is unchanged.
    pub(crate) fn owns(&self, root: &Path, path: &str) -> bool {
        let file = root.join(path);
        file.symlink_metadata().is_ok_and(|metadata| metadata.is_file())
            && std::fs::read(file)
                .is_ok_and(|bytes| self.files.contains(&(path.to_owned(), checksum(&bytes))))
    }
}

/// The MD5 checksum by which a changed file is detected, as in dpkg. It is no protection against
/// tampering.
pub(crate) fn checksum(bytes: &[u8]) -> String {
    Md5::digest(bytes).iter().map(|byte| format!("{byte:02x}")).collect()
}
