//! The pid file, whose lock prevents a second instance of the daemon.
//!
//! Only the lock counts, and the pid is informational. A file left by a crash is therefore taken
//! over, even if another process has its pid.

use std::fs::{File, OpenOptions};
use std::io::{self, Read, Seek, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use nix::fcntl::{Flock, FlockArg};

/// A locked pid file. Dropping it removes the file.
#[derive(Debug)]
pub(crate) struct PidFile {
    path: PathBuf,
    lock: Flock<File>,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum PidFileError {
    #[error("Another instance is already running: pid {pid} holds {}", .path.display())]
    AlreadyRunning { path: PathBuf, pid: String },
    /// The path is a symbolic link, a FIFO or a directory, or the file has a second hard link.
    #[error("pid file {} is a link or not a regular file; remove it", .path.display())]
    NotRegular { path: PathBuf },
    #[error("pid file {}: {error}", .path.display())]
    System { path: PathBuf, error: io::Error },
}

impl PidFile {
    /// Locks the file and writes this process's pid into it.
    pub(crate) fn acquire(path: &Path) -> Result<Self, PidFileError> {
        let system = |error: io::Error| PidFileError::System { path: path.into(), error };
        loop {
            let file = open_regular(path)?;
            let lock = Flock::lock(file, FlockArg::LockExclusiveNonblock);
            let mut lock = lock.map_err(|(file, errno)| match errno {
                nix::errno::Errno::EWOULDBLOCK => already_running(path, file),
                errno => system(errno.into()),
            })?;
            if !is_file_at(path, &lock) {
                // The previous holder removed the file between the open and the lock.
                continue;
            }
            lock.set_len(0).map_err(system)?;
            writeln!(lock, "{}", std::process::id()).map_err(system)?;
            return Ok(Self { path: path.into(), lock });
        }
    }
}

impl Drop for PidFile {
    fn drop(&mut self) {
        // Remove the file while it is still locked, so that it cannot be a successor's.
        if is_file_at(&self.path, &self.lock) {
            let _ = std::fs::remove_file(&self.path);
        }
    }
}

fn open_regular(path: &Path) -> Result<File, PidFileError> {
    let mut options = OpenOptions::new();
    options.read(true).write(true).create(true).truncate(false).mode(0o644);
    options.custom_flags(libc::O_NOFOLLOW | libc::O_NONBLOCK | libc::O_NOCTTY);
    let file = options.open(path).map_err(|error| match error.raw_os_error() {
        Some(libc::ELOOP | libc::EISDIR | libc::ENXIO) => {
            PidFileError::NotRegular { path: path.into() }
        }
        _ => PidFileError::System { path: path.into(), error },
    })?;
    let is_regular =
        file.metadata().is_ok_and(|metadata| metadata.is_file() && metadata.nlink() <= 1);
    if is_regular { Ok(file) } else { Err(PidFileError::NotRegular { path: path.into() }) }
}

fn already_running(path: &Path, mut file: File) -> PidFileError {
    let mut text = String::new();
    let _ = file.rewind();
    let _ = file.take(20).read_to_string(&mut text);
    let pid = text.trim();
    let pid = if pid.is_empty() { "(not written yet)" } else { pid };
    PidFileError::AlreadyRunning { path: path.into(), pid: pid.to_string() }
}

fn is_file_at(path: &Path, file: &File) -> bool {
    let (at_path, open) = (std::fs::symlink_metadata(path), file.metadata());
    matches!((at_path, open), (Ok(a), Ok(b)) if a.dev() == b.dev() && a.ino() == b.ino())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_holder_at_a_time() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("d.pid");
        let held = PidFile::acquire(&path).unwrap();
        let own = std::process::id();
        assert_eq!(std::fs::read_to_string(&path).unwrap(), format!("{own}\n"));
        let error = PidFile::acquire(&path).unwrap_err().to_string();
        assert!(error.contains(&format!("pid {own}")), "{error}");
        drop(held);
        assert!(!path.exists());
        PidFile::acquire(&path).unwrap();
    }

    #[test]
    fn a_stale_file_is_taken_over_whole() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("d.pid");
        std::fs::write(&path, "99999999 and a long tail\n").unwrap();
        let _held = PidFile::acquire(&path).unwrap();
        assert_eq!(std::fs::read_to_string(&path).unwrap(), format!("{}\n", std::process::id()));
    }

    #[test]
    fn what_is_not_a_plain_file_is_refused_and_left_alone() {
        let dir = tempfile::tempdir().unwrap();
        let victim = dir.path().join("victim");
        std::fs::write(&victim, "mine").unwrap();
        let link = dir.path().join("link");
        std::os::unix::fs::symlink(&victim, &link).unwrap();
        let twin = dir.path().join("twin");
        std::fs::hard_link(&victim, &twin).unwrap();
        let pipe = dir.path().join("pipe");
        nix::unistd::mkfifo(&pipe, nix::sys::stat::Mode::S_IRWXU).unwrap();
        for path in [link, twin, pipe, dir.path().to_path_buf()] {
            let error = PidFile::acquire(&path).unwrap_err();
            assert!(matches!(error, PidFileError::NotRegular { .. }), "{error}");
        }
        assert_eq!(std::fs::read_to_string(&victim).unwrap(), "mine");
    }
}
