//! Failures of monitors that have healed, or that are no longer configured.

use crate::cluster::{TestCluster, entry, primitive};
use crate::guests::with_fencing;
use crate::planned::{PLANNED, collective, without_probes};
use crate::roles::does;

/// `db` has started, and its monitor with an interval of 10 s has found it stopped.
fn failed(meta: &[(&str, &str)], monitor: &str, mark: &str) -> TestCluster {
    failed_after(meta, monitor, mark, "")
}

/// As [`failed`], with more history entries.
fn failed_after(meta: &[(&str, &str)], monitor: &str, mark: &str, entries: &str) -> TestCluster {
    let failure = "<lrm_rsc_op id='db_last_failure_0' operation='monitor' interval='10000'
        operation_key='db_monitor_10000' call-id='9' rc-code='7' op-status='0' last-rc-change='50'
        transition-key='2:1:0:0f0f0f0f-0000-0000-0000-000000000000'/></lrm_resource>";
    let history = entry("db", "start", 0).replace("class", &format!("recovered='{mark}' class"));
    without_probes(1)
        .primitive("db", meta, &format!("<operations>{monitor}</operations>"))
        .history(0, history.replace("</lrm_resource>", &format!("{entries}{failure}")))
}

fn monitor(interval: &str, on_fail: &str) -> String {
    format!("<op id='m' name='monitor' interval='{interval}' on-fail='{on_fail}'/>")
}

/// [LRM-19]
#[test]
fn a_healed_resource_counts_as_running_in_maintenance() {
    for (mark, is_running) in [("9:50", true), ("9:50:cancelled", false), ("", false)] {
        let small = failed(&[("maintenance", "true")], &monitor("10s", "restart"), mark);
        let plan = small.status(PLANNED).plan();
        assert_eq!(!plan[plan.find("db").unwrap()].running_on.is_empty(), is_running, "{mark}");
    }
}

/// [LRM-19]
#[test]
fn a_cancelled_monitor_starts_again_if_its_failure_is_ignored() {
    let small = failed(&[], &monitor("10s", "ignore"), "9:50:cancelled").status(PLANNED);
    assert_eq!(small.actions(), ["db_monitor_10000 one"]);
}

/// [SCHED-113]
#[test]
fn the_failure_of_a_removed_monitor_has_the_policy_of_its_successor() {
    for (monitor, restarts) in [
        (String::new(), true),
        (monitor("20s", "ignore"), false),
        (monitor("20s", "restart"), true),
    ] {
        let small = failed(&[], &monitor, "");
        assert!(does(&small, "db_stop"), "{monitor}");
        assert_eq!(does(&small.status(PLANNED), "db_stop"), restarts, "{monitor}");
    }
}

/// [SCHED-113]
#[test]
fn the_failure_of_a_removed_monitor_causes_no_lasting_response() {
    let small = failed(&[], &monitor("20s", "stop"), "9:50").status(PLANNED);
    assert!(!does(&small, "db_stop"), "{:?}", small.actions());
}

/// [SCHED-114]
#[test]
fn only_the_failures_that_are_not_ignored_reach_the_threshold() {
    for (operation, stops) in [("monitor_10000", false), ("start_0", true)] {
        let small = failed(&[("migration-threshold", "1")], &monitor("10s", "ignore"), "")
            .attribute(0, &format!("fail-count-db#{operation}"), "1");
        assert!(!does(&small, "db_stop"), "{operation}");
        assert_eq!(does(&small.status(PLANNED), "db_stop"), stops, "{operation}");
    }
}

/// The history of `db`, whose last action has failed with the recorded policy.
fn failed_with(operation: &str, interval_ms: u32, policy: &str) -> String {
    let failure = format!(
        "<lrm_rsc_op id='db_last_failure_0' operation='{operation}' interval='{interval_ms}' \
         operation_key='db_{operation}_{interval_ms}' call-id='9' rc-code='1' op-status='0' \
         failed-with='{policy}' transition-key='2:1:0:0f0f0f0f-0000-0000-0000-000000000000'/>\
         </lrm_resource>"
    );
    entry("db", "start", 0).replace("</lrm_resource>", &failure)
}

