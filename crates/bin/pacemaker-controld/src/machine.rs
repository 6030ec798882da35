//! What the controller asks the machine: times of the processor, load, who runs.

use std::fs;
use std::sync::Mutex;
use std::time::Duration;

use nix::sys::resource::{UsageWho, getrusage};
use nix::unistd::{SysconfVar, sysconf};

/// This machine. Processes are looked for once, and again when they are gone.
#[derive(Debug, Default)]
pub(crate) struct ThisMachine {
    manager: Mutex<Option<u32>>,
}

impl election::ProcessorTime for ThisMachine {
    fn user_time(&self) -> Duration {
        let Ok(usage) = getrusage(UsageWho::RUSAGE_SELF) else { return Duration::ZERO };
        let time = usage.user_time();
        let seconds = u64::try_from(time.tv_sec()).unwrap_or(0);
        let micros = u64::try_from(time.tv_usec()).unwrap_or(0);
        Duration::from_secs(seconds) + Duration::from_micros(micros)
    }
}

impl controld::Machine for ThisMachine {
    fn processors(&self) -> u32 {
        // The load average covers the whole machine, whatever this process's affinity or quota.
        let online = sysconf(SysconfVar::_NPROCESSORS_ONLN).ok().flatten();
        online.and_then(|count| u32::try_from(count).ok()).unwrap_or(1).max(1)
    }

    fn load(&self) -> Option<f64> {
        fs::read_to_string("/proc/loadavg").ok()?.split(' ').next()?.parse().ok()
    }

    fn zone_name(&self) -> Option<fn(i64) -> Option<String>> {
        Some(pcmk_daemon::zone_name)
    }

    fn time_of(&self, daemon: &str) -> Option<Duration> {
        let mut known = self.manager.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        let time = known.and_then(|pid| time_of(pid, daemon));
        if time.is_none() {
            *known = host::procfs::own_daemons_named(daemon).first().copied();
        }
        time.or_else(|| time_of((*known)?, daemon))
    }

    fn has_sbd(&self) -> bool {
        pcmk_daemon::sbd::runs()
    }
}

/// The fields of `/proc/PID/stat` behind the name, if the process has it. The
/// kernel shows its first 15 bytes.
fn fields(pid: u32, name: &str) -> Option<String> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    let (head, fields) = stat.rsplit_once(") ")?;
    let shown = head.split_once('(')?.1;
    let wanted = name.get(..name.len().min(15))?;
    (shown == wanted).then(|| fields.to_owned())
}

fn time_of(pid: u32, name: &str) -> Option<Duration> {
    let fields = fields(pid, name)?;
    let ticks = |at: usize| fields.split(' ').nth(at)?.parse::<u64>().ok();
    // utime and stime are the 14th and 15th of all.
    let ticks = ticks(11)? + ticks(12)?;
    let per_second = sysconf(SysconfVar::CLK_TCK).ok()??;
    let per_second = u64::try_from(per_second).ok().filter(|ticks| *ticks > 0)?;
    Some(Duration::from_millis(ticks * 1000 / per_second))
}

#[cfg(test)]
mod tests {
    use controld::Machine;
    use election::ProcessorTime;

    use super::*;

    #[test]
    fn this_process_is_found_with_its_time() {
        let name = fs::read_to_string("/proc/self/comm").expect("a name");
        let machine = ThisMachine::default();
        let busy = std::time::Instant::now();
        while busy.elapsed() < Duration::from_millis(30) {}
        assert!(machine.time_of(name.trim()).is_some());
        assert!(machine.user_time() > Duration::ZERO);
        assert!(machine.load().is_some() && machine.processors() > 0);
        assert_eq!(machine.time_of("no such daemon"), None);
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
        assert_eq!(ThisMachine::default().processors(), online);
    }
}
