//! Reads the files at startup, and chooses the CIB to run on.
//!
//! This takes several rounds of file operations, because an archive is read only if all newer files
//! are unusable: first the directory listing, then `cib.xml` with its digest and the journal, and
//! then one archive at a time, starting with the newest.

mod recovery;

use std::collections::BTreeMap;

use sansio::edge::{FileEntry, FileStep, FileStepResult, FilesFailed, FilesOutcome, Level};

use crate::config::Config;
use crate::loaded::{CibSource, LoadedCib};
use crate::messages;
use crate::names;
use crate::text::{self, UnusableFile, VerifiedFile};

pub(crate) use recovery::Recovery;

/// The size limits for reading each file.
const MAX_XML_BYTES: u64 = 256 << 20;
const MAX_SIG_BYTES: u64 = 4096;
const MAX_LAST_BYTES: u64 = 4096;
const MAX_JOURNAL_BYTES: u64 = 1 << 30;
const MAX_JOURNAL_BASE_BYTES: u64 = 4096;

/// The progress of reading the files.
#[derive(Clone, Debug)]
pub(crate) struct Loader {
    listing: BTreeMap<String, FileEntry>,
    /// The files of the request in flight, in the order of its steps.
    requested: Vec<String>,
    contents: BTreeMap<String, Vec<u8>>,
    /// Why `cib.xml` is unusable, if it is.
    primary_error: Option<UnusableFile>,
    /// The archives that have not been tried yet, with the newest last.
    archives: Vec<String>,
    messages: Vec<(Level, String)>,
    stage: Stage,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Listing,
    Primary,
    Archives,
}

/// The result of one round.
pub(crate) enum LoadStep {
    /// Execute these steps next.
    Read(Vec<FileStep>),
    /// The CIB has been loaded.
    Done(Box<Recovery>),
    /// The files cannot be used. The text is for the log.
    Refused(String),
}

impl Loader {
    pub(crate) fn new() -> (Self, Vec<FileStep>) {
        let loader = Self {
            listing: BTreeMap::new(),
            requested: Vec::new(),
            contents: BTreeMap::new(),
            primary_error: None,
            archives: Vec::new(),
            messages: Vec::new(),
            stage: Stage::Listing,
        };
        (loader, vec![FileStep::List { prefix: "cib".into() }])
    }

    /// Handles the result of the last request.
    pub(crate) fn on_result(&mut self, outcome: FilesOutcome, config: &Config) -> LoadStep {
        let found = match outcome {
            Ok(found) => found,
            Err(failed) if !self.is_reading_archives() => {
                return self.on_read_error(failed, config);
            }
            // An unreadable archive is skipped like any other unusable one.
            Err(_) => Vec::new(),
        };
        match self.stage {
            Stage::Listing => self.on_listing(found, config),
            Stage::Primary => self.on_primary_read(found, config),
            Stage::Archives => self.on_archive_read(found, config),
        }
    }

    fn on_read_error(&mut self, failed: FilesFailed, config: &Config) -> LoadStep {
        let name = self.requested.get(failed.step as usize);
        let is_inaccessible =
            |name: &String| self.listing.get(name).is_some_and(|file| !file.usable);
        match name {
            // `cib.last` only numbers the archives, and the next write replaces it.
            Some(name) if name == names::LAST => {
                self.messages
                    .push((Level::Warning, messages::archive_number_unreadable(config, failed)));
                self.read_primary(false)
            }
            Some(name) if is_inaccessible(name) => {
                LoadStep::Refused(messages::inaccessible(config, name))
            }
            _ => LoadStep::Refused(messages::unreadable(config, name, failed)),
        }
    }

    fn is_reading_archives(&self) -> bool {
        self.stage == Stage::Archives
    }

    fn on_listing(&mut self, found: Vec<FileStepResult>, config: &Config) -> LoadStep {
        let Some(FileStepResult::Listed(entries)) = found.into_iter().next() else {
            return LoadStep::Refused(format!("Could not list directory {}", config.directory));
        };
        self.listing = entries.into_iter().map(|file| (file.name.clone(), file)).collect();
        let mut archives: Vec<_> =
            self.listing.values().filter(|file| names::is_archive(&file.name)).collect();
        archives.sort_by(|a, b| (a.ctime_ns, &a.name).cmp(&(b.ctime_ns, &b.name)));
        self.archives = archives.into_iter().map(|file| file.name.clone()).collect();
        self.stage = Stage::Primary;
        self.read_primary(true)
    }

