//! The tier `simulation`: campaigns, scenario files and mutants. Each run of the simulator is
//! one test.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use super::Context;
use super::report::Results;
use crate::dist::Profile;
use crate::run::{Failure, stream};
use crate::workspace::Workspace;

/// A simulator that prints nothing for this long is killed.
const SILENCE: Duration = Duration::from_secs(1200);

const LONG: Option<&str> = Some("long: a full campaign");

/// The arguments of each campaign. A full campaign starts at the first seed again, because it
/// also checks that its seeds together reach every fault, state and timer.
const CAMPAIGNS: &[(&str, Option<&str>)] = &[
    ("--stack miniature --seeds 100", None),
    ("--stack corosync --seeds 50", None),
    ("--stack knet --seeds 30", None),
    ("--stack cib --seeds 40", None),
    ("--stack fencer --seeds 1000", None),
    ("--stack whole --seeds 40", None),
    ("--stack remote --seeds 10", None),
    ("--stack miniature --mutants", None),
    ("--stack fencer --mutants", None),
    ("--stack miniature --seeds 300", LONG),
    ("--stack corosync --seeds 200", LONG),
    ("--stack knet --seeds 300", LONG),
    ("--stack cib --seeds 200", LONG),
    ("--stack whole --seeds 300", LONG),
    ("--stack remote --seeds 300", LONG),
    ("--stack whole --mutants", LONG),
    ("--stack remote --mutants", LONG),
];

/// The folder of scenario files.
const SCENARIOS: &str = "tests/scenarios";

/// The stack that the simulator runs, as scenario files name it.
const SIMULATED: &str = "miniature";

pub(super) fn tier(context: &Context<'_>, results: &mut Results) -> Result<(), Failure> {
    let workspace = context.workspace;
    let mut runs: Vec<_> =
        CAMPAIGNS.iter().map(|(args, mark)| ((*args).to_owned(), *mark)).collect();
    for file in simulated(&workspace.root.join(SCENARIOS))? {
        let file = file.strip_prefix(&workspace.root).unwrap_or(&file);
        runs.push((format!("--scenario {}", file.display()), None));
    }
    for (args, mark) in runs {
        let name = format!("sim {args}");
        if context.selection.admits(&name, mark, results) {
            results.record(&name, simulate(workspace, &args));
        }
    }
    Ok(())
}

/// Runs the simulator. It prints only the summary line of a run that passes.
fn simulate(workspace: &Workspace, args: &str) -> Result<(), Failure> {
    let mut command = workspace.program(&Profile::Dev.directory(workspace).join("whole-sim"));
    let (start, mut lines) = (Instant::now(), Vec::new());
    let end = stream(command.args(args.split(' ')), SILENCE, |line| lines.push(line.to_owned()))?;
    if let Some(summary) = lines.last().filter(|_| end.status.success()) {
        println!("{:>5} s  sim {args}\n         {summary}", start.elapsed().as_secs());
        return Ok(());
    }
    lines.iter().for_each(|line| println!("    {line}"));
    if end.hung {
        return Err(Failure(format!("the simulator printed nothing for {} s", SILENCE.as_secs())));
    }
    Err(Failure(format!("the simulator failed ({})", end.status)))
}

/// The scenario files that the simulator can run: those that name no stacks, or
/// its own among them.
fn simulated(folder: &Path) -> Result<Vec<PathBuf>, Failure> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            found.extend(simulated(&path)?);
        } else if path.extension().is_some_and(|ending| ending == "scn")
            && is_simulated(&std::fs::read_to_string(&path)?)
        {
            found.push(path);
        }
    }
    found.sort();
    Ok(found)
}

fn is_simulated(scenario: &str) -> bool {
    let mut heads = scenario.lines().map(str::split_whitespace);
    let stacks = heads.find_map(|mut words| (words.next() == Some("stacks")).then_some(words));
    stacks.is_none_or(|mut words| words.any(|word| word == SIMULATED))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scenarios_for_other_stacks_are_left_to_the_lab() {
        assert!(is_simulated("title a\nnodes 3\nstart all\n"));
        assert!(is_simulated("title a\nstacks   reference miniature\n"));
        assert!(!is_simulated("title a\nstacks reference ours\n"));
    }

    #[test]
    fn a_campaign_that_cannot_run_has_failed() {
        let workspace = Workspace { root: "/nonexistent".into() };
        assert!(simulate(&workspace, "--seeds 1").is_err());
    }
}
