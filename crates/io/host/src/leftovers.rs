//! Kills the agents that a killed daemon has left running.
//!
//! A child with a [`sansio::edge::SpawnOptions::registry_name`] writes its process group into a
//! slot of the *child registry* file before it executes its program. It continues only if its
//! parent is still alive. A process that opens the file after the parent's death therefore finds
//! every group that can still act. The daemon's next run kills them all before it serves any client
//! ([`ChildRegistry::open`]).
//!
//! ```text
//!   slot, 128 bytes:  u32 group | u32 session | u64 start time of its leader | name, NUL-padded
//! ```
//!
//! The kernel does not reuse a pid while a process group has that ID, even if the group has lost
//! its leader. A process with that pid and another start time therefore proves that the group is
//! gone.

use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io;
use std::os::fd::{AsRawFd, RawFd};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use nix::unistd::Pid;
use sansio::mutant;

use crate::process_handle::ProcessHandle;
use crate::procfs::ProcStat;

const SLOT_LEN: usize = 128;
const HEADER_LEN: usize = 16;
/// How many slots are allocated at startup.
const PREALLOCATED: usize = 512;
/// How often the killed processes are checked.
const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// How often an error is logged while killed processes do not exit.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// The file that lists a daemon's running children.
#[derive(Debug)]
pub(crate) struct ChildRegistry {
    file: File,
    /// The numbers of the free slots, and how many slots have been handed out in total.
    free: Mutex<(Vec<u64>, u64)>,
    /// Whether the last write of a slot failed. Only the first of consecutive failures is logged.
    is_failing: AtomicBool,
}

/// A child's slot in the registry. Dropping it clears the slot.
#[derive(Debug)]
pub(crate) struct Slot {
    registry: &'static ChildRegistry,
    number: u64,
}

/// A process group as a slot describes it. `started` is the start time of its leader.
#[derive(Clone, Debug, PartialEq, Eq)]
struct RegisteredGroup {
    group: i32,
    session: i32,
    started: u64,
    name: String,
}

impl ChildRegistry {
    /// Opens the registry. If that fails, agents run without it.
    pub(crate) fn open_or_warn(path: &Path) -> Option<&'static Self> {
        let failed = |error: &io::Error| warn_unregistered(&format!("{}: {error}", path.display()));
        Self::open(path).inspect_err(failed).ok()
    }

    /// [EXE-5] Opens the registry and kills the process groups that it lists.
    ///
    /// This returns only when all of them have exited, however long that takes. Until then, any
    /// status that the daemon reported for their resources could be false.
    pub(crate) fn open(path: &Path) -> io::Result<&'static Self> {
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(false);
        let file = options.mode(0o600).custom_flags(libc::O_NOFOLLOW).open(path);
        // Read the file even if it cannot be opened for writing. A registry on a file system that
        // has become read-only still lists running agents.
        let is_regular = path.symlink_metadata().is_ok_and(|found| found.is_file());
        for entry in entries(&if is_regular { std::fs::read(path)? } else { Vec::new() }) {
            if mutant::active("EXE-5/remove") {
                break;
            }
            if mutant::active("EXE-5/weaken") {
                // Kill only the agent, and not the processes that it has started.
                let _ = nix::sys::signal::kill(Pid::from_raw(entry.group), Signal::SIGKILL);
                continue;
            }
            entry.kill_all();
        }
        let file = file?;
        // Overwrite instead of truncating, because a full file system would not return the freed
        // space. If there is no space now, each child tries again.
        let len = usize::try_from(file.metadata()?.len()).unwrap_or(0).max(PREALLOCATED * SLOT_LEN);
        if file.write_all_at(&vec![0; len], 0).is_err() {
            tracing::debug!("Cannot preallocate {}", path.display());
        }
        let is_failing = AtomicBool::new(false);
        Ok(Box::leak(Box::new(Self { file, free: Mutex::default(), is_failing })))
    }

    /// Reserves a slot for a child that is about to be started. With `None`, the child has to run
    /// unregistered.
    pub(crate) fn reserve(&'static self, name: &str) -> Option<Slot> {
        let mut free = self.free.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        let number = free.0.pop().unwrap_or_else(|| {
            free.1 += 1;
            free.1 - 1
        });
        drop(free);
        let slot = Slot { registry: self, number };
        let mut text = [0; SLOT_LEN];
        let len = name.len().min(SLOT_LEN - HEADER_LEN);
        text[HEADER_LEN..HEADER_LEN + len].copy_from_slice(&name.as_bytes()[..len]);
        let written = self.file.write_all_at(&text, slot.offset());
        let was_failing = self.is_failing.swap(written.is_err(), Ordering::Relaxed);
        if let (Err(error), false) = (&written, was_failing) {
            warn_unregistered(&error.to_string());
        }
        written.ok().map(|()| slot)
    }
}

