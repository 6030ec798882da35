//! [SCHED-8] The results for the cyclic and extreme inputs of the fuzzing corpus.

use ha_xml::Document;
use sched_model::Cluster;
use sched_model::report::ReportKind;
use scheduler::{Plan, ScoreLogOptions};

use super::{NOW, plan};
use crate::cluster::{graph_actions, view};

fn input(name: &str) -> Document {
    let path = testkit::checkout().join("tests/fuzz/corpus/scheduler_input").join(name);
    Document::parse(&std::fs::read(path).expect("readable")).expect("XML")
}

fn unpack(document: &Document, now: i64) -> Cluster {
    Cluster::unpack_with_options(document, view(now, false)).expect("a cluster")
}

#[test]
fn the_link_that_closes_a_container_cycle_is_reported_and_ignored() {
    for name in ["container-pair", "container-guest", "container-group", "container-orphan"] {
        let plan = plan(&input(name)).expect("a plan");
        let cluster = plan.cluster();
        assert_eq!(cluster[cluster.find("b").expect("b")].container, None, "{name}");
        let reports = cluster.reports.list();
        let is_reported = reports.iter().any(|report| {
            report.kind == ReportKind::ConfigError && report.text.contains("b would run inside")
        });
        assert!(is_reported, "{name}: {reports:?}");
    }
}

#[test]
fn a_container_on_its_own_guest_node_is_fenced_through_its_other_host() {
    let mut cluster = unpack(&input("container-on-own-guest"), NOW);
    let vm = cluster.find("vm").expect("vm");
    let [guest, host] = ["guest", "n1"].map(|name| cluster.node_named(name).expect("a node"));
    cluster[vm].running_on = vec![guest, host];
    cluster[guest].online = false;
    cluster[host].online = false;
    assert!(cluster.can_fence(guest));
    cluster.quorate = false;
    assert!(!cluster.can_fence(guest));
}

#[test]
fn a_failure_at_the_latest_possible_time_does_not_expire() {
    let actions = graph_actions(&plan(&input("last-failure-max")).expect("a plan"));
    assert!(!actions.iter().any(|action| action.starts_with("a_start_0")), "{actions:?}");
}

#[test]
fn an_interval_origin_is_planned_at_the_earliest_possible_time() {
    let plan = Plan::make(unpack(&input("interval-origin"), i64::MIN), ScoreLogOptions::default());
    assert!(graph_actions(&plan).iter().any(|action| action == "a_monitor_10000 n1"));
}

/// [SCHED-49] Otherwise each history could add another 1,024 instances.
#[test]
fn surplus_instances_are_counted_from_clone_max() {
    let cluster = unpack(&input("surplus-instances"), NOW);
    assert_eq!(cluster[cluster.find("c").expect("c")].children.len(), 10);
}
