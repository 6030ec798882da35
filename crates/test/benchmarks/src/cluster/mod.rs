//! Benchmarks of complete clusters on lab nodes, with Debian's stack and with Systole in turn. They
//! need root, and the program `lab` in the directory of this one. No test asserts their results.

pub(crate) mod attributes;
mod bench_cluster;
mod failover;
mod lifecycle;
mod options;
pub(crate) mod remote;
pub(crate) mod scale;

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::path::PathBuf;
use std::process::ExitCode;

use lab::{Lab, NODE_SHARE};

use crate::Outcome;
use crate::samples::{COMPARISON_HEAD, comparison_row};
use options::{Options, UsageError};

/// The number of cluster nodes, except in [`scale`].
const NODES: u32 = 3;

/// `benchmarks cluster`. `cargo xtask lab bench` passes its arguments here, so they may also name
/// another benchmark of this module.
pub(crate) fn run(args: &[String]) -> Outcome {
    match args.split_first().map(|(first, rest)| (first.as_str(), rest)) {
        Some(("remote", rest)) => return remote::run(rest),
        Some(("scale", rest)) => return scale::run(rest),
        _ => {}
    }
    let (name, options) = Options::parse(args)?;
    let measure = match name {
        None => lifecycle::run,
        Some("attributes") => attributes::run,
        Some("failover") => failover::run,
        Some("max-pause") => failover::run_max_pause,
        Some(name) => return Err(UsageError::UnknownBenchmark(name.to_owned()).into()),
    };
    measure(&lab_program()?, &options)?;
    Ok(ExitCode::SUCCESS)
}

pub(crate) fn run_attributes(args: &[String]) -> Outcome {
    run(&[&["attributes".to_owned()], args].concat())
}

pub(crate) fn run_failover(args: &[String]) -> Outcome {
    run(&[&["failover".to_owned()], args].concat())
}

pub(crate) fn run_max_pause(args: &[String]) -> Outcome {
    run(&[&["max-pause".to_owned()], args].concat())
}

fn lab_program() -> io::Result<PathBuf> {
    Ok(std::env::current_exe()?.with_file_name("lab"))
}

/// Copies this program into the lab's shared directory, so that nodes can run it as a client.
/// Returns its path inside a node.
fn install_client(lab: &Lab) -> io::Result<String> {
    let copy = lab.dir().share().join("benchmarks");
    std::fs::copy(std::env::current_exe()?, &copy)?;
    // A later writeback would delay the CIB manager's own writes.
    File::open(copy)?.sync_all()?;
    Ok(format!("{NODE_SHARE}/benchmarks"))
}

/// The seconds between two times in nanoseconds.
#[expect(clippy::cast_precision_loss, reason = "a difference of some seconds")]
fn seconds(from: u64, to: u64) -> f64 {
    to.saturating_sub(from) as f64 / 1e9
}

/// The samples of one stack, by the label of their row.
type Values = BTreeMap<&'static str, Vec<f64>>;

/// Prints a table of upstream's and Systole's samples. A row is a label and a unit.
fn print_comparison(rows: &[(&'static str, &str)], both: &[Values; 2]) {
    println!("{COMPARISON_HEAD}");
    for (label, unit) in rows {
        let [upstream, systole] =
            both.each_ref().map(|values| values.get(label).cloned().unwrap_or_default());
        println!("{}", comparison_row(&format!("{}, {unit}", label.trim()), &upstream, &systole));
    }
}
