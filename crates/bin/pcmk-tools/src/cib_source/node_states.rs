//! Keeps the replacement of a whole CIB from erasing what may be running on a node that cannot write
//! its history again. The cluster would start those resources elsewhere.

use cib_status::nodes;
use ha_xml::{Document, EditError, NodeRef};

/// Gives `replacement` the state that `live` has for each remote node and each cluster node
/// without a controller. A node that the replacement lacks is added only if it may run a resource.
pub(super) fn keep_states(replacement: &mut Document, live: NodeRef<'_>) -> Result<(), EditError> {
    let Some(status) = replacement.root().child("status").map(NodeRef::id) else { return Ok(()) };
    for state in nodes(live).filter(|it| it.is_remote() || !it.has_controller()) {
        let copy =
            replacement.node(status).child_with_id("node_state", state.id()).map(NodeRef::id);
        if copy.is_some() || state.histories().any(planner::may_be_active) {
            replacement.insert_copy(status, copy, state.0)?;
        }
        if let Some(copy) = copy {
            replacement.remove(copy)?;
        }
    }
    Ok(())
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
                "<cib><status>{}</status></cib>",
                String::from_iter(states.iter().map(state))
            );
            Document::parse(text.as_bytes()).unwrap()
        };
        let (up, down, far) = ("crmd='5'", "crmd='0'", "remote_node='true'");
        let live = cib(&[
            ("1", up, "start"),
            ("far", far, "start"),
            ("2", down, "start"),
            ("3", down, "stop"),
        ]);
        let mut replacement = cib(&[("1", up, "stop"), ("far", far, "stop")]);
        keep_states(&mut replacement, live.root()).unwrap();
        let is_active = |it: cib_status::NodeState<'_>| it.histories().any(planner::may_be_active);
        let states = Vec::from_iter(nodes(replacement.root()).map(|it| (it.id(), is_active(it))));
        assert_eq!(states, [("1", false), ("far", true), ("2", true)]);
    }
}
