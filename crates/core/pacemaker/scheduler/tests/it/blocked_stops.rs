//! What an input from the planner leaves out together with a stop that cannot run.

use crate::cluster::{LOST, TestCluster, entry, primitive};
use crate::orders::assert_sequence;
use crate::planned::{FAR, PLANNED, collective, connection, location, without_probes};
use crate::roles::monitored;

/// [SCHED-61]
#[test]
fn a_blocked_stop_blocks_the_deletion_of_the_history() {
    let deletes = |status| {
        let small = without_probes(2)
            .option("remove-after-stop", "true")
            .primitive("base", &[("target-role", "Stopped")], "")
            .primitive("top", &[], "")
            .constraint("<rsc_order id='o' first='base' then='top'/>")
            .ran(0, "base", "start", 0)
            .ran(0, "top", "stop", 1);
        let actions = small.status(status).actions();
        assert!(!actions.contains(&"base_stop_0 one".to_owned()), "{actions:?}");
        actions.contains(&"base_delete_0 one".to_owned())
    };
    assert_eq!([deletes(""), deletes(PLANNED)], [true, false]);
}

/// [SCHED-61]
#[test]
fn a_blocked_stop_keeps_the_history_of_a_changed_agent() {
    let deletes = |status| {
        let small = without_probes(2)
            .primitive("base", &[], "")
            .primitive("top", &[], "")
            .constraint("<rsc_order id='o' first='base' then='top'/>")
            .history(0, entry("base", "start", 0).replace("Nothing", "Former"))
            .ran(0, "top", "stop", 1);
        let actions = small.status(status).actions();
        assert!(!actions.contains(&"base_stop_0 one".to_owned()), "{actions:?}");
        actions.contains(&"base_delete_0 one".to_owned())
    };
    assert_eq!([deletes(""), deletes(PLANNED)], [true, false]);
}

/// [SCHED-62]
#[test]
fn no_instance_is_notified_of_a_stop_that_cannot_run() {
    let is_notified = |status| {
        let small = without_probes(2)
            .option("shutdown-lock", "true")
            .resource(&collective("clone", "dbs", &[("notify", "true")], &primitive("db", &[], "")))
            .ran(0, "db", "start", 0)
            .ran(1, "db", "start", 0)
            .state(1, LOST);
        small.status(status).actions().iter().any(|it| it.ends_with("_notify_stop_0 one"))
    };
    assert_eq!([is_notified(""), is_notified(PLANNED)], [true, false]);
}

/// The instance `db` on node one with this history. It must restart, but an instance of its dependent
/// is on a lost node that cannot be fenced.
fn blocked_restart(score: &str, history: String) -> TestCluster {
    let ops = "<operations><op id='u' name='monitor' interval='2s'/>\
        <op id='p' name='monitor' interval='9s' role='Promoted'/></operations>";
    without_probes(2)
        .option("shutdown-lock", "true")
        .primitive("base", &[], "")
        .resource(&collective(
            "clone",
            "dbs",
            &[("promotable", "true")],
            &primitive("db", &[], ops),
        ))
        .resource(&collective("clone", "top", &[], &primitive("app", &[], "")))
        .constraint("<rsc_order id='a' first='base' then='dbs'/>")
        .constraint("<rsc_order id='b' first='dbs' then='top'/>")
        .attribute(0, "master-db", score)
        .history(0, history)
        .ran(1, "base", "start", 0)
        .ran(1, "db", "start", 0)
        .ran(1, "app", "start", 0)
        .state(1, LOST)
}

/// The actions that start or cancel a monitor.
fn monitors(small: &TestCluster) -> Vec<String> {
    Vec::from_iter(small.actions().into_iter().filter(|it| it.contains("_monitor_")))
}

