//! The key file, `/etc/corosync/authkey`.

use std::fmt;
use std::fs::{Metadata, OpenOptions};
use std::io::{self, Read};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use zeroize::Zeroizing;

const O_NONBLOCK: i32 = nix::libc::O_NONBLOCK;

/// The minimum key length in bytes, which is the same as corosync-keygen's.
pub const MIN_LEN: usize = 128;
/// The maximum key length in bytes. Like upstream, Systole reads only this much of a longer file.
pub const MAX_LEN: usize = 4096;

/// The secret that the nodes of a cluster share. It is wiped on drop, and never printed.
#[derive(Clone)]
pub struct Authkey {
    bytes: Zeroizing<Vec<u8>>,
}

impl fmt::Debug for Authkey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Authkey({} bytes)", self.bytes.len())
    }
}

/// Why a key cannot be used. The daemon then refuses to start, and never falls back to clear text.
#[derive(Debug, thiserror::Error)]
pub enum KeyError {
    #[error(
        "Could not open {}: {error}; copy the key from another node or create one with \
         corosync-keygen",
        path.display()
    )]
    Unreadable { path: PathBuf, error: io::Error },
    /// The path is not a regular file. Reading any other kind of file could block forever.
    #[error("the key {} is not a regular file", path.display())]
    NotRegularFile { path: PathBuf },
    /// The key has only `len` bytes, which is less than [`MIN_LEN`].
    #[error(
        "Could only read {} bits of minimum {} bits from {}; create a key with corosync-keygen",
        len * 8,
        MIN_LEN * 8,
        path.display()
    )]
    TooShort { path: PathBuf, len: usize },
}

/// A key that was read from a file.
#[derive(Debug)]
pub struct LoadedKey {
    pub key: Authkey,
    /// A warning with the remedy, if the key is trivial or other users have access to it.
    pub warning: Option<String>,
}

impl Authkey {
    /// Validates a key that is given as `totem.key` in corosync.conf.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, KeyError> {
        Self::validated(Path::new("totem.key"), bytes)
    }

    /// Makes a key from the first [`MAX_LEN`] bytes, and fails if there are fewer than [`MIN_LEN`].
    fn validated(source: &Path, bytes: &[u8]) -> Result<Self, KeyError> {
        let bytes = &bytes[..bytes.len().min(MAX_LEN)];
        if bytes.len() < MIN_LEN {
            return Err(KeyError::TooShort { path: source.to_path_buf(), len: bytes.len() });
        }
        Ok(Self { bytes: Zeroizing::new(bytes.to_vec()) })
    }

    /// Reads the key file at `path`. It may belong to root or to `owner`, which is hacluster.
    ///
    /// The checks apply to the open file instead of the path, so the file cannot be swapped in
    /// between.
    pub fn load(path: &Path, owner: Option<u32>) -> Result<LoadedKey, KeyError> {
        let unreadable = |error| KeyError::Unreadable { path: path.to_path_buf(), error };
        // Without `O_NONBLOCK`, a FIFO at this path would block the startup.
        let file = OpenOptions::new().read(true).custom_flags(O_NONBLOCK).open(path);
        let file = file.map_err(unreadable)?;
        let meta = file.metadata().map_err(unreadable)?;
        if !meta.is_file() {
            return Err(KeyError::NotRegularFile { path: path.to_path_buf() });
        }
        // Allocate more than enough, because a reallocation would leave an unwiped copy of the key.
        let mut bytes = Zeroizing::new(Vec::with_capacity(2 * MAX_LEN));
        file.take(MAX_LEN as u64).read_to_end(&mut bytes).map_err(unreadable)?;
        let key = Self::validated(path, &bytes)?;
        let warning = key.weakness_warning(path).or_else(|| permission_warning(path, &meta, owner));
        Ok(LoadedKey { key, warning })
    }

    /// A warning if the key is one repeated byte. `source` names its origin.
    pub fn weakness_warning(&self, source: &Path) -> Option<String> {
        // Skip the last byte, because a key from corosync.conf ends with a NUL.
        self.bytes.iter().rev().skip(1).all(|byte| *byte == self.bytes[0]).then(|| {
            let source = source.display();
            format!("the key {source} is one byte repeated; create a key with corosync-keygen")
        })
    }

    /// A digest by which nodes compare their keys.
    pub fn fingerprint(&self) -> u64 {
        let key = ring::hmac::Key::new(ring::hmac::HMAC_SHA256, &self.bytes);
        let tag = ring::hmac::sign(&key, b"systole key fingerprint");
        tag.as_ref().iter().take(8).fold(0, |all, byte| all << 8 | u64::from(*byte))
    }

    /// Compares two keys in a time that does not depend on where they differ.
    pub fn is_same(&self, other: &Self) -> bool {
        let (a, b) = (&self.bytes, &other.bytes);
        a.len() == b.len() && a.iter().zip(b.iter()).fold(0, |all, (a, b)| all | (a ^ b)) == 0
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        &self.bytes
    }
}

