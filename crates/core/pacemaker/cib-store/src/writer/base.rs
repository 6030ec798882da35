//! Writes `cib.xml` and its digest, and archives the previous version.

use ha_xml::patchset::Version;
use sansio::edge::{FileError, FileStep, FilesFailed, FilesId, FilesOutcome, Fingerprint, Level};
use sansio::{JobId, Mono, Now, mutant};

use super::{BASE_DELAY, DiskWriter, RETRY_INTERVAL, StoreOutbox, Timer};
use crate::interface::{BASE_LANE, Fault, Output};
use crate::journal::{self, Base, Checksum};
use crate::loaded::ExpectedFiles;
use crate::text::{self, BaseJob, BaseText};
use crate::{messages, names};

const EPERM: i32 = 1;
const ENOENT: i32 = 2;

/// The state of `cib.xml`, and of the write that replaces it.
#[derive(Clone, Debug)]
pub(super) struct BaseState {
    disk: ExpectedFiles,
    /// The base for new journals. It is `None` while `cib.xml` is missing, outdated, or has an
    /// empty configuration, which its digest cannot tell from others [STO-7].
    pub(super) current: Option<Base>,
    /// The versions of `cib.xml` that a power loss could leave, including the current one.
    possible: Vec<Base>,
    /// The number of the last change that `cib.xml` contains.
    pub(super) written: Option<u64>,
    /// The CIB version of the last `cib.xml` that this store wrote, for journal headers.
    pub(super) version: Version,
    progress: Progress,
    /// A new `cib.xml` should be written as soon as possible.
    pub(super) is_due: bool,
    /// The cleanup at startup, while it is in flight. No `cib.xml` or journal is written before it
    /// completes.
    pub(super) cleanup: Option<Cleanup>,
    /// The last reason that was logged for a failure to update `cib.xml`.
    logged_failure: Option<String>,
    last_job_id: u64,
    /// When the current job or write was started.
    since: Mono,
}

/// The steps that set unusable files aside and remove leftovers.
#[derive(Clone, Debug)]
pub(super) struct Cleanup {
    pub(super) id: FilesId,
    /// The index of the last step that sets a file aside.
    pub(super) last_rename: Option<usize>,
}

/// The stages of writing `cib.xml`. The numbers are those of the last change in the new file.
#[derive(Clone, Debug)]
enum Progress {
    Idle,
    Formatting(JobId, u64),
    Formatted(BaseText, u64),
    Writing(FilesId, BaseWrite),
}

/// A write of `cib.xml` that is in flight.
#[derive(Clone, Debug)]
struct BaseWrite {
    base: Base,
    version: Version,
    is_empty: bool,
    xml: Fingerprint,
    sig: Fingerprint,
    steps: Vec<FileStep>,
}

impl BaseState {
    pub(super) fn new(
        disk: ExpectedFiles,
        digest: Option<Checksum>,
        old: Option<Base>,
        number: u64,
    ) -> Self {
        let current = digest.map(|digest| Base { digest, number });
        Self {
            disk,
            current,
            possible: old.into_iter().chain(current).collect(),
            written: current.map(|base| base.number),
            version: Version::default(),
            progress: Progress::Idle,
            is_due: false,
            cleanup: None,
            logged_failure: None,
            last_job_id: 0,
            since: Mono(0),
        }
    }

    pub(super) fn is_awaiting(&self, id: FilesId) -> bool {
        matches!(&self.progress, Progress::Writing(write_id, _) if *write_id == id)
    }

    pub(super) fn is_idle(&self) -> bool {
        matches!(self.progress, Progress::Idle) && self.cleanup.is_none()
    }

    pub(super) fn is_writing(&self) -> bool {
        matches!(self.progress, Progress::Writing(..)) || self.cleanup.is_some()
    }

    /// Whether an empty configuration is being written, which no journal may be based on [STO-7].
    pub(super) fn is_becoming_empty(&self) -> bool {
        matches!(&self.progress, Progress::Writing(_, write) if write.is_empty)
    }

