//! Orders and colocations that involve promoted roles, instance counts and interleaving.

use crate::cluster::{LOST, TestCluster, entry, primitive};
use crate::orders::{assert_sequence, is_sequence};
use crate::planned::PLANNED;

pub(crate) fn cluster(nodes: usize) -> TestCluster {
    TestCluster::of(nodes).option("enable-startup-probes", "false")
}

pub(crate) fn clone(id: &str, meta: &[(&str, &str)], child: &str) -> String {
    let pair = |(name, value): &(&str, &str)| {
        format!("<nvpair id='{id}-{name}' name='{name}' value='{value}'/>")
    };
    let pairs: String = meta.iter().map(pair).collect();
    format!(
        "<clone id='{id}'><meta_attributes id='{id}-m'>{pairs}</meta_attributes>{child}</clone>"
    )
}

/// The promotable clone `dbs`, with a monitor for each role.
fn database(meta: (&str, &str)) -> String {
    let ops = "<operations><op id='p' name='monitor' interval='10' role='Promoted'/>
        <op id='u' name='monitor' interval='11' role='Unpromoted'/></operations>";
    clone("dbs", &[("promotable", "true"), meta], &primitive("db", &[], ops))
}

/// The history of `db` after a task, with an active monitor.
pub(crate) fn monitored(task: &str, interval_ms: u32, rc: i32) -> String {
    let monitor = format!(
        "<lrm_rsc_op id='db_monitor_{interval_ms}' operation='monitor' interval='{interval_ms}'
        call-id='4' rc-code='{rc}' op-status='0' op-digest='4811cef7f7f94e3a35a70be7916cb2fd'
        transition-key='2:1:{rc}:0f0f0f0f-0000-0000-0000-000000000000'/></lrm_resource>"
    );
    entry("db", task, 0).replace("</lrm_resource>", &monitor)
}

fn order(first_action: &str, first: &str, then_action: &str, then: &str) -> String {
    format!(
        "<rsc_order id='{first}-{then}' first='{first}' first-action='{first_action}'
        then='{then}' then-action='{then_action}'/>"
    )
}

pub(crate) fn ban(rsc: &str, node: &str) -> String {
    format!("<rsc_location id='{rsc}-{node}' rsc='{rsc}' node='{node}' score='-INFINITY'/>")
}

/// Whether an action's key and node contain this text.
pub(crate) fn does(small: &TestCluster, text: &str) -> bool {
    small.actions().iter().any(|action| action.contains(text))
}

#[test]
fn a_switchover_restarts_a_dependent_on_any_node() {
    let switchover = |meta| {
        cluster(2)
            .resource(&database(meta))
            .primitive("app", &[], "")
            .constraint(&order("promote", "dbs", "start", "app"))
            .attribute(0, "master-db", "10")
            .attribute(1, "master-db", "100")
            .ran(0, "db", "promote", 0)
            .ran(1, "db", "start", 0)
            .ran(0, "app", "start", 0)
    };
    for notify in ["false", "true"] {
        let keys = ["app_stop_0", "db_demote_0", "db_promote_0", "app_start_0"];
        assert_sequence(&switchover(("notify", notify)), &keys);
    }
    assert!(!does(&switchover(("promoted-max", "2")), "app_"));
}

#[test]
fn an_instance_is_demoted_before_its_prerequisite_stops() {
    for notify in ["false", "true"] {
        let moving = cluster(2)
            .resource(&database(("notify", notify)))
            .primitive("base", &[], "")
            .constraint(&order("start", "base", "promote", "dbs"))
            .constraint(&(ban("base", "one") + &ban("dbs", "two")))
            .attribute(0, "master-db", "10")
            .history(0, monitored("promote", 10_000, 8))
            .ran(0, "base", "start", 0);
        let keys =
            ["db_demote_0", "base_stop_0", "base_start_0", "db_promote_0", "db_monitor_10000"];
        assert_sequence(&moving, &keys);
        let stopping = moving.constraint(&ban("base", "two"));
        assert_sequence(&stopping, &["db_demote_0", "base_stop_0"]);
        assert_sequence(&stopping, &["db_demote_0", "db_monitor_11000"]);
        assert!(!does(&stopping, "db_promote"));
    }
}

