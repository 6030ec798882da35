//! Jobs: slow work that runs off the event loop, as a pure function of a snapshot.

use std::fmt;

/// The stack size of every thread that runs a job or the scheduler.
///
/// The scheduler recurses once for each member of a group or chain of constraints. Only the pages
/// in use take memory.
pub const STACK_BYTES: usize = 256 << 20;

/// The ID of a job. It is not reused while the daemon runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct JobId(pub u64);

/// Lets a running job check whether it has been cancelled.
///
/// A job should poll this between its phases. The driver cancels a job when the core sends
/// `CancelJob`, when a newer job of the same kind is queued, and at shutdown.
pub struct Cancel<'a>(&'a (dyn Fn() -> bool + Sync));

impl<'a> Cancel<'a> {
    /// Wraps the driver's flag.
    pub fn new(flag: &'a (dyn Fn() -> bool + Sync)) -> Self {
        Self(flag)
    }

    /// Whether the result is no longer needed. If so, the job may return any value.
    pub fn is_cancelled(&self) -> bool {
        (self.0)()
    }
}

/// A piece of slow work together with all the data that it needs. A daemon with several kinds of
/// job uses an enum.
///
/// `run` must depend only on `self`, because the driver may run it on another thread, late, or
/// twice. A panic in it becomes the input `JobFailed`.
pub trait Job: Clone + fmt::Debug + PartialEq + Send + 'static {
    type Outcome: Clone + fmt::Debug + PartialEq + Send + 'static;

    /// The name of this kind of job. At most one job of each kind runs at a time.
    fn kind(&self) -> &'static str;

    fn run(&self, cancel: &Cancel<'_>) -> Self::Outcome;
}

/// The job type of a daemon that has no jobs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NoJob {}

impl Job for NoJob {
    type Outcome = NoJob;

    fn kind(&self) -> &'static str {
        match *self {}
    }

    fn run(&self, _: &Cancel<'_>) -> NoJob {
        match *self {}
    }
}

/// A core's bookkeeping for one kind of job. It allows one pending job, and accepts a result only
/// if the data that the job was started from is still current.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct JobSlot {
    /// The pending job, and the version of the data that it works on.
    running: Option<(JobId, u64)>,
    next: u64,
}

impl JobSlot {
    /// Whether a job is pending.
    pub fn is_busy(&self) -> bool {
        self.running.is_some()
    }

    /// Allocates the ID for a job that works on version `base` of the data. Returns `None` while
    /// another job is pending.
    pub fn start(&mut self, base: u64) -> Option<JobId> {
        if self.is_busy() {
            return None;
        }
        self.next += 1;
        let id = JobId(self.next);
        self.running = Some((id, base));
        Some(id)
    }

    /// Frees the slot if job `id` holds it. Returns whether the result is usable, which requires
    /// that the job was started from `version`, the current version.
    pub fn finish(&mut self, id: JobId, version: u64) -> bool {
        let Some((running, base)) = self.running else { return false };
        if running != id {
            return false;
        }
        self.running = None;
        base == version
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slot_allows_one_job_and_rejects_stale_results() {
        let mut slot = JobSlot::default();
        let first = slot.start(1).unwrap();
        assert_eq!(slot.start(1), None);
        assert!(!slot.finish(JobId(99), 1), "the result of an unknown job");
        assert!(slot.is_busy());
        assert!(!slot.finish(first, 2), "the base moved on");
        let second = slot.start(2).unwrap();
        assert_ne!(first, second);
        assert!(!slot.finish(first, 2), "an old result again");
        assert!(slot.finish(second, 2));
    }
}
