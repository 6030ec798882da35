//! Maps service names to socket addresses.
//!
//! Abstract names are padded with zeroes to the full length of `sun_path`, because libqb passes
//! `sizeof(struct sockaddr_un)` to `bind` and `connect`. An unpadded name would be a different
//! address. If `/etc/libqb/force-filesystem-sockets` exists, services use socket files instead.

use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::SocketAddr;
use std::path::{Path, PathBuf};

/// If this file exists, services use socket files instead of abstract names.
const FORCE_FILE: &str = "/etc/libqb/force-filesystem-sockets";
/// The directory of sockets with paths. It must match the one that the distribution's libqb was
/// built with, so it is a setting of the build. The default is Debian's.
const SOCKET_DIRECTORY: &str = match option_env!("SYSTOLE_QB_SOCKET_DIR") {
    Some(directory) => directory,
    None => "/tmp",
};
/// The size of `sun_path`.
const SUN_PATH: usize = 108;
/// The longest abstract name. One byte is the leading NUL, and one is the terminator.
const MAX_NAME_LEN: usize = SUN_PATH - 2;

/// How service names become addresses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Naming {
    /// In the abstract socket namespace, of which each network namespace has its own.
    Abstract,
    /// As a socket file in this directory.
    Filesystem(PathBuf),
}

impl Naming {
    /// The naming that libqb uses on this machine.
    pub fn from_system() -> Self {
        Self::from_force_file(Path::new(FORCE_FILE), Path::new(SOCKET_DIRECTORY))
    }

    /// [`Naming::Filesystem`] in `directory` if `force_file` exists.
    pub fn from_force_file(force_file: &Path, directory: &Path) -> Self {
        if force_file.exists() { Self::Filesystem(directory.into()) } else { Self::Abstract }
    }

    /// The address of a service's stream socket.
    pub(crate) fn service(&self, name: &str) -> io::Result<SocketAddr> {
        validate_name(name)?;
        match self {
            Self::Abstract => padded_abstract_address(name),
            Self::Filesystem(directory) => SocketAddr::from_pathname(directory.join(name)),
        }
    }

    /// The path of a service's stream socket, if it has one.
    pub(crate) fn path(&self, name: &str) -> Option<PathBuf> {
        match self {
            Self::Abstract => None,
            Self::Filesystem(directory) => Some(directory.join(name)),
        }
    }
}

/// The address of a connection's datagram socket. The name begins with a slash, but is abstract
/// even if services use socket files.
pub(crate) fn datagram(base: &str, suffix: &str) -> io::Result<SocketAddr> {
    padded_abstract_address(&format!("{base}-{suffix}"))
}

fn validate_name(name: &str) -> io::Result<()> {
    let is_plain = !name.is_empty() && !name.contains(['/', '\0']) && name != "." && name != "..";
    if is_plain && name.len() <= MAX_NAME_LEN {
        return Ok(());
    }
    Err(io::Error::new(io::ErrorKind::InvalidInput, format!("invalid service name {name:?}")))
}

fn padded_abstract_address(name: &str) -> io::Result<SocketAddr> {
    if name.len() > MAX_NAME_LEN {
        let text = format!("socket name {name:?} is longer than {MAX_NAME_LEN} bytes");
        return Err(io::Error::new(io::ErrorKind::InvalidInput, text));
    }
    let mut bytes = [0; SUN_PATH - 1];
    bytes[..name.len()].copy_from_slice(name.as_bytes());
    SocketAddr::from_abstract_name(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn abstract_names_fill_the_address() {
        let address = Naming::Abstract.service("cpg").unwrap();
        let name = address.as_abstract_name().unwrap();
        assert_eq!(name.len(), 107);
        assert_eq!(&name[..4], b"cpg\0");
        assert!(name[3..].iter().all(|b| *b == 0));
    }

    #[test]
    fn names_with_slashes_or_without_letters_are_refused() {
        for name in ["", ".", "..", "../cpg", "a/b", "a\0b", &"x".repeat(107)] {
            assert!(Naming::Abstract.service(name).is_err(), "{name:?}");
            assert!(Naming::Filesystem("/run".into()).service(name).is_err(), "{name:?}");
        }
        assert!(Naming::Abstract.service(&"x".repeat(106)).is_ok());
    }

    #[test]
    fn the_force_file_decides() {
        let here = Path::new("/proc/self/status");
        let run = Path::new("/run/x");
        assert_eq!(Naming::from_force_file(here, run), Naming::Filesystem(run.into()));
        assert_eq!(Naming::from_force_file(Path::new("/nonexistent"), run), Naming::Abstract);
    }
}
