//! How the CIB lives on disk.
//!
//! [`Store`] is a core that a CIB daemon owns: it reads the files at the start
//! and says which CIB follows from them; then it is told of each change of the
//! configuration, in the order in which they are carried out, and says up to
//! which they are *durable*: what a client is told only then survives a loss of
//! power. The specification is `docs/spec/cib-storage.md`.
//!
//! ```text
//! change -> journal lane: cib.journal, all that wait with one sync -> Durable
//!        -> base lane, within a second: cib.xml, .sig, cib-N.raw -> journal away
//! ```
//! `cib.xml` with its digest and the series of archives are the reference's, so
//! that it can take the files over; the journal only holds what `cib.xml` does
//! not have yet, and while it stands there [`names::NOTE`] says which `cib.xml`
//! it goes on from. Slow work (a whole CIB as text with its digest) is a job.
//!
//! # What its owner does
//! It carries [`Output::Files`] out as `sansio::edge` describes and answers each
//! with [`Input::Files`]; runs [`Output::MakeBase`] as a job; waits for
//! [`Output::Started`], judges the CIB by its schema and says so with
//! [`Input::Judged`]; hands in every change of the configuration, its own and
//! those of peers, in their order.

pub mod change;
pub mod journal;
pub mod names;
mod run;
mod say;
mod start;
pub mod text;

use std::fmt::Write as _;

use ha_xml::digest;
use sansio::edge::{FileError, FileStep, FilesId, FilesOutcome, Lane, Level};
use sansio::{Core, JobId, Mono, Now, Outbox};

pub use change::Change;
pub use run::BaseJob;
pub use start::{From, Started};
pub use text::BaseText;

use run::Run;
use start::{Next, Start};

/// The lane on which the journal is written.
pub const JOURNAL_LANE: Lane = Lane(0);
/// The lane on which everything else is.
pub const BASE_LANE: Lane = Lane(1);

/// Worst case of one handler.
const OUTBOX: usize = 128;

/// What a store is told when it is made.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// The directory as messages name it.
    pub folder: String,
    /// Whether anything is written; without it nothing is set aside either, and
    /// every change counts as durable (the reference's `-s` without `-w`).
    pub writes: bool,
    /// Whether a status that stands in the file is kept (the reference's `-s`).
    pub keep_status: bool,
    /// The CIB to begin with where there is nothing: version 0.0.0, empty sections.
    pub nothing: String,
    /// From the operating system's generator, new for each life.
    pub random: [u8; 16],
}

impl Config {
    /// The `n`th number that follows from the random one.
    pub(crate) fn derived(&self, n: u64) -> [u8; 16] {
        text::unhex(&digest::md5_hex(&[&self.random[..], &n.to_le_bytes()].concat()))
    }

    /// Six letters and digits for the name of a file that is set aside.
    pub(crate) fn letters(&self, n: u64) -> String {
        const ALPHABET: &[u8; 62] =
            b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
        let random = self.derived(n | 1 << 63);
        random[..6].iter().fold(String::new(), |mut name, byte| {
            let _ = name.write_char(char::from(ALPHABET[usize::from(*byte) % ALPHABET.len()]));
            name
        })
    }
}

/// What can happen to a store.
#[derive(Clone, Debug)]
pub enum Input {
    /// The answer to a program of steps.
    Files {
        /// Its number.
        id: FilesId,
        /// What it found, or why it ended early.
        outcome: FilesOutcome,
    },
    /// Whether the CIB of [`Output::Started`] conforms to its schema. One that
    /// does not stays on disk as it is, until another takes its place.
    Judged {
        /// Whether it does.
        valid: bool,
    },
    /// The configuration has changed; see [`Store::change`].
    Changed(Box<Change>),
    /// A job has made a file's text.
    BaseMade {
        /// The job.
        id: JobId,
        /// What it made.
        base: BaseText,
    },
    /// A job has not.
    BaseFailed {
        /// The job.
        id: JobId,
        /// Why, for the log.
        why: String,
    },
    /// End in good order: everything into `cib.xml`, no journal left.
    Stop,
}

/// What a store wants done.
#[derive(Clone, Debug)]
pub enum Output {
    /// Carry out these steps; answered by [`Input::Files`].
    Files {
        /// Their number.
        id: FilesId,
        /// On which lane.
        lane: Lane,
        /// The steps.
        steps: Vec<FileStep>,
    },
    /// Run this job; answered by [`Input::BaseMade`] or [`Input::BaseFailed`].
    MakeBase {
        /// Its number, unique among the store's.
        id: JobId,
        /// The job.
        job: BaseJob,
    },
    /// The files are read: this is the CIB.
    Started(Box<Started>),
    /// The files cannot be worked with, and the daemon cannot start.
    Refused(String),
    /// All changes up to this number are durable.
    Durable(u64),
    /// Neither the journal nor `cib.xml` could take the changes that are not durable yet. The store
    /// keeps trying, and reports each further failure.
    NotDurable(Fault),
    /// The result of [`Store::check`].
    Checked {
        /// The ID that [`Store::check`] returned.
        id: FilesId,
        /// Why the test write failed, if it did.
        fault: Option<Fault>,
    },
    /// Whether changes become durable now.
    State(Durability),
    /// Say this to the administrator.
    Log {
        /// How important it is.
        level: Level,
        /// The text.
        text: String,
    },
    /// [`Input::Stop`] is done.
    Stopped,
}