    /// Starts the clock by which an unresponsive disk is detected.
    pub(super) fn mark_started(&mut self, now: Now) {
        self.since = now.mono;
    }

    /// When the operation in flight was started, if there is one.
    pub(super) fn in_flight_since(&self) -> Option<Mono> {
        (!self.is_idle()).then_some(self.since)
    }
}

impl DiskWriter {
    /// Starts the job that formats the next `cib.xml`, if one is needed.
    pub(super) fn start_format_job(&mut self, now: Now, out: &mut StoreOutbox) {
        let awaits_retry = self.timers.deadline(Timer::Retry).is_some();
        let is_needed = self.required_in_base.is_some() || self.base.is_due || self.is_stopping;
        let is_needed = is_needed && !self.is_all_in_base() && !awaits_retry;
        if !is_needed || !self.base.is_idle() {
            return;
        }
        self.base.is_due = false;
        self.timers.disarm(Timer::Base);
        self.base.mark_started(now);
        self.base.last_job_id += 1;
        let id = JobId(self.base.last_job_id);
        self.base.progress = Progress::Formatting(id, self.last_change);
        out.push(Output::MakeBase { id, job: BaseJob::new(&self.cib) });
    }

    pub(super) fn on_base_formatted(&mut self, id: JobId, base: BaseText) {
        if let Progress::Formatting(job, number) = self.base.progress
            && job == id
        {
            self.base.progress = Progress::Formatted(base, number);
        }
    }

    pub(super) fn on_format_failed(
        &mut self,
        now: Now,
        id: JobId,
        reason: &str,
        out: &mut StoreOutbox,
    ) {
        if matches!(self.base.progress, Progress::Formatting(job, _) if job == id) {
            self.base.progress = Progress::Idle;
            self.schedule_retry(now, reason, None, out);
        }
    }

    /// Whether `cib.xml` may be replaced. That is not allowed while the journal is being replaced
    /// or removed, because the base entries must name the journal that is on disk.
    fn may_replace_base(&self) -> bool {
        self.journal.is_only_appending()
    }

    /// Writes the `cib.xml` that the job has formatted.
    pub(super) fn write_base(&mut self, now: Now, out: &mut StoreOutbox) {
        if !self.may_replace_base() {
            return;
        }
        let (text, number) = match std::mem::replace(&mut self.base.progress, Progress::Idle) {
            // [STO-7] The later changes in the journal would be based on an empty configuration.
            // Format the current CIB instead.
            Progress::Formatted(text, number) if text.is_empty && number < self.last_change => {
                self.base.is_due = true;
                return self.start_format_job(now, out);
            }
            Progress::Formatted(text, number) => (text, number),
            other => {
                self.base.progress = other;
                return;
            }
        };
        let digest = text::unhex(&text.digest);
        let mut write = BaseWrite {
            base: Base { digest, number },
            version: text.version,
            is_empty: text.is_empty && !mutant::active("STO-7/weaken"),
            xml: Fingerprint::of(&text.text),
            sig: Fingerprint::of(text.digest.as_bytes()),
            steps: Vec::new(),
        };
        let base_entries = self.base_entries(write.base);
        write.steps = replacement_steps(&self.base.disk, &text, base_entries);
        let steps = write.steps.clone();
        self.base.mark_started(now);
        let id = self.submit(BASE_LANE, steps, out);
        self.base.progress = Progress::Writing(id, write);
    }

    /// [STO-3] The content of `cib.journal.base`. Every journal that may be on disk gets an entry,
    /// which lists the new `cib.xml` as well as the old ones.
    fn base_entries(&self, new: Base) -> Option<Vec<u8>> {
        let ids = self.journal.ids();
        if ids.is_empty() || mutant::active("STO-3/remove") {
            return None;
        }
        let old = if mutant::active("STO-3/weaken") { &[][..] } else { &self.base.possible };
        let bases: Vec<Base> = old.iter().copied().chain([new]).collect();
        Some(ids.into_iter().flat_map(|id| journal::encode_base_entry(id, &bases)).collect())
    }

