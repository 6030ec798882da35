//! Makes the host's disks read-only inside a light node.
//!
//! The node's mount namespace starts as a copy of the host's. The node then mounts its own
//! `/run`, `/tmp`, `/var` and so on, which cover whatever the host has mounted below them:
//! named network namespaces, container layers, snaps. Covered mounts are still listed, but
//! no path leads to them, so they cannot be remounted and need no protection.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::ErrorKind;
use std::os::fd::AsRawFd;
use std::os::unix::ffi::OsStringExt;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use nix::mount::MsFlags;

use super::light::remount;

/// A line of `/proc/self/mountinfo`; see proc(5).
#[derive(Debug, PartialEq, Eq)]
struct MountEntry {
    id: u64,
    path: PathBuf,
    /// The per-mount flags, which a remount would otherwise clear.
    flags: MsFlags,
    is_disk: bool,
}

/// Remounts every reachable disk of the host read-only, except the mounts in `writable`.
pub(super) fn make_read_only(writable: &[PathBuf]) -> Result<(), String> {
    let table = fs::read("/proc/self/mountinfo").map_err(|e| format!("mountinfo: {e}"))?;
    for entry in table.split(|byte| *byte == b'\n').filter_map(parse) {
        if entry.is_disk && !writable.contains(&entry.path) && is_reachable(&entry)? {
            let flags = MsFlags::MS_BIND | MsFlags::MS_REMOUNT | MsFlags::MS_RDONLY;
            remount(&entry.path, flags | entry.flags)?;
        }
    }
    Ok(())
}

/// Whether the mount's path still leads to this mount.
fn is_reachable(entry: &MountEntry) -> Result<bool, String> {
    match mount_id(&entry.path) {
        Ok(id) => Ok(id == Some(entry.id)),
        Err(e) if matches!(e.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => Ok(false),
        // A FUSE mount of another user refuses root, in the node as well.
        Err(e) if e.kind() == ErrorKind::PermissionDenied => Ok(false),
        Err(e) => Err(format!("cannot inspect the mount {}: {e}", entry.path.display())),
    }
}

fn mount_id(path: &Path) -> std::io::Result<Option<u64>> {
    let file = File::options().read(true).custom_flags(libc::O_PATH).open(path)?;
    let info = fs::read_to_string(format!("/proc/self/fdinfo/{}", file.as_raw_fd()))?;
    Ok(info.lines().find_map(|line| line.strip_prefix("mnt_id:")?.trim().parse().ok()))
}

fn parse(line: &[u8]) -> Option<MountEntry> {
    let fields: Vec<&[u8]> = line.split(|byte| *byte == b' ').collect();
    let separator = fields.iter().position(|field| *field == b"-")?;
    let flag = |option: &[u8]| match option {
        b"nosuid" => MsFlags::MS_NOSUID,
        b"nodev" => MsFlags::MS_NODEV,
        b"noexec" => MsFlags::MS_NOEXEC,
        _ => MsFlags::empty(),
    };
    let (kind, source) = (fields.get(separator + 1)?, fields.get(separator + 2)?);
    Some(MountEntry {
        id: std::str::from_utf8(fields.first()?).ok()?.parse().ok()?,
        path: unescape(fields.get(4)?),
        flags: fields.get(5)?.split(|byte| *byte == b',').map(flag).collect(),
        // ZFS names a dataset instead of a device.
        is_disk: source.starts_with(b"/dev/") || *kind == b"zfs",
    })
}

/// The kernel writes a space, tab, newline or backslash in a path as three octal digits.
fn unescape(field: &[u8]) -> PathBuf {
    let mut parts = field.split(|byte| *byte == b'\\');
    let mut path = parts.next().unwrap_or_default().to_vec();
    for part in parts {
        let (digits, rest) = part.split_at(part.len().min(3));
        path.extend(u8::from_str_radix(&String::from_utf8_lossy(digits), 8).ok());
        path.extend(rest);
    }
    OsString::from_vec(path).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_gives_the_path_the_flags_and_the_kind() {
        let line = br"36 35 98:0 /a /mnt/my\040disk rw,nodev,noatime shared:1 - ext4 /dev/vdb rw";
        let path = PathBuf::from("/mnt/my disk");
        let expected = MountEntry { id: 36, path, flags: MsFlags::MS_NODEV, is_disk: true };
        assert_eq!(parse(line), Some(expected));
        assert!(!parse(b"40 36 0:4 net:[1] /run/netns/a rw - nsfs nsfs rw").unwrap().is_disk);
        assert_eq!(parse(b""), None);
    }
}
