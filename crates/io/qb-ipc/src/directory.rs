//! The directory in `/dev/shm` that holds one connection's files.
//!
//! The server creates it with an unpredictable name, creates the files while it still owns it, and
//! then hands it over to the client. The client can change it at will from then on, so the server
//! identifies it by device and inode and never follows a link in it.

use std::fs::{self, File};
use std::io;
use std::os::fd::AsFd;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::fcntl::{FallocateFlags, OFlag, fallocate, open, openat};
use nix::sys::stat::{FileStat, Mode, SFlag, fchmod, fstat};
use nix::unistd::{Gid, Uid, UnlinkatFlags, fchown, mkdtemp, unlinkat};

use crate::access::{FileAccess, Peer};
use crate::syscall;

/// The default parent of the connection directories.
pub(crate) const SHM_ROOT: &str = "/dev/shm";
/// The parents of the connection directories while [`SHM_ROOT`] is full: for a server that runs as
/// root, and for one that runs as the cluster user.
const SPARE_ROOTS: [&str; 2] = ["/run", "/run/crm"];
/// The prefix of the file names in a connection directory.
pub(crate) const PREFIX: &str = "qb";
/// At most this many files are removed from a directory. The server creates far fewer, so any more
/// are the client's.
const MAX_ENTRIES: usize = 64;

/// A connection's directory, which is removed on drop.
pub(crate) struct Directory {
    path: PathBuf,
    device: u64,
    inode: u64,
    /// Open until the directory is handed over.
    fd: Option<File>,
}

impl Directory {
    /// Creates a directory in `root` that only the server can access. As in libqb, its name has
    /// both process IDs and `socket_fd`, the descriptor of the stream socket.
    pub(crate) fn create(root: &Path, client_pid: u32, socket_fd: i32) -> io::Result<Self> {
        let server = std::process::id();
        let path = mkdtemp(&root.join(format!("qb-{server}-{client_pid}-{socket_fd}-XXXXXX")))?;
        let fd = File::from(open(&path, directory_flags(), Mode::empty())?);
        let meta = fd.metadata()?;
        Ok(Self { path, device: meta.dev(), inode: meta.ino(), fd: Some(fd) })
    }

    /// The directory's path followed by [`PREFIX`].
    pub(crate) fn base(&self) -> String {
        format!("{}/{PREFIX}", self.path.display())
    }

    /// Creates the file `name` with the owner and mode of `access`. All `len` bytes are allocated,
    /// so that a full file system fails here instead of raising SIGBUS later.
    pub(crate) fn create_file(
        &self,
        name: &str,
        len: usize,
        access: &FileAccess,
    ) -> io::Result<File> {
        let dir = self.fd.as_ref().ok_or(io::ErrorKind::NotFound)?;
        let flags = OFlag::O_RDWR | OFlag::O_CREAT | OFlag::O_EXCL | OFlag::O_NOFOLLOW;
        let fd = openat(dir, name, flags | OFlag::O_CLOEXEC, Mode::from_bits_truncate(0o600))?;
        let len = i64::try_from(len).map_err(io::Error::other)?;
        nix::unistd::ftruncate(&fd, len)?;
        retry_on_eintr(|| fallocate(&fd, FallocateFlags::empty(), 0, len))?;
        set_owner(&fd, access.uid, access.gid)?;
        fchmod(&fd, Mode::from_bits_truncate(access.mode))?;
        Ok(File::from(fd))
    }

    /// Makes the client the owner, after all files have been created. With `applies_ownership`, the
    /// IDs in `access` override the client's, as they do for SHM in libqb.
    pub(crate) fn hand_over(
        &mut self,
        peer: &Peer,
        access: &FileAccess,
        applies_ownership: bool,
    ) -> io::Result<()> {
        let dir = self.fd.take().ok_or(io::ErrorKind::NotFound)?;
        fchmod(&dir, Mode::from_bits_truncate(0o770))?;
        set_owner(&dir, Some(peer.credentials.uid), Some(peer.credentials.gid))?;
        if applies_ownership {
            set_owner(&dir, access.uid, access.gid)?;
        }
        Ok(())
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        let Ok(fd) = open(&self.path, directory_flags(), Mode::empty()) else { return };
        let dir = File::from(fd);
        let is_same_directory =
            dir.metadata().is_ok_and(|m| (m.dev(), m.ino()) == (self.device, self.inode));
        if is_same_directory {
            remove_files(&dir, &self.path);
            let _ = fs::remove_dir(&self.path);
        }
    }
}

