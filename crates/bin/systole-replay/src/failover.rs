//! What happened in the last failover.

use std::path::{Path, PathBuf};

use inspect::failover::Stamp;

use crate::Verdict;
use crate::print::{Out, merged};

/// Where this node's daemons write by themselves.
const OWN: &[&str] = &[
    "/var/log/pacemaker/pacemaker.log",
    "/var/log/corosync/corosync.log",
    "/var/log/cluster/corosync.log",
];
/// The logs that a folder is searched for, and how deep.
const NAMES: &[&str] = &["pacemaker.log", "corosync.log"];
const DEPTH: u32 = 8;

/// How long before the cause recordings are shown: a lost token is told late.
const BEFORE_MS: u64 = 5_000;

/// Prints the last story that the logs tell, with the recordings of its time.
pub(crate) fn run(paths: &[PathBuf], records: &[PathBuf]) -> Result<Verdict, String> {
    let logs = logs(paths)?;
    let mut said = Vec::new();
    for log in &logs {
        let text = std::fs::read(log).map_err(|why| format!("{}: {why}", log.display()))?;
        said.extend(inspect::failover::read(&String::from_utf8_lossy(&text)));
    }
    let mut out = Out::new();
    let Some(story) = inspect::failover::last(said) else {
        out.line(
            "The logs show no failover: no node was lost or shut down, and no monitor failed.",
        );
        return Ok(out.end(Verdict::Same));
    };
    story.to_string().lines().for_each(|line| out.line(line));
    let end = story.steps.last().map_or(0, |step| step.after_ms);
    let window = story.began.0.saturating_sub(BEFORE_MS)..=story.began.0 + end;
    let (lines, verdict) = merged(records);
    let is_of_then =
        |line: &&String| Stamp::take(line).is_some_and(|(at, _)| window.contains(&at.0));
    lines.iter().filter(is_of_then).for_each(|line| out.line(line));
    Ok(out.end(verdict))
}

/// The files that were named, and those in the folders that were.
fn logs(paths: &[PathBuf]) -> Result<Vec<PathBuf>, String> {
    let mut found = Vec::new();
    if paths.is_empty() {
        found.extend(OWN.iter().map(PathBuf::from).filter(|path| path.is_file()));
    }
    for path in paths {
        match path.is_dir() {
            true => search(path, DEPTH, &mut found),
            false => found.push(path.clone()),
        }
    }
    match found.is_empty() {
        true => Err("found no pacemaker.log or corosync.log; specify the log files to read".into()),
        false => Ok(found),
    }
}

fn search(folder: &Path, depth: u32, found: &mut Vec<PathBuf>) {
    let entries = std::fs::read_dir(folder).into_iter().flatten().filter_map(Result::ok);
    for entry in entries {
        let Ok(kind) = entry.file_type() else { continue };
        let is_log = entry.file_name().to_str().is_some_and(|name| NAMES.contains(&name));
        if kind.is_dir() && depth > 0 {
            search(&entry.path(), depth - 1, found);
        } else if kind.is_file() && is_log {
            found.push(entry.path());
        }
    }
}
