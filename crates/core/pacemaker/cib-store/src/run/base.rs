//! `cib.xml` with its digest, and the archive of what was there before.

use ha_xml::Document;
use ha_xml::patchset::Version;
use sansio::edge::{FileError, FileStep, FilesFailed, FilesId, FilesOutcome, Level, Print};
use sansio::{Cancel, Job, JobId, Mono, Now, mutant};

use super::{BEHIND, Out, RETRY, Run, Timer};
use crate::journal::{self, Base, Check};
use crate::start::OnDisk;
use crate::text::{self, BaseText};
use crate::{BASE_LANE, Fault, Output, names, say};

const EPERM: i32 = 1;
const ENOENT: i32 = 2;

/// Makes the text of a `cib.xml`.
#[derive(Clone, Debug)]
pub struct BaseJob {
    /// The CIB of one moment.
    cib: Document,
}

impl PartialEq for BaseJob {
    fn eq(&self, other: &Self) -> bool {
        self.cib.same_as(&other.cib)
    }
}

impl Job for BaseJob {
    type Outcome = BaseText;

    fn kind(&self) -> &'static str {
        "cib-text"
    }

    fn run(&self, _: &Cancel<'_>) -> BaseText {
        text::base_text(&self.cib)
    }
}

/// What `cib.xml` is, was, and is becoming.
#[derive(Clone, Debug)]
pub(super) struct Bases {
    disk: OnDisk,
    /// What journals are written behind; none while `cib.xml` is missing, or has
    /// nothing in it by which it could be told from others.
    pub(super) in_force: Option<Base>,
    /// What `cib.xml` may be after a power loss, the one in force included.
    possible: Vec<Base>,
    /// The last change that `cib.xml` holds.
    pub(super) written: Option<u64>,
    /// The version of the base in force.
    pub(super) version: Version,
    doing: Doing,
    /// Another one is to be made.
    pub(super) due: bool,
    /// Files are being set aside and removed; not before that is anything else
    /// written. With the last step that sets something aside.
    pub(super) tidying: Option<(FilesId, Option<usize>)>,
    /// What was said about a `cib.xml` that does not follow.
    behind: Option<String>,
    jobs: u64,
    since: Mono,
}

#[derive(Clone, Debug)]
enum Doing {
    Nothing,
    Making(JobId, u64),
    Made(BaseText, u64),
    Writing(FilesId, Attempt),
}

/// A `cib.xml` on its way.
#[derive(Clone, Debug)]
struct Attempt {
    base: Base,
    version: Version,
    is_empty: bool,
    xml: Print,
    sig: Print,
    steps: Vec<FileStep>,
}

impl Bases {
    pub(super) fn new(disk: OnDisk, digest: Option<Check>, old: Option<Base>, number: u64) -> Self {
        let in_force = digest.map(|digest| Base { digest, number });
        Self {
            disk,
            in_force,
            possible: old.into_iter().chain(in_force).collect(),
            written: in_force.map(|base| base.number),
            version: Version::default(),
            doing: Doing::Nothing,
            due: false,
            tidying: None,
            behind: None,
            jobs: 0,
            since: Mono(0),
        }
    }

    pub(super) fn is_about(&self, id: FilesId) -> bool {
        matches!(&self.doing, Doing::Writing(files, _) if *files == id)
    }

    pub(super) fn is_idle(&self) -> bool {
        matches!(self.doing, Doing::Nothing) && self.tidying.is_none()
    }

    pub(super) fn is_writing(&self) -> bool {
        matches!(self.doing, Doing::Writing(..)) || self.tidying.is_some()
    }

    /// Whether what is being written has nothing in it: no journal is gone on
    /// with from that [STO-7].
    pub(super) fn is_becoming_empty(&self) -> bool {
        matches!(&self.doing, Doing::Writing(_, attempt) if attempt.is_empty)
    }

    /// Remembers when something was begun that a silent disk would hold up.
    pub(super) fn began(&mut self, now: Now) {
        self.since = now.mono;
    }

    /// Since when an answer is waited for.
    pub(super) fn waits_since(&self) -> Option<Mono> {
        (!self.is_idle()).then_some(self.since)
    }
}

impl Run {
    /// Asks for the text of the next `cib.xml` when one is wanted.
    pub(super) fn make_base(&mut self, now: Now, out: &mut Out) {
        let is_waiting = self.timers.deadline(Timer::Retry).is_some();
        let is_wanted = self.need.is_some() || self.bases.due || self.stopping;
        let is_wanted = is_wanted && !self.is_all_in_base() && !is_waiting;
        if !is_wanted || !self.bases.is_idle() {
            return;
        }
        self.bases.due = false;
        self.timers.disarm(Timer::Base);
        self.bases.began(now);
        self.bases.jobs += 1;
        let id = JobId(self.bases.jobs);
        self.bases.doing = Doing::Making(id, self.number);
        out.push(Output::MakeBase { id, job: BaseJob { cib: self.cib.snapshot() } });
    }

