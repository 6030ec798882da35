//! The thread that writes segment files. It may block for as long as the disk does.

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

/// The prefix of an item in the ring. It is not written to the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Tag {
    /// Whether the entry starts a new segment file.
    pub(crate) new_segment: bool,
    /// How many records count as lost if the entry cannot be written.
    pub(crate) records: u64,
}

impl Tag {
    pub(crate) fn encode(self) -> [u8; 9] {
        let mut bytes = [0; 9];
        bytes[0] = self.new_segment.into();
        bytes[1..].copy_from_slice(&self.records.to_le_bytes());
        bytes
    }

    /// Splits an item into its tag and its entry.
    fn split(item: &[u8]) -> Option<(Self, &[u8])> {
        let (flag, rest) = item.split_first()?;
        let (records, entry) = rest.split_first_chunk()?;
        Some((Self { new_segment: *flag != 0, records: u64::from_le_bytes(*records) }, entry))
    }
}

/// Where segments are stored: a directory, or a simulated disk in tests.
pub(crate) trait Storage: Send {
    /// Opens a new segment, and removes the oldest ones beyond the limit.
    fn next(&mut self) -> io::Result<()>;
    /// Appends to the current segment.
    fn append(&mut self, bytes: &[u8]) -> io::Result<()>;
    /// Makes the appended bytes durable.
    fn sync(&mut self) -> io::Result<()>;
}

/// The state that the event loop and the writer thread share.
#[derive(Debug, Default)]
pub(crate) struct WriterStatus {
    /// A write has failed, so the event loop must start a new segment.
    pub(crate) failed: AtomicBool,
    /// The records that were discarded because their segment could not be written.
    pub(crate) unwritten: AtomicU64,
    /// Requests that the thread write the remaining entries, sync, and exit.
    pub(crate) ending: AtomicBool,
    /// The thread has written and synced everything.
    pub(crate) ended: AtomicBool,
}

/// How often new entries are synced. This bounds how much of a recording a power loss destroys.
const SYNC_EVERY: Duration = Duration::from_secs(1);

/// Writes the entries from the ring until [`WriterStatus::ending`] is set.
pub(crate) fn run(mut ring: Consumer, mut storage: Box<dyn Storage>, status: &Arc<WriterStatus>) {
    let mut item = Vec::new();
    let mut broken = true;
    let mut unsynced: Option<Instant> = None;
    loop {
        // Read the flag before draining the ring, so that no earlier entry is missed.
        let ending = status.ending.load(Ordering::Acquire);
        while ring.pop(&mut item) {
            let Some((tag, entry)) = Tag::split(&item) else { continue };
            let written = write_entry(tag, entry, &mut *storage, &mut broken);
            if !matches!(written, Ok(true)) {
                status.unwritten.fetch_add(tag.records, Ordering::AcqRel);
            }
            if let Err(error) = written {
                broken = true;
                status.failed.store(true, Ordering::Release);
                tracing::warn!("The flight recorder cannot write: {error}");
            }
            unsynced.get_or_insert_with(Instant::now);
        }
        let is_sync_due = unsynced.is_some_and(|since| ending || since.elapsed() >= SYNC_EVERY);
        if is_sync_due {
            unsynced = None;
            // A failed sync is ignored, because readers still get the data from the page cache.
            let _ = storage.sync();
        }
        if ending {
            status.ended.store(true, Ordering::Release);
            return;
        }
        if ring.is_empty() {
            let wait = if unsynced.is_some() { SYNC_EVERY } else { Duration::from_secs(3600) };
            thread::park_timeout(wait);
        }
    }
}

/// Writes an entry, and returns whether it was written. After an error, all entries are discarded
/// until the next segment starts.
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

/// A directory with a bounded number of segments, of which the oldest are removed first. The
/// numbers in the file names continue across restarts of the daemon.
pub(crate) struct SegmentDirectory {
    path: PathBuf,
    keep: usize,
    /// A segment starts only if this many bytes can be written.
    min_free_bytes: usize,
    next: u64,
    file: Option<File>,
    /// The length of the complete entries in `file`.
    valid_len: u64,
}

