//! Test writes, which find a full, read-only or frozen disk before a change is accepted [STO-16].

use std::collections::BTreeMap;
use std::time::Duration;

use sansio::edge::{FileStep, FilesId, FilesOutcome};
use sansio::{Mono, Now};

use super::{Out, Run};
use crate::{Durability, Fault, JOURNAL_LANE, Output, names, say};

/// Written in addition to the change's size, for the journal's header and the record's frame.
const MARGIN: usize = 4096;
/// A check costs one sync, so a burst of changes gets only this many in each `WINDOW`.
const PER_WINDOW: u32 = 10;
const WINDOW: Duration = Duration::from_secs(1);
/// A disk that passes a check this slowly is not checked for `SLOW_PAUSE`. Otherwise a disk that
/// works, but always misses the deadline, would never accept a change.
const SLOW: Duration = Duration::from_secs(1);
const SLOW_PAUSE: Duration = Duration::from_secs(60);

/// The checks in flight, and the allowance for new ones.
#[derive(Clone, Debug, Default)]
pub(super) struct Checks {
    /// When each one was started.
    pending: BTreeMap<FilesId, Mono>,
    /// The allowance is renewed at this time.
    renewal: Option<Mono>,
    allowance: u32,
}

impl Checks {
    pub(super) fn is_about(&self, id: FilesId) -> bool {
        self.pending.contains_key(&id)
    }

    /// When the oldest check in flight was started.
    pub(super) fn waits_since(&self) -> Option<Mono> {
        self.pending.values().min().copied()
    }

    fn is_renewed(&self, now: Mono) -> bool {
        self.renewal.is_none_or(|renewal| renewal <= now)
    }
}

impl Run {
    pub(crate) fn wants_check(&self, now: Now) -> bool {
        let is_writing = self.state == Durability::Durable && !self.held && !self.stopping;
        is_writing && (self.checks.allowance > 0 || self.checks.is_renewed(now.mono))
    }

    pub(crate) fn check(&mut self, now: Now, len: usize, out: &mut Out) -> FilesId {
        if self.checks.is_renewed(now.mono) {
            self.checks.renewal = Some(now.mono + WINDOW);
            self.checks.allowance = PER_WINDOW;
        }
        self.checks.allowance = self.checks.allowance.saturating_sub(1);
        // This name is free between the programs of the journal's lane, and every release removes
        // it at startup. The bytes are not zeros, which a file system may store as a hole.
        let name = names::NEW_JOURNAL;
        let steps = vec![
            FileStep::Create { name: name.into(), mode: 0o600, bytes: vec![b'#'; len + MARGIN] },
            FileStep::Remove { name: name.into() },
        ];
        let id = self.ask(JOURNAL_LANE, steps, out);
        self.checks.pending.insert(id, now.mono);
        self.watch(now);
        id
    }

    pub(super) fn check_done(
        &mut self,
        now: Now,
        id: FilesId,
        outcome: &FilesOutcome,
        out: &mut Out,
    ) {
        let Some(since) = self.checks.pending.remove(&id) else { return };
        let fault = outcome
            .as_ref()
            .err()
            .map(|failed| Fault::new(say::check_failed(&self.config, *failed), Some(failed.error)));
        if fault.is_some() {
            // No change may pass unchecked while the disk fails.
            self.checks.renewal = None;
        } else if since + SLOW <= now.mono {
            self.checks.renewal = Some(now.mono + SLOW_PAUSE);
            self.checks.allowance = 0;
        }
        out.push(Output::Checked { id, fault });
    }
}
