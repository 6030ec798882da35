//! With an input from the planner, no recovery or stop waits for something that may never happen.

use crate::cluster::{TestCluster, entry};
use crate::orders::is_sequence;
use crate::planned::{FAR, PLANNED, connection, location, without_probes};

const DEVICE: &str = "<primitive id='power' class='stonith' type='fence_x'/>";

/// `db` with a monitor that failed long before the input, and with these further entries.
fn failed_monitor(meta: &[(&str, &str)], later: &str) -> TestCluster {
    failed_monitor_with("interval='9s'", meta, later)
}

/// As [`failed_monitor`], where `op` has the attributes of the configured monitor.
fn failed_monitor_with(op: &str, meta: &[(&str, &str)], later: &str) -> TestCluster {
    let failure = "<lrm_rsc_op id='db_last_failure_0' operation_key='db_monitor_9000' \
        operation='monitor' interval='9000' call-id='3' rc-code='7' op-status='0' \
        last-rc-change='1699999010' transition-key='2:1:0:x' transition-magic='0:7;2:1:0:x'/>";
    let history = entry("db", "start", 0).replace("</lrm_r", &format!("{failure}{later}</lrm_r"));
    let meta = [meta, &[("failure-timeout", "1s")]].concat();
    let ops = format!("<operations><op id='m' name='monitor' {op}/></operations>");
    without_probes(1).primitive("db", &meta, &ops).history(0, history)
}

/// [SCHED-53]
#[test]
fn a_failed_monitor_expires_only_after_its_recovery() {
    let is_failed = |small: TestCluster| {
        let plan = small.plan();
        plan.top_level.iter().any(|rsc| plan[*rsc].is(sched_model::RscFlags::FAILED))
    };
    let success = "<lrm_rsc_op id='db_monitor_9000' operation_key='db_monitor_9000' \
        operation='monitor' interval='9000' call-id='3' rc-code='0' op-status='0' \
        last-rc-change='1699999020' transition-key='2:1:0:x' transition-magic='0:0;2:1:0:x'/>";
    assert!(!is_failed(failed_monitor(&[], "")));
    assert!(is_failed(failed_monitor(&[], "").status(PLANNED)));
    assert!(!is_failed(failed_monitor(&[], success).status(PLANNED)));
    for managed in ["true", "false"] {
        let actions = failed_monitor(&[("is-managed", managed)], "")
            .attribute(0, "fail-count-db#monitor_9000", "1")
            .attribute(0, "last-failure-db#monitor_9000", "1699999010")
            .status(PLANNED)
            .actions();
        assert!(!actions.iter().any(|it| it.contains("clear_failcount")), "{actions:?}");
        assert_eq!(actions.contains(&"db_stop_0 one".to_owned()), managed == "true");
    }
    for op in ["interval='20s'", "interval='9s' enabled='false'"] {
        assert!(!is_failed(failed_monitor_with(op, &[], "").status(PLANNED)), "{op}");
    }
    let kept = failed_monitor(&[("maintenance", "true")], "").status(PLANNED).plan();
    assert!(kept.failed_ops.is_empty());
}

/// [SCHED-53]
#[test]
fn the_live_status_shows_a_monitor_that_still_fails_after_the_failure_timeout() {
    let mut cib = failed_monitor(&[], "").parsed();
    let failures = |cib: &ha_xml::Document| {
        sched_model::Cluster::unpack(cib, 1_700_000_000, false).unwrap().failed_ops.len()
    };
    assert_eq!(failures(&cib), 0);
    cib_status::Verdict::mark_observed(&mut cib);
    assert_eq!(failures(&cib), 1);
}

/// [SCHED-53]
#[test]
fn only_a_clearing_in_the_graph_is_logged() {
    for managed in ["true", "false"] {
        let small = failed_monitor_with("interval='20s'", &[("is-managed", managed)], "")
            .attribute(0, "fail-count-db#monitor_9000", "1")
            .attribute(0, "last-failure-db#monitor_9000", "1699999010")
            .status(PLANNED);
        let is_cleared = small.actions().iter().any(|it| it.contains("clear_failcount"));
        let is_logged =
            small.plan().reports.list().iter().any(|it| it.text.starts_with("Clearing"));
        assert_eq!([is_cleared, is_logged], [managed == "true"; 2]);
    }
}

