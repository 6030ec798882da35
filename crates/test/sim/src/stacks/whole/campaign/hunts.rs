//! Where planted mistakes matter: the kind of cluster and the faults in which each is looked for.
//!
//! Most mistakes of the controller are not here: in a whole cluster another rule makes up for
//! them, or they need several faults at once. The tests of their cores find every one.

use super::menu::SECOND;
use super::moments;
use crate::campaign::{Draw, Maker, Plan};
use crate::stacks::whole::{Part, Shape};

/// A mutant, the clusters in which it matters, and what must happen to them.
type Ground = (&'static str, fn(&Shape) -> bool, Draw);

const GROUNDS: &[Ground] = &[
    ("CTRL-23/remove", any, moments::result_never_comes),
    ("CTRL-25/remove", any, moments::fencers_die),
    ("CTRL-28/remove", any, moments::fencers_die),
    ("CTRL-28/weaken", any, moments::fencers_die),
    ("CTRL-29/weaken", any, moments::fencers_die),
    ("CTRL-30/remove", any, Maker::leave),
    ("CTRL-35/remove", needs_no_quorum, moments::controllers_begin_apart),
    ("CTRL-39/remove", any, moments::leaves_unprobed),
    ("CTRL-44/remove", migrates_and_freezes, moments::split_in_a_move),
    ("CTRL-45/remove", freezes, moments::probes_fail_apart),
    ("LRM-2/remove", any, moments::controller_dies_in_a_move),
];

/// Seeds among which one is looked for whose cluster is of the wanted kind.
const STRIDE: u64 = 1000;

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
    GROUNDS.iter().map(|(mutant, ..)| *mutant).collect()
}

/// A cluster that has come to rest, and then one fault.
pub(super) fn plan(mutant: &str, seed: u64) -> Plan {
    let ground = GROUNDS.iter().find(|(name, ..)| *name == mutant);
    let (_, fits, draw) = ground.expect("only what has a ground is hunted");
    let once = |maker: &mut Maker, _: &Shape| {
        maker.length = 16 * SECOND;
        draw(maker, 5 * SECOND);
    };
    let seeds = (seed.wrapping_mul(STRIDE)..).filter(|seed| !super::disks::is_drawn(*seed));
    let mut plans = seeds.map(|seed| super::plan(seed, None, once));
    plans.find(|plan| fits(&super::shape(plan))).expect("seeds do not end")
}
