//! Executes `Output::Files`: lists of file steps in a daemon's state directory.
//!
//! A *lane* is a queue whose requests are executed in order, independently of the other lanes. Each
//! lane is bounded in bytes and has its own thread, which starts with the lane's first request.
//!
//! The directory is opened once and stays locked. Two processes that both owned the files would
//! undo each other's work, so the second one gets `EWOULDBLOCK`.

use std::fs::File;
use std::io::{self, Read};
use std::os::fd::OwnedFd;
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc as thread_mpsc;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::fcntl::{AtFlags, Flock, FlockArg, OFlag, open, openat, renameat};
use nix::sys::stat::{Mode, fchmod};
use nix::unistd::{Gid, Uid, UnlinkatFlags, fchown, linkat, unlinkat};
use sansio::edge::{
    FileEntry, FileError, FileStep, FileStepResult, FilesFailed, FilesId, FilesOutcome,
    Fingerprint, Input, Lane,
};
use tokio::sync::mpsc;

use crate::persist::is_file_name;

/// How many bytes may be queued for writing in one lane.
const MAX_QUEUED_BYTES: usize = 512 << 20;

/// How long a starting daemon waits for the directory's lock. Another process may hold it while it
/// finishes the files of a daemon that was killed.
const STARTUP_LOCK_TIMEOUT: Duration = Duration::from_secs(10);
const LOCK_RETRY_INTERVAL: Duration = Duration::from_millis(20);

/// A directory in which [`FileStep`]s are executed.
#[derive(Debug)]
pub struct StateDirectory {
    path: PathBuf,
    /// The user and group of new files, if they differ from those of this process.
    owner: Option<(u32, u32)>,
    lock: bool,
    /// How long to wait if another process holds the lock.
    lock_timeout: Duration,
    opened: Mutex<Option<Arc<DirectoryFd>>>,
}

#[derive(Debug)]
enum DirectoryFd {
    Locked(Flock<OwnedFd>),
    Shared(OwnedFd),
}

impl DirectoryFd {
    fn fd(&self) -> &OwnedFd {
        match self {
            Self::Locked(lock) => lock,
            Self::Shared(fd) => fd,
        }
    }
}

impl StateDirectory {
    /// A directory that is opened and locked at its first use. It need not exist before then.
    pub fn locked(path: &Path) -> Self {
        let opened = Mutex::new(None);
        Self { path: path.into(), owner: None, lock: true, lock_timeout: Duration::ZERO, opened }
    }

    /// Waits up to `timeout` for another process to release the lock.
    #[must_use]
    pub fn with_lock_timeout(mut self, timeout: Duration) -> Self {
        self.lock_timeout = timeout;
        self
    }

    /// A directory that is not locked, for reading while another process holds the lock.
    pub fn shared(path: &Path) -> Self {
        Self { lock: false, ..Self::locked(path) }
    }

    /// Gives new files this user and group.
    #[must_use]
    pub fn owned_by(mut self, uid: u32, gid: u32) -> Self {
        self.owner = Some((uid, gid));
        self
    }

    /// Executes the steps on the calling thread, up to the first that fails.
    ///
    /// # Errors
    /// Which step failed, and why.
    pub fn execute(&self, steps: &[FileStep]) -> FilesOutcome {
        let mut results = Vec::new();
        for (step, number) in steps.iter().zip(0..) {
            match self.step(step) {
                Ok(result) => results.extend(result),
                Err(error) => return Err(FilesFailed { step: number, error }),
            }
        }
        Ok(results)
    }

