//! A daemon's state directory: what `Persist` promises, and what power loss does.
//!
//! The host writes a temporary file, syncs it, renames it and syncs the
//! directory; so a name shows its old content or its new one, never a torn one,
//! and what was answered survives. A *lying* disk breaks the second half: it
//! answers before the bytes are safe.

use std::collections::{BTreeMap, VecDeque};

use sansio::Rng;
use sansio::edge::{FileStep, FilesFailed, FilesId, FilesOutcome, Lane, PersistId};

use testkit::disk::{Folder, FolderFaults};

const EIO: i32 = 5;
const ENOSPC: i32 = 28;
const RUNTIME_LATENCY_NS: (u64, u64) = (20_000, 500_000);

/// How a node's disk behaves.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiskWeather {
    /// Least and most time for one write, in nanoseconds.
    pub latency_ns: (u64, u64),
    /// Share of writes that fail, per mille.
    pub fail: u32,
    /// No write succeeds.
    pub full: bool,
    /// What was answered may be lost with the power.
    pub lying: bool,
}

impl Default for DiskWeather {
    fn default() -> Self {
        Self { latency_ns: (100_000, 3_000_000), fail: 0, full: false, lying: false }
    }
}

/// What a crash did to the disk, for coverage.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Crash {
    /// Writes under way that left no trace.
    pub(crate) lost: u64,
    /// Writes under way that had reached the name.
    pub(crate) kept: u64,
    /// Answered writes that a lying disk forgot or tore.
    pub(crate) betrayed: u64,
}

#[derive(Debug)]
struct Write {
    id: PersistId,
    name: String,
    bytes: Vec<u8>,
}

#[derive(Debug, Default)]
struct File {
    /// What a read gives; None: no such file.
    content: Option<Vec<u8>>,
    /// On a lying disk: what is really safe, if that is something else.
    safe: Option<Option<Vec<u8>>>,
}

/// Steps by the number of their request.
type Program = (FilesId, Vec<FileStep>);

/// The state directories of one node's daemons, by slot.
#[derive(Debug, Default)]
pub struct Disk {
    /// How it behaves now.
    pub weather: DiskWeather,
    files: BTreeMap<(usize, String), File>,
    writes: BTreeMap<usize, VecDeque<Write>>,
    busy_until: BTreeMap<usize, u64>,
    /// What programs of steps do, in a directory of their own.
    folders: BTreeMap<usize, Folder>,
    /// The runtime directories. They are in memory, so only a power loss affects them.
    runtime_folders: BTreeMap<usize, Folder>,
    programs: BTreeMap<(usize, Lane), VecDeque<Program>>,
    lane_busy_until: BTreeMap<(usize, Lane), u64>,
}

impl Disk {
    /// The content of a daemon's file.
    pub fn read(&self, slot: usize, name: &str) -> Option<&[u8]> {
        self.files.get(&(slot, name.to_string()))?.content.as_deref()
    }

    /// The directory in which a daemon's programs of steps work.
    pub fn folder(&mut self, slot: usize) -> &mut Folder {
        self.folders.entry(slot).or_default()
    }

    /// Forgets all that a daemon has here.
    pub(crate) fn lose(&mut self, slot: usize) {
        self.files.retain(|(owner, _), _| *owner != slot);
        self.writes.remove(&slot);
        self.folders.remove(&slot);
        self.programs.retain(|(owner, _), _| *owner != slot);
    }

    /// Takes a program of steps; it is carried out, by [`Disk::finish_files`], at
    /// the time that this returns.
    pub(crate) fn begin_files(
        &mut self,
        rng: &mut Rng,
        now: u64,
        at: (usize, Lane),
        program: Program,
    ) -> u64 {
        let is_runtime = at.1 == Lane::RUNTIME;
        let (least, most) = if is_runtime { RUNTIME_LATENCY_NS } else { self.weather.latency_ns };
        let start = self.lane_busy_until.get(&at).copied().unwrap_or(0).max(now);
        let end = start + rng.range(least, most);
        self.lane_busy_until.insert(at, end);
        self.programs.entry(at).or_default().push_back(program);
        end
    }

