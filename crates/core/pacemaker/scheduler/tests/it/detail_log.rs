//! The lines that only the daemon logs [SCHED-12].

use sched_model::{Cluster, UnpackOptions};
use scheduler::{Plan, ScoreLogOptions};

use crate::cluster::{LOST, TestCluster, primitive, view};

#[track_caller]
fn assert_logs(small: &TestCluster, line: &str) {
    let view = UnpackOptions { with_info: true, ..view(1_700_000_000, false) };
    let plan = Plan::make(
        Cluster::unpack_with_options(&small.parsed(), view).unwrap(),
        ScoreLogOptions::default(),
    );
    let reports = plan.reports.list();
    assert!(reports.iter().any(|report| report.text == line), "{line}: {reports:#?}");
    assert!(small.plan().reports.list().iter().all(|report| report.text != line));
}

#[test]
fn a_removed_resource_is_named() {
    let small = TestCluster::of(1).ran(0, "a", "start", 0);
    assert_logs(&small, "Removed resource a is active on one and will be stopped when possible");
    assert_logs(&small, "Scheduling clean-up of a on one");
}

#[test]
fn a_restart_for_another_agent_is_explained() {
    let small = TestCluster::of(1)
        .resource(r#"<primitive id="a" class="ocf" provider="systole" type="Other"/>"#)
        .ran(0, "a", "start", 0);
    assert_logs(
        &small,
        "Forcing restart of a on one because type changed from 'Nothing' to 'Other'",
    );
}

#[test]
fn a_stop_by_fencing_is_named() {
    let small = TestCluster::of(2)
        .fencing()
        .resource(r#"<primitive id="f" class="stonith" type="fence_x"/>"#)
        .primitive("a", &[], "")
        .ran(1, "a", "start", 0)
        .state(1, LOST);
    assert_logs(&small, "a_stop_0 is implicit after two is fenced");
}

#[test]
fn a_shutdown_lock_is_named() {
    let small = TestCluster::of(2)
        .option("shutdown-lock", "true")
        .primitive("a", &[], "")
        .ran(1, "a", "start", 0)
        .attribute(1, "shutdown", "1699999000");
    assert_logs(&small, "Locking a to two due to shutdown");
}

#[test]
fn a_violated_colocation_is_named() {
    let clone = format!(
        r#"<clone id="c"><meta_attributes id="m"><nvpair id="p" name="promotable" value="true"/>
        <nvpair id="u" name="is-managed" value="false"/></meta_attributes>{}</clone>"#,
        primitive("a", &[], "")
    );
    let small = TestCluster::of(2)
        .primitive("b", &[], "")
        .resource(&clone)
        .constraint(r#"<rsc_location id="l" rsc="b" node="two" score="-INFINITY"/>"#)
        .constraint(r#"<rsc_colocation id="k" rsc="c" with-rsc="b" score="INFINITY"/>"#)
        .ran(1, "a", "start", 0);
    assert_logs(&small, "a:0 must be colocated with b but is not (two vs. one)");
}

#[test]
fn a_stop_on_a_node_that_is_not_unfenced_is_named() {
    let small = TestCluster::of(2)
        .fencing()
        .resource(r#"<primitive id="f" class="stonith" type="fence_x"/>"#)
        .primitive("a", &[("requires", "unfencing"), ("target-role", "Stopped")], "")
        .ran(1, "a", "start", 0);
    assert_logs(&small, "Stopping a until two can be unfenced");
}
