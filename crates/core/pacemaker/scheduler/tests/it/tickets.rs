//! Resources that must not run without their tickets.

use crate::cluster::{TestCluster, primitive};
use crate::guests::with_fencing;
use crate::planned::{PLANNED, collective, without_probes};
use crate::roles::does;
use crate::summaries::text;

fn needs(rsc: &str, ticket: &str, policy: &str) -> String {
    format!("<rsc_ticket id='{ticket}' rsc='{rsc}' ticket='{ticket}' loss-policy='{policy}'/>")
}

fn outcomes(small: impl Fn() -> TestCluster, action: &str) -> [bool; 2] {
    ["", PLANNED].map(|planner| does(&small().status(planner), action))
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
