//! Replays a recording: runs a core on the recorded inputs and times, without any I/O.
//!
//! Segments are played in order. The core is built from the header's setup at the start of a
//! process, or else from a snapshot. If neither is available, or inputs are missing, the replay
//! reports a gap and resumes at the next segment that can provide a core.
//!
//! After each record, the digest of the outputs is compared with the recorded one, and at each
//! snapshot the core's state is compared. The wording of log lines is not compared. The core's
//! queries to the machine are answered from the recording; see [`crate::tape`].

#[cfg(test)]
mod corpus;
mod read;
mod show;
#[cfg(test)]
mod tests;

use std::error::Error;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;

use sansio::edge::Daemon;
use sansio::{Elided, Mono, Now, Wall};

use crate::format::{self, Answer, CONTINUED, Header, Kind, PANICKED, Time};
use crate::tape::{self, Mismatch};
use crate::{Digest, INPUT_LIMIT_DEFAULT, INPUT_LIMIT_VARIABLE};

pub use read::{ReadError, Segment, read, segments};
pub use show::{describe, format_time};

/// The counts and findings of a replay.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// Inputs that a core handled.
    pub inputs: u64,
    /// Valid inputs that were not replayed, because of an earlier difference or gap.
    pub skipped: u64,
    /// Deadlines that a core handled.
    pub deadlines: u64,
    /// Outputs that a core produced.
    pub outputs: u64,
    /// Records whose outputs were compared and found equal.
    pub verified: u64,
    /// Snapshots that matched the state of the replayed core.
    pub snapshots_verified: u64,
    /// Inputs in which the core received placeholders instead of values that may be secret.
    pub redacted: u64,
    /// Where the core behaved differently from the recording.
    pub differences: Vec<String>,
    /// The parts that could not be replayed, each with the reason.
    pub gaps: Vec<String>,
}

impl Report {
    /// Whether everything that could be replayed matched the recording.
    pub fn is_same(&self) -> bool {
        self.differences.is_empty()
    }
}

