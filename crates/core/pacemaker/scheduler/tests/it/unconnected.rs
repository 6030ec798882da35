//! [SCHED-145] Promotable clones, while a remote node has yet to be connected.

use crate::cluster::{TestCluster, primitive};
use crate::planned::{FAR, PLANNED, collective, without_probes};

/// A clone with this last action on the only cluster node, and a score on the remote node.
fn cluster(last_action: &str, remote_score: i32) -> TestCluster {
    let far = format!(
        "<node_state id='far' uname='far' remote_node='true' in_ccm='false'><transient_attributes \
         id='far'><instance_attributes id='far-status'><nvpair id='far-score' name='master-db' \
         value='{remote_score}'/></instance_attributes></transient_attributes></node_state>"
    );
    let meta = [("promotable", "true"), ("clone-max", "2")];
    without_probes(1)
        .resource(FAR)
        .resource(&collective("clone", "dbs", &meta, &primitive("db", &[], "")))
        .ran(0, "db", last_action, 0)
        .attribute(0, "master-db", "10")
        .status(&far)
}

#[test]
fn a_switchover_waits_for_the_connection() {
    let preference = "<rsc_location id='l' rsc='dbs' role='Promoted' node='far' score='50'/>";
    let demotes = |planner| {
        let actions = cluster("promote", 20).constraint(preference).status(planner).actions();
        actions.contains(&"db_demote_0 one".to_owned())
    };
    assert_eq!(["", PLANNED].map(demotes), [true, false]);
}

#[test]
fn a_promotion_elsewhere_waits_for_no_start_on_the_remote_node() {
    let starts = |planner| {
        let actions = cluster("start", 5).status(planner).actions();
        assert!(actions.contains(&"db_promote_0 one".to_owned()), "{actions:?}");
        actions.contains(&"dbs_running_0".to_owned())
    };
    assert_eq!(["", PLANNED].map(starts), [true, false]);
}