fn warn_unregistered(reason: &str) {
    tracing::warn!(
        "Cannot write the child registry ({reason}). Agents still run, but if this daemon is \
         killed, the agents that it was running are not stopped. Check the space in /run"
    );
}

impl Slot {
    fn offset(&self) -> u64 {
        self.number * SLOT_LEN as u64
    }

    pub(crate) fn location(&self) -> SlotLocation {
        let parent = i32::try_from(std::process::id()).unwrap_or(-1);
        let offset = i64::try_from(self.offset()).unwrap_or(i64::MAX);
        SlotLocation { fd: self.registry.file.as_raw_fd(), offset, parent }
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        // If this fails, the entry names a group that has exited, which the next run ignores.
        let _ = self.registry.file.write_all_at(&[0; SLOT_LEN], self.offset());
        let mut free = self.registry.free.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        free.0.push(self.number);
    }
}

/// What a child needs between fork and exec to fill in its slot, and the pid that its parent must
/// still have.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SlotLocation {
    pub(crate) fd: RawFd,
    pub(crate) offset: i64,
    pub(crate) parent: i32,
}

/// Encodes the part of a slot that the child writes.
pub(crate) fn slot_header(group: u32, session: u32, started: u64) -> [u8; HEADER_LEN] {
    let mut header = [0; HEADER_LEN];
    header[..4].copy_from_slice(&group.to_ne_bytes());
    header[4..8].copy_from_slice(&session.to_ne_bytes());
    header[8..].copy_from_slice(&started.to_ne_bytes());
    header
}

fn entries(bytes: &[u8]) -> Vec<RegisteredGroup> {
    bytes.as_chunks::<SLOT_LEN>().0.iter().filter_map(|slot| RegisteredGroup::read(slot)).collect()
}

impl RegisteredGroup {
    fn read(slot: &[u8]) -> Option<Self> {
        let number = |at: usize| Some(i32::from_ne_bytes(slot.get(at..at + 4)?.try_into().ok()?));
        let started = u64::from_ne_bytes(slot.get(8..HEADER_LEN)?.try_into().ok()?);
        let name = slot.get(HEADER_LEN..)?.split(|byte| *byte == 0).next().unwrap_or_default();
        let name = String::from_utf8_lossy(name).into_owned();
        // As targets of a signal, group 0 is this process's own and group 1 is all processes.
        let group = number(0).filter(|group| *group > 1)?;
        Some(Self { group, session: number(4)?, started, name })
    }

