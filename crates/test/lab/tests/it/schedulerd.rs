//! Debian's Pacemaker on our scheduler: starts, failures, moves, standby, nodes that die.

use crate::support::{matrix, on_ours};

const ALL: &str = "all:pacemaker-schedulerd=ours";
/// Of the DC that may be another node each time.
const ONE: &str = "n1:pacemaker-schedulerd=ours";

matrix! {
    run on_ours;
    mixes { on_all_nodes: ALL, on_one_node: ONE, }
    files {
        service: "02-service.scn",
        node_killed: "03-node-killed.scn",
        minority_cut: "04-minority-cut.scn",
        minority_without_fencing: "05-minority-no-fencing.scn",
        standby: "sched/01-standby.scn",
        failure: "sched/02-failure.scn",
        moves: "sched/03-moves.scn",
    }
}

matrix! {
    run on_ours;
    mixes { upstream: "reference", }
    files {
        standby: "sched/01-standby.scn",
        failure: "sched/02-failure.scn",
        moves: "sched/03-moves.scn",
    }
}
