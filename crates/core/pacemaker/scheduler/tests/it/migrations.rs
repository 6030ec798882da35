//! Migrations that were interrupted, or that cannot be executed.

use crate::claims::claim;
use crate::cluster::{TestCluster, entry, primitive};
use crate::orders::{assert_sequence, is_sequence};
use crate::planned::{FAR, PLANNED, collective, connection, without_probes};
use crate::roles::{ban, clone, cluster, does};
use crate::summaries::text;

const MIGRATABLE: (&str, &str) = ("allow-migrate", "true");

/// `vm` has left node one for node two, and `migrate_from` has not run yet.
fn halfway(resource: &str, id: &str) -> TestCluster {
    let ends = "migrate_source='one' migrate_target='two' interval=";
    cluster(2)
        .resource(resource)
        .constraint(&ban(id, "one"))
        .history(0, entry("vm", "migrate_to", 0).replace("interval=", ends))
        .history(1, entry("vm", "monitor", 7).replace("1699999000", "1699998000"))
}

#[test]
fn an_interrupted_migration_continues_whatever_multiple_active_is() {
    for policy in ["stop_start", "stop_only", "block"] {
        let vm = primitive("vm", &[MIGRATABLE, ("multiple-active", policy)], "");
        assert_sequence(&halfway(&vm, "vm"), &["vm_migrate_from_0", "vm_stop_0"]);
    }
}

/// `vm` has left node one, where its dependent `top` has this history. Node two has no history of it.
fn left_for_a_rebooted_node(top: &str, planner: &str) -> TestCluster {
    let ends = "migrate_source='one' migrate_target='two' interval=";
    TestCluster::of(2)
        .primitive("vm", &[MIGRATABLE], "")
        .primitive("top", &[], "")
        .constraint("<rsc_order id='o' first='vm' then='top'/>")
        .constraint(&(ban("vm", "two") + &ban("top", "two")))
        .history(0, entry("vm", "migrate_to", 0).replace("interval=", ends))
        .ran(0, "top", top, 0)
        .ran(1, "top", "monitor", 7)
        .status(planner)
}

/// [MIGRATE-12]
#[test]
fn a_resource_is_recovered_if_the_probe_misses_it_on_its_target() {
    assert_eq!(left_for_a_rebooted_node("start", "").actions(), ["vm_monitor_0 two"]);
    let sequence = ["vm_monitor_0", "top_stop_0", "vm_stop_0", "vm_start_0", "top_start_0"];
    assert_sequence(&left_for_a_rebooted_node("start", PLANNED), &sequence);
}

/// [MIGRATE-12]
#[test]
fn a_claim_on_the_target_does_not_let_a_dependent_start_before_the_recovery() {
    let small = left_for_a_rebooted_node("stop", PLANNED).history(1, claim("vm"));
    assert_sequence(&small, &["vm_monitor_0", "vm_stop_0", "vm_start_0", "top_start_0"]);
}

/// [MIGRATE-4] The resource has migrated back, and node two was fenced before the `migrate_from`.
#[test]
fn a_resource_that_was_found_on_a_former_source_keeps_running() {
    let migrate_to = "<lrm_rsc_op id='vm_migrate_to_0' operation='migrate_to' interval='0' \
        call-id='0' rc-code='0' op-status='0' migrate_source='one' migrate_target='two' \
        last-rc-change='1699990000' transition-key='1:0:0:x'/></lrm_resource>";
    let small = without_probes(1)
        .primitive("vm", &[MIGRATABLE], "")
        .history(0, entry("vm", "monitor", 0).replace("</lrm_resource>", migrate_to));
    assert!(does(&small, "vm_stop_0 one"), "upstream");
    assert_eq!(small.status(PLANNED).actions(), [""; 0]);
}

