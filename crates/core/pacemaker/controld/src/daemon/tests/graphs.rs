//! Transition graphs for the mock scheduler.

/// A graph of these synapses.
pub(super) fn plan(number: u32, synapses: &str) -> String {
    format!(
        "<transition_graph cluster-delay=\"60s\" stonith-timeout=\"60s\" \
         failed-stop-offset=\"INFINITY\" failed-start-offset=\"INFINITY\" \
         transition_id=\"{number}\">{synapses}</transition_graph>"
    )
}

/// Makes an action that of a clone with two instances, so that the guard allows it beside another.
pub(super) fn of_clone(synapse: &str) -> String {
    synapse.replace("<attributes ", "<attributes CRM_meta_clone_max=\"2\" ")
}

/// Fences node 3, as action 1.
pub(super) fn fence(after: &str) -> String {
    let action = "<crm_event id=\"1\" operation=\"stonith\" operation_key=\"stonith-n3-reboot\" \
         on_node=\"n3\" on_node_uuid=\"3\"><attributes CRM_meta_on_node=\"n3\" \
         CRM_meta_on_node_uuid=\"3\" CRM_meta_stonith_action=\"reboot\"/><downed><node id=\"3\"/>\
         </downed></crm_event>";
    synapse(1, action, after)
}

/// Starts a resource on a node, as the action of this number.
pub(super) fn start(id: u32, node: u32, after: &str) -> String {
    action(id, "start", &format!("id=\"web{id}\""), node, after)
}

/// Does something once to a resource, named by the attributes of its element.
pub(super) fn action(id: u32, task: &str, resource: &str, node: u32, after: &str) -> String {
    let action = format!(
        "<rsc_op id=\"{id}\" operation=\"{task}\" operation_key=\"web{id}_{task}_0\" \
         on_node=\"n{node}\" on_node_uuid=\"{node}\"><primitive {resource} class=\"ocf\" \
         provider=\"heartbeat\" type=\"Dummy\"/><attributes CRM_meta_timeout=\"20000\" \
         crm_feature_set=\"3.19.6\"/></rsc_op>"
    );
    synapse(id, &action, after)
}

fn synapse(id: u32, action: &str, after: &str) -> String {
    let inputs: String = after
        .split_whitespace()
        .map(|input| format!("<trigger><rsc_op id=\"{input}\" operation_key=\"x\"/></trigger>"))
        .collect();
    format!(
        "<synapse id=\"{id}\"><action_set>{action}</action_set><inputs>{inputs}</inputs></synapse>"
    )
}
