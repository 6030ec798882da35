//! Executes `Output::Persist`: replaces a file durably.
//!
//! The content is written to a temporary file and synced, the file is renamed, and the directory is
//! synced. A small file that keeps its length is overwritten in place instead, which also works on
//! a full disk.
//!
//! One thread executes and answers the requests in order. Its queue is bounded in bytes. A request
//! that exceeds the bound is not written, and its failure is reported in order too.

use std::fs::File;
use std::io::{self, Write};
use std::os::fd::OwnedFd;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc as thread_mpsc;

use nix::errno::Errno;
use nix::fcntl::{OFlag, open, openat, renameat};
use nix::sys::stat::Mode;
use nix::unistd::{UnlinkatFlags, unlinkat};
use sansio::edge::{Input, PersistId};
use tokio::sync::mpsc;

/// How many bytes may be queued for writing.
const MAX_QUEUED_BYTES: usize = 256 << 20;

/// Disks write one sector entirely or not at all.
const SECTOR: usize = 512;

/// The event loop's handle on the thread that writes the files.
pub(crate) struct Persister {
    requests: Option<thread_mpsc::Sender<Request>>,
    queued: Arc<AtomicUsize>,
    thread: Option<std::thread::JoinHandle<()>>,
}

struct Request {
    id: PersistId,
    name: String,
    content: Result<Vec<u8>, Errno>,
}

impl Persister {
    /// Starts the thread. Without a `directory`, every request fails with `ENOTDIR`.
    pub(crate) fn start<R: Send + 'static>(
        directory: Option<PathBuf>,
        mode: u32,
        inbox: mpsc::UnboundedSender<Input<R>>,
    ) -> io::Result<Self> {
        let (requests, receiver) = thread_mpsc::channel::<Request>();
        let queued = Arc::new(AtomicUsize::new(0));
        let counter = queued.clone();
        let mode = Mode::from_bits_truncate(mode);
        let work = move || {
            let mut directory = PersistDirectory { path: directory, opened: None, mode };
            for request in receiver {
                let len = request.content.as_ref().map_or(0, Vec::len);
                let done =
                    request.content.and_then(|bytes| directory.replace(&request.name, &bytes));
                counter.fetch_sub(len, Ordering::Relaxed);
                let id = request.id;
                let answer = match done {
                    Ok(()) => Input::Persisted(id),
                    Err(errno) => Input::PersistFailed { id, errno: errno as i32 },
                };
                if inbox.send(answer).is_err() {
                    return;
                }
            }
        };
        let thread = crate::threads::small("persist").spawn(work)?;
        Ok(Self { requests: Some(requests), queued, thread: Some(thread) })
    }

    /// Queues a request.
    pub(crate) fn replace(&mut self, id: PersistId, name: String, bytes: Vec<u8>) {
        let queued = self.queued.load(Ordering::Relaxed);
        let content = if queued.saturating_add(bytes.len()) > MAX_QUEUED_BYTES {
            Err(Errno::ENOBUFS)
        } else {
            self.queued.fetch_add(bytes.len(), Ordering::Relaxed);
            Ok(bytes)
        };
        if let Some(requests) = &self.requests {
            // The thread exits only after the event loop has.
            let _ = requests.send(Request { id, name, content });
        }
    }

    /// Waits up to `timeout` for the queued requests to complete.
    pub(crate) fn finish(&mut self, timeout: std::time::Duration) {
        self.requests = None;
        let Some(thread) = self.thread.take() else { return };
        let end = std::time::Instant::now() + timeout;
        while !thread.is_finished() && std::time::Instant::now() < end {
            std::thread::sleep(std::time::Duration::from_millis(2));
        }
        if !thread.is_finished() {
            tracing::error!(
                "State file writes did not complete within {timeout:?}: exiting without them"
            );
        }
    }
}

/// A step failed. The file keeps its previous content, unless only the final sync failed.
pub fn replace(directory: &Path, name: &str, mode: u32, bytes: &[u8]) -> io::Result<()> {
    let mode = Mode::from_bits_truncate(mode);
    let mut directory = PersistDirectory { path: Some(directory.into()), opened: None, mode };
    Ok(directory.replace(name, bytes)?)
}

/// The state directory. Each request tries to open it until that succeeds.
struct PersistDirectory {
    path: Option<PathBuf>,
    opened: Option<OwnedFd>,
    mode: Mode,
}

impl PersistDirectory {
    fn replace(&mut self, name: &str, bytes: &[u8]) -> Result<(), Errno> {
        if !is_file_name(name) {
            return Err(Errno::EINVAL);
        }
        let mode = self.mode;
        let directory = self.open()?;
        if overwrite(directory, name, bytes).is_some() {
            // An earlier attempt may have renamed the file and then failed to sync its name.
            return nix::unistd::fsync(directory);
        }
        let temporary = format!(".{name}.new");
        let written = write_synced(directory, &temporary, mode, bytes)
            .and_then(|()| renameat(directory, temporary.as_str(), directory, name));
        if let Err(errno) = written {
            let _ = unlinkat(directory, temporary.as_str(), UnlinkatFlags::NoRemoveDir);
            return Err(errno);
        }
        nix::unistd::fsync(directory)
    }

