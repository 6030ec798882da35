//! Writes the journal. It is created for the first change that `cib.xml` lacks, and removed when
//! `cib.xml` has them all.

use std::collections::VecDeque;
use std::sync::Arc;

use sansio::edge::{FileStep, FilesFailed, FilesId, FilesOutcome};
use sansio::{Mono, Now, mutant};

use super::{DiskWriter, RETRY_INTERVAL, StoreOutbox, Timer};
use crate::interface::{Fault, JOURNAL_LANE};
use crate::journal::{self, Base, Checksum, Header, JournalId, Record};
use crate::{messages, names};

/// The limit on the records in one write, unless a single record is larger.
const MAX_BATCH_BYTES: usize = 16 << 20;
/// A journal beyond this size is replaced by a new one once `cib.xml` contains some of its changes.
const ROTATE_BYTES: u64 = 8 << 20;
/// The limit on abandoned journals, each of which needs a base entry.
const MAX_ABANDONED_JOURNALS: usize = 8;
/// The limit on the changes that `cib.xml` lacks and that are kept in memory [STO-14].
const MAX_RETAINED_BYTES: usize = 128 << 20;

/// The state of the journal file, and the records that are waiting to be written to it.
#[derive(Clone, Debug)]
pub(super) struct JournalState {
    file: Option<OpenJournal>,
    /// Abandoned journals, any of which may be the one on disk. After a failed write, it is unknown
    /// whether a new journal has replaced an old one.
    abandoned: Vec<JournalId>,
    in_flight: Option<JournalWrite>,
    /// The records that have not been submitted for writing.
    waiting: VecDeque<EncodedRecord>,
    /// The submitted records that the current base lacks. A new journal must repeat them.
    submitted: VecDeque<EncodedRecord>,
    /// How many journals have been created. The next journal's ID is derived from it.
    created_count: u64,
}

/// A change's number, and its encoded record body.
type EncodedRecord = (u64, Arc<[u8]>);

/// The journal that records are appended to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct OpenJournal {
    id: JournalId,
    /// The number of the last change in the base that the journal was created for.
    base_number: u64,
    len: u64,
    last_checksum: Checksum,
}

/// A write to the journal that is in flight.
#[derive(Clone, Debug)]
struct JournalWrite {
    id: FilesId,
    since: Mono,
    /// The number of the last change that is durable once the write succeeds.
    up_to: u64,
    kind: WriteKind,
}

#[derive(Clone, Debug)]
enum WriteKind {
    /// Appends records. The value is the file's state after the write.
    Append(OpenJournal),
    /// Creates a new journal in place of any old one. The value is its state after the write.
    Create(OpenJournal),
    Remove,
}

impl JournalState {
    pub(super) fn new(abandoned: Option<JournalId>) -> Self {
        let (waiting, submitted) = (VecDeque::new(), VecDeque::new());
        let abandoned = abandoned.into_iter().collect();
        Self { file: None, abandoned, in_flight: None, waiting, submitted, created_count: 0 }
    }

    pub(super) fn enqueue(&mut self, record: &Record) {
        self.waiting.push_back((record.number, journal::encode_body(record).into()));
    }

    pub(super) fn is_awaiting(&self, id: FilesId) -> bool {
        self.in_flight.as_ref().is_some_and(|write| write.id == id)
    }

    pub(super) fn is_idle(&self) -> bool {
        self.in_flight.is_none()
    }

    /// When the write in flight was started, if there is one.
    pub(super) fn in_flight_since(&self) -> Option<Mono> {
        self.in_flight.as_ref().map(|write| write.since)
    }

    /// Whether a journal may exist on disk.
    pub(super) fn is_on_disk(&self) -> bool {
        !self.ids().is_empty()
    }

    /// The journals that may be on disk, with the newest last.
    pub(super) fn ids(&self) -> Vec<JournalId> {
        let mut ids = self.abandoned.clone();
        if let Some(open) = self.file {
            ids.push(open.id);
        }
        if let Some(JournalWrite { kind: WriteKind::Create(open), .. }) = &self.in_flight {
            ids.push(open.id);
        }
        ids
    }

    /// Whether `cib.journal.base` has room for another journal.
    fn may_create(&self) -> bool {
        self.abandoned.len() < MAX_ABANDONED_JOURNALS
    }

    /// Whether no write in flight replaces or removes the journal.
    pub(super) fn is_only_appending(&self) -> bool {
        self.in_flight.as_ref().is_none_or(|write| matches!(write.kind, WriteKind::Append(_)))
    }