#[test]
fn without_quorum_a_stop_does_not_wait_for_a_lost_node() {
    let dependents = [
        (database(("notify", "false")), "dbs", "promote"),
        (primitive("db", &[], ""), "db", "start"),
        (format!("<group id='dbs'>{}</group>", primitive("db", &[], "")), "dbs", "start"),
    ];
    for (xml, id, task) in dependents {
        let small = TestCluster::of(2)
            .fencing()
            .without_quorum()
            .resource("<primitive id='fence' class='stonith' type='fence_dummy'/>")
            .resource(&xml)
            .primitive("base", &[], "")
            .primitive("app", &[], "")
            .constraint(&(order("start", "base", task, id) + &order(task, id, "start", "app")))
            .state(1, LOST)
            .ran(1, "db", task, 0)
            .ran(0, "base", "start", 0)
            .ran(0, "app", "start", 0);
        assert_sequence(&small, &["app_stop_0", "base_stop_0"]);
    }
}

#[test]
fn an_order_with_a_minimum_waits_for_completion() {
    let group =
        format!("<group id='g'>{}{}</group>", primitive("a", &[], ""), primitive("b", &[], ""));
    let ordered = |task| {
        cluster(2)
            .resource(&clone("gs", &[("clone-min", "2")], &group))
            .primitive("app", &[], "")
            .constraint(&order(task, "gs", task, "app").replace("/>", " symmetrical='false'/>"))
    };
    for last in ["b:0_start_0", "b:1_start_0"] {
        assert_sequence(&ordered("start"), &[last, "app_start_0"]);
    }
    let stopping =
        ["a", "b", "app"].iter().fold(ordered("stop"), |small, id| small.ran(0, id, "start", 0));
    assert_sequence(&stopping.option("stop-all-resources", "true"), &["a_stop_0", "app_stop_0"]);
    let set = cluster(1).resource(&group).primitive("app", &[], "").constraint(
        "<rsc_order id='o'><resource_set id='s' sequential='false' require-all='false'>
        <resource_ref id='g'/></resource_set>
        <resource_set id='t'><resource_ref id='app'/></resource_set></rsc_order>",
    );
    assert_sequence(&set, &["b_start_0", "app_start_0"]);
}

#[test]
fn an_instance_whose_promotion_is_blocked_is_monitored() {
    let actions = |history| {
        cluster(1)
            .resource(&database(("notify", "false")))
            .primitive("base", &[], "")
            .constraint(&(order("start", "base", "promote", "dbs") + &ban("base", "one")))
            .attribute(0, "master-db", "10")
            .history(0, history)
            .actions()
    };
    assert_eq!(actions(entry("db", "start", 0)), ["db_monitor_11000 one"]);
    assert_eq!(actions(monitored("start", 11_000, 0)), [""; 0]);
}

#[test]
fn a_new_instance_whose_promotion_is_blocked_is_monitored() {
    let small = cluster(1)
        .resource(&database(("notify", "false")))
        .primitive("base", &[], "")
        .constraint(&(order("start", "base", "promote", "dbs") + &ban("base", "one")))
        .attribute(0, "master-db", "10")
        .status(crate::planned::PLANNED);
    assert!(does(&small, "monitor_11000 one"), "{:?}", small.actions());
}

#[test]
fn the_promoted_role_goes_to_an_instance_that_can_start() {
    let (bases, dbs) =
        (clone("bases", &[], &primitive("base", &[], "")), database(("interleave", "true")));
    for resources in [format!("{bases}{dbs}"), format!("{dbs}{bases}")] {
        let small = cluster(2)
            .resource(&resources)
            .constraint(&(order("start", "bases", "start", "dbs") + &ban("bases", "one")))
            .attribute(0, "master-db", "100")
            .attribute(1, "master-db", "10");
        assert!(does(&small, "promote_0 two"), "{:?}", small.actions());
        let running = small
            .history(0, monitored("promote", 10_000, 8))
            .ran(0, "base", "start", 0)
            .ran(1, "db", "start", 0)
            .ran(1, "base", "start", 0);
        assert_sequence(&running, &["db_demote_0", "db_stop_0", "db_promote_0"]);
    }
}

