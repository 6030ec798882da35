//! The simulator's command line. Results go to stdout, and progress to stderr. The exit status is 0
//! on success, 1 if a run failed, and 2 for a usage error.

#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use crate::campaign::{self, CampaignExtent, Explanation, Subject, Summary};
use crate::{TraceRetention, stacks};

pub fn main() -> ExitCode {
    let args: Vec<String> = std::env::args().skip(1).collect();
    if args.iter().any(|arg| arg == "--help" || arg == "-h" || arg == "help") {
        println!("{USAGE}");
        return ExitCode::SUCCESS;
    }
    match Command::parse(&args) {
        Ok(command) => command.run(),
        Err(why) => {
            eprintln!("sim: {why}\n\n{USAGE}");
            ExitCode::from(2)
        }
    }
}

const USAGE: &str = "\
usage: cargo xtask sim [--stack NAME] [--seeds N | --for TIME] [--from SEED] [--nodes N]
       cargo xtask sim [--stack NAME] --seed SEED [--nodes N] [--trace] [--shrink] [--mutant NAME]
       cargo xtask sim [--stack NAME] --scenario FILE [--seed SEED] [--trace]
       cargo xtask sim [--stack NAME] --mutants [--mutant NAME] [--seeds N] [--from SEED]
       cargo xtask sim --bench

  --stack NAME     Select the software that the nodes run:
                     miniature    the example stack (default)
                     corosync     the membership daemon and its clients
                     knet         corosync over knet, with faults on single links
                     cib          corosync, the CIB manager, a stub controller and writers
                     fencer       fencers and devices that track each node's power
                     whole        all daemons, with resources, agents and an administrator
                     whole-ideal  whole without totem
                     remote       whole with remote and guest nodes
                     generated    all daemons with a random configuration
                     sweep        each fault at each action of five operations
                     incidents    faults whose reported causes and downtimes are checked
                     forecasts    edits and crashes whose predicted effects are checked
                     migrations   overlapping faults during a live migration
                     switchovers  overlapping faults while a service or a promotion moves
                     constraints  generated clusters with roles in colocations, tags and templates
                     failures     routine work after failures that are not cleaned up
                     bundles      bundles, and faults of their containers
                   A campaign of whole also runs a campaign of generated.

  --seeds N        Run N seeds (default: 300, unless the stack sets its own count)
  --for TIME       Run seeds for this long, for example 90s, 10m or 1h
  --keep-going     Continue after ten failures, and do not shrink them
  --alone          Skip the other campaigns that the stack includes
  --from SEED      Start at this seed (default: 1)
  --nodes N        Use N nodes instead of deriving the count from the seed
  --seed SEED      Run one seed
  --trace          Print the trace, one line per event
  --shrink         Reduce a failing plan to a smaller one that still fails
  --scenario FILE  Run a scenario file (may be repeated)
  --mutant NAME    Enable this mutant, a deliberate bug; with --mutants, search only for it
  --mutants        Enable each mutant in turn, and fail if one is not detected
  --bench          Measure simulated node-seconds per second with 5 and 32 nodes";

/// The default number of seeds in a campaign.
const DEFAULT_SEEDS: u64 = 300;
/// A campaign with at least this many seeds must reach full coverage.
const MIN_SEEDS_FOR_COVERAGE: u64 = 200;

/// The directory for the traces of failures, relative to the working directory.
const TRACE_DIR: &str = "target/sim";

/// The parsed command line.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Command {
    stack: Option<&'static dyn Subject>,
    included: Vec<&'static dyn Subject>,
    alone: bool,
    keep_going: bool,
    seeds: Option<u64>,
    time: Option<Duration>,
    from: Option<u64>,
    nodes: Option<u32>,
    seed: Option<u64>,
    trace: bool,
    shrink: bool,
    scenarios: Vec<PathBuf>,
    mutant: Option<String>,
    mutants: bool,
    bench: bool,
}

