//! Runs single Systole daemons in Debian's Pacemaker on one, two and all nodes, and each of
//! Debian's daemons in Systole's stack.

use crate::support::{matrix, on_mix};

matrix! {
    run on_mix;
    mixes {
        our_controller_on_one_node: ours(1, &["pacemaker-controld"]),
        our_controller_on_two_nodes: ours(2, &["pacemaker-controld"]),
        our_controller_on_all_nodes: ours(3, &["pacemaker-controld"]),
    }
    files {
        node_killed: "03-node-killed.scn",
        daemons_killed: "daemons/01-killed.scn",
        stop_and_start: "daemons/02-stop-and-start.scn",
        dc_killed_in_each_state: "daemons/03-dc-in-each-state.scn",
    }
}

matrix! {
    run on_mix;
    mixes {
        our_attributes_and_supervisor_on_one_node: ours(1, &["pacemaker-attrd", "pacemakerd"]),
        our_attributes_and_supervisor_on_two_nodes: ours(2, &["pacemaker-attrd", "pacemakerd"]),
        our_attributes_and_supervisor_on_all_nodes: ours(3, &["pacemaker-attrd", "pacemakerd"]),
        debians_corosync_in_our_stack: debians("corosync"),
        debians_supervisor_in_our_stack: debians("pacemakerd"),
        debians_cib_manager_in_our_stack: debians("pacemaker-based"),
        debians_fencer_in_our_stack: debians("pacemaker-fenced"),
        debians_executor_in_our_stack: debians("pacemaker-execd"),
        debians_attributes_in_our_stack: debians("pacemaker-attrd"),
        debians_scheduler_in_our_stack: debians("pacemaker-schedulerd"),
        debians_controller_in_our_stack: debians("pacemaker-controld"),
    }
    files {
        node_killed: "03-node-killed.scn",
        daemons_killed: "daemons/01-killed.scn",
        stop_and_start: "daemons/02-stop-and-start.scn",
    }
}

/// The mix in which these daemons are Systole's on the first `nodes` nodes.
fn ours(nodes: u32, daemons: &[&str]) -> String {
    let on = |node| daemons.iter().map(move |daemon| format!("n{node}:{daemon}=ours"));
    (1..=nodes).flat_map(on).collect::<Vec<_>>().join(",")
}

pub(crate) fn debians(daemon: &str) -> String {
    format!("ours,all:{daemon}=reference")
}