    fn read_primary(&mut self, with_archive_number: bool) -> LoadStep {
        let files = [
            (names::XML, MAX_XML_BYTES),
            (names::SIG, MAX_SIG_BYTES),
            (names::LAST, MAX_LAST_BYTES),
            (names::JOURNAL, MAX_JOURNAL_BYTES),
            (names::JOURNAL_BASE, MAX_JOURNAL_BASE_BYTES),
        ];
        let files =
            files.into_iter().filter(|(name, _)| with_archive_number || *name != names::LAST);
        LoadStep::Read(self.read_steps(files.map(|(name, max)| (name.to_string(), max))))
    }

    fn read_steps(&mut self, files: impl IntoIterator<Item = (String, u64)>) -> Vec<FileStep> {
        let files: Vec<_> = files.into_iter().collect();
        self.requested = files.iter().map(|(name, _)| name.clone()).collect();
        files.into_iter().map(|(name, max)| FileStep::Read { name, max }).collect()
    }

    /// Stores the contents of the requested files that exist.
    fn store_contents(&mut self, found: Vec<FileStepResult>) {
        for (name, found) in std::mem::take(&mut self.requested).into_iter().zip(found) {
            if let FileStepResult::Content(Some(bytes)) = found {
                self.contents.insert(name, bytes);
            }
        }
    }

    fn content(&self, name: &str) -> Option<&[u8]> {
        self.contents.get(name).map(Vec::as_slice)
    }

    fn on_primary_read(&mut self, found: Vec<FileStepResult>, config: &Config) -> LoadStep {
        self.store_contents(found);
        // A dangling link is not a deliberate removal: its target may be on a missing mount
        // [STO-15].
        if self.has(names::XML) && self.content(names::XML).is_none() {
            return LoadStep::Refused(messages::inaccessible(config, names::XML));
        }
        self.stage = Stage::Archives;
        match text::read(self.content(names::XML), self.content(names::SIG)) {
            Ok(read) => {
                if !self.contents.contains_key(names::SIG) {
                    self.messages.push((Level::Warning, messages::no_digest(config)));
                }
                let repairs = read.repairs.iter().map(|repair| messages::repaired(config, *repair));
                self.messages.extend(repairs.map(|text| (Level::Warning, text)));
                self.finish(Some((names::XML.into(), read)), config)
            }
            Err(reason) => {
                self.primary_error = Some(reason);
                self.next_archive(config)
            }
        }
    }

    fn next_archive(&mut self, config: &Config) -> LoadStep {
        match self.archives.pop() {
            Some(name) => {
                let sig = names::signature(&name);
                LoadStep::Read(self.read_steps([(name, MAX_XML_BYTES), (sig, MAX_SIG_BYTES)]))
            }
            None => self.finish(None, config),
        }
    }

    fn on_archive_read(&mut self, found: Vec<FileStepResult>, config: &Config) -> LoadStep {
        let Some(name) = self.requested.first().cloned() else { return self.next_archive(config) };
        self.store_contents(found);
        let sig = self.content(&names::signature(&name));
        match text::read(self.content(&name), sig) {
            Ok(read) => self.finish(Some((name, read)), config),
            Err(reason) => {
                self.messages
                    .push((Level::Warning, messages::archive_unusable(config, &name, &reason)));
                self.next_archive(config)
            }
        }
    }

    /// Recovers the CIB from the chosen file and the journal.
    fn finish(&mut self, chosen: Option<(String, VerifiedFile)>, config: &Config) -> LoadStep {
        let recovery = recovery::recover(self, chosen, config);
        match &self.primary_error {
            Some(reason) if self.would_lose_resources(&recovery.loaded) => LoadStep::Refused(
                messages::would_lose_resources(config, reason, &recovery.loaded.source),
            ),
            Some(_) | None => LoadStep::Done(Box::new(recovery)),
        }
    }

    /// [STO-15] Whether starting with `fallback` instead of an unusable `cib.xml` could turn a
    /// cluster with resources into one without. Returns false if `cib.xml` is missing, because it
    /// is then presumed to have been removed on purpose.
    fn would_lose_resources(&self, fallback: &LoadedCib) -> bool {
        let Some(unusable) = self.content(names::XML) else { return false };
        fallback.source == CibSource::Empty
            || !(text::has_resources(fallback.cib.root())
                || text::is_known_without_resources(unusable))
    }

    /// Whether the directory listing has this name.
    fn has(&self, name: &str) -> bool {
        self.listing.contains_key(name)
    }
}
