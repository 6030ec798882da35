//! Builds the libFuzzer driver in `tests/fuzz` and runs it on one target.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::sync::OnceLock;
use std::time::Duration;

use super::coverage::{EdgeMap, FileCoverage};
use super::targets::FuzzTarget;
use crate::run::{Failure, run as run_program};
use crate::workspace::Workspace;

const INSTRUMENTATION: &str = "-Cpasses=sancov-module \
    -Cllvm-args=-sanitizer-coverage-level=4 \
    -Cllvm-args=-sanitizer-coverage-inline-8bit-counters \
    -Cllvm-args=-sanitizer-coverage-pc-table \
    -Cllvm-args=-sanitizer-coverage-trace-compares";

/// The driver itself limits the size of an allocation.
const LIMITS: [&str; 2] = ["-rss_limit_mb=2048", "-timeout=20"];

const TARGET_VARIABLE: &str = "SYSTOLE_FUZZ_TARGET";

/// The unit of the times in `/proc/PID/stat`.
const TICKS_PER_SECOND: u64 = 100;

pub(super) struct FuzzDriver<'a> {
    pub(super) workspace: &'a Workspace,
    program: PathBuf,
    edges: OnceLock<Result<EdgeMap, Failure>>,
}

/// What a run has measured, also if it ended with a finding.
#[derive(Debug, Default)]
pub(super) struct Measurements {
    pub(super) cpu_seconds: u64,
    pub(super) executions: Option<u64>,
    pub(super) peak_mib: Option<u64>,
    /// The covered edges and all edges of the target's sources.
    pub(super) edges: Option<(usize, usize)>,
}

impl<'a> FuzzDriver<'a> {
    pub(super) fn build(workspace: &'a Workspace) -> Result<Self, Failure> {
        let (directory, triple) = (workspace.target().join("fuzz"), workspace.build_target()?);
        let mut cargo = workspace.cargo();
        cargo.args(["build", "--locked", "--release", "--manifest-path", "tests/fuzz/Cargo.toml"]);
        // With an explicit target, cargo does not instrument build scripts and proc-macros.
        cargo.args(["--target", &triple, "--target-dir"]).arg(&directory);
        run_program(cargo.env_remove("CARGO_ENCODED_RUSTFLAGS").env("RUSTFLAGS", INSTRUMENTATION))?;
        let program = directory.join(triple).join("release/systole-fuzz");
        Ok(Self { workspace, program, edges: OnceLock::new() })
    }

    /// Fuzzes a target until its CPU time is used up or it has a finding, which is an error.
    pub(super) fn fuzz(
        &self,
        target: &FuzzTarget,
        measured: &mut Measurements,
    ) -> Result<(), Failure> {
        let directory = super::run_directory(self.workspace, &target.name);
        fs::create_dir_all(directory.join("corpus"))?;
        let log_path = directory.join("log");
        let mut command = self.command(target, &directory);
        command.args(LIMITS).args(["-print_final_stats=1", "-print_funcs=0", "-reload=0"]);
        command.arg(format!("-max_len={}", target.max_input_bytes));
        command.arg(format!("-artifact_prefix={}/", directory.display()));
        let dictionary = format!("tests/fuzz/dictionaries/{}.dict", target.name);
        if self.workspace.root.join(&dictionary).exists() {
            command.arg(format!("-dict={dictionary}"));
        }
        command.stderr(File::create(&log_path)?);
        let (status, used) = run_for(&mut command, target.cpu_seconds, &directory.join("stop"))?;
        let log = String::from_utf8_lossy(&fs::read(&log_path)?).into_owned();
        let statistic = |label: &str| last_value(&log, label)?.parse::<u64>().ok();
        measured.cpu_seconds = used;
        measured.executions = statistic("stat::number_of_executed_units:");
        measured.peak_mib = statistic("stat::peak_rss_mb:");
        if !status.success() || used < target.cpu_seconds {
            let finding = describe_finding(&log, &target.name, &self.program);
            return Err(Failure(format!("{finding}\n    log: {} ({status})", log_path.display())));
        }
        let files = self.measure_coverage(target, &directory)?;
        let covered: usize = files.iter().map(|file| file.covered).sum();
        measured.edges = Some((covered, files.iter().map(|file| file.total).sum()));
        if covered == 0 {
            return Err(Failure(format!("no input reached {}", target.sources.join(", "))));
        }
        Ok(())
    }

