//! Programs of file steps: the directory, and the threads that carry them out.
//!
//! Each lane has a thread of its own, started with its first program; programs
//! wait in a queue that is bounded in bytes. The directory is opened once and
//! locked while it is open: two processes that each think that the files are
//! theirs would undo each other's work, so the second one finds it busy.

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
    FileError, FileFound, FileStep, FilesFailed, FilesId, FilesOutcome, Input, Lane, Listing, Print,
};
use tokio::sync::mpsc;

use crate::persist::is_file_name;

/// Bytes that may wait for the disk in one lane.
const QUEUED_BYTES_MAX: usize = 512 << 20;

/// How long whoever settles the files of a daemon that was killed may have them
/// when the next one starts.
const PATIENCE: Duration = Duration::from_secs(10);
const LOOK_AGAIN: Duration = Duration::from_millis(20);

/// A directory whose files are a program's own.
#[derive(Debug)]
pub struct Folder {
    path: PathBuf,
    /// To whom new files belong, where that is not who this process runs as.
    owner: Option<(u32, u32)>,
    lock: bool,
    /// How long another process that has it locked is waited for.
    patience: Duration,
    opened: Mutex<Option<Arc<Opened>>>,
}

#[derive(Debug)]
enum Opened {
    Locked(Flock<OwnedFd>),
    Shared(OwnedFd),
}

impl Opened {
    fn fd(&self) -> &OwnedFd {
        match self {
            Self::Locked(lock) => lock,
            Self::Shared(fd) => fd,
        }
    }
}

impl Folder {
    /// The directory at `path`, which need not be there yet, to be locked by its
    /// first use.
    pub fn locked(path: &Path) -> Self {
        let opened = Mutex::new(None);
        Self { path: path.into(), owner: None, lock: true, patience: Duration::ZERO, opened }
    }

    /// Waits so long for whoever has it locked.
    #[must_use]
    pub fn patient(mut self, patience: Duration) -> Self {
        self.patience = patience;
        self
    }

    /// For reading beside whoever has it locked.
    pub fn shared(path: &Path) -> Self {
        Self { lock: false, ..Self::locked(path) }
    }

    /// What is created belongs to this user and group.
    #[must_use]
    pub fn owned_by(mut self, uid: u32, gid: u32) -> Self {
        self.owner = Some((uid, gid));
        self
    }

    /// Carries steps out on the caller's thread, up to the first that fails.
    ///
    /// # Errors
    /// Which step failed, and why.
    pub fn perform(&self, steps: &[FileStep]) -> FilesOutcome {
        let mut found = Vec::new();
        for (step, number) in steps.iter().zip(0..) {
            match self.step(step) {
                Ok(what) => found.extend(what),
                Err(error) => return Err(FilesFailed { step: number, error }),
            }
        }
        Ok(found)
    }

    fn step(&self, step: &FileStep) -> Result<Option<FileFound>, FileError> {
        let folder = self.open().map_err(failed)?;
        let folder = folder.fd();
        match step {
            FileStep::List { prefix } => return self.list(prefix).map(Some).map_err(of_io),
            FileStep::Read { name, max } => {
                return Ok(Some(FileFound::Content(read(folder, name, *max)?)));
            }
            FileStep::Expect { name, is } => match read(folder, name, u64::MAX)? {
                Some(content) if !is.contains(&Print::of(&content)) => {
                    return Err(FileError::Changed);
                }
                _ => {}
            },
            FileStep::Create { name, mode, bytes } => {
                self.create(folder, name, *mode, bytes).map_err(failed)?;
            }
            FileStep::Append { name, at, bytes } => append(folder, name, *at, bytes)?,
            FileStep::Link { from, to } => {
                let (from, to) = (checked(from)?, checked(to)?);
                linkat(folder, from, folder, to, AtFlags::empty()).map_err(failed)?;
            }
            FileStep::Rename { from, to } => {
                renameat(folder, checked(from)?, folder, checked(to)?).map_err(failed)?;
            }
            FileStep::Remove { name } => remove(folder, checked(name)?).map_err(failed)?,
            FileStep::SyncFolder => nix::unistd::fsync(folder).map_err(failed)?,
        }
        Ok(None)
    }

    fn open(&self) -> Result<Arc<Opened>, Errno> {
        let mut opened = self.opened.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(opened) = &*opened {
            return Ok(opened.clone());
        }
        let flags = OFlag::O_DIRECTORY | OFlag::O_RDONLY | OFlag::O_CLOEXEC;
        let fd = open(&self.path, flags, Mode::empty())?;
        let new =
            if self.lock { Opened::Locked(self.locked_in_time(fd)?) } else { Opened::Shared(fd) };
        Ok(opened.insert(Arc::new(new)).clone())
    }

