//! A simulated directory that executes `FileStep`s and lists the states that a power loss can
//! leave.
//!
//! The model assumes the worst behaviour that a file system may have:
//! - Data is durable only after a sync. Before that, a power loss leaves none, all or the first
//!   half of it, or an older file's data from the same blocks.
//! - A failed sync discards the dirty data, and the next sync succeeds without writing it.
//! - Any subset of the entry changes since the last directory sync may persist. Each rename is
//!   atomic.

use std::collections::{BTreeMap, BTreeSet};

use sansio::edge::{FileEntry, FileError, FileStep, FileStepResult, Fingerprint};

const ENOENT: i32 = 2;
const EIO: i32 = 5;
const EEXIST: i32 = 17;
const EFBIG: i32 = 27;
const ENOSPC: i32 = 28;

/// With more pending entry changes than this, only some of their subsets are tried.
const MAX_EXHAUSTIVE_CHANGES: usize = 7;

/// A file, which may have several directory entries.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Inode {
    /// The data that a read returns.
    content: Vec<u8>,
    /// The data that is certain to survive a power loss.
    durable: Vec<u8>,
    /// The offset from which `content` has been written but not synced.
    dirty: Option<usize>,
    /// The data that an older file left on this file's blocks.
    stale_blocks: Vec<u8>,
    ctime_ns: i64,
}

/// A change of the directory's entries. The numbers are inode indices.
#[derive(Clone, Debug, PartialEq, Eq)]
enum EntryChange {
    Set(String, usize),
    Unset(String),
    Rename(String, String, usize),
}

/// The I/O errors that a [`SimDirectory`] injects.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DiskFaults {
    /// Each write stores half of its data and fails with `ENOSPC`.
    pub full: bool,
    /// The next file sync fails with `EIO` and discards the dirty data.
    pub fail_sync: bool,
    /// The next change of a directory entry fails with `EIO`.
    pub fail_name: bool,
}

/// An in-memory directory that tracks which of its entries and data are durable.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SimDirectory {
    inodes: Vec<Inode>,
    names: BTreeMap<String, usize>,
    /// The entries as of the last directory sync.
    durable: BTreeMap<String, usize>,
    /// The entry changes since then.
    pending: Vec<EntryChange>,
    /// For each name, the data of its last deleted file. A new file of that name reuses the blocks.
    freed_blocks: BTreeMap<String, Vec<u8>>,
    now_ns: i64,
    pub faults: DiskFaults,
}

/// A callback for each intermediate state in which the power could fail.
pub type Watch<'a> = &'a mut dyn FnMut(&SimDirectory);

impl SimDirectory {
    pub fn new() -> Self {
        Self::default()
    }

    /// The name and content of each file.
    pub fn files(&self) -> impl Iterator<Item = (&str, &[u8])> {
        self.names
            .iter()
            .map(|(name, inode)| (name.as_str(), self.inodes[*inode].content.as_slice()))
    }

    pub fn content(&self, name: &str) -> Option<&[u8]> {
        Some(&self.inodes[*self.names.get(name)?].content)
    }

    /// Creates or replaces a file durably, as an administrator would.
    pub fn put(&mut self, name: &str, bytes: &[u8]) {
        let inode = self.new_inode(name);
        self.inodes[inode].content = bytes.to_vec();
        self.inodes[inode].durable = bytes.to_vec();
        self.names.insert(name.into(), inode);
        self.durable.insert(name.into(), inode);
    }

    /// Removes a file durably.
    pub fn take(&mut self, name: &str) {
        self.names.remove(name);
        self.durable.remove(name);
    }

    /// Executes a step, and calls `watch` after each of its parts.
    ///
    /// # Errors
    /// Those that the `FileStep` documents, and the injected faults.
    pub fn perform(
        &mut self,
        step: &FileStep,
        watch: Watch<'_>,
    ) -> Result<Option<FileStepResult>, FileError> {
        match step {
            FileStep::List { prefix } => return Ok(Some(self.list(prefix))),
            FileStep::Read { name, max } => return self.read(name, *max).map(Some),
            FileStep::Expect { name, any_of: expected } => self.expect(name, expected)?,
            FileStep::Create { name, bytes, .. } => self.create(name, bytes, watch)?,
            FileStep::Append { name, at, bytes } => self.append(name, *at, bytes, watch)?,
            FileStep::Link { from, to } => {
                let inode = self.lookup(from)?;
                if self.names.contains_key(to) {
                    return Err(FileError::System(EEXIST));
                }
                self.change_entry(EntryChange::Set(to.clone(), inode))?;
            }
            FileStep::Rename { from, to } => {
                let inode = self.lookup(from)?;
                self.change_entry(EntryChange::Rename(from.clone(), to.clone(), inode))?;
            }
            FileStep::Remove { name } => {
                if self.names.contains_key(name) {
                    self.change_entry(EntryChange::Unset(name.clone()))?;
                }
            }
            FileStep::SyncDirectory => {
                self.durable = self.names.clone();
                self.pending.clear();
            }
        }
        watch(self);
        Ok(None)
    }