    fn step(&self, step: &FileStep) -> Result<Option<FileStepResult>, FileError> {
        let directory = self.open().map_err(from_errno)?;
        let directory = directory.fd();
        match step {
            FileStep::List { prefix } => return self.list(prefix).map(Some).map_err(from_io_error),
            FileStep::Read { name, max } => {
                return Ok(Some(FileStepResult::Content(read(directory, name, *max)?)));
            }
            FileStep::Expect { name, any_of } => match read(directory, name, u64::MAX)? {
                Some(content) if !any_of.contains(&Fingerprint::of(&content)) => {
                    return Err(FileError::Changed);
                }
                _ => {}
            },
            FileStep::Create { name, mode, bytes } => {
                self.create(directory, name, *mode, bytes).map_err(from_errno)?;
            }
            FileStep::Append { name, at, bytes } => append(directory, name, *at, bytes)?,
            FileStep::Link { from, to } => {
                let (from, to) = (valid_name(from)?, valid_name(to)?);
                linkat(directory, from, directory, to, AtFlags::empty()).map_err(from_errno)?;
            }
            FileStep::Rename { from, to } => {
                renameat(directory, valid_name(from)?, directory, valid_name(to)?)
                    .map_err(from_errno)?;
            }
            FileStep::Remove { name } => {
                remove(directory, valid_name(name)?).map_err(from_errno)?;
            }
            FileStep::SyncDirectory => nix::unistd::fsync(directory).map_err(from_errno)?,
        }
        Ok(None)
    }

    fn open(&self) -> Result<Arc<DirectoryFd>, Errno> {
        let mut opened = self.opened.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(opened) = &*opened {
            return Ok(opened.clone());
        }
        let flags = OFlag::O_DIRECTORY | OFlag::O_RDONLY | OFlag::O_CLOEXEC;
        let fd = open(&self.path, flags, Mode::empty())?;
        let new = if self.lock {
            DirectoryFd::Locked(self.wait_for_lock(fd)?)
        } else {
            DirectoryFd::Shared(fd)
        };
        Ok(opened.insert(Arc::new(new)).clone())
    }

    fn wait_for_lock(&self, mut fd: OwnedFd) -> Result<Flock<OwnedFd>, Errno> {
        let end = Instant::now() + self.lock_timeout;
        loop {
            match Flock::lock(fd, FlockArg::LockExclusiveNonblock) {
                Ok(locked) => return Ok(locked),
                Err((again, Errno::EWOULDBLOCK)) if Instant::now() < end => fd = again,
                Err((_, errno)) => return Err(errno),
            }
            std::thread::sleep(LOCK_RETRY_INTERVAL);
        }
    }

    fn list(&self, prefix: &str) -> io::Result<FileStepResult> {
        let mut listed = Vec::new();
        for entry in std::fs::read_dir(&self.path)? {
            let entry = entry?;
            let Some(name) = entry.file_name().to_str().map(str::to_owned) else { continue };
            if !name.starts_with(prefix) {
                continue;
            }
            let metadata = match entry.path().symlink_metadata() {
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                metadata => metadata?,
            };
            let ctime_ns = metadata.ctime().saturating_mul(1_000_000_000) + metadata.ctime_nsec();
            let usable = self.is_usable(&metadata);
            listed.push(FileEntry { name, len: metadata.len(), ctime_ns, usable });
        }
        listed.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(FileStepResult::Listed(listed))
    }

    /// Whether a file is regular, and its mode lets the daemon's user or group read and write it.
    fn is_usable(&self, metadata: &std::fs::Metadata) -> bool {
        let own_uid = Uid::effective();
        if self.owner.is_none() && own_uid.is_root() {
            return metadata.is_file();
        }
        let (uid, gid) = self.owner.unwrap_or((own_uid.as_raw(), Gid::effective().as_raw()));
        let mode = metadata.permissions().mode();
        let by_user = metadata.uid() == uid && mode & 0o600 == 0o600;
        let by_group = metadata.gid() == gid && mode & 0o060 == 0o060;
        metadata.is_file() && (by_user || by_group)
    }

    fn create(
        &self,
        directory: &OwnedFd,
        name: &str,
        mode: u32,
        bytes: &[u8],
    ) -> Result<(), Errno> {
        if !is_file_name(name) {
            return Err(Errno::EINVAL);
        }
        remove(directory, name)?;
        let flags =
            OFlag::O_WRONLY | OFlag::O_CREAT | OFlag::O_EXCL | OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC;
        let file = File::from(openat(directory, name, flags, Mode::S_IRUSR | Mode::S_IWUSR)?);
        let written = self.write_new_file(&file, mode, bytes);
        if written.is_err() {
            let _ = remove(directory, name);
        }
        written
    }

