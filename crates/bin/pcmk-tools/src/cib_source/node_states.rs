//! Keeps the replacement of a whole CIB from erasing what may be running on a node that cannot write
//! its history again. The cluster would start those resources elsewhere.

use std::collections::BTreeSet;

use cib_status::{NodeState, nodes};
use ha_xml::{Document, EditError, NodeRef};

/// Gives `replacement` the states that `live` has for remote nodes and for cluster nodes without a
/// controller, in place of its own. A node that it removes keeps its state only if it may run a resource.
pub(super) fn keep_states(replacement: &mut Document, live: NodeRef<'_>) -> Result<(), EditError> {
    let root = replacement.root();
    let Some(status) = root.child("status").map(NodeRef::id) else { return Ok(()) };
    let elements = root.child("configuration").into_iter().flat_map(NodeRef::descendants);
    let configured = elements.filter_map(|it| match it.attr("name") {
        Some("remote-node") => it.attr("value"),
        _ => it.attr("id"),
    });
    let known = BTreeSet::from_iter(configured.chain(nodes(root).map(NodeState::id)));
    let kept = Vec::from_iter(nodes(live).filter(|it| {
        (it.is_remote() || !it.has_controller())
            && (known.contains(it.id()) || it.histories().any(planner::may_be_active))
    }));
    // [REM-27] A copy from before a restart must not make a remote node count as seen.
    let is_seen =
        |it: NodeState<'_>| it.is_remote() && (it.is_fenced().is_some() || it.was_added());
    let outdated =
        nodes(root).filter(|it| is_seen(*it) || kept.iter().any(|kept| kept.id() == it.id()));
    for state in Vec::from_iter(outdated.map(|it| it.0.id())) {
        replacement.remove(state)?;
    }
    kept.into_iter().try_for_each(|state| replacement.insert_copy(status, None, state.0).map(drop))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_node_with_a_controller_gets_the_state_in_the_replacement() {
        let cib = |states: &[(&str, &str, &str)]| {
            let state = |(id, more, last): &(&str, &str, &str)| {
                format!(
                    "<node_state id='{id}' {more}><lrm><lrm_resources><lrm_resource id='db'>\
                     <lrm_rsc_op id='db_last_0' operation='{last}' interval='0' rc-code='0'/>\
                     </lrm_resource></lrm_resources></lrm></node_state>"
                )
            };
            let text = format!(
                "<cib><configuration><node id='4'/></configuration><status>{}</status></cib>",
                String::from_iter(states.iter().map(state))
            );
            Document::parse(text.as_bytes()).unwrap()
        };
        let (up, down, far) = ("crmd='5'", "crmd='0'", "remote_node='true' node_fenced='0'");
        let live = cib(&[
            ("1", up, "start"),
            ("far", far, "start"),
            ("2", down, "start"),
            ("3", down, "stop"),
            ("4", down, "stop"),
        ]);
        let mut replacement = cib(&[("1", up, "stop"), ("far", far, "stop"), ("old", far, "stop")]);
        keep_states(&mut replacement, live.root()).unwrap();
        let is_active = |it: NodeState<'_>| it.histories().any(planner::may_be_active);
        let states = Vec::from_iter(nodes(replacement.root()).map(|it| (it.id(), is_active(it))));
        assert_eq!(states, [("1", false), ("far", true), ("2", true), ("4", false)]);
    }
}
