//! Completes the startup: replays the journal on the chosen file, and plans the cleanup of unusable
//! files.

use ha_xml::Document;
use ha_xml::patchset::Version;
use sansio::edge::{FileStep, Fingerprint, Level};
use sansio::mutant;
use sansio::wire::Malformed;

use super::Loader;
use crate::config::Config;
use crate::journal::{self, Base, Checksum, Journal, JournalId, Record, Tail};
use crate::loaded::{CibSource, ExpectedFiles, LoadedCib};
use crate::names;
use crate::text::{self, UnusableFile, VerifiedFile};
use crate::{change, messages};

/// The loaded CIB, and the state of the files that the writer starts from.
pub(crate) struct Recovery {
    pub(crate) loaded: LoadedCib,
    /// The steps that set unusable files aside, and then remove leftovers.
    pub(crate) steps: Vec<FileStep>,
    pub(crate) messages: Vec<(Level, String)>,
    pub(crate) disk: ExpectedFiles,
    /// The digest of `cib.xml`, if a journal can be based on it. The file must have its digest
    /// file, have a non-empty configuration, and contain the whole loaded CIB.
    pub(crate) base: Option<Checksum>,
    /// The journal that stays on disk until `cib.xml` has all its changes, and the base that it
    /// matches.
    pub(crate) old_journal: Option<(JournalId, Base)>,
    /// The number of the last change in any file.
    pub(crate) number: u64,
}

pub(super) fn recover(
    files: &mut Loader,
    chosen: Option<(String, VerifiedFile)>,
    config: &Config,
) -> Recovery {
    let mut messages = std::mem::take(&mut files.messages);
    let mut aside = SetAside { config, files, steps: Vec::new() };
    if let Some(reason) = &files.primary_error {
        aside.primary(reason, &mut messages);
    }
    let source = match &chosen {
        Some((name, _)) if name == names::XML => CibSource::File,
        Some((name, _)) => CibSource::Archive(name.clone()),
        None => CibSource::Empty,
    };
    messages::report_fallback(config, &source, &mut messages);
    let digest = chosen.as_ref().map(|(_, read)| read.digest);
    let is_signed_primary = source == CibSource::File && files.has(names::SIG);
    let mut cib = match chosen {
        Some((_, read)) => read.document,
        None => text::parse_empty_cib(&config.empty_cib),
    };
    let missing = text::prepare_for_use(&mut cib, config.keep_status);
    messages::report_missing_version(&missing, &mut messages);

    let mut journal = RecoveredJournal::default();
    match open_journal(files) {
        FoundJournal::None => {}
        FoundJournal::Damaged(reason) => {
            let saved_as = aside.rename(names::JOURNAL);
            messages.push((Level::Error, messages::journal_damaged(config, &reason, &saved_as)));
        }
        FoundJournal::Journal(found, bases) => {
            journal = recover_journal(&mut cib, &found, &bases, digest, &mut aside, &mut messages);
        }
    }
    let mut steps = aside.steps;
    let RecoveredJournal { replayed, old, number } = journal;
    remove_leftovers(files, old.is_some(), &mut steps);
    let is_base =
        is_signed_primary && journal.replayed == 0 && missing.is_empty() && can_be_base(&cib);
    let disk = expected_files(files, &source);
    Recovery {
        loaded: LoadedCib { cib, source, replayed },
        steps,
        messages,
        disk,
        base: digest.filter(|_| is_base),
        old_journal: old,
        number,
    }
}

/// [STO-7] Whether a CIB may be the base of a journal. An empty one has no distinctive digest.
pub(crate) fn can_be_base(cib: &Document) -> bool {
    !text::is_empty(cib.root()) || mutant::active("STO-7/weaken")
}

/// The result of recovering a journal.
#[derive(Default)]
struct RecoveredJournal {
    /// How many changes were replayed.
    replayed: usize,
    /// The journal and the base that it matches, unless it is set aside.
    old: Option<(JournalId, Base)>,
    /// The number of the journal's last change.
    number: u64,
}

