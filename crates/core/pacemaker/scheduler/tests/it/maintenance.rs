//! What keeps running when Pacemaker is restarted during maintenance.

use crate::cluster::{LOST, TestCluster, entry, primitive};
use crate::guests::with_fencing;
use crate::orders::is_sequence;
use crate::planned::{FAR, PLANNED, collective, without_probes};
use crate::roles::{clone, does};
use crate::summaries::text;

const SHUT_DOWN: &str = r#"in_ccm="false" crmd="offline" join="down" expected="down""#;
const UNSEEN: &str = "<planner unseen='far'/>";

fn has(small: &TestCluster, prefix: &str) -> bool {
    small.actions().iter().any(|action| action.starts_with(prefix))
}

/// [SCHED-126]
#[test]
fn without_fencing_a_resource_that_was_left_running_does_not_start_elsewhere() {
    let db = primitive("db", &[], "");
    for resource in [collective("clone", "dbs", &[("clone-max", "1")], &db), db] {
        let starts = |state, planner| {
            let small = without_probes(2).resource(&resource).ran(0, "db", "start", 0);
            let small = small.attribute(0, "maintenance", "true").state(0, state);
            small.status(planner).actions().iter().any(|it| it.ends_with("_start_0 two"))
        };
        assert!(starts(SHUT_DOWN, "") && !starts(SHUT_DOWN, PLANNED), "{resource}");
        assert!(starts(LOST, PLANNED), "{resource}");
    }
}

/// [SCHED-121]
#[test]
fn a_resource_that_was_left_running_counts_in_a_set_without_require_all() {
    let order = "<rsc_order id='o'><resource_set id='a' require-all='false' sequential='false'>\
        <resource_ref id='db'/><resource_ref id='spare'/></resource_set><resource_set id='b'>\
        <resource_ref id='app'/></resource_set></rsc_order>";
    let small = |planner| {
        with_fencing(TestCluster::of(2))
            .primitive("db", &[], "")
            .primitive("spare", &[("target-role", "Stopped")], "")
            .primitive("app", &[], "")
            .constraint(order)
            .ran(0, "db", "start", 0)
            .attribute(0, "maintenance", "true")
            .state(0, SHUT_DOWN)
            .status(planner)
    };
    let stops = |planner| has(&small(planner).ran(1, "app", "start", 0), "app_stop_0");
    assert_eq!(["", PLANNED].map(stops), [true, false]);
    assert!(!has(&small(PLANNED), "app_start_0"));
}

/// [SCHED-121]
#[test]
fn an_instance_that_was_left_running_counts_for_clone_min() {
    let small = |planner| {
        with_fencing(TestCluster::of(2))
            .resource(&collective("clone", "dbs", &[("clone-min", "2")], &primitive("db", &[], "")))
            .primitive("app", &[], "")
            .constraint("<rsc_order id='o' first='dbs' then='app'/>")
            .ran(0, "db", "start", 0)
            .ran(1, "db", "start", 0)
            .attribute(0, "maintenance", "true")
            .state(0, SHUT_DOWN)
            .status(planner)
    };
    let stops = |planner| has(&small(planner).ran(1, "app", "start", 0), "app_stop_0");
    assert_eq!(["", PLANNED].map(stops), [true, false]);
    assert!(!has(&small(PLANNED), "app_start_0"));
}

/// [SCHED-127]
#[test]
fn nothing_runs_in_a_guest_whose_unmanaged_machine_was_found_stopped() {
    let is_running = |probed_nodes, has_shut_down| {
        let small = TestCluster::of(2)
            .fencing()
            .option("maintenance-mode", "true")
            .primitive("vm", &[("remote-node", "guest")], "")
            .primitive("app", &[], "")
            .status(&format!(
                "<node_state id='guest' uname='guest' remote_node='true' in_ccm='true'>\
                 <lrm id='guest'><lrm_resources>{}</lrm_resources></lrm></node_state>{PLANNED}",
                entry("app", "start", 0)
            ));
        let small = if has_shut_down { small.state(1, SHUT_DOWN) } else { small };
        let plan =
            (0..probed_nodes).fold(small, |it, node| it.ran(node, "vm", "monitor", 7)).plan();
        !plan[plan.find("app").unwrap()].running_on.is_empty()
    };
    for has_shut_down in [false, true] {
        assert_eq!(
            [1, 2].map(|it| is_running(it, has_shut_down)),
            [true, false],
            "{has_shut_down}"
        );
    }
}

