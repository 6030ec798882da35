//! The system queries that Pacemaker's cores make synchronously, while they handle an input.

use std::fs;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use messaging::election::CpuTime;
use messaging::ipc::Users;
use nix::sys::resource::{UsageWho, getrusage};
use nix::unistd::{SysconfVar, sysconf};
use pcmk_client::ipc::SystemUsers;
use recorder::tape::{query, query_one};

/// Answers a core's queries about the machine and its users.
///
/// Every query passes through [`recorder::tape`], so the same type serves a daemon and its replay. The
/// texts of the queries are stored in recordings and must not change.
#[derive(Debug, Default)]
pub struct Machine {
    users: SystemUsers,
    /// The process that [`Machine::cpu_time_of`] found last. The search is repeated when it is
    /// gone.
    daemon_pid: Mutex<Option<u32>>,
}

impl Machine {
    /// How many processors are online.
    pub fn processors(&self) -> u32 {
        // The load average covers the whole machine, whatever this process's affinity or quota.
        let online = || u32::try_from(sysconf(SysconfVar::_NPROCESSORS_ONLN).ok()??).ok();
        query_one(format_args!("processors"), online).unwrap_or(1).max(1)
    }

    /// The load average of the last minute.
    pub fn load(&self) -> Option<f64> {
        let read = || fs::read_to_string("/proc/loadavg").ok()?.split(' ').next()?.parse().ok();
        query_one(format_args!("load"), read)
    }

    /// How much CPU time the daemon with this name has used.
    pub fn cpu_time_of(&self, daemon: &str) -> Option<Duration> {
        let read = || {
            let mut cached_pid = self.daemon_pid.lock().unwrap_or_else(PoisonError::into_inner);
            cached_pid.and_then(|pid| cpu_time_ms(pid, daemon)).or_else(|| {
                *cached_pid = host::procfs::own_daemons_named(daemon).first().copied();
                cpu_time_ms((*cached_pid)?, daemon)
            })
        };
        query_one(format_args!("CPU time of {daemon} in ms"), read).map(Duration::from_millis)
    }

    /// Whether sbd is running.
    pub fn has_sbd(&self) -> bool {
        query_one(format_args!("sbd runs"), || Some(crate::sbd::is_running())).unwrap_or(false)
    }

    /// The default port of remote nodes. A replay passes `None` and gets the recorded one.
    pub fn remote_port(configured: Option<u16>) -> Option<u16> {
        query_one(format_args!("remote port"), || configured)
    }

    /// The abbreviation of the local time zone, such as `CET`, at a time in seconds since 1970.
    pub fn zone_name(epoch_s: i64) -> Option<String> {
        query_one(format_args!("time zone at {epoch_s}"), || crate::time_zone::zone_name(epoch_s))
    }
}

impl CpuTime for Machine {
    fn user_time(&self) -> Duration {
        let read = || {
            let time = getrusage(UsageWho::RUSAGE_SELF).ok()?.user_time();
            u64::try_from(time.tv_sec() * 1_000_000 + time.tv_usec()).ok()
        };
        Duration::from_micros(query_one(format_args!("own user time in us"), read).unwrap_or(0))
    }
}

impl Users for Machine {
    fn name(&self, uid: u32) -> Option<String> {
        query_one(format_args!("name of user {uid}"), || self.users.name(uid))
    }

    fn groups(&self, user: &str) -> Vec<String> {
        query(format_args!("groups of user {user}"), || self.users.groups(user))
    }
}

/// The fields of `/proc/PID/stat` that follow the process's name, or `None` if it has another name.
/// The kernel keeps only the first 15 bytes of a name.
fn stat_fields(pid: u32, name: &str) -> Option<String> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    let (pid_and_name, fields) = stat.rsplit_once(") ")?;
    let actual = pid_and_name.split_once('(')?.1;
    let expected = name.get(..name.len().min(15))?;
    (actual == expected).then(|| fields.to_owned())
}

fn cpu_time_ms(pid: u32, name: &str) -> Option<u64> {
    let fields = stat_fields(pid, name)?;
    let ticks = |at: usize| fields.split(' ').nth(at)?.parse::<u64>().ok();
    // utime and stime are fields 14 and 15 of the whole line.
    let ticks = ticks(11)? + ticks(12)?;
    let per_second = sysconf(SysconfVar::CLK_TCK).ok()??;
    let per_second = u64::try_from(per_second).ok().filter(|ticks| *ticks > 0)?;
    Some(ticks * 1000 / per_second)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn this_process_is_found_with_its_time() {
        let name = fs::read_to_string("/proc/self/comm").expect("a name");
        let machine = Machine::default();
        let busy = std::time::Instant::now();
        while busy.elapsed() < Duration::from_millis(30) {}
        assert!(machine.cpu_time_of(name.trim()).is_some());
        assert!(machine.user_time() > Duration::ZERO);
        assert!(machine.load().is_some() && machine.processors() > 0);
        assert_eq!(machine.cpu_time_of("no such daemon"), None);
    }

    #[test]
    fn all_online_processors_count_under_a_narrow_affinity() {
        use nix::sched::{CpuSet, sched_getcpu, sched_setaffinity};

        let mut one = CpuSet::new();
        one.set(sched_getcpu().expect("a processor")).expect("in range");
        // Process ID 0 is the calling thread.
        sched_setaffinity(nix::unistd::Pid::from_raw(0), &one).expect("an affinity");
        let stat = fs::read_to_string("/proc/stat").expect("readable");
        let is_processor = |line: &&str| line.starts_with("cpu") && !line.starts_with("cpu ");
        let online = u32::try_from(stat.lines().filter(is_processor).count()).expect("a few");
        assert_eq!(Machine::default().processors(), online);
    }
}