/// Replays the changes that the CIB lacks. If any are lost, this is logged and the journal is
/// preserved.
fn recover_journal(
    cib: &mut Document,
    journal: &Journal,
    bases: &[Base],
    digest: Option<Checksum>,
    aside: &mut SetAside<'_>,
    messages: &mut Vec<(Level, String)>,
) -> RecoveredJournal {
    let config = aside.config;
    let number = journal.records.last().map_or(journal.header.base.number, |record| record.number);
    let base_number = matching_base(journal, bases, digest, cib);
    let outcome = replay(cib, journal, base_number);
    if let Some(lost) = &outcome.lost {
        let saved_as =
            if base_number.is_some() { aside.link() } else { aside.rename(names::JOURNAL) };
        messages.push((
            Level::Error,
            messages::journal_not_replayed(config, journal, cib, lost, &saved_as),
        ));
    }
    if outcome.replayed > 0 {
        messages.push((Level::Notice, messages::replayed(config, outcome.replayed, cib)));
    }
    match journal.tail {
        Tail::Corrupt(len) if outcome.lost.is_none() => {
            let saved_as = aside.link();
            messages.push((Level::Error, messages::tail_damaged(config, len, cib, &saved_as)));
        }
        Tail::Truncated(len) => messages.push((Level::Info, messages::tail_truncated(config, len))),
        Tail::Corrupt(_) | Tail::None => {}
    }
    let is_set_aside = outcome.lost.is_some() && base_number.is_none();
    let digest = digest.unwrap_or(journal.header.base.digest);
    let base = Base { digest, number: base_number.unwrap_or(number) };
    let old = (!is_set_aside).then_some((journal.header.id, base));
    RecoveredJournal { replayed: outcome.replayed, old, number }
}

/// The journal that was found on disk.
enum FoundJournal {
    None,
    Damaged(Malformed),
    Journal(Journal, Vec<Base>),
}

/// Decodes the journal, and collects all bases that it applies to.
fn open_journal(files: &Loader) -> FoundJournal {
    let Some(bytes) = files.content(names::JOURNAL) else { return FoundJournal::None };
    let journal = match journal::decode(bytes) {
        Ok(journal) => journal,
        Err(reason) => return FoundJournal::Damaged(reason),
    };
    let mut bases = vec![journal.header.base];
    // Invalid base entries are ignored. They are written as safely as the journal, so this is
    // corruption, which is reported if the journal then matches no base.
    if let Some(entries) = files.content(names::JOURNAL_BASE)
        && let Some(more) = journal::find_base_entry(entries, &journal.header.id)
    {
        bases.extend(more);
    }
    FoundJournal::Journal(journal, bases)
}

/// [STO-6] If the journal applies to the loaded file, returns the number of the last change that
/// the file contains already.
fn matching_base(
    journal: &Journal,
    bases: &[Base],
    digest: Option<Checksum>,
    cib: &Document,
) -> Option<u64> {
    if mutant::active("STO-6/remove")
        || (mutant::active("STO-6/weaken")
            && journal.header.version.0[..2] == Version::of(cib.root()).0[..2])
    {
        return Some(journal.header.base.number);
    }
    let base = bases.iter().rev().find(|base| Some(base.digest) == digest)?;
    let last = journal.records.last().map_or(0, |record| record.number);
    let has_later_changes = base.number < last;
    // [STO-7] No change is replayed on an empty CIB, because an unrelated empty CIB has the same
    // digest.
    let may_replay = !text::is_empty(cib.root()) || mutant::active("STO-7/remove");
    (may_replay || !has_later_changes).then_some(base.number)
}

struct Replayed {
    replayed: usize,
    /// Set if some changes could not be replayed.
    lost: Option<messages::LostChanges>,
}

