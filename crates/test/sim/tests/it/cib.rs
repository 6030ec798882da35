//! The CIB manager in the simulator: seeds and replay.

use sim::TraceRetention;
use sim::campaign::{self, CampaignExtent, Plan, Subject};

fn subject() -> &'static dyn Subject {
    sim::stacks::find("cib").expect("it is a subject")
}

#[test]
fn a_seed_is_one_trace() {
    for seed in 1..=3 {
        let plan = subject().plan(seed, None);
        let (one, two) =
            (campaign::run(&plan, TraceRetention::All), campaign::run(&plan, TraceRetention::All));
        let differs = one.lines.iter().zip(&two.lines).find(|(a, b)| a != b);
        assert_eq!(differs, None, "seed {seed}");
        assert_eq!((one.hash, one.lines.len()), (two.hash, two.lines.len()));
    }
}

#[test]
#[ignore = "long: a full campaign"]
fn a_short_campaign_finds_nothing() {
    let summary = campaign::campaign(subject(), 7001, CampaignExtent::Seeds(6), None, |_| {});
    assert_eq!((summary.seeds, summary.failed), (6, vec![]));
}

/// Regression seeds, in which a client received two replies: to a transaction that was shared with
/// older peers (1), and to a rejected upgrade on the primary (3).
#[test]
fn seeds_that_found_something_find_nothing_any_more() {
    for seed in [1, 3] {
        let run = campaign::run(&subject().plan(seed, None), TraceRetention::Hash);
        assert_eq!(run.fault, None, "seed {seed}");
    }
}

#[test]
fn recordings_replay_to_the_same_outputs() {
    for seed in 1..=2 {
        let plan = Plan { shadow: true, ..subject().plan(seed, None) };
        let run = campaign::run(&plan, TraceRetention::Hash);
        assert_eq!(run.fault, None, "seed {seed}");
        let alone = campaign::run(&Plan { shadow: false, ..plan }, TraceRetention::Hash);
        assert_eq!(run.hash, alone.hash, "the shadow changes nothing");
    }
}
