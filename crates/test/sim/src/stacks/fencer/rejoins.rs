//! Operations during which a node leaves and rejoins.

use std::time::Duration;

use pcmk_proto::fencer::options;

use super::cluster::{DETECTION_TIME, FencerCluster};
use super::level;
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

/// [FENCE-37]
#[test]
fn a_slow_device_does_not_fence_a_node_after_a_manual_confirmation() {
    for delay in ["0s", "15s"] {
        let mut sim = FencerCluster::new(3, 1, &[power("power", &[("pcmk_delay_base", delay)])]);
        sim.agent_time = Duration::from_secs(40);
        sim.kill("n3");
        sim.run(DETECTION_TIME * 2);
        let call = sim.fence("n1", "n3", "reboot");
        sim.run(DETECTION_TIME);
        let confirm = "<f st_target='n3' st_device_action='off'/>";
        let confirmation = sim.request("n2", "st_fence", options::MANUAL_ACK, confirm);
        assert!(succeeded(&mut sim, &confirmation));
        sim.restore("n3");
        assert!(!succeeded(&mut sim, &call), "{delay}");
        sim.run(Duration::from_secs(60));
        assert_eq!(sim.power_log, Vec::<String>::new(), "{delay}");
    }
}

/// [FENCE-37]
#[test]
fn a_manual_confirmation_leaves_no_power_feed_off() {
    let mut sim = FencerCluster::new(3, 1, &[power("a", &[]), power("b", &[])]);
    sim.configure(|_, configured| configured.levels = vec![level("n3", 1, &["a", "b"])]);
    sim.agent_time = Duration::from_secs(10);
    let call = sim.fence("n1", "n3", "reboot");
    while sim.power_log.len() < 2 && sim.reply(&call).is_none() {
        sim.run(Duration::from_secs(1));
    }
    let confirm = "<f st_target='n3' st_device_action='off'/>";
    sim.request("n2", "st_fence", options::MANUAL_ACK, confirm);
    assert!(succeeded(&mut sim, &call));
    assert_eq!(sim.power_log, ["a off n3", "b off n3", "a on n3", "b on n3"]);
}