    fn list(&self, prefix: &str) -> FileStepResult {
        let listing = |(name, inode): (&String, &usize)| {
            let inode = &self.inodes[*inode];
            let len = inode.content.len() as u64;
            FileEntry { name: name.clone(), len, ctime_ns: inode.ctime_ns, usable: true }
        };
        let found = self.names.iter().filter(|(name, _)| name.starts_with(prefix));
        FileStepResult::Listed(found.map(listing).collect())
    }

    fn read(&self, name: &str, max: u64) -> Result<FileStepResult, FileError> {
        let content = self.content(name).map(<[u8]>::to_vec);
        if content.as_ref().is_some_and(|content| content.len() as u64 > max) {
            return Err(FileError::System(EFBIG));
        }
        Ok(FileStepResult::Content(content))
    }

    fn expect(&self, name: &str, expected: &[Fingerprint]) -> Result<(), FileError> {
        match self.content(name) {
            Some(content) if !expected.contains(&Fingerprint::of(content)) => {
                Err(FileError::Changed)
            }
            _ => Ok(()),
        }
    }

    fn lookup(&self, name: &str) -> Result<usize, FileError> {
        self.names.get(name).copied().ok_or(FileError::System(ENOENT))
    }

    fn new_inode(&mut self, name: &str) -> usize {
        self.now_ns += 1;
        let stale_blocks = self.freed_blocks.get(name).cloned().unwrap_or_default();
        self.inodes.push(Inode { stale_blocks, ctime_ns: self.now_ns, ..Inode::default() });
        self.inodes.len() - 1
    }

    fn create(&mut self, name: &str, bytes: &[u8], watch: Watch<'_>) -> Result<(), FileError> {
        if self.names.contains_key(name) {
            self.change_entry(EntryChange::Unset(name.into()))?;
            watch(self);
        }
        let inode = self.new_inode(name);
        self.change_entry(EntryChange::Set(name.into(), inode))?;
        watch(self);
        self.write(inode, 0, bytes, watch)
    }

    fn append(
        &mut self,
        name: &str,
        at: u64,
        bytes: &[u8],
        watch: Watch<'_>,
    ) -> Result<(), FileError> {
        let inode = self.lookup(name)?;
        let at = usize::try_from(at).unwrap_or(usize::MAX);
        if at > self.inodes[inode].content.len() {
            return Err(FileError::Changed);
        }
        self.write(inode, at, bytes, watch)
    }

    fn write(
        &mut self,
        inode: usize,
        at: usize,
        bytes: &[u8],
        watch: Watch<'_>,
    ) -> Result<(), FileError> {
        let fitting = if self.faults.full { bytes.len() / 2 } else { bytes.len() };
        self.now_ns += 1;
        let file = &mut self.inodes[inode];
        file.ctime_ns = self.now_ns;
        file.content.truncate(at);
        file.durable.truncate(at);
        file.content.extend_from_slice(&bytes[..fitting]);
        file.dirty = Some(at);
        watch(self);
        if fitting < bytes.len() {
            return Err(FileError::System(ENOSPC));
        }
        let fails = std::mem::take(&mut self.faults.fail_sync);
        let file = &mut self.inodes[inode];
        file.dirty = None;
        if fails {
            return Err(FileError::System(EIO));
        }
        // This sync does not restore data that a failed sync discarded, which leaves a hole of
        // zeros.
        if at <= file.durable.len() {
            file.durable.extend_from_slice(bytes);
        } else {
            let hole = at - file.durable.len();
            file.durable.extend(std::iter::repeat_n(0, hole).chain(bytes.iter().copied()));
        }
        Ok(())
    }

    fn change_entry(&mut self, op: EntryChange) -> Result<(), FileError> {
        if std::mem::take(&mut self.faults.fail_name) {
            return Err(FileError::System(EIO));
        }
        self.now_ns += 1;
        if let EntryChange::Unset(name) | EntryChange::Rename(_, name, _) = &op
            && let Some(inode) = self.names.get(name)
        {
            self.freed_blocks.insert(name.clone(), self.inodes[*inode].content.clone());
        }
        if let EntryChange::Rename(from, to, inode) = &op {
            if let Some(freed) = self.freed_blocks.get(to).cloned() {
                // The next file with the source's name reuses the blocks of the replaced file.
                self.freed_blocks.insert(from.clone(), freed);
            }
            self.inodes[*inode].ctime_ns = self.now_ns;
        }
        if let EntryChange::Set(_, inode) = &op {
            self.inodes[*inode].ctime_ns = self.now_ns;
        }
        apply(&mut self.names, &op);
        self.pending.push(op);
        Ok(())
    }

