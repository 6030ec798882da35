//! Writes and removes the drop-in file that a unit has while the cluster runs it.

use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

/// The file name of Pacemaker's drop-in within `UNIT.d`.
pub const DROP_IN: &str = "50-pacemaker.conf";

/// Writes the drop-in, and returns whether that changed it. The I/O blocks the event loop, which is
/// acceptable because `/run` is in memory.
pub(crate) fn write(drop_ins: &Path, unit: &str, text: &str) -> io::Result<bool> {
    let directory = unit_directory(drop_ins, unit);
    let file = directory.join(DROP_IN);
    if std::fs::read(&file).is_ok_and(|current| current == text.as_bytes()) {
        return Ok(false);
    }
    std::fs::create_dir_all(&directory)?;
    // systemd reads only `*.conf`, so it never sees a partly written file.
    let temporary = directory.join(format!("{DROP_IN}.new"));
    match std::fs::remove_file(&temporary) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let mut options = std::fs::OpenOptions::new();
    let mut new = options.write(true).create_new(true).open(&temporary)?;
    new.write_all(text.as_bytes())?;
    // Override the umask, because systemd warns about files that are not world-readable.
    for (path, mode) in [(&directory, 0o755), (&temporary, 0o644)] {
        std::fs::set_permissions(path, std::fs::Permissions::from_mode(mode))?;
    }
    std::fs::rename(&temporary, &file)?;
    Ok(true)
}

/// Removes the drop-in, and returns whether it existed.
pub(crate) fn remove(drop_ins: &Path, unit: &str) -> io::Result<bool> {
    let directory = unit_directory(drop_ins, unit);
    match std::fs::remove_file(directory.join(DROP_IN)) {
        Ok(()) => {
            // This fails, as intended, if the directory has other drop-ins.
            let _ = std::fs::remove_dir(&directory);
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
        assert!(write(&root, "x.service", "[Unit]\n").expect("written"));
        assert!(!write(&root, "x.service", "[Unit]\n").expect("the same"));
        assert!(write(&root, "x.service", "[Unit]\n#\n").expect("another"));
        assert_eq!(std::fs::read_to_string(&file).expect("there"), "[Unit]\n#\n");
        assert!(remove(&root, "x.service").expect("removed"));
        assert!(!remove(&root, "x.service").expect("not there"));
        assert!(!root.join("x.service.d").exists());
    }
}
