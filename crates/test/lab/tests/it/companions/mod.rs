//! Debian's companion programs, unmodified, on upstream's stack and on Systole's. Most tests are
//! named `companions::STACK::TEST`.

mod booth;
mod exporter;
mod fixture;
mod notifyd;
mod pcs_device;
mod qdevice;
mod votes;

/// Defines a module with the tests of quorum devices, which also run on mixed rings.
macro_rules! stack {
    ($module:ident: $mix:expr $(, $name:ident: $test:path)*) => {
        mod $module {
            use super::*;

            crate::support::tests! {
                ffsplit_chooses_one_of_two_nodes: qdevice::ffsplit_partitions($mix);
                ffsplit_chooses_two_of_four_nodes: qdevice::ffsplit_four_nodes($mix);
                ffsplit_recovers_from_daemon_failures: qdevice::ffsplit_daemon_failures($mix);
                lms_keeps_the_last_node_quorate: qdevice::lms($mix);
                $($name: $test($mix);)*
            }
        }
    };
}

/// Like `stack!`, with all other tests that take a stack.
macro_rules! unmixed_stack {
    ($module:ident: $mix:expr) => {
        stack!(
            $module: $mix,
            full_nodes_add_and_remove_an_ffsplit_device: pcs_device::ffsplit,
            full_nodes_add_and_remove_an_lms_device: pcs_device::lms,
            notifyd_reports_membership_quorum_and_links: notifyd::cluster_events,
            notifyd_reports_clients_by_name: notifyd::client_events,
            full_node_notifyd_sends_dbus_signals: notifyd::dbus_signals,
            booth_grants_revokes_and_moves_a_ticket: booth::manual_moves,
            booth_moves_the_ticket_of_a_lost_site: booth::failover
        );
    };
}

// pcs sets up no cluster of nodes with different versions of Pacemaker, so its tests are unmixed.
unmixed_stack!(reference: "reference");
unmixed_stack!(systole: "ours");
stack!(systole_on_n1: "n1=ours");
stack!(systole_on_n2: "n2=ours");

crate::support::tests! {
    booth_moves_a_ticket_between_the_stacks: booth::manual_moves("n2=ours");
    an_expired_booth_lease_starts_nothing: booth::expired_lease("ours");
    a_manual_booth_ticket_has_no_lease: booth::manual_mode("ours");
    the_exporter_matches_upstream_over_knet: exporter::matches_upstream("knet");
    the_exporter_matches_upstream_over_udpu: exporter::matches_upstream("udpu");
}
