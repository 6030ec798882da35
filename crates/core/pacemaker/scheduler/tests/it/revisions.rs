//! [SCHED-39] Resources that only the first plan blocks.

use crate::cluster::{TestCluster, primitive};
use crate::planned::{PLANNED, changes, collective, cpu, location, without_probes};

/// `db` prefers node one, but can run only where `base` is promoted. `apps` is ordered after it,
/// through `ip`.
fn chain(meta: (&str, &str)) -> TestCluster {
    let promotable = ("promotable", "true");
    let single = [promotable, ("interleave", "true"), ("clone-max", "1")];
    let order = |first: &str, action: &str, then: &str| {
        format!(
            "<rsc_order id='{then}-o' first='{first}' first-action='{action}' then='{then}'
             then-action='start'/>"
        )
    };
    without_probes(2)
        .resource(&collective("clone", "bases", &[promotable], &primitive("base", &[], "")))
        .resource(&collective("clone", "dbs", &single, &primitive("db", &[], "")))
        .primitive("ip", &[], "")
        .resource(&collective("clone", "apps", &[meta], &primitive("app", &[], "")))
        .constraint(&order("bases", "promote", "dbs"))
        .constraint(&order("dbs", "promote", "ip"))
        .constraint(&order("ip", "start", "apps"))
        .constraint(&location("dbs", "one", "100"))
        .attribute(0, "master-db", "5")
        .attribute(1, "master-db", "5")
        .attribute(1, "master-base", "5")
        .ran(0, "base", "start", 0)
        .ran(1, "base", "promote", 0)
        .ran(0, "db", "stop", 0)
        .ran(1, "db", "stop", 0)
}

#[track_caller]
fn assert_both_instances_start(small: TestCluster) {
    let changes = changes(&small.status(PLANNED));
    for start in ["app:0_start_0 one", "app:1_start_0 two"] {
        assert!(changes.iter().any(|it| it == start), "{changes:?}");
    }
}

#[test]
fn a_clone_with_notifications_starts_after_its_prerequisite_was_reassigned() {
    assert_both_instances_start(chain(("notify", "true")));
}

#[test]
fn an_interleaved_clone_needs_no_indirect_prerequisite_on_its_own_node() {
    let colocation = "<rsc_colocation id='c' rsc='apps' with-rsc='ip' score='100'/>";
    assert_both_instances_start(chain(("interleave", "true")).constraint(colocation));
}

#[test]
fn a_dependent_does_not_give_the_capacity_of_a_prerequisite_to_a_blocked_resource() {
    let small = without_probes(1)
        .option("placement-strategy", "utilization")
        .node_set(0, &cpu("one", 2))
        .primitive("follower", &[("priority", "10")], "")
        .primitive("first", &[], &cpu("first", 2))
        .primitive("light", &[], "")
        .primitive("heavy", &[], &cpu("heavy", 2))
        .constraint("<rsc_order id='o1' first='first' then='light'/>")
        .constraint("<rsc_order id='o2' first='light' then='heavy'/>")
        .constraint("<rsc_colocation id='c' rsc='follower' with-rsc='heavy' score='-100'/>");
    let mut changes = changes(&small.status(PLANNED));
    changes.sort();
    assert_eq!(changes, ["first_start_0 one", "follower_start_0 one", "light_start_0 one"]);
}

/// `db` has no promotion score until it has started, so `ip` is blocked at first.
#[test]
fn a_blocked_resource_does_not_change_where_another_is_promoted() {
    let promotable =
        |id, inner| collective("clone", id, &[("promotable", "true")], &primitive(inner, &[], ""));
    let small = without_probes(2)
        .resource(&promotable("bases", "base"))
        .resource(&promotable("dbs", "db"))
        .primitive("ip", &[], "")
        .constraint(
            "<rsc_colocation id='c1' rsc='dbs' with-rsc='bases' with-rsc-role='Promoted'
             score='INFINITY'/>
             <rsc_colocation id='c2' rsc='ip' with-rsc='dbs' with-rsc-role='Promoted' score='100'/>
             <rsc_order id='o' first='dbs' first-action='promote' then='ip' then-action='start'/>",
        )
        .constraint(&location("bases", "one", "100"))
        .attribute(0, "master-base", "5")
        .attribute(1, "master-base", "6")
        .ran(0, "base", "start", 0)
        .ran(1, "base", "start", 0);
    let actions = small.status(PLANNED).actions();
    assert!(actions.iter().any(|it| it.ends_with("_promote_0 one")), "{actions:?}");
}

/// Otherwise the move would be abandoned whenever it has stopped the clone, whose agent deletes its
/// promotion score then, and would begin again once the clone has restarted.
#[test]
fn a_resource_that_waits_for_a_starting_clone_keeps_its_influence() {
    let small = |role| {
        let meta = [("promotable", "true"), ("target-role", role)];
        without_probes(2)
            .resource(&collective("clone", "dbs", &meta, &primitive("db", &[], "")))
            .primitive("base", &[], "")
            .primitive("app", &[], "")
            .constraint("<rsc_order id='o' first='dbs' first-action='promote' then='app' then-action='start'/>")
            .constraint("<rsc_colocation id='k' rsc='app' with-rsc='base' score='INFINITY'/>")
            .constraint(&location("app", "two", "100"))
            .ran(0, "base", "start", 0)
            .status(PLANNED)
    };
    let moves = |role| changes(&small(role)).contains(&"base_start_0 two".to_owned());
    assert_eq!(["Started", "Stopped"].map(moves), [true, false]);
}

#[test]
fn a_blocked_instance_does_not_stop_the_others() {
    let members = primitive("a", &[], "") + &primitive("b", &[], "");
    let small = without_probes(2)
        .primitive("base", &[("target-role", "Stopped")], "")
        .resource(&collective("clone", "pairs", &[], &collective("group", "pair", &[], &members)))
        .constraint("<rsc_order id='o' first='base' then='pairs' symmetrical='false'/>")
        .ran(1, "a", "start", 0)
        .ran(1, "b", "start", 0)
        .status(PLANNED);
    assert_eq!(changes(&small), [""; 0]);
}

/// `app` starts after the promotion of `db`. The node has the capacity for either `app` or `batch`.
fn with_capacity_for_one() -> TestCluster {
    without_probes(1)
        .option("placement-strategy", "utilization")
        .node_set(0, &cpu("one", 2))
        .resource(&collective("clone", "dbs", &[("promotable", "true")], &primitive("db", &[], "")))
        .primitive("app", &[("priority", "10")], &cpu("app", 2))
        .primitive("batch", &[], &cpu("batch", 2))
        .constraint(
            "<rsc_order id='o' first='dbs' first-action='promote' then='app' then-action='start'/>",
        )
        .status(PLANNED)
}

#[test]
fn a_resource_keeps_its_capacity_until_the_agents_can_have_set_promotion_scores() {
    let starting = with_capacity_for_one();
    assert_eq!(changes(&starting), ["db:0_start_0 one"]);
    assert!(starting.plan().graph().settings.recheck_by.is_some(), "no score may follow");
    assert_eq!(changes(&with_capacity_for_one().ran(0, "db", "start", 0)), ["batch_start_0 one"]);
}

#[test]
fn an_active_resource_does_not_stop_for_one_that_awaits_promotion_scores() {
    assert_eq!(changes(&with_capacity_for_one().ran(0, "batch", "start", 0)), ["db:0_start_0 one"]);
}
