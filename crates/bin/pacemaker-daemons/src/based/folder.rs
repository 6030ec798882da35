//! Whether the cluster's user can write where the CIB is.

use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use pcmk_client::ipc::ClusterUser;

/// Looks at the folder itself, as Pacemaker's daemons do (`pcmk__daemon_can_write`).
///
/// # Errors
/// Why it cannot be used, and what would help.
pub(crate) fn check(folder: &Path) -> Result<(), String> {
    let user = ClusterUser::find()?;
    let metadata = std::fs::metadata(folder).map_err(|why| why.to_string())?;
    if !metadata.is_dir() {
        return Err("it is not a directory".into());
    }
    match is_writable(&metadata, user.uid, user.gid) {
        true => Ok(()),
        false => Err(format!(
            "it must be owned by the cluster user or group, and readable and writable by that \
             owner (chown {}:{})",
            user.uid, user.gid
        )),
    }
}

fn is_writable(folder: &Metadata, uid: u32, gid: u32) -> bool {
    let (mode, reads_and_writes) = (folder.mode(), 0o6);
    let by_user = folder.uid() == uid && mode >> 6 & reads_and_writes == reads_and_writes;
    let by_group = folder.gid() == gid && mode >> 3 & reads_and_writes == reads_and_writes;
    by_user || by_group
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn owner_and_group_are_looked_at() {
        let folder = std::env::temp_dir().join(format!("based-folder-{}", std::process::id()));
        std::fs::create_dir_all(&folder).unwrap();
        let set = |mode| {
            use std::os::unix::fs::PermissionsExt;
            std::fs::set_permissions(&folder, std::fs::Permissions::from_mode(mode)).unwrap();
            std::fs::metadata(&folder).unwrap()
        };
        let made = set(0o750);
        let (uid, gid) = (made.uid(), made.gid());
        assert!(is_writable(&made, uid, gid + 1) && !is_writable(&made, uid + 1, gid));
        assert!(!is_writable(&set(0o550), uid, gid + 1));
        assert!(is_writable(&set(0o070), uid + 1, gid) && !is_writable(&made, uid + 1, gid + 1));
        std::fs::remove_dir_all(&folder).unwrap();
        assert!(check(&folder).unwrap_err().contains("No such file"));
    }
}
