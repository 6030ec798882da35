//! The recorded results: one file for each part, and one line for each run.

use std::fmt;
use std::fs::{self, File};
use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};

use crate::run::Failure;

pub(super) const DIRECTORY: &str = "tests/qualification";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct RunRecord {
    pub(super) part: String,
    pub(super) passed: bool,
    pub(super) commit: String,
    pub(super) fingerprint: u64,
    /// The end of the run, in ISO 8601 and UTC.
    pub(super) date: String,
    pub(super) seconds: u64,
    pub(super) command_line: String,
    pub(super) machine: String,
    /// The CPU time, executions and coverage of a fuzz target.
    pub(super) measurements: Option<String>,
}

/// The runs of a part, the oldest first, in whichever order a merge has left their lines.
pub(super) fn read(root: &Path, part: &str) -> Result<Vec<RunRecord>, Failure> {
    let path = path(root, part);
    let text = match fs::read_to_string(&path) {
        Ok(text) => text,
        Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
        Err(error) => return Err(Failure(format!("{}: {error}", path.display()))),
    };
    let mut records = Vec::new();
    for (index, line) in text.lines().enumerate() {
        let malformed = || Failure(format!("{}:{}: malformed result", path.display(), index + 1));
        records.push(parse(line).filter(|record| record.part == part).ok_or_else(malformed)?);
    }
    records.sort_by_key(|record| record.date.clone());
    Ok(records)
}

pub(super) fn append(root: &Path, record: &RunRecord) -> Result<(), Failure> {
    fs::create_dir_all(root.join(DIRECTORY))?;
    let mut file = File::options().create(true).append(true).open(path(root, &record.part))?;
    Ok(file.write_all(format!("{record}\n").as_bytes())?)
}

fn path(root: &Path, part: &str) -> PathBuf {
    root.join(DIRECTORY).join(format!("{part}.txt"))
}

fn parse(line: &str) -> Option<RunRecord> {
    let mut fields = line.splitn(9, " | ");
    Some(RunRecord {
        part: fields.next()?.to_owned(),
        passed: match fields.next()? {
            "passed" => true,
            "failed" => false,
            _ => return None,
        },
        commit: fields.next()?.to_owned(),
        fingerprint: u64::from_str_radix(fields.next()?, 16).ok()?,
        date: fields.next()?.to_owned(),
        seconds: fields.next()?.strip_suffix(" s")?.parse().ok()?,
        command_line: fields.next()?.to_owned(),
        machine: fields.next()?.to_owned(),
        measurements: fields.next().map(str::to_owned),
    })
}

impl fmt::Display for RunRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            part, passed, commit, fingerprint, date, seconds, command_line, machine, ..
        } = self;
        let result = if *passed { "passed" } else { "failed" };
        write!(f, "{part} | {result} | {commit} | {fingerprint:016x} | {date} | {seconds} s")?;
        write!(f, " | {command_line} | {machine}")?;
        self.measurements.iter().try_for_each(|text| write!(f, " | {text}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_accumulate_by_date_and_a_damaged_file_is_refused() {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path();
        let failed = parse("a | failed | c1 | 1f | 2026-01-01T00:00:00Z | 5 s | x | y").unwrap();
        let passed =
            parse("a | passed | c2 | 2f | 2026-01-02T00:00:00Z | 9 s | x | y | z").unwrap();
        assert_eq!(passed.measurements.as_deref(), Some("z"));
        assert!(read(root, "a").unwrap().is_empty());
        append(root, &passed).unwrap();
        append(root, &failed).unwrap();
        assert_eq!(read(root, "a").unwrap(), [failed, passed]);
        fs::write(path(root, "a"), "a | passed\n").unwrap();
        assert!(read(root, "a").unwrap_err().0.ends_with("a.txt:1: malformed result"));
    }
}
