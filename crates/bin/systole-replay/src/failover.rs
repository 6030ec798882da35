//! The command `failover`: reconstructs the last failover from the logs.

use std::path::{Path, PathBuf};

use inspect::failover::LogTime;

use crate::Verdict;
use crate::error::Error;
use crate::print::{Printer, timeline_lines};

/// The log files that this node's daemons write by default.
const DEFAULT_LOGS: &[&str] = &[
    "/var/log/pacemaker/pacemaker.log",
    "/var/log/corosync/corosync.log",
    "/var/log/cluster/corosync.log",
];
/// The names of the log files that are searched for in a directory, and the depth of that search.
const LOG_NAMES: &[&str] = &["pacemaker.log", "corosync.log"];
const MAX_DEPTH: u32 = 8;

/// How long before the failover's first log line the records start. A lost token is logged only
/// some time after the fault.
const LEAD_TIME_MS: u64 = 5_000;

/// Prints the last failover in the logs, followed by the records of that period.
pub(crate) fn run(paths: &[PathBuf], records: &[PathBuf]) -> Result<Verdict, Error> {
    let logs = logs(paths)?;
    let mut log_lines = Vec::new();
    for log in &logs {
        let text = std::fs::read(log).map_err(|error| Error::Read { path: log.clone(), error })?;
        log_lines.extend(inspect::failover::parse_log(&String::from_utf8_lossy(&text)));
    }
    let mut out = Printer::new();
    let Some(failover) = inspect::failover::last_failover(log_lines) else {
        out.line(
            "The logs show no failover: no node was lost or shut down, and no monitor failed.",
        );
        return Ok(out.end(Verdict::Same));
    };
    failover.to_string().lines().for_each(|line| out.line(line));
    let end = failover.steps.last().map_or(0, |step| step.elapsed_ms);
    let window = failover.began.0.saturating_sub(LEAD_TIME_MS)..=failover.began.0 + end;
    let (lines, verdict) = timeline_lines(records);
    let is_in_window =
        |line: &&String| LogTime::parse_prefix(line).is_some_and(|(at, _)| window.contains(&at.0));
    lines.iter().filter(is_in_window).for_each(|line| out.line(line));
    Ok(out.end(verdict))
}

/// The given files and the logs in the given directories, or this node's logs if no path is given.
fn logs(paths: &[PathBuf]) -> Result<Vec<PathBuf>, Error> {
    let mut found = Vec::new();
    if paths.is_empty() {
        found.extend(DEFAULT_LOGS.iter().map(PathBuf::from).filter(|path| path.is_file()));
    }
    for path in paths {
        match path.is_dir() {
            true => search(path, MAX_DEPTH, &mut found),
            false => found.push(path.clone()),
        }
    }
    match found.is_empty() {
        true => Err(Error::NoLogs),
        false => Ok(found),
    }
}

fn search(directory: &Path, depth: u32, found: &mut Vec<PathBuf>) {
    let entries = std::fs::read_dir(directory).into_iter().flatten().filter_map(Result::ok);
    for entry in entries {
        let Ok(kind) = entry.file_type() else { continue };
        let is_log = entry.file_name().to_str().is_some_and(|name| LOG_NAMES.contains(&name));
        if kind.is_dir() && depth > 0 {
            search(&entry.path(), depth - 1, found);
        } else if kind.is_file() && is_log {
            found.push(entry.path());
        }
    }
}
