//! `sched-cases`: what a reference's `crm_simulate` and ours decide about clusters from seeds.

use std::path::PathBuf;
use std::process::ExitCode;

use sched_cases::campaign::{Campaign, Outcome};
use sched_cases::compare::{Depth, Program};
use sched_cases::recorded::Recorded;

const USAGE: &str = "usage: sched-cases --ours PCMK-TOOLS [--reference CRM_SIMULATE] \
     [--newer CRM_SIMULATE] [--cases DIR] [--compare all|decisions] \
     [--seeds N] [--from SEED] [--budget N] [--keep DIR] [--scratch DIR] [--at-most N]";

struct Asked {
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

fn asked() -> Option<Asked> {
    let mut asked = Asked {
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
            "--ours" => asked.ours = value.into(),
            "--reference" => asked.reference = value.into(),
            "--cases" => asked.cases = Some(value.into()),
            "--compare" => asked.depth = depth(&value)?,
            "--newer" => asked.newer = Some(value.into()),
            "--seeds" => asked.seeds = value.parse().ok()?,
            "--from" => asked.from = value.parse().ok()?,
            "--budget" => asked.budget = value.parse().ok()?,
            "--keep" => asked.keep = Some(value.into()),
            "--scratch" => asked.scratch = Some(value.into()),
            "--at-most" => asked.at_most = Some(value.parse().ok()?),
            _ => return None,
        }
    }
    (!asked.ours.as_os_str().is_empty()).then_some(asked)
}

fn depth(word: &str) -> Option<Depth> {
    match word {
        "all" => Some(Depth::All),
        "decisions" => Some(Depth::Decisions),
        _ => None,
    }
}

fn main() -> ExitCode {
    let Some(asked) = asked() else {
        eprintln!("{USAGE}");
        return ExitCode::from(2);
    };
    match run(&asked) {
        Ok(within) if within => ExitCode::SUCCESS,
        Ok(_) => ExitCode::FAILURE,
        Err(why) => {
            eprintln!("sched-cases: {why}");
            ExitCode::FAILURE
        }
    }
}

/// Whether no more differ than may.
fn run(asked: &Asked) -> std::io::Result<bool> {
    let temporary = tempfile::tempdir()?;
    let scratch = asked.scratch.as_deref().unwrap_or(temporary.path());
    std::fs::create_dir_all(scratch)?;
    if let Some(keep) = &asked.keep {
        std::fs::create_dir_all(keep)?;
    }
    let campaign = Campaign {
        reference: Program::alone(&asked.reference),
        ours: Program::of_many(&asked.ours),
        newer: asked.newer.as_deref().map(Program::alone),
        recorded: asked.cases.as_deref().map(Recorded::read).transpose()?,
        depth: asked.depth,
        scratch: scratch.to_owned(),
        budget: asked.budget,
    };
    let seeds = asked.from..asked.from + asked.seeds;
    let counts = campaign.run(seeds, asked.keep.as_deref(), &mut tell)?;
    std::fs::remove_dir_all(scratch)?;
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
    Ok(asked.at_most.is_none_or(|most| differing <= most))
}

fn tell(seed: u64, outcome: &Outcome) {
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