    /// Carries out the lane's oldest program. None: there is none (any more).
    pub(crate) fn finish_files(
        &mut self,
        rng: &mut Rng,
        at: (usize, Lane),
    ) -> Option<(FilesId, FilesOutcome)> {
        let (id, steps) = self.programs.get_mut(&at)?.pop_front()?;
        if at.1 == Lane::RUNTIME {
            return Some((id, perform(self.runtime_folders.entry(at.0).or_default(), &steps)));
        }
        let faults = FolderFaults {
            full: self.weather.full,
            fail_sync: rng.chance(self.weather.fail),
            fail_name: rng.chance(self.weather.fail / 2),
        };
        let folder = self.folder(at.0);
        folder.faults = faults;
        let outcome = perform(folder, &steps);
        folder.faults = FolderFaults::default();
        Some((id, outcome))
    }

    /// Whether it behaves well and nothing is under way.
    pub(crate) fn is_calm(&self) -> bool {
        self.weather == DiskWeather::default()
            && self.writes.values().all(VecDeque::is_empty)
            && self.programs.values().all(VecDeque::is_empty)
    }

    /// Takes a write; it ends, by [`Disk::finish`], at the time that this
    /// returns. Writes of one daemon end in the order asked.
    pub(crate) fn begin(
        &mut self,
        rng: &mut Rng,
        now: u64,
        slot: usize,
        (id, name, bytes): (PersistId, String, Vec<u8>),
    ) -> u64 {
        let (least, most) = self.weather.latency_ns;
        let start = self.busy_until.get(&slot).copied().unwrap_or(0).max(now);
        let end = start + rng.range(least, most);
        self.busy_until.insert(slot, end);
        self.writes.entry(slot).or_default().push_back(Write { id, name, bytes });
        end
    }

    /// Ends the daemon's oldest write: its number, and the error number, 0 for
    /// success. None: there is none (any more).
    pub(crate) fn finish(&mut self, rng: &mut Rng, slot: usize) -> Option<(PersistId, i32)> {
        let write = self.writes.get_mut(&slot)?.pop_front()?;
        let id = write.id;
        if self.weather.full {
            return Some((id, ENOSPC));
        }
        if rng.chance(self.weather.fail) {
            return Some((id, EIO));
        }
        self.apply(slot, write);
        Some((id, 0))
    }

    fn apply(&mut self, slot: usize, write: Write) {
        let lying = self.weather.lying;
        let file = self.files.entry((slot, write.name)).or_default();
        let before = file.content.replace(write.bytes);
        if !lying {
            file.safe = None;
        } else if file.safe.is_none() {
            file.safe = Some(before);
        }
    }

    /// The daemon was killed: some of its writes under way, in their order, had
    /// reached their names.
    pub(crate) fn killed(&mut self, rng: &mut Rng, slot: usize) -> Crash {
        self.busy_until.remove(&slot);
        self.files_killed(rng, slot);
        let mut crash = Crash::default();
        let writes = self.writes.remove(&slot).unwrap_or_default();
        let reached = rng.below(writes.len() as u64 + 1);
        for write in writes {
            if crash.kept < reached && !self.weather.full {
                crash.kept += 1;
                self.apply(slot, write);
            } else {
                crash.lost += 1;
            }
        }
        crash
    }

    /// Whether no daemon has used its runtime directory since the last power loss.
    pub(crate) fn is_runtime_empty(&self) -> bool {
        self.runtime_folders.is_empty()
    }

    /// Of each program that was under way or waited first, some steps were done.
    fn files_killed(&mut self, rng: &mut Rng, slot: usize) {
        for lane in (0..Lane::COUNT).map(Lane).chain([Lane::RUNTIME]) {
            self.lane_busy_until.remove(&(slot, lane));
            let programs = self.programs.remove(&(slot, lane)).unwrap_or_default();
            let Some((_, steps)) = programs.into_iter().next() else { continue };
            let done = usize::try_from(rng.below(steps.len() as u64 + 1)).unwrap_or(0);
            // Nobody hears whether they failed.
            let folders =
                if lane == Lane::RUNTIME { &mut self.runtime_folders } else { &mut self.folders };
            let _ = perform(folders.entry(slot).or_default(), &steps[..done]);
        }
    }