/// [SCHED-54]
#[test]
fn a_resource_does_not_wait_for_a_fenced_remote_node() {
    let start = |fenced: u32, planner| {
        let small = without_probes(1)
            .fencing()
            .resource(DEVICE)
            .resource(FAR)
            .primitive("db", &[], "")
            .constraint(&location("db", "far", "100"))
            .history(0, connection("far", "stop", 0))
            .status(&format!(
                "<node_state id='far' uname='far' remote_node='true' in_ccm='false' \
                 node_fenced='{fenced}'/>"
            ));
        let actions = small.status(planner).actions();
        assert!(actions.contains(&"far_start_0 one".to_owned()), "{actions:?}");
        actions.into_iter().find(|it| it.starts_with("db_start_0")).unwrap()
    };
    assert_eq!(start(77, ""), "db_start_0 far");
    assert_eq!(start(77, PLANNED), "db_start_0 one");
    assert_eq!(start(0, PLANNED), "db_start_0 far");
}

/// [SCHED-54] Otherwise the placement would change whenever the remote node becomes empty.
#[test]
fn a_working_connection_counts_in_its_hosts_load_despite_a_fail_count() {
    let small = without_probes(2)
        .resource(FAR)
        .primitive("db", &[], "")
        .constraint(&location("db", "far", "-INFINITY"))
        .history(0, connection("far", "start", 0))
        .attribute(1, "fail-count-far#start_0", "INFINITY")
        .status("<node_state id='far' uname='far' remote_node='true' in_ccm='true'/>");
    let actions = small.status(PLANNED).actions();
    assert!(actions.contains(&"db_start_0 two".to_owned()), "{actions:?}");
}

/// [SCHED-54]
#[test]
fn the_next_attempt_to_connect_displaces_no_resource() {
    let moves = |planner| {
        let small = without_probes(2)
            .resource(FAR)
            .primitive("db", &[], "")
            .constraint(&location("db", "far", "-INFINITY"))
            .history(0, connection("far", "stop", 0))
            .attribute(0, "fail-count-far#start_0", "INFINITY")
            .ran(1, "db", "start", 0)
            .status("<node_state id='far' uname='far' remote_node='true' in_ccm='false'/>");
        let actions = small.status(planner).actions();
        assert!(actions.contains(&"far_start_0 two".to_owned()), "{actions:?}");
        actions.contains(&"db_stop_0 two".to_owned())
    };
    assert_eq!([moves(""), moves(PLANNED)], [true, false]);
}

/// [PLAN-14]
#[test]
fn a_resource_leaves_an_unreachable_remote_node() {
    let state = format!(
        "<node_state id='far' uname='far' remote_node='true' in_ccm='false'><lrm><lrm_resources>\
         {}</lrm_resources></lrm></node_state>",
        entry("db", "start", 0)
    );
    for (task, rc) in [("start", 1), ("stop", 0)] {
        let is_recovered = |planner| {
            let small = without_probes(1)
                .option("start-failure-is-fatal", "false")
                .resource(FAR)
                .primitive("db", &[], "")
                .constraint(&location("db", "far", "100"))
                .history(0, connection("far", task, rc))
                .status(&state);
            let actions = small.status(planner).actions();
            assert!(actions.contains(&"far_start_0 one".to_owned()), "{actions:?}");
            actions.contains(&"db_start_0 one".to_owned())
        };
        assert!(!is_recovered(PLANNED), "{task}");
        assert!(is_recovered("<planner unreachable='far'/>"), "{task}");
    }
}

/// [PLAN-14]
#[test]
fn an_unreachable_remote_node_without_resources_is_fenced() {
    let is_fenced = |task, rc, planner| {
        let plan = without_probes(1)
            .fencing()
            .option("start-failure-is-fatal", "false")
            .resource(DEVICE)
            .resource(FAR)
            .history(0, connection("far", task, rc))
            .status("<node_state id='far' uname='far' remote_node='true' in_ccm='false'/>")
            .status(planner)
            .plan();
        let mut actions = plan.graph().synapses.iter().flat_map(|synapse| &synapse.actions);
        actions.any(|action| action.header.operation == pcmk_types::Task::Stonith)
    };
    let unreachable = "<planner unreachable='far'/>";
    assert!(!is_fenced("start", 1, PLANNED));
    assert!(is_fenced("start", 1, unreachable));
    assert!(!is_fenced("stop", 0, unreachable));
}

