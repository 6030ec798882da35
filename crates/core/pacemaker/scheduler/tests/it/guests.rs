//! Guest nodes whose virtual machine migrates, or whose connection has stopped.

use crate::cluster::{LOST, TestCluster, entry};
use crate::orders::{is_sequence, waits_for};
use crate::planned::{FAR, PLANNED, connection, location, without_probes};
use crate::roles::ban;

const ENDS: &str = "migrate_source='one' migrate_target='two' interval=";

const FAILED_CONNECTION: &str =
    "<lrm_rsc_op id='guest_last_failure_0' operation='monitor' interval='30000'
    operation_key='guest_monitor_30000' call-id='2' rc-code='1' op-status='0' last-rc-change='50'
    transition-key='2:1:0:0f0f0f0f-0000-0000-0000-000000000000'/></lrm_resource>";

/// The guest runs `app`, and the last action of its connection on node one is `task`.
fn guest(task: &str, planner: &str) -> TestCluster {
    guest_with(&entry("app", "start", 0), task, planner)
}

pub(crate) fn with_fencing(small: TestCluster) -> TestCluster {
    let small = small.fencing().option("enable-startup-probes", "false");
    small.resource("<primitive id='power' class='stonith' type='x'/>")
}

fn guest_with(history: &str, task: &str, planner: &str) -> TestCluster {
    guest_connected_by(connection("guest", task, 0), history, planner)
}

fn guest_connected_by(connection: String, history: &str, planner: &str) -> TestCluster {
    guest_on(2, connection, history, planner)
}

fn guest_on(nodes: usize, connection: String, history: &str, planner: &str) -> TestCluster {
    without_probes(nodes)
        .primitive("vm", &[("remote-node", "guest"), ("allow-migrate", "true")], "")
        .primitive("app", &[], "")
        .constraint(&location("app", "guest", "100"))
        .history(0, connection)
        .status(&format!(
            "<node_state id='guest' uname='guest' remote_node='true' in_ccm='true'><lrm id='guest'>\
             <lrm_resources>{history}</lrm_resources></lrm></node_state>{planner}"
        ))
}

/// `vm` has left node one, and `migrate_from` has returned `rc` on node two.
fn migrated(rc: i32, planner: &str) -> TestCluster {
    guest("start", planner)
        .constraint(&ban("vm", "one"))
        .history(0, entry("vm", "migrate_to", 0).replace("interval=", ENDS))
        .history(1, entry("vm", "migrate_from", rc).replace("interval=", ENDS))
}

fn has(small: &TestCluster, prefix: &str) -> bool {
    small.actions().iter().any(|action| action.starts_with(prefix))
}

/// [MIGRATE-10]
#[test]
fn the_connection_migrates_with_the_machine() {
    for (planner, migrates) in [("", false), (PLANNED, true)] {
        let before = guest("start", planner).ran(0, "vm", "start", 0).constraint(&ban("vm", "one"));
        for small in [before, migrated(0, planner)] {
            assert_eq!(has(&small, "guest_migrate_to_0"), migrates, "{:?}", small.actions());
            assert!(!has(&small, "app_stop_0"), "{:?}", small.actions());
        }
    }
}

/// [MIGRATE-11] The connection is still on node one, where the machine has had no stop yet.
#[test]
fn a_machine_migrates_again_before_its_connection_has_followed() {
    for (target, moves_connection) in [("one", false), ("three", true)] {
        let small =
            guest_on(3, connection("guest", "start", 0), &entry("app", "start", 0), PLANNED)
                .constraint(&location("vm", target, "INFINITY"))
                .history(0, entry("vm", "migrate_to", 0).replace("interval=", ENDS))
                .history(1, entry("vm", "migrate_from", 0).replace("interval=", ENDS));
        let (plan, actions) = (small.plan(), small.actions());
        let find = |key: &str, node: &str| {
            let found = plan.graph().synapses.iter().find(|it| {
                let header = &it.actions[0].header;
                &*header.key == key && header.node.as_ref().is_some_and(|it| &*it.name == node)
            });
            found.unwrap_or_else(|| panic!("no {key} on {node} in {actions:?}"))
        };
        let (cleanup, migrate_to) = (find("vm_stop_0", "one"), find("vm_migrate_to_0", "two"));
        assert!(waits_for(plan.graph(), migrate_to, cleanup), "{actions:?}");
        assert!(is_sequence(&small, &["vm_migrate_to_0", "vm_migrate_from_0"]));
        assert_eq!(has(&small, "guest_migrate_to_0"), moves_connection, "{actions:?}");
        assert!(!has(&small, "app_stop_0"), "{actions:?}");
    }
}

