use super::*;

fn imagined() -> Imagined {
    let text = b"<cib epoch='1' num_updates='0'><configuration><nodes>\
                 <node id='1' uname='one'/></nodes></configuration></cib>";
    Imagined::new(Document::parse(text).unwrap(), FeatureSet::DEFAULT)
}

const DUMMY: Agent<'_> =
    Agent { class: Some("ocf"), provider: Some("systole"), kind: Some("Nothing") };

fn start(imagined: &mut Imagined, rc: i32, now: i64) {
    let state = imagined.node_state("one", None).unwrap();
    let history = imagined.history(state, "db", "db", &DUMMY).unwrap();
    let outcome = Outcome {
        rsc: "db",
        task: &Task::Start,
        interval_ms: 0,
        rc,
        expected: 0,
        why: "in a test",
        action: None,
    };
    imagined.note(history, &outcome, now).unwrap();
}

fn entries(imagined: &Imagined) -> Vec<Vec<Option<&str>>> {
    let ops = imagined.document().root().descendants().filter(|node| node.is("lrm_rsc_op"));
    let attrs = ["id", "call-id", "rc-code", "exit-reason", "last-rc-change"];
    ops.map(|op| attrs.iter().map(|name| op.attr(name)).collect()).collect()
}

#[test]
fn a_result_is_in_the_history_of_its_node() {
    let mut imagined = imagined();
    start(&mut imagined, 0, 7);
    start(&mut imagined, 0, 8);
    let one = ["db_last_0", "2", "0", "", "8"].map(Some).to_vec();
    assert_eq!(entries(&imagined), [one]);
    assert_eq!(imagined.document().root().attr("num_updates"), Some("3"));
}

#[test]
fn a_failure_has_an_entry_of_its_own() {
    let mut imagined = imagined();
    start(&mut imagined, 1, 7);
    let of = |id| [id, "1", "1", "in a test", "7"].map(Some).to_vec();
    assert_eq!(entries(&imagined), [of("db_last_failure_0"), of("db_last_0")]);
}

#[test]
fn a_fenced_node_has_no_history() {
    let mut imagined = imagined();
    start(&mut imagined, 0, 7);
    imagined.node_fenced("one").unwrap();
    let state = imagined.document().root().descendants().find(|node| node.is("node_state"));
    let state = state.unwrap();
    assert_eq!((state.attr("crmd"), state.elements().count()), (Some("offline"), 0));
}

#[test]
fn nodes_are_known_or_made_known() {
    let mut imagined = imagined();
    assert!(imagined.node_up("two").is_err());
    imagined.adds_nodes = true;
    imagined.node_up("two").unwrap();
    assert_eq!(imagined.known_uuid("TWO").as_deref(), Some("two"));
    let root = imagined.document().root();
    assert_eq!((root.attr("epoch"), root.attr("num_updates")), (Some("2"), Some("2")));
}

#[test]
fn tickets_and_fail_counts() {
    let mut imagined = imagined();
    imagined.set_ticket("t", "granted", true).unwrap();
    imagined.set_ticket("t", "granted", true).unwrap();
    assert_eq!(imagined.document().root().attr("num_updates"), Some("1"));
    let state = imagined.node_state("one", None).unwrap();
    imagined.set_transient(state, "fail-count-db#start_0", "3").unwrap();
    assert_eq!(imagined.fail_count(state, "fail-count-db#start_0"), 3);
    let pair = imagined.document().root().descendants().find(|node| node.is("nvpair"));
    assert_eq!(pair.unwrap().attr("id"), Some("1-fail-count-db.start_0"));
}