const SUFFIX: &str = ".flr";
const TEST_FILE: &str = ".test-write";

impl SegmentDirectory {
    pub(crate) fn new(path: &Path, keep: usize, min_free_bytes: usize) -> Self {
        let keep = keep.max(1);
        Self { path: path.into(), keep, min_free_bytes, next: 0, file: None, valid_len: 0 }
    }

    /// Fails if the disk has no room for a segment. Unlike `statvfs`, a write also detects a quota.
    fn test_write(&self) -> io::Result<()> {
        let path = self.path.join(TEST_FILE);
        // A daemon that was killed may have left the file behind.
        let _ = fs::remove_file(&path);
        let mut file = create_private(&path)?;
        fs::remove_file(&path)?;
        file.write_all(&vec![0; self.min_free_bytes])
    }
}

fn create_private(path: &Path) -> io::Result<File> {
    let mut options = OpenOptions::new();
    options.append(true).create_new(true).mode(0o600).custom_flags(libc::O_NOFOLLOW).open(path)
}

/// The numbers of the segments in `path`.
pub(crate) fn segment_numbers(path: &Path) -> io::Result<BTreeSet<u64>> {
    let entries = fs::read_dir(path)?.collect::<io::Result<Vec<_>>>()?;
    Ok(entries.iter().filter_map(|entry| segment_number(entry.file_name().to_str()?)).collect())
}

/// Parses a name from [`segment_name`]. Numbers in the upper half of the range are rejected: no
/// recorder gets that far, and the next number could overflow.
fn segment_number(name: &str) -> Option<u64> {
    let number = name.strip_prefix("segment-")?.strip_suffix(SUFFIX)?.parse().ok()?;
    (number <= u64::MAX / 2 && segment_name(number) == name).then_some(number)
}

/// The file name of segment `number`.
pub(crate) fn segment_name(number: u64) -> String {
    format!("segment-{number:08}{SUFFIX}")
}

impl Storage for SegmentDirectory {
    fn next(&mut self) -> io::Result<()> {
        self.sync()?;
        self.file = None;
        if !self.path.is_dir() {
            DirBuilder::new().recursive(true).mode(0o700).create(&self.path)?;
        }
        // On a full disk, each retry would otherwise replace an old segment with an empty one.
        self.test_write()?;
        let numbers = segment_numbers(&self.path)?;
        // Remove only regular files. Anything else with such a name was not written by a recorder.
        let files = numbers.iter().map(|number| self.path.join(segment_name(*number)));
        let plain = |file: &PathBuf| fs::symlink_metadata(file).is_ok_and(|found| found.is_file());
        let files: Vec<PathBuf> = files.filter(plain).collect();
        let surplus = (files.len() + 1).saturating_sub(self.keep);
        for file in &files[..surplus] {
            fs::remove_file(file)?;
        }
        let newest = numbers.last().map_or(0, |number| number + 1);
        let number = self.next.max(newest);
        self.file = Some(create_private(&self.path.join(segment_name(number)))?);
        (self.next, self.valid_len) = (number + 1, 0);
        Ok(())
    }

    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        let file = self.file.as_mut().ok_or(io::ErrorKind::NotConnected)?;
        if let Err(error) = file.write_all(bytes) {
            // Remove the partial entry, which a reader would report as damage.
            let _ = file.set_len(self.valid_len);
            return Err(error);
        }
        self.valid_len += bytes.len() as u64;
        Ok(())
    }

    fn sync(&mut self) -> io::Result<()> {
        self.file.as_ref().map_or(Ok(()), File::sync_data)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn foreign_files_in_the_directory_are_left_alone() {
        let scratch = tempfile::tempdir().unwrap();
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
        let mut directory = SegmentDirectory::new(path, 2, MAGIC.len());
        for _ in 0..5 {
            directory.next().unwrap();
            directory.append(MAGIC).unwrap();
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