    fn locked_in_time(&self, mut fd: OwnedFd) -> Result<Flock<OwnedFd>, Errno> {
        let end = Instant::now() + self.patience;
        loop {
            match Flock::lock(fd, FlockArg::LockExclusiveNonblock) {
                Ok(locked) => return Ok(locked),
                Err((again, Errno::EWOULDBLOCK)) if Instant::now() < end => fd = again,
                Err((_, errno)) => return Err(errno),
            }
            std::thread::sleep(LOOK_AGAIN);
        }
    }

    fn list(&self, prefix: &str) -> io::Result<FileFound> {
        let mut listed = Vec::new();
        for entry in std::fs::read_dir(&self.path)? {
            let entry = entry?;
            let Some(name) = entry.file_name().to_str().map(str::to_owned) else { continue };
            if !name.starts_with(prefix) {
                continue;
            }
            let about = match entry.path().symlink_metadata() {
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                about => about?,
            };
            let ctime_ns = about.ctime().saturating_mul(1_000_000_000) + about.ctime_nsec();
            let usable = self.is_usable(&about);
            listed.push(Listing { name, len: about.len(), ctime_ns, usable });
        }
        listed.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(FileFound::Listed(listed))
    }

    fn is_usable(&self, about: &std::fs::Metadata) -> bool {
        let me = Uid::effective();
        if self.owner.is_none() && me.is_root() {
            return about.is_file();
        }
        let (uid, gid) = self.owner.unwrap_or((me.as_raw(), Gid::effective().as_raw()));
        let mode = about.permissions().mode();
        let by_user = about.uid() == uid && mode & 0o600 == 0o600;
        let by_group = about.gid() == gid && mode & 0o060 == 0o060;
        about.is_file() && (by_user || by_group)
    }

    fn create(&self, folder: &OwnedFd, name: &str, mode: u32, bytes: &[u8]) -> Result<(), Errno> {
        if !is_file_name(name) {
            return Err(Errno::EINVAL);
        }
        remove(folder, name)?;
        let flags =
            OFlag::O_WRONLY | OFlag::O_CREAT | OFlag::O_EXCL | OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC;
        let file = File::from(openat(folder, name, flags, Mode::S_IRUSR | Mode::S_IWUSR)?);
        let written = self.fill(&file, mode, bytes);
        if written.is_err() {
            let _ = remove(folder, name);
        }
        written
    }

    fn fill(&self, file: &File, mode: u32, bytes: &[u8]) -> Result<(), Errno> {
        if let Some((uid, gid)) = self.owner {
            fchown(file, Some(Uid::from_raw(uid)), Some(Gid::from_raw(gid)))?;
        }
        fchmod(file, Mode::from_bits_truncate(mode))?;
        file.write_all_at(bytes, 0).and_then(|()| file.sync_all()).map_err(|error| errno(&error))
    }
}

fn checked(name: &str) -> Result<&str, FileError> {
    if is_file_name(name) { Ok(name) } else { Err(failed(Errno::EINVAL)) }
}

fn failed(errno: Errno) -> FileError {
    FileError::System(errno as i32)
}

fn errno(error: &io::Error) -> Errno {
    error.raw_os_error().map_or(Errno::EIO, Errno::from_raw)
}

#[allow(clippy::needless_pass_by_value)] // for map_err
fn of_io(error: io::Error) -> FileError {
    failed(errno(&error))
}

fn remove(folder: &OwnedFd, name: &str) -> Result<(), Errno> {
    match unlinkat(folder, name, UnlinkatFlags::NoRemoveDir) {
        Err(Errno::ENOENT) => Ok(()),
        done => done,
    }
}

/// What a file holds; a fifo or a device in its place is not waited for.
///
/// A daemon follows a symbolic link, as Pacemaker does. Root does not, because the directory's
/// owner could point the link at a file that only root may read.
fn read(folder: &OwnedFd, name: &str, max: u64) -> Result<Option<Vec<u8>>, FileError> {
    let mut flags = OFlag::O_RDONLY | OFlag::O_NONBLOCK | OFlag::O_CLOEXEC;
    flags.set(OFlag::O_NOFOLLOW, Uid::effective().is_root());
    let file = match openat(folder, checked(name)?, flags, Mode::empty()) {
        Err(Errno::ENOENT) => return Ok(None),
        file => File::from(file.map_err(failed)?),
    };
    let about = file.metadata().map_err(of_io)?;
    if !about.is_file() {
        return Err(failed(Errno::EINVAL));
    }
    let mut content = Vec::new();
    file.take(max.saturating_add(1)).read_to_end(&mut content).map_err(of_io)?;
    if content.len() as u64 > max {
        return Err(failed(Errno::EFBIG));
    }
    Ok(Some(content))
}