#[test]
fn an_interleaved_instance_is_paired_where_its_other_colocations_permit() {
    for (score, banned) in [("INFINITY", "one"), ("-INFINITY", "two")] {
        let small = cluster(2)
            .resource(&clone("bases", &[], &primitive("base", &[], "")))
            .primitive("app", &[], "")
            .resource(&database(("interleave", "true")))
            .constraint("<rsc_colocation id='b' rsc='dbs' with-rsc='bases' score='INFINITY'/>")
            .constraint(&format!(
                "<rsc_colocation id='a' rsc='dbs' with-rsc='app' score='{score}'/>"
            ))
            .constraint(&ban("app", banned))
            .attribute(0, "master-db", "100")
            .attribute(1, "master-db", "10");
        assert!(does(&small, "promote_0 two"), "{:?}", small.actions());
    }
}

#[test]
fn a_connection_stops_after_a_resource_that_could_not_migrate() {
    let state = format!(
        "<node_state id='far' uname='far' remote_node='true' in_ccm='true'><lrm id='far'>
        <lrm_resources>{}</lrm_resources></lrm><transient_attributes id='far'>
        <instance_attributes id='far-a'><nvpair id='far-s' name='shutdown' value='1'/>
        </instance_attributes></transient_attributes></node_state>",
        entry("vm", "start", 0)
    );
    let connected =
        entry("far", "start", 0).replace("Dummy", "remote").replace("heartbeat", "pacemaker");
    let small = cluster(1)
        .primitive("vm", &[("allow-migrate", "true")], "")
        .resource("<primitive id='far' class='ocf' provider='pacemaker' type='remote'/>")
        .history(0, connected)
        .status(&state);
    assert_sequence(&small, &["vm_stop_0", "far_stop_0"]);
}

#[test]
fn an_interleaved_clone_avoids_every_instance() {
    let small = cluster(2)
        .resource(&clone("bases", &[], &primitive("base", &[], "")))
        .resource(&database(("interleave", "true")))
        .constraint("<rsc_colocation id='b' rsc='dbs' with-rsc='bases' score='-INFINITY'/>");
    let actions = small.actions();
    assert!(actions.iter().any(|it| it.starts_with("base")), "{actions:?}");
    assert!(actions.iter().all(|it| !it.starts_with("db")), "{actions:?}");
}

#[test]
fn a_blocked_group_does_not_count_towards_a_minimum() {
    let group = format!("<group id='g'>{}</group>", primitive("a", &[], ""));
    let small = cluster(2)
        .primitive("base", &[("target-role", "Stopped")], "")
        .resource(&clone("gs", &[("clone-min", "2")], &group))
        .primitive("app", &[], "")
        .constraint(&order("start", "base", "start", "gs"))
        .constraint(&order("start", "gs", "start", "app"));
    assert!(!does(&small, "app_start"), "{:?}", small.actions());
}

#[test]
fn a_dependent_stops_while_its_only_prerequisite_is_recovered() {
    let small = cluster(1)
        .resource(&database(("notify", "false")))
        .primitive("app", &[("allow-migrate", "true")], "")
        .constraint(&order("start", "dbs", "start", "app"))
        .ran(0, "db", "promote", 1)
        .ran(0, "app", "start", 0);
    assert_sequence(&small, &["app_stop_0", "db_stop_0", "db_start_0", "app_start_0"]);
}

