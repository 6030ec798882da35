//! Remote nodes that lost their host before their probes were recorded.

use ha_xml::{Document, NodeRef};
use pcmk_types::boolean::is_true;
use sansio::mutant;

use super::Holds;
use super::status::{is_member, is_remote, is_unprobed, resources_of, states};

/// [REM-16] Removes the states of such nodes. The scheduler takes a node without active resources
/// for empty, but it fences one that it has never seen, unless it can start the connection.
pub(super) fn present_as_unseen(input: &mut Document, holds: &Holds) {
    let hostless = states(input.root()).filter(|state| {
        let is_unmanaged = state.attr("node_in_maintenance").is_some_and(is_true);
        is_remote(*state)
            && is_member(*state)
            && !is_unmanaged
            && state.xml_id().is_some_and(|id| holds.has_no_host(id))
    });
    let unknown = hostless.filter(|state| is_incomplete(*state) && is_idle(*state));
    for state in unknown.map(NodeRef::id).collect::<Vec<_>>() {
        if !mutant::active("REM-16/remove") {
            // Only the root element cannot be removed.
            let _ = input.remove(state);
        }
    }
}

/// Whether the node has no history at all, or a resource that waits for its probe.
fn is_incomplete(state: NodeRef<'_>) -> bool {
    let has_no_history = resources_of(state).next().is_none() && !mutant::active("REM-16/weaken");
    has_no_history || resources_of(state).any(is_unprobed)
}

/// Whether all probed resources are stopped. Any other gets the node fenced as it is.
fn is_idle(state: NodeRef<'_>) -> bool {
    resources_of(state).filter(|resource| !is_unprobed(*resource)).flat_map(NodeRef::elements).all(
        |entry| {
            matches!(
                (entry.attr("operation"), entry.attr("rc-code")),
                (Some("stop"), Some("0")) | (Some("monitor"), Some("5" | "7"))
            )
        },
    )
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    #[test]
    pub(crate) fn only_an_idle_node_with_missing_probes_is_unseen() {
        let resource = |entry: &str| format!("<lrm_resource id='db'>{entry}</lrm_resource>");
        let stopped = resource("<lrm_rsc_op operation='monitor' rc-code='7'/>");
        let started = resource("<lrm_rsc_op operation='start' rc-code='0'/>");
        let pending = resource("<lrm_rsc_op operation='monitor' interval='0' rc-code='193'/>");
        for (state, history, is_unseen) in [
            ("in_ccm='5'", String::new(), true),
            ("in_ccm='5'", resource("") + &stopped, true),
            ("in_ccm='5'", pending + &stopped, true),
            ("in_ccm='5'", resource("") + &started, false),
            ("in_ccm='5'", stopped, false),
            ("in_ccm='0'", String::new(), false),
            ("in_ccm='5' node_in_maintenance='1'", String::new(), false),
        ] {
            let cib = format!(
                "<cib><status><node_state id='far' remote_node='true' {state}><lrm><lrm_resources>\
                 {history}</lrm_resources></lrm></node_state></status></cib>"
            );
            let mut cib = Document::parse(cib.as_bytes()).expect("XML");
            let holds = Holds::read(cib.root());
            present_as_unseen(&mut cib, &holds);
            assert_eq!(states(cib.root()).next().is_none(), is_unseen, "{state} {history}");
        }
    }
}
