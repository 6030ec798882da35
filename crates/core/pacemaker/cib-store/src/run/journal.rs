//! The journal: created with the first change that `cib.xml` does not have,
//! removed when it has all of them.

use std::collections::VecDeque;
use std::sync::Arc;

use sansio::edge::{FileStep, FilesFailed, FilesId, FilesOutcome};
use sansio::{Mono, Now, mutant};

use super::{Out, RETRY, Run, Timer};
use crate::journal::{self, Base, Check, Head, JournalId, Record};
use crate::{Fault, JOURNAL_LANE, names, say};

/// What one write takes of what waits.
const BATCH: usize = 16 << 20;
/// From here on a journal is begun anew when `cib.xml` has caught up in part.
const ROTATE: u64 = 8 << 20;
/// Journals of which one may be there, and which notes speak of.
const JOURNALS_MAX: usize = 8;
/// Changes that `cib.xml` does not have and that are remembered.
const KEPT_MAX: usize = 128 << 20;

/// The lines of the journal, on disk and on their way.
#[derive(Clone, Debug)]
pub(super) struct Lines {
    file: File,
    /// Journals of which one may be there under the name, and that are not written any
    /// more: a disk that fails does not say whether a new one has taken an old one's place.
    old: Vec<JournalId>,
    flight: Option<Flight>,
    /// Bodies that are not written yet.
    waiting: VecDeque<Line>,
    /// Bodies that are, and that the base in force does not hold.
    kept: VecDeque<Line>,
    begun: u64,
}

type Line = (u64, Arc<[u8]>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum File {
    None,
    Open(Open),
}

/// A journal that is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Open {
    id: JournalId,
    /// The last change that stands in the file that it was begun behind.
    from: u64,
    /// Its length.
    at: u64,
    /// The check of its last record.
    last: Check,
}

/// A program under way.
#[derive(Clone, Debug)]
struct Flight {
    files: FilesId,
    since: Mono,
    /// The last change that is in it.
    up_to: u64,
    what: What,
}

#[derive(Clone, Debug)]
enum What {
    /// The file as it will be.
    Append(Open),
    /// A new file, likewise.
    Begin(Open),
    Remove,
}

impl Lines {
    pub(super) fn new(old: Option<JournalId>) -> Self {
        let (waiting, kept) = (VecDeque::new(), VecDeque::new());
        let old = old.into_iter().collect();
        Self { file: File::None, old, flight: None, waiting, kept, begun: 0 }
    }

    pub(super) fn take(&mut self, record: &Record) {
        self.waiting.push_back((record.number, journal::encode_body(record).into()));
    }

    pub(super) fn is_about(&self, id: FilesId) -> bool {
        self.flight.as_ref().is_some_and(|flight| flight.files == id)
    }

    pub(super) fn is_idle(&self) -> bool {
        self.flight.is_none()
    }

    /// Since when an answer is waited for.
    pub(super) fn waits_since(&self) -> Option<Mono> {
        self.flight.as_ref().map(|flight| flight.since)
    }

    /// Whether a journal may be there.
    pub(super) fn is_on_disk(&self) -> bool {
        !self.ids().is_empty()
    }

    /// The journals that may be there, the newest last.
    pub(super) fn ids(&self) -> Vec<JournalId> {
        let mut ids = self.old.clone();
        if let File::Open(open) = self.file {
            ids.push(open.id);
        }
        if let Some(Flight { what: What::Begin(open), .. }) = &self.flight {
            ids.push(open.id);
        }
        ids
    }

    /// Whether one more may be begun: a note has room for so many.
    fn may_begin(&self) -> bool {
        self.old.len() < JOURNALS_MAX
    }

    /// Whether what is under way only makes the journal longer.
    pub(super) fn is_only_growing(&self) -> bool {
        self.flight.as_ref().is_none_or(|flight| matches!(flight.what, What::Append(_)))
    }

