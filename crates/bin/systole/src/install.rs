//! `systole install`

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use crate::error::{Error, PathContext};
use crate::payload::Entry;
use crate::record::Record;
use crate::root::{REPLACED, Root};
use crate::tree::Kind;
use crate::{system, uninstall};

/// A foreign file that is in the way.
struct Conflict {
    path: String,
    /// The file's dpkg package and the path under which dpkg knows it, from [`Root::dpkg_owner`].
    owner: Option<(String, String)>,
}

/// Installs or upgrades. With `force`, foreign files are moved aside.
pub(crate) fn run(root: &Root, entries: &[Entry], force: bool) -> Result<(), Error> {
    let (directories, files): (Vec<_>, Vec<_>) =
        entries.iter().partition(|entry| entry.kind == Kind::Directory);
    directories.iter().try_for_each(|directory| root.check_inside(&directory.path))?;
    let previous = root.read_record()?.unwrap_or_default();
    let is_free = |entry: &&Entry| !root.has(&entry.path) || previous.owns(&root.path, &entry.path);
    let (free, taken): (Vec<_>, Vec<_>) = files.into_iter().partition(is_free);
    let replacing = taken.into_iter().filter(|entry| !entry.is_fallback());
    let conflicts = conflicts(root, &free, replacing.clone());
    if !conflicts.is_empty() && !force {
        return Err(Error::Conflicts(conflicts.iter().map(Conflict::describe).collect()));
    }
    // The daemons may keep running during an upgrade, which replaces only Systole's own files and
    // restarts nothing.
    if root.is_live() && (previous.files.is_empty() || !conflicts.is_empty()) {
        system::require_stopped()?;
    }

    let wanted: BTreeSet<_> = free.iter().copied().chain(replacing).map(identity).collect();
    let mut record = previous.clone();
    let for_replaced = Path::new(REPLACED).ancestors().filter_map(Path::to_str);
    let needed = directories.iter().map(|entry| entry.path.as_str());
    let needed = needed.chain(for_replaced.filter(|_| !conflicts.is_empty()));
    record.directories.extend(needed.filter(|path| !root.has(path)).map(str::to_owned));
    record.files.extend(wanted.iter().cloned());
    for conflict in &conflicts {
        record.replaced.insert(conflict.path.clone());
        record.diverted.extend(conflict.owner.iter().map(|(_, name)| name.clone()));
    }
    root.write_record(&record)?;

    record.diverted.iter().try_for_each(|name| root.divert("--add", name))?;
    conflicts.iter().try_for_each(|conflict| move_aside(root, &previous, &conflict.path))?;
    for entry in entries {
        if entry.kind == Kind::Directory || wanted.contains(&identity(entry)) {
            place(root, entry, entries)?;
        }
    }
    // An earlier build may have files that this one lacks.
    let current: BTreeSet<&str> = entries.iter().map(|entry| entry.path.as_str()).collect();
    uninstall::remove_files(root, &previous, &(&previous.paths() - &current))?;
    root.sync("usr")?;
    record.files = wanted;
    root.write_record(&record)?;

    if root.is_live() {
        system::create_user_and_directories()?;
        system::reload_units()?;
    }
    println!("Installed Systole {} in {}.", env!("CARGO_PKG_VERSION"), root.path.display());
    if !conflicts.is_empty() {
        println!("Moved {} files to {}.", conflicts.len(), root.path.join(REPLACED).display());
    }
    Ok(())
}

fn identity(entry: &Entry) -> (String, String) {
    (entry.path.clone(), entry.checksum.clone())
}

fn conflicts<'a>(
    root: &Root,
    free: &[&'a Entry],
    replacing: impl Iterator<Item = &'a Entry> + Clone,
) -> Vec<Conflict> {
    // man would show a distribution's compressed page instead of Systole's.
    let all = free.iter().copied().chain(replacing.clone());
    let pages = all.filter(|entry| entry.path.starts_with("usr/share/man/"));
    let pages = pages.map(|entry| format!("{}.gz", entry.path)).filter(|page| root.has(page));
    let paths = replacing.map(|entry| entry.path.clone()).chain(pages);
    paths.map(|path| Conflict { owner: root.dpkg_owner(&path), path }).collect()
}

impl Conflict {
    fn describe(&self) -> String {
        match &self.owner {
            Some((package, _)) => format!("/{} (package {package})", self.path),
            None => format!("/{}", self.path),
        }
    }
}

fn move_aside(root: &Root, previous: &Record, path: &str) -> Result<(), Error> {
    let backup = format!("{REPLACED}/{path}");
    // A file of Systole's that was edited must not overwrite the original that it replaced.
    let is_edited = previous.paths().contains(path) && root.has(&backup);
    root.rename(path, &if is_edited { format!("{backup}.edited") } else { backup })
}

fn place(root: &Root, entry: &Entry, entries: &[Entry]) -> Result<(), Error> {
    match entry.kind {
        Kind::Directory => {
            let directory = root.path.join(&entry.path);
            fs::create_dir_all(&directory).at(&directory)
        }
        Kind::File => root.write(&entry.path, &entry.bytes, entry.mode),
        Kind::Link(first) => root.link(&entry.path, &entries[first].path),
    }
}
