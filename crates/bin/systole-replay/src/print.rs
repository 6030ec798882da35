//! The commands `print` and `timeline`.

use std::io::{self, BufWriter, Write};
use std::path::PathBuf;

use recorder::format::{Header, Kind, Time};
use recorder::replay::{Segment, describe, format_time, read, segments};

use crate::Verdict;

/// Prints every record of every segment.
pub(crate) fn print(paths: &[PathBuf]) -> Verdict {
    let mut out = Printer::new();
    let verdict = for_each_segment(paths, |segment| {
        out.line(&format!("== {}", segment.path.display()));
        out.line(&format!("== {}", describe_header(&segment.header)));
        for entry in &segment.entries {
            out.line(&format!("{} {}", format_time(entry), describe(entry)));
        }
    });
    out.end(verdict)
}

fn describe_header(header: &Header) -> String {
    let Header { daemon, version, host, node, pid, segment, .. } = header;
    let start = match (segment, header.has_snapshot, header.after_loss) {
        (0, ..) => "from process start",
        (_, true, false) => "from a snapshot",
        (_, true, true) => "from a snapshot, after lost records",
        (_, false, true) => "after lost records, without a snapshot",
        (_, false, false) => "continued without a snapshot",
    };
    format!("{daemon} {version} on {host} (node {node}, pid {pid}), segment {segment}, {start}")
}

/// Prints the records of all recordings in the order of their wall clocks.
pub(crate) fn timeline(paths: &[PathBuf]) -> Verdict {
    let (lines, verdict) = timeline_lines(paths);
    let mut out = Printer::new();
    lines.iter().for_each(|text| out.line(text));
    out.end(verdict)
}

/// One line for each record of all recordings, sorted by wall-clock time. The records of a segment
/// keep their order even if its clock was set back.
pub(crate) fn timeline_lines(paths: &[PathBuf]) -> (Vec<String>, Verdict) {
    let mut lines: Vec<(i64, String)> = Vec::new();
    let verdict = for_each_segment(paths, |segment| {
        let Header { daemon, node, .. } = &segment.header;
        let mut latest = segment.header.at.unwrap_or_default().wall;
        for entry in &segment.entries {
            latest = latest.max(wall(entry).unwrap_or(latest));
            let text = format!("{} n{node} {daemon} {}", format_time(entry), describe(entry));
            lines.push((latest, text));
        }
    });
    lines.sort_by_key(|(wall, _)| *wall);
    (lines.into_iter().map(|(_, text)| text).collect(), verdict)
}

fn wall(entry: &Kind) -> Option<i64> {
    let at: Option<Time> = match entry {
        Kind::Input(input) => input.at,
        Kind::Deadline(deadline) => deadline.at,
        Kind::Header(_)
        | Kind::Snapshot(_)
        | Kind::Outputs(_)
        | Kind::Dropped(_)
        | Kind::End(_) => None,
    };
    at.map(|at| at.wall)
}

/// Calls `visit` for each readable segment. Errors go to stderr and do not stop the iteration.
fn for_each_segment(paths: &[PathBuf], mut visit: impl FnMut(&Segment)) -> Verdict {
    let mut verdict = Verdict::Same;
    let mut report_error = |path: &PathBuf, why: &dyn std::fmt::Display| {
        eprintln!("systole-replay: {}: {why}", path.display());
        verdict = Verdict::Incomplete;
    };
    for path in paths {
        let files = match segments(path) {
            Ok(files) if files.is_empty() => {
                report_error(path, &"the directory contains no recording");
                continue;
            }
            Ok(files) => files,
            Err(error) => {
                report_error(path, &error);
                continue;
            }
        };
        for file in files {
            match read(&file) {
                Ok(segment) => {
                    visit(&segment);
                    if let Some(damage) = &segment.damage {
                        report_error(&file, damage);
                    }
                }
                Err(why) => report_error(&file, &why),
            }
        }
    }
    verdict
}

/// Buffered stdout. It discards all further output after an error, such as a closed pipe.
pub(crate) struct Printer {
    writer: BufWriter<io::StdoutLock<'static>>,
    closed: bool,
}

impl Printer {
    pub(crate) fn new() -> Self {
        Self { writer: BufWriter::new(io::stdout().lock()), closed: false }
    }

    pub(crate) fn line(&mut self, text: &str) {
        self.closed = self.closed || writeln!(self.writer, "{text}").is_err();
    }

    pub(crate) fn end(mut self, verdict: Verdict) -> Verdict {
        let _ = self.writer.flush();
        verdict
    }
}
