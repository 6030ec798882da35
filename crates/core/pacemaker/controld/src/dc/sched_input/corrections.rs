//! Corrections of the status section that keep the scheduler from a wrong conclusion.

use ha_xml::{Document, NodeRef};
use pcmk_types::ocf;

use super::Holds;
use super::status::{
    entry, has_controller, is_failed_probe, is_member, is_remote, resources, resources_of,
    runs_on_a_member, states,
};
use crate::xml::set;

/// [CTRL-34] The scheduler does not fence a node that has the attribute `shutdown`. The attribute is
/// deleted when the controller is lost, but that can miss it: a late write brings it back, and a
/// CIB that has not been synchronized yet has it in a `node_state` without a name.
pub(super) fn drop_unfinished_shutdowns(input: &mut Document, holds: &Holds) {
    let lost = states(input.root()).filter(|state| {
        // [REM-25] On a remote node that is down or has lost its host, nothing else would clear
        // the attribute, and it would prevent every reconnect.
        let has_no_host = state.xml_id().is_some_and(|node| holds.has_no_host(node));
        let is_remote_down = is_remote(*state) && (!is_member(*state) || has_no_host);
        let is_running = is_member(*state) && has_controller(*state);
        is_remote_down || (state.attr("expected") == Some("member") && !is_running)
    });
    let attributes = lost.filter_map(|state| state.child("transient_attributes"));
    let pairs = attributes.flat_map(NodeRef::descendants);
    let requests = pairs.filter(|pair| pair.attr("name") == Some("shutdown")).map(NodeRef::id);
    for request in requests.collect::<Vec<_>>() {
        set(input, request, "value", "0");
    }
}

/// [CTRL-51] A probe that finds a resource active has two entries, and only `_last_0` says which
/// parameters need a restart. The scheduler would restart the resource because of the other one.
/// The CIB is left alone: a later failure would be merged into that entry and keep the old digest.
pub(super) fn share_restart_digests(input: &mut Document) {
    let mut copies = Vec::new();
    for resource in resources(input) {
        let Some((last, failure)) =
            entry(resource, "_last_0").zip(entry(resource, "_last_failure_0"))
        else {
            continue;
        };
        let found_active = last.attr("operation") == Some("monitor")
            && matches!(last.attr("rc-code"), Some("0" | "8" | "190" | "191"));
        if found_active && last.attr("transition-magic") == failure.attr("transition-magic") {
            for name in ["op-force-restart", "op-restart-digest"] {
                copies.extend(last.attr(name).map(|value| (failure.id(), name, value.to_owned())));
            }
        }
    }
    for (entry, name, value) in copies {
        set(input, entry, name, &value);
    }
}

/// [CTRL-45] With `no-quorum-policy=freeze`, an inquorate partition may recover what it runs. A
/// failed probe does not show that the resource ran here, and it may run on a lost node, so the
/// probe counts as "not running". A node that shuts down must still stop the resource: there it
/// counts as "not configured", after which the resource starts nowhere.
pub(super) fn discount_failed_probes(input: &mut Document) {
    let mut results = Vec::new();
    for state in states(input.root()) {
        let is_leaving = is_shutting_down(state);
        for resource in resources_of(state) {
            for probe in resource.elements().filter(|entry| is_failed_probe(*entry)) {
                if !is_leaving {
                    results.push((probe.id(), ocf::NOT_RUNNING));
                } else if !runs_on_a_member(input.root(), resource.xml_id().unwrap_or_default()) {
                    results.push((probe.id(), ocf::NOT_CONFIGURED));
                }
            }
        }
    }
    for (probe, rc) in results {
        set(input, probe, "rc-code", &rc.to_string());
        set(input, probe, "op-status", "0");
    }
}