fn append(folder: &OwnedFd, name: &str, at: u64, bytes: &[u8]) -> Result<(), FileError> {
    let flags = OFlag::O_WRONLY | OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC;
    let file = File::from(openat(folder, checked(name)?, flags, Mode::empty()).map_err(failed)?);
    let len = file.metadata().map_err(of_io)?.len();
    if len < at {
        return Err(FileError::Changed);
    }
    if len > at {
        file.set_len(at).map_err(of_io)?;
    }
    file.write_all_at(bytes, at).and_then(|()| file.sync_data()).map_err(of_io)
}

/// The lanes of a daemon.
pub(crate) struct Lanes<R> {
    folder: Option<Arc<Folder>>,
    inbox: mpsc::UnboundedSender<Input<R>>,
    lanes: Vec<Option<Running>>,
    runtime_folder: Option<Arc<Folder>>,
    runtime_lane: Option<Running>,
}

struct Running {
    programs: thread_mpsc::Sender<(FilesId, Vec<FileStep>)>,
    queued: Arc<AtomicUsize>,
    thread: std::thread::JoinHandle<()>,
}

impl<R: Send + 'static> Lanes<R> {
    /// Of a directory; without one every program fails.
    pub(crate) fn new(folder: Option<&Path>, inbox: mpsc::UnboundedSender<Input<R>>) -> Self {
        let folder = folder.map(|path| Arc::new(Folder::locked(path).patient(PATIENCE)));
        let lanes = (0..Lane::COUNT).map(|_| None).collect();
        Self { folder, inbox, lanes, runtime_folder: None, runtime_lane: None }
    }

    /// The lanes of a daemon's state directory, and that of its runtime directory.
    pub(crate) fn of(config: &crate::Config, inbox: mpsc::UnboundedSender<Input<R>>) -> Self {
        let runtime_folder = config.runtime_folder.as_deref().map(Folder::shared).map(Arc::new);
        Self { runtime_folder, ..Self::new(config.state_folder.as_deref(), inbox) }
    }

    /// Queues a program.
    pub(crate) fn perform(&mut self, id: FilesId, lane: Lane, steps: Vec<FileStep>) {
        let len = steps.iter().map(bytes).sum();
        if let Err(errno) = self.queue(id, lane, steps, len) {
            let outcome = Err(FilesFailed { step: 0, error: failed(errno) });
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
        let (folder, slot) = match lane {
            Lane::RUNTIME => (&self.runtime_folder, Some(&mut self.runtime_lane)),
            _ => (&self.folder, self.lanes.get_mut(usize::from(lane.0))),
        };
        let (folder, slot) = (folder.as_ref().ok_or(Errno::ENOTDIR)?, slot.ok_or(Errno::EINVAL)?);
        let running = match slot {
            Some(running) => running,
            None => slot.insert(start(lane, folder.clone(), self.inbox.clone())?),
        };
        let queued = running.queued.load(Ordering::Relaxed);
        if queued.saturating_add(len) > QUEUED_BYTES_MAX {
            return Err(Errno::ENOBUFS);
        }
        running.queued.fetch_add(len, Ordering::Relaxed);
        // The thread ends only after the loop, whose inbox it sends to.
        let _ = running.programs.send((id, steps));
        Ok(())
    }

    /// Lets the threads do what was asked for, but waits no longer than `patience`.
    pub(crate) fn finish(&mut self, patience: Duration) {
        let lanes = std::mem::take(&mut self.lanes).into_iter().flatten();
        let threads: Vec<_> =
            lanes.chain(self.runtime_lane.take()).map(|running| running.thread).collect();
        let end = Instant::now() + patience;
        while threads.iter().any(|thread| !thread.is_finished()) {
            if Instant::now() >= end {
                tracing::error!(
                    "Disk writes did not complete within {patience:?}: exiting without them"
                );
                return;
            }
            std::thread::sleep(Duration::from_millis(2));
        }
    }
}

fn start<R: Send + 'static>(
    lane: Lane,
    folder: Arc<Folder>,
    inbox: mpsc::UnboundedSender<Input<R>>,
) -> Result<Running, Errno> {
    let (programs, arriving) = thread_mpsc::channel::<(FilesId, Vec<FileStep>)>();
    let queued = Arc::new(AtomicUsize::new(0));
    let counter = queued.clone();
    let work = move || {
        for (id, steps) in arriving {
            let outcome = folder.perform(&steps);
            counter.fetch_sub(steps.iter().map(bytes).sum(), Ordering::Relaxed);
            if inbox.send(Input::FilesDone { id, outcome }).is_err() {
                return;
            }
        }
    };
    let name = if lane.0 == 0 { "files-0" } else { "files-1" };
    let thread = crate::threads::small(name).spawn(work).map_err(|error| errno(&error))?;
    Ok(Running { programs, queued, thread })
}

/// What a step keeps in memory until it is done.
fn bytes(step: &FileStep) -> usize {
    match step {
        FileStep::Create { bytes, .. } | FileStep::Append { bytes, .. } => bytes.len(),
        _ => 0,
    }
}

#[cfg(test)]
mod tests;
