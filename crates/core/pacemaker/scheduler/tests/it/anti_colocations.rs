//! Negative colocations must not move healthy resources without need.

use crate::cluster::primitive;
use crate::planned::{PLANNED, changes, collective, location, without_probes};

fn apart(dependent: &str, primary: &str, score: &str) -> String {
    format!("<rsc_colocation id='k' rsc='{dependent}' with-rsc='{primary}' score='{score}'/>")
}

/// [SCHED-92] SAP HANA's cost-optimized layout keeps a test system away from the production address.
#[test]
fn a_dependent_with_one_node_displaces_only_a_primary_without_a_preference() {
    let moves = |stickiness, status| {
        let small = without_probes(2)
            .primitive("prod", &[("resource-stickiness", stickiness)], "")
            .primitive("test", &[], "")
            .constraint(&apart("test", "prod", "-INFINITY"))
            .constraint(&location("test", "one", "-INFINITY"))
            .ran(1, "prod", "start", 0);
        changes(&small.status(status)).contains(&"prod_start_0 one".to_owned())
    };
    assert_eq!([moves("1000", PLANNED), moves("1", PLANNED)], [false, false]);
    assert_eq!([moves("0", PLANNED), moves("1000", "")], [true, true]);
}

/// [SCHED-93]
#[test]
fn a_dependent_that_cannot_avoid_a_clone_stays_where_it_is() {
    for node in [0, 1] {
        let small = without_probes(2)
            .resource(&collective("clone", "cs", &[], &primitive("c", &[], "")))
            .primitive("d", &[("resource-stickiness", "100")], "")
            .constraint(&apart("d", "cs", "-500"))
            .ran(0, "c", "start", 0)
            .ran(1, "c", "start", 0)
            .ran(node, "d", "start", 0);
        assert_eq!(changes(&small.status(PLANNED)), Vec::<String>::new(), "{node}");
    }
}

/// [SCHED-25]
#[test]
fn a_clone_avoids_every_replica_of_a_bundle() {
    let bundle = "<bundle id='db'><podman image='i' replicas='2'/></bundle>";
    let small = without_probes(3)
        .resource(bundle)
        .resource(&collective("clone", "cs", &[], &primitive("c", &[], "")))
        .constraint(&apart("cs", "db", "-INFINITY"));
    let mut starts = small.status(PLANNED).actions();
    starts.retain(|it| it.starts_with('c') && !it.starts_with("cs") && it.contains("_start_0"));
    assert_eq!(starts.len(), 1, "{starts:?}");
}

/// [SCHED-90]
#[test]
fn an_optional_anti_colocation_makes_an_instance_the_last_choice_for_promotion() {
    let promotions = |primary: &str, score: &str, status| {
        let apart = apart("dbs", primary, score).replace("/>", " rsc-role='Promoted'/>");
        let promotable = [("promotable", "true")];
        let small = without_probes(2)
            .resource(&collective("clone", "dbs", &promotable, &primitive("db", &[], "")))
            .resource(&collective("clone", "cs", &[], &primitive("c", &[], "")))
            .primitive("batch", &[], "")
            .constraint(&location("batch", "two", "INFINITY"))
            .constraint(&apart)
            .attribute(0, "master-db", "5")
            .attribute(1, "master-db", "10");
        let mut actions = small.status(status).actions();
        actions.retain(|it| it.starts_with("db") && it.contains("_promote_0 "));
        actions.iter().filter_map(|it| it.split(' ').nth(1)).collect::<String>()
    };
    assert_eq!([promotions("cs", "-100", ""), promotions("cs", "-100", PLANNED)], ["", "two"]);
    assert_eq!(promotions("batch", "-100", PLANNED), "one");
}
