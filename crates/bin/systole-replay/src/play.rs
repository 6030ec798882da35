//! Replays a recording on one core, and prints the progress and a summary.

use std::error::Error;
use std::path::PathBuf;

use recorder::replay::{Report, Step, describe, format_time, replay};
use sansio::edge::{Daemon, Output};
use sansio::{Job, Now};

use crate::Verdict;
use crate::print::Printer;

/// The segments to replay, and how much to print.
pub(crate) struct Replay {
    pub(crate) files: Vec<PathBuf>,
    pub(crate) quiet: bool,
}

impl Replay {
    /// Replays the segments on the core that `build` builds from the recorded setup.
    pub(crate) fn play<D: Daemon, E: Into<Box<dyn Error>>>(
        &self,
        build: fn(Now, &[u8]) -> Result<D, E>,
    ) -> Verdict {
        let mut out = Printer::new();
        // A panic of the core is a result of the replay, so print it without a backtrace.
        std::panic::set_hook(Box::new(|panic| eprintln!("systole-replay: {panic}")));
        let build = |now, setup: &[u8]| build(now, setup).map_err(Into::into);
        let report = replay(&self.files, build, |step| match step {
            Step::Note(text) => out.line(&format!("!! {text}")),
            _ if self.quiet => {}
            Step::Record(entry) => out.line(&format!("{} {}", format_time(entry), describe(entry))),
            // A job holds a snapshot, which can be a whole CIB.
            Step::Output(Output::Job { id, job }) => {
                out.line(&format!("    -> Job {{ id: {id:?}, kind: {:?} }}", job.kind()));
            }
            Step::Output(output) => out.line(&format!("    -> {output:?}")),
        });
        if report.redacted > 0 {
            out.line(&format!(
                "!! {} inputs have placeholders for parameter values, which may be secret; these \
                 values were not replayed or compared",
                report.redacted
            ));
        }
        if report.skipped > 0 && !report.is_same() {
            out.line(&format!("!! {} further inputs were read but not replayed", report.skipped));
        }
        out.line(&summary(&report));
        let verdict = match (report.is_same(), report.gaps.is_empty()) {
            (false, _) => Verdict::Different,
            (true, false) => Verdict::Incomplete,
            (true, true) => Verdict::Same,
        };
        out.end(verdict)
    }
}

fn summary(report: &Report) -> String {
    let Report { inputs, deadlines, outputs, verified, snapshots_verified, .. } = report;
    format!(
        "{inputs} inputs, {deadlines} deadlines, {outputs} outputs; {verified} records and \
         {snapshots_verified} snapshots compared; {} differences, {} gaps",
        report.differences.len(),
        report.gaps.len()
    )
}