    /// Replays the corpus, and saves the coverage of each source file.
    fn measure_coverage(
        &self,
        target: &FuzzTarget,
        directory: &Path,
    ) -> Result<Vec<FileCoverage>, Failure> {
        let path = directory.join("edges");
        run_program(self.command(target, directory).env("SYSTOLE_FUZZ_COVERAGE", &path))?;
        let report = fs::read_to_string(&path)?;
        fs::remove_file(&path)?;
        let resolve = || EdgeMap::load(&self.workspace.root, &self.program, &report, &path);
        let edges = self.edges.get_or_init(resolve).as_ref().map_err(Failure::clone)?;
        let files = edges.coverage(&report, &target.sources);
        let mut text = String::new();
        for FileCoverage { path, covered, total } in &files {
            text.push_str(&format!("{covered:>6}/{total:<6} {}\n", path.display()));
        }
        fs::write(directory.join("coverage.txt"), text)?;
        Ok(files)
    }

    fn command(&self, target: &FuzzTarget, directory: &Path) -> Command {
        let mut command = self.workspace.program(&self.program);
        command.env(TARGET_VARIABLE, &target.name).stdin(Stdio::null()).stdout(Stdio::null());
        // libFuzzer adds inputs only to the first directory.
        command.arg(directory.join("corpus")).arg(format!("tests/fuzz/corpus/{}", target.name));
        command
    }
}

/// Stops libFuzzer after this much CPU time, because its own limit counts wall time. Returns its
/// exit status and the CPU seconds that it used.
fn run_for(
    command: &mut Command,
    limit_seconds: u64,
    stop_file: &Path,
) -> Result<(ExitStatus, u64), Failure> {
    // libFuzzer runs while this file is empty.
    fs::write(stop_file, "")?;
    let mut child = command.arg(format!("-stop_file={}", stop_file.display())).spawn()?;
    loop {
        let stat = fs::read_to_string(format!("/proc/{}/stat", child.id()));
        let used = stat.ok().and_then(|stat| cpu_seconds(&stat));
        if let Some(status) = child.try_wait()? {
            return Ok((status, used.ok_or_else(|| Failure::new("/proc shows no CPU time"))?));
        }
        if used.is_none_or(|used| used >= limit_seconds) {
            fs::write(stop_file, "stop")?;
        }
        std::thread::sleep(Duration::from_millis(250));
    }
}

/// The sum of the user and system times in `/proc/PID/stat`.
fn cpu_seconds(stat: &str) -> Option<u64> {
    let mut fields = stat.rsplit_once(") ")?.1.split(' ').skip(11);
    let mut ticks = || fields.next()?.parse::<u64>().ok();
    Some((ticks()? + ticks()?) / TICKS_PER_SECOND)
}

fn describe_finding(log: &str, target: &str, program: &Path) -> String {
    let summary = last_value(log, "SUMMARY: libFuzzer:");
    let Some((summary, input)) = summary.zip(last_value(log, "Test unit written to")) else {
        return "the driver exited early and saved no input".to_owned();
    };
    let cause = last_value(log, "panicked at").map_or_else(
        || summary.to_owned(),
        |place| format!("panic at {}", place.trim_end_matches(':')),
    );
    let (program, limits) = (program.display(), LIMITS.join(" "));
    format!("{cause}\n    repeat it: {TARGET_VARIABLE}={target} {program} {limits} {input}")
}

/// The rest of the last line that contains `label`.
fn last_value<'a>(log: &'a str, label: &str) -> Option<&'a str> {
    log.rsplit_once(label)?.1.lines().next().map(str::trim)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cpu_time_is_user_and_system_time() {
        assert_eq!(cpu_seconds("7 (a) b) R 1 7 7 0 -1 0 90 0 0 0 250 160 900 900"), Some(4));
        assert_eq!(cpu_seconds("7 (a) R 1"), None);
    }

    #[test]
    fn a_finding_names_its_input_and_not_an_earlier_slow_one() {
        let slow = "Test unit written to slow-unit-1\n";
        let crash = "thread 'a' panicked at a.rs:3:1:\nSUMMARY: libFuzzer: deadly signal\n\
                     artifact_prefix=''; Test unit written to crash-2\n";
        let describe = |log: &str| describe_finding(log, "xml", Path::new("driver"));
        assert_eq!(
            describe(&format!("{slow}{crash}")),
            "panic at a.rs:3:1\n    repeat it: \
             SYSTOLE_FUZZ_TARGET=xml driver -rss_limit_mb=2048 -timeout=20 crash-2"
        );
        assert!(describe(slow).contains("saved no input"));
    }
}