/// [SCHED-66]
#[test]
fn an_instance_whose_stop_is_blocked_gets_its_monitor() {
    for (score, last) in [("5", "start"), ("-1", "start"), ("5", "promote")] {
        let small = |status| blocked_restart(score, entry("db", last, 0)).status(status);
        assert_eq!(monitors(&small("")), [""; 0], "{score} {last}");
        assert_eq!(monitors(&small(PLANNED)), ["db_monitor_2000 one"], "{score} {last}");
    }
    let promoted = blocked_restart("5", entry("db", "promote", 0)).status(PLANNED);
    assert_sequence(&promoted, &["db_demote_0", "db_monitor_2000"]);
}

/// [SCHED-66] The dependent of the promoted role is on node two.
#[test]
fn an_instance_whose_demotion_is_blocked_stays_monitored() {
    let small = |history: &str| {
        let ops = "<operations><op id='u' name='monitor' interval='2s'/>\
            <op id='p' name='monitor' interval='9s' role='Promoted'/></operations>";
        let meta = [("promotable", "true"), ("clone-max", "1")];
        let order = "<rsc_order id='o' first='dbs' first-action='promote' then='top' \
            then-action='start'/>";
        without_probes(2)
            .option("shutdown-lock", "true")
            .resource(&collective("clone", "dbs", &meta, &primitive("db", &[], ops)))
            .primitive("top", &[], "")
            .constraint(order)
            .attribute(0, "master-db", "-1")
            .history(0, history.to_owned())
            .ran(1, "top", "start", 0)
            .status(PLANNED)
    };
    let blocked = |history| monitors(&small(history).state(1, LOST));
    let (active, missing) = (monitored("promote", 9000, 8), entry("db", "promote", 0));
    assert_eq!(blocked(&active), [""; 0], "it is not cancelled");
    assert_eq!(blocked(&missing), ["db_monitor_9000 one"]);
    let demoted = small(&active);
    assert_sequence(&demoted, &["db_monitor_9000", "db_demote_0", "db_monitor_2000"]);
}

/// [SCHED-66] The prerequisite of the promotion is blocked on node two.
#[test]
fn a_promoted_instance_whose_promotion_cannot_be_repeated_gets_its_monitor() {
    let ops = "<operations><op id='p' name='monitor' interval='9s' role='Promoted'/></operations>";
    let meta = [("promotable", "true"), ("clone-max", "1")];
    let small = |status| {
        without_probes(2)
            .option("shutdown-lock", "true")
            .primitive("base", &[], "")
            .resource(&collective("clone", "dbs", &meta, &primitive("db", &[], ops)))
            .constraint("<rsc_order id='o' first='base' then='dbs' then-action='promote'/>")
            .attribute(0, "master-db", "5")
            .ran(0, "db", "promote", 0)
            .ran(1, "base", "start", 0)
            .state(1, LOST)
            .status(status)
    };
    assert_eq!(monitors(&small("")), [""; 0]);
    assert_eq!(monitors(&small(PLANNED)), ["db_monitor_9000 one"]);
}

/// [SCHED-21]
#[test]
fn an_instance_whose_stop_and_promotion_are_blocked_keeps_its_monitor() {
    let small = |status| blocked_restart("5", monitored("start", 2000, 0)).status(status);
    assert_eq!(monitors(&small("")), ["db_monitor_2000 one"], "upstream cancels it");
    assert_eq!(monitors(&small(PLANNED)), [""; 0]);
}

/// [SCHED-21] Without quorum, the instance's stop waits for one on a lost node.
#[test]
fn an_instance_that_an_asymmetric_order_keeps_unpromoted_keeps_its_monitor() {
    let ops = "<operations><op id='u' name='monitor' interval='2s'/></operations>";
    let meta = [("promotable", "true"), ("clone-max", "1")];
    let order = "<rsc_order id='o' first='base' first-action='stop' then='dbs' then-action='stop' \
        symmetrical='false'/>";
    let small = |status| {
        TestCluster::of(2)
            .fencing()
            .option("enable-startup-probes", "false")
            .without_quorum()
            .resource("<primitive id='f' class='stonith' type='fence_x'/>")
            .primitive("base", &[], "")
            .resource(&collective("clone", "dbs", &meta, &primitive("db", &[], ops)))
            .constraint(order)
            .attribute(0, "master-db", "5")
            .history(0, monitored("start", 2000, 0))
            .ran(1, "base", "start", 0)
            .state(1, LOST)
            .status(status)
    };
    assert_eq!(monitors(&small("")), ["db_monitor_2000 one"], "upstream cancels it");
    assert_eq!(monitors(&small(PLANNED)), [""; 0]);
}