    /// All distinct states that a power loss at this moment can leave. Only the first three dirty
    /// files take all four outcomes; any others lose their unsynced data.
    pub fn after_power_loss(&self) -> Vec<SimDirectory> {
        let mut states = Vec::new();
        for names in self.possible_entries() {
            let reachable: BTreeSet<usize> = names.values().copied().collect();
            let dirty: Vec<usize> =
                reachable.iter().copied().filter(|n| self.inodes[*n].dirty.is_some()).collect();
            let choices = 4_usize.pow(u32::try_from(dirty.len().min(3)).unwrap_or(3));
            for choice in 0..choices {
                let directory = self.crash_state(&names, &dirty, choice);
                if !states.contains(&directory) {
                    states.push(directory);
                }
            }
        }
        states
    }

    fn possible_entries(&self) -> BTreeSet<BTreeMap<String, usize>> {
        let count = self.pending.len();
        let mut chosen: Vec<Vec<bool>> = Vec::new();
        if count <= MAX_EXHAUSTIVE_CHANGES {
            let bits = |set: usize| (0..count).map(|at| set >> at & 1 == 1).collect();
            chosen.extend((0..1_usize << count).map(bits));
        } else {
            // Try each prefix and suffix, and each single change both alone and omitted.
            for at in 0..=count {
                chosen.push((0..count).map(|n| n < at).collect());
                chosen.push((0..count).map(|n| n != at).collect());
                chosen.push((0..count).map(|n| n == at).collect());
                chosen.push((0..count).map(|n| n >= at).collect());
            }
        }
        let names = |chosen: Vec<bool>| {
            let mut names = self.durable.clone();
            let ops = self.pending.iter().zip(chosen).filter(|(_, is_chosen)| *is_chosen);
            ops.for_each(|(op, _)| apply(&mut names, op));
            names
        };
        chosen.into_iter().map(names).collect()
    }

    /// Builds the directory after a power loss. `choice` has two bits for each inode in `dirty`,
    /// which select the fate of its unsynced data.
    fn crash_state(
        &self,
        names: &BTreeMap<String, usize>,
        dirty: &[usize],
        choice: usize,
    ) -> SimDirectory {
        let mut inodes = Vec::new();
        let mut numbers = BTreeMap::new();
        for inode in names.values() {
            numbers.entry(*inode).or_insert_with(|| {
                let at = dirty.iter().position(|n| n == inode);
                let outcome = at.map_or(0, |at| choice >> (2 * at) & 3);
                inodes.push(self.inodes[*inode].after_power_loss(outcome));
                inodes.len() - 1
            });
        }
        let names: BTreeMap<String, usize> =
            names.iter().map(|(name, inode)| (name.clone(), numbers[inode])).collect();
        SimDirectory {
            inodes,
            durable: names.clone(),
            names,
            pending: Vec::new(),
            freed_blocks: self.freed_blocks.clone(),
            now_ns: self.now_ns,
            faults: DiskFaults::default(),
        }
    }
}

impl Inode {
    /// `outcome` selects what remains of the unsynced data: 0 for nothing, 1 for all of it, 2 for
    /// its first half, and 3 for the older file's blocks.
    fn after_power_loss(&self, outcome: usize) -> Self {
        let mut content = self.durable.clone();
        if let Some(at) = self.dirty {
            let written = &self.content[at.min(self.content.len())..];
            content.truncate(at);
            match outcome {
                1 => content.extend_from_slice(written),
                2 => content.extend_from_slice(&written[..written.len() / 2]),
                3 => content.extend_from_slice(self.stale_blocks.get(at..).unwrap_or_default()),
                _ => content.clone_from(&self.durable),
            }
        }
        let durable = content.clone();
        Self { content, durable, dirty: None, stale_blocks: Vec::new(), ctime_ns: self.ctime_ns }
    }
}

fn apply(names: &mut BTreeMap<String, usize>, op: &EntryChange) {
    match op {
        EntryChange::Set(name, inode) => drop(names.insert(name.clone(), *inode)),
        EntryChange::Unset(name) => drop(names.remove(name)),
        EntryChange::Rename(from, to, inode) => {
            if names.get(from) == Some(inode) {
                names.remove(from);
            }
            names.insert(to.clone(), *inode);
        }
    }
}

#[cfg(test)]
mod tests;