/// [MIGRATE-12] A probe on node one has replaced the entry that followed the migration.
#[test]
fn an_old_migration_to_an_idle_node_restarts_nothing() {
    for (rc, holder) in [(0, None), (5, Some(2))] {
        let migrate_to = "<lrm_rsc_op id='vm_migrate_to_0' operation='migrate_to' interval='0' \
            call-id='0' rc-code='0' op-status='0' migrate_source='one' migrate_target='two' \
            last-rc-change='1699990000' transition-key='1:0:0:x'/></lrm_resource>";
        let small = without_probes(3)
            .primitive("vm", &[MIGRATABLE, ("resource-stickiness", "9")], "")
            .history(0, entry("vm", "monitor", rc).replace("</lrm_resource>", migrate_to))
            .status("<planner idle-nodes='two'/>");
        let small = holder.into_iter().fold(small, |small, node| small.ran(node, "vm", "start", 0));
        assert_eq!(small.actions(), [""; 0], "{rc}");
    }
}

/// [MIGRATE-12]
#[test]
fn no_dependent_starts_beside_a_resource_that_has_left_for_an_idle_node() {
    let small = left_for_a_rebooted_node("stop", "<planner idle-nodes='two'/>");
    assert_sequence(&small, &["vm_stop_0", "vm_start_0", "top_start_0"]);
    let answer = &text(&small, "vm")[0];
    assert!(answer.contains("it has left one for two"), "{answer}");
}

#[test]
fn an_interrupted_migration_to_a_remote_node_continues() {
    let ends = "migrate_source='one' migrate_target='far' interval=";
    let probe = entry("vm", "monitor", 7).replace("1699999000", "1699998000");
    let small = cluster(2)
        .resource(FAR)
        .primitive("vm", &[MIGRATABLE], "")
        .constraint(&(ban("vm", "one") + &ban("vm", "two")))
        .history(0, entry("vm", "migrate_to", 0).replace("interval=", ends))
        .history(1, connection("far", "start", 0))
        .status(&format!(
            "<node_state id='far' uname='far' remote_node='true' in_ccm='true'><lrm id='far'>\
             <lrm_resources>{probe}</lrm_resources></lrm></node_state>{PLANNED}"
        ));
    assert!(does(&small, "vm_migrate_from_0 far"), "{:?}", small.actions());
}

