use ha_xml::Document;
use pcmk_types::{FeatureSet, Task};
use transition::Graph;

use super::history::{AgentSpec, OpResult};
use super::{NodeChange, SimulatedCib, TicketChange};

fn one_node_cib() -> SimulatedCib {
    let text = b"<cib epoch='1' num_updates='0'><configuration><nodes>\
                 <node id='1' uname='one'/></nodes></configuration></cib>";
    SimulatedCib::new(Document::parse(text).unwrap(), FeatureSet::DEFAULT).with_index_seed(1)
}

const DUMMY: AgentSpec<'_> =
    AgentSpec { class: Some("ocf"), provider: Some("systole"), agent_type: Some("Nothing") };

fn start(cib: &mut SimulatedCib, rc: i32, now: i64) {
    let state = cib.node_state("one", None).unwrap();
    let history = cib.resource_history(state, "db", "db", &DUMMY).unwrap();
    let result = OpResult {
        rsc: "db",
        task: &Task::Start,
        interval_ms: 0,
        rc,
        expected_rc: 0,
        exit_reason: "in a test",
        action: None,
    };
    cib.record_result(history, &result, now).unwrap();
}

fn entries(cib: &SimulatedCib) -> Vec<Vec<Option<&str>>> {
    let ops = cib.document().root().descendants().filter(|node| node.is("lrm_rsc_op"));
    let attrs = ["id", "call-id", "rc-code", "exit-reason", "last-rc-change"];
    ops.map(|op| attrs.iter().map(|name| op.attr(name)).collect()).collect()
}

#[test]
fn a_result_is_in_the_history_of_its_node() {
    let mut cib = one_node_cib();
    start(&mut cib, 0, 7);
    start(&mut cib, 0, 8);
    let one = ["db_last_0", "2", "0", "", "8"].map(Some).to_vec();
    assert_eq!(entries(&cib), [one]);
    assert_eq!(cib.document().root().attr("num_updates"), Some("3"));
}

#[test]
fn counters_at_their_maximum_do_not_overflow() {
    let max = i64::MAX.to_string();
    let text = format!(
        "<cib epoch='{max}' num_updates='{max}'><configuration><nodes><node id='1' uname='one'/>\
         </nodes></configuration><status><node_state id='1' uname='one'><lrm id='1'>\
         <lrm_resources><lrm_resource id='db'><lrm_rsc_op id='db_last_0' call-id='{max}'/>\
         </lrm_resource></lrm_resources></lrm></node_state></status></cib>"
    );
    let mut cib = SimulatedCib::new(Document::parse(text.as_bytes()).unwrap(), FeatureSet::DEFAULT);
    start(&mut cib, 0, 7);
    assert_eq!(entries(&cib)[0][1], Some(max.as_str()));
    assert_eq!(cib.document().root().attr("num_updates"), Some(max.as_str()));
}

#[test]
fn a_failure_has_an_entry_of_its_own() {
    let mut cib = one_node_cib();
    start(&mut cib, 1, 7);
    let of = |id| [id, "1", "1", "in a test", "7"].map(Some).to_vec();
    assert_eq!(entries(&cib), [of("db_last_failure_0"), of("db_last_0")]);
}

#[test]
fn a_fenced_node_has_no_history() {
    let mut cib = one_node_cib();
    start(&mut cib, 0, 7);
    cib.fence_node("one").unwrap();
    let state = cib.document().root().descendants().find(|node| node.is("node_state"));
    let state = state.unwrap();
    assert_eq!((state.attr("crmd"), state.elements().count()), (Some("offline"), 0));
}

#[test]
fn nodes_are_known_or_made_known() {
    let mut cib = one_node_cib();
    assert!(cib.change_node("two", NodeChange::Up).is_err());
    cib.add_unknown_nodes();
    cib.change_node("two", NodeChange::Up).unwrap();
    assert_eq!(cib.node_id("TWO").as_deref(), Some("two"));
    let root = cib.document().root();
    assert_eq!((root.attr("epoch"), root.attr("num_updates")), (Some("2"), Some("2")));
}

#[test]
fn tickets_and_fail_counts() {
    let mut cib = one_node_cib();
    cib.change_ticket("t", TicketChange::Grant).unwrap();
    cib.change_ticket("t", TicketChange::Grant).unwrap();
    assert_eq!(cib.document().root().attr("num_updates"), Some("1"));
    let state = cib.node_state("one", None).unwrap();
    cib.set_transient(state, "fail-count-db#start_0", "3").unwrap();
    assert_eq!(cib.fail_count(state, "fail-count-db#start_0"), 3);
    let pair = cib.document().root().descendants().find(|node| node.is("nvpair"));
    assert_eq!(pair.unwrap().attr("id"), Some("1-fail-count-db.start_0"));
}

#[test]
fn a_demotion_keeps_the_digests_of_the_active_instance() {
    let keeps_digests = |task: &str| {
        let mut cib = one_node_cib();
        start(&mut cib, 0, 7);
        let entry =
            cib.document().root().descendants().find(|it| it.is("lrm_rsc_op")).unwrap().id();
        let digests = [("op-digest", "old"), ("op-restart-digest", "old")];
        cib.set_attrs(entry, &digests).unwrap();
        let text = format!(
            "<transition_graph transition_id='0' cluster-delay='60s'><synapse id='0'><action_set>\
             <rsc_op id='1' operation='{task}' operation_key='db_{task}_0' on_node='one' \
             on_node_uuid='1'><primitive id='db' class='ocf' provider='systole' type='Nothing'/>\
             <attributes port='2'/></rsc_op></action_set><inputs/></synapse></transition_graph>"
        );
        let graph = Graph::read(Document::parse(text.as_bytes()).unwrap().root()).unwrap();
        cib.run_transition(&graph, 8, &|_| true).unwrap();
        let entry = cib.document().node(entry);
        assert_eq!(entry.attr("operation"), Some(task));
        digests.map(|(name, value)| entry.attr(name) == Some(value))
    };
    assert_eq!(keeps_digests("demote"), [true, true]);
    assert_eq!(keeps_digests("start"), [false, false]);
}

#[test]
fn a_pending_migration_is_completed_on_its_target_too() {
    let state = |node: &str, entry: &str| {
        format!(
            "<node_state id='{node}' uname='{node}' in_ccm='true' crmd='online'><lrm><lrm_resources>\
             <lrm_resource id='vm'><lrm_rsc_op interval='0' {entry}/></lrm_resource></lrm_resources>\
             </lrm></node_state>"
        )
    };
    let text = format!(
        "<cib epoch='1' num_updates='0'><status>{}{}</status></cib>",
        state(
            "one",
            "id='vm_migrate_to_0' operation='migrate_to' call-id='-1' rc-code='193' op-status='-1' \
             migrate_source='one' migrate_target='two'"
        ),
        state("two", "id='vm_last_0' operation='stop' call-id='4' rc-code='0' op-status='0'"),
    );
    let mut cib = SimulatedCib::new(Document::parse(text.as_bytes()).unwrap(), FeatureSet::DEFAULT);
    cib.complete_pending(&Default::default()).unwrap();
    let results = Vec::from_iter(entries(&cib).into_iter().map(|it| (it[0], it[1], it[2])));
    let expected = [("vm_migrate_to_0", "1"), ("vm_last_0", "4"), ("vm_migrate_from_0", "5")];
    assert_eq!(results, expected.map(|(id, call)| (Some(id), Some(call), Some("0"))));
}