/// A warning if users other than root and `owner` can replace or read the key file.
fn permission_warning(path: &Path, meta: &Metadata, owner: Option<u32>) -> Option<String> {
    let (path, uid, mode) = (path.display(), meta.uid(), meta.mode());
    if mode & 0o002 != 0 || (mode & 0o020 != 0 && meta.gid() != 0) {
        Some(format!(
            "the key {path} can be written by other users (mode {:04o}) and may have been \
             replaced; create a new key for all nodes, with mode 0400",
            mode & 0o7777
        ))
    } else if uid != 0 && Some(uid) != owner {
        Some(format!(
            "the key {path} belongs to user ID {uid}, who could replace it; run chown root {path}"
        ))
    } else {
        (mode & 0o004 != 0)
            .then(|| format!("the key {path} is readable by all users; run chmod 0400 {path}"))
    }
}

#[cfg(test)]
mod tests {
    use std::fs::{self, Permissions};
    use std::os::unix::fs::PermissionsExt;

    use tempfile::NamedTempFile;

    use super::*;

    fn key_file(content: &[u8], mode: u32) -> NamedTempFile {
        let file = NamedTempFile::new().unwrap();
        fs::write(file.path(), content).unwrap();
        fs::set_permissions(file.path(), Permissions::from_mode(mode)).unwrap();
        file
    }

    fn material(len: usize) -> Vec<u8> {
        (0..len).map(|n| u8::try_from(n % 251).unwrap()).collect()
    }

    fn load(file: &NamedTempFile) -> Result<LoadedKey, KeyError> {
        // The test's files belong to the user that runs it.
        Authkey::load(file.path(), Some(nix::unistd::getuid().as_raw()))
    }

    #[test]
    fn a_good_key_loads_and_does_not_print() {
        let file = key_file(&material(256), 0o400);
        let loaded = load(&file).unwrap();
        assert_eq!(loaded.warning, None);
        assert_eq!(format!("{:?}", loaded.key), "Authkey(256 bytes)");
    }

    #[test]
    fn an_exposed_or_trivial_key_gets_a_warning() {
        let file = key_file(&material(256), 0o644);
        assert!(load(&file).unwrap().warning.unwrap().contains("chmod 0400"));
        for mode in [0o602, 0o666] {
            let warning = load(&key_file(&material(256), mode)).unwrap().warning;
            assert!(warning.unwrap().contains("written by other users"));
        }
        let uniform = load(&key_file(&[7; 256], 0o400)).unwrap();
        assert!(uniform.warning.unwrap().contains("one byte repeated"));
    }

    #[test]
    fn no_key_is_an_error_with_a_remedy() {
        let error = |content: &[u8]| load(&key_file(content, 0o400)).unwrap_err();
        assert!(matches!(error(&material(127)), KeyError::TooShort { len: 127, .. }));
        assert!(matches!(error(&[]), KeyError::TooShort { len: 0, .. }));
        let missing = Authkey::load(Path::new("/nonexistent/authkey"), None).unwrap_err();
        assert!(missing.to_string().contains("corosync-keygen"), "{missing}");
        let directory = Authkey::load(&std::env::temp_dir(), None).unwrap_err();
        assert!(matches!(directory, KeyError::NotRegularFile { .. }), "{directory}");
    }

    #[test]
    fn a_long_key_file_is_truncated() {
        let long = load(&key_file(&material(MAX_LEN + 100), 0o400)).unwrap().key;
        let cut = Authkey::from_bytes(&material(MAX_LEN)).unwrap();
        let other = Authkey::from_bytes(&material(MAX_LEN - 1)).unwrap();
        assert!(long.is_same(&cut) && !long.is_same(&other));
        assert!(
            long.fingerprint() == cut.fingerprint() && cut.fingerprint() != other.fingerprint()
        );
    }
}
