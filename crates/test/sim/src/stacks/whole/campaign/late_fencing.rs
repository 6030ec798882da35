//! A lost node rejoins before it is fenced, and then does not answer the DC's join offer
//! [CTRL-17]. Random faults produce this less than once in a thousand seeds.

use sansio::observe::Node;

use super::faults::SECOND;
use crate::campaign::{Fault, FaultGenerator};

const FENCER: &str = "pacemaker-fenced";
const COROSYNC: &str = "corosync";

/// Whether the plan of this seed is drawn by [`draw`].
pub(super) fn is_drawn(seed: u64) -> bool {
    seed % 23 == 13
}

pub(super) fn draw(maker: &mut FaultGenerator) {
    let target = maker.node();
    let others: Vec<Node> = maker.nodes.iter().copied().filter(|node| *node != target).collect();
    let (lost, back, fenced) = (8 * SECOND, 12 * SECOND, 17 * SECOND);
    maker.add(lost, Fault::Kill(target));
    maker.add(back, Fault::Boot(target));
    // The membership stalls after the fencing and before the token timeout, so the DC still takes
    // the target for a member when it learns of the fencing.
    let stalled = maker.later(fenced, 150, 450);
    for node in others {
        maker.add(lost, Fault::Pause(node, FENCER));
        maker.add(fenced, Fault::Resume(node, FENCER));
        maker.add(stalled, Fault::Pause(node, COROSYNC));
        maker.add(stalled + 3 * SECOND, Fault::Resume(node, COROSYNC));
    }
    maker.length = fenced + 15 * SECOND;
}