    fn write_new_file(&self, file: &File, mode: u32, bytes: &[u8]) -> Result<(), Errno> {
        if let Some((uid, gid)) = self.owner {
            fchown(file, Some(Uid::from_raw(uid)), Some(Gid::from_raw(gid)))?;
        }
        fchmod(file, Mode::from_bits_truncate(mode))?;
        file.write_all_at(bytes, 0).and_then(|()| file.sync_all()).map_err(|error| errno(&error))
    }
}

fn valid_name(name: &str) -> Result<&str, FileError> {
    if is_file_name(name) { Ok(name) } else { Err(from_errno(Errno::EINVAL)) }
}

fn from_errno(errno: Errno) -> FileError {
    FileError::System(errno as i32)
}

fn errno(error: &io::Error) -> Errno {
    error.raw_os_error().map_or(Errno::EIO, Errno::from_raw)
}

#[allow(clippy::needless_pass_by_value)] // for map_err
fn from_io_error(error: io::Error) -> FileError {
    from_errno(errno(&error))
}

fn remove(directory: &OwnedFd, name: &str) -> Result<(), Errno> {
    match unlinkat(directory, name, UnlinkatFlags::NoRemoveDir) {
        Err(Errno::ENOENT) => Ok(()),
        done => done,
    }
}

/// Reads a regular file. A FIFO or a device in its place is an error, and is not waited for.
///
/// A daemon follows a symbolic link, as Pacemaker does. Root does not, because the directory's
/// owner could point the link at a file that only root may read.
fn read(directory: &OwnedFd, name: &str, max: u64) -> Result<Option<Vec<u8>>, FileError> {
    let mut flags = OFlag::O_RDONLY | OFlag::O_NONBLOCK | OFlag::O_CLOEXEC;
    flags.set(OFlag::O_NOFOLLOW, Uid::effective().is_root());
    let file = match openat(directory, valid_name(name)?, flags, Mode::empty()) {
        Err(Errno::ENOENT) => return Ok(None),
        file => File::from(file.map_err(from_errno)?),
    };
    let metadata = file.metadata().map_err(from_io_error)?;
    if !metadata.is_file() {
        return Err(from_errno(Errno::EINVAL));
    }
    let mut content = Vec::new();
    file.take(max.saturating_add(1)).read_to_end(&mut content).map_err(from_io_error)?;
    if content.len() as u64 > max {
        return Err(from_errno(Errno::EFBIG));
    }
    Ok(Some(content))
}

fn append(directory: &OwnedFd, name: &str, at: u64, bytes: &[u8]) -> Result<(), FileError> {
    let flags = OFlag::O_WRONLY | OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC;
    let file =
        File::from(openat(directory, valid_name(name)?, flags, Mode::empty()).map_err(from_errno)?);
    let len = file.metadata().map_err(from_io_error)?.len();
    if len < at {
        return Err(FileError::Changed);
    }
    if len > at {
        file.set_len(at).map_err(from_io_error)?;
    }
    file.write_all_at(bytes, at).and_then(|()| file.sync_data()).map_err(from_io_error)
}

/// The queues and threads that execute a daemon's `Files` requests.
pub(crate) struct Lanes<R> {
    directory: Option<Arc<StateDirectory>>,
    inbox: mpsc::UnboundedSender<Input<R>>,
    lanes: Vec<Option<LaneThread>>,
    runtime_directory: Option<Arc<StateDirectory>>,
    runtime_lane: Option<LaneThread>,
}

struct LaneThread {
    requests: thread_mpsc::Sender<(FilesId, Vec<FileStep>)>,
    queued: Arc<AtomicUsize>,
    thread: std::thread::JoinHandle<()>,
}