#[test]
fn a_prerequisite_waits_for_a_notified_clone_in_a_chain_of_restarts() {
    for (task, inverse) in [("start", "db_stop_0"), ("promote", "db_demote_0")] {
        let small = cluster(1)
            .primitive("disk", &[], "")
            .resource(&format!("<group id='g'>{}</group>", primitive("base", &[], "")))
            .resource(&database(("notify", "true")))
            .constraint(&(order("start", "disk", "start", "g") + &order("start", "g", task, "dbs")))
            .attribute(0, "master-db", "10")
            .ran(0, "base", "start", 0)
            .ran(0, "db", task, 0);
        assert_sequence(&small, &[inverse, "base_stop_0"]);
        assert_sequence(&small.status(PLANNED), &[inverse, "base_stop_0"]);
    }
}

#[test]
fn a_stopped_dependent_waits_for_the_promotion_of_a_restarting_instance() {
    let app = primitive("app", &[], "");
    for (dependent, id) in [(format!("<group id='g'>{app}</group>"), "g"), (app, "app")] {
        let small = cluster(1)
            .primitive("base", &[], "")
            .resource(&database(("notify", "false")))
            .resource(&dependent)
            .constraint(&order("start", "base", "start", "dbs"))
            .constraint(&order("promote", "dbs", "start", id))
            .attribute(0, "master-db", "10")
            .ran(0, "db", "promote", 0);
        assert_sequence(&small, &["db_demote_0", "db_stop_0", "db_promote_0", "app_start_0"]);
    }
}

#[test]
fn nothing_waits_for_a_blocked_start() {
    let stopped = || cluster(1).primitive("a", &[("target-role", "Stopped")], "");
    for symmetrical in ["true", "false"] {
        let end = format!(" symmetrical='{symmetrical}'/>");
        let after = |first, then| order("start", first, "start", then).replace("/>", &end);
        let small = ["b", "c", "d"]
            .iter()
            .fold(stopped(), |all, id| all.primitive(id, &[], ""))
            .constraint(&(after("a", "b") + &after("c", "d")))
            .constraint("<rsc_colocation id='c' rsc='c' with-rsc='b' score='INFINITY'/>");
        assert_eq!(small.actions(), [""; 0]);
    }
    let monitor = "<operations><op id='m' name='monitor' interval='10'/></operations>";
    let group = format!("<group id='app'>{}</group>", primitive("b", &[], monitor));
    let small = stopped().resource(&group).constraint(&after_any(&["a"]));
    assert!(!does(&small, "b_"), "{:?}", small.actions());
}

/// Orders `app` after any one of these resources.
fn after_any(ids: &[&str]) -> String {
    let refs: String = ids.iter().map(|id| format!("<resource_ref id='{id}'/>")).collect();
    format!(
        "<rsc_order id='any'><resource_set id='s' sequential='false' require-all='false'>{refs}
        </resource_set><resource_set id='t'><resource_ref id='app'/></resource_set></rsc_order>"
    )
}

#[test]
fn a_dependent_keeps_running_if_one_of_its_alternatives_stops() {
    let small = cluster(1).primitive("a", &[("target-role", "Stopped")], "");
    let small = small.primitive("b", &[], "").primitive("app", &[], "");
    let small = ["a", "b", "app"].iter().fold(small, |all, id| all.ran(0, id, "start", 0));
    let small = small.constraint(&after_any(&["a", "b"]));
    assert!(does(&small, "a_stop_0") && !does(&small, "app_"), "{:?}", small.actions());
}

#[test]
fn a_resource_keeps_running_while_its_connection_restarts() {
    let state = format!(
        "<node_state id='far' uname='far' remote_node='true' in_ccm='true'><lrm id='far'>
        <lrm_resources>{}</lrm_resources></lrm></node_state>",
        entry("app", "start", 0)
    );
    let connected =
        entry("far", "start", 0).replace("Nothing", "remote").replace("systole", "pacemaker");
    let connection = primitive("far", &[("allow-migrate", "false")], "");
    let small = cluster(2)
        .primitive("app", &[("resource-stickiness", "100")], "")
        .resource(&connection.replace("Nothing", "remote").replace("systole", "pacemaker"))
        .constraint(&ban("far", "one"))
        .history(0, connected)
        .status(&state);
    assert_eq!(small.actions(), ["far_start_0 two", "far_stop_0 one"]);
}

