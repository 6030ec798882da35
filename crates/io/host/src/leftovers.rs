//! What a daemon that was killed has left running, and its end.
//!
//! A child that asks for it ([`sansio::edge::Care::recorded_as`]) writes its
//! process group into a slot of a file before it executes its program, and goes
//! on only when its parent is still there: so whoever opens the file after the
//! parent's death finds every group that may still do anything. The next life
//! of the daemon ends them all before it serves anybody ([`Book::open`]).
//!
//! ```text
//!   slot, 128 bytes:  u32 group | u32 session | u64 start time of its leader | name, NUL-padded
//! ```
//!
//! A group that has lost its leader keeps its number from being given away, so
//! a leader of that number with another start time means that the group is gone.

use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io;
use std::os::fd::{AsFd, AsRawFd, RawFd};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use nix::unistd::Pid;
use sansio::mutant;

use crate::sys;

const SLOT: usize = 128;
const HEAD: usize = 16;
/// How many slots get their space at the start.
const PREALLOCATED: usize = 512;
/// Between looks at what was killed.
const LOOK: Duration = Duration::from_millis(5);
/// Between lines about what does not die.
const SAY: Duration = Duration::from_secs(10);

/// The file of a daemon's children.
#[derive(Debug)]
pub(crate) struct Book {
    file: File,
    /// Slots that nobody uses, and how many there are.
    free: Mutex<(Vec<u64>, u64)>,
    /// Whether the last slot could not be written.
    is_failing: AtomicBool,
}

/// A child's place in the book; it is empty again when this goes.
#[derive(Debug)]
pub(crate) struct Slot {
    book: &'static Book,
    number: u64,
}

/// What is written of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Entry {
    group: i32,
    session: i32,
    started: u64,
    name: String,
}

impl Book {
    /// Opens the registry. If that fails, agents run without it.
    pub(crate) fn open_or_warn(path: &Path) -> Option<&'static Self> {
        let failed = |why: &io::Error| warn_unregistered(&format!("{}: {why}", path.display()));
        Self::open(path).inspect_err(failed).ok()
    }

    /// [EXE-5] Opens the book and ends what stands in it; returns when nothing of
    /// it runs any more. What cannot be killed is waited for: to answer for it
    /// would be to lie.
    pub(crate) fn open(path: &Path) -> io::Result<&'static Self> {
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(false);
        let file = options.mode(0o600).custom_flags(libc::O_NOFOLLOW).open(path);
        // A registry on a file system that has become read-only still names running agents.
        let is_plain = path.symlink_metadata().is_ok_and(|found| found.is_file());
        for entry in entries(&if is_plain { std::fs::read(path)? } else { Vec::new() }) {
            if mutant::active("EXE-5/remove") {
                break;
            }
            if mutant::active("EXE-5/weaken") {
                // The agent alone, and not what it has started.
                let _ = nix::sys::signal::kill(Pid::from_raw(entry.group), Signal::SIGKILL);
                continue;
            }
            entry.end();
        }
        let file = file?;
        // Overwriting keeps the space that the file has, which a full file system would not
        // give back. If there is none, each child tries again.
        let len = usize::try_from(file.metadata()?.len()).unwrap_or(0).max(PREALLOCATED * SLOT);
        if file.write_all_at(&vec![0; len], 0).is_err() {
            tracing::debug!("Cannot preallocate {}", path.display());
        }
        let is_failing = AtomicBool::new(false);
        Ok(Box::leak(Box::new(Self { file, free: Mutex::default(), is_failing })))
    }

    /// A place for a child that is about to be started. None: it has to run without one.
    pub(crate) fn reserve(&'static self, name: &str) -> Option<Slot> {
        let mut free = self.free.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        let number = free.0.pop().unwrap_or_else(|| {
            free.1 += 1;
            free.1 - 1
        });
        drop(free);
        let slot = Slot { book: self, number };
        let mut text = [0; SLOT];
        let len = name.len().min(SLOT - HEAD);
        text[HEAD..HEAD + len].copy_from_slice(&name.as_bytes()[..len]);
        let written = self.file.write_all_at(&text, slot.offset());
        let was_failing = self.is_failing.swap(written.is_err(), Ordering::Relaxed);
        if let (Err(why), false) = (&written, was_failing) {
            warn_unregistered(&why.to_string());
        }
        written.ok().map(|()| slot)
    }
}

fn warn_unregistered(why: &str) {
    tracing::warn!(
        "Cannot write the child registry ({why}). Agents still run, but if this daemon is \
         killed, the agents that it was running are not stopped. Check the space in /run"
    );
}

impl Slot {
    fn offset(&self) -> u64 {
        self.number * SLOT as u64
    }

