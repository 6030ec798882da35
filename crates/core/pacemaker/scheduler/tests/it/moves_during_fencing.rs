//! [SCHED-80] Which stops on healthy nodes wait for the fencing of another node.

use crate::cluster::{LOST, TestCluster, primitive};
use crate::orders::is_sequence;
use crate::planned::{PLANNED, collective};
use crate::roles::ban;

/// Node three is lost. `db` runs on node two, and prefers node one.
fn moving(resources: &str) -> TestCluster {
    TestCluster::of(3)
        .fencing()
        .option("enable-startup-probes", "false")
        .resource("<primitive id='power' class='stonith' type='fence_dummy'/>")
        .resource(resources)
        .constraint("<rsc_location id='l' rsc='db' node='one' score='50'/>")
        .ran(1, "db", "start", 0)
        .state(2, LOST)
}

/// Adds `app`, which runs on node two and must run with `db`.
fn with_dependent() -> TestCluster {
    moving(&primitive("db", &[], ""))
        .primitive("app", &[], "")
        .ran(1, "app", "start", 0)
        .constraint("<rsc_colocation id='c' rsc='app' with-rsc='db' score='INFINITY'/>")
        .status(PLANNED)
}

fn stop_waits(cluster: &TestCluster, rsc: &str) -> bool {
    is_sequence(cluster, &["stonith-three-reboot", &format!("{rsc}_stop_0")])
}

#[test]
fn a_healthy_resource_is_stopped_after_the_fencing() {
    let waits = |planner| stop_waits(&moving(&primitive("db", &[], "")).status(planner), "db");
    assert_eq!([waits(""), waits(PLANNED)], [false, true]);
}

/// Only node two is unfenced, and `db` prefers node one.
fn unfencing() -> TestCluster {
    TestCluster::of(2)
        .fencing()
        .resource(
            "<primitive id='disk' class='stonith' type='fence_scsi'><meta_attributes id='m'>\
             <nvpair id='p' name='provides' value='unfencing'/></meta_attributes></primitive>",
        )
        .primitive("db", &[], "")
        .constraint("<rsc_location id='l' rsc='db' node='one' score='50'/>")
        .attribute(1, "#node-unfenced", "1")
        .status(PLANNED)
}

#[test]
fn a_healthy_resource_is_stopped_after_the_unfencing_of_its_next_node() {
    let cluster = unfencing().option("enable-startup-probes", "false").ran(1, "db", "start", 0);
    assert!(is_sequence(&cluster, &["stonith-one-on", "db_stop_0"]));
}

/// [SCHED-96]
#[test]
fn no_start_waits_for_a_node_whose_unfencing_has_failed() {
    let failed = || unfencing().attribute(0, "#unfencing-failed", "true");
    let on_one = |cluster: TestCluster| {
        let mut actions = cluster.actions();
        actions.retain(|it| it.ends_with(" one") && !it.starts_with("disk"));
        actions
    };
    assert_eq!(on_one(failed()), ["stonith-one-on one"]);
    assert!(failed().actions().contains(&"db_start_0 two".to_owned()));
    assert!(!is_sequence(&failed(), &["stonith-one-on", "db_start_0"]));
    let later = failed().attribute(0, "#node-unfenced", "1");
    assert_eq!(on_one(later), ["db_monitor_0 one", "db_start_0 one"]);
}

/// [SCHED-96]
#[test]
fn an_active_member_does_not_exempt_its_group_from_a_failed_unfencing() {
    let members = primitive("a", &[("requires", "fencing")], "") + &primitive("b", &[], "");
    let cluster = unfencing()
        .resource(&collective("clone", "all", &[], &collective("group", "g", &[], &members)))
        .attribute(0, "#unfencing-failed", "true")
        .ran(0, "a", "start", 0)
        .ran(1, "a", "start", 0)
        .ran(1, "b", "monitor", 7);
    let mut actions = cluster.actions();
    actions.retain(|it| it.starts_with('b'));
    assert!(matches!(&actions[..], [it] if it.ends_with("_start_0 two")), "{actions:?}");
}

#[test]
fn the_members_of_a_group_and_colocated_resources_wait_together() {
    let members = primitive("db", &[], "") + &primitive("app", &[], "");
    let group =
        moving(&collective("group", "g", &[], &members)).ran(1, "app", "start", 0).status(PLANNED);
    for cluster in [group, with_dependent()] {
        assert!(stop_waits(&cluster, "db") && stop_waits(&cluster, "app"));
    }
}

#[test]
fn resources_that_must_leave_their_node_stop_at_once() {
    for cluster in [
        with_dependent().constraint(&ban("db", "two")),
        with_dependent().attribute(1, "standby", "on"),
        with_dependent().attribute(1, "shutdown", "1699999999"),
    ] {
        assert!(!stop_waits(&cluster, "db") && !stop_waits(&cluster, "app"));
    }
}

#[test]
fn a_resource_whose_start_does_not_wait_moves_at_once() {
    let db = primitive("db", &[("requires", "nothing")], "");
    assert!(!stop_waits(&moving(&db).status(PLANNED), "db"));
}