fn replay(cib: &mut Document, journal: &Journal, base_number: Option<u64>) -> Replayed {
    let Some(last_in_file) = base_number else {
        let missing = journal.records.len();
        let lost = (missing > 0).then_some(messages::LostChanges { missing, reason: None });
        return Replayed { replayed: 0, lost };
    };
    let missing_records: Vec<&Record> =
        journal.records.iter().filter(|r| r.number > last_in_file).collect();
    for (index, record) in missing_records.iter().enumerate() {
        if let Err(reason) = change::replay(cib, record) {
            let lost = messages::LostChanges {
                missing: missing_records.len() - index,
                reason: Some(reason),
            };
            return Replayed { replayed: index, lost: Some(lost) };
        }
    }
    Replayed { replayed: missing_records.len(), lost: None }
}

/// Plans to set unusable files aside: they are renamed to `cib.auto.*`, which preserves them for
/// the administrator.
struct SetAside<'a> {
    config: &'a Config,
    files: &'a Loader,
    steps: Vec<FileStep>,
}

impl SetAside<'_> {
    /// Sets `cib.xml` and its digest aside.
    fn primary(&mut self, reason: &UnusableFile, messages: &mut Vec<(Level, String)>) {
        let xml = self.files.has(names::XML).then(|| self.rename(names::XML));
        // Sync before the digest is renamed. If only that rename survived a power loss, the next
        // start would accept the unusable file without a digest.
        self.steps.push(FileStep::SyncDirectory);
        let sig = self.files.has(names::SIG).then(|| self.rename(names::SIG));
        messages.push(messages::unusable(self.config, reason, xml.as_deref(), sig.as_deref()));
    }

    /// Sets a file aside, and returns its new name.
    fn rename(&mut self, name: &str) -> String {
        if !self.config.writes {
            return name.to_string();
        }
        let to = self.free_name();
        self.steps.push(FileStep::Rename { from: name.into(), to: to.clone() });
        to
    }

    /// Preserves the journal under a second name, because it is still needed under its own.
    fn link(&mut self) -> String {
        if !self.config.writes {
            return names::JOURNAL.to_string();
        }
        let to = self.free_name();
        self.steps.push(FileStep::Link { from: names::JOURNAL.into(), to: to.clone() });
        to
    }

    fn free_name(&self) -> String {
        let is_taken = |name: &str| {
            let mut steps = self.steps.iter();
            self.files.has(name)
                || steps.any(|step| {
                    matches!(step, FileStep::Rename { to, .. } | FileStep::Link { to, .. } if to == name)
                })
        };
        (0..)
            .map(|n| format!("{}{}", names::SET_ASIDE_PREFIX, self.config.random_suffix(n)))
            .find(|name| !is_taken(name))
            .unwrap_or_default()
    }
}

/// Removes the temporary files of an interrupted write, and base entries whose journal is gone.
fn remove_leftovers(files: &Loader, keeps_journal: bool, steps: &mut Vec<FileStep>) {
    for name in names::TEMPORARY.into_iter().filter(|name| files.has(name)) {
        steps.push(FileStep::Remove { name: name.into() });
    }
    if files.has(names::JOURNAL_BASE) && !keeps_journal {
        steps.push(FileStep::Remove { name: names::JOURNAL_BASE.into() });
    }
    if !steps.is_empty() {
        steps.push(FileStep::SyncDirectory);
    }
}

fn expected_files(files: &Loader, source: &CibSource) -> ExpectedFiles {
    let last = files.content(names::LAST).map(String::from_utf8_lossy);
    let digits = last.as_deref().map(str::trim_start).unwrap_or_default();
    let end = digits.find(|c: char| !c.is_ascii_digit()).unwrap_or(digits.len());
    let archive_number = digits[..end].parse().unwrap_or(0);
    let fingerprints_of = |name| match source {
        CibSource::File => files.content(name).map(Fingerprint::of).into_iter().collect(),
        _ => Vec::new(),
    };
    ExpectedFiles {
        xml: fingerprints_of(names::XML),
        sig: fingerprints_of(names::SIG),
        archive_number,
        cannot_link: false,
    }
}