/// `vm` has a monitor, and a pending `migrate_to` on node one.
fn leaving(planner: &str) -> TestCluster {
    let pending = entry("vm", "migrate_to", 193)
        .replace("interval=", "migrate_source='one' migrate_target='two' interval=")
        .replace(r#"op-status="0""#, "op-status='-1'")
        .replace("last_0", "migrate_to_0");
    let pending = &pending[pending.find("<lrm_rsc_op").unwrap()..];
    let monitor = "<operations><op id='m' name='monitor' interval='10s'/></operations>";
    cluster(2)
        .primitive("vm", &[MIGRATABLE], monitor)
        .history(0, entry("vm", "start", 0).replace("</lrm_resource>", pending))
        .status(planner)
}

/// [SCHED-60]
#[test]
fn no_monitor_starts_behind_a_pending_migration() {
    let is_monitored = |planner| does(&leaving(planner), "vm_monitor_10000 one");
    assert!(is_monitored("") && !is_monitored(PLANNED));
}

/// [MIGRATE-5]
#[test]
fn a_promoted_instance_is_demoted_before_it_migrates() {
    let meta = [("clone-max", "1"), ("promotable", "true")];
    let small = cluster(2)
        .resource(&clone("vms", &meta, &primitive("vm", &[MIGRATABLE], "")))
        .constraint(&ban("vms", "one"))
        .ran(0, "vm", "promote", 0);
    let sequence = ["vm_demote_0", "vm_migrate_to_0"];
    assert!(!is_sequence(&small, &sequence));
    let planned = small.status(PLANNED);
    assert_sequence(&planned, &sequence);
    assert_sequence(&planned, &["vm_migrate_from_0", "vm_start_0", "vms_running_0"]);
}

/// [MIGRATE-7]
#[test]
fn an_anonymous_instance_stops_once_on_each_node_after_a_failed_migration() {
    let ends = "migrate_source='one' migrate_target='two' interval=";
    for policy in ["stop_start", "block"] {
        let vm = primitive("vm", &[MIGRATABLE, ("multiple-active", policy)], "");
        let small = cluster(2)
            .resource(&clone("vms", &[("clone-max", "1")], &vm))
            .constraint(&ban("vms", "one"))
            .history(0, entry("vm", "migrate_to", 0).replace("interval=", ends))
            .history(1, entry("vm", "migrate_from", 1).replace("interval=", ends))
            .status(PLANNED);
        let real = Vec::from_iter(small.actions().into_iter().filter(|it| it.contains(' ')));
        assert_eq!(real, ["vm_start_0 two", "vm_stop_0 one", "vm_stop_0 two"], "{policy}");
        assert_sequence(&small, &["vm_stop_0", "vms_stopped_0", "vm_start_0"]);
    }
}

/// [MIGRATE-7]
#[test]
fn a_failed_migration_does_not_restart_an_instance_on_a_third_node() {
    let ends = "migrate_source='one' migrate_target='two' interval=";
    let vm = primitive("vm", &[MIGRATABLE], "");
    let small = cluster(3)
        .resource(&clone("vms", &[("clone-max", "2")], &vm))
        .constraint(&ban("vms", "one"))
        .history(0, entry("vm", "migrate_to", 0).replace("interval=", ends))
        .history(1, entry("vm", "migrate_from", 1).replace("interval=", ends))
        .history(2, entry("vm", "start", 0))
        .status(PLANNED);
    let real = Vec::from_iter(small.actions().into_iter().filter(|it| it.contains(' ')));
    assert_eq!(real, ["vm_start_0 two", "vm_stop_0 one", "vm_stop_0 two"]);
}

/// [MIGRATE-7]
#[test]
fn an_instance_that_was_found_on_the_target_keeps_running() {
    let ends = "migrate_source='two' migrate_target='one' interval=";
    for rc in [0, 1] {
        let small = cluster(2)
            .resource(&clone("vms", &[("clone-max", "1")], &primitive("vm", &[MIGRATABLE], "")))
            .constraint(&ban("vms", "two"))
            .history(0, entry("vm", "monitor", 0))
            .history(1, entry("vm", "migrate_to", rc).replace("interval=", ends))
            .status(PLANNED);
        let real = Vec::from_iter(small.actions().into_iter().filter(|it| it.contains(' ')));
        assert_eq!(real, ["vm_stop_0 two"], "{rc}");
    }
}

/// [MIGRATE-6]
#[test]
fn a_migrating_instance_gets_the_post_stop_on_its_target() {
    let meta = [("clone-max", "1"), ("notify", "true")];
    let small = cluster(2)
        .resource(&clone("vms", &meta, &primitive("vm", &[MIGRATABLE], "")))
        .constraint(&ban("vms", "one"))
        .ran(0, "vm", "start", 0);
    assert!(!does(&small, "vm_post_notify_stop_0"), "{:?}", small.actions());
    let small = small.status(PLANNED);
    assert!(does(&small, "vm_post_notify_stop_0 two"), "{:?}", small.actions());
    assert_sequence(&small, &["vm_migrate_from_0", "vm_stop_0", "vm_post_notify_stop_0"]);
}

#[test]
fn an_anonymous_instance_does_not_migrate_twice() {
    let vms = clone("vms", &[("clone-max", "1")], &primitive("vm", &[MIGRATABLE], ""));
    let small = halfway(&vms, "vms");
    assert_sequence(&small, &["vm_migrate_from_0", "vm_stop_0"]);
    assert!(does(&small, "vm_stop_0 one") && !does(&small, "migrate_to"), "{:?}", small.actions());
}

#[test]
fn an_anonymous_instance_does_not_migrate_to_the_node_of_another() {
    let vms = clone("vms", &[("clone-max", "1")], &primitive("vm", &[MIGRATABLE], ""));
    let small = cluster(2).resource(&vms).constraint(&ban("vms", "one")).ran(0, "vm", "start", 0);
    assert!(does(&small, "migrate_to"));
    let small = small.ran(1, "vm", "start", 0);
    assert!(does(&small, "vm_stop_0 one") && !does(&small, "migrate_to"), "{:?}", small.actions());
}

#[test]
fn a_migration_that_would_wait_for_itself_becomes_a_stop_and_a_start() {
    let small = cluster(2)
        .primitive("base", &[], "")
        .primitive("vm", &[MIGRATABLE], "")
        .constraint("<rsc_colocation id='c' rsc='vm' with-rsc='base' score='-INFINITY'/>")
        .constraint("<rsc_order id='o' first='base' then='vm' symmetrical='false'/>")
        .constraint(&ban("base", "one"))
        .ran(0, "base", "start", 0)
        .ran(1, "vm", "start", 0);
    assert!(!does(&small, "migrate"), "{:?}", small.actions());
    assert!(does(&small, "vm_start_0 one"), "{:?}", small.actions());
    assert_sequence(&small, &["vm_stop_0", "base_start_0", "vm_start_0"]);
}

#[test]
fn a_fence_device_does_not_migrate() {
    let device = primitive("power", &[MIGRATABLE], "");
    let as_device = |xml: String| xml.replace(r#""ocf" provider="systole""#, "'stonith'");
    let small = cluster(2)
        .resource(&as_device(device))
        .constraint(&ban("power", "one"))
        .history(0, as_device(entry("power", "start", 0)));
    assert_eq!(small.actions(), ["power_start_0 two", "power_stop_0 one"]);
}

/// The tests that the mutants are run against.
#[cfg(debug_assertions)]
pub(crate) const RULES: [fn(); 5] = [
    a_fence_device_does_not_migrate,
    an_interrupted_migration_continues_whatever_multiple_active_is,
    an_anonymous_instance_does_not_migrate_twice,
    an_anonymous_instance_does_not_migrate_to_the_node_of_another,
    a_migration_that_would_wait_for_itself_becomes_a_stop_and_a_start,
];

#[test]
fn a_migration_that_an_order_ends_halfway_stops_on_both_nodes() {
    let small = halfway(&primitive("vm", &[MIGRATABLE], ""), "vm")
        .primitive("base", &[], "")
        .constraint("<rsc_order id='o' first='base' then='vm'/>")
        .constraint(&ban("base", "one"))
        .ran(0, "base", "start", 0)
        .status("<planner/>");
    assert!(
        does(&small, "vm_stop_0 one") && does(&small, "vm_stop_0 two"),
        "{:?}",
        small.actions()
    );
    assert_sequence(&small, &["vm_stop_0", "base_stop_0", "base_start_0", "vm_start_0"]);
}

#[test]
fn the_target_keeps_the_history_of_a_deleted_resource_as_long_as_the_source() {
    let ends = "migrate_source='one' migrate_target='two' interval=";
    let stopped_after = |task: &str| {
        let migration = entry("vm", task, 0).replace("interval=", ends).replace("last_0", task);
        let stop = entry("vm", "stop", 0).replace("call-id=\"3", "call-id=\"4");
        let stop = stop.replace("1699999000", "1699999500");
        migration.replace("</lrm_resource>", &stop[stop.find("<lrm_rsc_op").unwrap()..])
    };
    let is_deleted = |standby, planner| {
        let small = cluster(2)
            .attribute(0, "standby", standby)
            .history(0, stopped_after("migrate_to"))
            .history(1, stopped_after("migrate_from"))
            .status(planner);
        does(&small, "vm_delete_0 two")
    };
    assert!(!is_deleted("true", PLANNED));
    assert!(is_deleted("false", PLANNED) && is_deleted("true", ""));
}

#[test]
fn a_resource_with_a_pending_migration_is_not_said_to_stay() {
    let answer = &crate::summaries::text(&leaving(""), "vm")[0];
    assert!(answer.starts_with("vm is running on one and is migrating away"), "{answer}");
}

/// [MIGRATE-8]
#[test]
fn a_cloned_group_is_recovered_after_a_failed_migration() {
    let ends = "migrate_source='one' migrate_target='two' interval=";
    let members = ["a", "b"].map(|id| primitive(id, &[MIGRATABLE], "")).concat();
    let group = collective("group", "g", &[], &members);
    let probe = |id| entry(id, "monitor", 7).replace("1699999000", "1699998000");
    let small = TestCluster::of(2)
        .resource(&collective("clone", "all", &[("clone-max", "1")], &group))
        .history(0, entry("a", "migrate_to", 1).replace("interval=", ends))
        .ran(0, "b", "start", 0)
        .history(1, probe("a") + &probe("b"))
        .status(PLANNED);
    let actions = small.actions();
    assert!(!actions.iter().any(|it| it.contains("_monitor_0")), "{actions:?}");
    assert!(does(&small, "a_stop_0 two"), "{actions:?}");
    assert_sequence(&small, &["b_stop_0", "a_stop_0", "a_start_0", "b_start_0"]);
}

/// [MIGRATE-8]
#[test]
fn the_target_of_a_failed_migration_is_probed_for_the_other_members() {
    let ends = "migrate_source='one' migrate_target='two' interval=";
    let members = ["a", "b"].map(|id| primitive(id, &[MIGRATABLE], "")).concat();
    let group = collective("group", "g", &[], &members);
    for max in ["1", "2"] {
        let small = TestCluster::of(2)
            .resource(&collective("clone", "all", &[("clone-max", max)], &group))
            .ran(0, "a", "start", 0)
            .history(0, entry("b", "migrate_to", 1).replace("interval=", ends))
            .history(1, entry("b", "monitor", 7).replace("1699999000", "1699998000"))
            .status(PLANNED);
        let mut probes = small.actions();
        probes.retain(|it| it.contains("_monitor_0"));
        assert!(
            matches!(&probes[..], [it] if it.starts_with('a') && it.ends_with("two")),
            "{probes:?}"
        );
    }
}

/// [MIGRATE-9]
#[test]
fn no_end_of_a_failed_migration_is_the_expected_instance() {
    let is_started = |planner| {
        let ends = "migrate_source='one' migrate_target='two' interval=";
        let small = cluster(2)
            .primitive("vm", &[MIGRATABLE, ("multiple-active", "stop_unexpected")], "")
            .constraint(&ban("vm", "one"))
            .history(0, entry("vm", "migrate_to", 1).replace("interval=", ends))
            .history(1, entry("vm", "monitor", 7).replace("1699999000", "1699998000"));
        does(&small.status(planner), "vm_start_0 two")
    };
    assert_eq!([is_started(""), is_started(PLANNED)], [false, true]);
}

/// [MIGRATE-2] The clock of the target is behind. The migration has failed and has no transition,
/// or an earlier DC has requested it.
#[test]
fn a_target_that_has_stopped_after_the_recovery_of_the_source_is_not_active() {
    let op = |task: &str, call: u32, rc: u32, transition: i32, time: u32| {
        format!(
            "<lrm_rsc_op id='vm_{task}' operation='{task}' operation_key='vm_{task}_0' interval='0' \
             call-id='{call}' rc-code='{rc}' op-status='0' last-rc-change='{time}' \
             transition-key='1:{transition}:0:0f0f0f0f-0000-0000-0000-000000000000' \
             transition-magic='0:{rc};1:{transition}:0:0f0f0f0f-0000-0000-0000-000000000000' \
             migrate_source='one' migrate_target='two'/>"
        )
    };
    let history = |ops| format!("<lrm_resource id='vm' class='lsb' type='vm'>{ops}</lrm_resource>");
    let of_earlier_dc = op("migrate_to", 1, 0, 9, 90).replace("0f0f0f0f", "1e1e1e1e");
    for migrate_to in [op("migrate_to", 1, 1, -1, 90), of_earlier_dc] {
        for (transition, is_active) in [(2, true), (3, false), (4, false)] {
            let small = cluster(2)
                .primitive("vm", &[MIGRATABLE], "")
                .history(0, history(migrate_to.clone() + &op("stop", 2, 0, 3, 91)))
                .history(1, history(op("stop", 7, 0, transition, 50)));
            let plan = small.status(PLANNED).plan();
            let nodes = &plan[plan.find("vm").unwrap()].running_on;
            assert_eq!(!nodes.is_empty(), is_active, "{transition} {migrate_to}");
        }
    }
}

/// [SCHED-136]
#[test]
fn the_start_that_replaces_a_migration_follows_the_moving_connection() {
    let small = without_probes(2)
        .resource(FAR)
        .primitive("base", &[], "")
        .primitive("vm", &[MIGRATABLE], "")
        .constraint("<rsc_order id='o' first='base' then='vm'/>")
        .constraint(&(ban("vm", "one") + &ban("vm", "two")))
        .constraint(&(ban("base", "one") + &ban("far", "one")))
        .ran(0, "base", "start", 0)
        .ran(0, "vm", "start", 0)
        .history(0, connection("far", "start", 0))
        .status("<node_state id='far' uname='far' remote_node='true' in_ccm='true'/>")
        .status(PLANNED);
    assert_sequence(&small, &["vm_stop_0", "vm_start_0"]);
    assert_sequence(&small, &["far_migrate_from_0", "far_stop_0", "vm_start_0"]);
}

/// [MIGRATE-2]
#[test]
fn an_unexpected_probe_result_clears_the_target_of_a_failed_migration() {
    let ends = "migrate_source='one' migrate_target='two' interval=";
    let failed = entry("vm", "migrate_to", 1).replace("interval=", ends);
    let probe = entry("vm", "monitor", 7).replace("1699999000", "1699999500");
    let copy = probe[probe.find("<lrm_rsc_op").unwrap()..].replace("last_0", "last_failure_0");
    let small = cluster(2)
        .primitive("vm", &[MIGRATABLE, ("target-role", "Stopped")], "")
        .history(0, failed)
        .history(1, probe.replace("</lrm_resource>", &copy));
    assert!(does(&small, "vm_stop_0 two"), "{:?}", small.actions());
    let planned = small.status(PLANNED);
    assert!(!does(&planned, "vm_stop_0 two"), "{:?}", planned.actions());
    assert!(does(&planned, "vm_stop_0 one"), "{:?}", planned.actions());
}

#[test]
fn a_half_completed_migration_is_not_explained_as_a_recovery() {
    let answer = &text(&halfway(&primitive("vm", &[MIGRATABLE], ""), "vm"), "vm")[0];
    let expected = "vm is migrating from one to two and will end up on two: location constraint";
    assert!(answer.starts_with(expected), "{answer}");
}

/// [MIGRATE-11]
#[test]
fn the_remaining_stops_on_a_source_restart_no_member_of_the_group() {
    let members = ["vm", "app"].map(|id| primitive(id, &[MIGRATABLE], "")).concat();
    let ends = "migrate_source='one' migrate_target='two' interval=";
    let half = |id, task| entry(id, task, 0).replace("interval=", ends);
    let mut small = cluster(2).resource(&collective("group", "g", &[], &members));
    for id in ["vm", "app"] {
        small = small.history(0, half(id, "migrate_to")).history(1, half(id, "migrate_from"));
    }
    assert!(does(&small, "app_stop_0 two"), "{:?}", small.actions());
    let planned = small.status(PLANNED);
    assert_sequence(&planned, &["app_stop_0", "vm_stop_0"]);
    assert!(!does(&planned, "app_stop_0 two"), "{:?}", planned.actions());
}

/// [MIGRATE-11]
#[test]
fn an_unmanaged_member_blocks_the_stop_after_a_failed_migration() {
    let unmanaged = primitive("app", &[("is-managed", "false")], "");
    let members = primitive("vm", &[MIGRATABLE], "") + &unmanaged;
    let ends = "migrate_source='one' migrate_target='two' interval=";
    let small = cluster(2)
        .resource(&collective("group", "g", &[], &members))
        .history(0, entry("vm", "migrate_to", 1).replace("interval=", ends))
        .ran(0, "app", "start", 0)
        .status(PLANNED);
    assert!(!does(&small, "vm_stop_0"), "{:?}", small.actions());
}

/// [SCHED-152]
#[test]
fn a_connection_migrates_after_the_probe_of_a_claim_on_its_node() {
    let small = cluster(2)
        .resource(FAR)
        .primitive("db", &[("resource-stickiness", "9")], "")
        .constraint(&ban("far", "one"))
        .history(0, connection("far", "start", 0))
        .ran(0, "db", "monitor", 7)
        .ran(1, "db", "monitor", 7)
        .status(&format!(
            "<node_state id='far' uname='far' remote_node='true' in_ccm='true'><lrm id='far'>\
             <lrm_resources>{}</lrm_resources></lrm></node_state>{PLANNED}",
            claim("db")
        ));
    assert_sequence(&small, &["db_monitor_0", "far_migrate_to_0", "far_migrate_from_0"]);
    let plan = small.plan();
    let mut headers = plan.graph().synapses.iter().map(|it| &it.actions[0].header);
    let probe = headers.find(|it| &*it.key == "db_monitor_0").unwrap();
    assert_eq!(probe.router.as_deref(), Some("one"));
}
