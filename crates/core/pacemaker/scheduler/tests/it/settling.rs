//! Placements that the next transition would change again.

use crate::cluster::{TestCluster, primitive};
use crate::planned::{PLANNED, changes, collective, cpu, location, without_probes};
use crate::summaries::text;

#[cfg(debug_assertions)]
pub(crate) const RULES: [fn(); 2] =
    [a_resource_starts_where_it_will_stay, a_placement_that_would_return_is_kept];

#[test]
fn a_resource_starts_where_it_will_stay() {
    // Once both are active, the order of assignment changes, and `new` takes the first node.
    let small = |planner| {
        without_probes(2)
            .option("placement-strategy", "minimal")
            .node_set(0, &cpu("one", 1))
            .node_set(1, &cpu("two", 1))
            .primitive("new", &[], &cpu("new", 1))
            .primitive("old", &[], &cpu("old", 1))
            .constraint(&location("new", "one", "100"))
            .ran(0, "old", "start", 0)
            .status(planner)
    };
    assert_eq!(changes(&small("")), ["new_start_0 two"]);
    assert!(changes(&small("").ran(1, "new", "start", 0)).contains(&"new_start_0 one".to_owned()));
    assert_eq!(changes(&small(PLANNED)), ["new_start_0 one", "old_start_0 two", "old_stop_0 one"]);
}

#[test]
fn an_indirect_dependent_without_influence_does_not_cause_a_second_start() {
    let base = [primitive("fs", &[], ""), primitive("db", &[], "")].concat();
    let app = primitive("app", &[("critical", "false")], "");
    let all = format!("{base}{app}");
    let colocation = |rsc: &str, primary: &str| {
        format!("<rsc_colocation id='c-{rsc}' rsc='{rsc}' with-rsc='{primary}' score='INFINITY'/>")
    };
    for (resources, constraints) in [
        ([collective("group", "g", &[], &base), app].concat(), colocation("app", "g")),
        (collective("group", "g", &[], &all), String::new()),
        (all, [colocation("app", "db"), colocation("db", "fs")].concat()),
    ] {
        let small = without_probes(2)
            .resource(&resources)
            .constraint(&constraints)
            .constraint(&location("fs", "two", "50"))
            .constraint(&location("app", "one", "200"));
        assert_eq!(changes(&small), ["app_start_0 one", "db_start_0 one", "fs_start_0 one"]);
        let planned = small.status(PLANNED);
        assert_eq!(changes(&planned), ["app_start_0 two", "db_start_0 two", "fs_start_0 two"]);
    }
}

#[test]
fn a_move_that_an_abort_would_reverse_is_not_begun() {
    // The order of assignment depends on how many members of `g` are active.
    let member = |id, meta: &[(&str, &str)], size| primitive(id, meta, &cpu(id, size));
    let members =
        [member("a", &[], 1), member("b", &[], 2), member("c", &[("maintenance", "true")], 2)];
    let sticky = [("resource-stickiness", "1000")];
    let clone = [sticky[0], ("clone-max", "2")];
    let small = without_probes(3)
        .option("placement-strategy", "balanced")
        .node_set(0, &cpu("one", 6))
        .node_set(1, &cpu("two", 5))
        .node_set(2, &cpu("three", 7))
        .resource(&collective("clone", "xs", &clone, &member("x", &[], 3)))
        .resource(&collective("group", "f", &sticky, &member("y", &[], 1)))
        .resource(&collective("group", "g", &sticky, &members.concat()))
        .ran(0, "x", "start", 0)
        .ran(2, "x", "start", 0)
        .ran(1, "y", "start", 0);
    assert_eq!(changes(&small), ["a_start_0 two", "b_start_0 two"]);
    let half_started = small.ran(1, "a", "start", 0);
    assert_eq!(changes(&half_started), ["a_start_0 three", "a_stop_0 two", "b_start_0 three"]);
    assert_eq!(changes(&half_started.status(PLANNED)), ["b_start_0 two"]);
}

#[test]
fn a_placement_that_would_return_is_kept() {
    // Node one has room for one instance. The clone that is not active there is assigned first.
    let small = |holder| {
        let small = without_probes(2)
            .option("placement-strategy", "utilization")
            .node_set(0, &cpu("one", 1))
            .node_set(1, &cpu("two", 9))
            .ran(0, holder, "start", 0);
        ["a", "b"].iter().fold(small, |small, id| {
            let clone = format!("{id}-clone");
            small
                .resource(&collective("clone", &clone, &[], &primitive(id, &[], &cpu(id, 1))))
                .constraint(&location(&clone, "two", "100"))
                .ran(1, id, "start", 0)
        })
    };
    for holder in ["a", "b"] {
        assert!(changes(&small(holder)).contains(&format!("{holder}_stop_0 one")));
        assert_eq!(changes(&small(holder).status(PLANNED)), [""; 0]);
    }
}