/// The directory that this process uses while [`SHM_ROOT`] is full.
pub(crate) fn spare_root() -> &'static Path {
    Path::new(SPARE_ROOTS[usize::from(!nix::unistd::geteuid().is_root())])
}

/// The root below which a client opens a file that the server has named: `usual`, unless the file
/// is in a connection directory of a spare root. Those roots also hold other programs' files.
fn root_of<'a>(name: &str, usual: &'a Path) -> &'a Path {
    let has_file = |root: &&Path| {
        let parts = components(root, name).unwrap_or_default();
        matches!(&parts[..], [directory, _] if server_pid(directory.as_ref()).is_some())
    };
    SPARE_ROOTS.into_iter().map(Path::new).find(has_file).unwrap_or(usual)
}

/// Removes the directories `qb-<pid>-...` of dead servers from `root`, which is usually `/dev/shm`,
/// and returns their number. Symbolic links and other names are left alone.
pub fn reap(root: &Path) -> io::Result<usize> {
    let mut removed = 0;
    for entry in fs::read_dir(root)? {
        let Ok(entry) = entry else { continue };
        let dead = server_pid(&entry.file_name()).is_some_and(|pid| !syscall::process_exists(pid));
        if !dead {
            continue;
        }
        let path = entry.path();
        // This fails for a symbolic link and for anything else that is not a directory.
        let Ok(fd) = open(&path, directory_flags(), Mode::empty()) else { continue };
        remove_files(&File::from(fd), &path);
        removed += usize::from(fs::remove_dir(&path).is_ok());
    }
    Ok(removed)
}

/// The server's process ID, if this is the name of a libqb connection directory.
fn server_pid(name: &std::ffi::OsStr) -> Option<u32> {
    let mut parts = name.to_str()?.strip_prefix("qb-")?.split('-');
    let server = parts.next()?.parse().ok()?;
    let _client: u32 = parts.next()?.parse().ok()?;
    let _socket_fd: u32 = parts.next()?.parse().ok()?;
    let unique = parts.next()?.len() == 6;
    (unique && parts.next().is_none()).then_some(server)
}

/// Unlinks the entries of a directory, except subdirectories. Links are not followed.
fn remove_files(dir: &File, path: &Path) {
    let Ok(entries) = fs::read_dir(path) else { return };
    for entry in entries.take(MAX_ENTRIES).flatten() {
        let _ = unlinkat(dir, entry.file_name().as_os_str(), UnlinkatFlags::NoRemoveDir);
    }
}

/// Changes the owner and group. As in libqb, a lack of permission is not an error.
fn set_owner(fd: &impl AsFd, uid: Option<u32>, gid: Option<u32>) -> io::Result<()> {
    match fchown(fd, uid.map(Uid::from_raw), gid.map(Gid::from_raw)) {
        Ok(()) | Err(Errno::EPERM) => Ok(()),
        Err(e) => Err(e.into()),
    }
}

fn retry_on_eintr(mut call: impl FnMut() -> nix::Result<()>) -> io::Result<()> {
    loop {
        match call() {
            Err(Errno::EINTR) => {}
            result => return Ok(result?),
        }
    }
}

fn directory_flags() -> OFlag {
    OFlag::O_RDONLY | OFlag::O_DIRECTORY | OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC
}

