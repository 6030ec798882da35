//! [SCHED-39] Resources that only the first plan blocks.

use crate::cluster::{TestCluster, primitive};
use crate::planned::{PLANNED, changes, collective, location, without_probes};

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
