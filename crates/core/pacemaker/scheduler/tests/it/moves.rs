//! Starts, stops, moves and migrations of a single resource.

use crate::cluster::{TestCluster, entry, graph_actions};
use crate::planned::{PLANNED, changes, cpu, location, without_probes};

const EVERY_10S: &str =
    r#"<operations><op id="db-mon" name="monitor" interval="10s"/></operations>"#;

#[test]
fn an_unprobed_resource_is_probed_and_started() {
    let small = TestCluster::of(2).primitive("db", &[], EVERY_10S);
    assert_eq!(
        small.actions(),
        ["db_monitor_0 one", "db_monitor_0 two", "db_monitor_10000 one", "db_start_0 one"]
    );
}

#[test]
fn a_resource_that_runs_as_configured_is_left_alone() {
    let small = TestCluster::of(2)
        .primitive("db", &[], "")
        .ran(0, "db", "monitor", 7)
        .ran(1, "db", "start", 0);
    assert_eq!(small.actions(), Vec::<String>::new());
}

#[test]
fn a_ban_moves_a_resource() {
    let small = TestCluster::of(2)
        .primitive("db", &[], "")
        .ran(0, "db", "monitor", 7)
        .ran(1, "db", "start", 0)
        .constraint(r#"<rsc_location id="l" rsc="db" node="two" score="-INFINITY"/>"#);
    assert_eq!(small.actions(), ["db_start_0 one", "db_stop_0 two"]);
}

#[test]
fn stickiness_outweighs_a_preference() {
    let small = |stickiness| {
        TestCluster::of(2)
            .primitive("db", &[("resource-stickiness", stickiness)], "")
            .ran(0, "db", "monitor", 7)
            .ran(1, "db", "start", 0)
            .constraint(r#"<rsc_location id="l" rsc="db" node="one" score="50"/>"#)
    };
    assert_eq!(small("100").actions(), Vec::<String>::new());
    assert_eq!(small("10").actions(), ["db_start_0 one", "db_stop_0 two"]);
}

#[test]
fn a_migratable_resource_migrates() {
    let small = TestCluster::of(2)
        .primitive("vm", &[("allow-migrate", "true")], "")
        .ran(0, "vm", "monitor", 7)
        .ran(1, "vm", "start", 0)
        .constraint(r#"<rsc_location id="l" rsc="vm" node="two" score="-INFINITY"/>"#);
    assert_eq!(
        small.actions(),
        ["vm_migrate_from_0 one", "vm_migrate_to_0 two", "vm_start_0", "vm_stop_0 two"]
    );
}

/// The history of `vm`, from the task, call ID and time of each operation.
fn vm(operations: &[(&str, u32, u32)]) -> String {
    let entry = |(task, call, at): &(&str, u32, u32)| {
        let id = if *task == "migrate_to" { "vm_migrate_to_0" } else { "vm_last_0" };
        let key = format!("1:{call}:0:0f0f0f0f-0000-0000-0000-000000000000");
        format!(
            r#"<lrm_rsc_op id="{id}" operation_key="vm_{task}_0" operation="{task}" interval="0"
            call-id="{call}" rc-code="0" op-status="0" crm_feature_set="3.19.6"
            op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" last-rc-change="{at}"
            migrate_source="one" migrate_target="two" transition-key="{key}"
            transition-magic="0:0;{key}"/>"#
        )
    };
    let entries: String = operations.iter().map(entry).collect();
    format!(
        r#"<lrm_resource id="vm" class="ocf" provider="systole" type="Nothing">{entries}
        </lrm_resource>"#
    )
}

/// [MIGRATE-1] The target was cleaned up, the source has started the resource again, and the nodes'
/// clocks differ.
#[test]
fn an_abandoned_migration_does_not_continue() {
    for behind in [0, 1_000] {
        let small = TestCluster::of(2)
            .primitive("vm", &[("allow-migrate", "true")], "")
            .history(0, vm(&[("migrate_to", 39, 1_699_999_000), ("start", 45, 1_699_999_002)]))
            .history(1, vm(&[("stop", 54, 1_699_999_001 - behind)]));
        assert_eq!(small.actions(), Vec::<String>::new(), "two is {behind} s behind");
    }
}

/// The history of `vm` on `node`, from each operation's task, transition and other node. The clock
/// of node two is behind.
fn migrations(node: &str, operations: &[(&str, i64, &str)]) -> String {
    let entry = |(call, (task, transition, peer)): (usize, &(&str, i64, &str))| {
        let id = if *task == "stop" { "last" } else { task };
        let (source, target) = if *task == "migrate_to" { (node, *peer) } else { (*peer, node) };
        let at = if node == "two" { 1_699_990_000 } else { 1_699_999_000 };
        let key = format!("1:{transition}:0:0f0f0f0f-0000-0000-0000-000000000000");
        format!(
            r#"<lrm_rsc_op id="vm_{id}_0" operation_key="vm_{task}_0" operation="{task}"
            interval="0" call-id="1{call}" rc-code="0" op-status="0" crm_feature_set="3.19.6"
            op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" last-rc-change="{at}" on_node="{node}"
            migrate_source="{source}" migrate_target="{target}" transition-key="{key}"
            transition-magic="0:0;{key}"/>"#
        )
    };
    let entries: String = operations.iter().enumerate().map(entry).collect();
    format!(
        r#"<lrm_resource id="vm" class="ocf" provider="systole" type="Nothing">{entries}
        </lrm_resource>"#
    )
}

/// [MIGRATE-1] A join has reduced the history on node two to its stop. The transition numbers do
/// not order the two nodes' entries here.
#[test]
fn a_resource_that_has_migrated_back_migrates_again_in_full() {
    let there_and_back = [("migrate_to", 6, "two"), ("migrate_from", 9, "two")];
    let small = TestCluster::of(2)
        .primitive("vm", &[("allow-migrate", "true")], "")
        .history(0, migrations("one", &there_and_back))
        .history(1, migrations("two", &[("stop", -1, "one")]))
        .constraint(r#"<rsc_location id="l" rsc="vm" node="two" score="INFINITY"/>"#);
    assert_eq!(
        small.actions(),
        ["vm_migrate_from_0 two", "vm_migrate_to_0 one", "vm_start_0", "vm_stop_0 one"]
    );
}

/// [MIGRATE-2] The resource has migrated from node one through two to three. In the second case,
/// the transition number has wrapped meanwhile.
#[test]
fn a_resource_that_has_migrated_on_is_left_alone() {
    for (first, second) in [(6, 9), (i64::from(i32::MAX), 1)] {
        let small = TestCluster::of(3)
            .primitive("vm", &[("allow-migrate", "true")], "")
            .history(0, migrations("one", &[("migrate_to", first, "two"), ("stop", first, "two")]))
            .history(1, migrations("two", &[("stop", second, "three")]))
            .history(2, migrations("three", &[("migrate_from", second, "two")]));
        assert_eq!(small.actions(), Vec::<String>::new(), "transitions {first} and {second}");
    }
}

/// [MIGRATE-2] Node one stands for a remote node, whose entries name its host, node two. Their
/// executors count calls separately.
#[test]
fn call_ids_do_not_order_a_remote_node_and_its_host() {
    let source = migrations("one", &[("migrate_to", 6, "two"), ("stop", 7, "two")])
        .replace("on_node=\"one\"", "on_node=\"two\"")
        .replace("call-id=\"1", "call-id=\"9");
    let small = TestCluster::of(3)
        .primitive("vm", &[("allow-migrate", "true")], "")
        .history(0, source)
        .history(1, migrations("two", &[("stop", 7, "one")]))
        .history(2, migrations("three", &[("migrate_from", 8, "two")]));
    assert_eq!(small.actions(), Vec::<String>::new());
}

#[test]
fn a_failed_start_is_not_tried_again_there() {
    let small = TestCluster::of(2)
        .primitive("db", &[], "")
        .ran(1, "db", "monitor", 7)
        .ran(0, "db", "start", 1)
        .attribute(0, "fail-count-db#start_0", "INFINITY");
    assert_eq!(small.actions(), ["db_start_0 two", "db_stop_0 one"]);
}

#[test]
fn an_unmanaged_resource_is_not_touched() {
    let small = TestCluster::of(2)
        .primitive("db", &[("is-managed", "false")], "")
        .ran(0, "db", "monitor", 7)
        .ran(1, "db", "start", 0)
        .constraint(r#"<rsc_location id="l" rsc="db" node="two" score="-INFINITY"/>"#);
    assert_eq!(small.actions(), Vec::<String>::new());
}

#[test]
fn a_removed_resource_is_stopped() {
    let small = TestCluster::of(1).ran(0, "old", "start", 0);
    assert_eq!(small.actions(), ["old_delete_0 one", "old_stop_0 one"]);
}

#[test]
fn a_stopped_target_role_stops_a_resource() {
    let small = TestCluster::of(1)
        .primitive("db", &[("target-role", "Stopped")], "")
        .ran(0, "db", "start", 0);
    let mut plan = small.plan();
    assert_eq!(graph_actions(&plan), ["db_stop_0 one"]);
    let changes = plan.changes();
    assert_eq!(changes.len(), 1);
    assert_eq!(changes[0].kind.as_str(), "Stop");
    assert_eq!(changes[0].reason.as_deref(), Some("node availability"));
}

#[test]
fn a_resource_is_assigned_to_a_node_with_capacity() {
    let needs = r#"<utilization id="u"><nvpair id="u-m" name="memory" value="10"/></utilization>"#;
    let has = |node: usize, much: u32| {
        format!(
            r#"<utilization id="n{node}"><nvpair id="n{node}-m" name="memory" value="{much}"/></utilization>"#
        )
    };
    let small = TestCluster::of(2)
        .option("placement-strategy", "utilization")
        .option("enable-startup-probes", "false")
        .node_set(0, &has(0, 5))
        .node_set(1, &has(1, 15))
        .primitive("db", &[], needs);
    let plan = small.plan();
    assert!(
        graph_actions(&plan).contains(&"db_start_0 two".to_owned()),
        "{:?}",
        graph_actions(&plan)
    );
    assert!(plan.score_log().iter().any(|line| line.to_string().contains("two capacity:")));
}

#[test]
fn a_migration_does_not_span_a_restart_of_the_targets_connection() {
    // The history has the digest of no parameters, so the connection must restart.
    let connection = r#"<primitive id="far" class="ocf" provider="pacemaker" type="remote">
        <instance_attributes id="far-params"><nvpair id="far-port" name="port" value="9"/>
        </instance_attributes></primitive>"#;
    let history = entry("far", "start", 0)
        .replace(r#""systole" type="Nothing""#, r#""pacemaker" type="remote""#);
    let small = TestCluster::of(1)
        .resource(connection)
        .history(0, history)
        .primitive("vm", &[("allow-migrate", "true")], "")
        .ran(0, "vm", "start", 0)
        .status(&format!(
            r#"<node_state id="far" uname="far" remote_node="true" in_ccm="true"><lrm id="far">
            <lrm_resources>{}</lrm_resources></lrm></node_state>"#,
            entry("vm", "monitor", 7)
        ))
        .constraint(r#"<rsc_location id="l" rsc="vm" node="far" score="INFINITY"/>"#);
    assert_eq!(
        small.actions(),
        ["far_start_0 one", "far_stop_0 one", "vm_start_0 far", "vm_stop_0 one"]
    );
}

/// [SCHED-43]
#[test]
fn a_dependent_does_not_confine_a_resource_to_the_node_that_its_optional_primary_fills() {
    let small = without_probes(2)
        .option("placement-strategy", "utilization")
        .node_set(0, &cpu("one", 5))
        .node_set(1, &cpu("two", 2))
        .primitive("db", &[], &cpu("db", 1))
        .primitive("cache", &[], &cpu("cache", 2))
        .primitive("app", &[], "")
        .constraint("<rsc_colocation id='near' rsc='db' with-rsc='cache' score='100'/>")
        .constraint("<rsc_colocation id='with' rsc='app' with-rsc='db' score='INFINITY'/>")
        .constraint(&(location("app", "one", "-INFINITY") + &location("cache", "one", "-INFINITY")))
        .status(PLANNED);
    assert_eq!(changes(&small), ["cache_start_0 two", "db_start_0 one"]);
}