/// The progress of a replay, for the caller to print.
#[derive(Debug)]
pub enum Step<'a, O> {
    /// An entry is about to be played.
    Record(&'a Kind),
    /// The core produced an output.
    Output(&'a O),
    /// A difference or a gap was found.
    Note(&'a str),
}

/// Replays the segments at `paths` (see [`segments`]).
///
/// At the start of a process, `build` builds the core from the time and the setup in the header.
pub fn replay<D: Daemon>(
    paths: &[PathBuf],
    build: impl Fn(Now, &[u8]) -> Result<D, Box<dyn Error>>,
    mut on_step: impl FnMut(Step<'_, D::Output>),
) -> Report {
    let mut player = Player {
        core: None,
        pending: PendingOutputs::None,
        expected_segment: None,
        digests_omit_log_text: false,
        first_redacted: None,
        report: Report::default(),
    };
    for path in paths {
        match read(path) {
            Ok(segment) => player.play(&segment, &build, &mut on_step),
            Err(error) => player.report_gap(&format!("{}: {error}", path.display()), &mut on_step),
        }
    }
    tape::stop();
    player.report
}

struct Player<D: Daemon> {
    core: Option<D>,
    pending: PendingOutputs,
    /// The segment that may continue with the current core, if the last one ended cleanly.
    expected_segment: Option<SegmentId>,
    /// [`Header::digests_omit_log_text`] of the current segment.
    digests_omit_log_text: bool,
    /// The first record in which this core received a placeholder.
    first_redacted: Option<u64>,
    report: Report,
}

/// Identifies a segment by its process and its number.
#[derive(Clone, Copy, PartialEq, Eq)]
struct SegmentId {
    pid: u32,
    started_wall: u64,
    number: u64,
}

/// The outputs of the last record, until they are compared.
enum PendingOutputs {
    None,
    Outputs { number: u64, digest: Digest, mismatch: Option<Mismatch> },
}

impl<D: Daemon> Player<D> {
    fn play(
        &mut self,
        segment: &Segment,
        build: &impl Fn(Now, &[u8]) -> Result<D, Box<dyn Error>>,
        on_step: &mut impl FnMut(Step<'_, D::Output>),
    ) {
        let name = segment.path.display().to_string();
        let header = &segment.header;
        self.digests_omit_log_text = header.digests_omit_log_text;
        tape::play(answers(segment.entries.first()));
        self.enter_segment(&name, header, build, on_step);
        let next = header.segment.saturating_add(1);
        let next = SegmentId { pid: header.pid, started_wall: header.started_wall, number: next };
        for (index, entry) in segment.entries.iter().enumerate() {
            on_step(Step::Record(entry));
            tape::play(answers(segment.entries.get(index + 1)));
            self.entry(entry, &name, on_step);
            let continues = matches!(entry, Kind::End(end) if end.why == CONTINUED);
            self.expected_segment = continues.then_some(next);
        }
        if let Some(damage) = &segment.damage {
            self.abandon_core(
                &format!("{name}: {damage}; the rest of the segment cannot be replayed"),
                on_step,
            );
        }
    }

    /// Keeps the core if this segment directly follows the previous one. Otherwise builds a new
    /// core, or leaves that to the segment's snapshot.
    fn enter_segment(
        &mut self,
        name: &str,
        header: &Header,
        build: &impl Fn(Now, &[u8]) -> Result<D, Box<dyn Error>>,
        on_step: &mut impl FnMut(Step<'_, D::Output>),
    ) {
        let this = SegmentId {
            pid: header.pid,
            started_wall: header.started_wall,
            number: header.segment,
        };
        let follows = self.expected_segment.take() == Some(this) && !header.after_loss;
        if follows && self.core.is_some() {
            return;
        }
        self.core = None;
        self.pending = PendingOutputs::None;
        self.first_redacted = None;
        if header.segment > 0 {
            if !header.has_snapshot {
                let reason = match (header.after_loss, header.snapshot_missing.as_str()) {
                    (true, _) => "it follows lost records and has no snapshot".to_string(),
                    (false, "") => {
                        "it does not begin at the daemon's start and has no snapshot".to_string()
                    }
                    (false, why) => format!("its snapshot is missing: {why}"),
                };
                self.report_gap(&format!("{name} cannot be replayed: {reason}"), on_step);
            }
            return;
        }
        let now = now(header.at);
        match build(now, &header.setup) {
            Ok(core) => {
                self.core = Some(core);
                self.drain_outputs(0, on_step);
            }
            Err(error) => {
                self.report_gap(
                    &format!("{name}: cannot create the core from the recorded setup: {error}"),
                    on_step,
                );
            }
        }
    }

    fn entry(&mut self, entry: &Kind, name: &str, on_step: &mut impl FnMut(Step<'_, D::Output>)) {
        match entry {
            Kind::Header(_) => self.abandon_core(&format!("{name} has a second header"), on_step),
            Kind::Snapshot(snapshot) => self.snapshot(&snapshot.state, name, on_step),
            Kind::Input(input) => {
                self.expect_no_outputs(on_step);
                self.input(input, on_step);
            }
            Kind::Deadline(deadline) => {
                self.expect_no_outputs(on_step);
                self.deadline(deadline, on_step);
            }
            Kind::Outputs(outputs) => self.outputs(outputs, on_step),
            Kind::Dropped(dropped) => {
                self.report_gap(
                    &format!("{} records before this segment were lost", dropped.count),
                    on_step,
                );
            }
            // The daemon did not get to record the outputs of its last input.
            Kind::End(end) if end.why == PANICKED => self.pending = PendingOutputs::None,
            Kind::End(_) => self.expect_no_outputs(on_step),
        }
    }

    /// Compares a snapshot with the core's state, or builds the core from it if there is none.
    fn snapshot(
        &mut self,
        state: &[u8],
        name: &str,
        on_step: &mut impl FnMut(Step<'_, D::Output>),
    ) {
        let Some(core) = &self.core else {
            match D::resume(state) {
                Ok(core) => self.core = Some(core),
                Err(error) => {
                    self.report_gap(
                        &format!("{name}: its snapshot cannot be read: {error}"),
                        on_step,
                    );
                }
            }
            return;
        };
        if core.snapshot().as_deref() == Some(state) {
            self.report.snapshots_verified += 1;
        } else {
            self.report_difference(
                &format!("{name}: the core's state differs from the recorded snapshot"),
                on_step,
            );
        }
    }

    fn input(&mut self, input: &format::Input, on_step: &mut impl FnMut(Step<'_, D::Output>)) {
        let elided = input.elided.map(|e| Elided { len: e.len, hash: e.hash });
        let Some(core) = &mut self.core else {
            self.report.skipped += u64::from(D::restore(&input.kind, &input.body, elided).is_ok());
            return;
        };
        let restored = match D::restore(&input.kind, &input.body, elided) {
            Ok(restored) => restored,
            Err(error) => {
                let (number, kind, hint) = (input.number, &input.kind, size_hint(elided));
                let text = format!("record {number} ({kind}) cannot be replayed: {error}{hint}");
                return self.abandon_core(&text, on_step);
            }
        };
        if input.redacted {
            self.report.redacted += 1;
            self.first_redacted.get_or_insert(input.number);
        }
        let handled = catch_unwind(AssertUnwindSafe(|| core.handle(now(input.at), restored)));
        self.report.inputs += 1;
        self.finish_record(handled.is_ok(), input.number, on_step);
    }

    fn deadline(
        &mut self,
        deadline: &format::Deadline,
        on_step: &mut impl FnMut(Step<'_, D::Output>),
    ) {
        let Some(core) = &mut self.core else { return };
        let (number, due) = (deadline.number, core.poll_timeout());
        if due != Some(Mono(deadline.due)) {
            let replayed = due.map_or("none".to_string(), |due| due.to_string());
            let text = format!(
                "record {number}: the recorded deadline is {}, but the replayed deadline is \
                 {replayed}",
                Mono(deadline.due)
            );
            return self.report_difference(&text, on_step);
        }
        let handled = catch_unwind(AssertUnwindSafe(|| core.handle_timeout(now(deadline.at))));
        self.report.deadlines += 1;
        self.finish_record(handled.is_ok(), number, on_step);
    }

    /// Completes record `number`. `handled` is false if the core panicked.
    fn finish_record(
        &mut self,
        handled: bool,
        number: u64,
        on_step: &mut impl FnMut(Step<'_, D::Output>),
    ) {
        if handled {
            return self.drain_outputs(number, on_step);
        }
        match tape::stop() {
            Some(mismatch) => {
                self.report_difference(&format!("record {number}: {mismatch}"), on_step);
            }
            None => self.abandon_core(&format!("record {number}: the core panicked"), on_step),
        }
    }

    /// Drains the core and keeps the digest for comparison.
    fn drain_outputs(&mut self, number: u64, on_step: &mut impl FnMut(Step<'_, D::Output>)) {
        let Some(core) = &mut self.core else { return };
        let mut digest = Digest::default();
        while let Some(output) = core.poll_output() {
            digest.add_from(core, &output);
            on_step(Step::Output(&output));
        }
        self.report.outputs += digest.count;
        // Keep a mismatch until the next entry, and report it only if the recording continues. A
        // daemon that was killed did not write the answers of its last input.
        self.pending = PendingOutputs::Outputs { number, digest, mismatch: tape::stop() };
    }

    fn outputs(
        &mut self,
        outputs: &format::Outputs,
        on_step: &mut impl FnMut(Step<'_, D::Output>),
    ) {
        let PendingOutputs::Outputs { number, digest, mismatch } =
            std::mem::replace(&mut self.pending, PendingOutputs::None)
        else {
            return;
        };
        if let Some(mismatch) = mismatch {
            return self.report_difference(&format!("record {number}: {mismatch}"), on_step);
        }
        if (digest.count, digest.hash) == (outputs.count, outputs.digest) {
            self.report.verified += 1;
            return;
        }
        let (recorded, count) = (outputs.count, digest.count);
        // A digest that includes log texts cannot be reproduced with other wording. Only the number
        // of such a record's outputs is checked, and it does not count as verified.
        if recorded == count && digest.has_log_text && !self.digests_omit_log_text {
            return;
        }
        let text = if recorded == count {
            format!(
                "record {number}: the content of the {count} outputs differs from the recording"
            )
        } else {
            format!("record {number}: {count} outputs, but the recording has {recorded}")
        };
        self.report_difference(&text, on_step);
    }

    /// Checks that the last record had no outputs, unless they have been compared already. The
    /// recorder omits an empty `Outputs` entry.
    fn expect_no_outputs(&mut self, on_step: &mut impl FnMut(Step<'_, D::Output>)) {
        let none = format::Outputs { digest: Digest::default().hash, ..format::Outputs::default() };
        self.outputs(&none, on_step);
    }

    /// Reports a difference and drops the core, whose state no longer matches the recording.
    fn report_difference(&mut self, text: &str, on_step: &mut impl FnMut(Step<'_, D::Output>)) {
        let text = match self.first_redacted {
            Some(number) => format!(
                "{text}; this may be caused by the placeholders for secrets, first in record \
                 {number}"
            ),
            None => text.to_string(),
        };
        on_step(Step::Note(&text));
        self.report.differences.push(text);
        self.core = None;
        self.pending = PendingOutputs::None;
    }

    fn abandon_core(&mut self, text: &str, on_step: &mut impl FnMut(Step<'_, D::Output>)) {
        self.core = None;
        self.pending = PendingOutputs::None;
        self.report_gap(text, on_step);
    }

    fn report_gap(&mut self, text: &str, on_step: &mut impl FnMut(Step<'_, D::Output>)) {
        on_step(Step::Note(text));
        self.report.gaps.push(text.to_string());
    }
}

/// The machine's answers during a record. They are stored in the entry that follows it.
fn answers(following: Option<&Kind>) -> &[Answer] {
    match following {
        Some(Kind::Outputs(outputs)) => &outputs.answers,
        _ => &[],
    }
}

/// Names the setting that would have kept an input that was left out for its size.
fn size_hint(elided: Option<Elided>) -> String {
    match elided {
        Some(Elided { len, .. }) if len > INPUT_LIMIT_DEFAULT as u64 => {
            format!(" ({len} bytes; see {INPUT_LIMIT_VARIABLE} in systole-replay(8))")
        }
        _ => String::new(),
    }
}

fn now(at: Option<Time>) -> Now {
    let at = at.unwrap_or_default();
    Now { mono: Mono(at.mono), wall: Wall(at.wall), utc_offset_s: at.utc_offset_s }
}
