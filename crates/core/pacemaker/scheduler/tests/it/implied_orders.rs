//! Orders that matter only after a failure, during a pending action, or for a repeated action.

use crate::cluster::{TestCluster, entry, primitive};
use crate::guests::with_fencing;
use crate::orders::{assert_sequence, is_sequence};
use crate::planned::{FAR, PLANNED, collective, connection, without_probes};
use crate::roles::{ban, does, monitored};

const PROMOTABLE: (&str, &str) = ("promotable", "true");
const STOPPED_MONITOR: &str =
    "<operations><op id='s' name='monitor' interval='17' role='Stopped'/></operations>";

/// [SCHED-15]
#[test]
fn a_dependent_waits_for_the_pending_start_that_meets_clone_min() {
    let pending = entry("db", "start", 193).replace("op-status=\"0\"", "op-status=\"-1\"");
    let small = without_probes(1)
        .resource(&collective("clone", "dbs", &[("clone-min", "1")], &primitive("db", &[], "")))
        .primitive("app", &[], "")
        .constraint("<rsc_order id='o' first='dbs' then='app'/>")
        .history(0, pending);
    assert_sequence(&small, &["db_start_0", "app_start_0"]);
}

/// [SCHED-15]
#[test]
fn a_dependent_waits_for_the_pending_start_that_meets_a_set_without_require_all() {
    let pending = entry("db", "start", 193).replace("op-status=\"0\"", "op-status=\"-1\"");
    let small = without_probes(1)
        .resource(&collective("group", "dbs", &[], &primitive("db", &[], "")))
        .primitive("spare", &[("target-role", "Stopped")], "")
        .primitive("app", &[], "")
        .constraint(
            "<rsc_order id='o'><resource_set id='a' sequential='false' require-all='false'>
             <resource_ref id='dbs'/><resource_ref id='spare'/></resource_set>
             <resource_set id='b'><resource_ref id='app'/></resource_set></rsc_order>",
        )
        .history(0, pending);
    assert_sequence(&small, &["db_start_0", "app_start_0"]);
}

/// [SCHED-74]
#[test]
fn the_restart_of_an_interleaved_instance_restarts_the_dependents_of_its_clone() {
    let restarts = |planner| {
        let clone = |id, meta, member| collective("clone", id, meta, &primitive(member, &[], ""));
        let small = without_probes(1)
            .primitive("disk", &[], "")
            .resource(&clone("locks", &[], "lock"))
            .resource(&clone("mounts", &[("interleave", "true")], "mount"))
            .resource(&clone("dbs", &[], "db"))
            .constraint("<rsc_order id='a' first='disk' then='locks'/>")
            .constraint("<rsc_order id='b' first='locks' then='mounts'/>")
            .constraint("<rsc_order id='c' first='mounts' then='dbs'/>")
            .ran(0, "lock", "start", 0)
            .ran(0, "mount", "start", 0)
            .ran(0, "db", "start", 0)
            .status(planner);
        assert!(does(&small, "mount_stop_0"), "{:?}", small.actions());
        does(&small, "db_stop_0") && is_sequence(&small, &["db_stop_0", "mount_stop_0"])
    };
    assert_eq!([restarts(""), restarts(PLANNED)], [false, true]);
}

/// [SCHED-67]
#[test]
fn a_prerequisite_outlasts_an_instance_whose_demotion_has_failed() {
    let waits = |planner| {
        let small = without_probes(1)
            .resource(&collective("clone", "dbs", &[PROMOTABLE], &primitive("db", &[], "")))
            .primitive("disk", &[("target-role", "Stopped")], "")
            .constraint("<rsc_order id='o' first='disk' then='dbs' then-action='promote'/>")
            .ran(0, "disk", "start", 0)
            .ran(0, "db", "demote", 1);
        is_sequence(&small.status(planner), &["db_stop_0", "disk_stop_0"])
    };
    assert_eq!([waits(""), waits(PLANNED)], [false, true]);
}

/// [SCHED-69]
#[test]
fn a_dependent_waits_for_the_unfencing_that_its_primary_waits_for() {
    let waits = |planner| {
        let small = TestCluster::of(1)
            .fencing()
            .option("enable-startup-probes", "false")
            .resource("<primitive id='power' class='stonith' type='fence_dummy'/>")
            .primitive("disk", &[("requires", "unfencing")], "")
            .primitive("db", &[("requires", "fencing")], "")
            .primitive("address", &[("requires", "fencing")], "")
            .constraint("<rsc_order id='o' first='disk' then='db'/>")
            .constraint("<rsc_colocation id='c' rsc='address' with-rsc='db' score='INFINITY'/>");
        is_sequence(&small.status(planner), &["stonith-one-on", "address_start_0"])
    };
    assert_eq!([waits(""), waits(PLANNED)], [false, true]);
}

