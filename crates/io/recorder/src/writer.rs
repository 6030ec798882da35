//! The thread that writes segments; it may hang as long as its disk does.

use std::collections::BTreeSet;
use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use super::format::MAGIC;
use super::ring::Consumer;

/// What an item in the ring begins with: how to write its entry, and how many
/// records are lost with it if it cannot be written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Tag {
    pub(crate) new_segment: bool,
    pub(crate) records: u64,
}

impl Tag {
    pub(crate) fn encode(self) -> [u8; 9] {
        let mut bytes = [0; 9];
        bytes[0] = self.new_segment.into();
        bytes[1..].copy_from_slice(&self.records.to_le_bytes());
        bytes
    }

    /// The tag of an item and the entry behind it.
    fn split(item: &[u8]) -> Option<(Self, &[u8])> {
        let (how, rest) = item.split_first()?;
        let (records, entry) = rest.split_first_chunk()?;
        Some((Self { new_segment: *how != 0, records: u64::from_le_bytes(*records) }, entry))
    }
}

/// Where segments go: a folder, or a test's own idea of a disk.
pub(crate) trait Storage: Send {
    /// Opens the next segment, removing the oldest beyond the bound.
    fn next(&mut self) -> io::Result<()>;
    /// Appends to it.
    fn append(&mut self, bytes: &[u8]) -> io::Result<()>;
    /// Makes durable what was appended.
    fn sync(&mut self) -> io::Result<()>;
}

/// What both sides see.
#[derive(Debug, Default)]
pub(crate) struct Shared {
    /// The segment could not be written: the loop shall begin another.
    pub(crate) failed: AtomicBool,
    /// Records that came while the segment could not be written.
    pub(crate) unwritten: AtomicU64,
    /// The loop is gone: write what is there, sync, end.
    pub(crate) ending: AtomicBool,
    /// The thread is through.
    pub(crate) ended: AtomicBool,
}

/// How often a segment that is written to is synced: a node that loses its
/// power loses no more of its recording.
const SYNC_EVERY: Duration = Duration::from_secs(1);

/// Writes what comes until the loop is gone.
pub(crate) fn run(mut ring: Consumer, mut storage: Box<dyn Storage>, shared: &Arc<Shared>) {
    let mut item = Vec::new();
    let mut broken = true;
    let mut unsynced: Option<Instant> = None;
    loop {
        let ending = shared.ending.load(Ordering::Acquire);
        while ring.pop(&mut item) {
            let Some((tag, entry)) = Tag::split(&item) else { continue };
            let written = write_entry(tag, entry, &mut *storage, &mut broken);
            if !matches!(written, Ok(true)) {
                shared.unwritten.fetch_add(tag.records, Ordering::AcqRel);
            }
            if let Err(error) = written {
                broken = true;
                shared.failed.store(true, Ordering::Release);
                tracing::warn!("The flight recorder cannot write: {error}");
            }
            unsynced.get_or_insert_with(Instant::now);
        }
        let due = unsynced.is_some_and(|since| ending || since.elapsed() >= SYNC_EVERY);
        if due {
            unsynced = None;
            // What a sync cannot write is not lost from the file that others read.
            let _ = storage.sync();
        }
        if ending {
            shared.ended.store(true, Ordering::Release);
            return;
        }
        if ring.is_empty() {
            let wait = if unsynced.is_some() { SYNC_EVERY } else { Duration::from_secs(3600) };
            thread::park_timeout(wait);
        }
    }
}

/// Whether the entry was written: after an error everything is left out until
/// the next segment begins.
fn write_entry(
    tag: Tag,
    entry: &[u8],
    storage: &mut dyn Storage,
    broken: &mut bool,
) -> io::Result<bool> {
    if tag.new_segment {
        storage.next()?;
        storage.append(MAGIC)?;
        *broken = false;
    }
    if *broken { Ok(false) } else { storage.append(entry).map(|()| true) }
}

/// A folder with a bounded number of segments, the oldest removed first. Their
/// numbers go on over the lives of the daemon.
pub(crate) struct Folder {
    path: PathBuf,
    keep: usize,
    next: u64,
    file: Option<File>,
    /// Bytes of whole entries in it.
    whole: u64,
}

