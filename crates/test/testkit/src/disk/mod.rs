//! A directory on a disk that loses its power: what `FileStep`s do to it, and
//! everything that can be left of them.
//!
//! The model is as unkind as a file system may be. Written bytes are safe when
//! they are synced; before that a power loss leaves none, all or the first half
//! of them, or in their place what an older file left on the same blocks. A sync
//! that fails forgets what it should have written, and the next one succeeds
//! without it. Of the names that changed since the last sync of the directory,
//! any selection may have changed; a rename alone is one thing.

use std::collections::{BTreeMap, BTreeSet};

use sansio::edge::{FileEntry, FileError, FileStep, FileStepResult, Fingerprint};

const ENOENT: i32 = 2;
const EIO: i32 = 5;
const EEXIST: i32 = 17;
const EFBIG: i32 = 27;
const ENOSPC: i32 = 28;

/// Selections of more names than this are not all tried.
const ALL_SELECTIONS: usize = 7;

/// A file, whatever its names.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Node {
    /// What a read gives.
    content: Vec<u8>,
    /// What a power loss leaves, beside what of `dirty` it leaves.
    safe: Vec<u8>,
    /// Where `content` has been written and not synced since.
    dirty: Option<usize>,
    /// What lay on the blocks before.
    blocks: Vec<u8>,
    ctime_ns: i64,
}

/// A change of names.
#[derive(Clone, Debug, PartialEq, Eq)]
enum NameOp {
    Set(String, usize),
    Unset(String),
    Rename(String, String, usize),
}

/// How a folder behaves.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FolderFaults {
    /// Half of what is written fits, then the disk is full.
    pub full: bool,
    /// The next sync of a file fails, and forgets.
    pub fail_sync: bool,
    /// The next change of a name fails.
    pub fail_name: bool,
}

/// A directory.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Folder {
    nodes: Vec<Node>,
    names: BTreeMap<String, usize>,
    safe: BTreeMap<String, usize>,
    pending: Vec<NameOp>,
    /// What files held that bore a name before.
    graves: BTreeMap<String, Vec<u8>>,
    now_ns: i64,
    /// How it behaves.
    pub faults: FolderFaults,
}

/// Whoever wants to see each moment at which the power can fail.
pub type Watch<'a> = &'a mut dyn FnMut(&Folder);

impl Folder {
    /// An empty directory.
    pub fn new() -> Self {
        Self::default()
    }

    /// The names with what their files hold.
    pub fn files(&self) -> impl Iterator<Item = (&str, &[u8])> {
        self.names.iter().map(|(name, node)| (name.as_str(), self.nodes[*node].content.as_slice()))
    }

    /// What a file holds.
    pub fn content(&self, name: &str) -> Option<&[u8]> {
        Some(&self.nodes[*self.names.get(name)?].content)
    }

    /// Puts a file there, safely, as an administrator does.
    pub fn put(&mut self, name: &str, bytes: &[u8]) {
        let node = self.new_node(name);
        self.nodes[node].content = bytes.to_vec();
        self.nodes[node].safe = bytes.to_vec();
        self.names.insert(name.into(), node);
        self.safe.insert(name.into(), node);
    }

    /// Takes a file away, safely.
    pub fn take(&mut self, name: &str) {
        self.names.remove(name);
        self.safe.remove(name);
    }

    /// Carries a step out; `watch` sees the directory after each part of it.
    ///
    /// # Errors
    /// As the step describes.
    pub fn perform(
        &mut self,
        step: &FileStep,
        watch: Watch<'_>,
    ) -> Result<Option<FileStepResult>, FileError> {
        match step {
            FileStep::List { prefix } => return Ok(Some(self.list(prefix))),
            FileStep::Read { name, max } => return self.read(name, *max).map(Some),
            FileStep::Expect { name, any_of: is } => self.expect(name, is)?,
            FileStep::Create { name, bytes, .. } => self.create(name, bytes, watch)?,
            FileStep::Append { name, at, bytes } => self.append(name, *at, bytes, watch)?,
            FileStep::Link { from, to } => {
                let node = self.named(from)?;
                if self.names.contains_key(to) {
                    return Err(FileError::System(EEXIST));
                }
                self.change_name(NameOp::Set(to.clone(), node))?;
            }
            FileStep::Rename { from, to } => {
                let node = self.named(from)?;
                self.change_name(NameOp::Rename(from.clone(), to.clone(), node))?;
            }
            FileStep::Remove { name } => {
                if self.names.contains_key(name) {
                    self.change_name(NameOp::Unset(name.clone()))?;
                }
            }
            FileStep::SyncDirectory => {
                self.safe = self.names.clone();
                self.pending.clear();
            }
        }
        watch(self);
        Ok(None)
    }

