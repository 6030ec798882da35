//! Seeds with random faults, and regression seeds. `WHOLE_SEEDS` sets the number of random ones.
//! `cargo xtask sim --stack whole` runs the same seeds faster, and can repeat one.

use sim::campaign::{CampaignExtent, campaign, never_reached};
use sim::stacks::whole::campaign::{FailoverCampaign, Generated, RemoteCampaign, WholeCampaign};

/// A campaign of this many seeds must reach every state, timer and fault.
const ENOUGH_TO_REACH_ALL: u64 = 300;

fn number(name: &str) -> Option<u64> {
    std::env::var(name).ok()?.parse().ok()
}

#[test]
fn random_faults_do_no_harm() {
    let (first, count) = (number("WHOLE_FROM").unwrap_or(1), number("WHOLE_SEEDS").unwrap_or(4));
    let summary = campaign(&WholeCampaign, first, CampaignExtent::Seeds(count), None, |summary| {
        eprintln!("{} seeds, {} failed", summary.seeds, summary.failed.len());
    });
    let failed: Vec<String> =
        summary.failed.iter().map(|(seed, why)| format!("seed {seed}: {why}")).collect();
    assert!(failed.is_empty(), "{} of {count} seeds failed\n{}", failed.len(), failed.join("\n"));
    let missing = never_reached(&WholeCampaign, &summary.counters);
    assert!(count < ENOUGH_TO_REACH_ALL || missing.is_empty(), "never reached: {missing:?}");
}

#[test]
fn every_failover_trial_passes_with_and_without_the_option() {
    for subject in [FailoverCampaign::Fast, FailoverCampaign::Usual, FailoverCampaign::MaxPause] {
        assert_eq!(campaign(&subject, 1, CampaignExtent::Seeds(13), None, |_| {}).failed, []);
    }
}

/// [KNET-24] An isolated node returns at the end of `max_pause`, and is the representative.
#[test]
fn a_commit_token_is_repeated_when_its_link_comes_up() {
    let one = CampaignExtent::Seeds(1);
    let summary = campaign(&FailoverCampaign::MaxPause, 649_028_053_372, one, None, |_| {});
    assert_eq!(summary.failed, []);
}

/// [CTRL-34] A controller exits during its shutdown, before a new DC has had its history.
#[test]
fn the_shutdown_request_of_an_unknown_member_does_not_end_the_wait_for_it() {
    let summary = campaign(&WholeCampaign, 371_838_040_444, CampaignExtent::Seeds(1), None, |_| {});
    assert_eq!(summary.failed, []);
}

/// [TRANS-18] A guest dies while its probes fill the job limit of its host.
#[test]
fn a_connection_is_monitored_despite_the_job_limit() {
    let summary = campaign(&Generated::Random, 207_195, CampaignExtent::Seeds(1), None, |_| {});
    assert_eq!(summary.failed, []);
}

/// A revised plan starts the last of five ordered resources, a promoted instance migrates, and diskless sbd
/// resets the last hosts of a remote node.
#[test]
fn rare_events_get_true_forecasts() {
    for seed in [195_014, 649_028_091_107, 649_028_091_323] {
        let summary = campaign(&Generated::Forecasts, seed, CampaignExtent::Seeds(1), None, |_| {});
        assert_eq!(summary.failed, []);
    }
}

/// Overlapping faults with lost records, most of them on two nodes.
#[test]
#[ignore = "long: slow regression seeds"]
fn rare_incidents_get_true_reports() {
    for seed in [10_063, 10_329, 10_641, 11_440, 12_527, 13_410, 13_684, 14_859] {
        let summary = campaign(&Generated::Incidents, seed, CampaignExtent::Seeds(1), None, |_| {});
        assert_eq!(summary.failed, []);
    }
}

/// [JOURNAL-9] Faults of remote nodes, guests, their hosts and their containers.
#[test]
#[ignore = "long: slow regression seeds"]
fn incidents_on_remote_nodes_get_true_reports() {
    let faults = [222_002, 222_062, 222_066, 222_192, 222_246, 222_713];
    let shutdowns_and_failed_migrations = [228_227, 228_281, 229_348, 229_772, 229_938, 230_634];
    let lost_fencing_requests = [233_472, 233_495];
    let others = shutdowns_and_failed_migrations.into_iter().chain(lost_fencing_requests);
    for seed in faults.into_iter().chain(others) {
        let summary = campaign(&Generated::Incidents, seed, CampaignExtent::Seeds(1), None, |_| {});
        assert_eq!(summary.failed, []);
    }
}