impl<R: Send + 'static> Lanes<R> {
    /// Creates the lanes without starting their threads. The requests of a lane fail with `ENOTDIR`
    /// if its directory is `None`.
    pub(crate) fn new(
        state_dir: Option<&Path>,
        runtime_dir: Option<&Path>,
        inbox: mpsc::UnboundedSender<Input<R>>,
    ) -> Self {
        Self {
            directory: state_dir.map(|path| {
                Arc::new(StateDirectory::locked(path).with_lock_timeout(STARTUP_LOCK_TIMEOUT))
            }),
            inbox,
            lanes: (0..Lane::COUNT).map(|_| None).collect(),
            runtime_directory: runtime_dir.map(StateDirectory::shared).map(Arc::new),
            runtime_lane: None,
        }
    }

    /// Queues a request. Its result arrives in the inbox.
    pub(crate) fn submit(&mut self, id: FilesId, lane: Lane, steps: Vec<FileStep>) {
        let len = steps.iter().map(payload_len).sum();
        if let Err(errno) = self.queue(id, lane, steps, len) {
            let outcome = Err(FilesFailed { step: 0, error: from_errno(errno) });
            let _ = self.inbox.send(Input::FilesDone { id, outcome });
        }
    }

    fn queue(
        &mut self,
        id: FilesId,
        lane: Lane,
        steps: Vec<FileStep>,
        len: usize,
    ) -> Result<(), Errno> {
        let (directory, slot) = match lane {
            Lane::RUNTIME => (&self.runtime_directory, Some(&mut self.runtime_lane)),
            _ => (&self.directory, self.lanes.get_mut(usize::from(lane.0))),
        };
        let (directory, slot) =
            (directory.as_ref().ok_or(Errno::ENOTDIR)?, slot.ok_or(Errno::EINVAL)?);
        let worker = match slot {
            Some(worker) => worker,
            None => slot.insert(start_lane(lane, directory.clone(), self.inbox.clone())?),
        };
        let queued = worker.queued.load(Ordering::Relaxed);
        if queued.saturating_add(len) > MAX_QUEUED_BYTES {
            return Err(Errno::ENOBUFS);
        }
        worker.queued.fetch_add(len, Ordering::Relaxed);
        // The thread exits only after the event loop has.
        let _ = worker.requests.send((id, steps));
        Ok(())
    }

    /// Waits up to `timeout` for the queued requests to complete.
    pub(crate) fn finish(&mut self, timeout: Duration) {
        let lanes = std::mem::take(&mut self.lanes).into_iter().flatten();
        let threads: Vec<_> =
            lanes.chain(self.runtime_lane.take()).map(|worker| worker.thread).collect();
        let end = Instant::now() + timeout;
        while threads.iter().any(|thread| !thread.is_finished()) {
            if Instant::now() >= end {
                tracing::error!(
                    "Disk writes did not complete within {timeout:?}: exiting without them"
                );
                return;
            }
            std::thread::sleep(Duration::from_millis(2));
        }
    }
}

fn start_lane<R: Send + 'static>(
    lane: Lane,
    directory: Arc<StateDirectory>,
    inbox: mpsc::UnboundedSender<Input<R>>,
) -> Result<LaneThread, Errno> {
    let (requests, receiver) = thread_mpsc::channel::<(FilesId, Vec<FileStep>)>();
    let queued = Arc::new(AtomicUsize::new(0));
    let counter = queued.clone();
    let work = move || {
        for (id, steps) in receiver {
            let outcome = directory.execute(&steps);
            counter.fetch_sub(steps.iter().map(payload_len).sum(), Ordering::Relaxed);
            if inbox.send(Input::FilesDone { id, outcome }).is_err() {
                return;
            }
        }
    };
    let name = if lane.0 == 0 { "files-0" } else { "files-1" };
    let thread = crate::threads::small(name).spawn(work).map_err(|error| errno(&error))?;
    Ok(LaneThread { requests, queued, thread })
}

/// The bytes that a queued step holds in memory.
fn payload_len(step: &FileStep) -> usize {
    match step {
        FileStep::Create { bytes, .. } | FileStep::Append { bytes, .. } => bytes.len(),
        _ => 0,
    }
}

#[cfg(test)]
mod tests;
