//! Finds a node's daemons, and identifies the executable that each one runs.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hasher};
use std::io::Read;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::{fmt, fs};

use crate::elf;
use crate::mix::{self, Daemon};
use crate::procs::{self, Pid};

/// Identifies an executable by its content.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ExecutableId {
    pub(crate) build_id: String,
    content: u64,
    size: u64,
}

/// Caches the executables that have been read, so that an audit is quick compared with the faults
/// that it checks.
static CACHE: Mutex<BTreeMap<FileVersion, ExecutableId>> = Mutex::new(BTreeMap::new());

/// Device, inode, size and ctime. One of them changes whenever the file does.
type FileVersion = (u64, u64, u64, i64, i64);

impl ExecutableId {
    pub(crate) fn read(path: &Path) -> Option<Self> {
        let meta = fs::metadata(path).ok()?;
        let version = (meta.dev(), meta.ino(), meta.size(), meta.ctime(), meta.ctime_nsec());
        let cache = || CACHE.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(program) = cache().get(&version) {
            return Some(program.clone());
        }
        let program = Self::from_header(path, meta.size())
            .or_else(|| Some(Self::of(&fs::read(path).ok()?)))?;
        cache().insert(version, program.clone());
        Some(program)
    }

    /// Reads only the first page, where linkers put the build ID. Each node's overlay is another
    /// device, so the cache does not help across nodes.
    fn from_header(path: &Path, size: u64) -> Option<Self> {
        let mut page = [0; 4096];
        fs::File::open(path).ok()?.read_exact(&mut page).ok()?;
        elf::build_id_range(&page).map(|_| Self { size, ..Self::of(&page) })
    }

    /// A build ID identifies the content, so only a file without one is hashed.
    fn of(bytes: &[u8]) -> Self {
        let build_id = elf::build_id(bytes);
        let mut hasher = DefaultHasher::new();
        if build_id.is_none() {
            hasher.write(bytes);
        }
        let build_id = build_id.unwrap_or_else(|| "none".into());
        ExecutableId { build_id, content: hasher.finish(), size: bytes.len() as u64 }
    }
}

/// A daemon's process, and the executable that it runs.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct RunningDaemon {
    pub(crate) daemon: &'static Daemon,
    pub(crate) pid: Pid,
    pub(crate) path: PathBuf,
    pub(crate) program: ExecutableId,
    /// Device and inode of the executable.
    pub(crate) file_id: String,
}

impl RunningDaemon {
    /// Finds the daemons of the node with this init process. One that exits meanwhile is omitted.
    pub(crate) fn find_all(leader: Pid, wanted: &'static [Daemon]) -> Vec<Self> {
        let daemons = daemons_of(leader);
        wanted.iter().filter_map(|d| RunningDaemon::of(d, *daemons.get(d.name)?)).collect()
    }

    fn of(daemon: &'static Daemon, pid: Pid) -> Option<Self> {
        let exe = PathBuf::from(format!("/proc/{pid}/exe"));
        let (path, program) = (procs::exe(pid)?, ExecutableId::read(&exe)?);
        let meta = fs::metadata(&exe).ok()?;
        let file_id = format!("{:x}:{}", meta.dev(), meta.ino());
        Some(RunningDaemon { daemon, pid, path, program, file_id })
    }

    /// Reads the line that `Display` writes, which is how a guest reports its daemons.
    pub(crate) fn parse(line: &str) -> Option<Self> {
        let fields: Vec<&str> = line.splitn(7, ' ').collect();
        let [name, pid, build_id, content, size, file_id, path] = fields[..] else { return None };
        let (content, size) = (content.parse().ok()?, size.parse().ok()?);
        Some(RunningDaemon {
            daemon: mix::daemon(name)?,
            pid: pid.parse().ok()?,
            path: path.into(),
            program: ExecutableId { build_id: build_id.into(), content, size },
            file_id: file_id.into(),
        })
    }
}

impl fmt::Display for RunningDaemon {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let RunningDaemon {
            daemon,
            pid,
            path,
            program: ExecutableId { build_id, content, size },
            file_id,
        } = self;
        write!(f, "{} {pid} {build_id} {content} {size} {file_id} {}", daemon.name, path.display())
    }
}

/// The daemons of the node with this pid 1, by name.
pub(crate) fn daemons_of(leader: Pid) -> BTreeMap<String, Pid> {
    let named = |pid: Pid| {
        let exe = procs::exe(pid)?;
        let daemon = mix::daemon(exe.file_name()?.to_str()?)?;
        (!is_child(daemon, pid)).then(|| (daemon.name.to_owned(), pid))
    };
    let mut found = BTreeMap::new();
    for (name, pid) in procs::in_namespace_of(leader).into_iter().filter_map(named) {
        found.entry(name).or_insert(pid);
    }
    found
}

/// Whether a process with a daemon's executable is only a child of that daemon.
///
/// A child can outlive a killed daemon, as the one in which upstream writes the CIB does, so its
/// parent shows nothing then. Subdaemons are always executed directly. The other daemons may fork
/// to detach themselves.
fn is_child(daemon: &Daemon, pid: Pid) -> bool {
    if daemon.is_subdaemon() {
        return procs::is_fork(pid);
    }
    procs::parent(pid).is_none_or(|parent| procs::exe(parent) == procs::exe(pid))
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader};
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn a_child_that_outlives_its_daemon_is_not_taken_for_the_daemon() {
        let based = mix::daemon("pacemaker-based").unwrap();
        // Both processes exit when the test closes their standard input.
        let mut daemon = Command::new("sh")
            .args(["-c", "exec 3<&0; read _ <&3 & echo $!; read _"])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let _input = daemon.stdin.take();
        let mut line = String::new();
        BufReader::new(daemon.stdout.take().unwrap()).read_line(&mut line).unwrap();
        let child: Pid = line.trim().parse().unwrap();
        assert!(!is_child(based, Pid::try_from(daemon.id()).unwrap()));

        daemon.kill().unwrap();
        daemon.wait().unwrap();
        assert!(procs::exe(child).is_some());
        assert!(is_child(based, child));
    }

    #[test]
    fn a_report_from_a_guest_is_read_back_unchanged() {
        let pid = Pid::try_from(std::process::id()).unwrap();
        let mut process = RunningDaemon::of(&mix::DAEMONS[0], pid).unwrap();
        process.path = "/usr/sbin/corosync (deleted)".into();
        assert_eq!(RunningDaemon::parse(&process.to_string()), Some(process));
    }
}