    /// Where the child writes, and which parent it must still have.
    pub(crate) fn place(&self) -> Place {
        let parent = i32::try_from(std::process::id()).unwrap_or(-1);
        let offset = i64::try_from(self.offset()).unwrap_or(i64::MAX);
        Place { fd: self.book.file.as_raw_fd(), offset, parent }
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        // If it fails the group is gone anyway, and the next life finds nobody.
        let _ = self.book.file.write_all_at(&[0; SLOT], self.offset());
        let mut free = self.book.free.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        free.0.push(self.number);
    }
}

/// For the child, between fork and exec.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Place {
    pub(crate) fd: RawFd,
    pub(crate) offset: i64,
    pub(crate) parent: i32,
}

/// What a child writes of itself.
pub(crate) fn head(group: u32, session: u32, started: u64) -> [u8; HEAD] {
    let mut head = [0; HEAD];
    head[..4].copy_from_slice(&group.to_ne_bytes());
    head[4..8].copy_from_slice(&session.to_ne_bytes());
    head[8..].copy_from_slice(&started.to_ne_bytes());
    head
}

fn entries(bytes: &[u8]) -> Vec<Entry> {
    bytes.chunks_exact(SLOT).filter_map(Entry::read).collect()
}

impl Entry {
    fn read(slot: &[u8]) -> Option<Self> {
        let number = |at: usize| Some(i32::from_ne_bytes(slot.get(at..at + 4)?.try_into().ok()?));
        let started = u64::from_ne_bytes(slot.get(8..HEAD)?.try_into().ok()?);
        let name = slot.get(HEAD..)?.split(|byte| *byte == 0).next().unwrap_or_default();
        let name = String::from_utf8_lossy(name).into_owned();
        // 0 and 1 would be this process's own group and everybody.
        let group = number(0).filter(|group| *group > 1)?;
        Some(Self { group, session: number(4)?, started, name })
    }

    /// Ends its processes, and what they have started, in whatever group or session that is by
    /// now: `su` and `setsid` make others. All are stopped first until nobody new appears, or
    /// one could begin another while its parent dies.
    fn end(&self) {
        let (begun, mut said) = (Instant::now(), None::<Instant>);
        let mut family = BTreeMap::new();
        let mut ended = 0;
        loop {
            let known = family.len();
            let all = processes();
            self.join(&all, &mut family);
            let signal = if family.len() > known { Signal::SIGSTOP } else { Signal::SIGKILL };
            family
                .retain(|pid, started| all.get(pid).is_some_and(|stat| stat.acts_since(*started)));
            if family.is_empty() {
                break;
            }
            ended = ended.max(family.len());
            family.iter().for_each(|(pid, started)| send(*pid, *started, signal));
            if said.is_none_or(|said| said.elapsed() >= SAY) && begun.elapsed() >= SAY {
                said = Some(Instant::now());
                tracing::error!(
                    "{} is still running in process group {} although it was killed {} s ago. \
                     Waiting for it to exit, because no action on {} is safe until then",
                    self.name,
                    self.group,
                    begun.elapsed().as_secs(),
                    self.name
                );
            }
            std::thread::sleep(LOOK);
        }
        if ended > 0 {
            tracing::warn!(
                "Killed the processes that a previous run of this daemon left behind for {}: \
                 {ended} in process group {}",
                self.name,
                self.group
            );
        }
    }

    /// Adds those of the group that can still do something, and their descendants, each with the
    /// time when it started.
    fn join(&self, all: &BTreeMap<i32, Stat>, family: &mut BTreeMap<i32, u64>) {
        if all.get(&self.group).is_some_and(|leader| leader.started != self.started) {
            return;
        }
        loop {
            let is_new = |(pid, stat): &(&i32, &Stat)| {
                let is_member = stat.group == self.group && stat.session == self.session;
                (is_member || family.contains_key(&stat.parent))
                    && stat.acts_since(stat.started)
                    && stat.started >= self.started
                    && !family.contains_key(pid)
            };
            let more: Vec<(i32, u64)> =
                all.iter().filter(is_new).map(|(pid, stat)| (*pid, stat.started)).collect();
            if more.is_empty() {
                return;
            }
            family.extend(more);
        }
    }
}

/// Sends it to this process, and to no other that has got its number meanwhile.
fn send(pid: i32, started: u64, signal: Signal) {
    let Ok(process) = u32::try_from(pid).map_err(io::Error::other).and_then(sys::pidfd_open) else {
        return; // It is gone.
    };
    if Stat::of(pid).is_some_and(|stat| stat.started == started)
        && let Err(why) = sys::pidfd_signal(process.as_fd(), signal as i32)
        && why.raw_os_error() != Some(libc::ESRCH)
    {
        tracing::error!("Cannot signal process {pid}: {why}");
    }
}

/// All that run here.
fn processes() -> BTreeMap<i32, Stat> {
    let Ok(folder) = std::fs::read_dir("/proc") else { return BTreeMap::new() };
    let numbers = folder.flatten().filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    numbers.filter_map(|pid| Some((pid, Stat::of(pid)?))).collect()
}

