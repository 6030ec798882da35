//! Operations during which a node leaves and rejoins.

use std::time::Duration;

use pcmk_proto::fencer::options;

use super::cluster::{DETECTION_TIME, FencerCluster};
use super::talks::{power, wait_for_success};

/// [FENCE-33]
#[test]
fn a_reboot_completes_a_watchdog_fencing_unless_the_node_was_idle_before() {
    for was_idle in [false, true] {
        let mut cluster = FencerCluster::new(3, 1, &[]);
        cluster.configure(|_, configured| configured.watchdog_ms = 10_000);
        if was_idle {
            cluster.report_idle("n1", 3);
        }
        cluster.partition(&[&["n1", "n2"], &["n3"]]);
        cluster.run(DETECTION_TIME * 2);
        let call = cluster.fence("n1", "n3", "reboot");
        cluster.run(Duration::from_secs(3));
        cluster.partition(&[]);
        cluster.run(DETECTION_TIME * 2);
        cluster.report_idle("n1", 3);
        assert_eq!(wait_for_success(&mut cluster, &call), !was_idle);
    }
}

#[test]
fn a_peers_history_does_not_end_an_operation_of_its_owner() {
    let mut cluster = FencerCluster::new(3, 1, &[power("power", &[("pcmk_delay_base", "30s")])]);
    cluster.kill("n3");
    cluster.run(DETECTION_TIME * 2);
    let call = cluster.fence("n1", "n3", "reboot");
    for parts in [&[&["n1"][..], &["n2"]][..], &[]] {
        cluster.run(DETECTION_TIME * 2);
        cluster.partition(parts);
    }
    cluster.run(DETECTION_TIME * 2);
    cluster.request("n2", "st_fence_history", options::BROADCAST, "");
    assert!(wait_for_success(&mut cluster, &call));
}