/// Whether a change becomes durable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Durability {
    /// It does.
    Durable,
    /// It does not: the disk is full, failing or not responding.
    /// Requests of clients that would change the configuration are
    /// refused before they are broadcast.
    Waiting(Fault),
    /// Nothing is written any more, on purpose, and nothing waits for it: so it
    /// was asked for, or a file was changed behind the daemon's back.
    Off(String),
}

/// Why nothing becomes durable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    /// For the administrator.
    pub why: String,
    /// What whoever asks for a change is told: the system's number where it says
    /// what to do (`ENOSPC`, `EROFS`, `EDQUOT`), else `EIO`.
    pub errno: i32,
}

impl Fault {
    const TELLING: [i32; 3] = [28, 30, 122];
    const EIO: i32 = 5;

    /// Of a disk that has refused a step, or that says nothing.
    pub(crate) fn new(why: String, error: Option<FileError>) -> Self {
        let errno = match error {
            Some(FileError::System(errno)) if Self::TELLING.contains(&errno) => errno,
            _ => Self::EIO,
        };
        Self { why, errno }
    }
}

/// The CIB's files.
#[derive(Clone, Debug)]
pub struct Store {
    config: Config,
    phase: Phase,
    files: u64,
    out: Outbox<Output>,
}

#[derive(Clone, Debug)]
enum Phase {
    Starting(Start, FilesId),
    Running(Box<Run>),
    /// After so many changes.
    Ended(u64),
}

impl Store {
    /// A store that asks for its files at once.
    pub fn new(config: Config) -> Self {
        let (start, steps) = Start::new();
        let mut out = Outbox::with_bound(OUTBOX);
        let id = FilesId(1);
        out.push(Output::Files { id, lane: BASE_LANE, steps });
        Self { config, phase: Phase::Starting(start, id), files: 1, out }
    }

    /// Takes a change in, and returns the number by which [`Output::Durable`]
    /// will speak of it.
    pub fn change(&mut self, now: Now, change: Change) -> u64 {
        self.handle(now, Input::Changed(Box::new(change)));
        self.last_change()
    }

    /// Whether the next change that can still be refused should wait for [`Store::check`].
    pub fn wants_check(&self, now: Now) -> bool {
        matches!(&self.phase, Phase::Running(run) if run.wants_check(now))
    }

    /// Tests whether the disk can take a change of `len` bytes. The result is
    /// [`Output::Checked`]. Returns `None` unless the store is running.
    pub fn check(&mut self, now: Now, len: usize) -> Option<FilesId> {
        let Phase::Running(run) = &mut self.phase else { return None };
        Some(run.check(now, len, &mut self.out))
    }

    /// The number of the last change that was taken in; 0 before the start.
    pub fn last_change(&self) -> u64 {
        match &self.phase {
            Phase::Running(run) => run.last_change(),
            Phase::Ended(number) => *number,
            Phase::Starting(..) => 0,
        }
    }

    /// Whether changes become durable now; until the start is through they wait.
    pub fn durability(&self) -> Durability {
        match &self.phase {
            Phase::Running(run) => run.durability().clone(),
            Phase::Starting(..) => {
                Durability::Waiting(Fault::new("the CIB files are still being read".into(), None))
            }
            Phase::Ended(_) => Durability::Off("CIB storage has shut down".into()),
        }
    }

    fn start_answer(&mut self, now: Now, answered: FilesId, outcome: FilesOutcome) {
        let Phase::Starting(start, id) = &mut self.phase else { return };
        if *id != answered {
            return;
        }
        match start.answer(outcome, &self.config) {
            Next::Ask(steps) => {
                self.files += 1;
                *id = FilesId(self.files);
                self.out.push(Output::Files { id: *id, lane: BASE_LANE, steps });
            }
            Next::Refused(why) => {
                self.phase = Phase::Ended(0);
                self.out.push(Output::Refused(why));
            }
            Next::Decided(outcome) => {
                let run = Run::new(now, &self.config, self.files, *outcome, &mut self.out);
                self.phase = Phase::Running(Box::new(run));
            }
        }
    }
}

impl Core for Store {
    type Input = Input;
    type Output = Output;

    fn handle(&mut self, now: Now, input: Input) {
        match (&mut self.phase, input) {
            (Phase::Starting(..), Input::Files { id, outcome }) => {
                self.start_answer(now, id, outcome);
            }
            (Phase::Starting(..), Input::Stop) => {
                self.phase = Phase::Ended(0);
                self.out.push(Output::Stopped);
            }
            (Phase::Running(run), input) => {
                run.handle(now, input, &mut self.out);
                if run.has_ended() {
                    self.phase = Phase::Ended(run.last_change());
                }
            }
            // There is nothing yet, or nothing any more, that this could be about.
            (Phase::Starting(..) | Phase::Ended(_), _) => {}
        }
    }

    fn handle_timeout(&mut self, now: Now) {
        if let Phase::Running(run) = &mut self.phase {
            run.handle_timeout(now, &mut self.out);
            if run.has_ended() {
                self.phase = Phase::Ended(run.last_change());
            }
        }
    }

    fn poll_output(&mut self) -> Option<Output> {
        self.out.pop()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        match &self.phase {
            Phase::Running(run) => run.poll_timeout(),
            Phase::Starting(..) | Phase::Ended(_) => None,
        }
    }
}

#[cfg(test)]
mod tests;
