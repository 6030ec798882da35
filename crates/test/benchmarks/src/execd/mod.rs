//! `benchmarks execd`: applies the same loads to Systole's executor and to Pacemaker's, in turn and
//! in separate namespaces.
//!
//! It measures the actions per second of an agent that does nothing, of each stack's own Dummy, and
//! of Pacemaker's Dummy. With a thousand monitored resources, it measures the daemon's CPU time,
//! the delay of the monitors, and the memory.

mod load;
mod runs;

use std::path::Path;
use std::process::{Command, ExitCode};

use compare::execd::sandbox;
use tempfile::TempDir;

use crate::Outcome;
use load::Measured;

pub(crate) const NAME: &str = "execd";

const USAGE: &str = "usage: benchmarks execd --ours PROGRAM [--rounds N] [--seconds N]";
/// Set for the child process that measures one executor: `EXECD AGENT_DIRECTORY SECONDS`.
const PART: &str = "EXEC_BENCH_PART";

pub(crate) fn run(args: &[String]) -> Outcome {
    if let Ok(part) = std::env::var(PART) {
        let words: Vec<&str> = part.split(' ').collect();
        let [execd, agents, seconds] = words[..] else { return Ok(ExitCode::FAILURE) };
        sandbox::set_up(Path::new(agents));
        println!("{}", load::run(execd, seconds.parse().unwrap_or(10)).line());
        return Ok(ExitCode::SUCCESS);
    }
    print!("{}", bench(args)?);
    Ok(ExitCode::SUCCESS)
}

fn bench(args: &[String]) -> Result<String, String> {
    let option = |name: &str| args.iter().skip_while(|arg| *arg != name).nth(1);
    let ours = option("--ours").ok_or(USAGE)?;
    let number = |name, default| option(name).map_or(Ok(default), |text| text.parse::<u64>());
    let rounds = number("--rounds", 5).map_err(|_| USAGE)?;
    let seconds = number("--seconds", 10).map_err(|_| USAGE)?;
    let agents = agents()?;
    let mut all = [Vec::new(), Vec::new()];
    for _ in 0..rounds {
        for (execd, kept) in [sandbox::REFERENCE, ours.as_str()].into_iter().zip(&mut all) {
            kept.push(measure_in_child(execd, agents.path(), seconds)?);
        }
    }
    let [reference, ours] = all;
    Ok(load::table(&reference, &ours))
}

/// Systole's Dummy agent and the shell library that it sources.
const DUMMY: [(&str, &str); 2] = [
    ("Dummy", include_str!("../../../../../agents/ocf/pacemaker/Dummy")),
    (".functions", include_str!("../../../../../agents/ocf/pacemaker/.functions")),
];

/// A directory with the compiled agent and Systole's Dummy.
fn agents() -> Result<TempDir, String> {
    let agents = TempDir::new().map_err(|e| e.to_string())?;
    let directory = agents.path();
    for (name, text) in DUMMY {
        std::fs::write(directory.join(name), text).map_err(|e| e.to_string())?;
    }
    let source = directory.join("noop.c");
    std::fs::write(&source, include_str!("noop.c")).map_err(|e| e.to_string())?;
    let mut gcc = Command::new("gcc");
    gcc.args(["-O2", "-static", "-o"]).arg(directory.join("noop")).arg(&source);
    let built = gcc.output().map_err(|e| format!("gcc is needed: {e}"))?;
    if !built.status.success() {
        return Err(String::from_utf8_lossy(&built.stderr).into_owned());
    }
    Ok(agents)
}

fn measure_in_child(execd: &str, agents: &Path, seconds: u64) -> Result<Measured, String> {
    let me = std::env::current_exe().map_err(|e| e.to_string())?;
    let part = format!("{execd} {} {seconds}", agents.display());
    let output =
        sandbox::command(&me).arg(NAME).env(PART, part).output().map_err(|e| e.to_string())?;
    let text = String::from_utf8_lossy(&output.stdout);
    let errors = String::from_utf8_lossy(&output.stderr);
    Measured::read(&text).ok_or_else(|| format!("{execd}: {text}{errors}"))
}
