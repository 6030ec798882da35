//! Checks that the cluster user can write to the CIB directory.

use std::fs::Metadata;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use pcmk_client::ipc::{ClusterUser, ClusterUserError};

/// Why the CIB directory cannot be used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DirectoryError {
    #[error("{0}")]
    NoClusterUser(ClusterUserError),
    #[error(transparent)]
    Inaccessible(#[from] io::Error),
    #[error("it is not a directory")]
    NotADirectory,
    #[error(
        "it must be owned by the cluster user or group, and readable and writable by that owner \
         (chown {uid}:{gid})"
    )]
    NotWritable { uid: u32, gid: u32 },
}

/// Checks the directory's owner and mode, as upstream's `pcmk__daemon_can_write` does.
pub(crate) fn check(directory: &Path) -> Result<(), DirectoryError> {
    let user = ClusterUser::find().map_err(DirectoryError::NoClusterUser)?;
    let metadata = std::fs::metadata(directory)?;
    if !metadata.is_dir() {
        return Err(DirectoryError::NotADirectory);
    }
    match is_writable(&metadata, user.uid, user.gid) {
        true => Ok(()),
        false => Err(DirectoryError::NotWritable { uid: user.uid, gid: user.gid }),
    }
}

fn is_writable(directory: &Metadata, uid: u32, gid: u32) -> bool {
    let (mode, read_write) = (directory.mode(), 0o6);
    let by_user = directory.uid() == uid && mode >> 6 & read_write == read_write;
    let by_group = directory.gid() == gid && mode >> 3 & read_write == read_write;
    by_user || by_group
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn owner_and_group_permissions_are_checked() {
        let temporary = tempfile::tempdir().unwrap();
        let directory = temporary.path().to_owned();
        let set = |mode| {
            use std::os::unix::fs::PermissionsExt;
            std::fs::set_permissions(&directory, std::fs::Permissions::from_mode(mode)).unwrap();
            std::fs::metadata(&directory).unwrap()
        };
        let metadata = set(0o750);
        let (uid, gid) = (metadata.uid(), metadata.gid());
        assert!(is_writable(&metadata, uid, gid + 1) && !is_writable(&metadata, uid + 1, gid));
        assert!(!is_writable(&set(0o550), uid, gid + 1));
        assert!(
            is_writable(&set(0o070), uid + 1, gid) && !is_writable(&metadata, uid + 1, gid + 1)
        );
        temporary.close().unwrap();
        assert!(check(&directory).unwrap_err().to_string().contains("No such file"));
    }
}
