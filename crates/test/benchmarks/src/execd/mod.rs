//! Our executor beside Pacemaker's: the same loads, turn by turn, in places of
//! their own. `cargo xtask bench execd` runs it.
//!
//! What is measured of each: actions a second (an agent that does nothing, the
//! Dummy that comes with each, and Pacemaker's for both), a thousand resources monitored once a second (processor time of the
//! daemon, how late the monitors are), and its memory with them.

mod load;
mod runs;

use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use compare::execd::room;
use load::Measured;

const USAGE: &str = "usage: exec-bench --ours PROGRAM [--rounds N] [--seconds N]";
/// Names the part of a run: `EXECD ROOM SECONDS`.
const PART: &str = "EXEC_BENCH_PART";

fn main() -> ExitCode {
    if let Ok(part) = std::env::var(PART) {
        let words: Vec<&str> = part.split(' ').collect();
        let [execd, agents, seconds] = words[..] else { return ExitCode::FAILURE };
        room::furnish(Path::new(agents));
        println!("{}", load::run(execd, seconds.parse().unwrap_or(10)).line());
        return ExitCode::SUCCESS;
    }
    match bench() {
        Ok(table) => {
            print!("{table}");
            ExitCode::SUCCESS
        }
        Err(why) => {
            eprintln!("exec-bench: {why}");
            ExitCode::FAILURE
        }
    }
}

fn option(name: &str) -> Option<String> {
    let mut args = std::env::args().skip_while(|arg| arg != name);
    args.nth(1)
}

fn bench() -> Result<String, String> {
    let ours = option("--ours").ok_or(USAGE)?;
    let number = |name, default| option(name).map_or(Ok(default), |text| text.parse::<u64>());
    let rounds = number("--rounds", 3).map_err(|_| USAGE)?;
    let seconds = number("--seconds", 10).map_err(|_| USAGE)?;
    let agents = agents()?;
    let mut all = [Vec::new(), Vec::new()];
    for _ in 0..rounds {
        for (execd, kept) in [room::REFERENCE, ours.as_str()].into_iter().zip(&mut all) {
            kept.push(once(execd, &agents, seconds)?);
        }
    }
    let _ = std::fs::remove_dir_all(&agents);
    let [reference, ours] = all;
    Ok(load::table(&Measured::median(&reference), &Measured::median(&ours)))
}

/// Our Dummy, with what it reads.
const DUMMY: [(&str, &str); 2] = [
    ("Dummy", include_str!("../../../../../../agents/ocf/pacemaker/Dummy")),
    (".functions", include_str!("../../../../../../agents/ocf/pacemaker/.functions")),
];

/// A folder with the compiled agent and our Dummy.
fn agents() -> Result<PathBuf, String> {
    let folder = std::env::temp_dir().join(format!("exec-bench-{}", std::process::id()));
    std::fs::create_dir_all(&folder).map_err(|e| e.to_string())?;
    for (name, text) in DUMMY {
        std::fs::write(folder.join(name), text).map_err(|e| e.to_string())?;
    }
    let source = folder.join("noop.c");
    std::fs::write(&source, include_str!("noop.c")).map_err(|e| e.to_string())?;
    let mut gcc = Command::new("gcc");
    gcc.args(["-O2", "-static", "-o"]).arg(folder.join("noop")).arg(&source);
    let built = gcc.output().map_err(|e| format!("gcc is needed: {e}"))?;
    if !built.status.success() {
        return Err(String::from_utf8_lossy(&built.stderr).into_owned());
    }
    Ok(folder)
}

fn once(execd: &str, agents: &Path, seconds: u64) -> Result<Measured, String> {
    let me = std::env::current_exe().map_err(|e| e.to_string())?;
    let part = format!("{execd} {} {seconds}", agents.display());
    let output = room::command(&me).env(PART, part).output().map_err(|e| e.to_string())?;
    let text = String::from_utf8_lossy(&output.stdout);
    let errors = String::from_utf8_lossy(&output.stderr);
    Measured::read(&text).ok_or_else(|| format!("{execd}: {text}{errors}"))
}
