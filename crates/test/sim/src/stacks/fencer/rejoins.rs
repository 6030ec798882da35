//! Operations during which a node leaves and rejoins.

use std::time::Duration;

use pcmk_proto::fencer::options;

use super::cluster::{DETECTION_TIME, FencerCluster};
use super::talks::{power, succeeded};

/// [FENCE-33]
#[test]
fn a_reboot_completes_a_watchdog_fencing_unless_the_node_was_idle_before() {
    for was_idle in [false, true] {
        let mut sim = FencerCluster::new(3, 1, &[]);
        sim.configure(|_, configured| configured.watchdog_ms = 10_000);
        if was_idle {
            sim.report_idle("n1", 3);
        }
        sim.partition(&[&["n1", "n2"], &["n3"]]);
        sim.run(DETECTION_TIME * 2);
        let call = sim.fence("n1", "n3", "reboot");
        sim.run(Duration::from_secs(3));
        sim.partition(&[]);
        sim.run(DETECTION_TIME * 2);
        sim.report_idle("n1", 3);
        assert_eq!(succeeded(&mut sim, &call), !was_idle);
    }
}

#[test]
fn a_peers_history_does_not_end_an_operation_of_its_owner() {
    let mut sim = FencerCluster::new(3, 1, &[power("power", &[("pcmk_delay_base", "30s")])]);
    sim.kill("n3");
    sim.run(DETECTION_TIME * 2);
    let call = sim.fence("n1", "n3", "reboot");
    for parts in [&[&["n1"][..], &["n2"]][..], &[]] {
        sim.run(DETECTION_TIME * 2);
        sim.partition(parts);
    }
    sim.run(DETECTION_TIME * 2);
    sim.request("n2", "st_fence_history", options::BROADCAST, "");
    assert!(succeeded(&mut sim, &call));
}