/// [SCHED-21] The host of the connection has been fenced.
#[test]
fn the_monitor_of_a_blocked_promotion_waits_for_the_connection() {
    let ops = "<operations><op id='u' name='monitor' interval='2s'/></operations>";
    let meta = [("promotable", "true"), ("clone-max", "1")];
    let small = TestCluster::of(1)
        .fencing()
        .option("enable-startup-probes", "false")
        .resource("<primitive id='f' class='stonith' type='fence_x'/>")
        .resource(FAR)
        .history(0, connection("far", "monitor", 7))
        .primitive("base", &[("target-role", "Stopped")], "")
        .resource(&collective("clone", "dbs", &meta, &primitive("db", &[], ops)))
        .constraint("<rsc_order id='o' first='base' then='dbs' then-action='promote'/>")
        .constraint("<rsc_location id='l' rsc='dbs' node='far' score='100'/>")
        .constraint(
            "<rsc_location id='p' rsc='dbs'><rule id='r' role='Promoted' score='100'>\
             <expression id='e' attribute='#uname' operation='defined'/></rule></rsc_location>",
        )
        .status(&format!(
            "<node_state id='far' uname='far' remote_node='true' in_ccm='true'><lrm id='far'>\
             <lrm_resources>{}</lrm_resources></lrm><transient_attributes id='far'>\
             <instance_attributes id='t'><nvpair id='s' name='master-db' value='5'/>\
             </instance_attributes></transient_attributes></node_state>",
            entry("db", "start", 0)
        ));
    assert_sequence(&small.status(PLANNED), &["far_start_0", "db_monitor_2000"]);
}

/// [SCHED-65]
#[test]
fn an_instance_on_a_connected_remote_node_is_not_replaced_without_fencing() {
    let starts = |status| {
        let dbs = collective("clone", "dbs", &[("clone-max", "1")], &primitive("db", &[], ""));
        let interval = "><instance_attributes id='i'><nvpair id='r' name='reconnect_interval' \
            value='20'/></instance_attributes><operations><op id='m' name='monitor' \
            interval='10s'/></operations></primitive>";
        let failure = "<lrm_rsc_op id='far_last_failure_0' operation_key='far_monitor_10000' \
            operation='monitor' interval='10000' call-id='3' rc-code='1' op-status='4' \
            last-rc-change='1699999999' transition-key='2:1:0:x' transition-magic='4:1;2:1:0:x'/>";
        let small = without_probes(2)
            .resource(&FAR.replace("/>", interval))
            .resource(&dbs)
            .history(0, connection("far", "start", 0))
            .history(1, connection("far", "start", 0).replace("</l", &format!("{failure}</l")))
            .status(&format!(
                "<node_state id='far' uname='far' remote_node='true' in_ccm='true'><lrm id='far'>\
                 <lrm_resources>{}</lrm_resources></lrm></node_state>",
                entry("db", "start", 0)
            ));
        small.status(status).actions().iter().any(|it| it.starts_with("db:0_start_0"))
    };
    assert_eq!([starts(""), starts(PLANNED)], [true, false]);
}

