//! The file that a cluster is shown in: web servers and monitoring software read it at any moment,
//! and find the whole of it.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::{MetadataExt, fchown};

use crate::output::Target;

/// A file that takes the place of another when it is whole.
struct Replacement<'a> {
    name: &'a str,
    /// Nothing where the other one is written itself.
    new: Option<String>,
}

/// Makes sure that a file is there and can be written, and leaves what is in it.
///
/// # Errors
/// It cannot.
pub(super) fn check(name: &str) -> io::Result<()> {
    OpenOptions::new().append(true).create(true).open(name).map(drop)
}

/// Replaces the content of a file. If the write fails, a plain file keeps its old content.
///
/// # Errors
/// The file cannot be opened, written or replaced.
pub(super) fn replace(name: &str, text: &str) -> io::Result<()> {
    let (replacement, file) = Replacement::open(name)?;
    if let Err(why) = Target::File(file).write(text) {
        if let Some(new) = &replacement.new {
            let _ = std::fs::remove_file(new);
        }
        return Err(why);
    }
    replacement.settle()
}

impl<'a> Replacement<'a> {
    /// A new file beside the one of this name, with its owner and mode. What is no plain file, or
    /// where there may be no other one beside it, is written in its place.
    ///
    /// # Errors
    /// It cannot be written.
    fn open(name: &'a str) -> io::Result<(Self, File)> {
        if let Ok((new, file)) = beside(name) {
            return Ok((Self { name, new: Some(new) }, file));
        }
        File::create(name).map(|file| (Self { name, new: None }, file))
    }

    /// Puts it in the place of the other.
    ///
    /// # Errors
    /// The other one cannot be replaced; it is as it was.
    fn settle(self) -> io::Result<()> {
        let Some(new) = self.new else { return Ok(()) };
        let moved = std::fs::rename(&new, self.name);
        if moved.is_err() {
            let _ = std::fs::remove_file(&new);
        }
        moved
    }
}

fn beside(name: &str) -> io::Result<(String, File)> {
    let old = std::fs::symlink_metadata(name)?;
    if !old.is_file() || old.nlink() > 1 {
        return Err(io::ErrorKind::Unsupported.into());
    }
    let new = format!("{name}.{}", std::process::id());
    let file = OpenOptions::new().write(true).create_new(true).open(&new)?;
    let same = fchown(&file, Some(old.uid()), Some(old.gid()))
        .and_then(|()| file.set_permissions(old.permissions()));
    match same {
        Ok(()) => Ok((new, file)),
        Err(why) => {
            let _ = std::fs::remove_file(&new);
            Err(why)
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn who_reads_finds_a_whole_file() {
        let folder = std::env::temp_dir().join(format!("crm-mon-file-{}", std::process::id()));
        std::fs::create_dir_all(&folder).expect("a folder");
        let path = folder.join("page.html");
        let name = path.to_str().expect("a name");
        let read = || std::fs::read_to_string(name).expect("there");
        std::fs::write(name, "old").expect("written");
        std::fs::set_permissions(name, PermissionsExt::from_mode(0o640)).expect("a mode");
        check(name).expect("it can be written");
        let (page, mut file) = Replacement::open(name).expect("a file");
        file.write_all(b"new").expect("written");
        assert_eq!(read(), "old");
        page.settle().expect("replaced");
        assert_eq!(read(), "new");
        assert_eq!(std::fs::metadata(name).expect("there").mode() & 0o777, 0o640);
        // A link stays one.
        let link = folder.join("link");
        std::os::unix::fs::symlink(name, &link).expect("a link");
        let (page, mut file) = Replacement::open(link.to_str().expect("a name")).expect("a file");
        file.write_all(b"newer").expect("written");
        page.settle().expect("nothing to do");
        assert_eq!(read(), "newer");
        assert_eq!(std::fs::read_dir(&folder).expect("there").count(), 2);
        std::fs::remove_dir_all(&folder).expect("gone");
    }
}