/// Opens a file that the server has named, on behalf of a client that does not trust the name.
///
/// The file must be a regular file with one link and at least `len` bytes. It must be directly in a
/// subdirectory of `root` or, for older servers, in `root` itself. Its owner must be the user
/// `server`, user 0 or the client. No symbolic link below `root` is followed. A connection directory
/// may also be in a spare root.
pub(crate) fn open_server_file(
    root: &Path,
    name: &str,
    len: usize,
    server: u32,
) -> io::Result<File> {
    let refuse =
        |reason: &str| io::Error::new(io::ErrorKind::PermissionDenied, format!("{name}: {reason}"));
    let root = root_of(name, root);
    let parts = components(root, name)
        .ok_or_else(|| refuse("not a path in the shared memory directory"))?;
    let flags = OFlag::O_PATH | OFlag::O_DIRECTORY | OFlag::O_CLOEXEC;
    let mut dir = open(root, flags, Mode::empty())?;
    let (file, dirs) = parts.split_last().ok_or_else(|| refuse("empty"))?;
    for part in dirs {
        dir = openat(&dir, part.as_str(), flags | OFlag::O_NOFOLLOW, Mode::empty())?;
    }
    let flags = OFlag::O_RDWR | OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC | OFlag::O_NONBLOCK;
    let fd = openat(&dir, file.as_str(), flags, Mode::empty())?;
    let stat: FileStat = fstat(&fd)?;
    if SFlag::from_bits_truncate(stat.st_mode) & SFlag::S_IFMT != SFlag::S_IFREG {
        return Err(refuse("not a regular file"));
    }
    if stat.st_nlink > 1 {
        return Err(refuse("linked more than once"));
    }
    if ![0, server, nix::unistd::geteuid().as_raw()].contains(&stat.st_uid) {
        return Err(refuse("owned by an unexpected user"));
    }
    if usize::try_from(stat.st_size).is_ok_and(|size| size >= len) {
        return Ok(File::from(fd));
    }
    Err(refuse("too short"))
}

/// The one or two path components of `name` below `root`, or `None` if it is anywhere else.
fn components(root: &Path, name: &str) -> Option<Vec<String>> {
    let below = match name.strip_prefix(root.to_str()?) {
        Some(rest) => rest.strip_prefix('/')?.to_string(),
        // libqb 1 sends names without a directory and without the prefix.
        None if !name.contains('/') => format!("qb-{name}"),
        None => return None,
    };
    let parts: Vec<String> = below.split('/').map(str::to_string).collect();
    let is_plain = |part: &String| !part.is_empty() && part != "." && part != "..";
    (parts.len() <= 2 && parts.iter().all(is_plain)).then_some(parts)
}

/// Removes the directory that contains the file `name`, after its server has died. The directory's
/// name must have that server's process ID.
pub(crate) fn remove_dead_server_directory(root: &Path, name: &str, server: u32) {
    let root = root_of(name, root);
    let Some(parts) = components(root, name) else { return };
    let [dir, _] = parts.as_slice() else { return };
    if server_pid(dir.as_ref()) != Some(server) {
        return;
    }
    let path = root.join(dir);
    let Ok(fd) = open(&path, directory_flags(), Mode::empty()) else { return };
    remove_files(&File::from(fd), &path);
    let _ = fs::remove_dir(&path);
}

/// Removes a service's socket file if no process listens on it. It is an error if one does, or if
/// the path is not a socket.
pub(crate) fn remove_stale_socket(path: &Path) -> io::Result<()> {
    let meta = match fs::symlink_metadata(path) {
        Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(()),
        other => other?,
    };
    let refuse =
        |kind, reason: &str| Err(io::Error::new(kind, format!("{}: {reason}", path.display())));
    if !std::os::unix::fs::FileTypeExt::is_socket(&meta.file_type()) {
        return refuse(io::ErrorKind::AlreadyExists, "exists and is not a socket");
    }
    match std::os::unix::net::UnixStream::connect(path) {
        Ok(_) => refuse(io::ErrorKind::AddrInUse, "another process is listening on this socket"),
        Err(e) if e.kind() == io::ErrorKind::ConnectionRefused => fs::remove_file(path),
        Err(e) => Err(e),
    }
}

/// Lets every user connect to a socket file. The access rule decides during the handshake.
pub(crate) fn make_socket_accessible(path: &Path) -> io::Result<()> {
    fs::set_permissions(path, fs::Permissions::from_mode(0o777))
}

#[cfg(test)]
mod tests;