/// [SCHED-46]
#[test]
fn a_blocked_stop_keeps_the_failure_of_a_changed_resource() {
    let clears = |top_stop_rc, status| {
        let failure = "<lrm_rsc_op id='base_last_failure_0' operation_key='base_monitor_9000' \
            operation='monitor' interval='9000' call-id='3' rc-code='1' op-status='0' \
            op-digest='former' transition-key='2:1:0:x' transition-magic='0:1;2:1:0:x'/>";
        let small = without_probes(1)
            .primitive("base", &[], "")
            .primitive("top", &[], "")
            .constraint("<rsc_order id='o' first='base' then='top'/>")
            .history(0, entry("base", "start", 0).replace("</lrm_r", &format!("{failure}</lrm_r")))
            .attribute(0, "fail-count-base#monitor_9000", "1")
            .ran(0, "top", "stop", top_stop_rc);
        small.status(status).actions().iter().any(|it| it.starts_with("base_clear_failcount"))
    };
    assert_eq!([clears(1, ""), clears(1, PLANNED), clears(0, PLANNED)], [true, false, true]);
}

/// [SCHED-100]
#[test]
fn a_connection_that_cannot_move_keeps_serving_the_other_resources() {
    let small = |status| {
        let on_far = [entry("stuck", "stop", 1), entry("db", "start", 0)].concat();
        let small = without_probes(2)
            .resource(FAR)
            .history(0, connection("far", "start", 0))
            .attribute(0, "shutdown", "1")
            .status(&format!(
                "<node_state id='far' uname='far' remote_node='true' in_ccm='true'><lrm id='far'>\
                 <lrm_resources>{on_far}</lrm_resources></lrm></node_state>{status}"
            ));
        ["stuck", "db", "new"].into_iter().fold(small, |small, id| {
            small.primitive(id, &[], "").constraint(&location(id, "far", "100"))
        })
    };
    assert_eq!(small("").actions(), ["db_stop_0 far"]);
    assert_eq!(small(PLANNED).actions(), ["new_start_0 far"]);
    let plan = small(PLANNED).plan();
    let router = &plan.graph().synapses[0].actions[0].header.router;
    assert_eq!(router.as_deref(), Some("one"));
}

/// [SCHED-42]
#[test]
fn no_action_is_sent_through_a_lost_host() {
    let routers = |status| {
        let small = without_probes(2)
            .fencing()
            .resource("<primitive id='fence' class='stonith' type='fence_dummy'/>")
            .resource(FAR)
            .primitive("db", &[("target-role", "Stopped")], "")
            .state(1, LOST)
            .history(1, connection("far", "start", 0))
            .status(&format!(
                "<node_state id='far' uname='far' remote_node='true' in_ccm='true'><lrm id='far'>\
                 <lrm_resources>{}</lrm_resources></lrm></node_state>{status}",
                entry("db", "start", 0)
            ));
        let plan = small.plan();
        let headers = plan.graph().synapses.iter().map(|it| &it.actions[0].header);
        let stops = headers.filter(|it| &*it.key == "db_stop_0");
        Vec::from_iter(stops.filter_map(|it| it.router.as_deref().map(str::to_owned)))
    };
    assert_eq!([routers(""), routers(PLANNED)], [["two"], ["one"]]);
}

#[test]
fn a_promotion_that_an_asymmetric_order_prevents_is_explained() {
    let meta = [("promotable", "true"), ("clone-max", "1")];
    let order = "<rsc_order id='o' first='base' then='dbs' then-action='promote' \
        first-action='start' symmetrical='false'/>";
    let small = without_probes(1)
        .primitive("base", &[("target-role", "Stopped")], "")
        .resource(&collective("clone", "dbs", &meta, &primitive("db", &[], "")))
        .constraint(order)
        .attribute(0, "master-db", "5")
        .ran(0, "db", "start", 0)
        .status(PLANNED);
    let text = crate::summaries::text(&small, "db:0").join("\n");
    assert!(text.contains("cannot be promoted: it is ordered after the start of base"), "{text}");
    assert!(text.contains("--why --explain -r base"), "{text}");
}
