//! [SCHED-75, REM-36] A remote node's new address may lead to another machine.

use crate::cluster::{LOST, TestCluster, entry};
use crate::orders::assert_sequence;
use crate::planned::{PLANNED, connection, location, without_probes};

/// `db` runs on `far`, which node one has connected before `server` was set.
fn readdressed() -> TestCluster {
    without_probes(2)
        .fencing()
        .resource("<primitive id='power' class='stonith' type='fence_x'/>")
        .resource(
            "<primitive id='far' class='ocf' provider='pacemaker' type='remote'>\
             <instance_attributes id='i'><nvpair id='s' name='server' value='b'/>\
             </instance_attributes></primitive>",
        )
        .primitive("db", &[], "")
        .constraint(&location("db", "far", "100"))
        .status(&format!(
            "<node_state id='far' uname='far' remote_node='true' in_ccm='true'><lrm id='far'>\
             <lrm_resources>{}</lrm_resources></lrm></node_state>",
            entry("db", "start", 0)
        ))
}

#[test]
fn a_connection_does_not_migrate_to_a_new_address_when_its_host_leaves() {
    for attribute in ["standby", "shutdown"] {
        let small = |planner| {
            let small = readdressed().history(0, connection("far", "start", 0));
            small.attribute(0, attribute, "1").status(planner)
        };
        let migration = "far_migrate_to_0 one".to_owned();
        assert!(small("").actions().contains(&migration));
        assert!(!small(PLANNED).actions().contains(&migration));
        assert_sequence(&small(PLANNED), &["db_stop_0", "far_stop_0", "far_start_0", "db_start_0"]);
    }
}

#[test]
fn a_held_connection_is_not_recovered_instead_of_a_fencing() {
    let hold = "<planner><hold operation='connect' node='far' resources='far' reason='' remedy=''/></planner>";
    let lost = |planner| {
        readdressed().history(0, connection("far", "start", 0)).state(0, LOST).status(planner)
    };
    let is_fenced =
        |small: &TestCluster| small.actions().contains(&"stonith-far-reboot far".to_owned());
    assert!(!is_fenced(&lost(PLANNED)));
    // The second input has lost the host's history to its fencing or to a join.
    for small in [lost(hold), readdressed().status(hold)] {
        assert!(is_fenced(&small), "{:?}", small.actions());
        assert!(!small.actions().iter().any(|it| it.starts_with("far_start_0")));
        assert!(!format!("{:?}", small.plan().fence_reports()).contains("revoked"));
        assert_sequence(&small, &["stonith-far-reboot", "db_start_0"]);
    }
}
