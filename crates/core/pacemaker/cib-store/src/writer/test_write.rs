//! Test writes, which find a full, read-only or frozen disk before a change is accepted [STO-16].

use std::collections::BTreeMap;
use std::time::Duration;

use sansio::edge::{FileStep, FilesId, FilesOutcome};
use sansio::{Mono, Now};

use super::{DiskWriter, StoreOutbox};
use crate::interface::{Durability, Fault, JOURNAL_LANE, Output};
use crate::{messages, names};

/// The bytes that a test write adds to the change's size, for the journal's header and the record's
/// frame.
const MARGIN_BYTES: usize = 4096;
/// The most test writes in each `WINDOW`. Each costs one sync, which would slow a burst of changes.
const MAX_PER_WINDOW: u32 = 10;
const WINDOW: Duration = Duration::from_secs(1);
/// A disk that completes a test write this slowly is not tested for `SLOW_PAUSE`. Otherwise a disk
/// that works, but always misses the deadline, would never accept a change.
const SLOW_THRESHOLD: Duration = Duration::from_secs(1);
const SLOW_PAUSE: Duration = Duration::from_secs(60);

/// The test writes in flight, and the allowance for new ones.
#[derive(Clone, Debug, Default)]
pub(super) struct TestWrites {
    /// The start time of each test write in flight.
    pending: BTreeMap<FilesId, Mono>,
    /// The allowance is renewed at this time.
    renewal: Option<Mono>,
    allowance: u32,
}

impl TestWrites {
    pub(super) fn is_awaiting(&self, id: FilesId) -> bool {
        self.pending.contains_key(&id)
    }

    /// When the oldest test write in flight was started.
    pub(super) fn in_flight_since(&self) -> Option<Mono> {
        self.pending.values().min().copied()
    }

    fn is_renewed(&self, now: Mono) -> bool {
        self.renewal.is_none_or(|renewal| renewal <= now)
    }
}

impl DiskWriter {
    pub(crate) fn wants_test_write(&self, now: Now) -> bool {
        let is_writing =
            self.state == Durability::Durable && !self.awaits_validation && !self.is_stopping;
        is_writing && (self.test_writes.allowance > 0 || self.test_writes.is_renewed(now.mono))
    }

    pub(crate) fn test_write(&mut self, now: Now, len: usize, out: &mut StoreOutbox) -> FilesId {
        if self.test_writes.is_renewed(now.mono) {
            self.test_writes.renewal = Some(now.mono + WINDOW);
            self.test_writes.allowance = MAX_PER_WINDOW;
        }
        self.test_writes.allowance = self.test_writes.allowance.saturating_sub(1);
        // No other operation uses this name meanwhile, because the journal's lane runs in order,
        // and every release removes it at startup. The bytes are not zeros, which a file system may
        // store as a hole.
        let name = names::NEW_JOURNAL;
        let steps = vec![
            FileStep::Create {
                name: name.into(),
                mode: 0o600,
                bytes: vec![b'#'; len + MARGIN_BYTES],
            },
            FileStep::Remove { name: name.into() },
        ];
        let id = self.submit(JOURNAL_LANE, steps, out);
        self.test_writes.pending.insert(id, now.mono);
        self.arm_disk_timeout(now);
        id
    }

    pub(super) fn on_test_write_result(
        &mut self,
        now: Now,
        id: FilesId,
        outcome: &FilesOutcome,
        out: &mut StoreOutbox,
    ) {
        let Some(since) = self.test_writes.pending.remove(&id) else { return };
        let fault = outcome.as_ref().err().map(|failed| {
            Fault::new(messages::test_write_failed(&self.config, *failed), Some(failed.error))
        });
        if fault.is_some() {
            // Renew the allowance at once, so that the next change is tested too while the disk is
            // failing.
            self.test_writes.renewal = None;
        } else if since + SLOW_THRESHOLD <= now.mono {
            self.test_writes.renewal = Some(now.mono + SLOW_PAUSE);
            self.test_writes.allowance = 0;
        }
        out.push(Output::TestWriteDone { id, fault });
    }
}
