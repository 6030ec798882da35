//! The directory that is installed into, and the operations on its files.

use std::fs::{self, File, Permissions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::error::{Error, PathContext};
use crate::record::{self, Record};
use crate::system;

/// The directory in which replaced files are kept. If they stayed in their own directories, a
/// replaced agent would be listed twice.
pub(crate) const REPLACED: &str = "usr/lib/systole/replaced";

pub(crate) struct Root {
    pub(crate) path: PathBuf,
    /// Keeps a second command from running at the same time.
    _lock: File,
}

impl Root {
    pub(crate) fn open(path: &Path) -> Result<Self, Error> {
        let path = path.canonicalize().at(path)?;
        let lock = File::open(&path).at(&path)?;
        lock.lock().at(&path)?;
        let root = Self { path, _lock: lock };
        if root.is_live() && !nix::unistd::geteuid().is_root() {
            return Err(Error::NotRoot);
        }
        Ok(root)
    }

    /// Whether this is the running system.
    pub(crate) fn is_live(&self) -> bool {
        self.path == Path::new("/")
    }

    pub(crate) fn has(&self, path: &str) -> bool {
        self.path.join(path).symlink_metadata().is_ok()
    }

    /// Fails if a symbolic link makes `directory` resolve outside the root, to the host's files.
    pub(crate) fn check_inside(&self, directory: &str) -> Result<(), Error> {
        let path = self.path.join(directory);
        if self.has(directory) && !path.canonicalize().at(&path)?.starts_with(&self.path) {
            return Err(Error::OutsideRoot(path));
        }
        Ok(())
    }

    pub(crate) fn read_record(&self) -> Result<Option<Record>, Error> {
        let path = self.path.join(record::PATH);
        match fs::read_to_string(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            text => match Record::parse(&text.at(&path)?) {
                Ok(record) => Ok(Some(record)),
                Err(line) => Err(Error::BadRecord { path, line }),
            },
        }
    }

    pub(crate) fn write_record(&self, record: &Record) -> Result<(), Error> {
        self.write(record::PATH, record.text().as_bytes(), 0o644)?;
        self.sync("var/lib")
    }

    pub(crate) fn write(&self, path: &str, bytes: &[u8], mode: u32) -> Result<(), Error> {
        self.replace(path, |new| {
            let mut file = File::create_new(new)?;
            file.write_all(bytes)?;
            file.set_permissions(Permissions::from_mode(mode))?;
            file.sync_all()
        })
    }

    pub(crate) fn link(&self, path: &str, first: &str) -> Result<(), Error> {
        self.replace(path, |new| fs::hard_link(self.path.join(first), new))
    }

    /// Replaces a file in one step, so that a running program keeps its old one.
    fn replace(&self, path: &str, create: impl Fn(&Path) -> io::Result<()>) -> Result<(), Error> {
        let (file, new) = (self.path.join(path), format!("{path}.systole-new"));
        fs::create_dir_all(file.parent().unwrap_or(&self.path)).at(&file)?;
        self.remove(&new)?;
        let temporary = self.path.join(&new);
        let result = create(&temporary).and_then(|()| fs::rename(&temporary, &file)).at(&file);
        result.and(self.remove(&new))
    }

    pub(crate) fn rename(&self, from: &str, to: &str) -> Result<(), Error> {
        let (from, to) = (self.path.join(from), self.path.join(to));
        fs::create_dir_all(to.parent().unwrap_or(&self.path)).at(&to)?;
        fs::rename(&from, to).at(&from)
    }

    pub(crate) fn remove(&self, path: &str) -> Result<(), Error> {
        let file = self.path.join(path);
        match fs::remove_file(&file) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            result => result.at(&file),
        }
    }

    /// Writes out the file system that contains a directory.
    pub(crate) fn sync(&self, directory: &str) -> Result<(), Error> {
        let path = self.path.join(directory);
        let synced = File::open(&path).and_then(|file| Ok(nix::unistd::syncfs(&file)?));
        synced.at(&path)
    }

    /// The dpkg package of a file, and the path under which dpkg knows it.
    pub(crate) fn dpkg_owner(&self, path: &str) -> Option<(String, String)> {
        // Debian's packages ship some files of /usr/lib and /usr/sbin as /lib and /sbin.
        [Some(path), path.strip_prefix("usr/")].into_iter().flatten().find_map(|name| {
            let output =
                self.dpkg("dpkg-query")?.args(["-S", &format!("/{name}")]).output().ok()?;
            let text = String::from_utf8(output.stdout).ok()?;
            let owners = text.lines().filter_map(|line| line.strip_suffix(&format!(": /{name}")));
            let owner = owners.into_iter().find(|owner| !owner.contains("diversion"))?;
            Some((owner.to_owned(), name.to_owned()))
        })
    }

    /// Makes dpkg upgrade the replaced file instead of Systole's. `action` is `--add` or `--remove`.
    pub(crate) fn divert(&self, action: &str, name: &str) -> Result<(), Error> {
        let Some(mut command) = self.dpkg("dpkg-divert") else { return Ok(()) };
        let backup = format!("/{REPLACED}/usr/{}", name.trim_start_matches("usr/"));
        command.args(["--quiet", "--local", "--no-rename", "--divert", &backup]);
        system::run(command.args([action, &format!("/{name}")]))
    }

    fn dpkg(&self, program: &str) -> Option<Command> {
        let mut command = system::command(program);
        command.arg("--admindir").arg(self.path.join("var/lib/dpkg"));
        self.has("var/lib/dpkg/status").then_some(command)
    }
}
