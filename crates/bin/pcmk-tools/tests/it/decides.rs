//! Compares the scheduler's decisions with those of Pacemaker 2.1.5 on random clusters.
//! `sched_cases::versions` accounts for the later upstream commits. Any other difference is an
//! error, except on the seeds in [`UNEXPLAINED`].
//!
//! For a longer campaign, set `SYSTOLE_SCHED_SEEDS` to the number of clusters. The differences on
//! the additional seeds are only printed.

use std::path::Path;

use compare::based::ScratchDir;
use sched_cases::campaign::{Campaign, Outcome};
use sched_cases::compare::{Depth, Program};

use crate::OURS;

/// The default number of clusters.
const SEEDS: u64 = 40;
/// The seeds whose difference has not been traced to an upstream commit. Remove a seed when it
/// no longer differs.
const UNEXPLAINED: [u64; 2] = [15, 35];

#[test]
fn decisions_match_upstream_except_for_known_changes() {
    let requested = std::env::var("SYSTOLE_SCHED_SEEDS").ok().and_then(|text| text.parse().ok());
    let scratch = ScratchDir::new().expect("a directory");
    let campaign = Campaign {
        reference: Program::standalone(Path::new("/usr/sbin/crm_simulate")),
        ours: Program::multi_call(Path::new(OURS)),
        newer: None,
        recorded: None,
        depth: Depth::Decisions,
        scratch: scratch.path().to_owned(),
        budget: 0,
    };
    let (mut found, mut seeds) = (Vec::new(), Vec::new());
    let counts = campaign.run(0..requested.unwrap_or(SEEDS), None, &mut |seed, outcome| {
        if let Outcome::Differs(difference, _) = outcome {
            found.push(format!("seed {seed}: {difference:?}"));
            seeds.push(seed);
        }
    });
    let counts = counts.expect("both can be run; for the reference's: cargo xtask setup");
    println!("{}", found.join("\n"));
    println!("{} the same, {} not explained", counts.same, found.len());
    assert!(counts.same > counts.refused, "{} are the same", counts.same);
    let compared = SEEDS.min(requested.unwrap_or(SEEDS));
    seeds.retain(|seed| *seed < compared);
    assert_eq!(seeds, Vec::from_iter(UNEXPLAINED.into_iter().filter(|seed| *seed < compared)));
}