    fn open(&mut self) -> Result<&OwnedFd, Errno> {
        if self.opened.is_none() {
            let path: &Path = self.path.as_deref().ok_or(Errno::ENOTDIR)?;
            let flags = OFlag::O_DIRECTORY | OFlag::O_RDONLY | OFlag::O_CLOEXEC;
            self.opened = Some(open(path, flags, Mode::empty())?);
        }
        self.opened.as_ref().ok_or(Errno::ENOTDIR)
    }
}

/// Whether `name` is a plain file name that is short enough to form its temporary name.
pub(crate) fn is_file_name(name: &str) -> bool {
    let bounded = !name.is_empty() && name.len() <= 200;
    bounded && name != "." && name != ".." && !name.contains(['/', '\0'])
}

/// Overwrites and syncs a small file of the same length. Returns `None` if the file must be
/// replaced instead.
fn overwrite(directory: &OwnedFd, name: &str, bytes: &[u8]) -> Option<()> {
    if bytes.len() > SECTOR {
        return None;
    }
    let flags = OFlag::O_WRONLY | OFlag::O_NOFOLLOW | OFlag::O_NONBLOCK | OFlag::O_CLOEXEC;
    let file = File::from(openat(directory, name, flags, Mode::empty()).ok()?);
    let metadata = file.metadata().ok()?;
    if !metadata.is_file() || metadata.nlink() != 1 || metadata.len() != bytes.len() as u64 {
        return None;
    }
    file.write_all_at(bytes, 0).and_then(|()| file.sync_data()).ok()
}

fn write_synced(directory: &OwnedFd, name: &str, mode: Mode, bytes: &[u8]) -> Result<(), Errno> {
    // A previous run may have left this file behind. If it cannot be removed, the open fails.
    let _ = unlinkat(directory, name, UnlinkatFlags::NoRemoveDir);
    let flags =
        OFlag::O_WRONLY | OFlag::O_CREAT | OFlag::O_EXCL | OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC;
    let mut file = File::from(openat(directory, name, flags, mode)?);
    let written = file.write_all(bytes).and_then(|()| file.sync_all());
    written.map_err(|error| error.raw_os_error().map_or(Errno::EIO, Errno::from_raw))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_with_a_path_in_them_are_refused() {
        for bad in ["", ".", "..", "a/b", "/etc/passwd", "a\0b", &"x".repeat(201)] {
            assert!(!is_file_name(bad), "{bad:?}");
        }
        assert!(is_file_name("ring-1") && is_file_name(".hidden"));
    }

    #[tokio::test]
    async fn answers_come_in_the_order_asked() {
        let dir = tempfile::tempdir().unwrap();
        let (sender, mut inbox) = mpsc::unbounded_channel::<Input<()>>();
        let mut persister = Persister::start(Some(dir.path().into()), 0o600, sender).unwrap();
        for n in 1..=20_u64 {
            let name = if n % 3 == 0 { "no/path" } else { "state" };
            persister.replace(PersistId(n), name.into(), n.to_string().into_bytes());
        }
        for n in 1..=20_u64 {
            let expected = match n % 3 {
                0 => Input::PersistFailed { id: PersistId(n), errno: libc::EINVAL },
                _ => Input::Persisted(PersistId(n)),
            };
            assert_eq!(inbox.recv().await, Some(expected));
        }
        assert_eq!(std::fs::read_to_string(dir.path().join("state")).unwrap(), "20");
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 1, "no temporary file is left");
    }

    #[test]
    fn a_small_file_of_the_same_length_is_overwritten_in_place() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("state");
        replace(dir.path(), "state", 0o600, b"first").unwrap();
        // An open file keeps its inode number from being reused.
        let first = File::open(&path).unwrap();
        let is_same = || first.metadata().unwrap().ino() == path.metadata().unwrap().ino();
        replace(dir.path(), "state", 0o600, b"again").unwrap();
        assert!(is_same());
        assert_eq!(std::fs::read(&path).unwrap(), b"again");
        replace(dir.path(), "state", 0o600, b"longer").unwrap();
        assert!(!is_same());
        assert_eq!(std::fs::read(&path).unwrap(), b"longer");
    }

    #[tokio::test]
    async fn a_symlink_in_the_way_of_the_temporary_name_is_not_followed() {
        let dir = tempfile::tempdir().unwrap();
        let victim = dir.path().join("victim");
        std::fs::write(&victim, "mine").unwrap();
        std::os::unix::fs::symlink(&victim, dir.path().join(".state.new")).unwrap();
        let (sender, mut inbox) = mpsc::unbounded_channel::<Input<()>>();
        let mut persister = Persister::start(Some(dir.path().into()), 0o600, sender).unwrap();
        persister.replace(PersistId(1), "state".into(), b"new".to_vec());
        assert_eq!(inbox.recv().await, Some(Input::Persisted(PersistId(1))));
        assert_eq!(std::fs::read_to_string(&victim).unwrap(), "mine");
        assert_eq!(std::fs::read_to_string(dir.path().join("state")).unwrap(), "new");
    }
}