    fn list(&self, prefix: &str) -> FileStepResult {
        let listing = |(name, node): (&String, &usize)| {
            let node = &self.nodes[*node];
            let len = node.content.len() as u64;
            FileEntry { name: name.clone(), len, ctime_ns: node.ctime_ns, usable: true }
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

    fn expect(&self, name: &str, is: &[Fingerprint]) -> Result<(), FileError> {
        match self.content(name) {
            Some(content) if !is.contains(&Fingerprint::of(content)) => Err(FileError::Changed),
            _ => Ok(()),
        }
    }

    fn named(&self, name: &str) -> Result<usize, FileError> {
        self.names.get(name).copied().ok_or(FileError::System(ENOENT))
    }

    fn new_node(&mut self, name: &str) -> usize {
        self.now_ns += 1;
        let blocks = self.graves.get(name).cloned().unwrap_or_default();
        self.nodes.push(Node { blocks, ctime_ns: self.now_ns, ..Node::default() });
        self.nodes.len() - 1
    }

    fn create(&mut self, name: &str, bytes: &[u8], watch: Watch<'_>) -> Result<(), FileError> {
        if self.names.contains_key(name) {
            self.change_name(NameOp::Unset(name.into()))?;
            watch(self);
        }
        let node = self.new_node(name);
        self.change_name(NameOp::Set(name.into(), node))?;
        watch(self);
        self.write(node, 0, bytes, watch)
    }

    fn append(
        &mut self,
        name: &str,
        at: u64,
        bytes: &[u8],
        watch: Watch<'_>,
    ) -> Result<(), FileError> {
        let node = self.named(name)?;
        let at = usize::try_from(at).unwrap_or(usize::MAX);
        if at > self.nodes[node].content.len() {
            return Err(FileError::Changed);
        }
        self.write(node, at, bytes, watch)
    }

    fn write(
        &mut self,
        node: usize,
        at: usize,
        bytes: &[u8],
        watch: Watch<'_>,
    ) -> Result<(), FileError> {
        let fitting = if self.faults.full { bytes.len() / 2 } else { bytes.len() };
        self.now_ns += 1;
        let file = &mut self.nodes[node];
        file.ctime_ns = self.now_ns;
        file.content.truncate(at);
        file.safe.truncate(at);
        file.content.extend_from_slice(&bytes[..fitting]);
        file.dirty = Some(at);
        watch(self);
        if fitting < bytes.len() {
            return Err(FileError::System(ENOSPC));
        }
        let fails = std::mem::take(&mut self.faults.fail_sync);
        let file = &mut self.nodes[node];
        file.dirty = None;
        if fails {
            return Err(FileError::System(EIO));
        }
        // What an earlier sync has forgotten does not come back by this one.
        if at <= file.safe.len() {
            file.safe.extend_from_slice(bytes);
        } else {
            let hole = at - file.safe.len();
            file.safe.extend(std::iter::repeat_n(0, hole).chain(bytes.iter().copied()));
        }
        Ok(())
    }

    fn change_name(&mut self, op: NameOp) -> Result<(), FileError> {
        if std::mem::take(&mut self.faults.fail_name) {
            return Err(FileError::System(EIO));
        }
        self.now_ns += 1;
        if let NameOp::Unset(name) | NameOp::Rename(_, name, _) = &op
            && let Some(node) = self.names.get(name)
        {
            self.graves.insert(name.clone(), self.nodes[*node].content.clone());
        }
        if let NameOp::Rename(from, to, node) = &op {
            if let Some(grave) = self.graves.get(to).cloned() {
                // The next file of that name finds its predecessor's blocks.
                self.graves.insert(from.clone(), grave);
            }
            self.nodes[*node].ctime_ns = self.now_ns;
        }
        if let NameOp::Set(_, node) = &op {
            self.nodes[*node].ctime_ns = self.now_ns;
        }
        apply(&mut self.names, &op);
        self.pending.push(op);
        Ok(())
    }

    /// Everything that a power loss at this moment can leave, each once.
    pub fn after_power_loss(&self) -> Vec<Folder> {
        let mut left = Vec::new();
        for names in self.selections() {
            let reachable: BTreeSet<usize> = names.values().copied().collect();
            let dirty: Vec<usize> =
                reachable.iter().copied().filter(|n| self.nodes[*n].dirty.is_some()).collect();
            let choices = 4_usize.pow(u32::try_from(dirty.len().min(3)).unwrap_or(3));
            for choice in 0..choices {
                let folder = self.remains(&names, &dirty, choice);
                if !left.contains(&folder) {
                    left.push(folder);
                }
            }
        }
        left
    }

    fn selections(&self) -> BTreeSet<BTreeMap<String, usize>> {
        let count = self.pending.len();
        let mut chosen: Vec<Vec<bool>> = Vec::new();
        if count <= ALL_SELECTIONS {
            let bits = |set: usize| (0..count).map(|at| set >> at & 1 == 1).collect();
            chosen.extend((0..1_usize << count).map(bits));
        } else {
            // What came in order, and each change alone, missing or there.
            for at in 0..=count {
                chosen.push((0..count).map(|n| n < at).collect());
                chosen.push((0..count).map(|n| n != at).collect());
                chosen.push((0..count).map(|n| n == at).collect());
                chosen.push((0..count).map(|n| n >= at).collect());
            }
        }
        let names = |chosen: Vec<bool>| {
            let mut names = self.safe.clone();
            let ops = self.pending.iter().zip(chosen).filter(|(_, is_chosen)| *is_chosen);
            ops.for_each(|(op, _)| apply(&mut names, op));
            names
        };
        chosen.into_iter().map(names).collect()
    }

    fn remains(&self, names: &BTreeMap<String, usize>, dirty: &[usize], choice: usize) -> Folder {
        let mut nodes = Vec::new();
        let mut numbers = BTreeMap::new();
        for node in names.values() {
            numbers.entry(*node).or_insert_with(|| {
                let at = dirty.iter().position(|n| n == node);
                let how = at.map_or(0, |at| choice >> (2 * at) & 3);
                nodes.push(self.nodes[*node].after_power_loss(how));
                nodes.len() - 1
            });
        }
        let names: BTreeMap<String, usize> =
            names.iter().map(|(name, node)| (name.clone(), numbers[node])).collect();
        Folder {
            nodes,
            safe: names.clone(),
            names,
            pending: Vec::new(),
            graves: self.graves.clone(),
            now_ns: self.now_ns,
            faults: FolderFaults::default(),
        }
    }
}

impl Node {
    fn after_power_loss(&self, how: usize) -> Self {
        let mut content = self.safe.clone();
        if let Some(at) = self.dirty {
            let written = &self.content[at.min(self.content.len())..];
            content.truncate(at);
            match how {
                1 => content.extend_from_slice(written),
                2 => content.extend_from_slice(&written[..written.len() / 2]),
                3 => content.extend_from_slice(self.blocks.get(at..).unwrap_or_default()),
                _ => content.clone_from(&self.safe),
            }
        }
        let safe = content.clone();
        Self { content, safe, dirty: None, blocks: Vec::new(), ctime_ns: self.ctime_ns }
    }
}

fn apply(names: &mut BTreeMap<String, usize>, op: &NameOp) {
    match op {
        NameOp::Set(name, node) => drop(names.insert(name.clone(), *node)),
        NameOp::Unset(name) => drop(names.remove(name)),
        NameOp::Rename(from, to, node) => {
            if names.get(from) == Some(node) {
                names.remove(from);
            }
            names.insert(to.clone(), *node);
        }
    }
}

#[cfg(test)]
mod tests;