    /// The node lost its power.
    pub(crate) fn power_lost(&mut self, rng: &mut Rng) -> Crash {
        let mut crash = Crash::default();
        let slots: Vec<usize> = self.writes.keys().copied().collect();
        for slot in slots {
            let of_daemon = self.killed(rng, slot);
            crash.lost += of_daemon.lost;
            crash.kept += of_daemon.kept;
        }
        let slots: Vec<usize> = self.folders.keys().copied().collect();
        for slot in slots {
            self.files_killed(rng, slot);
            let folder = self.folder(slot);
            let mut left = folder.after_power_loss();
            let one = usize::try_from(rng.below(left.len() as u64)).unwrap_or(0);
            *folder = left.swap_remove(one);
        }
        self.runtime_folders.clear();
        self.programs.retain(|(_, lane), _| *lane != Lane::RUNTIME);
        for file in self.files.values_mut() {
            let Some(safe) = file.safe.take() else { continue };
            match rng.below(3) {
                0 => continue,
                1 => file.content = safe,
                _ => tear(rng, &mut file.content),
            }
            crash.betrayed += 1;
        }
        crash
    }
}

fn perform(folder: &mut Folder, steps: &[FileStep]) -> FilesOutcome {
    let mut found = Vec::new();
    for (step, number) in steps.iter().zip(0..) {
        match folder.perform(step, &mut |_| {}) {
            Ok(what) => found.extend(what),
            Err(error) => return Err(FilesFailed { step: number, error }),
        }
    }
    Ok(found)
}

fn tear(rng: &mut Rng, content: &mut Option<Vec<u8>>) {
    if let Some(bytes) = content {
        let left = usize::try_from(rng.below(bytes.len() as u64)).unwrap_or(0);
        bytes.truncate(left);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(disk: &mut Disk, rng: &mut Rng, number: u64, bytes: &[u8]) -> u64 {
        disk.begin(rng, 0, 0, (PersistId(number), "f".into(), bytes.to_vec()))
    }

    #[test]
    fn writes_end_in_order_and_are_then_readable() {
        let (mut disk, mut rng) = (Disk::default(), Rng::new(1));
        let first = write(&mut disk, &mut rng, 1, b"one");
        let second = write(&mut disk, &mut rng, 2, b"two");
        assert!(first < second);
        assert_eq!(disk.read(0, "f"), None);
        assert_eq!(disk.finish(&mut rng, 0), Some((PersistId(1), 0)));
        assert_eq!(disk.read(0, "f"), Some(&b"one"[..]));
        assert_eq!(disk.finish(&mut rng, 0), Some((PersistId(2), 0)));
        assert_eq!(disk.finish(&mut rng, 0), None);
        assert_eq!(disk.read(1, "f"), None, "another daemon's directory");
    }

    #[test]
    fn a_failed_write_leaves_what_was_there() {
        let (mut disk, mut rng) = (Disk::default(), Rng::new(1));
        write(&mut disk, &mut rng, 1, b"one");
        disk.finish(&mut rng, 0);
        disk.weather.full = true;
        write(&mut disk, &mut rng, 2, b"two");
        assert_eq!(disk.finish(&mut rng, 0), Some((PersistId(2), ENOSPC)));
        disk.weather = DiskWeather { fail: 1000, ..DiskWeather::default() };
        write(&mut disk, &mut rng, 3, b"three");
        assert_eq!(disk.finish(&mut rng, 0), Some((PersistId(3), EIO)));
        assert_eq!(disk.read(0, "f"), Some(&b"one"[..]));
    }

    /// Contents after a power loss with one write answered and one under way.
    fn after_power_loss(lying: bool) -> std::collections::BTreeSet<Vec<u8>> {
        let after = |seed| {
            let (mut disk, mut rng) = (Disk::default(), Rng::new(seed));
            write(&mut disk, &mut rng, 1, b"zero");
            disk.finish(&mut rng, 0);
            disk.weather.lying = lying;
            write(&mut disk, &mut rng, 2, b"one");
            disk.finish(&mut rng, 0);
            write(&mut disk, &mut rng, 3, b"two");
            disk.power_lost(&mut rng);
            assert_eq!(disk.finish(&mut rng, 0), None, "nobody waits for the answer");
            disk.read(0, "f").unwrap().to_vec()
        };
        (0..200).map(after).collect()
    }

    #[test]
    fn power_loss_keeps_what_was_answered_and_never_tears() {
        assert_eq!(after_power_loss(false), [b"one".to_vec(), b"two".to_vec()].into());
    }

    #[test]
    fn a_lying_disk_forgets_and_tears() {
        let seen = after_power_loss(true);
        assert!(seen.contains(b"zero".as_slice()), "an answered write is forgotten");
        assert!(seen.contains(b"o".as_slice()), "an answered write is torn");
    }
}
