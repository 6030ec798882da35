//! Driving a core with its recording.

use std::fmt::Display;
use std::path::{Path, PathBuf};

use host::replay::{Report, Step, describe, read, replay, segments, show_time};
use sansio::edge::{Daemon, Output};
use sansio::{Job, Now};

use crate::Verdict;
use crate::cores::CORES;
use crate::print::Out;

/// Replays the recording in `path`. Without a `core`, the recording names its daemon.
pub(crate) fn run(
    core: Option<String>,
    from: Option<u64>,
    quiet: bool,
    path: &Path,
) -> Result<Verdict, String> {
    let files = segments(path).map_err(|error| format!("{}: {error}", path.display()))?;
    let first = from.map(|number| format!("segment-{number:08}.flr"));
    let name = |file: &PathBuf| file.file_name().map(|name| name.to_string_lossy().into_owned());
    let files: Vec<PathBuf> = match &first {
        Some(first) => files.into_iter().skip_while(|f| name(f).as_ref() != Some(first)).collect(),
        None => files,
    };
    if files.is_empty() {
        return Err(format!("{} has no such segment", path.display()));
    }
    let recorded = || files.iter().find_map(|file| Some(read(file).ok()?.header.daemon));
    let Some(core) = core.or_else(recorded) else {
        // No segment is readable, and printing reports the reason for each.
        return Ok(crate::print::print(&files));
    };
    let Some((_, play)) = CORES.iter().find(|(name, _)| *name == core) else {
        let names = CORES.map(|(name, _)| name).join(", ");
        return Err(format!("unknown core \"{core}\": use one of {names}"));
    };
    Ok(play(&Replay { files, quiet }))
}

/// The segments to replay, and how much to print.
pub(crate) struct Replay {
    files: Vec<PathBuf>,
    quiet: bool,
}

impl Replay {
    /// Replays the segments on the core that `make` builds from the recorded setup.
    pub(crate) fn play<D: Daemon, E: Display>(
        &self,
        make: fn(Now, &[u8]) -> Result<D, E>,
    ) -> Verdict {
        let mut out = Out::new();
        // A core that panics is part of what is shown; its backtrace is not.
        std::panic::set_hook(Box::new(|panic| eprintln!("systole-replay: {panic}")));
        let make = |now, setup: &[u8]| make(now, setup).map_err(|why| why.to_string());
        let report = replay(&self.files, make, |step| match step {
            Step::Note(text) => out.line(&format!("!! {text}")),
            _ if self.quiet => {}
            Step::Record(entry) => out.line(&format!("{} {}", show_time(entry), describe(entry))),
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
        out.line(&summary(&report));
        let verdict = match (report.is_same(), report.missing.is_empty()) {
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
        report.missing.len()
    )
}