#[test]
fn the_promoted_role_follows_a_plain_clone() {
    let small = cluster(2)
        .resource(&clone("bases", &[], &primitive("base", &[], "")))
        .resource(&database(("notify", "false")))
        .constraint(&ban("bases", "one"))
        .constraint(
            "<rsc_colocation id='c' rsc='dbs' rsc-role='Promoted' with-rsc='bases' score='INFINITY'/>",
        )
        .attribute(0, "master-db", "100")
        .attribute(1, "master-db", "10")
        .ran(0, "db", "promote", 0)
        .ran(1, "db", "start", 0)
        .ran(1, "base", "start", 0);
    assert!(does(&small, "db_promote_0 two"), "{:?}", small.actions());
    assert!(does(&small, "db_demote_0 one") && !does(&small, "db_stop"), "{:?}", small.actions());
}

#[test]
fn a_demoted_instance_restarts_after_a_change() {
    let demoted = |history| cluster(1).resource(&database(("notify", "false"))).history(0, history);
    assert!(!does(&demoted(entry("db", "demote", 0)), "db_stop"));
    let outdated = demoted(entry("db", "demote", 0).replace("f2317", "00000"));
    assert_sequence(&outdated, &["db_stop_0", "db_start_0"]);
}

#[test]
fn a_repeated_promotion_is_followed_by_its_monitor() {
    let pending =
        monitored("promote", 10_000, 8).replacen("op-status=\"0\"", "op-status=\"-1\"", 1);
    let small = cluster(1).resource(&database(("notify", "false"))).attribute(0, "master-db", "10");
    assert_sequence(&small.history(0, pending), &["db_promote_0", "db_monitor_10000"]);
}

/// The tests that the mutants are run against.
#[cfg(debug_assertions)]
pub(crate) const RULES: [fn(); 13] = [
    a_prerequisite_waits_for_a_notified_clone_in_a_chain_of_restarts,
    nothing_waits_for_a_blocked_start,
    the_promoted_role_follows_a_plain_clone,
    a_demoted_instance_restarts_after_a_change,
    a_connection_stops_after_a_resource_that_could_not_migrate,
    an_interleaved_clone_avoids_every_instance,
    a_switchover_restarts_a_dependent_on_any_node,
    an_instance_is_demoted_before_its_prerequisite_stops,
    without_quorum_a_stop_does_not_wait_for_a_lost_node,
    an_order_with_a_minimum_waits_for_completion,
    an_instance_whose_promotion_is_blocked_is_monitored,
    the_promoted_role_goes_to_an_instance_that_can_start,
    an_interleaved_instance_is_paired_where_its_other_colocations_permit,
];

/// [SCHED-16] With an input from the planner, the promotion needs no dependent.
#[test]
fn a_promoted_instance_that_an_order_restarts_is_promoted_again() {
    let restarting = cluster(2)
        .resource(&database(("notify", "false")))
        .primitive("base", &[], "")
        .constraint(&order("start", "base", "start", "dbs"))
        .constraint(&(ban("base", "one") + &ban("dbs", "two")))
        .attribute(0, "master-db", "10")
        .history(0, monitored("promote", 10_000, 8))
        .ran(0, "base", "start", 0);
    assert!(!does(&restarting, "db_promote"));
    let keys = ["db_demote_0", "db_stop_0", "base_start_0", "db_start_0", "db_promote_0"];
    assert_sequence(&restarting.status(crate::planned::PLANNED), &keys);
}

