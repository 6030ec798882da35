//! Why an installation or a removal stops.

use std::path::{Path, PathBuf};
use std::{fmt, io};

/// How many conflicting files a message lists.
const MAX_LISTED_CONFLICTS: usize = 10;

#[derive(Debug)]
pub(crate) enum Error {
    Io {
        path: PathBuf,
        error: io::Error,
    },
    NothingEmbedded,
    NotATree(PathBuf),
    NotRoot,
    /// Foreign files are in the way. Each entry is a path, with its package if that is known.
    Conflicts(Vec<String>),
    /// A directory that is a symbolic link to a place outside the root.
    OutsideRoot(PathBuf),
    Running {
        daemon: &'static str,
        pid: String,
    },
    NotInstalled(PathBuf),
    BadRecord {
        path: PathBuf,
        line: usize,
    },
    Program {
        command: String,
        reason: String,
    },
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Io { path, error } => write!(f, "{}: {error}", path.display()),
            Self::NothingEmbedded => f.write_str(
                "this build does not contain the programs. Use the command that `cargo install` \
                 builds, or pass --from with a directory from `cargo xtask dist`",
            ),
            Self::NotATree(path) => {
                write!(f, "{} is not a directory from `cargo xtask dist`", path.display())
            }
            Self::NotRoot => f.write_str("run this command as root, or pass --root"),
            Self::Conflicts(files) => {
                writeln!(f, "{} files belong to another package or installation:", files.len())?;
                files
                    .iter()
                    .take(MAX_LISTED_CONFLICTS)
                    .try_for_each(|file| writeln!(f, "  {file}"))?;
                if files.len() > MAX_LISTED_CONFLICTS {
                    writeln!(f, "  and {} more", files.len() - MAX_LISTED_CONFLICTS)?;
                }
                f.write_str(
                    "Nothing was changed. Pass --force to move them aside until `systole \
                     uninstall`, or install Systole's packages instead",
                )
            }
            Self::OutsideRoot(path) => {
                write!(f, "{} is a link to a place outside the root directory", path.display())
            }
            Self::Running { daemon, pid } => {
                let is_remote = *daemon == "pacemaker-remoted";
                let units = if is_remote { "pacemaker_remote" } else { "pacemaker corosync" };
                write!(
                    f,
                    "{daemon} is running (pid {pid}). Put this node in standby, run `systemctl \
                     stop {units}`, and try again"
                )
            }
            Self::NotInstalled(path) => write!(
                f,
                "{} does not exist, so `systole install` has installed nothing here. Remove \
                 packages with apt or dnf",
                path.display()
            ),
            Self::BadRecord { path, line } => write!(
                f,
                "{}, line {line}: the record is damaged or from a newer release. Correct the \
                 line, or use that release",
                path.display()
            ),
            Self::Program { command, reason } => {
                write!(f, "`{command}` failed: {reason}. Fix that, then run this command again")
            }
        }
    }
}

/// Adds the path to an I/O error.
pub(crate) trait PathContext<T> {
    fn at(self, path: &Path) -> Result<T, Error>;
}

impl<T> PathContext<T> for io::Result<T> {
    fn at(self, path: &Path) -> Result<T, Error> {
        self.map_err(|error| Error::Io { path: path.to_owned(), error })
    }
}

impl std::error::Error for Error {}