/// A probe has found `db` promoted on node one, which has no score. Node two has one.
fn found_promoted(history: &str, on_two: &str) -> TestCluster {
    let monitor =
        "<operations><op id='o' name='monitor' interval='9s' role='Promoted'/></operations>";
    let db = primitive("db", &[], monitor);
    without_probes(2)
        .resource(&collective("clone", "dbs", &[("promotable", "true")], &db))
        .history(
            0,
            entry("db", "monitor", 8)
                .replace("</lrm_resource>", &format!("{history}</lrm_resource>")),
        )
        .ran(1, "db", on_two, 0)
        .attribute(1, "master-db", "5")
}

/// [SCHED-128]
#[test]
fn an_instance_that_was_found_promoted_needs_no_score_until_its_first_monitor() {
    let is_demoted = |small: TestCluster| small.actions().contains(&"db_demote_0 one".into());
    assert!(is_demoted(found_promoted("", "start")));
    let awaiting = || found_promoted("", "start").status(PLANNED);
    assert!(!is_demoted(awaiting()));
    let plan = awaiting().plan();
    assert_eq!(plan.graph().settings.recheck_by, Some(plan.now + 2));

    let explanation = text(&awaiting(), "db:0").join("\n");
    assert!(
        explanation.contains("found promoted") && explanation.contains("the presumed promotion"),
        "{explanation}"
    );

    assert!(is_demoted(awaiting().attribute(0, "master-db", "1")), "its score is known");
    assert!(is_demoted(found_promoted("", "promote").status(PLANNED)), "it is one too many");
    let monitored = "<lrm_rsc_op id='db_monitor_9000' operation='monitor' interval='9000' \
        operation_key='db_monitor_9000' call-id='99' rc-code='8' op-status='0' \
        transition-key='2:1:8:0f0f0f0f-0000-0000-0000-000000000000'/>";
    assert!(is_demoted(found_promoted(monitored, "start").status(PLANNED)));
}

/// [SCHED-118]
#[test]
fn a_dependent_stops_only_after_an_unseen_remote_node_is_connected() {
    let small = TestCluster::of(1)
        .resource(FAR)
        .primitive("db", &[], "")
        .primitive("app", &[], "")
        .constraint("<rsc_order id='o' first='db' then='app'/>")
        .ran(0, "db", "monitor", 7)
        .ran(0, "app", "monitor", 0);
    assert!(is_sequence(&small.status(UNSEEN), &["far_start_0", "app_stop_0"]));
}

/// [SCHED-121, SCHED-126]
#[test]
fn an_unmanaged_prerequisite_outlasts_the_shutdown_of_its_node() {
    for meta in [("is-managed", "false"), ("maintenance", "true")] {
        for has_fencing in [false, true] {
            let stops_dependent = |planner| {
                let small =
                    if has_fencing { with_fencing(TestCluster::of(2)) } else { without_probes(2) };
                let small = small
                    .primitive("db", &[meta], "")
                    .primitive("app", &[], "")
                    .constraint("<rsc_order id='o' first='db' then='app'/>")
                    .ran(0, "db", "start", 0)
                    .ran(1, "app", "start", 0);
                has(&small.state(0, SHUT_DOWN).status(planner), "app_stop_0")
            };
            assert_eq!(["", PLANNED].map(stops_dependent), [true, false], "{meta:?} {has_fencing}");
        }
    }
}

