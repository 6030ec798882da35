//! The mutants of the rules for remote nodes, each with the faults that reveal it.
//!
//! The other mutants need rarer combinations of faults, or concern ACLs, sbd and schemas, which
//! are not simulated. The tests of the cores detect all of them.

use sansio::observe::Node;

use super::faults::{self, RemoteDraw};
use super::{CONNECTED_NS, races};
use crate::campaign::{Fault, FaultGenerator};
use crate::stacks::whole::campaign::faults::SECOND;

const HUNTS: &[(&str, RemoteDraw)] = &[
    ("REM-3/remove", faults::reboot),
    ("REM-3/weaken", faults::kill),
    ("REM-9/remove", races::start_goes_unrecorded),
    ("REM-9/weaken", races::start_goes_unrecorded),
    ("REM-38/remove", races::only_the_dc_knows_of_a_start),
    ("REM-38/weaken", races::start_goes_unrecorded),
    ("RMD-1/remove", leave_slowly),
];

/// The remote node stops while the agents are slow, so that its resources need more time than the
/// controller has for acknowledging the shutdown.
fn leave_slowly(maker: &mut FaultGenerator, remote: Node, at: u64) {
    maker.add(at, Fault::Agents([0; 4], 15 * SECOND));
    maker.add(at, Fault::Stop(remote));
}

pub(super) fn mutants() -> Vec<&'static str> {
    HUNTS.iter().map(|(mutant, _)| *mutant).collect()
}

/// The faults for one mutant, on a cluster that has connected to `remote`.
pub(super) fn draw(maker: &mut FaultGenerator, mutant: &str, remote: Node) {
    let (_, draw) = HUNTS.iter().find(|(name, _)| *name == mutant).expect("the mutant is hunted");
    maker.length = 60 * SECOND;
    draw(maker, remote, CONNECTED_NS);
}
