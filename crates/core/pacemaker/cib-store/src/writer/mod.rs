//! Saves changes while the daemon runs: to the journal immediately, and to `cib.xml` soon after.
//!
//! The journal and `cib.xml` are written on separate lanes (the driver's parallel queues of file
//! operations), each with at most one write in flight. [`DiskWriter::may_replace_journal`] and
//! [`DiskWriter::may_replace_base`] keep the two files from being replaced at the same time.

mod base;
mod durability;
mod journal;
mod test_write;

use std::time::Duration;

use ha_xml::Document;
use sansio::edge::{FileStep, FilesId, FilesOutcome, Lane, Level};
use sansio::{Mono, Now, Outbox, TimerTable};

use crate::change::Change;
use crate::config::Config;
use crate::interface::{BASE_LANE, Durability, Fault, Input, Output};
use crate::loader::Recovery;
use crate::messages;
use base::{BaseState, Cleanup};
use journal::JournalState;
use test_write::TestWrites;

/// How long after a change the write of `cib.xml` is started [STO-12].
const BASE_DELAY: Duration = Duration::from_millis(700);
/// The interval between attempts on a failing disk.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);
/// A disk that takes longer than this to complete an operation counts as unresponsive [STO-13].
const DISK_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a shutdown waits for the disk.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);

sansio::timers! {
    pub(crate) enum Timer {
        /// `cib.xml` is due to be updated.
        Base => "store-base",
        /// A failed write of `cib.xml` is retried.
        Retry => "store-retry",
        /// A failed removal of the journal is retried.
        RetryRemoval => "store-tidy",
        /// The oldest operation in flight times out.
        Unresponsive => "store-silent",
        /// The shutdown stops waiting for the disk.
        Shutdown => "store-farewell",
    }
}

/// The state of a store that has loaded its CIB.
#[derive(Clone, Debug)]
pub(crate) struct DiskWriter {
    config: Config,
    /// The CIB after the last change.
    cib: Document,
    last_change: u64,
    durable: u64,
    journal: JournalState,
    base: BaseState,
    test_writes: TestWrites,
    /// While this is set, the journal is not written, and no change becomes durable until a
    /// `cib.xml` contains the change with this number. Either the journal has failed, or it has no
    /// base.
    required_in_base: Option<u64>,
    /// The last write error, until a complete `cib.xml` has been written.
    fault: Option<Fault>,
    state: Durability,
    /// Nothing is written until the loaded CIB has passed validation, or a change has replaced it.
    awaits_validation: bool,
    is_stopping: bool,
    has_stopped: bool,
    timers: TimerTable<Timer>,
    last_files_id: u64,
}

type StoreOutbox = Outbox<Output>;

impl DiskWriter {
    pub(crate) fn new(
        now: Now,
        config: &Config,
        last_files_id: u64,
        recovery: Recovery,
        out: &mut StoreOutbox,
    ) -> Self {
        let Recovery { loaded, steps, messages, disk, base, old_journal, number } = recovery;
        let mut writer = Self {
            config: config.clone(),
            cib: loaded.cib.snapshot(),
            last_change: number,
            durable: number,
            journal: JournalState::new(old_journal.map(|(id, _)| id)),
            base: BaseState::new(disk, base, old_journal.map(|(_, base)| base), number),
            test_writes: TestWrites::default(),
            required_in_base: base.is_none().then_some(number),
            fault: None,
            state: Durability::Durable,
            awaits_validation: true,
            is_stopping: false,
            has_stopped: false,
            timers: TimerTable::new(),
            last_files_id,
        };
        for (level, text) in messages {
            out.push(Output::Log { level, text });
        }
        if !config.writes {
            writer.state = Durability::Disabled(
                "the CIB manager was started with disk writes disabled".into(),
            );
        } else if !steps.is_empty() {
            let last_rename =
                steps.iter().rposition(|step| matches!(step, FileStep::Rename { .. }));
            writer.base.cleanup =
                Some(Cleanup { id: writer.submit(BASE_LANE, steps, out), last_rename });
            writer.base.mark_started(now);
            writer.arm_disk_timeout(now);
        }
        out.push(Output::Loaded(Box::new(loaded)));
        out.push(Output::State(writer.state.clone()));
        writer
    }

    pub(crate) fn last_change(&self) -> u64 {
        self.last_change
    }

    pub(crate) fn durability(&self) -> &Durability {
        &self.state
    }

    pub(crate) fn has_stopped(&self) -> bool {
        self.has_stopped
    }

    pub(crate) fn poll_timeout(&self) -> Option<Mono> {
        self.timers.next()
    }

    pub(crate) fn handle(&mut self, now: Now, input: Input, out: &mut StoreOutbox) {
        match input {
            Input::FilesDone { id, outcome } => self.on_files_done(now, id, &outcome, out),
            Input::Validated { valid: true } => self.awaits_validation = false,
            Input::Validated { valid: false } => {
                out.push(Output::Log {
                    level: Level::Error,
                    text: messages::invalid(&self.config),
                });
            }
            Input::Changed(change) => self.on_change(now, &change, out),
            Input::BaseMade { id, base } => self.on_base_formatted(id, base),
            Input::BaseFailed { id, why } => self.on_format_failed(now, id, &why, out),
            Input::Stop => self.stop(now, out),
        }
        self.advance(now, out);
    }