impl Command {
    /// Parses the arguments that follow the program's name.
    pub fn parse(args: &[String]) -> Result<Self, String> {
        let mut command = Command::default();
        let mut args = args.iter();
        while let Some(arg) = args.next() {
            let mut value = || args.next().ok_or_else(|| format!("{arg} requires a value"));
            match arg.as_str() {
                "--stack" => command.stack = Some(stack(value()?)?),
                "--seeds" => command.seeds = Some(number(value()?)?),
                "--for" => command.time = Some(time(value()?)?),
                "--from" => command.from = Some(number(value()?)?),
                "--nodes" => command.nodes = Some(nodes(value()?)?),
                "--seed" => command.seed = Some(number(value()?)?),
                "--alone" => command.alone = true,
                "--keep-going" => command.keep_going = true,
                "--trace" => command.trace = true,
                "--shrink" => command.shrink = true,
                "--scenario" => command.scenarios.push(value()?.into()),
                "--mutant" => command.mutant = Some(value()?.clone()),
                "--mutants" => command.mutants = true,
                "--bench" => command.bench = true,
                _ => return Err(format!("\"{arg}\" is not a known option")),
            }
        }
        command.check()?;
        for name in command.subject().includes().iter().filter(|_| !command.alone) {
            command.included.push(stack(name)?);
        }
        Ok(command)
    }