    /// Handles the result of writing `cib.xml`.
    pub(super) fn on_base_result(
        &mut self,
        now: Now,
        outcome: &FilesOutcome,
        out: &mut StoreOutbox,
    ) {
        let Progress::Writing(_, write) =
            std::mem::replace(&mut self.base.progress, Progress::Idle)
        else {
            return;
        };
        match outcome {
            Ok(_) => self.on_base_written(now, &write, out),
            Err(FilesFailed { error: FileError::Changed, .. }) => {
                self.disable_writes(messages::modified_externally(&self.config), out);
            }
            Err(failed) => self.on_base_failed(now, &write, *failed, out),
        }
    }

    fn on_base_written(&mut self, now: Now, write: &BaseWrite, out: &mut StoreOutbox) {
        let number = write.base.number;
        let state = &mut self.base;
        state.disk.xml = vec![write.xml];
        state.disk.sig = vec![write.sig];
        state.disk.archive_number = next_archive_number(state.disk.archive_number);
        state.disk.cannot_link = false;
        state.current = (!write.is_empty).then_some(write.base);
        state.possible = vec![write.base];
        state.version = write.version;
        state.written = Some(number);
        self.journal.discard_up_to(number);
        if self.required_in_base.is_some_and(|required| required <= number) {
            self.required_in_base = None;
        }
        self.mark_durable(number, out);
        self.clear_faults(out);
        if self.last_change > number {
            self.timers.arm_if_idle(Timer::Base, now.mono + BASE_DELAY);
        }
    }

    fn on_base_failed(
        &mut self,
        now: Now,
        write: &BaseWrite,
        failed: FilesFailed,
        out: &mut StoreOutbox,
    ) {
        let failed_index = failed.step as usize;
        let step = write.steps.get(failed_index);
        let renames_xml =
            |step: &FileStep| matches!(step, FileStep::Rename { to, .. } if to == names::XML);
        let state = &mut self.base;
        if write.steps.iter().position(renames_xml).is_some_and(|rename| failed_index >= rename) {
            // The rename may have happened, and it may become visible only after a power loss.
            state.disk.xml.push(write.xml);
            state.disk.sig.push(write.sig);
            state.possible.push(write.base);
        }
        let remove_temporaries =
            names::TEMPORARY.map(|name| FileStep::Remove { name: name.into() });
        let is_missing = failed.error == FileError::System(ENOENT);
        match step {
            // The file was removed. Pacemaker tolerates that too, so retry without archiving it.
            Some(FileStep::Link { from, .. }) if is_missing && from == names::XML => {
                state.disk.xml.clear();
                state.is_due = true;
            }
            Some(FileStep::Link { from, .. }) if is_missing && from == names::SIG => {
                state.disk.sig.clear();
                state.is_due = true;
            }
            // With `fs.protected_hardlinks`, linking fails for a file that belongs to another user,
            // such as one that root has edited. Retry without archiving it.
            Some(FileStep::Link { from, .. }) if failed.error == FileError::System(EPERM) => {
                state.disk.cannot_link = true;
                state.is_due = true;
                let text = messages::not_archived(&self.config, from);
                out.push(Output::Log { level: Level::Warning, text });
            }
            _ => {
                self.submit(BASE_LANE, remove_temporaries.to_vec(), out);
                let reason = messages::base_failed(&self.config, failed);
                self.schedule_retry(now, &reason, Some(failed.error), out);
            }
        }
    }

