//! The controller's mutants that a campaign can detect, each with the cluster and faults that
//! reveal it.
//!
//! Most of the controller's mutants are not listed: in a whole cluster another rule masks them, or
//! they need several faults at once. The tests of the cores detect all of them.

use super::faults::SECOND;
use super::races;
use crate::campaign::{DrawFault, Fault, FaultGenerator, Plan};
use crate::stacks::whole::{Part, Shape};

/// A mutant, a predicate for the clusters in which it matters, and the faults that reveal it.
type Hunt = (&'static str, fn(&Shape) -> bool, DrawFault);

const HUNTS: &[Hunt] = &[
    ("CTRL-23/remove", any, races::result_never_comes),
    ("CTRL-25/remove", any, races::fencers_die),
    // While a fencing is pending, this mutant repeats transitions without a pause.
    ("CTRL-28/remove", any, lose_node),
    ("CTRL-28/weaken", any, races::fencers_die),
    ("CTRL-29/weaken", any, races::fencers_die),
    ("CTRL-30/remove", any, FaultGenerator::leave),
    ("CTRL-35/remove", needs_no_quorum, races::controllers_begin_apart),
    ("CTRL-44/remove", migrates_and_freezes, races::split_in_a_move),
    ("CTRL-45/remove", freezes, races::probes_fail_apart),
    ("LRM-2/remove", any, races::controller_dies_in_a_move),
];

/// Each hunting seed starts its search for a suitable cluster at a multiple of this.
const STRIDE: u64 = 1000;

fn lose_node(maker: &mut FaultGenerator, at: u64) {
    let node = maker.node();
    maker.add(at, Fault::Kill(node));
}

fn any(_: &Shape) -> bool {
    true
}

fn needs_no_quorum(shape: &Shape) -> bool {
    shape.either || shape.option("no-quorum-policy") == Some("ignore")
}

fn freezes(shape: &Shape) -> bool {
    shape.option("no-quorum-policy") == Some("freeze")
}

fn migrates(shape: &Shape) -> bool {
    shape.parts.contains(&Part::Migrating)
}

fn migrates_and_freezes(shape: &Shape) -> bool {
    migrates(shape) && freezes(shape)
}

pub(super) fn mutants() -> Vec<&'static str> {
    HUNTS.iter().map(|(mutant, ..)| *mutant).collect()
}

/// A plan that lets the cluster settle, and then applies the mutant's faults.
pub(super) fn plan(mutant: &str, seed: u64) -> Plan {
    let hunt = HUNTS.iter().find(|(name, ..)| *name == mutant);
    let (_, fits, draw) = hunt.expect("only what has a ground is hunted");
    let once = |maker: &mut FaultGenerator, _: &Shape| {
        maker.length = 16 * SECOND;
        draw(maker, 5 * SECOND);
    };
    let seeds = (seed.wrapping_mul(STRIDE)..).filter(|seed| !super::disks::is_drawn(*seed));
    let mut plans = seeds.map(|seed| super::plan(seed, None, once));
    plans.find(|plan| fits(&super::shape(plan))).expect("seeds do not end")
}
