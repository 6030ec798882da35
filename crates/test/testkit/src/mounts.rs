//! Private system directories for a process that has its own mount namespace.

use std::fs::{self, File};
use std::os::fd::AsRawFd;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use nix::mount::{MsFlags, mount};

const NONE: Option<&str> = None;

/// Mounts an empty tmpfs on each directory. The checkout and the target directory stay
/// visible, even if they are below one of them.
///
/// Call this only in a private mount namespace, as [`crate::unshare`] creates.
///
/// # Panics
/// When a mount fails; mounting needs root.
pub fn hide(directories: &[&str]) {
    keeping_checkout(|| {
        for directory in directories {
            fs::create_dir_all(directory).expect(directory);
            mount(Some("test"), *directory, Some("tmpfs"), MsFlags::empty(), Some("mode=1777"))
                .expect(directory);
        }
    });
}

/// Runs `mounts`, then binds the checkout and the target directory back to their paths if
/// the new mounts cover them.
///
/// # Panics
/// When a mount fails; mounting needs root.
pub fn keeping_checkout(mounts: impl FnOnce()) {
    mount(NONE, "/", NONE, MsFlags::MS_REC | MsFlags::MS_PRIVATE, NONE).expect("private mounts");
    let open = |path: PathBuf| (File::open(&path).expect("a directory of the build"), path);
    let kept = [crate::checkout().to_owned(), profile_directory()].map(open);
    mounts();
    for (directory, path) in &kept {
        if !is_visible_at(directory, path) {
            fs::create_dir_all(path).expect("a mount point");
            let source = format!("/proc/self/fd/{}", directory.as_raw_fd());
            mount(Some(source.as_str()), path, NONE, MsFlags::MS_BIND | MsFlags::MS_REC, NONE)
                .unwrap_or_else(|error| panic!("cannot bind {}: {error}", path.display()));
        }
    }
}

/// The directory with the built programs, such as `target/debug`.
fn profile_directory() -> PathBuf {
    let program = std::env::current_exe().expect("the path of this program");
    // Cargo puts a test binary in `PROFILE/build/PACKAGE/HASH/out`.
    let is_test = program.ancestors().nth(4).is_some_and(|it| it.ends_with("build"));
    program.ancestors().nth(if is_test { 5 } else { 1 }).expect("a directory").to_owned()
}

fn is_visible_at(directory: &File, path: &Path) -> bool {
    let identity = |metadata: fs::Metadata| (metadata.dev(), metadata.ino());
    let held = directory.metadata().map(identity).expect("an open directory");
    path.metadata().map(identity).is_ok_and(|found| found == held)
}