/// [SCHED-142]
#[test]
fn an_instance_that_needs_a_partner_only_for_its_promotion_runs_without_one() {
    let small = || {
        cluster(1)
            .resource(&clone("bases", &[], &primitive("base", &[], "")))
            .resource(&database(("interleave", "true")))
            .constraint(&(order("start", "bases", "promote", "dbs") + &ban("bases", "one")))
            .attribute(0, "master-db", "10")
    };
    assert!(!does(&small(), "db"), "upstream starts nothing");
    let stopped = small().status(PLANNED);
    assert!(does(&stopped, "start_0 one") && !does(&stopped, "promote"), "{:?}", stopped.actions());
    let promoted = small().history(0, monitored("promote", 10_000, 8)).ran(0, "base", "start", 0);
    let promoted = promoted.status(PLANNED);
    assert_sequence(&promoted, &["db_demote_0", "base_stop_0"]);
    assert!(!does(&promoted, "db_stop"), "{:?}", promoted.actions());
}

/// [SCHED-142] There are more instances without a partner than the scheduler revises plans.
#[test]
fn many_instances_run_without_a_partner_and_the_order_explains_it() {
    let small = |bases| {
        let small = cluster(10)
            .resource(&clone("bases", &[("clone-max", bases)], &primitive("base", &[], "")))
            .resource(&database(("interleave", "true")))
            .constraint(&(order("start", "bases", "promote", "dbs") + &ban("bases", "one")))
            .status(PLANNED);
        (0..10).fold(small, |it, n| it.attribute(n, "master-db", if n == 0 { "99" } else { "5" }))
    };
    let actions = small("0").actions();
    assert_eq!(actions.iter().filter(|it| it.contains("_start_0 ")).count(), 10, "{actions:?}");
    let running = (0..10).fold(small("1"), |it, node| it.ran(node, "db", "start", 0));
    let answer = crate::summaries::text(&running, "db:0").join(" ");
    assert!(answer.contains("its promotion is ordered after bases"), "{answer}");
}

/// [SCHED-95]
#[test]
fn a_sticky_dependent_of_the_unpromoted_role_does_not_attract_the_promotion() {
    let small = cluster(2)
        .resource(&database(("notify", "false")))
        .primitive("reader", &[("resource-stickiness", "100")], "")
        .constraint(
            "<rsc_colocation id='c' rsc='reader' with-rsc='dbs' with-rsc-role='Unpromoted' \
             score='INFINITY'/>",
        )
        .attribute(0, "master-db", "1001")
        .attribute(1, "master-db", "1000")
        .history(0, monitored("promote", 10_000, 8))
        .ran(1, "db", "start", 0)
        .ran(1, "reader", "start", 0);
    assert!(does(&small, "db_demote"));
    assert!(!does(&small.status(crate::planned::PLANNED), "db_demote"));
}

/// [SCHED-95]
#[test]
fn the_preferences_of_a_writer_do_not_move_the_reader() {
    let mut small = cluster(3)
        .resource(&database(("notify", "false")))
        .constraint("<rsc_location id='l' rsc='writer' node='three' score='400'/>")
        .history(0, monitored("promote", 10_000, 8));
    for (node, id, role) in [(0, "writer", "Promoted"), (1, "reader", "Unpromoted")] {
        let colocation = format!(
            "<rsc_colocation id='c{node}' rsc='{id}' with-rsc='dbs' with-rsc-role='{role}' \
             score='INFINITY'/>"
        );
        small = small
            .primitive(id, &[("resource-stickiness", "100")], "")
            .constraint(&colocation)
            .ran(node, id, "start", 0)
            .ran(node + 1, "db", "start", 0)
            .attribute(node + 1, "master-db", "100");
    }
    let small = small.attribute(0, "master-db", "5000");
    assert!(does(&small, "reader_stop"));
    assert!(!does(&small.status(crate::planned::PLANNED), "reader_stop"));
}

/// [SCHED-39]
#[test]
fn an_instance_is_promoted_although_a_one_way_order_blocks_the_start_of_its_peer() {
    let small = cluster(2)
        .resource(&database(("notify", "false")))
        .primitive("base", &[("target-role", "Stopped")], "")
        .constraint("<rsc_order id='o' first='base' then='dbs' symmetrical='false'/>")
        .attribute(0, "master-db", "10")
        .ran(0, "db", "start", 0)
        .status(crate::planned::PLANNED);
    assert_sequence(&small, &["db_promote_0", "db_monitor_10000"]);
    // Without the blocked instance, this resource moves to the empty node.
    let small = small.primitive("other", &[], "").ran(0, "other", "start", 0);
    assert!(does(&small, "other_stop") && does(&small, "db_promote"), "{:?}", small.actions());
}