#[test]
fn the_advice_to_end_maintenance_names_the_node_that_would_be_fenced() {
    let running = |state| {
        let small = with_fencing(TestCluster::of(2)).primitive("db", &[], "");
        small.ran(0, "db", "start", 0).state(0, state).status(PLANNED)
    };
    assert!(has(&running(SHUT_DOWN), "stonith-one"));
    let plan = running(SHUT_DOWN).option("maintenance-mode", "true").plan();
    let remedy = plan.unavailability(plan.node_named("one").unwrap()).unwrap().remedy.unwrap();
    assert!(remedy.ends_with("It is fenced if the maintenance ends first."), "{remedy}");
    let online = r#"in_ccm="true" crmd="online" join="member" expected="member""#;
    for (state, is_named) in [(SHUT_DOWN, true), (online, false)] {
        let of_cluster = running(state).option("maintenance-mode", "true");
        for small in [of_cluster, running(state).attribute(0, "maintenance", "true")] {
            let advice = text(&small, "db").pop().unwrap();
            assert_eq!(advice.contains("Start Pacemaker on one first"), is_named, "{advice}");
        }
    }
}

#[test]
fn a_lost_node_is_not_said_to_be_fenced_during_maintenance() {
    let small = with_fencing(TestCluster::of(2)).primitive("db", &[], "").state(0, LOST);
    let plan = small.option("maintenance-mode", "true").plan();
    assert!(plan.node_changes().is_empty());
    let cause = plan.unavailability(plan.node_named("one").unwrap()).unwrap();
    assert_eq!(cause.text, "one is unclean, but is not fenced while no resource is managed");
}

/// [SCHED-132]
#[test]
fn the_dependents_keep_running_until_a_node_has_joined_after_its_maintenance() {
    let joining = r#"in_ccm="true" crmd="offline" join="down" expected="down""#;
    let small = |planner| {
        let small =
            with_fencing(TestCluster::of(2)).primitive("db", &[], "").primitive("app", &[], "");
        let small = small.constraint("<rsc_order id='o' first='db' then='app'/>");
        small.ran(0, "db", "start", 0).ran(1, "app", "start", 0).state(0, joining).status(planner)
    };
    assert_eq!(["", PLANNED].map(|it| has(&small(it), "app_stop_0")), [true, false]);
    let advice = text(&small(PLANNED), "db").pop().unwrap();
    assert!(advice.contains("Make sure that Pacemaker runs on one"), "{advice}");
}

/// [SCHED-139]
#[test]
fn an_unmanaged_dependent_does_not_attract_the_promotion() {
    let dbs = clone("dbs", &[("promotable", "true")], &primitive("db", &[], ""));
    for unmanaged in ["ip", "app"] {
        let managed = |id| [("is-managed", if id == unmanaged { "false" } else { "true" })];
        let small = without_probes(2)
            .resource(&dbs)
            .primitive("ip", &managed("ip"), "")
            .primitive("app", &managed("app"), "")
            .constraint("<rsc_colocation id='a' rsc='ip' with-rsc='dbs' score='INFINITY'/>")
            .constraint("<rsc_colocation id='b' rsc='app' with-rsc='ip' score='INFINITY'/>")
            .attribute(0, "master-db", "10")
            .attribute(1, "master-db", "5")
            .ran(0, "db", "promote", 0)
            .ran(1, "db", "start", 0)
            .ran(1, "ip", "start", 0)
            .ran(1, "app", "start", 0);
        assert!(does(&small, "db_demote_0"), "{unmanaged}: {:?}", small.actions());
        assert!(!does(&small.status(PLANNED), "db_demote_0"), "{unmanaged}");
    }
}

