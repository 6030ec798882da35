//! Finds a node's daemons, and identifies the executable that each one runs.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hasher};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::{fmt, fs};

use crate::elf;
use crate::mix::{self, Daemon};
use crate::procs::{self, Pid};

/// One executable, by its content.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Program {
    pub(crate) build_id: String,
    content: u64,
    size: u64,
}

/// Executables that have been read, by what changes with every change of a file:
/// an audit must not take longer than a fault that it looks at.
static KNOWN: Mutex<BTreeMap<Version, Program>> = Mutex::new(BTreeMap::new());

/// Device, inode, size, and the time of the last change of content or inode.
type Version = (u64, u64, u64, i64, i64);

impl Program {
    pub(crate) fn read(path: &Path) -> Option<Self> {
        let meta = fs::metadata(path).ok()?;
        let version = (meta.dev(), meta.ino(), meta.size(), meta.ctime(), meta.ctime_nsec());
        let known = || KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(program) = known().get(&version) {
            return Some(program.clone());
        }
        let program = Program::of(&fs::read(path).ok()?);
        known().insert(version, program.clone());
        Some(program)
    }

    /// A build id says what the content is; only what has none is read whole.
    fn of(bytes: &[u8]) -> Self {
        let build_id = elf::build_id(bytes);
        let mut hasher = DefaultHasher::new();
        if build_id.is_none() {
            hasher.write(bytes);
        }
        let build_id = build_id.unwrap_or_else(|| "none".into());
        Program { build_id, content: hasher.finish(), size: bytes.len() as u64 }
    }
}

/// A running daemon.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Sight {
    pub(crate) daemon: &'static Daemon,
    pub(crate) pid: Pid,
    pub(crate) path: PathBuf,
    pub(crate) program: Program,
    /// Device and inode of the executable.
    pub(crate) place: String,
}

impl Sight {
    /// The daemons of the node with this first process. One that exits meanwhile is left out.
    pub(crate) fn of_all(leader: Pid, wanted: &'static [Daemon]) -> Vec<Self> {
        let daemons = daemons_of(leader);
        wanted.iter().filter_map(|d| Sight::of(d, *daemons.get(d.name)?)).collect()
    }

    fn of(daemon: &'static Daemon, pid: Pid) -> Option<Self> {
        let exe = PathBuf::from(format!("/proc/{pid}/exe"));
        let (path, program) = (procs::exe(pid)?, Program::read(&exe)?);
        let meta = fs::metadata(&exe).ok()?;
        let place = format!("{:x}:{}", meta.dev(), meta.ino());
        Some(Sight { daemon, pid, path, program, place })
    }

    /// Reads the line that `Display` writes, which is how a guest reports its daemons.
    pub(crate) fn parse(line: &str) -> Option<Self> {
        let fields: Vec<&str> = line.splitn(7, ' ').collect();
        let [name, pid, build_id, content, size, place, path] = fields[..] else { return None };
        let (content, size) = (content.parse().ok()?, size.parse().ok()?);
        Some(Sight {
            daemon: mix::daemon(name)?,
            pid: pid.parse().ok()?,
            path: path.into(),
            program: Program { build_id: build_id.into(), content, size },
            place: place.into(),
        })
    }
}

impl fmt::Display for Sight {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Sight { daemon, pid, path, program: Program { build_id, content, size }, place } = self;
        write!(f, "{} {pid} {build_id} {content} {size} {place} {}", daemon.name, path.display())
    }
}

/// The daemons of the node with this pid 1, by name.
pub(crate) fn daemons_of(leader: Pid) -> BTreeMap<String, Pid> {
    let named = |pid: Pid| {
        let name = procs::exe(pid)?.file_name()?.to_string_lossy().into_owned();
        // While a daemon forks a child, the lower pid is the daemon itself.
        mix::daemon(&name).map(|_| (name, pid))
    };
    let mut found = BTreeMap::new();
    for (name, pid) in procs::in_namespace_of(leader).into_iter().filter_map(named) {
        found.entry(name).or_insert(pid);
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_from_a_guest_is_read_back_unchanged() {
        let pid = Pid::try_from(std::process::id()).unwrap();
        let mut sight = Sight::of(&mix::DAEMONS[0], pid).unwrap();
        sight.path = "/usr/sbin/corosync (deleted)".into();
        assert_eq!(Sight::parse(&sight.to_string()), Some(sight));
    }
}
