//! The file of `--output-to`. It is replaced atomically where possible, because web servers and
//! monitoring software may read it at any moment.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::{MetadataExt, fchown};

use crate::output::Destination;

/// A replacement of a file's content that has not been committed yet.
struct Replacement<'a> {
    name: &'a str,
    /// The temporary file, or `None` if the file is overwritten in place.
    temporary: Option<String>,
}

/// Checks that a file can be written. A missing one is created, and an existing one keeps its
/// content.
pub(super) fn check_writable(name: &str) -> io::Result<()> {
    OpenOptions::new().append(true).create(true).open(name).map(drop)
}

/// Replaces the content of a file. If the write fails, a plain file keeps its old content.
///
/// # Errors
/// The file cannot be opened, written or replaced.
pub(super) fn replace(name: &str, text: &str) -> io::Result<()> {
    let (replacement, file) = Replacement::open(name)?;
    if let Err(error) = Destination::File(file).write(text) {
        if let Some(temporary) = &replacement.temporary {
            let _ = std::fs::remove_file(temporary);
        }
        return Err(error);
    }
    replacement.commit()
}

impl<'a> Replacement<'a> {
    /// Opens a temporary file next to `name`. If that is not possible, this truncates `name`
    /// itself.
    fn open(name: &'a str) -> io::Result<(Self, File)> {
        if let Ok((temporary, file)) = create_temporary(name) {
            return Ok((Self { name, temporary: Some(temporary) }, file));
        }
        File::create(name).map(|file| (Self { name, temporary: None }, file))
    }

    /// Renames the temporary file. If that fails, the old file keeps its content.
    fn commit(self) -> io::Result<()> {
        let Some(temporary) = self.temporary else { return Ok(()) };
        let renamed = std::fs::rename(&temporary, self.name);
        if renamed.is_err() {
            let _ = std::fs::remove_file(&temporary);
        }
        renamed
    }
}

/// Creates `NAME.PID` with the owner and mode of `name`. This refuses links and special files,
/// because a rename would destroy them.
fn create_temporary(name: &str) -> io::Result<(String, File)> {
    let old = std::fs::symlink_metadata(name)?;
    if !old.is_file() || old.nlink() > 1 {
        return Err(io::ErrorKind::Unsupported.into());
    }
    let temporary = format!("{name}.{}", std::process::id());
    let file = OpenOptions::new().write(true).create_new(true).open(&temporary)?;
    let copied = fchown(&file, Some(old.uid()), Some(old.gid()))
        .and_then(|()| file.set_permissions(old.permissions()));
    match copied {
        Ok(()) => Ok((temporary, file)),
        Err(error) => {
            let _ = std::fs::remove_file(&temporary);
            Err(error)
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn the_file_is_replaced_atomically() {
        let directory = std::env::temp_dir().join(format!("crm-mon-file-{}", std::process::id()));
        std::fs::create_dir_all(&directory).expect("a directory");
        let path = directory.join("page.html");
        let name = path.to_str().expect("a name");
        let read = || std::fs::read_to_string(name).expect("there");
        std::fs::write(name, "old").expect("written");
        std::fs::set_permissions(name, PermissionsExt::from_mode(0o640)).expect("a mode");
        check_writable(name).expect("it can be written");
        let (page, mut file) = Replacement::open(name).expect("a file");
        file.write_all(b"new").expect("written");
        assert_eq!(read(), "old");
        page.commit().expect("replaced");
        assert_eq!(read(), "new");
        assert_eq!(std::fs::metadata(name).expect("there").mode() & 0o777, 0o640);
        // A symbolic link is written through, and not replaced.
        let link = directory.join("link");
        std::os::unix::fs::symlink(name, &link).expect("a link");
        let (page, mut file) = Replacement::open(link.to_str().expect("a name")).expect("a file");
        file.write_all(b"newer").expect("written");
        page.commit().expect("nothing to do");
        assert_eq!(read(), "newer");
        assert_eq!(std::fs::read_dir(&directory).expect("there").count(), 2);
        std::fs::remove_dir_all(&directory).expect("gone");
    }
}
