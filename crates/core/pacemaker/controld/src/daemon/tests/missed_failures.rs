//! [CTRL-91] Monitor failures that a new DC finds in the CIB.

use super::kit::{Kit, UUID, plan};

const FAILED: &str = "op-status='0' rc-code='7'";
const UNSET: &str = "<reply/>";
const EARLIER: &str = "<reply attr_name='a'><node attr_value='1700000099'/></reply>";
const COUNTED: &str = "<reply attr_name='a'><node attr_value='1700000100'/></reply>";

/// A new DC finds a monitor with call ID 6 and this result on n2. The last action has `last_call`.
/// `last_failure` is the attribute manager's answer.
fn new_dc(result: &str, last_call: u32, last_failure: &'static str) -> Kit {
    let mut kit = Kit::new();
    kit.attribute = last_failure;
    kit.states = format!(
        "<node_state id='2' uname='n2' in_ccm='true'><lrm><lrm_resources><lrm_resource id='web'>\
         <lrm_rsc_op id='web_last_0' operation='start' interval='0' call-id='{last_call}'/>\
         <lrm_rsc_op id='web_last_failure_0' operation_key='web_monitor_1000' operation='monitor' \
         interval='1000' call-id='6' {result} last-rc-change='1700000100' \
         transition-key='1:2:0:{UUID}'/></lrm_resource></lrm_resources></lrm></node_state>"
    );
    kit.win_election();
    kit
}

#[test]
fn a_failure_without_a_dc_is_counted_once() {
    for last_failure in [UNSET, EARLIER] {
        let mut kit = new_dc(FAILED, 5, last_failure);
        kit.plan(&plan(50, ""));
        // The attribute manager's answer still lacks the update.
        kit.win_election();
        let count = ["fail-count-web#monitor_1000", "value++", "\"n2\""];
        assert_eq!(kit.count("attrd", &count), 1, "{:?}", kit.sent);
        assert_eq!(kit.count("attrd", &["last-failure-web#monitor_1000", "1700000100"]), 1);
    }
}

#[test]
fn a_failed_action_without_a_dc_is_counted_unless_it_was_cleared_or_is_ignored() {
    for (id, task, more, expected) in [
        ("last_failure", "start", "", Some("INFINITY")),
        ("last_failure", "stop", "", Some("INFINITY")),
        ("last_failure", "promote", "", Some("value++")),
        ("last_failure", "start", "failed-with='6:ignore'", None),
        ("last_failure", "monitor", "", None),
        ("last", "start", "", None),
    ] {
        let mut kit = Kit::new();
        kit.attribute = UNSET;
        kit.states = format!(
            "<node_state id='2' uname='n2' in_ccm='true'><lrm><lrm_resources><lrm_resource id='web'>\
             <lrm_rsc_op id='web_{id}_0' operation_key='web_{task}_0' operation='{task}' interval='0' \
             call-id='6' op-status='0' rc-code='1' last-rc-change='1700000100' {more} \
             transition-key='1:2:0:{UUID}'/></lrm_resource></lrm_resources></lrm></node_state>"
        );
        kit.win_election();
        let name = format!("fail-count-web#{task}_0");
        let updates = kit.count("attrd", &[&name, expected.unwrap_or_default()]);
        assert_eq!(updates, usize::from(expected.is_some()), "{id} {task} {more}");
    }
}

#[test]
fn other_results_are_not_counted() {
    for (result, last_call, last_failure) in [
        (FAILED, 5, COUNTED),
        (FAILED, 5, "<ack/>"),
        (FAILED, 7, UNSET),
        ("op-status='0' rc-code='190'", 5, UNSET),
        ("op-status='1' rc-code='1'", 5, UNSET),
        ("op-status='-1' rc-code='193'", 5, UNSET),
    ] {
        let kit = new_dc(result, last_call, last_failure);
        assert_eq!(kit.count("attrd", &["fail-count"]), 0, "{result} {last_call} {last_failure}");
    }
}
