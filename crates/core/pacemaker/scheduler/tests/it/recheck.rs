//! The time by which the DC must run the scheduler again.

use ha_xml::Document;
use sched_model::Cluster;
use scheduler::{Plan, ScoreLogOptions};

use crate::cluster::view;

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
