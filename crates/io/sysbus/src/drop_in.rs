//! Writes and removes the drop-in file that a unit has while the cluster runs it.

use std::io::{self, Write};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};

/// The file name of Pacemaker's drop-in within `UNIT.d`.
pub const DROP_IN: &str = "50-pacemaker.conf";

/// Writes the drop-in, and returns whether that changed it. The I/O blocks the event loop, which is
/// acceptable because `/run` is in memory.
///
/// [EXE-15] Pacemaker 2.1.5 appends `.service` even to an agent whose name has a suffix. The drop-in
/// then links to the file under that name, so that a stop after a rollback removes it.
pub(crate) fn write(
    drop_ins: &Path,
    unit: &str,
    text: &str,
    type_has_suffix: bool,
) -> io::Result<bool> {
    let directory = unit_directory(drop_ins, unit);
    if std::fs::read(directory.join(DROP_IN)).is_ok_and(|current| current == text.as_bytes()) {
        return Ok(false);
    }
    let write_text = |path: &Path| {
        std::fs::File::create_new(path)?.write_all(text.as_bytes())?;
        set_mode(path, 0o644)
    };
    if type_has_suffix {
        let upstream_name = format!("{unit}.service");
        replace_in(&unit_directory(drop_ins, &upstream_name), write_text)?;
        let target = unit_directory("..".as_ref(), &upstream_name).join(DROP_IN);
        replace_in(&directory, |path| symlink(target, path))?;
    } else {
        replace_in(&directory, write_text)?;
    }
    Ok(true)
}

/// Removes the drop-in, and returns whether it existed.
pub(crate) fn remove(drop_ins: &Path, unit: &str) -> io::Result<bool> {
    remove_from(&unit_directory(drop_ins, &format!("{unit}.service")))?;
    remove_from(&unit_directory(drop_ins, unit))
}

/// Replaces the drop-in of a directory with what `create` makes at a temporary path.
fn replace_in(directory: &Path, create: impl FnOnce(&Path) -> io::Result<()>) -> io::Result<()> {
    std::fs::create_dir_all(directory)?;
    set_mode(directory, 0o755)?;
    // systemd reads only `*.conf`, so it never sees a partly written file.
    let temporary = directory.join(format!("{DROP_IN}.new"));
    match std::fs::remove_file(&temporary) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    create(&temporary)?;
    std::fs::rename(&temporary, directory.join(DROP_IN))
}

/// Overrides the umask, because systemd warns about files that are not world-readable.
fn set_mode(path: &Path, mode: u32) -> io::Result<()> {
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(mode))
}

fn remove_from(directory: &Path) -> io::Result<bool> {
    match std::fs::remove_file(directory.join(DROP_IN)) {
        Ok(()) => {
            // This fails, as intended, if the directory has other drop-ins.
            let _ = std::fs::remove_dir(directory);
            Ok(true)
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(error) => Err(error),
    }
}

fn unit_directory(drop_ins: &Path, unit: &str) -> PathBuf {
    drop_ins.join(format!("{unit}.d"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn drop_ins_are_written_only_when_changed_and_can_be_removed() {
        let temporary = tempfile::tempdir().expect("a temporary directory");
        let root = temporary.path().join("system");
        let file = root.join("x.service.d").join(DROP_IN);
        assert!(write(&root, "x.service", "[Unit]\n", false).expect("written"));
        assert!(!write(&root, "x.service", "[Unit]\n", false).expect("the same"));
        assert!(write(&root, "x.service", "[Unit]\n#\n", false).expect("another"));
        assert_eq!(std::fs::read_to_string(&file).expect("there"), "[Unit]\n#\n");
        assert!(remove(&root, "x.service").expect("removed"));
        assert!(!remove(&root, "x.service").expect("not there"));
        assert!(!root.join("x.service.d").exists());
    }

    #[test]
    fn the_drop_in_of_an_agent_with_a_suffix_ends_with_the_file_that_upstream_removes() {
        let temporary = tempfile::tempdir().expect("a temporary directory");
        let (root, text) = (temporary.path(), "[Unit]\n");
        let file = root.join("x.mount.d").join(DROP_IN);
        for _ in 0..2 {
            assert!(write(root, "x.mount", text, true).expect("written"));
            assert_eq!(std::fs::read_to_string(&file).expect("there"), text);
            std::fs::remove_file(root.join("x.mount.service.d").join(DROP_IN)).expect("removed");
            assert!(!file.exists());
        }
        assert!(write(root, "x.mount", text, true).expect("written"));
        assert!(remove(root, "x.mount").expect("removed"));
        assert_eq!(std::fs::read_dir(root).expect("listed").count(), 0);
    }
}
