//! The tier `simulation`: campaigns, scenario files and mutants. Each run of the simulator is
//! one test.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, channel};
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
    ("--stack corosync --seeds 15", None),
    ("--stack knet --seeds 15", None),
    ("--stack cib --seeds 10", None),
    ("--stack fencer --seeds 1000", None),
    ("--stack whole --seeds 20", None),
    ("--stack whole-ideal --seeds 10", None),
    ("--stack sweep --seeds 15", None),
    ("--stack incidents --seeds 10", None),
    ("--stack forecasts --seeds 15", None),
    ("--stack migrations --seeds 50", None),
    ("--stack switchovers --seeds 25", None),
    ("--stack constraints --seeds 15", None),
    ("--stack failures --seeds 20", None),
    ("--stack bundles --seeds 10", None),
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

/// The niceness of the runs that overlap with other tiers. Those tiers wait for daemons much of the
/// time, and a simulation's result does not depend on its speed.
const BACKGROUND_NICENESS: &str = "15";

/// The runs of the tier, which a thread executes one after another.
pub(super) struct Simulations {
    runs: Receiver<Run>,
    is_in_background: Arc<AtomicBool>,
}

/// A completed run of the simulator.
struct Run {
    args: String,
    output: Vec<String>,
    duration: Duration,
    result: Result<(), Failure>,
}

/// Waits for the runs, and starts them first unless that has been done.
pub(super) fn tier(context: &Context<'_>, results: &mut Results) -> Result<(), Failure> {
    let selected = select(context, results)?;
    let simulations = context.simulations.take();
    let simulations =
        simulations.unwrap_or_else(|| start(context.workspace, selected.clone(), false));
    simulations.is_in_background.store(false, Ordering::Relaxed);
    for _ in &selected {
        let run = simulations.runs.recv().map_err(|_| Failure::new("the simulations broke off"))?;
        run.print();
        results.record(&name(&run.args), run.result);
    }
    Ok(())
}

/// Starts the runs at a low priority, so that they use the CPU time that other tiers leave idle.
pub(super) fn start_in_background(context: &Context<'_>) -> Result<Simulations, Failure> {
    Ok(start(context.workspace, select(context, &mut Results::default())?, true))
}

/// The arguments of the runs that the selection includes.
fn select(context: &Context<'_>, results: &mut Results) -> Result<Vec<String>, Failure> {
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
    runs.retain(|(args, condition)| context.selection.should_run(&name(args), *condition, results));
    Ok(runs.into_iter().map(|(args, _)| args).collect())
}

fn name(args: &str) -> String {
    format!("sim {args}")
}

fn start(workspace: &Workspace, selected: Vec<String>, is_in_background: bool) -> Simulations {
    let (sender, runs) = channel();
    let is_in_background = Arc::new(AtomicBool::new(is_in_background));
    let is_nice = Arc::clone(&is_in_background);
    let (root, sim) = (workspace.root.clone(), Profile::Dev.directory(workspace).join("sim"));
    std::thread::spawn(move || {
        selected.into_iter().try_for_each(|args| {
            let niceness = if is_nice.load(Ordering::Relaxed) { BACKGROUND_NICENESS } else { "0" };
            let mut command = Command::new("nice");
            command.current_dir(&root).args(["-n", niceness]).arg(&sim);
            sender.send(Run::execute(command, args)).ok()
        })
    });
    Simulations { runs, is_in_background }
}

impl Run {
    fn execute(mut simulator: Command, args: String) -> Self {
        let (start, mut output) = (Instant::now(), Vec::new());
        simulator.args(args.split(' '));
        let outcome = stream(&mut simulator, IDLE_TIMEOUT, |line| output.push(line.to_owned()));
        let result = outcome.and_then(|outcome| match outcome {
            _ if outcome.status.success() && !output.is_empty() => Ok(()),
            _ if outcome.timed_out => Err(Failure(format!(
                "the simulator printed nothing for {} s",
                IDLE_TIMEOUT.as_secs()
            ))),
            _ => Err(Failure(format!("the simulator failed ({})", outcome.status))),
        });
        Self { args, output, duration: start.elapsed(), result }
    }

    /// Prints only the summary line of a run that has passed.
    fn print(&self) {
        match self.output.last().filter(|_| self.result.is_ok()) {
            Some(summary) => {
                println!("{:>5} s  sim {}\n         {summary}", self.duration.as_secs(), self.args);
            }
            None => self.output.iter().for_each(|line| println!("    {line}")),
        }
    }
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
        let simulations = start(&Workspace::at("/nonexistent"), vec!["--seeds 1".into()], true);
        assert!(simulations.runs.recv().unwrap().result.is_err());
    }
}
