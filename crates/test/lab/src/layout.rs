//! The files of a lab, their locks, and the cleanup after dead labs.
//!
//! Each lab has one directory, `<root>/<name>`. Its keeper holds a lock on the file `lock` there
//! for as long as it runs, so an unlocked directory belongs to a dead lab.

use std::fs::{self, File, TryLockError};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::procs;

/// Nodes mount over these directories, so the labs' root cannot be below them.
const HIDDEN_DIRS: &[&str] =
    &["/tmp", "/run", "/var", "/root", "/dev", "/proc", "/sys", "/etc", "/usr"];

/// A new lab's directory counts as alive for this long while its keeper has not yet locked it.
const STARTUP_GRACE_PERIOD: Duration = Duration::from_secs(60);

/// The directory that holds the labs: `SYSTOLE_LAB_ROOT`, else `/srv/systole-lab`.
pub fn root() -> Result<PathBuf, String> {
    let root = std::env::var_os("SYSTOLE_LAB_ROOT").map(PathBuf::from);
    let root = root.unwrap_or_else(|| PathBuf::from("/srv/systole-lab"));
    let hidden = HIDDEN_DIRS.iter().find(|dir| root.starts_with(dir));
    match hidden {
        _ if !root.is_absolute() => {
            Err(format!("SYSTOLE_LAB_ROOT={} is not absolute", root.display()))
        }
        Some(dir) => {
            Err(format!("SYSTOLE_LAB_ROOT={} lies below {dir}, which nodes hide", root.display()))
        }
        None => Ok(root),
    }
}

/// One lab's directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunDir {
    path: PathBuf,
}

impl RunDir {
    /// The directory at this path, which need not exist.
    pub fn at(path: impl Into<PathBuf>) -> Self {
        RunDir { path: path.into() }
    }

