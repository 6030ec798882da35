//! [CTRL-91] Monitor failures that a new DC finds in the CIB.

use super::kit::{Kit, plan};

const FAILED_S: i64 = 1_700_000_100;

/// A new DC finds a monitor with call ID 6 and this result on n2. The last action has `last_call`.
fn new_dc(result: &str, last_call: u32, attributes: &[(&str, i64)]) -> Kit {
    let pair = |(name, value): &(&str, i64)| {
        format!("<nvpair id='{name}' name='{name}-web#monitor_1000' value='{value}'/>")
    };
    let mut kit = Kit::new();
    kit.states = format!(
        "<node_state id='2' uname='n2' in_ccm='true'><transient_attributes><instance_attributes>{}\
         </instance_attributes></transient_attributes><lrm><lrm_resources><lrm_resource id='web'>\
         <lrm_rsc_op id='web_last_0' operation='start' interval='0' call-id='{last_call}'/>\
         <lrm_rsc_op id='web_monitor_1000' operation='monitor' interval='1000' call-id='6' {result} \
         last-rc-change='{FAILED_S}' transition-key='1:2:0:9e1f3a70-0000-4000-8000-000000000000'/>\
         </lrm_resource></lrm_resources></lrm></node_state>",
        String::from_iter(attributes.iter().map(pair))
    );
    kit.win_election();
    kit
}

fn updates(kit: &Kit, name: &str, value: i64) -> usize {
    kit.count("attrd", &[&format!("{name}-web#monitor_1000"), &format!("\"{value}\""), "\"n2\""])
}

#[test]
fn a_failure_without_a_dc_is_counted_once() {
    let earlier = [("fail-count", 2), ("last-failure", FAILED_S - 1)];
    for (attributes, count) in [(&[][..], 1), (&earlier, 3)] {
        let mut kit = new_dc("op-status='0' rc-code='7'", 5, attributes);
        kit.plan(&plan(50, ""));
        assert_eq!(updates(&kit, "fail-count", count), 1, "{:?}", kit.sent);
        assert_eq!(updates(&kit, "last-failure", FAILED_S), 1);
    }
}

#[test]
fn other_results_are_not_counted() {
    for (result, last_call, attributes) in [
        ("op-status='0' rc-code='7'", 5, &[("last-failure", FAILED_S)][..]),
        ("op-status='0' rc-code='7'", 7, &[]),
        ("op-status='0' rc-code='0'", 5, &[]),
        ("op-status='0' rc-code='190'", 5, &[]),
        ("op-status='1' rc-code='1'", 5, &[]),
        ("op-status='-1' rc-code='193'", 5, &[]),
    ] {
        let kit = new_dc(result, last_call, attributes);
        assert_eq!(kit.count("attrd", &["web#monitor_1000"]), 0, "{result} {last_call}");
    }
}