#[test]
fn a_promotion_that_would_return_is_kept() {
    // `apps` can only run beside the promoted instance, which the stickiness of `ip` repels.
    let constraints = "\
        <rsc_colocation id='c' rsc='apps' with-rsc='dbs' with-rsc-role='Promoted' score='-100'/>\
        <rsc_colocation id='d' rsc='ip' with-rsc='apps' score='INFINITY'/>\
        <rsc_order id='e' first='dbs' first-action='promote' then='apps' then-action='start'/>";
    let clone = |id, option, inner| {
        collective("clone", id, &[(option, "true")], &primitive(inner, &[], ""))
    };
    for (holder, other) in [(0, 1), (1, 0)] {
        let small = without_probes(2)
            .resource(&clone("dbs", "promotable", "db"))
            .resource(&clone("apps", "interleave", "app"))
            .primitive("ip", &[("resource-stickiness", "1000")], "")
            .constraint(constraints)
            .attribute(0, "master-db", "5")
            .attribute(1, "master-db", "5")
            .ran(holder, "db", "promote", 0)
            .ran(holder, "app", "start", 0)
            .ran(holder, "ip", "start", 0)
            .ran(other, "db", "start", 0);
        assert!(small.actions().iter().any(|it| it.contains("_demote_0 ")));
        let planned = small.status(PLANNED);
        assert_eq!(changes(&planned), [""; 0]);
        for instance in [holder, other] {
            let lines = text(&planned, &format!("db:{instance}"));
            assert!(lines[0].contains("would stop the resource that causes it"), "{lines:?}");
        }
    }
}

#[test]
fn a_promotion_does_not_follow_a_sticky_resource_that_the_switchover_would_stop() {
    let small = |order, other_score| {
        without_probes(2)
            .resource(&collective(
                "clone",
                "dbs",
                &[("promotable", "true")],
                &primitive("db", &[], ""),
            ))
            .primitive("app", &[("resource-stickiness", "1000")], "")
            .constraint("<rsc_colocation id='c' rsc='app' with-rsc='dbs' score='INFINITY'/>")
            .constraint(&location("app", "two", "1"))
            .constraint(order)
            .attribute(0, "master-db", "10")
            .attribute(1, "master-db", other_score)
            .ran(0, "db", "promote", 0)
            .ran(1, "db", "start", 0)
            .ran(1, "app", "start", 0)
            .status(PLANNED)
    };
    let order =
        "<rsc_order id='o' first='dbs' first-action='promote' then='app' then-action='start'/>";
    let switches = |small: TestCluster| small.actions().contains(&"db_promote_0 two".to_owned());
    assert_eq!(changes(&small(order, "5")), [""; 0]);
    for id in ["db:0", "db:1"] {
        let answer = &text(&small(order, "5"), id)[0];
        assert!(answer.contains("a switchover would stop app, whose stickiness"), "{answer}");
    }
    let bystander = small(order, "5")
        .primitive("web", &[("resource-stickiness", "INFINITY")], "")
        .constraint(&location("web", "one", "50"))
        .constraint("<rsc_order id='w' first='app' then='web'/>")
        .ran(1, "web", "start", 0);
    assert_eq!(changes(&bystander), [""; 0]);
    assert!(switches(small(order, "50")), "the agent prefers the other node");
    assert!(switches(small("", "5")), "without the order, the stickiness lasts");
}

/// `report` could start after the switchover. But that stops `backup`, whose stickiness is its cause.
#[test]
fn a_switchover_that_an_abort_would_undo_is_withheld_even_if_it_would_start_a_resource() {
    let colocation = |rsc, with, score| {
        format!("<rsc_colocation id='{rsc}-with' rsc='{rsc}' {with} score='{score}'/>")
    };
    let promoted = "with-rsc='dbs' with-rsc-role='Promoted'";
    let sticky = [("resource-stickiness", "1000")];
    let db = primitive("db", &[], "");
    let small = without_probes(3)
        .resource(&collective("clone", "dbs", &[("promotable", "true")], &db))
        .primitive("ip", &sticky, "")
        .primitive("backup", &sticky, "")
        .primitive("report", &sticky, "")
        .constraint(&colocation("ip", promoted, "INFINITY"))
        .constraint(&colocation("backup", promoted, "-INFINITY"))
        .constraint(&colocation("report", "with-rsc='ip'", "INFINITY"))
        .constraint("<rsc_order id='a' first='ip' then='backup'/>")
        .constraint("<rsc_order id='b' first='backup' then='report'/>")
        .constraint(&(location("dbs", "two", "100") + &location("report", "two", "-INFINITY")))
        .constraint(&(location("backup", "two", "-50") + &location("backup", "three", "-INFINITY")))
        .ran(0, "db", "start", 0)
        .ran(0, "backup", "start", 0)
        .ran(1, "db", "promote", 0)
        .ran(1, "ip", "start", 0)
        .ran(2, "db", "start", 0);
    let small = (0..3).fold(small, |it, node| it.attribute(node, "master-db", "5"));
    assert!(small.actions().contains(&"db_promote_0 three".to_owned()), "{:?}", small.actions());
    assert_eq!(changes(&small.status(PLANNED)), [""; 0]);
}
