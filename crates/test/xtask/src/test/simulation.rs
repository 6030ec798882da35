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
const IDLE_TIMEOUT: Duration = Duration::from_secs(1200);

const LONG: Option<&str> = Some("long: a full campaign");

/// The arguments of each campaign. A full campaign starts at the first seed again, because it
/// also checks that its seeds together reach every fault, state and timer.
const CAMPAIGNS: &[(&str, Option<&str>)] = &[
    ("--stack miniature --seeds 30", None),
    ("--stack corosync --seeds 30", None),
    ("--stack knet --seeds 30", None),
    ("--stack cib --seeds 10", None),
    ("--stack fencer --seeds 1000", None),
    ("--stack whole --seeds 20", None),
    ("--stack whole-ideal --seeds 10", None),
    ("--stack sweep --seeds 30", None),
    ("--stack incidents --seeds 20", None),
    ("--stack forecasts --seeds 30", None),
    ("--stack migrations --seeds 50", None),
    ("--stack switchovers --seeds 50", None),
    ("--stack constraints --seeds 30", None),
    ("--stack failures --seeds 20", None),
    ("--stack bundles --seeds 20", None),
    ("--stack remote --seeds 10", None),
    ("--stack fencer --mutants", None),
    ("--stack sweep --mutants", None),
    ("--stack migrations --mutants", None),
    ("--stack sweep", LONG),
    ("--stack miniature --seeds 300", LONG),
    ("--stack corosync --seeds 200", LONG),
    ("--stack knet --seeds 300", LONG),
    ("--stack cib --seeds 200", LONG),
    ("--stack whole --seeds 300", LONG),
    ("--stack remote --seeds 300", LONG),
    ("--stack incidents --seeds 150", LONG),
    ("--stack forecasts --seeds 300", LONG),
    ("--stack miniature --mutants", LONG),
    ("--stack generated --mutants", LONG),
    ("--stack failures --mutants", LONG),
    ("--stack whole --mutants", LONG),
    ("--stack remote --mutants", LONG),
];

/// The directory of the scenario files.
const SCENARIOS: &str = "tests/scenarios";

/// Each stack that runs scenarios, and the names in a file's `stacks` line that select it.
const SCENARIO_STACKS: &[(&str, &[&str])] =
    &[("miniature", &["miniature"]), ("whole", &["whole", "ours"])];

/// The steps that need real nodes.
const LAB_STEPS: &[&str] = &["run", "ambush", "upgrade", "downgrade"];

pub(super) fn tier(context: &Context<'_>, results: &mut Results) -> Result<(), Failure> {
    let workspace = context.workspace;
    let mut runs: Vec<_> =
        CAMPAIGNS.iter().map(|(args, condition)| ((*args).to_owned(), *condition)).collect();
    for file in scenario_files(&workspace.root.join(SCENARIOS))? {
        let stacks = simulated_stacks(&std::fs::read_to_string(&file)?);
        let file = file.strip_prefix(&workspace.root).unwrap_or(&file);
        for stack in stacks {
            runs.push((format!("--stack {stack} --scenario {}", file.display()), None));
        }
    }
    for (args, condition) in runs {
        let name = format!("sim {args}");
        if context.selection.should_run(&name, condition, results) {
            results.record(&name, simulate(workspace, &args));
        }
    }
    Ok(())
}

/// Runs the simulator. It prints only the summary line of a run that passes.
fn simulate(workspace: &Workspace, args: &str) -> Result<(), Failure> {
    let mut command = workspace.program(&Profile::Dev.directory(workspace).join("sim"));
    let (start, mut lines) = (Instant::now(), Vec::new());
    let outcome =
        stream(command.args(args.split(' ')), IDLE_TIMEOUT, |line| lines.push(line.to_owned()))?;
    if let Some(summary) = lines.last().filter(|_| outcome.status.success()) {
        println!("{:>5} s  sim {args}\n         {summary}", start.elapsed().as_secs());
        return Ok(());
    }
    lines.iter().for_each(|line| println!("    {line}"));
    if outcome.timed_out {
        return Err(Failure(format!(
            "the simulator printed nothing for {} s",
            IDLE_TIMEOUT.as_secs()
        )));
    }
    Err(Failure(format!("the simulator failed ({})", outcome.status)))
}

fn scenario_files(directory: &Path) -> Result<Vec<PathBuf>, Failure> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(directory)? {
        let path = entry?.path();
        if path.is_dir() {
            found.extend(scenario_files(&path)?);
        } else if path.extension().is_some_and(|extension| extension == "scn") {
            found.push(path);
        }
    }
    found.sort();
    Ok(found)
}

/// The stacks on which the simulator can run a scenario.
fn simulated_stacks(scenario: &str) -> Vec<&'static str> {
    let mut stacks = SCENARIO_STACKS.to_vec();
    for line in scenario.lines() {
        match line.split_whitespace().collect::<Vec<_>>().as_slice() {
            ["stacks", wanted @ ..] => {
                stacks.retain(|(_, names)| names.iter().any(|name| wanted.contains(name)));
            }
            ["within", _, step, ..] | [step, ..] if LAB_STEPS.contains(step) => return Vec::new(),
            _ => {}
        }
    }
    stacks.into_iter().map(|(stack, _)| stack).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scenarios_run_on_every_stack_that_can_simulate_them() {
        assert_eq!(simulated_stacks("title a run\nnodes 3\nstart all\n"), ["miniature", "whole"]);
        assert_eq!(simulated_stacks("stacks   reference miniature\n"), ["miniature"]);
        assert_eq!(simulated_stacks("stacks reference ours\n"), ["whole"]);
        for lab_only in ["stacks reference", "run n1 true", "within 5s run n1 true"] {
            assert_eq!(simulated_stacks(lab_only), [""; 0], "{lab_only}");
        }
    }

    #[test]
    fn a_campaign_that_cannot_run_has_failed() {
        let workspace = Workspace::at("/nonexistent");
        assert!(simulate(&workspace, "--seeds 1").is_err());
    }
}