/// [SCHED-19] A deleted clone loses quorum with its promoted node. [SCHED-39] A move deletes the
/// promotion scores on which it depends. [REM-38] A remote node in standby is lost with its host.
/// [LRM-22] The demotion of a dead instance has `on-fail=ignore`. [SCHED-49] The removal
/// of a node leaves a promoted instance beyond `clone-max`.
#[test]
fn rare_clusters_come_to_rest_in_time() {
    for seed in [386_112, 387_239, 375_020, 402_066, 403_115] {
        let summary = campaign(&Generated::Random, seed, CampaignExtent::Seeds(1), None, |_| {});
        assert_eq!(summary.failed, []);
    }
}

/// [MIGRATE-2] A new DC stops both ends of a migration, and their clocks differ.
#[test]
fn a_stopped_migration_is_not_shown_as_active() {
    let summary = campaign(&Generated::Random, 408_444, CampaignExtent::Seeds(1), None, |_| {});
    assert_eq!(summary.failed, []);
}

/// Without quorum, an instance's stop is ordered after a stop on a lost remote node.
#[test]
fn no_promotion_is_announced_for_an_instance_that_cannot_stop() {
    let summary = campaign(&Generated::Random, 409_946, CampaignExtent::Seeds(1), None, |_| {});
    assert_eq!(summary.failed, []);
}

/// [PLAN-2] Both cluster nodes are fenced after the ban of a service that runs on a remote node.
#[test]
fn a_banned_service_is_probed_on_a_reachable_remote_node_after_a_restart() {
    let summary = campaign(&Generated::Incidents, 225_143, CampaignExtent::Seeds(1), None, |_| {});
    assert_eq!(summary.failed, []);
}

/// Repeated identical updates kept the CIB managers from comparing their copies.
#[test]
fn copies_that_went_apart_in_a_join_become_equal() {
    let summary = campaign(&WholeCampaign, 1721, CampaignExtent::Seeds(1), None, |_| {});
    assert_eq!(summary.failed, []);
}

/// Two transitions had the same number, so a cancelled monitor of the first confirmed a pending
/// stop of the second, and the resource was started elsewhere.
#[test]
fn a_refresh_during_a_move_starts_nothing_twice() {
    let summary = campaign(&WholeCampaign, 7_000_491, CampaignExtent::Seeds(1), None, |_| {});
    assert_eq!(summary.failed, []);
}

/// A failed `migrate_from` expired during maintenance, and the resource was started on the source
/// without a stop on the target.
#[test]
fn a_failed_migration_is_stopped_after_its_failure_timeout() {
    assert_eq!(
        campaign(&WholeCampaign, 12_003_441, CampaignExtent::Seeds(1), None, |_| {}).failed,
        []
    );
}

/// The target's clock was behind, so its pending `migrate_from` had expired at once. The source
/// lost quorum and recovered the resource.
#[test]
fn a_pending_migration_with_an_old_timestamp_starts_nothing_twice() {
    assert_eq!(
        campaign(&WholeCampaign, 12_003_500, CampaignExtent::Seeds(1), None, |_| {}).failed,
        []
    );
}

/// With `no-quorum-policy=ignore`, two fenced nodes returned in different partitions. Each
/// inherited a CIB that showed the other as down, and started the resources.
#[test]
fn two_dcs_without_quorum_do_not_take_each_other_for_down() {
    assert_eq!(
        campaign(&WholeCampaign, 14_000_116, CampaignExtent::Seeds(1), None, |_| {}).failed,
        []
    );
}

/// The DC lost power during its shutdown, before the only other node had its CIB. That node kept
/// the DC's `shutdown` attribute and did not fence it.
#[test]
fn a_dc_that_is_lost_during_its_shutdown_is_fenced() {
    assert_eq!(
        campaign(&WholeCampaign, 15_002_221, CampaignExtent::Seeds(1), None, |_| {}).failed,
        []
    );
}

/// A probe failed, and the DC recovered the resource while it ran on a member without a controller.
#[test]
fn a_failed_probe_does_not_start_what_an_unknown_member_runs() {
    assert_eq!(
        campaign(&WholeCampaign, 16_001_693, CampaignExtent::Seeds(1), None, |_| {}).failed,
        []
    );
}

#[test]
fn members_with_bad_disks_stay_in_the_cluster() {
    for seed in [7, 18, 29] {
        assert_eq!(
            campaign(&WholeCampaign, seed, CampaignExtent::Seeds(1), None, |_| {}).failed,
            []
        );
    }
}