    fn subject(&self) -> &'static dyn Subject {
        self.stack.unwrap_or(stacks::DEFAULT)
    }

    fn check(&self) -> Result<(), String> {
        let modes = [
            self.seed.is_some() && self.scenarios.is_empty(),
            !self.scenarios.is_empty(),
            self.mutants,
            self.bench,
        ];
        if modes.iter().filter(|mode| **mode).count() > 1 {
            return Err("use only one of --seed, --scenario, --mutants and --bench".into());
        }
        if self.seeds == Some(0) {
            return Err("--seeds must be at least 1".into());
        }
        if self.seeds.is_some() && self.time.is_some() {
            return Err("--seeds and --for cannot be combined".into());
        }
        if (self.trace || self.shrink) && self.seed.is_none() && self.scenarios.is_empty() {
            return Err("--trace and --shrink require --seed or --scenario".into());
        }
        if self.mutant.is_some() && self.seed.is_none() && !self.mutants {
            return Err("--mutant requires --seed or --mutants".into());
        }
        Ok(())
    }

    pub fn run(&self) -> ExitCode {
        let good = if self.bench {
            stacks::miniature::bench();
            true
        } else if self.mutants && self.mutant.is_some() {
            self.run_mutants()
        } else if self.mutants {
            self.with_included(Self::run_mutants)
        } else if !self.scenarios.is_empty() {
            let passed = self.scenarios.iter().filter(|file| self.run_scenario(file)).count();
            passed == self.scenarios.len()
        } else if let Some(seed) = self.seed {
            self.run_seed(seed)
        } else {
            self.with_included(Self::run_campaign)
        };
        if good { ExitCode::SUCCESS } else { ExitCode::FAILURE }
    }

    /// Runs the stack and those that it includes, which share the time of `--for`.
    fn with_included(&self, run: fn(&Self) -> bool) -> bool {
        let count = u32::try_from(self.included.len() + 1).unwrap_or(u32::MAX);
        let own = Self { time: self.time.map(|time| time / count), ..self.clone() };
        let mut is_good = run(&own);
        for subject in &self.included {
            println!("\nstack {}:", subject.name());
            is_good &= run(&Self { stack: Some(*subject), ..own.clone() });
        }
        is_good
    }

    fn run_campaign(&self) -> bool {
        quiet_panics();
        let seeds = self.seeds.or_else(|| self.subject().seed_count()).unwrap_or(DEFAULT_SEEDS);
        let extent = match self.time {
            Some(time) if self.keep_going => CampaignExtent::AllFor(time),
            Some(time) => CampaignExtent::For(time),
            None if self.keep_going => CampaignExtent::AllOf(seeds),
            None => CampaignExtent::Seeds(seeds),
        };
        let progress = |summary: &Summary| {
            let (seeds, failed) = (summary.seeds, summary.failed.len());
            let which: Vec<String> =
                summary.failed.iter().take(10).map(|(seed, _)| format!(" {seed}")).collect();
            let took = summary.elapsed.as_secs_f64();
            println!("sim: {seeds} seeds in {took:.0} s, {failed} failed{}", which.concat());
        };
        let summary = campaign::campaign(
            self.subject(),
            self.from.unwrap_or(1),
            extent,
            self.nodes,
            progress,
        );
        print_counters(&summary);
        for (seed, fault) in &summary.failed {
            println!("\nseed {seed} failed\n{fault}\nrepeat it: {}", self.repeat_command(*seed));
        }
        if let Some((seed, _)) = summary.failed.first().filter(|_| !self.keep_going) {
            self.report_failure_details(*seed);
        }
        let checks_coverage = summary.seeds >= MIN_SEEDS_FOR_COVERAGE && self.nodes.is_none();
        let missing = if checks_coverage {
            campaign::never_reached(self.subject(), &summary.counters)
        } else {
            Vec::new()
        };
        for name in &missing {
            println!("never reached: {name}");
        }
        println!(
            "{} seeds, each {}, {:.0} simulated node-seconds in {:.1} s: {} failed, {}",
            summary.seeds,
            if self.subject().runs_twice(1) { "twice" } else { "tenth twice" },
            summary.node_seconds,
            summary.elapsed.as_secs_f64(),
            summary.failed.len(),
            coverage_text(checks_coverage, missing.len())
        );
        summary.failed.is_empty() && missing.is_empty()
    }

    /// Writes the seed's full trace to a file, and prints the shrunk plan with the end of its
    /// trace.
    fn report_failure_details(&self, seed: u64) {
        let plan = self.subject().plan(seed, self.nodes);
        let lines = campaign::run(&plan, TraceRetention::All).lines;
        let file = PathBuf::from(TRACE_DIR).join(format!("seed-{seed}.trace"));
        let written = std::fs::create_dir_all(TRACE_DIR)
            .and_then(|()| std::fs::write(&file, lines.join("\n") + "\n"));
        match written {
            Ok(()) => println!("\ntrace of seed {seed}: {}", file.display()),
            Err(why) => println!("\n{}: {why}", file.display()),
        }
        let smaller = self.subject().explain(&plan, TraceRetention::Tail(30), true);
        smaller.run.lines.iter().for_each(|line| println!("{line}"));
        print!("smaller plan of seed {seed}:\n{}", smaller.description);
    }

    fn repeat_command(&self, seed: u64) -> String {
        let stack = self.stack.map_or(String::new(), |stack| format!(" --stack {}", stack.name()));
        let nodes = self.nodes.map_or(String::new(), |nodes| format!(" --nodes {nodes}"));
        let mutant = self.mutant.as_ref().map_or(String::new(), |name| format!(" --mutant {name}"));
        format!("cargo xtask sim{stack} --seed {seed}{nodes}{mutant} --trace")
    }

    fn run_seed(&self, seed: u64) -> bool {
        quiet_panics();
        if let Some(name) = &self.mutant
            && !campaign::activate_mutant(self.subject(), name)
        {
            eprintln!("sim: unknown mutant {name} (release builds have no mutants)");
            return false;
        }
        let plan = match &self.mutant {
            Some(mutant) => self.subject().mutant_plan(mutant, seed),
            None => self.subject().plan(seed, self.nodes),
        };
        let keep = if self.trace { TraceRetention::All } else { TraceRetention::Tail(40) };
        let Explanation { run, second_hash, description } =
            self.subject().explain(&plan, keep, self.shrink);
        if self.trace || run.fault.is_some() {
            run.lines.iter().for_each(|line| println!("{line}"));
        }
        print!("plan of seed {seed}:\n{description}");
        println!("trace {:016x} ({second_hash:016x} the second time)", run.hash);
        if let Some(fault) = &run.fault {
            println!("seed {seed} failed\n{fault}\nrepeat it: {}", self.repeat_command(seed));
        }
        run.fault.is_none() && run.hash == second_hash
    }

    fn run_scenario(&self, file: &Path) -> bool {
        match self.scenario_outcome(file) {
            Ok(passed) => passed,
            Err(why) => {
                println!("{}: {why}", file.display());
                false
            }
        }
    }

    fn scenario_outcome(&self, file: &Path) -> Result<bool, String> {
        let text = std::fs::read_to_string(file).map_err(|why| why.to_string())?;
        let scenario = scenario::parse(&text).map_err(|why| why.to_string())?;
        let keep = if self.trace { TraceRetention::All } else { TraceRetention::Tail(40) };
        let outcome = self.subject().run_scenario(&scenario, self.seed.unwrap_or(1), keep)?;
        if self.trace || !outcome.passed() {
            outcome.lines.iter().for_each(|line| println!("{line}"));
        }
        outcome.failure.iter().for_each(|failure| println!("{}: {failure}", file.display()));
        outcome.violations.iter().for_each(|found| println!("{found}"));
        outcome.missed.iter().for_each(|name| println!("{name} should have found something"));
        let word = if outcome.passed() { "passed" } else { "FAILED" };
        println!("{word} {}: {}", file.display(), scenario.title);
        Ok(outcome.passed())
    }

    #[cfg(debug_assertions)]
    fn run_mutants(&self) -> bool {
        quiet_panics();
        let limit = self.seeds.unwrap_or(DEFAULT_SEEDS);
        let mut mutants = self.subject().mutants();
        if let Some(name) = &self.mutant {
            mutants.retain(|mutant| mutant == name);
            if mutants.is_empty() {
                eprintln!("sim: this stack has no mutant {name}");
                return false;
            }
        }
        let first = self.from.unwrap_or(1);
        let results = campaign::search_mutants(self.subject(), &mutants, first, limit, |result| {
            let (mutant, tried) = (result.mutant, result.tried);
            match &result.found {
                Some((seed, checker)) => println!("{mutant:<16} seed {seed:<6} {checker}"),
                None => println!("{mutant:<16} SURVIVED {tried} seeds"),
            }
        });
        let survived = results.iter().filter(|result| result.found.is_none()).count();
        println!("{} mutants, {survived} survived", results.len());
        survived == 0
    }

    #[cfg(not(debug_assertions))]
    fn run_mutants(&self) -> bool {
        eprintln!("sim: a release build has no mutants; run `cargo xtask sim --mutants`");
        false
    }
}

