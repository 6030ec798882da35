//! Drives the CIB manager's [`Store`] without an event loop.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use cib_store::{Config, Input, LoadedCib, Output, Store};
use host::files::StateDirectory;
use sansio::edge::Level;
use sansio::{Cancel, Core, Job, Mono, Now, Wall};

use super::error::CibFilesError;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Access {
    ReadOnly,
    ReadWrite,
}

/// A [`Store`] whose file operations and jobs are executed at once, on the calling thread.
pub(super) struct BlockingStore<'a> {
    store: Store,
    files: &'a StateDirectory,
    loaded: Option<Box<LoadedCib>>,
    /// The store's reason for rejecting the files.
    rejection: Option<String>,
    has_stopped: bool,
    log: Vec<(Level, String)>,
}

impl<'a> BlockingStore<'a> {
    /// Creates a store on `files`. `directory` is their path, for log messages.
    pub(super) fn new(
        directory: &Path,
        files: &'a StateDirectory,
        access: Access,
    ) -> Result<Self, CibFilesError> {
        let mut random = [0; 16];
        File::open("/dev/urandom")
            .and_then(|mut source| source.read_exact(&mut random))
            .map_err(CibFilesError::NoRandomness)?;
        let store = Store::new(Config {
            directory: directory.display().to_string(),
            writes: access == Access::ReadWrite,
            keep_status: false,
            empty_cib: "<cib/>".into(),
            random,
        });
        Ok(Self {
            store,
            files,
            loaded: None,
            rejection: None,
            has_stopped: false,
            log: Vec::new(),
        })
    }

    /// Reads the files, as the daemon does when it starts.
    pub(super) fn load(&mut self) -> Result<LoadedCib, CibFilesError> {
        self.execute_outputs();
        if let Some(loaded) = self.loaded.take() {
            return Ok(*loaded);
        }
        Err(match self.rejection.take() {
            Some(reason) => CibFilesError::Rejected { reason },
            None => CibFilesError::NotLoaded,
        })
    }

    /// Passes an input to the store, and returns when all the resulting work is done.
    pub(super) fn handle(&mut self, input: Input) {
        // No timer is ever run here, so the clock can stay at zero.
        let now = Now { mono: Mono(0), wall: Wall(0), utc_offset_s: 0 };
        self.store.handle(now, input);
        self.execute_outputs();
    }

    /// Whether the store has completed an [`Input::Stop`].
    pub(super) fn has_stopped(&self) -> bool {
        self.has_stopped
    }

    pub(super) fn into_log(self) -> Vec<(Level, String)> {
        self.log
    }

    fn execute_outputs(&mut self) {
        while let Some(output) = self.store.poll_output() {
            match output {
                Output::Files { id, steps, .. } => {
                    let outcome = self.files.execute(&steps);
                    self.handle(Input::FilesDone { id, outcome });
                }
                Output::MakeBase { id, job } => {
                    let base = job.run(&Cancel::new(&|| false));
                    self.handle(Input::BaseMade { id, base });
                }
                Output::Loaded(loaded) => self.loaded = Some(loaded),
                Output::LoadFailed(reason) => self.rejection = Some(reason),
                Output::Log { level, text } => self.log.push((level, text)),
                Output::Stopped => self.has_stopped = true,
                Output::Durable(_)
                | Output::NotDurable(_)
                | Output::TestWriteDone { .. }
                | Output::State(_) => {}
            }
        }
    }
}
