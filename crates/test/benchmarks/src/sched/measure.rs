//! Measures the CPU time and peak memory of one run of a program.
//!
//! Each run is the only child of a separate helper process, so `RUSAGE_CHILDREN` covers only that
//! run.

use std::io;
use std::path::Path;
use std::process::{Command, Stdio};

use nix::sys::resource::{UsageWho, getrusage};

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Cost {
    /// User and system CPU time in seconds.
    pub(super) cpu_s: f64,
    /// The peak resident set size in KiB.
    pub(super) resident_kib: i64,
}

/// Measures `program` through a copy of this program that calls [`run_alone`].
///
/// # Errors
/// When it cannot be run or fails.
pub(super) fn cost(program: &Path, args: &[&str]) -> io::Result<Cost> {
    let mut alone = Command::new(std::env::current_exe()?);
    alone.args([super::NAME, "run-alone"]).arg(program).args(args).stderr(Stdio::inherit());
    let out = alone.output()?;
    let text = String::from_utf8_lossy(&out.stdout);
    let mut words = text.split_whitespace();
    let mut next = || words.next().and_then(|word| word.parse::<f64>().ok());
    match (out.status.success(), next(), next()) {
        #[allow(clippy::cast_possible_truncation)] // a count of KiB, printed as an integer
        (true, Some(cpu_s), Some(kib)) => Ok(Cost { cpu_s, resident_kib: kib as i64 }),
        _ => Err(io::Error::other(format!("{} {}: failed", program.display(), args.join(" ")))),
    }
}

/// Runs a program to completion, and prints its CPU time and peak memory.
///
/// # Errors
/// When it cannot be run or fails.
pub(super) fn run_alone(program: &Path, args: &[String]) -> io::Result<()> {
    let status = Command::new(program).args(args).stdout(Stdio::null()).status()?;
    if !status.success() {
        return Err(io::Error::other(format!("{}: {status}", program.display())));
    }
    let usage = getrusage(UsageWho::RUSAGE_CHILDREN)?;
    let seconds = |time: nix::sys::time::TimeVal| {
        std::time::Duration::new(
            u64::try_from(time.tv_sec()).unwrap_or(0),
            u32::try_from(time.tv_usec()).unwrap_or(0) * 1000,
        )
        .as_secs_f64()
    };
    println!(
        "{:.6} {}",
        seconds(usage.user_time()) + seconds(usage.system_time()),
        usage.max_rss()
    );
    Ok(())
}