#[test]
fn the_dc_stops_waiting_for_a_fenced_node_that_seemed_to_be_back() {
    let mut counters = sim::Counters::default();
    for seed in [13, 36, 59] {
        let summary = campaign(&WholeCampaign, seed, CampaignExtent::Seeds(1), None, |_| {});
        assert_eq!(summary.failed, []);
        counters.merge(&summary.counters);
    }
    assert!(counters.timers.contains_key(&("pacemaker-controld", "fenced")));
}

#[test]
fn faults_on_remote_nodes_do_no_harm() {
    assert_eq!(campaign(&RemoteCampaign, 1, CampaignExtent::Seeds(2), None, |_| {}).failed, []);
}

/// Fencing failed until the failure of the connection had expired, and the lost node counted as
/// online again.
#[test]
fn a_lost_remote_node_stays_lost_after_its_failure_timeout() {
    assert_eq!(campaign(&RemoteCampaign, 11, CampaignExtent::Seeds(1), None, |_| {}).failed, []);
}

/// A connection migrated to a node that had rebooted unnoticed, and its resources counted as
/// running.
#[test]
fn a_remote_node_that_reboots_before_a_migration_is_probed() {
    assert_eq!(campaign(&RemoteCampaign, 78, CampaignExtent::Seeds(1), None, |_| {}).failed, []);
}

/// 80: a join replaced the CIB, which lost a stop on a remote node. 112: a late `shutdown`
/// attribute prevented the reconnect. 131: a stop went to the old host after a takeover. 144: a
/// guest's fencing and a remote node's connection waited for each other.
#[test]
#[ignore = "long: slow regression seeds"]
fn remote_nodes_recover_from_joins_shutdowns_and_takeovers() {
    for seed in [80, 112, 131, 144] {
        assert_eq!(
            campaign(&RemoteCampaign, seed, CampaignExtent::Seeds(1), None, |_| {}).failed,
            []
        );
    }
}

/// Two connections were lost before their monitors had started. Each node stayed online after its
/// fencing, so its probes failed and it was fenced again.
#[test]
fn a_remote_node_without_a_monitor_is_not_fenced_in_a_loop() {
    assert_eq!(campaign(&RemoteCampaign, 1118, CampaignExtent::Seeds(1), None, |_| {}).failed, []);
}

/// The host was lost during a remote node's shutdown, and the attribute kept the node offline.
#[test]
fn a_remote_node_returns_after_an_interrupted_shutdown() {
    assert_eq!(campaign(&RemoteCampaign, 1395, CampaignExtent::Seeds(1), None, |_| {}).failed, []);
}

/// A resource was to migrate to a remote node whose connection had a stop left from its own
/// migration. The graph had a `migrate_from` and no `migrate_to`.
#[test]
fn a_migration_to_a_remote_node_does_not_skip_its_first_half() {
    assert_eq!(campaign(&RemoteCampaign, 1576, CampaignExtent::Seeds(1), None, |_| {}).failed, []);
}

/// A remote node lost its new host before its probes, and its connection could start nowhere else.
/// It was not fenced, although another partition had started a resource on it.
#[test]
#[ignore = "long: slow regression seeds"]
fn an_unprobed_remote_node_without_a_host_is_fenced() {
    assert_eq!(campaign(&RemoteCampaign, 1711, CampaignExtent::Seeds(1), None, |_| {}).failed, []);
}

/// A connection's restart waited for a stop on its node, the stop for a probe there, and the probe
/// for the restart. In the second seed, a guest's start was between the stop and the probe.
#[test]
fn a_connection_restarts_although_its_node_has_stops_and_probes_left() {
    for seed in [2472, 23_001_122] {
        assert_eq!(
            campaign(&RemoteCampaign, seed, CampaignExtent::Seeds(1), None, |_| {}).failed,
            []
        );
    }
}

/// A minority reconnected to a rebooted node. The CIB that won the next join still had the monitors
/// from before the reboot, so the node's resources counted as running.
#[test]
fn a_join_does_not_bring_back_a_remote_nodes_old_history() {
    assert_eq!(campaign(&RemoteCampaign, 3020, CampaignExtent::Seeds(1), None, |_| {}).failed, []);
}

/// A remote node began to shut down during the migration of its connection, refused the new host,
/// and was fenced.
#[test]
fn a_connection_migrates_during_its_nodes_shutdown() {
    assert_eq!(campaign(&RemoteCampaign, 3433, CampaignExtent::Seeds(1), None, |_| {}).failed, []);
}

/// A former host's clock was behind, so it seemed to host the connection still. With
/// `no-quorum-policy=freeze`, two partitions fenced the remote node and started its resources.
#[test]
fn only_one_frozen_partition_recovers_a_remote_nodes_resources() {
    assert_eq!(campaign(&RemoteCampaign, 4055, CampaignExtent::Seeds(1), None, |_| {}).failed, []);
}