/// [SCHED-106]
#[test]
fn a_guest_without_a_connection_is_fenced_only_if_its_machine_must_stop() {
    let small = |planner| with_fencing(guest("stop", planner)).ran(0, "vm", "start", 0);
    assert!(has(&small(""), "vm_stop_0"));
    let staying = small(PLANNED).constraint(&location("vm", "one", "100"));
    assert!(has(&staying, "guest_start_0 one"));
    assert!(!has(&staying, "vm_stop_0") && !has(&staying, "app_stop_0"));
    let banned = small(PLANNED).constraint(&(ban("vm", "one") + &ban("vm", "two")));
    assert!(is_sequence(&banned, &["vm_stop_0", "stonith-guest-off", "app_start_0"]));
    let moved = small(PLANNED).constraint(&ban("app", "guest"));
    assert!(is_sequence(&moved, &["guest_start_0", "app_stop_0", "app_start_0"]));
}

/// [SCHED-106]
#[test]
fn a_guests_recovery_continues_after_the_stop_of_its_failed_connection() {
    let restarts = |mark: &str| {
        let stopped = connection("guest", "stop", 0)
            .replace("class", &format!("recovered='{mark}' class"))
            .replace("</lrm_resource>", FAILED_CONNECTION);
        let small = guest_connected_by(stopped, &entry("app", "start", 0), PLANNED);
        let small = with_fencing(small).constraint(&location("vm", "one", "100"));
        has(&small.ran(0, "vm", "start", 0), "vm_stop_0")
    };
    assert_eq!(["2:50", "2:50:restarted"].map(restarts), [true, false]);
}

/// [SCHED-119]
#[test]
fn a_guest_is_recovered_without_fencing_after_the_stop_of_its_failed_connection() {
    let stopped = connection("guest", "stop", 0).replace("</lrm_resource>", FAILED_CONNECTION);
    let small = guest_connected_by(stopped, &entry("app", "start", 0), PLANNED);
    let small = small.constraint(&location("vm", "one", "100")).ran(0, "vm", "start", 0);
    assert!(is_sequence(&small, &["vm_stop_0", "app_start_0"]), "{:?}", small.actions());
}

/// [SCHED-107]
#[test]
fn a_guest_counts_as_fenced_after_both_stops_of_a_failed_migration() {
    for (planner, expected) in [("", 1), (PLANNED, 2)] {
        let plan = migrated(1, planner).plan();
        let synapses = &plan.graph().synapses;
        let with_key = |key: &'static str| {
            synapses.iter().filter(move |it| it.actions[0].header.key.starts_with(key))
        };
        let fencing = with_key("stonith-guest").next().expect("the guest is fenced");
        let awaited = with_key("vm_stop_0").filter(|it| waits_for(plan.graph(), fencing, it));
        assert_eq!(awaited.count(), expected, "{planner}");
    }
}

/// [SCHED-106]
#[test]
fn no_action_is_sent_to_a_guest_whose_connection_cannot_start() {
    let monitor = "<lrm_rsc_op id='m' operation='monitor' interval='10000' call-id='9' rc-code='0' \
                   op-status='0' transition-key='1:1:0:0f0f0f0f-0000-0000-0000-000000000000'/>";
    let history =
        entry("app", "start", 0).replace("</lrm_resource>", &format!("{monitor}</lrm_resource>"));
    for (planner, is_sent) in [("", true), (PLANNED, false)] {
        let small = with_fencing(guest_with(&history, "stop", planner)).ran(0, "vm", "start", 0);
        let actions = small.option("maintenance-mode", "true").actions();
        assert_eq!(actions.iter().any(|it| it.starts_with("app_")), is_sent, "{actions:?}");
    }
}