    /// Forgets what the base holds.
    pub(super) fn is_in_base(&mut self, number: u64) {
        self.kept.retain(|(of, _)| *of > number);
        if self.file == File::None && self.flight.is_none() {
            self.waiting.retain(|(of, _)| *of > number);
        }
    }

    /// The journal is not gone on with: what it holds and what waits goes into a
    /// base. What comes from now on waits for that.
    pub(super) fn give_up(&mut self) {
        self.old = self.ids();
        self.file = File::None;
        self.flight = None;
        self.kept.clear();
        self.waiting.clear();
    }

    /// The bytes of lines behind the record whose check is `last`.
    fn encode<'a>(
        bytes: &mut Vec<u8>,
        id: JournalId,
        mut last: Check,
        lines: impl Iterator<Item = &'a Line>,
    ) -> Check {
        for (_, body) in lines {
            last = journal::encode_record(bytes, id, last, body);
        }
        last
    }

    /// How many of those that wait go into one write.
    fn batch(&self) -> usize {
        let mut bytes = 0;
        let fits = |(_, body): &&Line| {
            bytes += body.len();
            bytes <= BATCH
        };
        self.waiting.iter().take_while(fits).count().max(1).min(self.waiting.len())
    }

    fn kept_bytes(&self) -> usize {
        self.kept.iter().chain(&self.waiting).map(|(_, body)| body.len()).sum()
    }
}

/// What is durable although nothing of it is written: nothing [STO-1].
pub(super) fn durable_at_once(number: u64) -> Option<u64> {
    mutant::active("STO-1/remove").then_some(number)
}

impl Run {
    /// Writes what waits, or takes the journal away when nothing is left to it.
    pub(super) fn write_journal(&mut self, now: Now, out: &mut Out) {
        if !self.lines.is_idle() || self.need.is_some() {
            return;
        }
        if self.lines.kept_bytes() > KEPT_MAX {
            // It could go on for ever; a base is small against that.
            self.need = Some(self.number);
            self.lines.give_up();
            return;
        }
        let has_news = !self.lines.waiting.is_empty();
        let (steps, up_to, what) = match (self.lines.file, self.bases.in_force) {
            (File::Open(open), _) if has_news => self.append(open),
            _ if !self.may_replace_journal() => return,
            (File::None, Some(base)) if has_news && self.lines.may_begin() => self.begin(base),
            _ if self.may_remove() => (removal(), self.number, What::Remove),
            (File::Open(open), Some(base)) if open.at > ROTATE && base.number > open.from => {
                self.begin(base)
            }
            (File::Open(_) | File::None, _) => return,
        };
        let files = self.ask(JOURNAL_LANE, steps, out);
        self.lines.flight = Some(Flight { files, since: now.mono, up_to, what });
    }

    /// Whether a journal may be put in the place of another one, or of none: not
    /// while `cib.xml` is being replaced by one that the new journal would not
    /// name.
    fn may_replace_journal(&self) -> bool {
        !self.bases.is_writing()
    }

    /// Whether nothing would be lost with the journal [STO-4].
    fn may_remove(&self) -> bool {
        let is_saved = self.is_all_in_base()
            || mutant::active("STO-4/remove")
            || (mutant::active("STO-4/weaken") && self.bases.written.is_some_and(|n| n > 0));
        self.lines.is_on_disk() && is_saved && self.timers.deadline(Timer::Tidy).is_none()
    }

    fn append(&mut self, open: Open) -> (Vec<FileStep>, u64, What) {
        let count = self.lines.batch();
        let mut bytes = Vec::new();
        let last =
            Lines::encode(&mut bytes, open.id, open.last, self.lines.waiting.iter().take(count));
        let at = open.at + bytes.len() as u64;
        let up_to = self.sent(count);
        let name = names::JOURNAL.into();
        let step = FileStep::Append { name, at: open.at, bytes };
        (vec![step], up_to, What::Append(Open { at, last, ..open }))
    }

