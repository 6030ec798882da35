//! Pacemaker Remote with real daemons. Every test runs for each pair of a cluster stack and a
//! pacemaker-remoted, and is named `remote::CLUSTER::REMOTED::TEST`.

mod administration;
mod basics;
mod failures;
mod fixture;
mod frozen_peers;
mod guests;
mod keys;
mod shells;

use lab::Stack;

use crate::support::tests;

/// Whose programs run on the cluster nodes and on the remote node, tools included.
#[derive(Clone, Copy, Debug)]
struct Pair {
    cluster: Stack,
    remoted: Stack,
}

macro_rules! pair {
    ($module:ident: $cluster:ident, $remoted:ident) => {
        mod $module {
            use crate::remote::*;

            const PAIR: Pair = Pair { cluster: Stack::$cluster, remoted: Stack::$remoted };

            tests! {
                a_resource_runs_and_the_connection_moves: basics::connection_moves(PAIR);
                tools_work_on_the_node: basics::tools_work(PAIR);
                the_other_stacks_tools_work_on_the_node: basics::other_tools_work(PAIR);
                sigterm_moves_resources: basics::graceful_stop(PAIR);
                a_killed_node_is_fenced: failures::fenced_after(PAIR, &["kill", "3"]);
                a_frozen_node_is_fenced: failures::fenced_after(PAIR, &["freeze", "3"]);
                a_cut_off_node_is_fenced: failures::fenced_after(PAIR, &["cut", "1,2", "3"]);
                frozen_nodes_do_not_stop_the_dc: frozen_peers::other_nodes_are_still_managed(PAIR);
                the_node_survives_its_connection_host: failures::host_killed(PAIR);
                reconnect_interval_delays_the_return: failures::reconnect_interval(PAIR);
                a_wrong_key_fails_the_start: keys::wrong(PAIR);
                a_missing_key_fails_the_start: keys::missing_in_cluster(PAIR);
                a_missing_key_on_the_node_fails_the_start: keys::missing_on_remote(PAIR);
                full_nodes_are_added_and_removed_by_pcs: shells::pcs(PAIR);
                crmsh_manages_the_node: shells::crmsh(PAIR);
                acls_apply_by_node_name: administration::acls(PAIR);
                maintenance_leaves_resources_running: administration::maintenance(PAIR);
                crm_node_removes_the_node: administration::removal(PAIR);
                a_failed_guest_is_recovered: guests::guest(PAIR);
                a_podman_bundle_fails_over: guests::bundle(PAIR);
            }
        }
    };
}

mod upstream_cluster {
    pair!(upstream_remoted: Reference, Reference);
    pair!(our_remoted: Reference, Ours);
}

mod our_cluster {
    pair!(upstream_remoted: Ours, Reference);
    pair!(our_remoted: Ours, Ours);
}
