//! Stores the CIB on disk. `docs/spec/cib-storage.md` is the specification.
//!
//! [`Store`] is a sans-I/O core that the CIB manager owns. At startup it reads the files and
//! recovers the CIB. It then receives every configuration change in order, and reports up to which
//! one they are *durable*, meaning that they survive a power loss.
//!
//! ```text
//! change -> cib.journal, one sync for all waiting changes -> Durable
//!        -> within a second: cib.xml, .sig, cib-N.raw -> journal removed
//! ```
//!
//! `cib.xml`, its digest and the archives have Pacemaker's format, so that Pacemaker can take the
//! files over. The journal holds only the changes that `cib.xml` lacks. A `cib.xml` that a journal
//! applies to is called its *base*, and `cib.journal.base` identifies the possible ones. Formatting
//! and digesting the whole CIB is slow, so it runs as a job.
//!
//! # The owner's duties
//! - Execute each [`Output::Files`] as `sansio::edge` describes, and pass back
//!   [`Input::FilesDone`].
//! - Run each [`Output::MakeBase`] as a job.
//! - Validate the CIB from [`Output::Loaded`], and pass the result in [`Input::Validated`].
//! - Pass in every configuration change in order, including those from peers.

pub mod change;
mod config;
mod interface;
pub mod journal;
mod loaded;
mod loader;
mod messages;
pub mod names;
pub mod text;
mod writer;

use sansio::edge::{FilesId, FilesOutcome};
use sansio::{Core, Mono, Now, Outbox};

pub use change::Change;
pub use config::Config;
pub use interface::{BASE_LANE, Durability, Fault, Input, JOURNAL_LANE, Output};
pub use loaded::{CibSource, LoadedCib};
pub use text::{BaseJob, BaseText};

use loader::{LoadStep, Loader};
use writer::DiskWriter;

/// The most outputs that one input can cause.
const MAX_OUTPUTS: usize = 128;

/// The state machine that reads and writes the CIB's files.
#[derive(Clone, Debug)]
pub struct Store {
    config: Config,
    phase: Phase,
    last_files_id: u64,
    out: Outbox<Output>,
}

#[derive(Clone, Debug)]
enum Phase {
    Loading(Loader, FilesId),
    Running(Box<DiskWriter>),
    /// The store has shut down or failed to load. The value is the number of the last change.
    Stopped(u64),
}

impl Store {
    /// Creates a store, whose first output lists the directory.
    pub fn new(config: Config) -> Self {
        let (loader, steps) = Loader::new();
        let mut out = Outbox::with_bound(MAX_OUTPUTS);
        let id = FilesId(1);
        out.push(Output::Files { id, lane: BASE_LANE, steps });
        Self { config, phase: Phase::Loading(loader, id), last_files_id: 1, out }
    }

    /// Saves a change. Returns its number, which [`Output::Durable`] refers to.
    pub fn change(&mut self, now: Now, change: Change) -> u64 {
        self.handle(now, Input::Changed(Box::new(change)));
        self.last_change()
    }

    /// Whether the owner should call [`Store::test_write`] and wait for its result before it
    /// accepts a client's next change.
    pub fn wants_test_write(&self, now: Now) -> bool {
        matches!(&self.phase, Phase::Running(writer) if writer.wants_test_write(now))
    }

    /// Tests whether the disk can take a change of `len` bytes. The result is
    /// [`Output::TestWriteDone`]. Returns `None` unless the store is running.
    pub fn test_write(&mut self, now: Now, len: usize) -> Option<FilesId> {
        let Phase::Running(writer) = &mut self.phase else { return None };
        Some(writer.test_write(now, len, &mut self.out))
    }

    /// The number of the last change that the store has received, or 0 before the CIB is loaded.
    pub fn last_change(&self) -> u64 {
        match &self.phase {
            Phase::Running(writer) => writer.last_change(),
            Phase::Stopped(number) => *number,
            Phase::Loading(..) => 0,
        }
    }

    /// Whether new changes become durable. They do not before the CIB is loaded.
    pub fn durability(&self) -> Durability {
        match &self.phase {
            Phase::Running(writer) => writer.durability().clone(),
            Phase::Loading(..) => {
                Durability::Failing(Fault::new("the CIB files are still being read".into(), None))
            }
            Phase::Stopped(_) => Durability::Disabled("CIB storage has shut down".into()),
        }
    }

    fn on_files_read(&mut self, now: Now, completed: FilesId, outcome: FilesOutcome) {
        let Phase::Loading(loader, id) = &mut self.phase else { return };
        if *id != completed {
            return;
        }
        match loader.on_result(outcome, &self.config) {
            LoadStep::Read(steps) => {
                self.last_files_id += 1;
                *id = FilesId(self.last_files_id);
                self.out.push(Output::Files { id: *id, lane: BASE_LANE, steps });
            }
            LoadStep::Refused(reason) => {
                self.phase = Phase::Stopped(0);
                self.out.push(Output::LoadFailed(reason));
            }
            LoadStep::Done(recovery) => {
                let writer = DiskWriter::new(
                    now,
                    &self.config,
                    self.last_files_id,
                    *recovery,
                    &mut self.out,
                );
                self.phase = Phase::Running(Box::new(writer));
            }
        }
    }
}

impl Core for Store {
    type Input = Input;
    type Output = Output;

    fn handle(&mut self, now: Now, input: Input) {
        match (&mut self.phase, input) {
            (Phase::Loading(..), Input::FilesDone { id, outcome }) => {
                self.on_files_read(now, id, outcome);
            }
            (Phase::Loading(..), Input::Stop) => {
                self.phase = Phase::Stopped(0);
                self.out.push(Output::Stopped);
            }
            (Phase::Running(writer), input) => {
                writer.handle(now, input, &mut self.out);
                if writer.has_stopped() {
                    self.phase = Phase::Stopped(writer.last_change());
                }
            }
            // Any other input is irrelevant before the CIB is loaded and after the store has
            // stopped.
            (Phase::Loading(..) | Phase::Stopped(_), _) => {}
        }
    }

    fn handle_timeout(&mut self, now: Now) {
        if let Phase::Running(writer) = &mut self.phase {
            writer.handle_timeout(now, &mut self.out);
            if writer.has_stopped() {
                self.phase = Phase::Stopped(writer.last_change());
            }
        }
    }

    fn poll_output(&mut self) -> Option<Output> {
        self.out.pop()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        match &self.phase {
            Phase::Running(writer) => writer.poll_timeout(),
            Phase::Loading(..) | Phase::Stopped(_) => None,
        }
    }
}

#[cfg(test)]
mod tests;