    /// Discards the records that `cib.xml` now contains.
    pub(super) fn discard_up_to(&mut self, number: u64) {
        self.submitted.retain(|(change, _)| *change > number);
        if self.file.is_none() && self.in_flight.is_none() {
            self.waiting.retain(|(change, _)| *change > number);
        }
    }

    /// Stops writing to the journal, and discards all records. The caller must set
    /// `required_in_base`, so that the discarded changes and all later ones wait for a new
    /// `cib.xml`.
    pub(super) fn abandon(&mut self) {
        self.abandoned = self.ids();
        self.file = None;
        self.in_flight = None;
        self.submitted.clear();
        self.waiting.clear();
    }

    /// Appends records to `bytes`, chained to the checksum `last`. Returns the final checksum.
    fn encode<'a>(
        bytes: &mut Vec<u8>,
        id: JournalId,
        mut last: Checksum,
        records: impl Iterator<Item = &'a EncodedRecord>,
    ) -> Checksum {
        for (_, body) in records {
            last = journal::encode_record(bytes, id, last, body);
        }
        last
    }

    /// How many of the waiting records go into the next write.
    fn batch_len(&self) -> usize {
        let mut bytes = 0;
        let fits = |(_, body): &&EncodedRecord| {
            bytes += body.len();
            bytes <= MAX_BATCH_BYTES
        };
        self.waiting.iter().take_while(fits).count().max(1).min(self.waiting.len())
    }

    fn retained_bytes(&self) -> usize {
        self.submitted.iter().chain(&self.waiting).map(|(_, body)| body.len()).sum()
    }
}

/// A mutant of [STO-1] that reports a change as durable before it is written. Otherwise `None`.
pub(super) fn durable_at_once(number: u64) -> Option<u64> {
    mutant::active("STO-1/remove").then_some(number)
}

impl DiskWriter {
    /// Starts the next write: it appends the waiting records, or creates, rotates or removes the
    /// journal.
    pub(super) fn write_journal(&mut self, now: Now, out: &mut StoreOutbox) {
        if !self.journal.is_idle() || self.required_in_base.is_some() {
            return;
        }
        if self.journal.retained_bytes() > MAX_RETAINED_BYTES {
            // The journal could grow without limit, so wait for a `cib.xml`, which is much smaller.
            self.required_in_base = Some(self.last_change);
            self.journal.abandon();
            return;
        }
        let has_waiting = !self.journal.waiting.is_empty();
        let (steps, up_to, kind) = match (self.journal.file, self.base.current) {
            (Some(open), _) if has_waiting => self.append(open),
            _ if !self.may_replace_journal() => return,
            (None, Some(base)) if has_waiting && self.journal.may_create() => self.create(base),
            _ if self.may_remove() => (removal_steps(), self.last_change, WriteKind::Remove),
            (Some(open), Some(base))
                if open.len > ROTATE_BYTES && base.number > open.base_number =>
            {
                self.create(base)
            }
            (Some(_) | None, _) => return,
        };
        let id = self.submit(JOURNAL_LANE, steps, out);
        self.journal.in_flight = Some(JournalWrite { id, since: now.mono, up_to, kind });
    }

    /// Whether the journal may be created, replaced or removed. That is not allowed while `cib.xml`
    /// is being replaced, because a new journal would not name the new file as its base.
    fn may_replace_journal(&self) -> bool {
        !self.base.is_writing()
    }

    /// [STO-4] Whether the journal can be removed without losing a change.
    fn may_remove(&self) -> bool {
        let is_saved = self.is_all_in_base()
            || mutant::active("STO-4/remove")
            || (mutant::active("STO-4/weaken") && self.base.written.is_some_and(|n| n > 0));
        self.journal.is_on_disk() && is_saved && self.timers.deadline(Timer::RetryRemoval).is_none()
    }

    fn append(&mut self, open: OpenJournal) -> (Vec<FileStep>, u64, WriteKind) {
        let count = self.journal.batch_len();
        let mut bytes = Vec::new();
        let last = JournalState::encode(
            &mut bytes,
            open.id,
            open.last_checksum,
            self.journal.waiting.iter().take(count),
        );
        let len = open.len + bytes.len() as u64;
        let up_to = self.submit_records(count);
        let name = names::JOURNAL.into();
        let step = FileStep::Append { name, at: open.len, bytes };
        (vec![step], up_to, WriteKind::Append(OpenJournal { len, last_checksum: last, ..open }))
    }