    /// Kills the group's processes and their descendants, and waits until they have exited.
    ///
    /// Descendants may be in other groups or sessions, for example after `su` or `setsid`. All
    /// processes are first stopped, until no new one appears. Otherwise one could fork while its
    /// parent dies, and the new process would not be found.
    fn kill_all(&self) {
        let (killed_at, mut logged_at) = (Instant::now(), None::<Instant>);
        let mut victims = BTreeMap::new();
        let mut killed = 0;
        loop {
            let count_before = victims.len();
            let all = processes();
            self.collect_victims(&all, &mut victims);
            let signal =
                if victims.len() > count_before { Signal::SIGSTOP } else { Signal::SIGKILL };
            victims.retain(|pid, started| {
                all.get(pid).is_some_and(|stat| stat.is_alive_since(*started))
            });
            if victims.is_empty() {
                break;
            }
            killed = killed.max(victims.len());
            victims.iter().for_each(|(pid, started)| signal_process(*pid, *started, signal));
            if logged_at.is_none_or(|logged_at| logged_at.elapsed() >= LOG_INTERVAL)
                && killed_at.elapsed() >= LOG_INTERVAL
            {
                logged_at = Some(Instant::now());
                tracing::error!(
                    "{} is still running in process group {} although it was killed {} s ago. \
                     Waiting for it to exit, because no action on {} is safe until then",
                    self.name,
                    self.group,
                    killed_at.elapsed().as_secs(),
                    self.name
                );
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        if killed > 0 {
            tracing::warn!(
                "Killed the processes that a previous run of this daemon left behind for {}: \
                 {killed} in process group {}",
                self.name,
                self.group
            );
        }
    }

    /// Adds the group's live processes and their descendants to `victims`, each with its start
    /// time.
    fn collect_victims(&self, all: &BTreeMap<i32, ProcStat>, victims: &mut BTreeMap<i32, u64>) {
        if all.get(&self.group).is_some_and(|leader| leader.started != self.started) {
            return;
        }
        loop {
            let is_new = |(pid, stat): &(&i32, &ProcStat)| {
                let is_member = stat.group == self.group && stat.session == self.session;
                (is_member || victims.contains_key(&stat.parent))
                    && stat.is_alive_since(stat.started)
                    && stat.started >= self.started
                    && !victims.contains_key(pid)
            };
            let more: Vec<(i32, u64)> =
                all.iter().filter(is_new).map(|(pid, stat)| (*pid, stat.started)).collect();
            if more.is_empty() {
                return;
            }
            victims.extend(more);
        }
    }
}

/// Signals the process that has this pid and start time, and no other that has reused the pid.
fn signal_process(pid: i32, started: u64, signal: Signal) {
    let Ok(process) = u32::try_from(pid).map_err(io::Error::other).and_then(ProcessHandle::open)
    else {
        return; // It is gone.
    };
    if ProcStat::of(pid).is_some_and(|stat| stat.started == started)
        && let Err(error) = process.signal(signal as i32)
    {
        tracing::error!("Cannot signal process {pid}: {error}");
    }
}

/// All processes in `/proc`, by pid.
fn processes() -> BTreeMap<i32, ProcStat> {
    let Ok(directory) = std::fs::read_dir("/proc") else { return BTreeMap::new() };
    let numbers = directory.flatten().filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    numbers.filter_map(|pid| Some((pid, ProcStat::of(pid)?))).collect()
}

#[cfg(test)]
mod tests {
    use std::io::Read;
    use std::os::unix::process::CommandExt;

    use super::*;

    #[test]
    fn a_slot_header_round_trips() {
        let mut slot = [0; SLOT_LEN];
        slot[..HEADER_LEN].copy_from_slice(&slot_header(4711, 12, 99));
        slot[HEADER_LEN..HEADER_LEN + 2].copy_from_slice(b"db");
        let entry = RegisteredGroup { group: 4711, session: 12, started: 99, name: "db".into() };
        let mut bytes = vec![0; SLOT_LEN];
        bytes.extend(slot);
        bytes.extend([7; 5]);
        assert_eq!(entries(&bytes), [entry]);
    }

    #[test]
    fn special_process_groups_are_ignored() {
        for group in [0, 1, u32::MAX] {
            let mut slot = [0; SLOT_LEN];
            slot[..HEADER_LEN].copy_from_slice(&slot_header(group, 1, 1));
            assert_eq!(entries(&slot), []);
        }
    }

    fn victims(entry: &RegisteredGroup) -> BTreeMap<i32, u64> {
        let mut victims = BTreeMap::new();
        entry.collect_victims(&processes(), &mut victims);
        victims
    }

    /// Registers an agent with two children, one in its own session, as a killed daemon would leave
    /// it. Asserts that opening the registry kills all three.
    fn assert_leftovers_are_killed() {
        let mut agent = std::process::Command::new("/bin/sh");
        agent.args(["-c", "sleep 3600 >/dev/null & setsid sleep 3600 >/dev/null & echo; wait"]);
        let agent = agent.process_group(0).stdout(std::process::Stdio::piped());
        let mut agent = agent.spawn().expect("a shell");
        let read = agent.stdout.as_mut().expect("piped").read(&mut [0]);
        assert_eq!(read.expect("its child is there"), 1);
        let group = i32::try_from(agent.id()).expect("a pid");
        let ProcStat { session, started, .. } = ProcStat::of(group).expect("it runs");
        let mut slot = [0; SLOT_LEN];
        let slot_header = slot_header(group.cast_unsigned(), session.cast_unsigned(), started);
        slot[..HEADER_LEN].copy_from_slice(&slot_header);
        let directory = tempfile::tempdir().expect("a temporary directory");
        let path = directory.path().join("registry");
        std::fs::write(&path, slot).expect("a registry");
        let victims = victims(&RegisteredGroup { group, session, started, name: String::new() });
        assert_eq!(victims.len(), 3, "the agent and its children");
        let opened = ChildRegistry::open(&path).map(drop);
        let is_alive = |(pid, started): &(&i32, &u64)| {
            ProcStat::of(**pid).is_some_and(|stat| stat.is_alive_since(**started))
        };
        let left = victims.iter().filter(is_alive).count();
        victims.iter().for_each(|(pid, started)| signal_process(*pid, *started, Signal::SIGKILL));
        let _ = agent.wait();
        opened.expect("it can be opened");
        assert_eq!(left, 0, "processes of the agent that can still act");
    }

    #[test]
    fn leftover_agents_are_killed_with_their_children() {
        assert_leftovers_are_killed();
    }

    #[cfg(debug_assertions)]
    #[test]
    fn every_mutant_is_found() {
        for name in ["EXE-5/remove", "EXE-5/weaken"] {
            mutant::set(Some(name));
            let found = std::panic::catch_unwind(assert_leftovers_are_killed).is_err();
            mutant::set(None);
            assert!(found, "{name} survives");
        }
    }

    #[test]
    fn a_reused_pid_is_not_killed() {
        let me = i32::try_from(std::process::id()).expect("a pid");
        let stat = ProcStat::of(me).expect("this process");
        let entry = |started| RegisteredGroup {
            group: me,
            session: stat.session,
            started,
            name: "x".into(),
        };
        assert_eq!(victims(&entry(stat.started - 1)).len(), 0, "another process had the number");
    }
}
