//! Resources that must not run without their tickets.

use crate::cluster::{LOST, TestCluster, primitive};
use crate::guests::with_fencing;
use crate::orders::{assert_sequence, is_sequence};
use crate::planned::{PLANNED, collective, without_probes};
use crate::roles::{ban, does};
use crate::summaries::text;

fn needs(rsc: &str, ticket: &str, policy: &str) -> String {
    format!("<rsc_ticket id='{ticket}' rsc='{rsc}' ticket='{ticket}' loss-policy='{policy}'/>")
}

fn outcomes(small: impl Fn() -> TestCluster, action: &str) -> [bool; 2] {
    ["", PLANNED].map(|planner| does(&small().status(planner), action))
}

/// [SCHED-147]
#[test]
fn a_frozen_resource_that_a_probe_has_found_gets_its_monitor() {
    let small = || {
        without_probes(1)
            .primitive(
                "db",
                &[],
                "<operations><op id='m' name='monitor' interval='2s'/></operations>",
            )
            .ran(0, "db", "monitor", 0)
            .constraint(&needs("db", "a", "freeze"))
    };
    assert_eq!(outcomes(small, "db_monitor_2000"), [false, true]);
    assert_eq!(small().status(PLANNED).actions(), ["db_monitor_2000 one"]);
}

/// [SCHED-133]
#[test]
fn a_frozen_resource_stops_if_it_loses_another_ticket() {
    for (policies, stops) in
        [(["freeze", "stop"], true), (["stop", "freeze"], true), (["freeze", "freeze"], false)]
    {
        let constraints = needs("db", "a", policies[0]) + &needs("db", "b", policies[1]);
        let small = || {
            without_probes(1)
                .primitive("db", &[], "")
                .ran(0, "db", "start", 0)
                .constraint(&constraints)
        };
        assert_eq!(outcomes(small, "db_stop"), [false, stops], "{policies:?}");
    }
}

/// Node two is lost. The ticket of the clone `dbs` and of the primitive `base` is not granted. The
/// dependents of `base` are `near` on node one, and `far` on node two.
fn with_lost_node(planner: &str) -> TestCluster {
    let order = |then| format!("<rsc_order id='{then}-after' first='base' then='{then}'/>");
    let dbs = collective("clone", "dbs", &[("notify", "true")], &primitive("db", &[], ""));
    let small = with_fencing(TestCluster::of(2)).option("enable-startup-probes", "false");
    let small = [(0, "base"), (0, "near"), (1, "far"), (1, "other")]
        .into_iter()
        .fold(small, |small, (node, id)| small.primitive(id, &[], "").ran(node, id, "start", 0));
    small
        .resource(&dbs)
        .ran(0, "db", "start", 0)
        .ran(1, "db", "start", 0)
        .constraint(&(needs("dbs", "a", "stop") + &needs("base", "b", "stop")))
        .constraint(&(order("near") + &order("far")))
        .state(1, LOST)
        .status(planner)
}

/// [SCHED-141]
#[test]
fn the_resources_of_a_lost_ticket_stop_after_a_failed_fencing() {
    let waiting = |planner| {
        let small = with_lost_node(planner);
        let keys = ["base_stop_0", "db_stop_0", "far_stop_0", "dbs_stopped_0", "other_start_0"];
        keys.map(|key| is_sequence(&small, &["stonith-two-reboot", key]))
    };
    let failed = "<planner idle-nodes='' failed-fencings='two'/>";
    assert_eq!(waiting(PLANNED), [true; 5]);
    assert_eq!(waiting(failed), [false, false, true, true, true]);
    assert_sequence(&with_lost_node(failed), &["near_stop_0", "base_stop_0"]);
    assert_sequence(&with_lost_node(failed), &["dbs_confirmed-pre_notify_stop_0", "db_stop_0"]);
}

/// [SCHED-141]
#[test]
fn a_failed_fencing_keeps_the_order_of_what_runs_on_healthy_nodes() {
    let order = |first: &str, then: &str, kind: &str| {
        format!("<rsc_order id='{then}-after' first='{first}' then='{then}' kind='{kind}'/>")
    };
    let small = with_fencing(TestCluster::of(3))
        .option("enable-startup-probes", "false")
        .primitive("base", &[], "")
        .resource(&collective("group", "g", &[], &primitive("far", &[], "")))
        .primitive("top", &[], "")
        .primitive("vm", &[("allow-migrate", "true")], "")
        .constraint(&(needs("base", "a", "stop") + &ban("vm", "one")))
        .constraint(&(order("base", "g", "Mandatory") + &order("g", "top", "Mandatory")))
        .constraint(&order("base", "vm", "Optional"))
        .ran(2, "far", "start", 0)
        .state(2, LOST)
        .status("<planner idle-nodes='' failed-fencings='three'/>");
    let small = ["base", "top", "vm"].iter().fold(small, |small, id| small.ran(0, id, "start", 0));
    assert!(!is_sequence(&small, &["stonith-three-reboot", "base_stop_0"]));
    assert_sequence(&small, &["top_stop_0", "base_stop_0"]);
    assert_sequence(&small, &["vm_migrate_to_0", "vm_migrate_from_0", "vm_stop_0"]);
}

/// [SCHED-85]
#[test]
fn a_ticket_applies_to_the_clone_around_the_resource_that_it_names() {
    let db = primitive("db", &[], "");
    let in_set = "<rsc_ticket id='t' ticket='t'><resource_set id='s'><resource_ref id='g'/>\
                  </resource_set></rsc_ticket>";
    let group = collective("clone", "c", &[], &collective("group", "g", &[], &db));
    let unique = collective("clone", "c", &[("globally-unique", "true")], &db);
    for (clone, constraint) in [
        (&group, &*needs("g", "t", "stop")),
        (&group, in_set),
        (&unique, &needs("db", "t", "stop")),
    ] {
        let small = || without_probes(1).resource(clone).constraint(constraint);
        assert_eq!(outcomes(small, "c_start"), [true, false], "{constraint}");
    }
}

#[test]
fn the_advice_to_end_maintenance_names_a_ticket_that_a_running_resource_lacks() {
    for (action, is_named) in [("start", true), ("stop", false)] {
        let small = without_probes(1).primitive("db", &[], "").ran(0, "db", action, 0);
        let small = small.constraint(&needs("db", "t", "stop")).option("maintenance-mode", "true");
        let advice = text(&small.status(PLANNED), "db").pop().unwrap();
        assert_eq!(advice.contains("Grant ticket t first"), is_named, "{advice}");
    }
}

/// [SCHED-134]
#[test]
fn a_failed_probe_does_not_get_a_node_fenced_for_a_missing_ticket() {
    for (action, rc, fences) in
        [("monitor", 1, false), ("monitor", 0, true), ("monitor", 9, true), ("start", 1, true)]
    {
        let small = || {
            let small = with_fencing(TestCluster::of(2)).primitive("db", &[], "");
            small.ran(0, "db", action, rc).constraint(&needs("db", "t", "fence"))
        };
        assert_eq!(outcomes(small, "stonith-one"), [true, fences], "{action} {rc}");
    }
}
