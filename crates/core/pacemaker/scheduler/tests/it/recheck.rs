//! The time by which the DC must run the scheduler again.

use ha_xml::Document;
use sched_model::Cluster;
use scheduler::{Plan, ScoreLogOptions};

use crate::cluster::{LOST, TestCluster, entry, primitive, view};
use crate::guests::with_fencing;
use crate::planned::{PLANNED, collective};

/// 2023-11-14 22:13:20 UTC.
const NOW: i64 = 1_700_000_000;

/// [CTRL-49]
#[test]
fn a_date_rule_of_a_cluster_option_sets_the_next_run() {
    let cib = "<cib crm_feature_set='3.19.6' have-quorum='1'><configuration><crm_config>\
        <cluster_property_set id='window'><rule id='r' score='INFINITY'><date_expression id='d' \
        operation='in_range' start='2023-11-14 22:14:20Z' end='2023-11-14 22:15:20Z'/></rule>\
        <nvpair id='m' name='maintenance-mode' value='true'/></cluster_property_set></crm_config>\
        <nodes/><resources/><constraints/></configuration><status/></cib>";
    let cib = Document::parse(cib.as_bytes()).unwrap();
    let recheck_by = |now| {
        let cluster = Cluster::unpack_with_options(&cib, view(now, false)).unwrap();
        Plan::make(cluster, ScoreLogOptions::default()).graph().settings.recheck_by
    };
    assert_eq!([NOW, NOW + 60, NOW + 121].map(recheck_by), [Some(NOW + 60), Some(NOW + 121), None]);
}

/// [RULE-6, CTRL-86]
#[test]
fn a_date_spec_sets_the_next_run_for_an_input_from_the_planner() {
    let ban = "<rsc_location id='l' rsc='a'><rule id='r' score='-INFINITY'><date_expression id='d' \
        operation='date_spec'><date_spec id='s' hours='23'/></date_expression></rule></rsc_location>";
    for (planner, expected) in [("", None), (PLANNED, Some(NOW + 46 * 60 + 40))] {
        let plan =
            TestCluster::of(1).primitive("a", &[], "").constraint(ban).status(planner).plan();
        let settings = &plan.graph().settings;
        assert_eq!([settings.recheck_by, settings.valid_until], [expected; 2], "{planner}");
    }
}

/// [SCHED-53, SCHED-151] Node two is lost, so the transition fences it.
#[test]
fn a_recovery_after_the_failure_timeout_is_followed_by_another_run() {
    for (on_fail, planner, expected) in [
        ("restart", PLANNED, Some(NOW + 1)),
        ("ignore", PLANNED, None),
        ("restart", "<planner failed-fencings='one'/>", Some(NOW + 1)),
        ("restart", "<planner failed-fencings='two'/>", None),
    ] {
        let monitor = format!(
            "<operations><op id='m' name='monitor' interval='1s' on-fail='{on_fail}'/></operations>"
        );
        let failure = format!(
            "<lrm_rsc_op id='db_last_failure_0' operation_key='db_monitor_1000' operation='monitor' \
             interval='1000' call-id='9' rc-code='7' op-status='0' transition-key='2:1:0:x' \
             last-rc-change='{}'/></lrm_resource>",
            NOW - 10
        );
        let small = with_fencing(TestCluster::of(2))
            .state(1, LOST)
            .primitive("db", &[("failure-timeout", "5s")], &monitor)
            .history(0, entry("db", "start", 0).replace("</lrm_resource>", &failure))
            .attribute(0, "fail-count-db#monitor_1000", "1")
            .attribute(0, "last-failure-db#monitor_1000", &(NOW - 10).to_string())
            .status(planner);
        let cluster = Cluster::unpack_with_options(&small.parsed(), view(NOW, false)).unwrap();
        let plan = Plan::make(cluster, ScoreLogOptions::default());
        assert_eq!(plan.graph().settings.recheck_by, expected, "{on_fail} {planner}");
    }
}

/// [SCHED-138]
#[test]
fn a_fail_count_expires_without_the_entry_of_its_failure() {
    let db = primitive("db", &[("failure-timeout", "2000s")], "");
    let probed = entry("db", "monitor", 7);
    for resource in [collective("clone", "dbs", &[], &db), db] {
        for (age_s, history, recheck_by, clearings) in
            [(1990, "", Some(NOW + 11), 0), (2010, "", None, 1), (2010, &probed, None, 1)]
        {
            let small = TestCluster::of(2)
                .resource(&resource)
                .history(0, history.to_owned())
                .attribute(0, "fail-count-db#start_0", "INFINITY")
                .attribute(0, "last-failure-db#start_0", &(NOW - age_s).to_string())
                .status(PLANNED);
            let cluster = Cluster::unpack_with_options(&small.parsed(), view(NOW, false)).unwrap();
            let plan = Plan::make(cluster, ScoreLogOptions::default());
            let actions = small.actions();
            let cleared = actions.iter().filter(|it| it.contains("clear_failcount")).count();
            assert_eq!((plan.graph().settings.recheck_by, cleared), (recheck_by, clearings));
        }
    }
}
