//! The CIB's files without its daemon.
//!
//! A daemon that was killed may leave changes in `cib.journal` that `cib.xml`
//! does not have. [`settle`] brings `cib.xml` up to date and takes the journal
//! away, as the daemon's next start would: whatever reads `cib.xml` by itself (the
//! reference, pcs, a tool with `CIB_file`) is preceded by it. [`current`] says
//! what the configuration is without touching anything, also while the daemon
//! runs.

use std::fs::File;
use std::io::Read;
use std::path::Path;
use std::time::Duration;

use cib_store::{Config, From, Input, Output, Started, Store, names};
use ha_xml::Document;
use host::files::Folder;
use sansio::edge::{FileError, FileFound, FileStep, FilesFailed, Level, Listing};
use sansio::{Cancel, Core, Job, Mono, Now, Wall};

/// What the system says when another process has the directory locked.
const EWOULDBLOCK: i32 = 11;
const ENOENT: i32 = 2;
/// How often files that change meanwhile are read.
const TRIES: usize = 20;

/// What settling came to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Settled {
    /// There was nothing to do.
    Nothing,
    /// `cib.xml` is up to date. What the start of a daemon would have logged.
    Done(Vec<(Level, String)>),
    /// The daemon runs, and keeps its files itself; see [`current`].
    InUse,
}

/// Brings `cib.xml` in `folder` up to date with its journal. New files belong to
/// `owner` (user, group), else to whom the process runs as. Whoever has the files
/// in use is waited for as long as `patience` says.
///
/// # Errors
/// Why it cannot be done, for the administrator; the journal stays then.
pub fn settle(
    folder: &Path,
    owner: Option<(u32, u32)>,
    patience: Duration,
) -> Result<Settled, String> {
    let files = Folder::locked(folder).patient(patience);
    let files = owner.iter().fold(files, |files, (uid, gid)| files.owned_by(*uid, *gid));
    let listed = match files.perform(&[list()]) {
        Err(FilesFailed { error: FileError::System(EWOULDBLOCK), .. }) => {
            return Ok(Settled::InUse);
        }
        Err(FilesFailed { error: FileError::System(ENOENT), .. }) => return Ok(Settled::Nothing),
        listed => listing(listed.map_err(|failed| said(folder, failed))?),
    };
    if !listed.iter().any(|file| file.name == names::JOURNAL) {
        return Ok(Settled::Nothing);
    }
    let mut desk = Desk::new(config(folder, true)?, files);
    let started = desk.start()?;
    if started.from != From::Nothing {
        desk.feed(Input::Judged { valid: true });
    }
    desk.feed(Input::Stop);
    if desk.stopped && desk.is_well() {
        return Ok(Settled::Done(desk.said));
    }
    let errors = desk.said.into_iter().filter(|(level, _)| *level == Level::Error);
    let errors: Vec<String> = errors.map(|(_, text)| text).collect();
    Err(errors.join("; "))
}

/// The configuration that the files in `folder` come to now, with an empty
/// status, as a daemon would start with it. Nothing is changed. None: there is
/// no usable one.
///
/// # Errors
/// Why the files cannot be read.
pub fn current(folder: &Path) -> Result<Option<Document>, String> {
    let look = || {
        let found = Folder::shared(folder).perform(&[list()]);
        found.map(listing).map_err(|failed| said(folder, failed))
    };
    for _ in 0..TRIES {
        let before = look()?;
        let mut desk = Desk::new(config(folder, false)?, Folder::shared(folder));
        let started = desk.start();
        // A file that is replaced while the others are read makes a mixture.
        if look()? == before {
            let started = started?;
            return Ok((started.from != From::Nothing).then_some(started.cib));
        }
    }
    Err(format!("the files in {} change faster than they can be read", folder.display()))
}

fn list() -> FileStep {
    FileStep::List { prefix: "cib".into() }
}

fn listing(found: Vec<FileFound>) -> Vec<Listing> {
    let files = found.into_iter().filter_map(|found| match found {
        FileFound::Listed(files) => Some(files),
        FileFound::Content(_) => None,
    });
    files.flatten().collect()
}

fn said(folder: &Path, failed: FilesFailed) -> String {
    let error = match failed.error {
        FileError::System(errno) => std::io::Error::from_raw_os_error(errno).to_string(),
        FileError::Changed => "a file changed while it was being read".to_string(),
    };
    format!("cannot read {}: {error}", folder.display())
}

fn config(folder: &Path, writes: bool) -> Result<Config, String> {
    let mut random = [0; 16];
    File::open("/dev/urandom")
        .and_then(|mut source| source.read_exact(&mut random))
        .map_err(|error| format!("cannot read /dev/urandom: {error}"))?;
    let (folder, nothing) = (folder.display().to_string(), "<cib/>".into());
    Ok(Config { folder, writes, keep_status: false, nothing, random })
}

/// A store whose outputs are done at once.
struct Desk {
    store: Store,
    files: Folder,
    started: Option<Box<Started>>,
    refused: Option<String>,
    stopped: bool,
    said: Vec<(Level, String)>,
}

impl Desk {
    fn new(config: Config, files: Folder) -> Self {
        let store = Store::new(config);
        Self { store, files, started: None, refused: None, stopped: false, said: Vec::new() }
    }

    fn start(&mut self) -> Result<Started, String> {
        self.work();
        match self.started.take() {
            Some(started) => Ok(*started),
            None => Err(self.refused.take().unwrap_or_else(|| "cannot load the CIB files".into())),
        }
    }

    fn feed(&mut self, input: Input) {
        // No deadline matters to what is done at once.
        let now = Now { mono: Mono(0), wall: Wall(0), utc_offset_s: 0 };
        self.store.handle(now, input);
        self.work();
    }

    fn work(&mut self) {
        while let Some(output) = self.store.poll_output() {
            match output {
                Output::Files { id, steps, .. } => {
                    let outcome = self.files.perform(&steps);
                    self.feed(Input::Files { id, outcome });
                }
                Output::MakeBase { id, job } => {
                    let base = job.run(&Cancel::new(&|| false));
                    self.feed(Input::BaseMade { id, base });
                }
                Output::Started(started) => self.started = Some(started),
                Output::Refused(why) => self.refused = Some(why),
                Output::Log { level, text } => self.said.push((level, text)),
                Output::Stopped => self.stopped = true,
                Output::Durable(_)
                | Output::NotDurable(_)
                | Output::Checked { .. }
                | Output::State(_) => {}
            }
        }
    }

    /// Whether no journal is left.
    fn is_well(&self) -> bool {
        self.files
            .perform(&[list()])
            .is_ok_and(|found| !listing(found).iter().any(|file| file.name == names::JOURNAL))
    }
}
