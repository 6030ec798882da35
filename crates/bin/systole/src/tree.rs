//! Lists a tree from `cargo xtask dist`. The build script uses this file too.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::{fs, io};

/// The type of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Directory,
    File,
    /// A hard link to the entry with this index.
    Link(usize),
}

/// The relative path, mode and type of each entry. A directory precedes its contents.
pub(crate) fn scan(tree: &Path) -> io::Result<Vec<(String, u32, Kind)>> {
    let (mut entries, mut inodes) = (Vec::new(), BTreeMap::new());
    let mut pending = vec![String::new()];
    while let Some(directory) = pending.pop() {
        let mut children = fs::read_dir(tree.join(&directory))?.collect::<io::Result<Vec<_>>>()?;
        children.sort_by_key(fs::DirEntry::file_name);
        for child in children {
            let path = format!("{directory}{}", child.file_name().to_string_lossy());
            let metadata = child.metadata()?;
            let kind = if path.contains('\n') || !(metadata.is_dir() || metadata.is_file()) {
                return Err(io::Error::other(format!("{path:?} is not a file of Systole")));
            } else if metadata.is_dir() {
                pending.push(format!("{path}/"));
                Kind::Directory
            } else {
                let first = *inodes.entry(metadata.ino()).or_insert(entries.len());
                if first == entries.len() { Kind::File } else { Kind::Link(first) }
            };
            entries.push((path, metadata.mode() & 0o777, kind));
        }
    }
    Ok(entries)
}
