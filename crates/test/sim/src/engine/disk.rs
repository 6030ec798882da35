//! A node's simulated disk, with the state directories of its daemons and the effects of crashes.
//!
//! For `Persist`, the real driver writes a temporary file, syncs it, renames it and syncs the
//! directory. So a file has its old or its new content, never a torn one, and an acknowledged write
//! survives a power loss. A *lying* disk breaks this guarantee: it acknowledges writes before they
//! are durable.
//!
//! `Files` requests are batches of individual file operations. They run on a separate directory
//! model, in order within each lane.

use std::collections::{BTreeMap, VecDeque};

use sansio::Rng;
use sansio::edge::{FileStep, FilesFailed, FilesId, FilesOutcome, Lane, PersistId};

use testkit::disk::{DiskFaults, SimDirectory};

const EIO: i32 = 5;
const ENOSPC: i32 = 28;
const RUNTIME_LATENCY_NS: (u64, u64) = (20_000, 500_000);

/// The latency and the faults of a node's disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiskWeather {
    /// The minimum and maximum duration of one write.
    pub latency_ns: (u64, u64),
    /// Share of writes that fail, per mille.
    pub fail: u32,
    /// All writes fail with `ENOSPC`.
    pub full: bool,
    /// Acknowledged writes may be lost or torn in a power loss.
    pub lying: bool,
}

impl Default for DiskWeather {
    fn default() -> Self {
        Self { latency_ns: (100_000, 3_000_000), fail: 0, full: false, lying: false }
    }
}

/// Counts what happened to writes in a crash, for the coverage report.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct CrashEffects {
    /// Pending writes that were lost.
    pub(crate) lost: u64,
    /// Pending writes that had already replaced their file.
    pub(crate) kept: u64,
    /// Acknowledged writes that a lying disk lost or tore.
    pub(crate) acknowledged_lost: u64,
}

#[derive(Debug)]
struct Write {
    id: PersistId,
    name: String,
    bytes: Vec<u8>,
}

#[derive(Debug, Default)]
struct File {
    /// What a read returns, or `None` if the file does not exist.
    content: Option<Vec<u8>>,
    /// On a lying disk, the durable content if it differs from `content`.
    durable: Option<Option<Vec<u8>>>,
}

/// A `Files` request: its ID and its operations.
type FilesRequest = (FilesId, Vec<FileStep>);

/// The state directories of one node's daemons, by slot.
#[derive(Debug, Default)]
pub struct Disk {
    pub weather: DiskWeather,
    files: BTreeMap<(usize, String), File>,
    writes: BTreeMap<usize, VecDeque<Write>>,
    busy_until: BTreeMap<usize, u64>,
    /// The directories on which `Files` requests operate, separate from `files`.
    directories: BTreeMap<usize, SimDirectory>,
    /// The runtime directories. They are in memory, so only a power loss affects them.
    runtime_directories: BTreeMap<usize, SimDirectory>,
    files_requests: BTreeMap<(usize, Lane), VecDeque<FilesRequest>>,
    lane_busy_until: BTreeMap<(usize, Lane), u64>,
}

impl Disk {
    /// The content of a daemon's file.
    pub fn read(&self, slot: usize, name: &str) -> Option<&[u8]> {
        self.files.get(&(slot, name.to_string()))?.content.as_deref()
    }

    /// The directory on which a daemon's `Files` requests operate.
    pub fn directory(&mut self, slot: usize) -> &mut SimDirectory {
        self.directories.entry(slot).or_default()
    }

    /// Deletes a daemon's files and pending requests.
    pub(crate) fn erase(&mut self, slot: usize) {
        self.files.retain(|(owner, _), _| *owner != slot);
        self.writes.remove(&slot);
        self.directories.remove(&slot);
        self.files_requests.retain(|(owner, _), _| *owner != slot);
    }

    /// Queues a `Files` request, and returns the time at which the caller must execute it with
    /// [`Disk::finish_files`].
    pub(crate) fn begin_files(
        &mut self,
        rng: &mut Rng,
        now: u64,
        at: (usize, Lane),
        request: FilesRequest,
    ) -> u64 {
        let is_runtime = at.1 == Lane::RUNTIME;
        let (min, max) = if is_runtime { RUNTIME_LATENCY_NS } else { self.weather.latency_ns };
        let start = self.lane_busy_until.get(&at).copied().unwrap_or(0).max(now);
        let end = start + rng.range(min, max);
        self.lane_busy_until.insert(at, end);
        self.files_requests.entry(at).or_default().push_back(request);
        end
    }

    /// Executes the lane's oldest request. Returns `None` if there is none, as after a crash.
    pub(crate) fn finish_files(
        &mut self,
        rng: &mut Rng,
        at: (usize, Lane),
    ) -> Option<(FilesId, FilesOutcome)> {
        let (id, steps) = self.files_requests.get_mut(&at)?.pop_front()?;
        if at.1 == Lane::RUNTIME {
            return Some((id, perform(self.runtime_directories.entry(at.0).or_default(), &steps)));
        }
        let faults = DiskFaults {
            full: self.weather.full,
            fail_sync: rng.chance(self.weather.fail),
            fail_name: rng.chance(self.weather.fail / 2),
        };
        let directory = self.directory(at.0);
        directory.faults = faults;
        let outcome = perform(directory, &steps);
        directory.faults = DiskFaults::default();
        Some((id, outcome))
    }

    /// Whether the disk has no faults and no pending requests.
    pub(crate) fn is_calm(&self) -> bool {
        self.weather == DiskWeather::default()
            && self.writes.values().all(VecDeque::is_empty)
            && self.files_requests.values().all(VecDeque::is_empty)
    }