fn is_shutting_down(state: NodeRef<'_>) -> bool {
    let mut pairs = state.child("transient_attributes").into_iter().flat_map(NodeRef::descendants);
    pairs.any(|pair| {
        pair.attr("name") == Some("shutdown") && pair.attr("value").is_some_and(|at| at != "0")
    })
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    #[test]
    pub(crate) fn a_failed_probe_counts_as_not_running() {
        for (operation, interval, rc, now) in [
            ("monitor", 0, "1", "7"),
            ("monitor", 0, "198", "7"),
            ("monitor", 0, "4", "7"),
            ("monitor", 0, "193", "193"),
            ("monitor", 0, "191", "191"),
            ("monitor", 0, "0", "0"),
            ("monitor", 0, "8", "8"),
            ("monitor", 0, "5", "5"),
            ("monitor", 10_000, "1", "1"),
            ("start", 0, "1", "1"),
        ] {
            let cib = format!(
                "<cib><status><node_state id='2'><lrm id='2'><lrm_resources><lrm_resource id='web'>\
                 <lrm_rsc_op id='web_last_0' operation='{operation}' interval='{interval}' \
                 rc-code='{rc}'/></lrm_resource></lrm_resources></lrm></node_state></status></cib>"
            );
            let mut cib = Document::parse(cib.as_bytes()).expect("XML");
            discount_failed_probes(&mut cib);
            let mut codes = cib.root().descendants().filter_map(|entry| entry.attr("rc-code"));
            assert_eq!(codes.next(), Some(now), "{operation} {interval} {rc}");
        }
    }

    #[test]
    fn a_leaving_node_stops_what_a_failed_probe_may_have_missed() {
        let state = |shutdown: u32, rc: u32| {
            format!(
                "<node_state in_ccm='true'><transient_attributes><nvpair name='shutdown' \
                 value='{shutdown}'/></transient_attributes><lrm><lrm_resources>\
                 <lrm_resource id='web'><lrm_rsc_op operation='monitor' interval='0' \
                 rc-code='{rc}'/></lrm_resource></lrm_resources></lrm></node_state>"
            )
        };
        for (shutdown, on_the_other, now) in [(0, 7, "7"), (99, 7, "6"), (99, 0, "1")] {
            let status = state(shutdown, 1) + &state(0, on_the_other);
            let mut cib =
                Document::parse(format!("<cib><status>{status}</status></cib>").as_bytes())
                    .expect("XML");
            discount_failed_probes(&mut cib);
            assert_eq!(cib.root().descendants().find_map(|entry| entry.attr("rc-code")), Some(now));
        }
    }

    #[test]
    fn a_shutdown_request_does_not_protect_a_lost_node_from_fencing() {
        for (state, value) in [
            ("in_ccm='0' crmd='0' expected='member'", "0"),
            ("in_ccm='5' crmd='0' expected='member'", "0"),
            ("in_ccm='5' crmd='5' expected='member'", "99"),
            ("in_ccm='0' crmd='0' expected='down'", "99"),
            ("id='far' in_ccm='true' remote_node='true'", "99"),
            ("id='hostless' in_ccm='true' remote_node='true'", "0"),
            ("in_ccm='0' remote_node='true'", "0"),
        ] {
            let cib = format!(
                "<cib><status><node_state {state}><transient_attributes><instance_attributes>\
                 <nvpair name='shutdown' value='99'/></instance_attributes></transient_attributes>\
                 </node_state><node_state in_ccm='5' crmd='5'><lrm><lrm_resources>\
                 <lrm_resource id='far'><lrm_rsc_op operation='start' interval='0' rc-code='0'/>\
                 </lrm_resource></lrm_resources></lrm></node_state></status></cib>"
            );
            let mut cib = Document::parse(cib.as_bytes()).expect("XML");
            let holds = Holds::read(cib.root());
            drop_unfinished_shutdowns(&mut cib, &holds);
            let found = cib.root().descendants().find_map(|pair| pair.attr("value"));
            assert_eq!(found, Some(value), "{state}");
        }
    }
}
