//! `ring-bench`: the membership daemon beside Corosync's, on rings of three real
//! nodes on this machine. `cargo xtask bench corosync` builds what it needs and
//! runs it.
//!
//! Both stacks have the same configuration and the same clients (`load.c`, on
//! Debian's libcpg). Rounds alternate between them, so that what else happens on
//! the machine meets both; what is compared is medians.

mod ceiling;
mod clock;
mod measure;
mod options;
mod report;
mod ring;

use std::process::ExitCode;

use lab::Stack;
use measure::Measured;
use options::Options;
use ring::Ring;

fn main() -> ExitCode {
    if std::env::args_os().any(|word| word == "--help") {
        println!("{}", options::USAGE);
        return ExitCode::SUCCESS;
    }
    let outcome = Options::parse(std::env::args_os().skip(1)).and_then(|options| run(&options));
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(why) => {
            eprintln!("ring-bench: {why}");
            ExitCode::FAILURE
        }
    }
}

fn run(options: &Options) -> Result<(), String> {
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
