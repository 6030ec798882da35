//! Daemons of ours inside Debian's Pacemaker, on one, two and all nodes; and each of Debian's
//! inside our stack. Every run has the first case of each test, `SYSTOLE_LONG=1` all.

use crate::support::{long, on_mix};

/// Daemons die, a node dies, nodes and the whole cluster stop and start.
const LIFE: [&str; 3] =
    ["03-node-killed.scn", "daemons/01-killed.scn", "daemons/02-stop-and-start.scn"];
const DC_IN_EACH_STATE: &str = "daemons/03-dc-in-each-state.scn";

/// A test for each mix.
macro_rules! swaps {
    ($($name:ident: $mix:expr, $more:expr;)*) => {$(
        #[test]
        fn $name() {
            swap(&$mix, $more);
        }
    )*};
}

swaps! {
    our_controller_on_one_node: ours(1, &["pacemaker-controld"]), &[DC_IN_EACH_STATE];
    our_controller_on_two_nodes: ours(2, &["pacemaker-controld"]), &[DC_IN_EACH_STATE];
    our_controller_on_all_nodes: ours(3, &["pacemaker-controld"]), &[DC_IN_EACH_STATE];
    our_attributes_and_supervisor_on_one_node: ours(1, &["pacemaker-attrd", "pacemakerd"]), &[];
    our_attributes_and_supervisor_on_two_nodes: ours(2, &["pacemaker-attrd", "pacemakerd"]), &[];
    our_attributes_and_supervisor_on_all_nodes: ours(3, &["pacemaker-attrd", "pacemakerd"]), &[];
    debians_corosync_in_our_stack: debians("corosync"), &[];
    debians_supervisor_in_our_stack: debians("pacemakerd"), &[];
    debians_cib_manager_in_our_stack: debians("pacemaker-based"), &[];
    debians_fencer_in_our_stack: debians("pacemaker-fenced"), &[];
    debians_executor_in_our_stack: debians("pacemaker-execd"), &[];
    debians_attributes_in_our_stack: debians("pacemaker-attrd"), &[];
    debians_scheduler_in_our_stack: debians("pacemaker-schedulerd"), &[];
    debians_controller_in_our_stack: debians("pacemaker-controld"), &[];
}

fn swap(mix: &str, more: &[&str]) {
    let count = if long() { usize::MAX } else { 1 };
    for file in LIFE.iter().chain(more).take(count) {
        on_mix(file, mix);
    }
}

/// These daemons are ours on the first nodes.
fn ours(nodes: u32, daemons: &[&str]) -> String {
    let on = |node| daemons.iter().map(move |daemon| format!("n{node}:{daemon}=ours"));
    (1..=nodes).flat_map(on).collect::<Vec<_>>().join(",")
}

fn debians(daemon: &str) -> String {
    format!("ours,all:{daemon}=reference")
}