    pub(super) fn base_made(&mut self, id: JobId, base: BaseText) {
        if let Doing::Making(of, number) = self.bases.doing
            && of == id
        {
            self.bases.doing = Doing::Made(base, number);
        }
    }

    pub(super) fn base_not_made(&mut self, now: Now, id: JobId, why: &str, out: &mut Out) {
        if matches!(self.bases.doing, Doing::Making(of, _) if of == id) {
            self.bases.doing = Doing::Nothing;
            self.is_behind(now, why, None, out);
        }
    }

    /// Whether `cib.xml` may be replaced: not while the journal that its note
    /// would speak of is being replaced itself.
    fn may_replace_base(&self) -> bool {
        self.lines.is_only_growing()
    }

    /// Writes the text that was made.
    pub(super) fn write_base(&mut self, now: Now, out: &mut Out) {
        if !self.may_replace_base() {
            return;
        }
        let (text, number) = match std::mem::replace(&mut self.bases.doing, Doing::Nothing) {
            // The journal would go on from it, and must not.
            Doing::Made(text, number) if text.is_empty && number < self.number => {
                self.bases.due = true;
                return self.make_base(now, out);
            }
            Doing::Made(text, number) => (text, number),
            other => {
                self.bases.doing = other;
                return;
            }
        };
        let digest = text::unhex(&text.digest);
        let mut attempt = Attempt {
            base: Base { digest, number },
            version: text.version,
            is_empty: text.is_empty && !mutant::active("STO-7/weaken"),
            xml: Print::of(&text.text),
            sig: Print::of(text.digest.as_bytes()),
            steps: Vec::new(),
        };
        let note = self.note(attempt.base);
        attempt.steps = steps(&self.bases.disk, &text, note);
        let steps = attempt.steps.clone();
        self.bases.began(now);
        let id = self.ask(BASE_LANE, steps, out);
        self.bases.doing = Doing::Writing(id, attempt);
    }

    /// The notes by which the journal that is there, whichever that is, fits the new
    /// `cib.xml` as well as the old one [STO-3].
    fn note(&self, new: Base) -> Option<Vec<u8>> {
        let ids = self.lines.ids();
        if ids.is_empty() || mutant::active("STO-3/remove") {
            return None;
        }
        let old = if mutant::active("STO-3/weaken") { &[][..] } else { &self.bases.possible };
        let bases: Vec<Base> = old.iter().copied().chain([new]).collect();
        Some(ids.into_iter().flat_map(|id| journal::encode_note(id, &bases)).collect())
    }

    /// The disk has answered.
    pub(super) fn base_done(&mut self, now: Now, outcome: &FilesOutcome, out: &mut Out) {
        let Doing::Writing(_, attempt) = std::mem::replace(&mut self.bases.doing, Doing::Nothing)
        else {
            return;
        };
        match outcome {
            Ok(_) => self.base_written(now, &attempt, out),
            Err(FilesFailed { error: FileError::Changed, .. }) => {
                self.switch_off(say::changed_behind(&self.config), out);
            }
            Err(failed) => self.base_failed(now, &attempt, *failed, out),
        }
    }

    fn base_written(&mut self, now: Now, attempt: &Attempt, out: &mut Out) {
        let number = attempt.base.number;
        let bases = &mut self.bases;
        bases.disk.xml = vec![attempt.xml];
        bases.disk.sig = vec![attempt.sig];
        bases.disk.series = next(bases.disk.series);
        bases.disk.cannot_link = false;
        bases.in_force = (!attempt.is_empty).then_some(attempt.base);
        bases.possible = vec![attempt.base];
        bases.version = attempt.version;
        bases.written = Some(number);
        self.lines.is_in_base(number);
        if self.need.is_some_and(|need| need <= number) {
            self.need = None;
        }
        self.durable_up_to(number, out);
        self.recovers(out);
        if self.number > number {
            self.timers.arm_if_idle(Timer::Base, now.mono + BEHIND);
        }
    }

    fn base_failed(&mut self, now: Now, attempt: &Attempt, failed: FilesFailed, out: &mut Out) {
        let at = failed.step as usize;
        let step = attempt.steps.get(at);
        let renames =
            |step: &FileStep| matches!(step, FileStep::Rename { to, .. } if to == names::XML);
        let bases = &mut self.bases;
        if attempt.steps.iter().position(renames).is_some_and(|rename| at >= rename) {
            // It may be the new one, and it may be that only after a power loss.
            bases.disk.xml.push(attempt.xml);
            bases.disk.sig.push(attempt.sig);
            bases.possible.push(attempt.base);
        }
        let tidy = names::TEMPORARY.map(|name| FileStep::Remove { name: name.into() });
        let is_gone = failed.error == FileError::System(ENOENT);
        match step {
            // Somebody took it away, which the reference does not mind either.
            Some(FileStep::Link { from, .. }) if is_gone && from == names::XML => {
                bases.disk.xml.clear();
                bases.due = true;
            }
            Some(FileStep::Link { from, .. }) if is_gone && from == names::SIG => {
                bases.disk.sig.clear();
                bases.due = true;
            }
            // With fs.protected_hardlinks, this is a file that an editor left to root.
            Some(FileStep::Link { from, .. }) if failed.error == FileError::System(EPERM) => {
                bases.disk.cannot_link = true;
                bases.due = true;
                let text = say::not_archived(&self.config, from);
                out.push(Output::Log { level: Level::Warning, text });
            }
            _ => {
                self.ask(BASE_LANE, tidy.to_vec(), out);
                let why = say::base_failed(&self.config, failed);
                self.is_behind(now, &why, Some(failed.error), out);
            }
        }
    }

