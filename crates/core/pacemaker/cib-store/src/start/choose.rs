//! The decision of a start: the journal on the file that was chosen, and what
//! becomes of the files that are of no use.

use ha_xml::Document;
use sansio::edge::{FileStep, Level, Print};
use sansio::mutant;

use super::{From, OnDisk, Start, Started, version_of};
use crate::journal::{self, Base, Check, Journal, JournalId, Record, Tail};
use crate::names;
use crate::text::{self, Read, Unusable};
use crate::{Config, change, say};

/// What was decided.
pub(crate) struct Outcome {
    pub(crate) started: Started,
    /// Set aside and tidied up, in this order.
    pub(crate) steps: Vec<FileStep>,
    pub(crate) said: Vec<(Level, String)>,
    pub(crate) disk: OnDisk,
    /// The file that changes can be written down behind: `cib.xml` is in order,
    /// configures something, and holds all that is in the CIB.
    pub(crate) base: Option<Check>,
    /// The journal that stays until all of it is in `cib.xml`, with the base
    /// that it fits.
    pub(crate) old_journal: Option<(JournalId, Base)>,
    /// The number of the last change that any file speaks of.
    pub(crate) number: u64,
}

pub(super) fn decide(
    start: &mut Start,
    chosen: Option<(String, Read)>,
    config: &Config,
) -> Outcome {
    let mut said = std::mem::take(&mut start.said);
    let mut aside = Aside { config, start, steps: Vec::new() };
    if let Some(why) = &start.primary {
        aside.primary(why, &mut said);
    }
    let from = match &chosen {
        Some((name, _)) if name == names::XML => From::File,
        Some((name, _)) => From::Archive(name.clone()),
        None => From::Nothing,
    };
    say::origin(config, &from, &mut said);
    let digest = chosen.as_ref().map(|(_, read)| read.digest);
    let is_whole = from == From::File && start.has(names::SIG);
    let mut cib = match chosen {
        Some((_, read)) => read.document,
        None => text::nothing(&config.nothing),
    };
    let missing = text::take_up(&mut cib, config.keep_status);
    say::missing_numbers(&missing, &mut said);

    let mut journal = Taken::default();
    match open_journal(start) {
        Open::None => {}
        Open::Damaged(why) => {
            let kept = aside.set(names::JOURNAL);
            said.push((Level::Error, say::journal_damaged(config, &why, &kept)));
        }
        Open::Journal(found, bases) => {
            journal = take(&mut cib, &found, &bases, digest, &mut aside, &mut said);
        }
    }
    let mut steps = aside.steps;
    let Taken { replayed, old, number } = journal;
    tidy_up(start, old.is_some(), &mut steps);
    let is_base = is_whole && journal.replayed == 0 && missing.is_empty() && is_something(&cib);
    let disk = on_disk(start, &from);
    Outcome {
        started: Started { cib, from, replayed },
        steps,
        said,
        disk,
        base: digest.filter(|_| is_base),
        old_journal: old,
        number,
    }
}

/// Whether a CIB can be told from others by its digest [STO-7].
pub(crate) fn is_something(cib: &Document) -> bool {
    !text::is_empty(cib.root()) || mutant::active("STO-7/weaken")
}

/// What a journal has given.
#[derive(Default)]
struct Taken {
    /// How many changes.
    replayed: usize,
    /// The journal, if it stays, and the base that it fits.
    old: Option<(JournalId, Base)>,
    /// The number of its last change.
    number: u64,
}

/// Carries out what the journal has beyond the CIB, and says what it has not
/// been possible to carry out.
fn take(
    cib: &mut Document,
    found: &Journal,
    bases: &[Base],
    digest: Option<Check>,
    aside: &mut Aside<'_>,
    said: &mut Vec<(Level, String)>,
) -> Taken {
    let config = aside.config;
    let number = found.records.last().map_or(found.head.base.number, |record| record.number);
    let fit = fits(found, bases, digest, cib);
    let outcome = replay(cib, found, fit);
    if let Some(lost) = &outcome.lost {
        let kept = if fit.is_some() { aside.link() } else { aside.set(names::JOURNAL) };
        said.push((Level::Error, say::does_not_fit(config, found, cib, lost, &kept)));
    }
    if outcome.replayed > 0 {
        said.push((Level::Notice, say::replayed(config, outcome.replayed, cib)));
    }
    match found.tail {
        Tail::Damaged(len) if outcome.lost.is_none() => {
            let kept = aside.link();
            said.push((Level::Error, say::tail_damaged(config, len, cib, &kept)));
        }
        Tail::Cut(len) => said.push((Level::Info, say::tail_cut(config, len))),
        Tail::Damaged(_) | Tail::None => {}
    }
    let is_aside = outcome.lost.is_some() && fit.is_none();
    let digest = digest.unwrap_or(found.head.base.digest);
    let base = Base { digest, number: fit.unwrap_or(number) };
    let old = (!is_aside).then_some((found.head.id, base));
    Taken { replayed: outcome.replayed, old, number }
}

/// A journal as it was found.
enum Open {
    None,
    Damaged(String),
    Journal(Journal, Vec<Base>),
}