    /// The directory of the lab of this name.
    pub fn named(name: &str) -> Result<Self, String> {
        let is_valid = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '_';
        if name.is_empty() || name.len() > 40 || !name.chars().all(is_valid) {
            return Err(format!("\"{name}\" is no name for a lab (letters, digits, - and _)"));
        }
        Ok(RunDir { path: root()?.join(name) })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    pub fn name(&self) -> String {
        self.path.file_name().unwrap_or_default().to_string_lossy().into_owned()
    }

    /// The saved [`crate::Spec`].
    pub(crate) fn spec(&self) -> PathBuf {
        self.path.join("spec")
    }

    /// Files that override the generated ones on every node.
    pub(crate) fn files(&self) -> PathBuf {
        self.path.join("files")
    }

    /// The initial CIB.
    pub(crate) fn cib(&self) -> PathBuf {
        self.path.join("cib.xml")
    }

    /// Held locked by the keeper.
    pub(crate) fn lock(&self) -> PathBuf {
        self.path.join("lock")
    }

    /// The hub's process id on the host.
    pub(crate) fn hub_pid(&self) -> PathBuf {
        self.path.join("hub.pid")
    }

    /// The stderr of the keeper and the hub.
    pub(crate) fn log(&self) -> PathBuf {
        self.path.join("hub.log")
    }

    /// The hub's control socket.
    pub(crate) fn hub_socket(&self) -> PathBuf {
        self.path.join("hub.sock")
    }

    /// The journal of the power switch.
    pub(crate) fn power_journal(&self) -> PathBuf {
        self.path.join("power.journal")
    }

    /// The directory that nodes see as [`crate::NODE_SHARE`].
    pub fn share(&self) -> PathBuf {
        self.path.join("share")
    }

    /// Journals written inside nodes.
    pub(crate) fn journals(&self) -> PathBuf {
        self.share().join("obs")
    }

    /// The overlay layer that all nodes share. Its `usr` is mounted over /usr.
    pub(crate) fn layer(&self) -> PathBuf {
        self.path.join("layer")
    }

    /// A node's own directory. It contains `layer` (an overlay layer above the shared one), `upper`
    /// (the overlays' writable layer) and `disk` (state directories that hide the host's
    /// completely).
    pub(crate) fn node(&self, node: u32) -> PathBuf {
        self.path.join(format!("n{node}"))
    }

    /// The output of a node's console.
    pub(crate) fn console(&self, node: u32) -> PathBuf {
        self.node(node).join("console.log")
    }

    /// Whether the lab's keeper is running or still starting.
    pub fn is_alive(&self) -> bool {
        let Ok(lock) = File::open(self.lock()) else { return self.is_new() };
        matches!(lock.try_lock_shared(), Err(TryLockError::WouldBlock))
    }

    fn is_new(&self) -> bool {
        let made = fs::metadata(&self.path).and_then(|m| m.modified());
        made.is_ok_and(|at| at.elapsed().unwrap_or_default() < STARTUP_GRACE_PERIOD)
    }

    /// The names of the lab's cgroups begin with this.
    pub(crate) fn cgroup_prefix(&self) -> String {
        format!("systole-lab-{}-", self.name())
    }

    /// Kills the lab's remaining processes and removes its files.
    pub(crate) fn remove(&self) -> Result<(), String> {
        self.kill_hub();
        remove_cgroups(&self.cgroup_prefix());
        // Two starting labs may clean up after the same dead lab concurrently.
        let mut last = Ok(());
        let gone = procs::wait_until(Duration::from_secs(5), || {
            last = fs::remove_dir_all(&self.path);
            !self.path.exists()
        });
        if let (false, Err(e)) = (gone, last) {
            return Err(format!("cannot remove {}: {e}", self.path.display()));
        }
        if let Some(root) = self.path.parent() {
            remove_unused(root);
        }
        Ok(())
    }

    /// Kills the hub and waits for it. It briefly outlives its keeper, and its namespaces must be
    /// gone before its files are removed.
    fn kill_hub(&self) {
        let pid = fs::read_to_string(self.hub_pid()).ok().and_then(|t| t.trim().parse().ok());
        let Some(pid) = pid else { return };
        let ours = self.path.to_string_lossy().into_owned();
        let is_hub = || procs::cmdline(pid).contains(&ours);
        if is_hub() {
            let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
        }
        procs::wait_until(Duration::from_secs(10), || !is_hub());
    }
}

/// All labs, dead or alive.
pub fn labs() -> Result<Vec<RunDir>, String> {
    let root = root()?;
    let Ok(entries) = fs::read_dir(&root) else { return Ok(Vec::new()) };
    let mut labs: Vec<RunDir> = entries
        .filter_map(Result::ok)
        .filter(|entry| entry.file_type().is_ok_and(|t| t.is_dir()))
        .map(|entry| RunDir::at(entry.path()))
        .collect();
    labs.sort_by_key(RunDir::name);
    Ok(labs)
}

/// Cleans up after dead labs, and returns their names.
pub fn reap() -> Result<Vec<String>, String> {
    let mut reaped = Vec::new();
    for lab in labs()?.into_iter().filter(|lab| !lab.is_alive()) {
        lab.remove()?;
        reaped.push(lab.name());
    }
    Ok(reaped)
}

/// The cgroup hierarchies of this machine in which nodes need a group.
pub(crate) fn cgroup_roots() -> Vec<PathBuf> {
    let base = Path::new("/sys/fs/cgroup");
    if base.join("cgroup.controllers").exists() {
        return vec![base.to_path_buf()];
    }
    let kinds = ["unified", "systemd"].iter().map(|kind| base.join(kind));
    kinds.filter(|dir| dir.join("cgroup.procs").exists()).collect()
}

/// Removes the labs' root if it is empty and no [`MachineLock`] is held on it.
fn remove_unused(root: &Path) {
    if let Ok(dir) = File::open(root)
        && dir.try_lock().is_ok()
    {
        let _ = fs::remove_dir(root);
    }
}

fn remove_cgroups(prefix: &str) {
    for root in cgroup_roots() {
        let Ok(entries) = fs::read_dir(root) else { continue };
        for entry in entries.filter_map(Result::ok) {
            if entry.file_name().to_string_lossy().starts_with(prefix) {
                // A cgroup can be removed only shortly after its last process has exited.
                procs::wait_until(Duration::from_secs(5), || remove_cgroup(&entry.path()));
            }
        }
    }
}

/// Removes a cgroup and its children. Returns whether it is gone.
pub(crate) fn remove_cgroup(group: &Path) -> bool {
    let children = fs::read_dir(group).into_iter().flatten().filter_map(Result::ok);
    for child in children.filter(|c| c.file_type().is_ok_and(|t| t.is_dir())) {
        remove_cgroup(&child.path());
    }
    let _ = fs::remove_dir(group);
    !group.exists()
}

/// If this environment variable is set, labs may run concurrently. The caller must limit how many.
pub const SHARED_VARIABLE: &str = "SYSTOLE_LABS_SHARE";

/// A lock that is held while a lab runs, because several clusters on few CPUs disturb each other's
/// timing. It is exclusive unless [`SHARED_VARIABLE`] is set.
#[derive(Debug)]
pub struct MachineLock {
    root: PathBuf,
    held: File,
}

impl Drop for MachineLock {
    fn drop(&mut self) {
        // Remove the directory while it is locked, so that a waiter notices and recreates it.
        // `try_lock` upgrades a shared lock, and fails if other labs still hold one.
        if self.held.try_lock().is_ok() {
            let _ = fs::remove_dir(&self.root);
        }
    }
}

impl MachineLock {
    /// Blocks until the lock is available.
    pub fn acquire() -> Result<Self, String> {
        let root = root()?;
        let failed = |e: io::Error| format!("cannot lock {}: {e}", root.display());
        loop {
            fs::create_dir_all(&root).map_err(failed)?;
            let Ok(dir) = File::open(&root) else { continue };
            match std::env::var_os(SHARED_VARIABLE) {
                Some(_) => dir.lock_shared().map_err(failed)?,
                None => dir.lock().map_err(failed)?,
            }
            // The last lab removes the directory, and a lock on a removed one excludes nothing.
            let same = fs::metadata(&root).is_ok_and(|now| {
                dir.metadata().is_ok_and(|held| (held.dev(), held.ino()) == (now.dev(), now.ino()))
            });
            if same {
                return Ok(MachineLock { root, held: dir });
            }
        }
    }
}
