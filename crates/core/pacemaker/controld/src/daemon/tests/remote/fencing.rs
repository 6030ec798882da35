//! [REM-15] [REM-17] [REM-18] When the DC may fence a remote or guest node.

use transition::SynapseInput;

use super::super::kit::{Kit, action, fence, plan, start};
use super::reconnects::history;
use crate::dc::transition::Abort;

const FAR: &str = "<node_state id='far' uname='far' remote_node='true' in_ccm='true'><lrm>\
    <lrm_resources><lrm_resource id='web'><lrm_rsc_op operation='start' interval='0' rc-code='0'/>\
    </lrm_resource></lrm_resources></lrm></node_state>";
const FROZEN_REMOTE: &str = "<crm_config><cluster_property_set id='s'><nvpair id='q' \
    name='no-quorum-policy' value='freeze'/></cluster_property_set></crm_config><resources/>";
const FROZEN_GUEST: &str = "<crm_config><cluster_property_set id='s'><nvpair id='q' \
    name='no-quorum-policy' value='freeze'/></cluster_property_set></crm_config><resources>\
    <primitive id='box'><meta_attributes><nvpair name='remote-node' value='far'/></meta_attributes>\
    </primitive></resources>";

/// The fencing of `far`, and a start that waits for it.
fn recovery(is_guest: bool) -> String {
    let fencing = fence("").replace("n3", "far").replace("id=\"3\"", "id=\"far\"");
    let element = if is_guest { "pseudo_event" } else { "crm_event" };
    fencing.replace("crm_event", element) + &start(2, 2, "1")
}

#[test]
pub(super) fn a_guest_is_fenced_after_all_probes_of_its_container() {
    let mut kit = Kit::idle_dc();
    (kit.configuration, kit.states) = (FROZEN_GUEST, FAR.to_owned());
    let probes = [(3, "box", 2), (4, "box", 3), (5, "other", 3)]
        .map(|(id, name, node)| action(id, "monitor", &format!("id=\"{name}\""), node, ""));
    let after_fencing = action(6, "monitor", "id=\"box\"", 1, "2");
    kit.plan(&plan(50, &(recovery(true) + &probes.concat() + &after_fencing)));
    assert!(kit.is_action_pending(3) && !kit.is_action_pending(2));
    let graph = kit.core.transition.execution().expect("a transition").graph();
    assert_eq!(graph.synapses[0].inputs.iter().map(SynapseInput::id).collect::<Vec<_>>(), [3, 4]);
}

#[test]
pub(super) fn a_frozen_partition_fences_only_the_nodes_that_it_alone_hosts() {
    for (configuration, anchor) in [(FROZEN_REMOTE, "far"), (FROZEN_GUEST, "box")] {
        for (is_quorate, on_member, on_lost, is_fenced) in [
            (false, "start", "stop", true),
            (false, "start", "start", false),
            (false, "stop", "stop", false),
            (true, "stop", "start", true),
        ] {
            let mut kit = Kit::idle_dc();
            kit.core.on_view(is_quorate, 1);
            kit.configuration = configuration;
            kit.states = format!(
                "<node_state id='2' in_ccm='true' crmd='online' expected='member'>{}</node_state>\
                 <node_state id='4' in_ccm='false' expected='member'>{}</node_state>{FAR}",
                history(&[(anchor, on_member, 0)]),
                history(&[(anchor, on_lost, 0)]),
            );
            kit.plan(&plan(50, &recovery(anchor == "box")));
            let has_begun = kit.is_action_pending(1) || kit.is_action_pending(2);
            assert_eq!(has_begun, is_fenced, "{anchor}: {on_member}, {on_lost}");
        }
    }
}

#[test]
fn an_abort_does_not_leave_a_connection_half_migrated() {
    for agent in ["remote", "Dummy"] {
        let mut kit = Kit::idle_dc();
        let migration = action(1, "migrate_to", "id=\"far\"", 2, "")
            + &action(2, "migrate_from", "id=\"far\"", 3, "1");
        kit.plan(&plan(50, &migration.replace("heartbeat", "pacemaker").replace("Dummy", agent)));
        kit.core.abort(Abort::restart("Configuration change"));
        let first = kit
            .core
            .transition
            .execution()
            .and_then(|execution| execution.find(1))
            .expect("an action");
        kit.core.transition.confirm(first, false);
        kit.run();
        assert_eq!(kit.count("peer", &["lrm_invoke", "migrate_from"]), 1);
    }
}