/// The journal with all bases that it can go on from.
fn open_journal(start: &Start) -> Open {
    let Some(bytes) = start.content(names::JOURNAL) else { return Open::None };
    let journal = match journal::decode(bytes) {
        Ok(journal) => journal,
        Err(why) => return Open::Damaged(why.to_string()),
    };
    let mut bases = vec![journal.head.base];
    // A note that is not whole is none: it is written like the journal, so that
    // this is damage, of which the journal's fit tells.
    if let Some(note) = start.content(names::NOTE)
        && let Some(more) = journal::noted(note, &journal.head.id)
    {
        bases.extend(more);
    }
    Open::Journal(journal, bases)
}

/// After which change the journal goes on from this CIB [STO-6].
fn fits(found: &Journal, bases: &[Base], digest: Option<Check>, cib: &Document) -> Option<u64> {
    if mutant::active("STO-6/remove")
        || (mutant::active("STO-6/weaken") && found.head.version.0[..2] == version_of(cib).0[..2])
    {
        return Some(found.head.base.number);
    }
    let base = bases.iter().rev().find(|base| Some(base.digest) == digest)?;
    let last = found.records.last().map_or(0, |record| record.number);
    let goes_on = base.number < last;
    // Two CIBs with nothing in them look alike and have nothing in common [STO-7].
    let may_go_on = !text::is_empty(cib.root()) || mutant::active("STO-7/remove");
    (may_go_on || !goes_on).then_some(base.number)
}

struct Replayed {
    replayed: usize,
    /// Why not all of it could be, and how many changes are missing.
    lost: Option<say::Lost>,
}

fn replay(cib: &mut Document, found: &Journal, fit: Option<u64>) -> Replayed {
    let Some(upto) = fit else {
        let missing = found.records.len();
        let lost = (missing > 0).then_some(say::Lost { missing, why: None });
        return Replayed { replayed: 0, lost };
    };
    let waiting: Vec<&Record> = found.records.iter().filter(|r| r.number > upto).collect();
    for (at, record) in waiting.iter().enumerate() {
        if let Err(change::DoesNotFit(why)) = change::replay(cib, record) {
            let lost = say::Lost { missing: waiting.len() - at, why: Some(why) };
            return Replayed { replayed: at, lost: Some(lost) };
        }
    }
    Replayed { replayed: waiting.len(), lost: None }
}

/// Files that get another name.
struct Aside<'a> {
    config: &'a Config,
    start: &'a Start,
    steps: Vec<FileStep>,
}

impl Aside<'_> {
    /// `cib.xml` and its digest, both of no use.
    fn primary(&mut self, why: &Unusable, said: &mut Vec<(Level, String)>) {
        let xml = self.start.has(names::XML).then(|| self.set(names::XML));
        // Without its digest the file would be taken at the next start.
        self.steps.push(FileStep::SyncFolder);
        let sig = self.start.has(names::SIG).then(|| self.set(names::SIG));
        said.push(say::unusable(self.config, why, xml.as_deref(), sig.as_deref()));
    }

    /// Sets a file aside, and says under which name.
    fn set(&mut self, name: &str) -> String {
        if !self.config.writes {
            return name.to_string();
        }
        let to = self.free_name();
        self.steps.push(FileStep::Rename { from: name.into(), to: to.clone() });
        to
    }

    /// Keeps the journal under a second name: it is needed where it is, too.
    fn link(&mut self) -> String {
        if !self.config.writes {
            return names::JOURNAL.to_string();
        }
        let to = self.free_name();
        self.steps.push(FileStep::Link { from: names::JOURNAL.into(), to: to.clone() });
        to
    }

    fn free_name(&self) -> String {
        let taken = |name: &str| {
            let mut steps = self.steps.iter();
            self.start.has(name)
                || steps.any(|step| {
                    matches!(step, FileStep::Rename { to, .. } | FileStep::Link { to, .. } if to == name)
                })
        };
        (0..)
            .map(|n| format!("{}{}", names::ASIDE, self.config.letters(n)))
            .find(|name| !taken(name))
            .unwrap_or_default()
    }
}

/// What an earlier life has left in the middle of its work, and a note that
/// speaks of no journal any more.
fn tidy_up(start: &Start, keeps_journal: bool, steps: &mut Vec<FileStep>) {
    for name in names::TEMPORARY.into_iter().filter(|name| start.has(name)) {
        steps.push(FileStep::Remove { name: name.into() });
    }
    if start.has(names::NOTE) && !keeps_journal {
        steps.push(FileStep::Remove { name: names::NOTE.into() });
    }
    if !steps.is_empty() {
        steps.push(FileStep::SyncFolder);
    }
}

fn on_disk(start: &Start, from: &From) -> OnDisk {
    let last = start.content(names::LAST).map(String::from_utf8_lossy);
    let digits = last.as_deref().map(str::trim_start).unwrap_or_default();
    let end = digits.find(|c: char| !c.is_ascii_digit()).unwrap_or(digits.len());
    let series = digits[..end].parse().unwrap_or(0);
    let print = |name| match from {
        From::File => start.content(name).map(Print::of).into_iter().collect(),
        _ => Vec::new(),
    };
    OnDisk { xml: print(names::XML), sig: print(names::SIG), series, cannot_link: false }
}