    /// Queues a write, and returns the time at which the caller must complete it with
    /// [`Disk::finish`]. A daemon's writes complete in the order of their requests.
    pub(crate) fn begin(
        &mut self,
        rng: &mut Rng,
        now: u64,
        slot: usize,
        (id, name, bytes): (PersistId, String, Vec<u8>),
    ) -> u64 {
        let (min, max) = self.weather.latency_ns;
        let start = self.busy_until.get(&slot).copied().unwrap_or(0).max(now);
        let end = start + rng.range(min, max);
        self.busy_until.insert(slot, end);
        self.writes.entry(slot).or_default().push_back(Write { id, name, bytes });
        end
    }

    /// Completes the daemon's oldest write, and returns its ID and errno (0 for success). Returns
    /// `None` if there is none, as after a crash.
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
            file.durable = None;
        } else if file.durable.is_none() {
            file.durable = Some(before);
        }
    }

    /// Handles the death of a daemon: a random prefix of its pending writes takes effect.
    pub(crate) fn killed(&mut self, rng: &mut Rng, slot: usize) -> CrashEffects {
        self.busy_until.remove(&slot);
        self.files_killed(rng, slot);
        let mut crash = CrashEffects::default();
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
        self.runtime_directories.is_empty()
    }

    /// Executes a random prefix of the first request in each of a dead daemon's lanes, and drops
    /// the other requests.
    fn files_killed(&mut self, rng: &mut Rng, slot: usize) {
        for lane in (0..Lane::COUNT).map(Lane).chain([Lane::RUNTIME]) {
            self.lane_busy_until.remove(&(slot, lane));
            let files_requests = self.files_requests.remove(&(slot, lane)).unwrap_or_default();
            let Some((_, steps)) = files_requests.into_iter().next() else { continue };
            let done = usize::try_from(rng.below(steps.len() as u64 + 1)).unwrap_or(0);
            // The daemon is dead, so nothing receives the result.
            let directories = if lane == Lane::RUNTIME {
                &mut self.runtime_directories
            } else {
                &mut self.directories
            };
            let _ = perform(directories.entry(slot).or_default(), &steps[..done]);
        }
    }

    /// Makes all directory entries durable, as a file system does after some time.
    #[cfg(test)]
    pub(crate) fn write_back(&mut self) {
        for directory in self.directories.values_mut() {
            directory.perform(&FileStep::SyncDirectory, &mut |_| {}).expect("it cannot fail");
        }
    }

    /// Handles a power loss. Each directory falls back to one of the states that the loss permits,
    /// and a lying disk may also lose or tear acknowledged writes.
    pub(crate) fn power_lost(&mut self, rng: &mut Rng) -> CrashEffects {
        let mut crash = CrashEffects::default();
        let slots: Vec<usize> = self.writes.keys().copied().collect();
        for slot in slots {
            let daemon_effects = self.killed(rng, slot);
            crash.lost += daemon_effects.lost;
            crash.kept += daemon_effects.kept;
        }
        let slots: Vec<usize> = self.directories.keys().copied().collect();
        for slot in slots {
            self.files_killed(rng, slot);
            let directory = self.directory(slot);
            let mut possible_states = directory.after_power_loss();
            let chosen = usize::try_from(rng.below(possible_states.len() as u64)).unwrap_or(0);
            *directory = possible_states.swap_remove(chosen);
        }
        self.runtime_directories.clear();
        // This includes the requests of a daemon that has no directory yet.
        self.files_requests.clear();
        for file in self.files.values_mut() {
            let Some(durable) = file.durable.take() else { continue };
            match rng.below(3) {
                0 => continue,
                1 => file.content = durable,
                _ => tear(rng, &mut file.content),
            }
            crash.acknowledged_lost += 1;
        }
        crash
    }
}

fn perform(directory: &mut SimDirectory, steps: &[FileStep]) -> FilesOutcome {
    let mut found = Vec::new();
    for (step, number) in steps.iter().zip(0..) {
        match directory.perform(step, &mut |_| {}) {
            Ok(what) => found.extend(what),
            Err(error) => return Err(FilesFailed { step: number, error }),
        }
    }
    Ok(found)
}

fn tear(rng: &mut Rng, content: &mut Option<Vec<u8>>) {
    if let Some(bytes) = content {
        let new_len = usize::try_from(rng.below(bytes.len() as u64)).unwrap_or(0);
        bytes.truncate(new_len);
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
    fn no_request_survives_a_power_loss_of_a_new_disk() {
        let (mut disk, mut rng) = (Disk::default(), Rng::new(1));
        disk.begin_files(&mut rng, 0, (0, Lane(0)), (FilesId(1), Vec::new()));
        disk.power_lost(&mut rng);
        assert!(disk.finish_files(&mut rng, (0, Lane(0))).is_none());
    }

    #[test]
    fn a_failed_write_keeps_the_old_content() {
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

    /// The possible contents after a power loss with one acknowledged and one pending write.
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
            assert_eq!(disk.finish(&mut rng, 0), None, "no daemon awaits the result");
            disk.read(0, "f").unwrap().to_vec()
        };
        (0..200).map(after).collect()
    }

    #[test]
    fn power_loss_keeps_acknowledged_writes_and_never_tears() {
        assert_eq!(after_power_loss(false), [b"one".to_vec(), b"two".to_vec()].into());
    }

    #[test]
    fn a_lying_disk_forgets_and_tears() {
        let seen = after_power_loss(true);
        assert!(seen.contains(b"zero".as_slice()), "an answered write is forgotten");
        assert!(seen.contains(b"o".as_slice()), "an answered write is torn");
    }
}