    pub(crate) fn handle_timeout(&mut self, now: Now, out: &mut StoreOutbox) {
        match self.timers.pop_due(now.mono) {
            Some(Timer::Base) => self.base.is_due = !self.is_all_in_base(),
            Some(Timer::Shutdown) => self.complete_stop(true, out),
            Some(Timer::Retry | Timer::RetryRemoval | Timer::Unresponsive) | None => {}
        }
        self.advance(now, out);
    }

    fn on_change(&mut self, now: Now, change: &Change, out: &mut StoreOutbox) {
        self.last_change += 1;
        self.cib = change.after.snapshot();
        if self.is_disabled() {
            self.mark_durable(self.last_change, out);
            return;
        }
        // Without a valid, non-empty base, the change cannot go into the journal [STO-7].
        if self.awaits_validation || self.base.current.is_none() || self.base.is_becoming_empty() {
            self.awaits_validation = false;
            self.required_in_base = Some(self.last_change);
        }
        self.journal.enqueue(&crate::change::record(change, self.last_change));
        if let Some(durable) = journal::durable_at_once(self.last_change) {
            self.mark_durable(durable, out);
        }
        self.timers.arm_if_idle(Timer::Base, now.mono + BASE_DELAY);
    }

    fn is_disabled(&self) -> bool {
        matches!(self.state, Durability::Disabled(_))
    }

    /// Starts every write that is possible, and reports the resulting state.
    fn advance(&mut self, now: Now, out: &mut StoreOutbox) {
        if !self.awaits_validation && !self.is_disabled() && !self.has_stopped {
            self.start_format_job(now, out);
            self.write_base(now, out);
            self.write_journal(now, out);
        }
        self.finish_if_idle(out);
        self.arm_disk_timeout(now);
        self.update_durability(now, out);
        debug_assert!(self.durable <= self.last_change);
        debug_assert!(self.base.written.is_none_or(|written| written <= self.durable));
        debug_assert!(self.required_in_base.is_none_or(|required| required <= self.last_change));
    }

    fn mark_durable(&mut self, number: u64, out: &mut StoreOutbox) {
        if number > self.durable {
            self.durable = number;
            out.push(Output::Durable(number));
        }
    }

    fn submit(&mut self, lane: Lane, steps: Vec<FileStep>, out: &mut StoreOutbox) -> FilesId {
        self.last_files_id += 1;
        let id = FilesId(self.last_files_id);
        out.push(Output::Files { id, lane, steps });
        id
    }

    fn on_files_done(
        &mut self,
        now: Now,
        id: FilesId,
        outcome: &FilesOutcome,
        out: &mut StoreOutbox,
    ) {
        if self.journal.is_awaiting(id) {
            self.on_journal_result(now, outcome, out);
        } else if self.base.is_awaiting(id) {
            self.on_base_result(now, outcome, out);
        } else if self.test_writes.is_awaiting(id) {
            self.on_test_write_result(now, id, outcome, out);
        } else if let Some(cleanup) = self.base.cleanup.take_if(|cleanup| cleanup.id == id) {
            // A leftover temporary file is harmless, but an unusable file that was not set aside
            // must not be overwritten.
            if let Err(failed) = outcome
                && cleanup.last_rename.is_some_and(|last| failed.step as usize <= last)
            {
                let reason = messages::cannot_set_aside(&self.config, *failed);
                self.disable_writes(reason, out);
            }
        }
    }

    /// Whether `cib.xml` contains every change.
    fn is_all_in_base(&self) -> bool {
        self.required_in_base.is_none() && self.base.written == Some(self.last_change)
    }

    fn stop(&mut self, now: Now, out: &mut StoreOutbox) {
        self.is_stopping = true;
        if self.is_disabled() || self.awaits_validation {
            self.complete_stop(false, out);
        } else {
            self.timers.arm(Timer::Shutdown, now.mono + SHUTDOWN_TIMEOUT);
        }
    }

    /// Completes a shutdown once nothing is left to write, or writing has failed.
    fn finish_if_idle(&mut self, out: &mut StoreOutbox) {
        let is_idle = self.base.is_idle() && self.journal.is_idle();
        if self.is_stopping && !self.has_stopped && is_idle {
            if self.is_disabled() || (self.is_all_in_base() && !self.journal.is_on_disk()) {
                self.complete_stop(false, out);
            } else if self.fault.is_some() {
                self.complete_stop(true, out);
            }
        }
    }

    fn complete_stop(&mut self, is_incomplete: bool, out: &mut StoreOutbox) {
        if is_incomplete && !self.is_all_in_base() {
            let text = messages::shutdown_incomplete(&self.config, self.last_change - self.durable);
            out.push(Output::Log { level: Level::Error, text });
        }
        self.has_stopped = true;
        self.timers.clear();
        out.push(Output::Stopped);
    }
}