/// [SCHED-139]
#[test]
fn an_unmanaged_dependent_does_not_repel_what_avoids_the_promotion() {
    let small = without_probes(2)
        .resource(&clone("dbs", &[("promotable", "true")], &primitive("db", &[], "")))
        .primitive("backup", &[("resource-stickiness", "100")], "")
        .primitive("app", &[("is-managed", "false")], "")
        .constraint(
            "<rsc_colocation id='a' rsc='dbs' rsc-role='Promoted' with-rsc='backup' \
             score='-INFINITY'/><rsc_colocation id='b' rsc='app' with-rsc='dbs' score='INFINITY'/>",
        )
        .attribute(0, "master-db", "10")
        .attribute(1, "master-db", "5")
        .ran(0, "db", "promote", 0)
        .ran(1, "db", "start", 0)
        .ran(1, "backup", "start", 0)
        .ran(1, "app", "start", 0);
    assert!(does(&small, "backup_stop_0"), "{:?}", small.actions());
    assert_eq!(small.status(PLANNED).actions(), [""; 0]);
}

/// [SCHED-139]
#[test]
fn an_unmanaged_dependent_binds_only_a_mandatory_primary() {
    for (score, moves) in [("50", false), ("INFINITY", true)] {
        let small = without_probes(2)
            .primitive("db", &[], "")
            .primitive("app", &[("is-managed", "false")], "")
            .constraint(&format!(
                "<rsc_colocation id='c' rsc='app' with-rsc='db' score='{score}'/>"
            ))
            .constraint("<rsc_location id='l' rsc='db' node='one' score='10'/>")
            .ran(0, "db", "start", 0)
            .ran(1, "app", "start", 0);
        assert!(does(&small, "db_start_0 two"), "{score}");
        assert_eq!(does(&small.status(PLANNED), "db_start_0 two"), moves, "{score}");
    }
}

/// [SCHED-139]
#[test]
fn an_unmanaged_dependent_keeps_its_stickiness_for_the_promotion() {
    let small = without_probes(2)
        .resource(&clone("dbs", &[("promotable", "true")], &primitive("db", &[], "")))
        .primitive("app", &[("is-managed", "false"), ("resource-stickiness", "100")], "")
        .constraint("<rsc_colocation id='c' rsc='app' with-rsc='dbs' score='INFINITY'/>")
        .attribute(0, "master-db", "5")
        .attribute(1, "master-db", "10")
        .ran(0, "db", "promote", 0)
        .ran(1, "db", "start", 0)
        .ran(0, "app", "start", 0)
        .status(PLANNED);
    assert!(!does(&small, "db_demote_0"), "{:?}", small.actions());
}

/// [SCHED-139]
#[test]
fn a_primary_does_not_pass_the_score_of_an_unmanaged_dependent_to_its_optional_primary() {
    let small = without_probes(2)
        .primitive("ip", &[("priority", "10")], "")
        .primitive("db", &[], "")
        .primitive("app", &[("is-managed", "false")], "")
        .constraint("<rsc_colocation id='a' rsc='ip' with-rsc='db' score='50'/>")
        .constraint("<rsc_colocation id='b' rsc='app' with-rsc='ip' score='INFINITY'/>")
        .constraint("<rsc_location id='l' rsc='db' node='one' score='10'/>")
        .ran(0, "db", "start", 0)
        .ran(1, "ip", "start", 0)
        .ran(1, "app", "start", 0);
    assert!(does(&small, "db_stop_0"));
    assert!(!does(&small.status(PLANNED), "_stop_0"));
}

/// [SCHED-139]
#[test]
fn the_promotion_avoids_an_unmanaged_opponent_of_its_dependent() {
    let small = without_probes(2)
        .resource(&clone("dbs", &[("promotable", "true")], &primitive("db", &[], "")))
        .primitive("ip", &[], "")
        .primitive("app", &[("is-managed", "false")], "")
        .constraint(
            "<rsc_colocation id='a' rsc='ip' with-rsc='dbs' with-rsc-role='Promoted' \
             score='INFINITY'/><rsc_colocation id='b' rsc='app' with-rsc='ip' score='-INFINITY'/>",
        )
        .attribute(0, "master-db", "5")
        .attribute(1, "master-db", "10")
        .ran(0, "db", "promote", 0)
        .ran(0, "ip", "start", 0)
        .ran(1, "db", "start", 0)
        .ran(1, "app", "start", 0)
        .status(PLANNED);
    assert!(!does(&small, "ip_start_0"), "{:?}", small.actions());
}
