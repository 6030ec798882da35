//! `benchmarks corosync`: compares Systole's Corosync with upstream's, on rings of three lab nodes.
//! `cargo xtask bench corosync` builds the programs that it needs.
//!
//! Both stacks have the same configuration and the same client (`load.c`, on Debian's libcpg).
//! Rounds alternate between them, so other load on the machine affects both, and the medians are
//! compared.

mod ceiling;
mod clock;
mod measure;
mod options;
mod report;
mod ring;

use std::process::ExitCode;

use lab::Stack;

use crate::Outcome;
use measure::Measured;
use options::Options;
use ring::Ring;

pub(crate) fn run(args: &[String]) -> Outcome {
    if args.iter().any(|arg| arg == "--help") {
        println!("{}", options::USAGE);
    } else {
        bench(&Options::parse(args)?)?;
    }
    Ok(ExitCode::SUCCESS)
}

fn bench(options: &Options) -> Result<(), String> {
    ring::compile(&options.programs.load)?;
    let mut both = [Measured::new(Stack::Reference), Measured::new(Stack::Ours)];
    if options.wants("load") {
        rounds(options, &mut both, measure::load)?;
    }
    if options.wants("formation") {
        for measured in &mut both {
            let ring = Ring::start(&options.programs, measured.stack)?;
            measure::formation(options, &ring, measured)?;
        }
    }
    if options.wants("membership") {
        for measured in &mut both {
            let ring = Ring::start(&options.programs, measured.stack)?;
            measure::membership(options, &ring, measured)?;
        }
    }
    if options.wants("idle") {
        let programs = &options.programs;
        let start = |stack| Ring::start(programs, stack);
        let rings = [start(Stack::Reference)?, start(Stack::Ours)?];
        measure::idle(options, &rings, &mut both)?;
    }
    report::print(options, &both, ceiling::megabytes_per_second()?);
    Ok(())
}

/// Each round measures both stacks, each time on fresh rings, in alternating order.
fn rounds(
    options: &Options,
    both: &mut [Measured; 2],
    measure: fn(&Options, &Ring, &mut Measured) -> Result<(), String>,
) -> Result<(), String> {
    for round in 0..options.rounds {
        let order = if round % 2 == 0 { [0, 1] } else { [1, 0] };
        for index in order {
            if !options.measures(both[index].name()) {
                continue;
            }
            let measured = &mut both[index];
            eprintln!("round {} of {}: {}", round + 1, options.rounds, measured.name());
            let ring = Ring::start(&options.programs, measured.stack)?;
            measure(options, &ring, measured)?;
        }
    }
    Ok(())
}