const SUFFIX: &str = ".flr";

impl Folder {
    pub(crate) fn new(path: &Path, keep: usize) -> Self {
        Self { path: path.into(), keep: keep.max(1), next: 0, file: None, whole: 0 }
    }
}

/// The numbers of the segments in `path`.
pub(crate) fn segment_numbers(path: &Path) -> io::Result<BTreeSet<u64>> {
    let entries = fs::read_dir(path)?.collect::<io::Result<Vec<_>>>()?;
    Ok(entries.iter().filter_map(|entry| segment_number(entry.file_name().to_str()?)).collect())
}

/// The number in a name that [`segment_name`] gives; no recorder gets as far as
/// half of the numbers.
fn segment_number(name: &str) -> Option<u64> {
    let number = name.strip_prefix("segment-")?.strip_suffix(SUFFIX)?.parse().ok()?;
    (number <= u64::MAX / 2 && segment_name(number) == name).then_some(number)
}

/// The file name of segment `number`.
pub(crate) fn segment_name(number: u64) -> String {
    format!("segment-{number:08}{SUFFIX}")
}

impl Storage for Folder {
    fn next(&mut self) -> io::Result<()> {
        self.sync()?;
        self.file = None;
        if !self.path.is_dir() {
            DirBuilder::new().recursive(true).mode(0o700).create(&self.path)?;
        }
        let numbers = segment_numbers(&self.path)?;
        // What only has such a name is not ours to remove.
        let files = numbers.iter().map(|number| self.path.join(segment_name(*number)));
        let plain = |file: &PathBuf| fs::symlink_metadata(file).is_ok_and(|found| found.is_file());
        let files: Vec<PathBuf> = files.filter(plain).collect();
        let surplus = (files.len() + 1).saturating_sub(self.keep);
        for file in &files[..surplus] {
            fs::remove_file(file)?;
        }
        let newest = numbers.last().map_or(0, |number| number + 1);
        let number = self.next.max(newest);
        let mut options = OpenOptions::new();
        options.append(true).create_new(true).mode(0o600).custom_flags(libc::O_NOFOLLOW);
        self.file = Some(options.open(self.path.join(segment_name(number)))?);
        (self.next, self.whole) = (number + 1, 0);
        Ok(())
    }

    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        let file = self.file.as_mut().ok_or(io::ErrorKind::NotConnected)?;
        if let Err(error) = file.write_all(bytes) {
            // Half an entry would look like damage; what stands before it is good.
            let _ = file.set_len(self.whole);
            return Err(error);
        }
        self.whole += bytes.len() as u64;
        Ok(())
    }

    fn sync(&mut self) -> io::Result<()> {
        self.file.as_ref().map_or(Ok(()), File::sync_data)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::Scratch;

    #[test]
    fn foreign_things_in_the_folder_stop_no_recording() {
        let scratch = Scratch::new("recorder-foreign");
        let path = scratch.path();
        let files = [
            "segment-18446744073709551615.flr",
            "segment-00000000000000000009.flr",
            "segment-5.flr",
            "segment-+0000006.flr",
            "segment-.flr",
            "segment-00000001.flr.old",
            "notes",
        ];
        for name in files {
            fs::write(path.join(name), "foreign").unwrap();
        }
        fs::create_dir(path.join("segment-00000003.flr")).unwrap();
        std::os::unix::fs::symlink("notes", path.join("segment-00000004.flr")).unwrap();
        let mut folder = Folder::new(path, 2);
        for _ in 0..5 {
            folder.next().unwrap();
            folder.append(MAGIC).unwrap();
        }
        let whole = |number: &u64| {
            fs::read(path.join(segment_name(*number))).is_ok_and(|bytes| bytes == MAGIC)
        };
        let kept = segment_numbers(path).unwrap();
        assert_eq!(kept.iter().filter(|number| whole(number)).count(), 2, "{kept:?}");
        for name in files {
            assert_eq!(fs::read_to_string(path.join(name)).unwrap(), "foreign", "{name}");
        }
    }
}
