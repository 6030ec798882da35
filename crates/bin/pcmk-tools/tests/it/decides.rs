//! What is decided beside Debian's 2.1.5, on clusters from seeds. What upstream has changed
//! since then is told by its commit (`sched_cases::versions`); whatever else differs counts
//! as an error, except on the seeds in [`UNEXPLAINED`].
//!
//! `SYSTOLE_SCHED_SEEDS` says how many clusters there are, for longer campaigns, which tell
//! what they find.

use std::path::Path;

use compare::based::Folder;
use sched_cases::campaign::{Campaign, Outcome};
use sched_cases::compare::{Depth, Program};

use crate::OURS;

/// How many clusters are looked at.
const SEEDS: u64 = 40;
/// The seeds whose difference has not been traced to an upstream commit. Remove a seed when it
/// no longer differs.
const UNEXPLAINED: [u64; 2] = [15, 35];

#[test]
fn as_debians_but_for_what_has_changed() {
    let asked = std::env::var("SYSTOLE_SCHED_SEEDS").ok().and_then(|text| text.parse().ok());
    let folder = Folder::new().expect("a folder");
    let campaign = Campaign {
        reference: Program::alone(Path::new("/usr/sbin/crm_simulate")),
        ours: Program::of_many(Path::new(OURS)),
        newer: None,
        recorded: None,
        depth: Depth::Decisions,
        scratch: folder.path().to_owned(),
        budget: 0,
    };
    let (mut found, mut seeds) = (Vec::new(), Vec::new());
    let counts = campaign.run(0..asked.unwrap_or(SEEDS), None, &mut |seed, outcome| {
        if let Outcome::Differs(difference, _) = outcome {
            found.push(format!("seed {seed}: {difference:?}"));
            seeds.push(seed);
        }
    });
    let counts = counts.expect("both can be run; for the reference's: cargo xtask setup");
    println!("{}", found.join("\n"));
    println!("{} the same, {} not explained", counts.same, found.len());
    assert!(counts.same > counts.refused, "{} are the same", counts.same);
    let compared = SEEDS.min(asked.unwrap_or(SEEDS));
    seeds.retain(|seed| *seed < compared);
    assert_eq!(seeds, Vec::from_iter(UNEXPLAINED.into_iter().filter(|seed| *seed < compared)));
}
