//! Colocations of a dependent's role, and colocations with a clone by node attribute.

use crate::cluster::{TestCluster, primitive};
use crate::orders::is_sequence;
use crate::planned::{PLANNED, collective, location, without_probes};
use crate::roles::does;

fn promotable(id: &str, meta: (&str, &str)) -> String {
    let meta = [("promotable", "true"), meta];
    collective("clone", &format!("{id}s"), &meta, &primitive(id, &[], ""))
}

/// `db` is promoted on node one, and unpromoted on two.
fn database(nodes: usize) -> TestCluster {
    without_probes(nodes)
        .resource(&promotable("db", ("clone-max", "2")))
        .attribute(0, "master-db", "10")
        .ran(0, "db", "promote", 0)
        .ran(1, "db", "start", 0)
}

fn colocation(dependent: &str, primary: &str, more: &str) -> String {
    format!("<rsc_colocation id='c' rsc='{dependent}' with-rsc='{primary}' {more}/>")
}

/// Nodes one and two are in one site, and three is in another.
fn with_sites(small: TestCluster) -> TestCluster {
    small.attribute(0, "site", "a").attribute(1, "site", "a").attribute(2, "site", "b")
}

/// The promoted `log` must run with the promoted `db`, and not on node one.
fn banned_dependent() -> TestCluster {
    let roles = "rsc-role='Promoted' with-rsc-role='Promoted' score='INFINITY'";
    database(2)
        .resource(&promotable("log", ("clone-max", "2")))
        .constraint(&colocation("logs", "dbs", roles))
        .constraint(
            "<rsc_location id='l' rsc='logs' role='Promoted' node='one' score='-INFINITY'/>",
        )
}

/// [SCHED-90]
#[test]
fn an_instance_without_a_score_is_not_promoted_by_a_preference() {
    for (more, stops) in [
        ("rsc-role='Promoted' score='100'", false),
        ("rsc-role='Unpromoted' score='-INFINITY'", true),
    ] {
        let small = database(2)
            .primitive("ip", &[("resource-stickiness", "INFINITY")], "")
            .constraint(&colocation("dbs", "ip", more))
            .ran(1, "ip", "start", 0);
        assert!(does(&small, "db_demote"), "{more}");
        let small = small.status(PLANNED);
        assert!(!does(&small, "db_demote"), "{more}");
        assert_eq!(does(&small, "db_stop_0 two"), stops, "{more}");
    }
}

/// [SCHED-110]
#[test]
fn a_dependent_of_a_clone_runs_on_another_node_of_the_site() {
    for role in ["Promoted", "Started"] {
        let more = format!("with-rsc-role='{role}' node-attribute='site' score='INFINITY'");
        let small = with_sites(without_probes(3))
            .resource(&promotable("db", ("clone-max", "1")))
            .primitive("app", &[], "")
            .constraint(&colocation("app", "dbs", &more))
            .constraint(&location("app", "one", "-INFINITY"))
            .constraint(&location("dbs", "two", "-INFINITY"))
            .constraint(&location("dbs", "three", "-INFINITY"))
            .attribute(0, "master-db", "10")
            .ran(0, "db", "promote", 0);
        assert!(!does(&small, "app_start"), "{role}");
        assert!(does(&small.status(PLANNED), "app_start_0 two"), "{role}");
    }
}

/// [SCHED-110]
#[test]
fn an_interleaved_clone_runs_on_every_node_of_the_site() {
    let small = with_sites(without_probes(3))
        .resource(&promotable("db", ("clone-max", "1")))
        .resource(&promotable("app", ("interleave", "true")))
        .constraint(&colocation("apps", "dbs", "node-attribute='site' score='INFINITY'"))
        .constraint(&location("dbs", "one", "100"))
        .ran(0, "db", "start", 0)
        .status(PLANNED);
    let starts = ["one", "two", "three"].map(|node| does(&small, &format!("_start_0 {node}")));
    assert_eq!(starts, [true, true, false], "{:?}", small.actions());
}

/// [SCHED-110]
#[test]
fn a_start_waits_until_its_opponent_has_left_the_site() {
    let small = with_sites(without_probes(3))
        .primitive("prod", &[], "")
        .primitive("test", &[], "")
        .constraint(&colocation("test", "prod", "node-attribute='site' score='-INFINITY'"))
        .constraint(&location("prod", "two", "INFINITY"))
        .ran(0, "test", "start", 0);
    let keys = ["test_stop_0", "prod_start_0"];
    assert!(!is_sequence(&small, &keys));
    assert!(is_sequence(&small.status(PLANNED), &keys));
}

/// [SCHED-111]
#[test]
fn a_primary_follows_the_ban_of_its_dependents_promoted_role() {
    let small = banned_dependent()
        .attribute(1, "master-db", "5")
        .attribute(1, "master-log", "5")
        .ran(0, "log", "promote", 0)
        .ran(1, "log", "start", 0);
    assert!(!does(&small, "log_promote"));
    let small = small.status(PLANNED);
    assert!(does(&small, "log_promote_0 two"));
    let summary = crate::summaries::text(&small, "db:0").concat();
    assert!(summary.contains("logs is banned from the promoted role on that node"), "{summary}");
    assert!(!does(&small.constraint(&location("logs", "two", "-INFINITY")), "db_demote"));
}