    /// `cib.xml` does not follow; whether that is bad depends on the journal.
    fn is_behind(&mut self, now: Now, why: &str, error: Option<FileError>, out: &mut Out) {
        self.timers.arm(Timer::Retry, now.mono + RETRY);
        self.bases.due = true;
        if self.need.is_some() {
            let fault = Fault::new(why.to_string(), error);
            self.failing = Some(fault.clone());
            out.push(Output::NotDurable(fault));
        } else if self.bases.behind.as_deref() != Some(why) {
            self.bases.behind = Some(why.to_string());
            let text = say::behind(&self.config, why);
            out.push(Output::Log { level: Level::Warning, text });
        }
    }

    /// The disk has taken a whole `cib.xml`.
    fn recovers(&mut self, out: &mut Out) {
        self.failing = None;
        self.timers.disarm(Timer::Retry);
        if self.bases.behind.take().is_some() {
            let text = say::follows_again(&self.config);
            out.push(Output::Log { level: Level::Notice, text });
        }
    }
}

fn next(series: u32) -> u32 {
    let next = series.saturating_add(1);
    if next >= names::SERIES_MAX { 0 } else { next }
}

/// All steps from one `cib.xml` to the next [STO-2].
///
/// What a `SyncFolder` does not stand between may be on disk in any mixture
/// after a power loss; in none of them stands a file beside the digest of
/// another one, and in each of them there is a `cib.xml` if there was one.
fn steps(disk: &OnDisk, text: &BaseText, note: Option<Vec<u8>>) -> Vec<FileStep> {
    let archive = names::archive(disk.series);
    let archive_sig = names::signature(&archive);
    let rename = |from: &str, to: &str| FileStep::Rename { from: from.into(), to: to.into() };
    let remove = |name: &str| FileStep::Remove { name: name.into() };
    let link = |from: &str, to: &str| FileStep::Link { from: from.into(), to: to.into() };
    let create =
        |name: &str, mode, bytes: Vec<u8>| FileStep::Create { name: name.into(), mode, bytes };
    let expect = |name: &str, is: &[Print]| FileStep::Expect { name: name.into(), is: is.to_vec() };

    let has_xml = !disk.xml.is_empty() && !disk.cannot_link;
    let has_sig = has_xml && !disk.sig.is_empty();
    let mut steps = Vec::new();
    if !mutant::active("STO-9/remove") {
        steps.push(expect(names::XML, &disk.xml));
        if !mutant::active("STO-9/weaken") {
            steps.push(expect(names::SIG, &disk.sig));
        }
    }
    let last = next(disk.series).to_string().into_bytes();
    steps.push(create(names::NEW_XML, 0o600, text.text.clone()));
    steps.push(create(names::NEW_SIG, 0o600, text.digest.clone().into_bytes()));
    steps.push(create(names::NEW_LAST, 0o640, last));
    steps.extend([remove(names::OLD_XML), remove(names::OLD_SIG)]);
    if has_xml {
        steps.push(link(names::XML, names::OLD_XML));
    }
    if has_sig {
        steps.push(link(names::SIG, names::OLD_SIG));
    }
    if let Some(note) = note {
        steps.push(create(names::NEW_NOTE, 0o600, note));
        steps.push(rename(names::NEW_NOTE, names::NOTE));
    }
    steps.push(remove(&archive_sig));
    if !mutant::active("STO-2/weaken") {
        steps.push(remove(names::SIG));
    }
    steps.push(FileStep::SyncFolder);
    if has_xml {
        steps.push(rename(names::OLD_XML, &archive));
    } else {
        steps.push(remove(&archive));
    }
    steps.push(rename(names::NEW_XML, names::XML));
    steps.push(rename(names::NEW_LAST, names::LAST));
    steps.push(FileStep::SyncFolder);
    if has_sig {
        steps.push(rename(names::OLD_SIG, &archive_sig));
    }
    steps.push(rename(names::NEW_SIG, names::SIG));
    steps.push(FileStep::SyncFolder);
    if mutant::active("STO-2/remove") {
        let last = steps.len() - 1;
        let mut at = 0;
        steps.retain(|step| {
            at += 1;
            at > last || *step != FileStep::SyncFolder
        });
    }
    steps
}