/// [SCHED-55]
#[test]
fn a_stop_does_not_wait_for_the_unfencing_of_a_dependents_probe() {
    let stops_at_once = |planner| {
        let plan = TestCluster::of(2)
            .fencing()
            .resource(DEVICE)
            .primitive("disk", &[], "")
            .constraint(&location("disk", "two", "100"))
            .primitive("db", &[("requires", "unfencing")], "")
            .constraint("<rsc_order id='order' first='disk' then='db'/>")
            .ran(0, "disk", "start", 0)
            .status(planner)
            .plan();
        let mut synapses = plan.graph().synapses.iter();
        synapses.find(|it| &*it.actions[0].header.key == "disk_stop_0").unwrap().inputs.is_empty()
    };
    assert_eq!([stops_at_once(""), stops_at_once(PLANNED)], [false, true]);
}

/// [SCHED-57]
#[test]
fn a_node_is_not_fenced_for_a_deleted_resource_in_maintenance() {
    let is_fenced = |planner| {
        let small = without_probes(2)
            .fencing()
            .resource(DEVICE)
            .state(0, "in_ccm='false' crmd='offline' join='down' expected='down'")
            .attribute(1, "maintenance", "true")
            .ran(0, "gone", "start", 0)
            .ran(1, "gone", "start", 0);
        small.status(planner).plan().nodes.iter().any(|node| node.unclean)
    };
    assert_eq!([is_fenced(""), is_fenced(PLANNED)], [true, false]);
}

/// [SCHED-58]
#[test]
fn a_fenced_remote_node_is_not_fenced_again_after_failed_connections() {
    let is_fenced = |fenced: u32, planner| {
        let small = TestCluster::of(1)
            .fencing()
            .resource(DEVICE)
            .resource(FAR)
            .history(0, connection("far", "start", 1))
            .attribute(0, "fail-count-far#start_0", "INFINITY")
            .status(&format!(
                "<node_state id='far' uname='far' remote_node='true' in_ccm='false' \
                 node_fenced='{fenced}'/>"
            ));
        let plan = small.status(planner).plan();
        plan[plan.node_named("far").unwrap()].unclean
    };
    assert!(is_fenced(77, "") && is_fenced(0, PLANNED));
    assert!(!is_fenced(77, PLANNED));
}

/// [SCHED-58] The connection is deleted during an attempt.
#[test]
fn a_fenced_remote_node_is_not_fenced_again_after_its_removal() {
    for (attribute, expected) in
        [("node_fenced='77'", false), ("", true), ("node_fenced='0'", true)]
    {
        let state = format!(
            "<node_state id='far' uname='far' remote_node='true' in_ccm='false' {attribute}/>"
        );
        let small = TestCluster::of(1)
            .fencing()
            .resource(DEVICE)
            .history(0, connection("far", "start", 1))
            .status(&state)
            .status(PLANNED);
        assert_eq!(fences_far(&small), expected, "{attribute}");
    }
}

/// A single host with this latest result of the connection to `far`, which is down and not fenced.
fn disconnected(far: &str, task: &str, rc: i32) -> TestCluster {
    TestCluster::of(1)
        .fencing()
        .resource(DEVICE)
        .resource(far)
        .history(0, connection("far", task, rc))
        .status("<node_state id='far' uname='far' remote_node='true' in_ccm='0' node_fenced='0'/>")
}

fn fences_far(cluster: &TestCluster) -> bool {
    let plan = cluster.plan();
    plan[plan.node_named("far").unwrap()].unclean
}

/// [SCHED-77]
#[test]
fn the_last_failed_connection_leads_to_fencing_before_its_fail_count_is_written() {
    let failed = || disconnected(FAR, "start", 1);
    assert!(fences_far(&failed().status(PLANNED)));
    assert!(!fences_far(&failed()));
    assert!(!fences_far(&failed().option("start-failure-is-fatal", "false").status(PLANNED)));
}