    /// A new journal behind the base in force, with everything that is beyond it.
    fn begin(&mut self, base: Base) -> (Vec<FileStep>, u64, What) {
        self.lines.begun += 1;
        let id = self.config.derived(self.lines.begun);
        let (mut bytes, check) =
            journal::encode_head(&Head { id, base, version: self.bases.version });
        self.lines.kept.retain(|(of, _)| *of > base.number);
        self.lines.waiting.retain(|(of, _)| *of > base.number);
        let count = self.lines.batch();
        let lines = self.lines.kept.iter().chain(self.lines.waiting.iter().take(count));
        let last = Lines::encode(&mut bytes, id, check, lines);
        let open = Open { id, from: base.number, at: bytes.len() as u64, last };
        let up_to = self.sent(count).max(base.number);
        let (new, name) = (names::NEW_JOURNAL.to_string(), names::JOURNAL.to_string());
        let steps = vec![
            FileStep::Create { name: new.clone(), mode: 0o600, bytes },
            FileStep::Rename { from: new, to: name },
            FileStep::SyncFolder,
        ];
        (steps, up_to, What::Begin(open))
    }

    /// The first so many lines no longer wait; the number of the last of them.
    fn sent(&mut self, count: usize) -> u64 {
        let lines: Vec<_> = self.lines.waiting.drain(..count).collect();
        let last = lines.last().map_or(self.durable, |(number, _)| *number);
        self.lines.kept.extend(lines);
        last
    }

    /// The disk has answered.
    pub(super) fn journal_done(&mut self, now: Now, outcome: &FilesOutcome, out: &mut Out) {
        let Some(flight) = self.lines.flight.take() else { return };
        match (outcome, flight.what) {
            (Ok(_), What::Append(open) | What::Begin(open)) => {
                self.lines.file = File::Open(open);
                self.lines.old.clear();
                let number = safe(flight.up_to, self.number);
                self.durable_up_to(number, out);
            }
            (Ok(_), What::Remove) => {
                self.lines.file = File::None;
                self.lines.old.clear();
            }
            (Err(_), What::Remove) => {
                // It does no harm where it is: the note says that it is in the base.
                self.lines.old = self.lines.ids();
                self.lines.file = File::None;
                self.timers.arm(Timer::Tidy, now.mono + RETRY);
            }
            (Err(failed), What::Append(open) | What::Begin(open)) => {
                self.journal_failed(*failed, open, out);
            }
        }
    }

    /// What a failed write has left is not known, nor what later ones would: the
    /// kernel forgets pages that it could not write [STO-8].
    fn journal_failed(&mut self, failed: FilesFailed, open: Open, out: &mut Out) {
        if mutant::active("STO-8/remove") {
            self.lines.file = File::Open(open);
            self.durable_up_to(self.number, out);
            return;
        }
        if mutant::active("STO-8/weaken") {
            // Nobody is told, but what comes next is written behind it.
            self.lines.file = File::Open(open);
            return;
        }
        self.lines.give_up();
        if !self.lines.old.contains(&open.id) {
            self.lines.old.push(open.id);
        }
        self.need = Some(self.number);
        let why = say::journal_failed(&self.config, failed);
        self.failing = Some(Fault::new(why, Some(failed.error)));
    }
}

/// Up to where all is safe when what was sent is [STO-1].
fn safe(up_to: u64, number: u64) -> u64 {
    if mutant::active("STO-1/weaken") { number } else { up_to }
}

/// First the journal, then the note that says that nothing of it is needed.
fn removal() -> Vec<FileStep> {
    vec![
        FileStep::Remove { name: names::JOURNAL.into() },
        FileStep::SyncFolder,
        FileStep::Remove { name: names::NOTE.into() },
        FileStep::Remove { name: names::NEW_JOURNAL.into() },
    ]
}