/// [LRM-19]
#[test]
fn a_demotion_does_not_revive_a_recovered_failure() {
    let stops = |mark: &str, on_fail: &str| {
        let failure = "<lrm_rsc_op id='db_last_failure_0' operation='monitor' interval='10000'
            operation_key='db_monitor_10000' call-id='2' rc-code='7' op-status='0' last-rc-change='50'
            transition-key='2:1:8:0f0f0f0f-0000-0000-0000-000000000000'/></lrm_resource>";
        let demotion =
            entry("db", "demote", 0).replace("class", &format!("recovered='{mark}' class"));
        let small = cluster(1)
            .resource(
                &database(("notify", "false"))
                    .replace("id='p'", &format!("id='p' on-fail='{on_fail}'")),
            )
            .history(0, demotion.replace("</lrm_resource>", failure));
        does(&small, "db_stop")
    };
    assert_eq!(
        ["", "1:50", "2:500", "2:50"].map(|it| stops(it, "restart")),
        [true, true, true, false]
    );
    assert_eq!(["restart", "demote"].map(|it| stops("2:50:demoted", it)), [true, false]);
    assert_eq!(["2:50", "2:50:restarted"].map(|it| stops(it, "stop")), [true, false]);
}

/// [SCHED-53]
#[test]
fn a_failed_promotion_expires_only_after_its_restart() {
    let failure = "<lrm_rsc_op id='db_last_failure_0' operation='promote' interval='0'
        operation_key='db_promote_0' call-id='1' rc-code='1' op-status='0' last-rc-change='50'
        transition-key='2:1:0:0f0f0f0f-0000-0000-0000-000000000000'/></lrm_resource>";
    let small = |task| {
        cluster(1)
            .resource(&database(("failure-timeout", "5s")))
            .history(0, entry("db", task, 0).replace("</lrm_resource>", failure))
    };
    assert!(!does(&small("demote"), "db_stop"));
    assert!(does(&small("demote").status(PLANNED), "db_stop"));
    assert!(small("start").status(PLANNED).plan().failed_ops.is_empty());
}

/// [SCHED-137]
#[test]
fn an_instance_is_monitored_until_the_fencing_that_its_promotion_waits_for() {
    let waits = |planner| {
        let small = cluster(3)
            .fencing()
            .resource("<primitive id='power' class='stonith' type='fence_dummy'/>")
            .resource(&database(("notify", "false")))
            .attribute(0, "master-db", "10")
            .history(0, monitored("start", 11_000, 0))
            .ran(2, "db", "promote", 0)
            .constraint(&ban("dbs", "two"))
            .state(2, LOST)
            .status(planner);
        assert_sequence(&small, &["db_monitor_11000", "db_promote_0"]);
        is_sequence(&small, &["stonith-three-reboot", "db_monitor_11000"])
    };
    assert_eq!([waits(""), waits(PLANNED)], [false, true]);
}

/// [SCHED-137]
#[test]
fn an_instance_is_monitored_until_the_fencing_that_its_demotion_waits_for() {
    let waits = |planner| {
        let small = cluster(2)
            .fencing()
            .resource("<primitive id='power' class='stonith' type='fence_dummy'/>")
            .resource(&database(("notify", "false")))
            .primitive("app", &[], "")
            .constraint(&order("promote", "dbs", "start", "app"))
            .attribute(0, "master-db", "-1")
            .history(0, monitored("promote", 10_000, 8))
            .ran(1, "app", "start", 0)
            .state(1, LOST)
            .status(planner);
        assert_sequence(&small, &["db_monitor_10000", "db_demote_0"]);
        is_sequence(&small, &["stonith-two-reboot", "db_monitor_10000"])
    };
    assert_eq!([waits(""), waits(PLANNED)], [false, true]);
}
