//! The two files of a daemon's event journal.
//!
//! Daemons that run as root write to a directory of the cluster user. They therefore follow no
//! symbolic link below the state directory, and refuse a file that has another name as well.

use std::fs::{DirBuilder, File, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, FileExt, MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::PathBuf;

use event_journal::{DIRECTORY, FILE_SUFFIX};
use nix::fcntl::{OFlag, openat, renameat};
use nix::sys::stat::Mode;

use super::JournalConfig;

/// A file of this size replaces the previous one.
const MAX_FILE_BYTES: u64 = 2 << 20;

pub(super) struct JournalFile {
    config: JournalConfig,
    name: String,
    file: Option<File>,
}

impl JournalFile {
    pub(super) fn new(config: JournalConfig, daemon: &str) -> Self {
        Self { config, name: format!("{daemon}{FILE_SUFFIX}"), file: None }
    }

    pub(super) fn path(&self) -> PathBuf {
        self.config.state_dir.join(DIRECTORY).join(&self.name)
    }

    /// Appends whole lines, or nothing.
    pub(super) fn append(&mut self, lines: &[u8]) -> io::Result<()> {
        let is_usable = |file: &File| {
            file.metadata().is_ok_and(|it| it.nlink() > 0 && it.len() < MAX_FILE_BYTES)
        };
        let mut file = match self.file.take().filter(is_usable) {
            Some(file) => file,
            None => self.open()?,
        };
        let valid_len = file.metadata()?.len();
        file.write_all(lines).inspect_err(|_| drop(file.set_len(valid_len)))?;
        self.file = Some(file);
        Ok(())
    }

    /// Errors are ignored, because the next write reports a failing disk.
    pub(super) fn sync(&self) {
        if let Some(file) = &self.file {
            let _ = file.sync_data();
        }
    }

    fn open(&self) -> io::Result<File> {
        let directory = self.open_directory()?;
        let mut file = self.open_in(&directory)?;
        if file.metadata()?.len() >= MAX_FILE_BYTES {
            file.sync_data()?;
            renameat(&directory, &*self.name, &directory, &*format!("{}.1", self.name))?;
            file = self.open_in(&directory)?;
        }
        directory.sync_all()?;
        // A power loss may have left part of a line.
        let (len, mut last) = (file.metadata()?.len(), *b"\n");
        file.read_at(&mut last, len.saturating_sub(1))?;
        if last != *b"\n" {
            file.write_all(b"\n")?;
        }
        Ok(file)
    }

    fn open_directory(&self) -> io::Result<File> {
        let path = self.config.state_dir.join(DIRECTORY);
        match DirBuilder::new().mode(0o700).create(&path) {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
            _ => {}
        }
        let flags = libc::O_DIRECTORY | libc::O_NOFOLLOW;
        let directory = File::options().read(true).custom_flags(flags).open(path)?;
        self.set_access(&directory, 0o755);
        Ok(directory)
    }

    fn open_in(&self, directory: &File) -> io::Result<File> {
        let flags = OFlag::O_RDWR | OFlag::O_APPEND | OFlag::O_CREAT | OFlag::O_NONBLOCK;
        let flags = flags | OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC;
        let file =
            File::from(openat(directory, &*self.name, flags, Mode::S_IRUSR | Mode::S_IWUSR)?);
        let metadata = file.metadata()?;
        if !metadata.is_file() || metadata.nlink() != 1 {
            return Err(io::Error::other("it is not a regular file with one name"));
        }
        self.set_access(&file, 0o644);
        Ok(file)
    }

    /// Sets the mode, and gives the file to the owner of the state directory. A daemon that may not
    /// do this can still write its events.
    fn set_access(&self, file: &File, public_mode: u32) {
        let mode = if self.config.is_public { public_mode } else { public_mode & 0o700 };
        let _ = file.set_permissions(Permissions::from_mode(mode));
        if let Ok(parent) = self.config.state_dir.metadata() {
            let _ = std::os::unix::fs::fchown(file, Some(parent.uid()), Some(parent.gid()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn journal() -> (tempfile::TempDir, JournalFile) {
        let directory = tempfile::tempdir().unwrap();
        let config = JournalConfig { state_dir: directory.path().into(), is_public: false };
        (directory, JournalFile::new(config, "d"))
    }

    #[test]
    fn two_files_bound_the_size() {
        let (_directory, mut journal) = journal();
        let line = [vec![b'x'; (1 << 20) - 1], vec![b'\n']].concat();
        (0..7).for_each(|_| journal.append(&line).unwrap());
        let files = journal.path().parent().unwrap().read_dir().unwrap();
        let mut sizes: Vec<u64> = files.map(|it| it.unwrap().metadata().unwrap().len()).collect();
        sizes.sort_unstable();
        assert_eq!(sizes, [1 << 20, MAX_FILE_BYTES]);
        assert_eq!(journal.path().metadata().unwrap().mode() & 0o777, 0o600);
    }

    #[test]
    fn a_torn_line_is_ended_and_a_deleted_file_is_created_again() {
        let (_directory, mut journal) = journal();
        journal.append(b"lost\n").unwrap();
        std::fs::remove_file(journal.path()).unwrap();
        std::fs::write(journal.path(), "torn").unwrap();
        journal.append(b"new\n").unwrap();
        assert_eq!(std::fs::read(journal.path()).unwrap(), b"torn\nnew\n");
    }

    #[test]
    fn links_to_other_files_are_refused() {
        let (directory, mut journal) = journal();
        let other = directory.path().join("other");
        std::fs::write(&other, "").unwrap();
        std::fs::create_dir(journal.path().parent().unwrap()).unwrap();
        std::os::unix::fs::symlink(&other, journal.path()).unwrap();
        assert!(journal.append(b"x\n").is_err());
        std::fs::remove_file(journal.path()).unwrap();
        std::fs::hard_link(&other, journal.path()).unwrap();
        assert!(journal.append(b"x\n").is_err());
        assert_eq!(std::fs::read(other).unwrap(), b"");
    }
}
