//! The start: what the files say, and which CIB follows from them.
//!
//! A dialogue, as an archive is only read when everything newer is of no use:
//! the folder, then the configuration with its digest and the journal, then one
//! archive after the other, the newest first.

mod choose;

use std::collections::BTreeMap;

use ha_xml::Document;
use ha_xml::patchset::Version;
use sansio::edge::{FileFound, FileStep, FilesFailed, FilesOutcome, Level, Listing, Print};

use crate::names;
use crate::text::{self, Read, Unusable};
use crate::{Config, say};

pub(crate) use choose::Outcome;

/// A configuration is not longer.
const XML_MAX: u64 = 256 << 20;
const SIG_MAX: u64 = 4096;
const LAST_MAX: u64 = 4096;
const JOURNAL_MAX: u64 = 1 << 30;
const NOTE_MAX: u64 = 4096;

/// The dialogue.
#[derive(Clone, Debug)]
pub(crate) struct Start {
    listing: BTreeMap<String, Listing>,
    asked: Vec<String>,
    read: BTreeMap<String, Vec<u8>>,
    /// What has been found wrong with `cib.xml`.
    primary: Option<Unusable>,
    /// Archives that are still to be tried, the best last.
    archives: Vec<String>,
    said: Vec<(Level, String)>,
    at: At,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum At {
    Listing,
    Primary,
    Archives,
}

/// What the dialogue wants next.
pub(crate) enum Next {
    /// An answer to these.
    Ask(Vec<FileStep>),
    /// Nothing: it is decided.
    Decided(Box<Outcome>),
    /// Nothing: the files cannot be worked with.
    Refused(String),
}

impl Start {
    pub(crate) fn new() -> (Self, Vec<FileStep>) {
        let start = Self {
            listing: BTreeMap::new(),
            asked: Vec::new(),
            read: BTreeMap::new(),
            primary: None,
            archives: Vec::new(),
            said: Vec::new(),
            at: At::Listing,
        };
        (start, vec![FileStep::List { prefix: "cib".into() }])
    }

    /// Takes the answer to what was asked last.
    pub(crate) fn answer(&mut self, outcome: FilesOutcome, config: &Config) -> Next {
        let found = match outcome {
            Ok(found) => found,
            Err(failed) if !self.is_about_archive() => return self.unreadable(failed, config),
            // One archive that cannot be read is one that is of no use.
            Err(_) => Vec::new(),
        };
        match self.at {
            At::Listing => self.listed(found, config),
            At::Primary => self.primary(found, config),
            At::Archives => self.archive(found, config),
        }
    }

    fn unreadable(&mut self, failed: FilesFailed, config: &Config) -> Next {
        let name = self.asked.get(failed.step as usize);
        let is_foreign = |name: &String| self.listing.get(name).is_some_and(|file| !file.usable);
        match name {
            // It only numbers the archives, and the next write replaces it.
            Some(name) if name == names::LAST => {
                self.said.push((Level::Warning, say::no_series(config, failed)));
                self.read_primary(false)
            }
            Some(name) if is_foreign(name) => Next::Refused(say::not_ours(config, name)),
            _ => Next::Refused(say::unreadable(config, name, failed)),
        }
    }

    fn is_about_archive(&self) -> bool {
        self.at == At::Archives
    }

    fn listed(&mut self, found: Vec<FileFound>, config: &Config) -> Next {
        let Some(FileFound::Listed(listed)) = found.into_iter().next() else {
            return Next::Refused(format!("Could not list directory {}", config.folder));
        };
        self.listing = listed.into_iter().map(|file| (file.name.clone(), file)).collect();
        let mut archives: Vec<_> =
            self.listing.values().filter(|file| names::is_archive(&file.name)).collect();
        archives.sort_by(|a, b| (a.ctime_ns, &a.name).cmp(&(b.ctime_ns, &b.name)));
        self.archives = archives.into_iter().map(|file| file.name.clone()).collect();
        self.at = At::Primary;
        self.read_primary(true)
    }

    fn read_primary(&mut self, with_series: bool) -> Next {
        let wanted = [
            (names::XML, XML_MAX),
            (names::SIG, SIG_MAX),
            (names::LAST, LAST_MAX),
            (names::JOURNAL, JOURNAL_MAX),
            (names::NOTE, NOTE_MAX),
        ];
        let wanted = wanted.into_iter().filter(|(name, _)| with_series || *name != names::LAST);
        Next::Ask(self.ask(wanted.map(|(name, max)| (name.to_string(), max))))
    }

