//! A store on a real directory. File operations are executed at once, but `cib.xml` is rewritten
//! only when a test calls `write_cib_xml`.

use std::path::Path;

use cib_store::{BaseJob, Change, Config, Input, LoadedCib, Output, Store};
use ha_xml::Document;
use host::files::StateDirectory;
use sansio::edge::Level;
use sansio::{Cancel, Core, Job, JobId, Mono, Now, Wall};

pub(crate) struct DiskStore {
    store: Store,
    files: StateDirectory,
    now: Mono,
    job: Option<(JobId, BaseJob)>,
    durable: u64,
    stopped: bool,
    pub(crate) cib: Document,
    pub(crate) started: LoadedCib,
    pub(crate) log: Vec<(Level, String)>,
}

impl DiskStore {
    pub(crate) fn start(directory: &Path, (uid, gid): (u32, u32)) -> Self {
        let (name, nothing) = (directory.display().to_string(), "<cib/>".into());
        let random = std::array::from_fn(|n| u8::try_from(n).unwrap_or(0));
        let config = Config {
            directory: name,
            writes: true,
            keep_status: false,
            empty_cib: nothing,
            random,
        };
        let cib = Document::new("cib").expect("a name");
        let started =
            LoadedCib { cib: cib.snapshot(), source: cib_store::CibSource::Empty, replayed: 0 };
        let mut disk_store = Self {
            store: Store::new(config),
            files: StateDirectory::locked(directory).owned_by(uid, gid),
            now: Mono(0),
            job: None,
            durable: 0,
            stopped: false,
            cib,
            started,
            log: Vec::new(),
        };
        disk_store.execute_outputs();
        disk_store.handle(Input::Validated { valid: true });
        disk_store
    }

    fn handle(&mut self, input: Input) {
        let now = Now { mono: self.now, wall: Wall(0), utc_offset_s: 0 };
        self.store.handle(now, input);
        self.execute_outputs();
    }

    fn execute_outputs(&mut self) {
        while let Some(output) = self.store.poll_output() {
            match output {
                Output::Files { id, steps, .. } => {
                    let outcome = self.files.execute(&steps);
                    self.handle(Input::FilesDone { id, outcome });
                }
                Output::MakeBase { id, job } => self.job = Some((id, job)),
                Output::Loaded(started) => {
                    self.cib = started.cib.snapshot();
                    self.cib.commit();
                    self.started = *started;
                }
                Output::LoadFailed(why) => panic!("{why}"),
                Output::Durable(number) => self.durable = number,
                Output::Log { level, text } => self.log.push((level, text)),
                Output::Stopped => self.stopped = true,
                Output::NotDurable(_) | Output::TestWriteDone { .. } | Output::State(_) => {}
            }
        }
    }

    pub(crate) fn change(&mut self, change: Change) {
        self.handle(Input::Changed(Box::new(change)));
    }

    pub(crate) fn is_durable(&self) -> bool {
        self.durable == self.store.last_change()
    }

    /// Advances the clock by a second, and runs the jobs that rewrite `cib.xml`.
    pub(crate) fn write_cib_xml(&mut self) {
        self.now = self.now + std::time::Duration::from_secs(1);
        let now = Now { mono: self.now, wall: Wall(0), utc_offset_s: 0 };
        while self.store.poll_timeout().is_some_and(|at| at <= now.mono) {
            self.store.handle_timeout(now);
            self.execute_outputs();
        }
        while let Some((id, job)) = self.job.take() {
            let base = job.run(&Cancel::new(&|| false));
            self.handle(Input::BaseMade { id, base });
        }
    }

    pub(crate) fn stop(&mut self) {
        self.handle(Input::Stop);
        self.write_cib_xml();
        assert!(self.stopped, "{:?}", self.log);
    }
}