/// Silences the panic hook, because panics are caught and reported as failures of their seeds.
fn quiet_panics() {
    std::panic::set_hook(Box::new(|_| {}));
}

fn print_counters(summary: &Summary) {
    for (name, count) in &summary.counters.events {
        println!("{count:>10}  {name}");
    }
    for ((daemon, state), count) in &summary.counters.states {
        println!("{count:>10}  state {state} of {daemon}");
    }
    for ((daemon, timer), count) in &summary.counters.timers {
        println!("{count:>10}  timer {timer} of {daemon}");
    }
}

fn stack(name: &str) -> Result<&'static dyn Subject, String> {
    stacks::find(name).map_err(|unknown| unknown.to_string())
}

fn number(text: &str) -> Result<u64, String> {
    text.parse().map_err(|_| format!("\"{text}\" is not a number"))
}

fn nodes(text: &str) -> Result<u32, String> {
    let count = text.parse().ok().filter(|count| (1..=128).contains(count));
    count.ok_or_else(|| format!("\"{text}\" is not a node count from 1 to 128"))
}

fn time(text: &str) -> Result<Duration, String> {
    let invalid = || format!("\"{text}\" is not a duration such as 90s, 10m or 1h");
    let split = text.find(|c: char| !c.is_ascii_digit()).ok_or_else(invalid)?;
    let (count, unit) = text.split_at(split);
    let count: u64 = count.parse().map_err(|_| invalid())?;
    let seconds = match unit {
        "s" => count,
        "m" => count * 60,
        "h" => count * 3600,
        _ => return Err(invalid()),
    };
    Ok(Duration::from_secs(seconds))
}

/// The coverage part of a campaign's summary line. Coverage is not checked in short campaigns.
fn coverage_text(checks_coverage: bool, missing: usize) -> String {
    if checks_coverage {
        format!("{missing} never reached")
    } else {
        format!("reach is judged from {MIN_SEEDS_FOR_COVERAGE} seeds of any size on")
    }
}
