//! `cargo xtask fuzz`: coverage-guided fuzzing of the parsers with libFuzzer, on stable Rust.

mod coverage;
mod driver;
pub(crate) mod targets;

use std::fs;
use std::num::{NonZeroU64, NonZeroUsize};
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::thread;

use crate::run::{Failure, take_flag, take_option};
use crate::workspace::Workspace;
use driver::{FuzzDriver, Measurements};
use targets::FuzzTarget;

pub(crate) const ARGUMENTS: &str = "[NAME ...] [--seconds N] [--jobs N] [--list]";

/// Fuzzes the named targets, or all.
///
/// # Errors
/// When the driver does not build, or a target has a finding or reaches none of its sources.
pub(crate) fn run(workspace: &Workspace, args: &[String]) -> Result<(), Failure> {
    let mut names = args.to_vec();
    let seconds = take_number::<NonZeroU64>(&mut names, "--seconds")?;
    let jobs = take_number::<NonZeroUsize>(&mut names, "--jobs")?;
    let list = take_flag(&mut names, "--list");
    let mut targets = targets::read(&workspace.root)?;
    if let Some(name) = names.iter().find(|name| targets.iter().all(|t| t.name != **name)) {
        return Err(Failure(format!(
            "unknown target {name:?}; usage: cargo xtask fuzz {ARGUMENTS}"
        )));
    }
    targets.retain(|target| names.is_empty() || names.contains(&target.name));
    for target in &mut targets {
        target.cpu_seconds = seconds.map_or(target.cpu_seconds, NonZeroU64::get);
    }
    if list {
        for FuzzTarget { name, cpu_seconds, sources, .. } in &targets {
            println!("{name:<24} {cpu_seconds:>5} s  {}", sources.join(" "));
        }
        return Ok(());
    }
    let jobs = jobs.map_or_else(thread::available_parallelism, Ok)?;
    let failures = fuzz_all(&FuzzDriver::build(workspace)?, &targets, jobs.get());
    for failure in &failures {
        println!("\n{failure}");
    }
    println!("\n{} passed, {} failed", targets.len() - failures.len(), failures.len());
    if failures.is_empty() { Ok(()) } else { Err(Failure::already_reported()) }
}

/// The file that has the measurements of a target's latest run, on one line.
pub(crate) fn summary_path(workspace: &Workspace, target: &str) -> PathBuf {
    run_directory(workspace, target).join("summary.txt")
}

fn run_directory(workspace: &Workspace, target: &str) -> PathBuf {
    workspace.target().join("fuzz/runs").join(target)
}

fn take_number<T: FromStr>(args: &mut Vec<String>, option: &str) -> Result<Option<T>, Failure> {
    let number = take_option(args, option).map(|value| value.parse::<T>()).transpose();
    number.map_err(|_| Failure(format!("{option} needs a positive number")))
}

/// Prints each target's row as it finishes, and returns the failures.
fn fuzz_all(driver: &FuzzDriver<'_>, targets: &[FuzzTarget], jobs: usize) -> Vec<String> {
    print_row(["target", "CPU s", "executions", "peak MiB", "edges", "result"]);
    let next = AtomicUsize::new(0);
    let (sender, failures) = mpsc::channel();
    thread::scope(|scope| {
        for _ in 0..jobs.min(targets.len()) {
            scope.spawn(|| {
                while let Some(target) = targets.get(next.fetch_add(1, Ordering::Relaxed)) {
                    if let Err(failure) = fuzz_one(driver, target) {
                        let message = format!("{}: {failure}", target.name);
                        sender.send(message).expect("the receiver outlives the jobs");
                    }
                }
            });
        }
    });
    failures.try_iter().collect()
}

fn fuzz_one(driver: &FuzzDriver<'_>, target: &FuzzTarget) -> Result<(), Failure> {
    let mut measured = Measurements::default();
    let result = driver.fuzz(target, &mut measured);
    let number = |value: Option<u64>| value.map_or("-".to_owned(), |value| value.to_string());
    let edges = measured.edges.map_or("-".to_owned(), |(covered, total)| {
        format!("{covered}/{total} {:>3}%", covered * 100 / total.max(1))
    });
    print_row([
        &target.name,
        &measured.cpu_seconds.to_string(),
        &number(measured.executions),
        &number(measured.peak_mib),
        &edges,
        if result.is_ok() { "passed" } else { "FAILED" },
    ]);
    let (cpu, executions) = (measured.cpu_seconds, number(measured.executions));
    let summary = format!("{cpu} CPU s, {executions} executions, edges {edges}\n");
    let saved = fs::write(summary_path(driver.workspace, &target.name), summary);
    result.and(saved.map_err(Failure::from))
}

fn print_row([target, cpu, executions, memory, edges, result]: [&str; 6]) {
    println!("{target:<24} {cpu:>6} {executions:>11} {memory:>9} {edges:>18}  {result}");
}