/// [SCHED-131]
#[test]
fn a_deleted_monitor_keeps_the_policy_with_which_it_has_failed() {
    for (policy, restarts) in [("9:ignore", false), ("9:block", false), ("8:ignore", true)] {
        let small = without_probes(1).primitive("db", &[("migration-threshold", "1")], "");
        let small = small.history(0, failed_with("monitor", 10_000, policy));
        let small = small.attribute(0, "fail-count-db#monitor_10000", "1").status(PLANNED);
        assert_eq!(does(&small, "db_stop"), restarts, "{policy}");
    }
}

/// [SCHED-131]
#[test]
fn deleting_a_resource_whose_stop_has_blocked_it_fences_no_node() {
    for (operation, policy, fences, stops) in [
        ("stop", "9:block", false, false),
        ("stop", "8:block", true, false),
        ("start", "9:block", false, true),
    ] {
        let small = with_fencing(without_probes(2)).history(0, failed_with(operation, 0, policy));
        let small = small.status(PLANNED);
        assert_eq!(does(&small, "stonith-one"), fences, "{operation} {policy}");
        assert_eq!(!fences && does(&small, "db_stop"), stops, "{operation} {policy}");
    }
}

/// [SCHED-135]
#[test]
fn an_earlier_success_of_a_second_monitor_does_not_hide_that_an_unmanaged_service_has_died() {
    for (time, is_running) in [(40, false), (60, true)] {
        let success = format!(
            "<lrm_rsc_op id='db_monitor_20000' operation='monitor' interval='20000' call-id='10' \
             operation_key='db_monitor_20000' rc-code='0' op-status='0' last-rc-change='{time}' \
             transition-key='3:1:0:0f0f0f0f-0000-0000-0000-000000000000'/>"
        );
        let small = failed_after(&[("is-managed", "false")], "", "", &success);
        let plan = small.status(PLANNED).plan();
        assert_eq!(!plan[plan.find("db").unwrap()].running_on.is_empty(), is_running, "{time}");
    }
}

/// [SCHED-113]
#[test]
fn the_recorded_policy_selects_among_several_successors() {
    let monitors = monitor("20s", "restart") + &monitor("30s", "ignore").replace("'m'", "'m2'");
    for (policy, restarts) in [("9:ignore", false), ("9:block", true)] {
        let small = without_probes(1)
            .primitive("db", &[], &format!("<operations>{monitors}</operations>"))
            .history(0, failed_with("monitor", 10_000, policy));
        assert_eq!(does(&small.status(PLANNED), "db_stop"), restarts, "{policy}");
    }
}

/// [SCHED-146]
#[test]
fn the_new_parameters_of_a_blocked_instance_repeat_no_promotion_of_a_dependent() {
    let db = primitive("db", &[], &format!("<operations>{}</operations>", monitor("10s", "block")));
    let blocked = failed_with("monitor", 10_000, "9:block").replace("f2317cad", "00000000");
    let promotes = |planner| {
        let small = without_probes(2)
            .resource(&collective("clone", "dbs", &[], &db))
            .resource(&collective("clone", "apps", &[("promotable", "true")], &primitive("app", &[], "")))
            .constraint("<rsc_order id='o' first='dbs' first-action='start' then='apps' then-action='promote'/>")
            .attribute(0, "master-app", "5")
            .ran(0, "db", "start", 0)
            .ran(0, "app", "promote", 0)
            .ran(1, "app", "start", 0)
            .history(1, blocked.clone());
        does(&small.status(planner), "app_promote")
    };
    assert_eq!(["", PLANNED].map(promotes), [true, false]);
}
