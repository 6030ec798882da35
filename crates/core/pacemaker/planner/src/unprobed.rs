//! Remote nodes that lost their host before their probes were recorded.

use cib_status::{History, NodeState, nodes};
use ha_xml::Document;
use pcmk_types::{Task, ocf};
use sansio::mutant;

use crate::Doubts;
use crate::status::is_unprobed;

/// [REM-16] Removes the states of such nodes. The scheduler considers a node without active
/// resources empty, but it fences a node that it has never seen, unless it can start the
/// connection.
pub(crate) fn present_as_unseen(input: &mut Document, doubts: &Doubts) {
    // [REM-27] The stop after a failed attempt writes a state, which shows nothing about the node.
    drop_states(input, |node| {
        (node.is_member() || doubts.is_unseen(node.id())) && doubts.has_no_host(node.id())
    });
}

/// Removes the states of the selected remote nodes that lack probes and show nothing active.
pub(crate) fn drop_states(input: &mut Document, is_selected: impl Fn(NodeState<'_>) -> bool) {
    let remotes = nodes(input.root()).filter(|node| node.is_remote() && !node.is_in_maintenance());
    let unknown =
        remotes.filter(|node| is_selected(*node) && is_incomplete(*node) && is_all_stopped(*node));
    for state in unknown.map(|node| node.0.id()).collect::<Vec<_>>() {
        if !mutant::active("REM-16/remove") {
            // Only the root element cannot be removed.
            let _ = input.remove(state);
        }
    }
}

/// Whether the node has no history at all, or a resource that waits for its probe.
fn is_incomplete(node: NodeState<'_>) -> bool {
    let has_no_history = node.histories().next().is_none() && !mutant::active("REM-16/weaken");
    has_no_history || node.histories().any(is_unprobed)
}

/// Whether all probed resources are stopped. With an active resource, the scheduler fences the node
/// anyway.
fn is_all_stopped(node: NodeState<'_>) -> bool {
    let probed = node.histories().filter(|history| !is_unprobed(*history));
    probed.flat_map(History::entries).all(|entry| {
        let found_nothing = matches!(entry.rc(), Some(ocf::NOT_INSTALLED | ocf::NOT_RUNNING));
        entry.is_success_of(&Task::Stop) || entry.task() == Task::Monitor && found_nothing
    })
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
            let doubts = Doubts::of(&cib);
            present_as_unseen(&mut cib, &doubts);
            assert_eq!(nodes(cib.root()).next().is_none(), is_unseen, "{state} {history}");
        }
    }
}
