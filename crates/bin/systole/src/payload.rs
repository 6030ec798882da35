//! The files to install: those embedded by the build script, or those of a directory.

use std::borrow::Cow;
use std::fs;
use std::path::Path;

use crate::error::{Error, PathContext};
use crate::record::checksum;
use crate::tree::{self, Kind};

const EMBEDDED: &[(&str, u32, Kind, &[u8])] = include!(concat!(env!("OUT_DIR"), "/embedded.rs"));

/// A file or directory to install.
pub(crate) struct Entry {
    /// Relative to the root.
    pub(crate) path: String,
    pub(crate) mode: u32,
    pub(crate) kind: Kind,
    /// Empty unless the kind is [`Kind::File`].
    pub(crate) bytes: Cow<'static, [u8]>,
    /// For a link, the checksum of the file that it names.
    pub(crate) checksum: String,
}

impl Entry {
    /// Whether an existing file of this name is kept: the administrator's configuration, or one
    /// of upstream's stylesheets, which convert more than Systole's.
    pub(crate) fn is_fallback(&self) -> bool {
        self.path.starts_with("etc/") || self.path.ends_with(".xsl")
    }
}

/// The entries of `directory`, or the embedded ones.
pub(crate) fn load(directory: Option<&Path>) -> Result<Vec<Entry>, Error> {
    let mut entries: Vec<Entry> = Vec::new();
    let mut add = |path: String, mode: u32, kind: Kind, bytes: Cow<'static, [u8]>| {
        let checksum = match kind {
            Kind::Link(first) => entries[first].checksum.clone(),
            Kind::Directory | Kind::File => checksum(&bytes),
        };
        let path = path.replace("/systole/upgrade-", "/pacemaker/upgrade-");
        entries.push(Entry { path, mode, kind, bytes, checksum });
    };
    match directory {
        None if EMBEDDED.is_empty() => return Err(Error::NothingEmbedded),
        None => {
            for (path, mode, kind, bytes) in EMBEDDED {
                add((*path).to_owned(), *mode, *kind, Cow::Borrowed(bytes));
            }
        }
        Some(tree) if !tree.join("usr/sbin/pacemakerd").is_file() => {
            return Err(Error::NotATree(tree.to_owned()));
        }
        Some(tree) => {
            for (path, mode, kind) in tree::scan(tree).at(tree)? {
                let file = tree.join(&path);
                let bytes =
                    if kind == Kind::File { fs::read(&file).at(&file)? } else { Vec::new() };
                add(path, mode, kind, Cow::Owned(bytes));
            }
        }
    }
    Ok(entries)
}