/// [SCHED-70]
#[test]
fn a_repeated_promotion_is_followed_by_its_monitor() {
    let ops = "<operations><op id='p' name='monitor' interval='10' role='Promoted'/></operations>";
    let is_monitored = |planner| {
        let small = without_probes(1)
            .resource(&collective("clone", "dbs", &[PROMOTABLE], &primitive("db", &[], ops)))
            .primitive("disk", &[], "")
            .constraint("<rsc_order id='o' first='disk' then='dbs' then-action='promote'/>")
            .attribute(0, "master-db", "10")
            .history(0, monitored("promote", 10_000, 8))
            .status(planner);
        assert!(does(&small, "db_promote_0 one"), "{:?}", small.actions());
        does(&small, "db_monitor_10000 one")
    };
    assert_eq!([is_monitored(""), is_monitored(PLANNED)], [false, true]);
}

fn waits_for_cancellation(cluster: &TestCluster, task: &str) -> bool {
    let plan = cluster.plan();
    let synapses = &plan.graph().synapses;
    let find = |task: &str| {
        let actions = synapses.iter().map(|it| (&it.actions[0], &it.inputs));
        let mut of_primitives = actions.filter(|(it, _)| it.resource.is_some());
        of_primitives.find(|(it, _)| it.header.operation.as_str() == task).unwrap()
    };
    find(task).1.iter().any(|input| input.id() == find("cancel").0.header.id)
}

/// [SCHED-71]
#[test]
fn the_monitor_of_the_stopped_role_ends_before_a_start_for_a_promotion() {
    let waits = |planner| {
        let db = primitive("db", &[], STOPPED_MONITOR);
        let small = without_probes(1)
            .resource(&collective("clone", "dbs", &[PROMOTABLE, ("globally-unique", "true")], &db))
            .attribute(0, "master-db:0", "10")
            .history(0, monitored("stop", 17_000, 7).replace("\"db", "\"db:0"));
        waits_for_cancellation(&small.status(planner), "start")
    };
    assert_eq!([waits(""), waits(PLANNED)], [false, true]);
}

/// [SCHED-71]
#[test]
fn the_monitor_of_the_stopped_role_ends_before_a_migration_begins() {
    let waits = |planner| {
        let small = without_probes(2)
            .primitive("db", &[("allow-migrate", "true")], STOPPED_MONITOR)
            .constraint(&ban("db", "one"))
            .ran(0, "db", "start", 0)
            .history(1, monitored("stop", 17_000, 7));
        waits_for_cancellation(&small.status(planner), "migrate_to")
    };
    assert_eq!([waits(""), waits(PLANNED)], [false, true]);
}

/// `db` migrates to a remote node with this history, whose connection moves too.
fn migrating_behind_a_move(small: TestCluster, history: &str) -> TestCluster {
    small
        .resource(FAR)
        .primitive("db", &[("allow-migrate", "true")], STOPPED_MONITOR)
        .constraint(&(ban("db", "one") + &ban("db", "two") + &ban("far", "one")))
        .ran(0, "db", "start", 0)
        .history(0, connection("far", "start", 0))
        .status(&format!(
            "<node_state id='far' uname='far' remote_node='true' in_ccm='true'><lrm id='far'>\
             <lrm_resources>{history}</lrm_resources></lrm></node_state>{PLANNED}"
        ))
}

/// [SCHED-27] The probe on the remote node waits for its connection, which waits for the migration.
#[test]
fn a_replaced_migration_does_not_block_the_move_of_its_targets_connection() {
    let small = migrating_behind_a_move(TestCluster::of(2), "");
    assert_sequence(&small, &["far_migrate_from_0", "db_start_0"]);
    assert!(does(&small, "db_start_0 far") && does(&small, "far_stop_0 one"));
}

/// [SCHED-98]
#[test]
fn a_cancellation_on_the_target_does_not_prevent_a_migration() {
    let small = migrating_behind_a_move(without_probes(2), &monitored("stop", 17_000, 7));
    assert_sequence(&small, &["db_migrate_from_0", "far_stop_0"]);
}

/// [SCHED-74]
#[test]
fn an_unfencing_that_restarts_an_instance_restarts_the_dependents_of_its_clone() {
    let clone = |id, meta, member| collective("clone", id, meta, &primitive(member, &[], ""));
    let small = without_probes(1)
        .fencing()
        .resource(
            "<primitive id='scsi' class='stonith' type='fence_dummy'><meta_attributes id='m'>\
             <nvpair id='p' name='provides' value='unfencing'/></meta_attributes></primitive>",
        )
        .resource(&clone("mounts", &[], "mount"))
        .resource(&clone("dbs", &[("requires", "quorum")], "db"))
        .constraint("<rsc_order id='o' first='mounts' then='dbs'/>")
        .ran(0, "mount", "start", 0)
        .ran(0, "db", "start", 0)
        .status(PLANNED);
    assert_sequence(&small, &["db_stop_0", "mount_stop_0", "mount_start_0", "db_start_0"]);
}

