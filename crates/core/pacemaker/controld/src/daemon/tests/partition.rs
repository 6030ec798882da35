//! Nodes that may be running resources although the DC's CIB does not show it.

use ha_xml::Document;

use super::kit::{Kit, action, of_clone, plan};
use crate::dc::sched_input::{self, DcView};

/// The nodes that the DC marks for fencing, if node 3 has left and is expected as given.
fn marked(kit: &Kit, options: &[(&str, &str)], n3_expected: &str) -> Vec<String> {
    let pair = |(name, value): &(&str, &str)| {
        format!("<nvpair id='{name}' name='{name}' value='{value}'/>")
    };
    let state = |id: u32, expected: &str| {
        format!(
            "<node_state id='{id}' uname='n{id}' in_ccm='0' join='down' expected='{expected}'/>"
        )
    };
    let cib = format!(
        "<cib><configuration><crm_config><cluster_property_set id='options'>{}\
         </cluster_property_set></crm_config></configuration><status>{}</status></cib>",
        options.iter().map(pair).collect::<String>(),
        state(2, "down") + &state(3, n3_expected) + &state(4, "down"),
    );
    let cib = Document::parse(cib.as_bytes()).expect("XML");
    let view = DcView { now: kit.now, fsm: &kit.core.fsm, nodes: &kit.core.nodes, has_sbd: false };
    let states = sched_input::build(view, cib.root()).corrections.absent;
    let fenced = states.iter().map(Document::root).filter(|s| s.attr("expected") == Some("member"));
    fenced.filter_map(|state| Some(state.attr("uname")?.to_owned())).collect()
}

#[test]
pub(super) fn a_dc_that_ignores_quorum_fences_a_down_node_that_it_never_saw() {
    let ignore = ("no-quorum-policy", "ignore");
    let mut kit = Kit::idle_dc();
    kit.lose_node(2);
    kit.lose_node(3);
    assert_eq!(marked(&kit, &[ignore], "member"), [""; 0], "the partition has quorum");
    kit.core.on_view(false, 2);
    assert_eq!(marked(&kit, &[ignore], "member"), ["n4"], "the DC saw node 2 leave");
    assert_eq!(marked(&kit, &[ignore], "down"), [""; 0], "all nodes left cleanly");
    assert_eq!(marked(&kit, &[("no-quorum-policy", "stop")], "member"), [""; 0]);
    assert_eq!(marked(&kit, &[ignore, ("startup-fencing", "false")], "member"), [""; 0]);
    kit.core.nodes.roster_mut().mark_down(4);
    assert_eq!(marked(&kit, &[ignore], "member"), [""; 0], "node 4 is fenced only once");
}

#[test]
pub(super) fn a_failed_probe_starts_nothing_while_a_member_is_unknown() {
    let history = |id: u32, rc: u32| {
        format!(
            "<node_state id='{id}' uname='n{id}' in_ccm='5' crmd='5' join='member'><lrm>\
             <lrm_resources><lrm_resource id='web'><lrm_rsc_op id='web_last_0' call-id='3' \
             operation='monitor' interval='0' rc-code='{rc}'/></lrm_resource></lrm_resources>\
             </lrm></node_state>"
        )
    };
    let unknown = "<node_state id='2' uname='n2' in_ccm='5' crmd='0' join='down'/>";
    for (states, task, begins) in [
        (history(3, 1) + unknown, "start", false),
        (history(3, 198) + unknown, "start", false),
        (history(3, 1) + unknown, "stop", true),
        (history(3, 1) + &history(2, 7), "start", true),
        (history(3, 1) + &history(1, 0) + unknown, "start", true),
    ] {
        let mut kit = Kit::idle_dc();
        kit.states = states;
        kit.plan(&plan(50, &of_clone(&action(1, task, "id=\"web\"", 3, ""))));
        assert_eq!(kit.is_action_pending(1), begins, "{task}: {}", kit.states);
    }
}

/// [CTRL-88]
#[test]
fn the_deleted_entry_of_a_member_is_restored() {
    let mut kit = Kit::idle_dc();
    let cib = "<cib><configuration><nodes><node id='1'/></nodes></configuration><status>\
               <node_state id='1' uname='n1' in_ccm='5'/><node_state id='2' uname='n2' in_ccm='5'/>\
               <node_state id='3' uname='n3' in_ccm='5'/></status></cib>";
    let cib = Document::parse(cib.as_bytes()).expect("XML");
    kit.lose_node(3);
    let view = DcView { now: kit.now, fsm: &kit.core.fsm, nodes: &kit.core.nodes, has_sbd: false };
    let list = sched_input::build(view, cib.root()).corrections.unlisted.expect("n2 lacks one");
    assert_eq!(Vec::from_iter(list.root().elements().filter_map(|it| it.attr("uname"))), ["n2"]);
}
