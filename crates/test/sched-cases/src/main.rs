//! `sched-cases`: compares upstream's `crm_simulate` with Systole's on CIBs generated from seeds.

use std::path::PathBuf;
use std::process::ExitCode;

use sched_cases::campaign::{Campaign, Outcome};
use sched_cases::compare::{Depth, Program};
use sched_cases::recorded::Recorded;

const USAGE: &str = "usage: sched-cases --ours PCMK-TOOLS [--reference CRM_SIMULATE] \
     [--newer CRM_SIMULATE] [--cases DIR] [--compare all|decisions] \
     [--seeds N] [--from SEED] [--budget N] [--keep DIR] [--scratch DIR] [--at-most N]";

struct Options {
    ours: PathBuf,
    reference: PathBuf,
    newer: Option<PathBuf>,
    cases: Option<PathBuf>,
    depth: Depth,
    seeds: u64,
    from: u64,
    budget: usize,
    keep: Option<PathBuf>,
    scratch: Option<PathBuf>,
    at_most: Option<usize>,
}

fn parse_options() -> Option<Options> {
    let mut options = Options {
        ours: PathBuf::new(),
        reference: PathBuf::from("/usr/sbin/crm_simulate"),
        newer: None,
        cases: None,
        depth: Depth::All,
        seeds: 100,
        from: 0,
        budget: 400,
        keep: None,
        scratch: None,
        at_most: None,
    };
    let mut args = std::env::args().skip(1);
    while let Some(name) = args.next() {
        let value = args.next()?;
        match name.as_str() {
            "--ours" => options.ours = value.into(),
            "--reference" => options.reference = value.into(),
            "--cases" => options.cases = Some(value.into()),
            "--compare" => options.depth = depth(&value)?,
            "--newer" => options.newer = Some(value.into()),
            "--seeds" => options.seeds = value.parse().ok()?,
            "--from" => options.from = value.parse().ok()?,
            "--budget" => options.budget = value.parse().ok()?,
            "--keep" => options.keep = Some(value.into()),
            "--scratch" => options.scratch = Some(value.into()),
            "--at-most" => options.at_most = Some(value.parse().ok()?),
            _ => return None,
        }
    }
    (!options.ours.as_os_str().is_empty()).then_some(options)
}

fn depth(word: &str) -> Option<Depth> {
    match word {
        "all" => Some(Depth::All),
        "decisions" => Some(Depth::Decisions),
        _ => None,
    }
}

fn main() -> ExitCode {
    let Some(options) = parse_options() else {
        eprintln!("{USAGE}");
        return ExitCode::from(2);
    };
    match run(&options) {
        Ok(within) if within => ExitCode::SUCCESS,
        Ok(_) => ExitCode::FAILURE,
        Err(why) => {
            eprintln!("sched-cases: {why}");
            ExitCode::FAILURE
        }
    }
}

/// Runs the campaign. Returns whether the number of differences is within `--at-most`.
fn run(options: &Options) -> std::io::Result<bool> {
    let parent = options.scratch.clone().unwrap_or_else(std::env::temp_dir);
    std::fs::create_dir_all(&parent)?;
    let scratch = tempfile::tempdir_in(parent)?;
    if let Some(keep) = &options.keep {
        std::fs::create_dir_all(keep)?;
    }
    let campaign = Campaign {
        reference: Program::standalone(&options.reference),
        ours: Program::multi_call(&options.ours),
        newer: options.newer.as_deref().map(Program::standalone),
        recorded: options.cases.as_deref().map(Recorded::read).transpose()?,
        depth: options.depth,
        scratch: scratch.path().to_owned(),
        budget: options.budget,
    };
    let seeds = options.from..options.from + options.seeds;
    let counts = campaign.run(seeds, options.keep.as_deref(), &mut print_outcome)?;
    scratch.close()?;
    for (title, classes) in [("of version", &counts.of_version), ("classes", &counts.classes)] {
        println!("\n{title}:");
        let mut classes: Vec<_> = classes.iter().collect();
        classes.sort_by_key(|(_, seeds)| std::cmp::Reverse(seeds.len()));
        for (class, seeds) in classes {
            println!("{:5}  {class}  {:?}", seeds.len(), &seeds[..seeds.len().min(8)]);
        }
    }
    let (same, refused, differing) = (counts.same, counts.refused, counts.differing());
    let of_version: usize = counts.of_version.values().map(Vec::len).sum();
    println!(
        "{same} the same, {of_version} of version, {differing} differing, {refused} not taken by \
         the reference"
    );
    Ok(options.at_most.is_none_or(|limit| differing <= limit))
}

fn print_outcome(seed: u64, outcome: &Outcome) {
    match outcome {
        Outcome::Same => {}
        Outcome::Refused(why, _) => println!("{seed}: refused: {why}"),
        Outcome::Differs(found, cib) | Outcome::OfVersion(found, cib) => {
            let of = if matches!(outcome, Outcome::OfVersion(..)) { "of version, " } else { "" };
            println!("{seed}: {of}{} ({} elements)", found.part, cib.count());
            println!("  - {}\n  + {}", found.theirs, found.ours);
        }
    }
}
