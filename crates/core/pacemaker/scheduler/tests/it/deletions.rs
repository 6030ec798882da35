//! Removed resources, and the deletions of histories with `remove-after-stop`.

use crate::cluster::{LOST, TestCluster, entry, primitive};
use crate::orders::is_sequence;
use crate::planned::{PLANNED, collective, without_probes};

/// Whether upstream's input and the planner's lead to a deletion on node one.
fn deletes(cluster: impl Fn() -> TestCluster) -> [bool; 2] {
    ["", PLANNED].map(|status| {
        let actions = cluster().option("remove-after-stop", "true").status(status).actions();
        actions.iter().any(|it| it.ends_with("_delete_0 one"))
    })
}

/// [SCHED-48]
#[test]
fn the_history_of_a_migratable_resource_outlasts_its_stop() {
    for (migrates, expected) in [("false", [true, true]), ("true", [true, false])] {
        let meta = [("allow-migrate", migrates), ("target-role", "Stopped")];
        let small = || without_probes(2).primitive("vm", &meta, "").ran(0, "vm", "start", 0);
        assert_eq!(deletes(small), expected, "allow-migrate={migrates}");
    }
}

/// [SCHED-48]
#[test]
fn a_move_deletes_no_history() {
    let small = || {
        let small = without_probes(2).primitive("db", &[], "");
        small.attribute(0, "standby", "true").ran(0, "db", "start", 0)
    };
    assert_eq!(deletes(small), [true, false]);
}

/// [SCHED-48]
#[test]
fn only_an_instance_that_stays_stopped_loses_its_history() {
    let clone = || {
        let dbs = collective("clone", "dbs", &[("promotable", "true")], &primitive("db", &[], ""));
        without_probes(2).resource(&dbs).ran(0, "db", "start", 0).ran(1, "db", "start", 0)
    };
    assert_eq!(deletes(|| clone().attribute(0, "standby", "true")), [true, true]);
    let order = "<rsc_order id='o' first='base' then='dbs'/>";
    assert_eq!(deletes(|| clone().primitive("base", &[], "").constraint(order)), [true, false]);
}

/// [SCHED-76]
#[test]
fn a_renamed_resource_is_probed_after_the_stop_under_its_former_id() {
    let waits = |agent: &str, planner| {
        let renamed = primitive("new", &[], "").replace("Nothing", agent);
        let small = TestCluster::of(1).resource(&renamed).ran(0, "old", "start", 0);
        is_sequence(&small.status(planner), &["old_stop_0", "new_monitor_0", "new_start_0"])
    };
    assert!(waits("Nothing", PLANNED));
    assert!(!waits("Other", PLANNED) && !waits("Nothing", ""));
}

/// [SCHED-130]
#[test]
fn a_removed_clone_is_demoted_only_where_it_is_promoted() {
    for (promoted, demotion) in [(0, "db_demote_0 one"), (1, "db_demote_0 two")] {
        let small = |status| {
            let small = without_probes(2).ran(promoted, "db", "promote", 0);
            small.ran(1 - promoted, "db", "start", 0).status(status)
        };
        let of = |status, task| {
            Vec::from_iter(small(status).actions().into_iter().filter(|it| it.contains(task)))
        };
        assert_eq!(of("", "_demote_").len(), 2);
        assert_eq!(of(PLANNED, "_demote_"), [demotion]);
        assert_eq!(of(PLANNED, "_stop_").len(), 2);
    }
}

/// [SCHED-19]
#[test]
fn a_removed_clone_stops_without_quorum_although_its_promoted_node_is_lost() {
    let small = without_probes(2).fencing().without_quorum().state(0, LOST);
    let small = small.resource("<primitive id='power' class='stonith' type='fence_x'/>");
    let small = small.ran(0, "db", "promote", 0).ran(1, "db", "start", 0).status(PLANNED);
    assert!(small.actions().contains(&"db_stop_0 two".to_owned()));
}

/// [SCHED-130]
#[test]
fn a_clone_that_has_become_unique_is_promoted_after_the_stop_of_its_former_promoted_instance() {
    let small = |former: String| {
        let meta = [("promotable", "true"), ("globally-unique", "true")];
        without_probes(2)
            .resource(&collective("clone", "dbs", &meta, &primitive("db", &[], "")))
            .history(0, former)
            .ran(1, "db:0", "start", 0)
            .attribute(1, "master-db:0", "100")
            .status(PLANNED)
    };
    assert!(is_sequence(&small(entry("db", "promote", 0)), &["db_stop_0", "db:0_promote_0"]));
    for (may_be_promoted, is_promoted) in [(true, false), (false, true)] {
        let attribute = format!("may-be-promoted='{may_be_promoted}' interval=");
        let small = small(entry("db", "stop", 1).replace("interval=", &attribute));
        assert_eq!(small.actions().contains(&"db:0_promote_0 two".to_owned()), is_promoted);
        let explanation = crate::summaries::text(&small, "db:0").concat();
        assert_eq!(explanation.contains("the stop of db, which is not possible"), !is_promoted);
    }
}

/// [SCHED-49]
#[test]
fn a_surplus_instance_that_is_left_running_counts_for_promoted_max_but_not_for_clone_max() {
    let unique = |id, task| entry(id, task, 0).replace("id=\"db\"", &format!("id='{id}'"));
    let actions = |last_action| {
        let meta = [("promotable", "true"), ("globally-unique", "true"), ("clone-max", "1")];
        without_probes(2)
            .option("stop-orphan-resources", "false")
            .resource(&collective("clone", "dbs", &meta, &primitive("db", &[], "")))
            .history(0, unique("db:1", last_action))
            .history(1, unique("db:0", "start"))
            .attribute(0, "master-db:1", "200")
            .attribute(1, "master-db:0", "100")
            .status(PLANNED)
            .actions()
            .into_iter()
            .filter(|it| it.starts_with("db:"))
            .collect::<Vec<_>>()
    };
    assert_eq!(actions("start"), ["db:0_promote_0 two"]);
    assert_eq!(actions("promote"), [""; 0]);
}
