//! Campaigns on the miniature: determinism, random faults and replay.

use sim::TraceRetention;
use sim::campaign::{self, CampaignExtent, Subject};

fn subject() -> &'static dyn Subject {
    sim::stacks::find("miniature").expect("it is in the table")
}

#[test]
fn a_seed_is_one_trace() {
    let mut hashes = std::collections::BTreeSet::new();
    for seed in 1..=20 {
        let plan = subject().plan(seed, None);
        let (one, two) =
            (campaign::run(&plan, TraceRetention::All), campaign::run(&plan, TraceRetention::All));
        let differs = one.lines.iter().zip(&two.lines).find(|(a, b)| a != b);
        assert_eq!(differs, None, "seed {seed}");
        assert_eq!((one.hash, one.lines.len()), (two.hash, two.lines.len()));
        assert_eq!(one.observations, two.observations);
        hashes.insert(one.hash);
    }
    assert_eq!(hashes.len(), 20, "each seed has a trace of its own");
}

#[test]
#[ignore = "long: the simulation tier runs a campaign too"]
fn a_short_campaign_finds_nothing() {
    let summary = campaign::campaign(subject(), 1001, CampaignExtent::Seeds(40), None, |_| {});
    assert_eq!(summary.seeds, 40);
    assert_eq!(summary.failed, []);
    assert!(summary.counters.events.contains_key("fault: cut"));
}

#[test]
fn recordings_replay_to_the_same_outputs() {
    for seed in 1..=5 {
        let plan = campaign::Plan { shadow: true, ..subject().plan(seed, None) };
        let run = campaign::run(&plan, TraceRetention::Hash);
        assert_eq!(run.fault, None, "seed {seed}");
        let alone = campaign::run(&campaign::Plan { shadow: false, ..plan }, TraceRetention::Hash);
        assert_eq!(run.hash, alone.hash, "the shadow changes nothing");
    }
}
