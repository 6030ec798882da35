//! The schema allows any text as a name, and no such name may cost the transition [SCHED-13].

use ha_xml::Form;
use scheduler::Plan;

use crate::cluster::{LOST, TestCluster, graph_actions};

const ODD_NAMES: [&str; 5] = ["a=b", "a b", "drbd/0", "-x", ""];

fn odd_set(element: &str, id: &str) -> String {
    let pair = |(at, name)| format!(r#"<nvpair id="{id}{at}" name="{name}" value="1"/>"#);
    let pairs: String = ODD_NAMES.into_iter().enumerate().map(pair).collect();
    format!(r#"<{element} id="{id}">{pairs}</{element}>"#)
}

fn graph_text(plan: &Plan) -> String {
    plan.graph().to_document().expect("the graph is XML").to_text(Form::FORMATTED)
}

#[test]
fn an_unusable_parameter_is_reported_and_the_resource_starts() {
    let more = format!(
        r#"{}<operations><op id="o" name="start" interval="0">{}<instance_attributes id="n">
        <nvpair id="n1" name="1st" value="x"/></instance_attributes></op></operations>"#,
        odd_set("instance_attributes", "p"),
        odd_set("meta_attributes", "m")
    );
    let plan = TestCluster::of(1).primitive("a", &[], &more).plan();
    let graph = graph_text(&plan);
    assert!(graph.contains("a_start_0") && graph.contains(r#"<param name="1st" value="x"/>"#));
    let reports = plan.reports.list();
    let ignored = reports.iter().filter(|report| report.text.starts_with("Ignoring parameter"));
    assert_eq!(ignored.count(), ODD_NAMES.len(), "{reports:?}");
}

#[test]
fn an_unusable_parameter_restarts_nothing() {
    let small = TestCluster::of(1).primitive("a", &[], &odd_set("instance_attributes", "p"));
    assert_eq!(graph_actions(&small.ran(0, "a", "start", 0).plan()), [""; 0]);
}

#[test]
fn a_node_is_fenced_whatever_attributes_it_has() {
    let small = TestCluster::of(2)
        .fencing()
        .resource(r#"<primitive id="f" class="stonith" type="fence_x"/>"#)
        .node_set(1, &odd_set("instance_attributes", "p"))
        .state(1, LOST);
    let many: String =
        (0..1100).map(|at| format!(r#"<nvpair id="x{at}" name="x{at}" value="1"/>"#)).collect();
    let many = format!(r#"<instance_attributes id="x">{many}</instance_attributes>"#);
    let graph = graph_text(&small.node_set(1, &many).plan());
    assert!(graph.contains(r#"CRM_meta_stonith_action="reboot""#), "{graph}");
}

#[test]
fn the_case_of_an_action_does_not_matter() {
    let start = r#"<operations><op id="o" name="Start" interval="0" timeout="77"/></operations>"#;
    let small = TestCluster::of(2)
        .fencing()
        .option("stonith-action", "Off")
        .resource(r#"<primitive id="f" class="stonith" type="fence_x"/>"#)
        .primitive("a", &[], start)
        .state(1, LOST);
    let graph = graph_text(&small.plan());
    assert!(graph.contains(r#"CRM_meta_timeout="77000""#), "{graph}");
    assert!(graph.contains(r#"CRM_meta_stonith_action="off""#), "{graph}");
}

#[test]
fn white_space_around_a_parameter_name_is_ignored() {
    let set = r#"<instance_attributes id="p"><nvpair id="q" name="ip " value="1"/>
        </instance_attributes>"#;
    let graph = graph_text(&TestCluster::of(1).primitive("a", &[], set).plan());
    assert!(graph.contains(r#" ip="1""#), "{graph}");
}
