//! History entries that remain after a recovery, and must not make the scheduler repeat it.

use crate::cluster::{entry, primitive};
use crate::planned::{PLANNED, changes, collective, without_probes};
use crate::roles::{ban, does};

/// Adds the entries of `later` to the history `earlier`.
fn joined(earlier: &str, later: &str) -> String {
    earlier.replace("</lrm_resource>", &later[later.find("<lrm_rsc_op").unwrap()..])
}

/// An entry of `db` with this ID, from the transition whose number is `call`.
fn numbered(id: &str, task: &str, rc: i32, call: i32) -> String {
    let text = entry("db", task, rc).replace("last_0", id).replace("1:1:", &format!("1:{call}:"));
    let (head, tail) = text.split_once("call-id=\"").unwrap();
    format!("{head}call-id=\"{call}{}", &tail[1..])
}

/// [SCHED-68]
#[test]
fn no_other_instance_starts_where_a_stop_has_failed() {
    let starts = |planner| {
        let meta = [("migration-threshold", "0")];
        let small = without_probes(2)
            .resource(&collective("clone", "dbs", &meta, &primitive("db", &[], "")))
            .constraint(&ban("dbs", "two"))
            .ran(0, "db", "stop", 1);
        does(&small.status(planner), "start_0 one")
    };
    assert_eq!([starts(""), starts(PLANNED)], [true, false]);
}

/// [SCHED-72]
#[test]
fn a_monitor_of_the_stopped_role_does_not_end_the_effect_of_on_fail() {
    let failed = numbered("last_failure_0", "start", 1, 2);
    let monitor = numbered("monitor_17000", "monitor", 7, 4)
        .replace("monitor_0", "monitor_17000")
        .replace("interval=\"0\"", "interval=\"17000\"");
    let history = joined(&joined(&failed, &numbered("last_0", "stop", 0, 3)), &monitor);
    let device = "<primitive id='power' class='stonith' type='fence_dummy'/>";
    let has_action = |on_fail: &str, action: &str| {
        let ops = format!(
            "<operations><op id='a' name='start' interval='0' on-fail='{on_fail}'/>
             <op id='s' name='monitor' interval='17' role='Stopped'/></operations>"
        );
        ["", PLANNED].map(|planner| {
            let small = without_probes(1).primitive("db", &[], &ops);
            let small = if on_fail == "fence" { small.fencing().resource(device) } else { small };
            does(&small.history(0, history.clone()).status(planner), action)
        })
    };
    assert_eq!(has_action("standby", "db_start_0 one"), [true, false]);
    assert_eq!(has_action("fence", "stonith-one-reboot"), [false, true]);
    assert_eq!(has_action("stop", "db_start_0 one"), [false, false]);
}

/// [SCHED-73]
#[test]
fn the_pending_entry_of_a_cancelled_monitor_takes_no_instance() {
    let pending = numbered("monitor_10000", "monitor", 193, 1)
        .replace("monitor_0", "monitor_10000")
        .replace("interval=\"0\"", "interval=\"10000\"")
        .replace("call-id=\"1\"", "call-id=\"-1\"")
        .replace("op-status=\"0\"", "op-status=\"-1\"");
    let small = without_probes(2)
        .resource(&collective("clone", "dbs", &[("clone-max", "1")], &primitive("db", &[], "")))
        .constraint(&ban("dbs", "one"))
        .history(0, joined(&pending, &numbered("last_0", "stop", 0, 3)))
        .ran(1, "db", "start", 0)
        .status(PLANNED);
    assert_eq!(changes(&small), [""; 0]);
}

/// [MIGRATE-1] The entry of the promotion has replaced that of the start.
#[test]
fn a_promotion_on_the_source_ends_an_interrupted_migration() {
    let migration = numbered("migrate_to_0", "migrate_to", 0, 2)
        .replace("interval=", "migrate_source='one' migrate_target='two' interval=");
    let meta = [("promotable", "true"), ("clone-max", "1"), ("allow-migrate", "true")];
    let small = without_probes(2)
        .resource(&collective("clone", "dbs", &meta, &primitive("db", &[], "")))
        .state(1, "in_ccm='false' crmd='offline' join='down' expected='down'")
        .attribute(0, "master-db", "10")
        .history(0, joined(&migration, &numbered("last_0", "promote", 0, 5)));
    assert_eq!(changes(&small), [""; 0]);
}

/// [MIGRATE-1] The source has never stopped, and the resource has been promoted on the target.
#[test]
fn a_promotion_on_the_target_leaves_only_the_stop_on_the_source() {
    let ends = "migrate_source='one' migrate_target='two' interval=";
    let migration = numbered("migrate_to_0", "migrate_to", 0, 2).replace("interval=", ends);
    let arrival = numbered("migrate_from_0", "migrate_from", 0, 3).replace("interval=", ends);
    let meta = [("promotable", "true"), ("clone-max", "1"), ("allow-migrate", "true")];
    let small = without_probes(2)
        .resource(&collective("clone", "dbs", &meta, &primitive("db", &[], "")))
        .attribute(1, "master-db", "10")
        .history(0, migration)
        .history(1, joined(&arrival, &numbered("last_0", "promote", 0, 5)));
    assert!(does(&small, "stop_0 one") && !does(&small, "stop_0 two"), "{:?}", small.actions());
}
