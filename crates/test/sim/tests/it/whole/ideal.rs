//! The whole stack on the ideal ring.

use sim::Keep;
use sim::campaign::{self, Subject};
use sim::stacks::whole::campaign::IdealCluster;

#[test]
fn plans_pass_without_datagrams_and_tracing_keeps_their_hash() {
    for seed in 1..=3 {
        let plan = IdealCluster.plan(seed, None);
        let run = campaign::run(&plan, Keep::Hash);
        assert_eq!(run.fault, None, "seed {seed}");
        assert_eq!(run.counters.things.get("datagram: sent"), None);
        assert_eq!(run.hash, campaign::run(&plan, Keep::All).hash, "seed {seed}");
    }
}