    /// Creates a journal for the current base, with all changes that the base lacks.
    fn create(&mut self, base: Base) -> (Vec<FileStep>, u64, WriteKind) {
        self.journal.created_count += 1;
        let id = self.config.derive_random(self.journal.created_count);
        let (mut bytes, header_checksum) =
            journal::encode_header(&Header { id, base, version: self.base.version });
        self.journal.submitted.retain(|(change, _)| *change > base.number);
        self.journal.waiting.retain(|(change, _)| *change > base.number);
        let count = self.journal.batch_len();
        let records = self.journal.submitted.iter().chain(self.journal.waiting.iter().take(count));
        let last = JournalState::encode(&mut bytes, id, header_checksum, records);
        let open = OpenJournal {
            id,
            base_number: base.number,
            len: bytes.len() as u64,
            last_checksum: last,
        };
        let up_to = self.submit_records(count).max(base.number);
        let (new, name) = (names::NEW_JOURNAL.to_string(), names::JOURNAL.to_string());
        let steps = vec![
            FileStep::Create { name: new.clone(), mode: 0o600, bytes },
            FileStep::Rename { from: new, to: name },
            FileStep::SyncDirectory,
        ];
        (steps, up_to, WriteKind::Create(open))
    }

    /// Marks the first `count` waiting records as submitted. Returns the number of the last one.
    fn submit_records(&mut self, count: usize) -> u64 {
        let records: Vec<_> = self.journal.waiting.drain(..count).collect();
        let last = records.last().map_or(self.durable, |(number, _)| *number);
        self.journal.submitted.extend(records);
        last
    }

    /// Handles the result of the write in flight.
    pub(super) fn on_journal_result(
        &mut self,
        now: Now,
        outcome: &FilesOutcome,
        out: &mut StoreOutbox,
    ) {
        let Some(in_flight) = self.journal.in_flight.take() else { return };
        match (outcome, in_flight.kind) {
            (Ok(_), WriteKind::Append(open) | WriteKind::Create(open)) => {
                self.journal.file = Some(open);
                self.journal.abandoned.clear();
                let number = durable_after_write(in_flight.up_to, self.last_change);
                self.mark_durable(number, out);
            }
            (Ok(_), WriteKind::Remove) => {
                self.journal.file = None;
                self.journal.abandoned.clear();
            }
            (Err(_), WriteKind::Remove) => {
                // The journal is harmless meanwhile, because its base entry shows that `cib.xml`
                // has all its changes.
                self.journal.abandoned = self.journal.ids();
                self.journal.file = None;
                self.timers.arm(Timer::RetryRemoval, now.mono + RETRY_INTERVAL);
            }
            (Err(failed), WriteKind::Append(open) | WriteKind::Create(open)) => {
                self.on_journal_failed(*failed, open, out);
            }
        }
    }

    /// [STO-8] Abandons the journal after a failed write. Its content is unknown, and a later sync
    /// would prove nothing, because the kernel drops the pages that it could not write.
    fn on_journal_failed(&mut self, failed: FilesFailed, open: OpenJournal, out: &mut StoreOutbox) {
        if mutant::active("STO-8/remove") {
            self.journal.file = Some(open);
            self.mark_durable(self.last_change, out);
            return;
        }
        if mutant::active("STO-8/weaken") {
            // The failure is not reported, and later records are appended after the gap.
            self.journal.file = Some(open);
            return;
        }
        self.journal.abandon();
        if !self.journal.abandoned.contains(&open.id) {
            self.journal.abandoned.push(open.id);
        }
        self.required_in_base = Some(self.last_change);
        let reason = messages::journal_failed(&self.config, failed);
        self.fault = Some(Fault::new(reason, Some(failed.error)));
    }
}

/// [STO-1] The last durable change after a successful write. Changes that arrived while it was in
/// flight are not durable.
fn durable_after_write(up_to: u64, last_change: u64) -> u64 {
    if mutant::active("STO-1/weaken") { last_change } else { up_to }
}

/// Removes the journal before its base entries, which show that its changes are in `cib.xml`.
fn removal_steps() -> Vec<FileStep> {
    vec![
        FileStep::Remove { name: names::JOURNAL.into() },
        FileStep::SyncDirectory,
        FileStep::Remove { name: names::JOURNAL_BASE.into() },
        FileStep::Remove { name: names::NEW_JOURNAL.into() },
    ]
}