    fn ask(&mut self, wanted: impl IntoIterator<Item = (String, u64)>) -> Vec<FileStep> {
        let wanted: Vec<_> = wanted.into_iter().collect();
        self.asked = wanted.iter().map(|(name, _)| name.clone()).collect();
        wanted.into_iter().map(|(name, max)| FileStep::Read { name, max }).collect()
    }

    /// Keeps what was read; whether all of it came.
    fn keep(&mut self, found: Vec<FileFound>) {
        for (name, found) in std::mem::take(&mut self.asked).into_iter().zip(found) {
            if let FileFound::Content(Some(bytes)) = found {
                self.read.insert(name, bytes);
            }
        }
    }

    fn content(&self, name: &str) -> Option<&[u8]> {
        self.read.get(name).map(Vec::as_slice)
    }

    fn primary(&mut self, found: Vec<FileFound>, config: &Config) -> Next {
        self.keep(found);
        // A dangling link is no deliberate removal: its target may be on a missing mount [STO-15].
        if self.has(names::XML) && self.content(names::XML).is_none() {
            return Next::Refused(say::not_ours(config, names::XML));
        }
        self.at = At::Archives;
        match text::read(self.content(names::XML), self.content(names::SIG)) {
            Ok(read) => {
                if !self.read.contains_key(names::SIG) {
                    self.said.push((Level::Warning, say::no_digest(config)));
                }
                let repairs = read.repairs.iter().map(|repair| say::repaired(config, *repair));
                self.said.extend(repairs.map(|text| (Level::Warning, text)));
                self.decide(Some((names::XML.into(), read)), config)
            }
            Err(why) => {
                self.primary = Some(why);
                self.next_archive(config)
            }
        }
    }

    fn next_archive(&mut self, config: &Config) -> Next {
        match self.archives.pop() {
            Some(name) => {
                let sig = names::signature(&name);
                Next::Ask(self.ask([(name, XML_MAX), (sig, SIG_MAX)]))
            }
            None => self.decide(None, config),
        }
    }

    fn archive(&mut self, found: Vec<FileFound>, config: &Config) -> Next {
        let Some(name) = self.asked.first().cloned() else { return self.next_archive(config) };
        self.keep(found);
        let sig = self.content(&names::signature(&name));
        match text::read(self.content(&name), sig) {
            Ok(read) => self.decide(Some((name, read)), config),
            Err(why) => {
                self.said.push((Level::Warning, say::archive_unusable(config, &name, &why)));
                self.next_archive(config)
            }
        }
    }

    /// The file that was chosen, with what the journal has beyond it.
    fn decide(&mut self, chosen: Option<(String, Read)>, config: &Config) -> Next {
        let outcome = choose::decide(self, chosen, config);
        match &self.primary {
            Some(why) if self.would_lose_resources(&outcome.started) => {
                Next::Refused(say::would_lose_resources(config, why, &outcome.started.from))
            }
            Some(_) | None => Next::Decided(Box::new(outcome)),
        }
    }

    /// [STO-15] Whether the fallback for an unusable `cib.xml` may turn a cluster
    /// with resources into one without. A missing file was removed on purpose.
    fn would_lose_resources(&self, fallback: &Started) -> bool {
        let Some(unusable) = self.content(names::XML) else { return false };
        fallback.from == From::Nothing
            || !(text::has_resources(fallback.cib.root())
                || text::is_known_without_resources(unusable))
    }

    /// Whether a listing has the name.
    fn has(&self, name: &str) -> bool {
        self.listing.contains_key(name)
    }
}

/// What a start has made of the files.
#[derive(Clone, Debug)]
pub struct Started {
    /// The CIB to run on, with an empty status; not judged by any schema yet.
    pub cib: Document,
    /// Where it is from.
    pub from: From,
    /// How many changes of the journal are in it.
    pub replayed: usize,
}

/// Where the CIB of a start is from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum From {
    /// `cib.xml`.
    File,
    /// An archive, as `cib.xml` was of no use.
    Archive(String),
    /// Nothing usable was found.
    Nothing,
}

/// What stands in the place of `cib.xml` as a daemon starts to write.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct OnDisk {
    /// What the file may be; empty: there should be none.
    pub(crate) xml: Vec<Print>,
    /// What the file with the digest may be.
    pub(crate) sig: Vec<Print>,
    /// The number of the next archive.
    pub(crate) series: u32,
    /// The kernel refuses hard links to these files, so they are replaced without an archive.
    pub(crate) cannot_link: bool,
}

pub(crate) fn version_of(cib: &Document) -> Version {
    Version::of(cib.root())
}
