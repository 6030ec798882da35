//! Pacemaker Remote with real daemons. Every test runs for each pair of a cluster stack and a
//! pacemaker-remoted, and is named `remote::CLUSTER::REMOTED::TEST`. The tests in `pid_1` need no
//! cluster.

mod addresses;
mod administration;
mod basics;
mod bundles;
mod failures;
mod fixture;
mod frozen_peers;
mod guests;
mod init;
mod keys;
mod proxy;
mod qemu;
mod shells;
mod watchdog;

use lab::Stack;

use crate::support::tests;

/// Whose programs run on the cluster nodes and on the remote node, tools included.
#[derive(Clone, Copy, Debug)]
struct Pair {
    cluster: Stack,
    remoted: Stack,
}

macro_rules! pair {
    ($module:ident: $cluster:ident, $remoted:ident $(, $name:ident: $test:path)*) => {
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
                a_node_without_sbd_refuses_watchdog_fencing: watchdog::without_sbd(PAIR);
                a_burst_of_large_queries_is_answered: proxy::burst_of_queries(PAIR);
                a_wrong_key_fails_the_start: keys::wrong(PAIR);
                a_missing_key_fails_the_start: keys::missing_in_cluster(PAIR);
                a_missing_key_on_the_node_fails_the_start: keys::missing_on_remote(PAIR);
                full_nodes_are_added_and_removed_by_pcs: shells::pcs(PAIR);
                full_guests_are_added_and_removed_by_pcs: shells::pcs_guest(PAIR);
                crmsh_manages_the_node: shells::crmsh(PAIR);
                acls_apply_by_node_name: administration::acls(PAIR);
                maintenance_leaves_resources_running: administration::maintenance(PAIR);
                crm_node_removes_the_node: administration::removal(PAIR);
                a_failed_guest_is_recovered: guests::guest(PAIR);
                a_podman_bundle_fails_over: bundles::promotable(PAIR);
                a_podman_bundle_without_addresses_moves: bundles::mobile(PAIR);
                a_qemu_guest_is_recovered_and_fails_over: qemu::lifecycle(PAIR);
                a_cut_off_qemu_guest_is_destroyed: qemu::cut_off(PAIR);
                $($name: $test(PAIR);)*
            }
        }
    };
}

macro_rules! cluster {
    ($module:ident: $cluster:ident) => {
        mod $module {
            pair!(upstream_remoted: $cluster, Reference);
            // The additional tests need what pacemaker-remoted 2.1.5 lacks: a clean shutdown, and an
            // answer to sbd. The last two depend only on the cluster's stack.
            pair!(
                our_remoted: $cluster, Ours,
                a_cut_off_node_resets_itself_with_sbd: watchdog::cut_off,
                an_idle_node_is_released_from_sbd: watchdog::released,
                the_node_is_checked_without_corosync: basics::check_on_the_node,
                full_nodes_are_removed_while_connected: shells::pcs_while_connected,
                the_cluster_reconnects_after_a_shutdown: basics::reconnect_after_shutdown,
                a_dead_node_is_retried_without_fencing: failures::retried_without_fencing,
                a_service_fails_during_an_attempt: failures::recovery_during_an_attempt
            );
        }
    };
}

cluster!(upstream_cluster: Reference);
cluster!(our_cluster: Ours);

/// Pacemaker 2.1.5 neither serves nor fetches schemas.
#[test]
fn newer_schemas_are_fetched_from_the_cluster() {
    proxy::schemas_are_fetched(Pair { cluster: Stack::Ours, remoted: Stack::Ours });
}

mod pid_1 {
    use super::*;

    tests! {
        upstream_remoted_loads_the_environment_file: init::environment_file(Stack::Reference);
        upstream_remoted_reaps_orphans: init::orphans(Stack::Reference);
        upstream_remoted_passes_on_the_exit_status: init::exit_status(Stack::Reference);
        our_remoted_loads_the_environment_file: init::environment_file(Stack::Ours);
        our_remoted_reaps_orphans: init::orphans(Stack::Ours);
        our_remoted_passes_on_the_exit_status: init::exit_status(Stack::Ours);
        our_remoted_exits_promptly_on_sigterm: init::sigterm();
    }
}

/// Upstream's controller stays connected to the node.
#[test]
fn a_connected_node_is_reset_by_sbd_on_request() {
    watchdog::fenced_on_request(Pair { cluster: Stack::Ours, remoted: Stack::Ours });
}

#[test]
fn sbd_reads_the_cib_at_a_feature_set_above_that_of_its_libraries() {
    watchdog::cut_off_after_a_raise(Pair { cluster: Stack::Ours, remoted: Stack::Ours });
}

#[test]
fn no_watchdog_is_trusted_after_a_stop_in_maintenance() {
    watchdog::stopped_in_maintenance(Pair { cluster: Stack::Ours, remoted: Stack::Ours });
}

#[test]
fn a_remote_node_that_leaves_a_service_withdraws_its_watchdog() {
    watchdog::stopped_with_an_unmanaged_service(Pair {
        cluster: Stack::Ours,
        remoted: Stack::Ours,
    });
}

#[test]
fn a_node_without_an_approved_shutdown_withdraws_its_watchdog() {
    watchdog::controller_killed_during_a_shutdown(Pair {
        cluster: Stack::Ours,
        remoted: Stack::Ours,
    });
}

#[test]
fn a_node_that_abandons_a_service_resets_itself() {
    watchdog::service_abandoned_during_a_shutdown(Pair {
        cluster: Stack::Ours,
        remoted: Stack::Ours,
    });
}

#[test]
fn a_remote_node_that_is_stopped_while_cut_off_resets_itself() {
    watchdog::stopped_while_cut_off(Pair { cluster: Stack::Ours, remoted: Stack::Ours });
}

#[test]
fn why_names_the_cause_of_the_fencing_of_a_remote_node() {
    failures::fenced_for_a_ticket(Pair { cluster: Stack::Ours, remoted: Stack::Ours });
}
