//! The whole stack on the ideal ring.

use sim::TraceRetention;
use sim::campaign::{self, Subject};
use sim::stacks::whole::campaign::IdealCampaign;

#[test]
fn plans_pass_without_datagrams_and_tracing_keeps_their_hash() {
    for seed in 1..=3 {
        let plan = IdealCampaign.plan(seed, None);
        let run = campaign::run(&plan, TraceRetention::Hash);
        assert_eq!(run.fault, None, "seed {seed}");
        assert_eq!(run.counters.events.get("datagram: sent"), None);
        assert_eq!(run.hash, campaign::run(&plan, TraceRetention::All).hash, "seed {seed}");
    }
}
