//! `benchmarks remote`: Pacemaker Remote on upstream's stack and on Systole in turn.
//!
//! docs/BENCHMARKS.md describes the method. No figure is asserted, and a stack that misses a time
//! limit gets that as its result.

mod cluster;
mod frozen;
mod options;
mod report;
mod scale;
mod single;

use std::process::ExitCode;

use lab::layout::MachineLock;
use lab::requirements;

use crate::Outcome;
use cluster::Setup;
use options::{Options, Part};
use report::Report;

pub(crate) use frozen::{PING_CLIENT, run_ping_client};

/// Runs the benchmark and prints its table. It fails if a part could not be measured.
pub(crate) fn run(args: &[String]) -> Outcome {
    let options = Options::parse(args)?;
    let program = &super::lab_program()?;
    requirements::check(lab::Kind::Light)?;
    let _machine = MachineLock::acquire()?;
    let mut report = Report::default();
    let mut is_complete = true;
    let mut stacks = options.stacks.clone();
    for round in 1..=options.rounds {
        for part in &options.parts {
            for stack in &stacks {
                eprintln!("round {round} of {}: {} on {stack}", options.rounds, part.name());
                let setup = Setup { program, options: &options, stack: *stack, part: *part };
                let results = report.of(*stack);
                let measured = match part {
                    Part::Connect => single::connect(&setup, results),
                    Part::Memory => single::memory(&setup, results),
                    Part::Frozen => frozen::measure(&setup, results),
                    Part::Scale => scale::measure(&setup, results),
                };
                // One failure must not discard the minutes that the other parts took.
                if let Err(why) = measured {
                    results.note(format!("{} failed: {why}", part.name()));
                    is_complete = false;
                }
            }
        }
        stacks.reverse();
    }
    print!("{}", report.render(&options.sizes));
    Ok(if is_complete { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