/// A connection was stopped for lack of quorum between its start and the probes. The instance that
/// was promoted on its node was then unknown, and another was promoted.
#[test]
fn a_connection_that_stops_before_its_probes_holds_promotions_back() {
    assert_eq!(campaign(&RemoteCampaign, 5337, CampaignExtent::Seeds(1), None, |_| {}).failed, []);
}

/// The controller of a guest's host restarted. The guest counted as fenced before the probe had
/// found its container running, and its resource was started elsewhere.
#[test]
fn a_guest_is_not_taken_for_fenced_before_its_container_is_probed() {
    assert_eq!(
        campaign(&RemoteCampaign, 24_001_529, CampaignExtent::Seeds(1), None, |_| {}).failed,
        []
    );
}

/// With `no-quorum-policy=freeze`, three partitions took a guest without a container for fenced,
/// and each started its resource.
#[test]
#[ignore = "long: slow regression seeds"]
fn no_frozen_partition_recovers_the_resources_of_a_guest_without_a_host() {
    assert_eq!(
        campaign(&RemoteCampaign, 24_002_145, CampaignExtent::Seeds(1), None, |_| {}).failed,
        []
    );
}

/// A join request arrived after the integration timeout, and its node stayed pending.
#[test]
fn a_node_joins_although_its_request_was_late() {
    assert_eq!(
        campaign(&RemoteCampaign, 24_001_638, CampaignExtent::Seeds(1), None, |_| {}).failed,
        []
    );
}

/// A transition was aborted between a connection's `migrate_to` and `migrate_from`. The next one
/// chose another host, and fenced the healthy node.
#[test]
fn an_abort_during_a_connections_migration_does_not_fence_its_node() {
    assert_eq!(
        campaign(&RemoteCampaign, 25_000_366, CampaignExtent::Seeds(1), None, |_| {}).failed,
        []
    );
}

/// A host's clock was six minutes ahead of the DC's when its connection failed.
#[test]
#[ignore = "long: slow regression seeds"]
fn unequal_clocks_do_not_delay_a_reconnect() {
    assert_eq!(
        campaign(&RemoteCampaign, 25_001_100, CampaignExtent::Seeds(1), None, |_| {}).failed,
        []
    );
}

/// In maintenance mode, the cancels on a disconnected guest failed, and each failure caused another
/// transition with the same cancels.
#[test]
fn maintenance_mode_with_a_lost_guest_causes_no_loop_of_transitions() {
    assert_eq!(
        campaign(&RemoteCampaign, 26_001_410, CampaignExtent::Seeds(1), None, |_| {}).failed,
        []
    );
}

/// The request to clear an expired failure arrived just after a new one, and deleted that. The lost
/// remote node then counted as online for good.
#[test]
fn clearing_an_old_failure_does_not_hide_a_lost_connection() {
    assert_eq!(
        campaign(&RemoteCampaign, 27_001_787, CampaignExtent::Seeds(1), None, |_| {}).failed,
        []
    );
}

/// A connection had migrated away and back. With unequal clocks its first migration seemed
/// unfinished, and completing it hid a reboot of the remote node.
#[test]
fn a_connection_that_has_returned_does_not_repeat_its_old_migration() {
    assert_eq!(
        campaign(&RemoteCampaign, 28_000_652, CampaignExtent::Seeds(1), None, |_| {}).failed,
        []
    );
}

/// A remote node rebooted while its connection migrated, and the old host's controller restarted.
#[test]
fn a_reboot_during_a_migration_is_noticed_without_the_old_host() {
    assert_eq!(
        campaign(&RemoteCampaign, 29_000_373, CampaignExtent::Seeds(1), None, |_| {}).failed,
        []
    );
}

/// The same, but the old host lost power, which was noticed only after the takeover.
#[test]
fn a_reboot_during_a_migration_is_noticed_by_the_uptime() {
    assert_eq!(
        campaign(&RemoteCampaign, 30_001_589, CampaignExtent::Seeds(1), None, |_| {}).failed,
        []
    );
}

/// A resource had migrated away and back. With unequal clocks its first migration seemed
/// unfinished, so the next one skipped `migrate_to`.
#[test]
fn a_resource_that_has_returned_does_not_continue_its_old_migration() {
    assert_eq!(
        campaign(&WholeCampaign, 393_505_047_484, CampaignExtent::Seeds(1), None, |_| {}).failed,
        []
    );
}