/// [SCHED-109]
#[test]
fn a_stopped_prerequisite_starts_after_the_stop_of_its_running_dependent() {
    let waits = |planner| {
        let members = primitive("fs", &[], "") + &primitive("app", &[], "");
        let small = without_probes(1)
            .primitive("disk", &[], "")
            .resource(&collective("group", "apps", &[], &members))
            .constraint("<rsc_order id='o' first='disk' then='apps'/>")
            .ran(0, "fs", "start", 0)
            .ran(0, "app", "start", 0)
            .status(planner);
        assert_sequence(&small, &["disk_start_0", "fs_start_0"]);
        is_sequence(&small, &["fs_stop_0", "disk_start_0"])
    };
    assert_eq!([waits(""), waits(PLANNED)], [false, true]);
}

/// [SCHED-29]
#[test]
fn a_pending_start_precedes_a_start_that_it_is_serialized_with() {
    let pending = entry("db", "start", 193).replace("op-status=\"0\"", "op-status=\"-1\"");
    let db = primitive("db", &[], "");
    for (resource, id) in [(db.clone(), "db"), (collective("group", "dbs", &[], &db), "dbs")] {
        let small = without_probes(1)
            .primitive("app", &[], "")
            .resource(&resource)
            .constraint(&format!("<rsc_order id='o' first='app' then='{id}' kind='Serialize'/>"))
            .history(0, pending.clone());
        assert!(!is_sequence(&small, &["db_start_0", "app_start_0"]));
        assert_sequence(&small.status(PLANNED), &["db_start_0", "app_start_0"]);
    }
}

/// [SCHED-18]
#[test]
fn an_instance_is_demoted_if_its_prerequisite_is_down_and_cannot_start() {
    let small = |is_probed: bool| {
        let small = TestCluster::of(1)
            .resource(&collective("clone", "dbs", &[PROMOTABLE], &primitive("db", &[], "")))
            .primitive("disk", &[], "")
            .constraint(&ban("disk", "one"))
            .constraint("<rsc_order id='o' first='disk' then='dbs' then-action='promote'/>")
            .attribute(0, "master-db", "10")
            .ran(0, "db", "promote", 0);
        if is_probed { small.ran(0, "disk", "monitor", 7) } else { small }
    };
    assert!(!does(&small(true), "db_demote"));
    assert!(!does(&small(false).status(PLANNED), "db_demote"));
    let planned = small(true).status(PLANNED);
    assert!(
        does(&planned, "db_demote") && !does(&planned, "db_promote") && !does(&planned, "db_stop")
    );
}

/// [SCHED-121]
#[test]
fn a_dependent_outlasts_the_shutdown_of_its_prerequisites_node_in_maintenance() {
    let changes = |status, last: Option<(&str, i32)>, other: &str| {
        let small = with_fencing(TestCluster::of(2))
            .primitive("db", &[], "")
            .primitive("other", &[], "")
            .primitive("app", &[], "")
            .constraint("<rsc_order id='o' first='db' then='app'/>")
            .constraint("<rsc_order id='p' first='other' then='app'/>")
            .ran(0, "db", "start", 0)
            .ran(1, "other", other, 0)
            .attribute(0, "maintenance", "true")
            .state(0, r#"in_ccm="false" crmd="offline" join="down" expected="down""#);
        let small = last.into_iter().fold(small, |small, (task, rc)| small.ran(1, "app", task, rc));
        let mut actions = small.status(status).actions();
        actions.retain(|it| it.starts_with("app_"));
        actions
    };
    assert_eq!(changes("", Some(("start", 0)), "start"), ["app_stop_0 two"]);
    assert_eq!(changes(PLANNED, Some(("start", 0)), "start"), [""; 0]);
    assert_eq!(changes(PLANNED, None, "start"), [""; 0]);
    assert_eq!(changes(PLANNED, Some(("start", 0)), "stop"), ["app_start_0 two", "app_stop_0 two"]);
}

/// [SCHED-142]
#[test]
fn a_recovery_beside_an_unpromoted_instance_restarts_no_dependent_of_the_promoted_role() {
    let group = collective("group", "base", &[], &primitive("disk", &[], ""));
    let db = primitive("db", &[], "");
    let restarts_app = |failed: usize| {
        let small = without_probes(2)
            .resource(&collective("clone", "bases", &[("notify", "true")], &group))
            .resource(&collective("clone", "dbs", &[PROMOTABLE, ("interleave", "true")], &db))
            .resource(&collective("clone", "apps", &[], &primitive("app", &[], "")))
            .constraint("<rsc_order id='a' first='bases' then='dbs' then-action='promote'/>")
            .constraint(
                "<rsc_order id='b' first='dbs' first-action='promote' then='apps' \
                 then-action='start'/>",
            )
            .attribute(0, "master-db", "10")
            .ran(0, "db", "promote", 0)
            .ran(1, "db", "start", 0)
            .status(PLANNED);
        let small = (0..2).fold(small, |it, node| {
            it.ran(node, "disk", "start", i32::from(node == failed)).ran(node, "app", "start", 0)
        });
        assert!(does(&small, "disk_stop_0"), "{:?}", small.actions());
        does(&small, "app_stop_0")
    };
    assert_eq!([0, 1].map(restarts_app), [true, false]);
}