/// [SCHED-78]
#[test]
fn a_remote_node_that_holds_a_start_is_fenced_after_its_failed_connection_has_stopped() {
    let hold = "<planner><hold operation='start' resources='db' node='far' reason='r' remedy='m'/>\
                </planner>";
    let given_up =
        |far: &str| disconnected(far, "stop", 0).attribute(0, "fail-count-far#start_0", "INFINITY");
    assert!(fences_far(&given_up(FAR).status(hold)));
    assert!(!fences_far(&given_up(FAR).status(PLANNED)), "nothing waits for the node");
    assert!(!fences_far(&disconnected(FAR, "stop", 0).status(hold)), "an attempt remains");
    for (name, value) in [("target-role", "Stopped"), ("is-managed", "false")] {
        let meta = format!(
            "><meta_attributes id='m'><nvpair id='p' name='{name}' value='{value}'/>\
             </meta_attributes></primitive>"
        );
        assert!(!fences_far(&given_up(&FAR.replace("/>", &meta)).status(hold)), "{name}");
    }
}

/// `shutdown-lock` disables the shortcut for such probes, and has no other effect here.
#[test]
fn probes_that_found_nothing_give_the_same_plan_without_their_shortcut() {
    for role in ["Started", "Stopped", "invalid"] {
        for (task, rc) in [("start", 0), ("start", 1), ("stop", 1), ("monitor", 0), ("monitor", 7)]
        {
            let [short, full] = ["false", "true"].map(|lock| {
                let plan = TestCluster::of(4)
                    .option("shutdown-lock", lock)
                    .primitive("a", &[("target-role", role), ("failure-timeout", "60")], "")
                    .ran(0, "a", "monitor", 7)
                    .ran(1, "a", task, rc)
                    .ran(2, "a", "monitor", 7)
                    .attribute(0, "fail-count-a#start_0", "1")
                    .attribute(0, "last-failure-a#start_0", "1699999000")
                    .plan();
                let rsc = &plan.resources[0];
                format!("{:?}", (plan.graph(), rsc.role, rsc.next_role, rsc.flags, &rsc.known_on))
            });
            assert_eq!(short, full);
        }
    }
}

#[test]
fn an_inactive_history_is_deleted_only_where_its_agent_differs() {
    let other_agent = crate::cluster::entry("a", "monitor", 7).replace("Nothing", "Other");
    let small = TestCluster::of(3)
        .primitive("a", &[], "")
        .ran(0, "a", "monitor", 7)
        .history(1, other_agent)
        .ran(2, "a", "monitor", 7);
    let mut actions = small.actions();
    actions.retain(|action| action.contains("delete"));
    assert_eq!(actions, ["a_delete_0 two"]);
}

/// [SCHED-98]
#[test]
fn a_monitor_is_cancelled_before_its_connection_restarts() {
    let monitor = "<lrm_rsc_op id='db_monitor_9000' operation_key='db_monitor_9000' \
        operation='monitor' interval='9000' call-id='3' rc-code='0' op-status='0' \
        last-rc-change='1699999020' transition-key='2:1:0:x' transition-magic='0:0;2:1:0:x'/>";
    let history = entry("db", "start", 0).replace("</lrm_r", &format!("{monitor}</lrm_r"));
    let small = |planner| {
        let fixed = "><meta_attributes id='m'><nvpair id='v' name='allow-migrate' value='false'/>\
                     </meta_attributes></primitive>";
        without_probes(2)
            .resource(&FAR.replace("/>", fixed))
            .primitive("db", &[], "")
            .constraint(&(location("db", "far", "100") + &location("far", "two", "100")))
            .history(0, connection("far", "start", 0))
            .status(&format!(
                "<node_state id='far' uname='far' remote_node='true' in_ccm='true'><lrm id='far'>\
                 <lrm_resources>{history}</lrm_resources></lrm></node_state>{planner}"
            ))
    };
    assert!(is_sequence(&small(""), &["far_start_0", "db_monitor_9000"]));
    assert!(is_sequence(&small(PLANNED), &["db_monitor_9000", "far_stop_0"]));
}