/// [SCHED-106]
#[test]
fn no_stop_is_sent_to_a_stopped_guest_whose_fencing_is_held() {
    let held = "<planner><hold operation='stonith' resources='' node='guest' reason='r' remedy='r'/></planner>";
    let small = |planner| with_fencing(guest("stop", planner)).ran(0, "vm", "stop", 0);
    assert!(is_sequence(&small(PLANNED), &["stonith-guest-reboot", "app_start_0"]));
    assert!(!has(&small(held), "app_"), "{:?}", small(held).actions());
}

/// [SCHED-84]
#[test]
fn a_disconnected_guest_is_in_maintenance_with_its_host() {
    let stops_dependent = |planner| {
        let small = with_fencing(guest("stop", planner))
            .ran(0, "vm", "monitor", 0)
            .attribute(0, "maintenance", "true")
            .primitive("web", &[], "")
            .ran(1, "web", "start", 0)
            .constraint("<rsc_order id='o' first='app' then='web'/>");
        has(&small, "web_stop_0")
    };
    assert_eq!(["", PLANNED].map(stops_dependent), [true, false]);
}

/// [SCHED-107] The target was fenced, so it has no history.
#[test]
fn a_guest_counts_as_fenced_after_the_stop_on_the_source_of_a_failed_migration() {
    let small = guest("start", PLANNED)
        .constraint(&ban("vm", "one"))
        .constraint(&ban("vm", "two"))
        .history(0, entry("vm", "migrate_to", 1).replace("interval=", ENDS));
    assert!(is_sequence(&with_fencing(small), &["vm_stop_0", "app_start_0"]));
}

/// [PLAN-9]
#[test]
fn a_migration_that_is_pending_on_a_lost_node_is_stopped_on_its_remote_target() {
    let pending = entry("vm", "migrate_to", 193)
        .replace("interval=", &ENDS.replace("two", "far"))
        .replace(r#"op-status="0""#, r#"op-status="-1""#);
    let small = with_fencing(TestCluster::of(2))
        .resource(FAR)
        .primitive("vm", &[("allow-migrate", "true")], "")
        .state(0, LOST)
        .history(0, pending)
        .history(1, connection("far", "start", 0))
        .status("<node_state id='far' uname='far' remote_node='true' in_ccm='true'/>");
    assert!(!has(&small, "vm_stop_0 far"), "upstream");
    assert!(has(&small.status(PLANNED), "vm_stop_0 far"));
}

/// [SCHED-50]
#[test]
fn a_resource_leaves_the_guest_of_a_blocked_machine_once_it_is_known_to_be_stopped() {
    let stop = "<operations><op id='s' name='stop' interval='0' on-fail='block'/></operations>";
    for (history, moves) in [(String::new(), true), (entry("app", "start", 0), false)] {
        let small = with_fencing(without_probes(2))
            .primitive("vm", &[("remote-node", "guest")], stop)
            .primitive("app", &[], "")
            .constraint(&location("app", "guest", "100"))
            .ran(0, "vm", "stop", 1)
            .history(0, connection("guest", "stop", 0))
            .status(&format!(
                "<node_state id='guest' uname='guest' remote_node='true' in_ccm='false'><lrm>\
                 <lrm_resources>{history}</lrm_resources></lrm></node_state>{PLANNED}"
            ));
        assert_eq!(has(&small, "app_start_0"), moves, "{:?}", small.actions());
    }
}

/// [SCHED-50]
#[test]
fn a_resource_avoids_the_disconnected_guest_of_a_machine_that_is_active_twice() {
    let small = with_fencing(without_probes(2))
        .primitive("vm", &[("remote-node", "guest"), ("multiple-active", "block")], "")
        .primitive("app", &[], "")
        .constraint(&location("app", "guest", "100"))
        .ran(0, "vm", "start", 0)
        .ran(1, "vm", "start", 0)
        .status(PLANNED);
    assert!(has(&small, "app_start_0"), "{:?}", small.actions());
    assert!(!has(&small, "app_start_0 guest"), "{:?}", small.actions());
}
