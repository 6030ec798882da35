//! Settings that help a daemon meet its deadlines: the scheduling policy, locked memory, the OOM
//! score and the control group.
//!
//! A setting that the kernel refuses causes a warning with the remedy, unless
//! [`Realtime::required`] is set.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use nix::sys::mman::{MlockAllFlags, mlockall};

use crate::sys;

/// The real-time settings that a daemon requests.
#[derive(Clone, Debug)]
pub struct Realtime {
    /// Use `SCHED_RR` with this priority, from 1 to 99.
    pub round_robin: Option<i32>,
    /// The nice value to use if `SCHED_RR` is not requested or is refused.
    pub nice: Option<i32>,
    /// Lock all current and future memory.
    pub lock_memory: bool,
    /// The value for `oom_score_adj`. With -1000, the OOM killer never picks the daemon.
    pub oom_score_adj: Option<i32>,
    /// Whether to leave the control group that the daemon was started in.
    pub root_cgroup: RootCgroup,
    /// Whether a refused setting makes the startup fail.
    pub required: bool,
    /// Where the control groups are mounted. Only tests change it from `/sys/fs/cgroup`.
    pub cgroup_mount: PathBuf,
}

/// Whether a daemon moves to the root control group. If the kernel has real-time group scheduling,
/// other groups may have no real-time budget.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum RootCgroup {
    #[default]
    No,
    Yes,
    /// Move only if real-time scheduling is refused, and then retry.
    Auto,
}

impl Default for Realtime {
    fn default() -> Self {
        Self {
            round_robin: None,
            nice: None,
            lock_memory: false,
            oom_score_adj: None,
            root_cgroup: RootCgroup::No,
            required: false,
            cgroup_mount: "/sys/fs/cgroup".into(),
        }
    }
}

/// A setting that the kernel refused. Each message ends with the remedy.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RealtimeError {
    #[error("Cannot move to the root control group: {0} (root is needed)")]
    RootCgroup(io::Error),
    #[error("Cannot set the OOM score: {0} (CAP_SYS_RESOURCE is needed to lower it)")]
    OomScore(io::Error),
    #[error("Cannot use real-time scheduling: {0} (CAP_SYS_NICE or LimitRTPRIO= is needed)")]
    RoundRobin(io::Error),
    #[error("Cannot set the nice value {nice}: {error} (CAP_SYS_NICE or LimitNICE= is needed)")]
    Nice { nice: i32, error: io::Error },
    #[error("Cannot lock memory: {0} (CAP_IPC_LOCK or LimitMEMLOCK=infinity is needed)")]
    LockMemory(io::Error),
}

impl Realtime {
    /// Requests every setting, and returns an error for each one that is refused.
    pub(crate) fn apply(&self) -> Vec<RealtimeError> {
        let mut errors = Vec::new();
        if self.root_cgroup == RootCgroup::Yes {
            errors.extend(self.leave_cgroup().err().map(RealtimeError::RootCgroup));
        }
        if let Some(score) = self.oom_score_adj {
            let set = fs::write("/proc/self/oom_score_adj", score.to_string());
            errors.extend(set.err().map(RealtimeError::OomScore));
        }
        let mut is_realtime = false;
        if let Some(priority) = self.round_robin {
            let scheduled = self.schedule(priority);
            is_realtime = scheduled.is_ok();
            errors.extend(scheduled.err().map(RealtimeError::RoundRobin));
        }
        if let Some(nice) = self.nice.filter(|_| !is_realtime) {
            errors
                .extend(sys::set_nice(nice).err().map(|error| RealtimeError::Nice { nice, error }));
        }
        if self.lock_memory {
            let locked = mlockall(MlockAllFlags::MCL_CURRENT | MlockAllFlags::MCL_FUTURE);
            errors.extend(locked.err().map(|errno| RealtimeError::LockMemory(errno.into())));
        }
        errors
    }

    fn schedule(&self, priority: i32) -> io::Result<()> {
        let first = sys::set_round_robin(priority);
        if first.is_ok() || self.root_cgroup != RootCgroup::Auto {
            return first;
        }
        self.leave_cgroup()?;
        sys::set_round_robin(priority)
    }

    /// Moves the process to the root control group. cgroup v1 has a hierarchy for each controller,
    /// of which only `cpu` matters here. cgroup v2 has a single hierarchy.
    fn leave_cgroup(&self) -> io::Result<()> {
        let pid = std::process::id().to_string();
        for name in ["cpu/tasks", "cpu,cpuacct/tasks", "cgroup.procs"] {
            match write_existing(&self.cgroup_mount.join(name), &pid) {
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                result => return result,
            }
        }
        Err(io::Error::new(ErrorKind::NotFound, "no control groups are mounted"))
    }
}

fn write_existing(path: &Path, text: &str) -> io::Result<()> {
    let mut file = fs::OpenOptions::new().write(true).open(path)?;
    io::Write::write_all(&mut file, text.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn messages(settings: &Realtime) -> Vec<String> {
        settings.apply().iter().map(ToString::to_string).collect()
    }

    fn root_cgroup_at(mount: &Path) -> Realtime {
        Realtime { root_cgroup: RootCgroup::Yes, cgroup_mount: mount.into(), ..Realtime::default() }
    }

    #[test]
    fn the_root_group_of_either_version_is_found() {
        let pid = std::process::id().to_string();
        for name in ["cpu/tasks", "cgroup.procs"] {
            let mount = tempfile::tempdir().unwrap();
            let file = mount.path().join(name);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(&file, "").unwrap();
            assert_eq!(messages(&root_cgroup_at(mount.path())), Vec::<String>::new());
            assert_eq!(fs::read_to_string(&file).unwrap(), pid);
        }
    }

    #[test]
    fn the_nice_value_applies_when_real_time_scheduling_is_refused() {
        // The kernel refuses priority 100. A nice value belongs to one thread.
        let settings = Realtime { round_robin: Some(100), nice: Some(19), ..Realtime::default() };
        let thread = std::thread::spawn(move || (messages(&settings), sys::nice()));
        let (refusals, nice) = thread.join().unwrap();
        assert!(
            refusals.len() == 1 && refusals[0].starts_with("Cannot use real-time"),
            "{refusals:?}"
        );
        assert_eq!(nice, 19);
    }

    #[test]
    fn a_refusal_says_what_and_why() {
        let mount = tempfile::tempdir().unwrap();
        let refusals = messages(&root_cgroup_at(mount.path()));
        assert_eq!(refusals.len(), 1);
        assert!(refusals[0].contains("no control groups are mounted"), "{}", refusals[0]);
    }
}