/// What `/proc/PID/stat` says.
struct Stat {
    state: u8,
    parent: i32,
    group: i32,
    session: i32,
    started: u64,
}

impl Stat {
    fn of(pid: i32) -> Option<Self> {
        let text = std::fs::read(format!("/proc/{pid}/stat")).ok()?;
        // The name may hold anything, also blanks and brackets.
        let end = text.iter().rposition(|byte| *byte == b')')?;
        let text = String::from_utf8_lossy(&text[end + 1..]).into_owned();
        let fields: Vec<&str> = text.split_ascii_whitespace().collect();
        Some(Self {
            state: *fields.first()?.as_bytes().first()?,
            parent: fields.get(1)?.parse().ok()?,
            group: fields.get(2)?.parse().ok()?,
            session: fields.get(3)?.parse().ok()?,
            started: fields.get(19)?.parse().ok()?,
        })
    }

    /// Whether it is the one that started then, and can still do something.
    fn acts_since(&self, started: u64) -> bool {
        self.started == started && !matches!(self.state, b'Z' | b'X')
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read;
    use std::os::unix::process::CommandExt;

    use super::*;

    #[test]
    fn what_a_child_writes_is_read() {
        let mut slot = [0; SLOT];
        slot[..HEAD].copy_from_slice(&head(4711, 12, 99));
        slot[HEAD..HEAD + 2].copy_from_slice(b"db");
        let entry = Entry { group: 4711, session: 12, started: 99, name: "db".into() };
        let mut bytes = vec![0; SLOT];
        bytes.extend(slot);
        bytes.extend([7; 5]);
        assert_eq!(entries(&bytes), [entry]);
    }

    #[test]
    fn nobody_is_taken_for_everybody() {
        for group in [0, 1, u32::MAX] {
            let mut slot = [0; SLOT];
            slot[..HEAD].copy_from_slice(&head(group, 1, 1));
            assert_eq!(entries(&slot), []);
        }
    }

    fn family(entry: &Entry) -> BTreeMap<i32, u64> {
        let mut family = BTreeMap::new();
        entry.join(&processes(), &mut family);
        family
    }

    /// An agent with children, one in a session of its own, stands in the book as its daemon has
    /// left it; whoever opens the book finds none alive.
    fn leftovers_end() {
        let mut agent = std::process::Command::new("/bin/sh");
        agent.args(["-c", "sleep 3600 >/dev/null & setsid sleep 3600 >/dev/null & echo; wait"]);
        let agent = agent.process_group(0).stdout(std::process::Stdio::piped());
        let mut agent = agent.spawn().expect("a shell");
        let said = agent.stdout.as_mut().expect("piped").read(&mut [0]);
        assert_eq!(said.expect("its child is there"), 1);
        let group = i32::try_from(agent.id()).expect("a pid");
        let Stat { session, started, .. } = Stat::of(group).expect("it runs");
        let mut slot = [0; SLOT];
        let head = head(group.cast_unsigned(), session.cast_unsigned(), started);
        slot[..HEAD].copy_from_slice(&head);
        let path = std::env::temp_dir().join(format!("leftovers-{group}"));
        std::fs::write(&path, slot).expect("a book");
        let family = family(&Entry { group, session, started, name: String::new() });
        assert_eq!(family.len(), 3, "the agent and its children");
        let opened = Book::open(&path).map(drop);
        let _ = std::fs::remove_file(&path);
        let acts = |(pid, started): &(&i32, &u64)| {
            Stat::of(**pid).is_some_and(|stat| stat.acts_since(**started))
        };
        let left = family.iter().filter(acts).count();
        family.iter().for_each(|(pid, started)| send(*pid, *started, Signal::SIGKILL));
        let _ = agent.wait();
        opened.expect("it can be opened");
        assert_eq!(left, 0, "processes of the agent that can still act");
    }

    #[test]
    fn what_a_killed_daemon_has_left_ends_with_its_children() {
        leftovers_end();
    }

    #[cfg(debug_assertions)]
    #[test]
    fn every_mutant_is_found() {
        for name in ["EXE-5/remove", "EXE-5/weaken"] {
            mutant::set(Some(name));
            let found = std::panic::catch_unwind(leftovers_end).is_err();
            mutant::set(None);
            assert!(found, "{name} survives");
        }
    }

    #[test]
    fn a_number_that_was_given_away_is_left_alone() {
        let me = i32::try_from(std::process::id()).expect("a pid");
        let stat = Stat::of(me).expect("this process");
        let entry = |started| Entry { group: me, session: stat.session, started, name: "x".into() };
        assert_eq!(family(&entry(stat.started - 1)).len(), 0, "another process had the number");
    }
}