/// [SCHED-111]
#[test]
fn a_promotion_avoids_an_unmanaged_opponent() {
    let roles = "rsc-role='Promoted' with-rsc-role='Promoted' score='-INFINITY'";
    let small = without_probes(2)
        .resource(&promotable("db", ("clone-max", "2")))
        .resource(&promotable("log", ("is-managed", "false")))
        .constraint(&colocation("logs", "dbs", roles))
        .attribute(0, "master-db", "10")
        .attribute(1, "master-db", "5")
        .ran(0, "db", "start", 0)
        .ran(1, "db", "start", 0)
        .ran(0, "log", "promote", 0)
        .ran(1, "log", "start", 0);
    assert!(does(&small, "db_promote_0 one"));
    assert!(does(&small.status(PLANNED), "db_promote_0 two"));
}

/// [SCHED-111]
#[test]
fn an_instance_in_maintenance_keeps_its_promotion_despite_a_dependents_ban() {
    let small =
        banned_dependent().attribute(0, "maintenance", "true").attribute(1, "master-db", "5");
    assert!(!does(&small.status(PLANNED), "db_promote"));
}

/// [SCHED-110]
#[test]
fn a_colocation_of_a_template_has_its_node_attribute() {
    let small = with_sites(without_probes(3))
        .resource("<template id='t' class='ocf' provider='systole' type='Nothing'/>")
        .resource("<primitive id='app' template='t'/>")
        .primitive("db", &[], "")
        .constraint(&colocation("t", "db", "node-attribute='site' score='INFINITY'"))
        .constraint(&location("db", "one", "INFINITY"))
        .constraint(&location("app", "two", "100"));
    assert!(does(&small, "app_start_0 one"));
    assert!(does(&small.status(PLANNED), "app_start_0 two"));
}

/// [SCHED-95]
#[test]
fn a_dependent_of_the_unpromoted_role_does_not_decide_a_tie() {
    let promotion = |node| {
        let small = without_probes(2)
            .resource(&promotable("db", ("clone-max", "2")))
            .primitive("reader", &[("resource-stickiness", "100")], "")
            .constraint(&colocation("reader", "dbs", "with-rsc-role='Unpromoted' score='INFINITY'"))
            .attribute(0, "master-db", "10")
            .attribute(1, "master-db", "10")
            .ran(0, "db", "start", 0)
            .ran(1, "db", "start", 0)
            .ran(node, "reader", "start", 0);
        small.status(PLANNED).actions().into_iter().find(|it| it.starts_with("db_promote"))
    };
    assert!(promotion(0).is_some());
    assert_eq!(promotion(0), promotion(1));
}

/// [SCHED-90]
#[test]
fn an_unmanaged_promoted_instance_without_a_partner_prevents_another_promotion() {
    let small = without_probes(2)
        .resource(&promotable("db", ("interleave", "true")))
        .resource(&collective("clone", "disks", &[], &primitive("disk", &[], "")))
        .constraint(&colocation("dbs", "disks", "score='INFINITY'"))
        .attribute(0, "maintenance", "true")
        .attribute(0, "master-db", "10")
        .attribute(1, "master-db", "5")
        .ran(0, "db", "promote", 0)
        .ran(1, "db", "start", 0)
        .ran(1, "disk", "start", 0);
    assert!(does(&small, "db_promote"));
    assert!(!does(&small.status(PLANNED), "db_promote"));
}

/// `db` runs on both nodes, and its promotion is ordered after `disk`, which is disabled.
fn without_prerequisite(symmetrical: bool, task: &str) -> TestCluster {
    without_probes(2)
        .resource(&promotable("db", ("clone-max", "2")))
        .primitive("disk", &[("target-role", "Stopped")], "")
        .constraint(&format!(
            "<rsc_order id='o' first='disk' then='dbs' then-action='promote' \
             symmetrical='{symmetrical}'/>"
        ))
        .attribute(0, "master-db", "10")
        .ran(0, "db", task, 0)
        .ran(1, "db", "start", 0)
}

/// [SCHED-39]
#[test]
fn a_blocked_promotion_repels_no_resource() {
    let small = without_prerequisite(true, "start")
        .primitive("backup", &[], "")
        .constraint(&location("backup", "two", "-INFINITY"))
        .constraint(&colocation("backup", "dbs", "with-rsc-role='Promoted' score='-INFINITY'"));
    assert!(!does(&small, "backup_start"));
    let small = small.status(PLANNED);
    assert!(does(&small, "backup_start_0 one"));
    let summary = crate::summaries::text(&small, "db:0").concat();
    assert!(summary.contains("its promotion is ordered after disk"), "{summary}");
}

/// [SCHED-39]
#[test]
fn a_one_way_order_keeps_the_promotion_if_it_blocks_the_switchover() {
    for symmetrical in [false, true] {
        let small = without_prerequisite(symmetrical, "promote").attribute(1, "master-db", "20");
        assert!(does(&small, "db_demote"));
        assert_eq!(does(&small.status(PLANNED), "db_demote"), symmetrical);
    }
}
