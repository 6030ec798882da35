//! Runs Debian's Pacemaker with Systole's scheduler through starts, failures, moves, standby and
//! node loss.

use crate::support::{matrix, on_ours};

const ALL: &str = "all:pacemaker-schedulerd=ours";
/// Systole's scheduler is used only while n1 is the DC, which varies between runs.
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