    /// Schedules a retry after a failure to update `cib.xml`. This is only a warning as long as the
    /// journal keeps the changes durable.
    fn schedule_retry(
        &mut self,
        now: Now,
        reason: &str,
        error: Option<FileError>,
        out: &mut StoreOutbox,
    ) {
        self.timers.arm(Timer::Retry, now.mono + RETRY_INTERVAL);
        self.base.is_due = true;
        if self.required_in_base.is_some() {
            let fault = Fault::new(reason.to_string(), error);
            self.fault = Some(fault.clone());
            out.push(Output::NotDurable(fault));
        } else if self.base.logged_failure.as_deref() != Some(reason) {
            self.base.logged_failure = Some(reason.to_string());
            let text = messages::base_outdated(&self.config, reason);
            out.push(Output::Log { level: Level::Warning, text });
        }
    }

    /// Clears all faults, because a complete `cib.xml` has been written.
    fn clear_faults(&mut self, out: &mut StoreOutbox) {
        self.fault = None;
        self.timers.disarm(Timer::Retry);
        if self.base.logged_failure.take().is_some() {
            let text = messages::base_up_to_date(&self.config);
            out.push(Output::Log { level: Level::Notice, text });
        }
    }
}

fn next_archive_number(archive_number: u32) -> u32 {
    let next = archive_number.saturating_add(1);
    if next >= names::MAX_ARCHIVES { 0 } else { next }
}

/// [STO-2] The steps that replace `cib.xml`.
///
/// After a power loss, any subset of the directory changes since the last directory sync may be on
/// disk. In each such state, no file has the digest of another version, and `cib.xml` exists if it
/// existed before.
fn replacement_steps(
    disk: &ExpectedFiles,
    text: &BaseText,
    base_entries: Option<Vec<u8>>,
) -> Vec<FileStep> {
    let archive = names::archive(disk.archive_number);
    let archive_sig = names::signature(&archive);
    let rename = |from: &str, to: &str| FileStep::Rename { from: from.into(), to: to.into() };
    let remove = |name: &str| FileStep::Remove { name: name.into() };
    let link = |from: &str, to: &str| FileStep::Link { from: from.into(), to: to.into() };
    let create =
        |name: &str, mode, bytes: Vec<u8>| FileStep::Create { name: name.into(), mode, bytes };
    let expect = |name: &str, any_of| FileStep::Expect { name: name.into(), any_of };

    let has_xml = !disk.xml.is_empty() && !disk.cannot_link;
    let has_sig = has_xml && !disk.sig.is_empty();
    let mut steps = Vec::new();
    // [STO-9] Do not overwrite files that another process has modified.
    if !mutant::active("STO-9/remove") {
        steps.push(expect(names::XML, disk.xml.clone()));
        if !mutant::active("STO-9/weaken") {
            steps.push(expect(names::SIG, disk.sig.clone()));
        }
    }
    // Create the new files, and link the old ones for the archive, under temporary names.
    let last = next_archive_number(disk.archive_number).to_string().into_bytes();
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
    if let Some(base_entries) = base_entries {
        steps.push(create(names::NEW_JOURNAL_BASE, 0o600, base_entries));
        steps.push(rename(names::NEW_JOURNAL_BASE, names::JOURNAL_BASE));
    }
    // Remove the old digests first. A file without a digest is accepted at startup.
    steps.push(remove(&archive_sig));
    if !mutant::active("STO-2/weaken") {
        steps.push(remove(names::SIG));
    }
    steps.push(FileStep::SyncDirectory);
    // Replace the files.
    if has_xml {
        steps.push(rename(names::OLD_XML, &archive));
    } else {
        steps.push(remove(&archive));
    }
    steps.push(rename(names::NEW_XML, names::XML));
    steps.push(rename(names::NEW_LAST, names::LAST));
    steps.push(FileStep::SyncDirectory);
    // Add the new digests last.
    if has_sig {
        steps.push(rename(names::OLD_SIG, &archive_sig));
    }
    steps.push(rename(names::NEW_SIG, names::SIG));
    steps.push(FileStep::SyncDirectory);
    if mutant::active("STO-2/remove") {
        let final_sync = steps.pop();
        steps.retain(|step| *step != FileStep::SyncDirectory);
        steps.extend(final_sync);
    }
    steps
}
