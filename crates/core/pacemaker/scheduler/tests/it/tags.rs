//! [SCHED-79] Tags and sets with members that are not resources.

use sched_model::Cluster;
use scheduler::{Plan, ScoreLogOptions};

use crate::cluster::{graph_actions, view};
use crate::planned::{PLANNED, without_probes};

const TAGS: &str = "<tags><tag id='site'><obj_ref id='gone'/><obj_ref id='db'/></tag>\
    <tag id='outer'><obj_ref id='outer'/><obj_ref id='site'/></tag>\
    <tag id='empty'><obj_ref id='gone'/></tag>\
    <tag id='former'><obj_ref id='deleted'/></tag></tags>";

/// Whether a constraint stops the running `db`. `off` is disabled, and no ticket is granted.
fn stops_db(constraint: &str, planner: &str) -> bool {
    let mut cib = without_probes(1)
        .resource("<template id='unused' class='ocf' provider='systole' type='Nothing'/>")
        .primitive("db", &[], "")
        .primitive("off", &[("target-role", "Stopped")], "")
        .constraint(constraint)
        .ran(0, "db", "start", 0)
        .ran(0, "off", "start", 0)
        .ran(0, "deleted", "start", 0)
        .status(planner)
        .parsed();
    let tags = ha_xml::Document::parse(TAGS.as_bytes()).unwrap();
    let configuration = cib.root().child("configuration").unwrap().id();
    cib.insert_copy(configuration, None, tags.root()).unwrap();
    let cluster = Cluster::unpack_with_options(&cib, view(1_700_000_000, false)).unwrap();
    graph_actions(&Plan::make(cluster, ScoreLogOptions::default()))
        .contains(&"db_stop_0 one".into())
}

/// A constraint with one set for each list of IDs.
fn with_sets(element: &str, attributes: &str, sets: &[&[&str]]) -> String {
    let set = |(at, ids): (usize, &&[&str])| {
        let members = Vec::from_iter(ids.iter().map(|id| format!("<resource_ref id='{id}'/>")));
        format!("<resource_set id='s{at}'>{}</resource_set>", members.concat())
    };
    let sets: String = sets.iter().enumerate().map(set).collect();
    format!("<{element} id='c' {attributes}>{sets}</{element}>")
}

#[test]
fn a_constraint_applies_to_the_remaining_resources() {
    let ticket = "ticket='k' loss-policy='stop'";
    for constraint in [
        format!("<rsc_ticket id='c' rsc='site' {ticket}/>"),
        format!("<rsc_ticket id='c' rsc='outer' {ticket}/>"),
        with_sets("rsc_ticket", ticket, &[&["empty", "db"]]),
        with_sets("rsc_location", "node='one' score='-INFINITY'", &[&["unused", "db"]]),
        with_sets("rsc_order", "", &[&["off", "unused", "db"]]),
        with_sets("rsc_order", "", &[&["off"], &["unused"], &["db"]]),
        with_sets("rsc_colocation", "score='INFINITY'", &[&["off", "unused", "db"]]),
    ] {
        assert!(stops_db(&constraint, PLANNED), "{constraint}");
        assert!(!stops_db(&constraint, ""), "{constraint}");
    }
}

#[test]
fn an_empty_set_constrains_nothing() {
    for (element, attributes) in [
        ("rsc_order", ""),
        ("rsc_ticket", "ticket='k'"),
        ("rsc_location", "node='one' score='-INFINITY'"),
        ("rsc_colocation", "score='INFINITY'"),
        ("rsc_colocation", "score='-INFINITY'"),
    ] {
        assert!(!stops_db(&with_sets(element, attributes, &[&["unused"], &["empty"]]), PLANNED));
    }
    let apart = with_sets("rsc_colocation", "score='-INFINITY'", &[&["db"], &["empty"], &["off"]]);
    assert!(!stops_db(&apart, PLANNED));
}

#[test]
fn a_deleted_member_that_still_runs_does_not_stop_the_dependents_of_its_tag() {
    let order = "<rsc_order id='c' first='former' then='db'/>";
    assert_eq!([stops_db(order, ""), stops_db(order, PLANNED)], [true, false]);
}