#[test]
fn a_resource_does_not_outlast_a_lost_prerequisite() {
    let cluster = moving(&primitive("db", &[], ""))
        .primitive("disk", &[], "")
        .ran(2, "disk", "start", 0)
        .constraint("<rsc_order id='o' first='disk' then='db'/>");
    assert!(!stop_waits(&cluster.status(PLANNED), "db"));
}

#[test]
fn the_stop_of_a_disabled_resource_is_not_held_up() {
    let cluster = moving(&primitive("db", &[], ""))
        .primitive("disk", &[("target-role", "Stopped")], "")
        .ran(1, "disk", "start", 0)
        .constraint("<rsc_order id='o' first='disk' then='db' kind='Optional'/>")
        .status(PLANNED);
    assert!(is_sequence(&cluster, &["db_stop_0", "disk_stop_0"]));
    assert!(!stop_waits(&cluster, "disk"));
}

#[test]
fn a_resource_does_not_stay_beside_one_that_it_must_avoid() {
    let cluster = moving(&primitive("db", &[], ""))
        .primitive("other", &[("resource-stickiness", "100")], "")
        .ran(1, "other", "start", 0)
        .constraint("<rsc_colocation id='c' rsc='db' with-rsc='other' score='-INFINITY'/>");
    assert!(!stop_waits(&cluster.status(PLANNED), "db"));
}

#[test]
fn a_lost_instance_or_optional_prerequisite_does_not_hasten_a_stop() {
    let disk = primitive("disk", &[], "");
    let after_clone = moving(&primitive("db", &[], ""))
        .resource(&collective("clone", "disks", &[("interleave", "true")], &disk))
        .constraint("<rsc_order id='o' first='disks' then='db'/>")
        .constraint("<rsc_colocation id='c' rsc='db' with-rsc='disks' score='INFINITY'/>")
        .ran(0, "disk", "start", 0)
        .ran(1, "disk", "start", 0);
    let optional = moving(&primitive("db", &[], ""))
        .resource(&disk)
        .constraint("<rsc_order id='o' first='disk' then='db' kind='Optional'/>");
    for cluster in [after_clone, optional] {
        assert!(stop_waits(&cluster.ran(2, "disk", "start", 0).status(PLANNED), "db"));
    }
}

/// `m` is promoted on node one, and unpromoted beside `db`.
#[test]
fn a_colocation_is_judged_by_its_role_and_node_attribute() {
    let waits = |colocation: &str| {
        let promotable = [("promotable", "true")];
        let cluster = moving(&primitive("db", &[], ""))
            .resource(&collective("clone", "ms", &promotable, &primitive("m", &[], "")))
            .ran(0, "m", "promote", 0)
            .ran(1, "m", "start", 0)
            .attribute(0, "master-m", "10")
            .attribute(0, "site", "a")
            .attribute(1, "site", "a")
            .constraint(&format!(
                "<rsc_colocation id='c' rsc='db' with-rsc='ms' score='INFINITY' {colocation}/>"
            ));
        stop_waits(&cluster.status(PLANNED), "db")
    };
    assert!(waits(""));
    assert!(!waits("with-rsc-role='Promoted'"));
    assert!(waits("with-rsc-role='Promoted' node-attribute='site'"));
}

/// The move of `db` restarts the clone, whose stops wait for the fencing of its lost instance.
#[test]
fn a_restart_behind_a_clone_that_keeps_running_waits_too() {
    let cluster = moving(&primitive("db", &[], ""))
        .resource(&collective("clone", "proxies", &[], &primitive("proxy", &[], "")))
        .primitive("app", &[("resource-stickiness", "100")], "")
        .constraint("<rsc_order id='a' first='db' then='proxies'/>")
        .constraint("<rsc_order id='b' first='proxies' then='app'/>")
        .ran(0, "app", "start", 0);
    let cluster = (0..3).fold(cluster, |cluster, node| cluster.ran(node, "proxy", "start", 0));
    assert!(stop_waits(&cluster.status(PLANNED), "app"));
}

/// [SCHED-99]
#[test]
fn a_resource_that_needs_no_fencing_waits_for_that_of_a_node_that_is_not_lost() {
    let failed_stop = |planner| {
        TestCluster::of(2)
            .fencing()
            .option("enable-startup-probes", "false")
            .resource("<primitive id='power' class='stonith' type='fence_dummy'/>")
            .primitive("db", &[], "")
            .primitive("ip", &[("requires", "nothing")], "")
            .ran(1, "power", "start", 0)
            .ran(1, "db", "stop", 1)
            .ran(1, "ip", "start", 0)
            .status(planner)
    };
    let waits = |cluster: &TestCluster, rsc| {
        let start = format!("{rsc}_start_0");
        assert!(cluster.actions().contains(&format!("{start} one")));
        is_sequence(cluster, &["stonith-two-reboot", &start])
    };
    assert!(!waits(&failed_stop(""), "ip"));
    assert!(waits(&failed_stop(PLANNED), "ip"));
    assert!(!waits(&failed_stop(PLANNED), "power"));
    assert!(!waits(&failed_stop(PLANNED).state(1, LOST), "ip"));
}
