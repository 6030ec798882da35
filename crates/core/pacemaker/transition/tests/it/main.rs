//! Reads and rewrites graphs, including those of upstream's scheduler cases, and checks the job
//! limits.

#![allow(clippy::disallowed_methods, reason = "a test reads its cases")]

use std::path::PathBuf;

use ha_xml::{Document, Form};
use transition::{Graph, GraphExecution, JobCounts, SynapseInput};

#[test]
#[ignore = "needs upstream's scheduler cases"]
fn upstream_graphs_round_trip() {
    let dir = testkit::scheduler_cases().join("exp");
    let mut files: Vec<PathBuf> = std::fs::read_dir(&dir)
        .unwrap_or_else(|error| panic!("{}: {error}", dir.display()))
        .map(|entry| entry.expect("an entry").path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "exp"))
        .collect();
    files.sort();
    assert!(files.len() > 700, "{} has {} graphs only", dir.display(), files.len());
    for file in files {
        let text = std::fs::read(&file).expect("readable");
        let read =
            Document::parse(&text).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
        let graph =
            Graph::read(read.root()).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
        let written = graph.to_document().expect("writable").to_text(Form::FORMATTED);
        assert_eq!(written, read.to_text(Form::FORMATTED), "{}", file.display());
        assert!(!graph.synapses.iter().any(|synapse| synapse.actions.is_empty()));
        let lines = GraphExecution::new(graph).log_lines();
        assert!(lines.iter().all(|line| !line.contains("Unresolved")), "{}", file.display());
    }
}

const GRAPH: &str = r#"<transition_graph cluster-delay="60s" stonith-timeout="90" failed-stop-offset="INFINITY" failed-start-offset="1" batch-limit="0" transition_id="3" migration-limit="1" recheck-by="1578348740">
  <synapse id="0" priority="5">
    <action_set>
      <rsc_op id="5" operation="migrate_to" operation_key="db_migrate_to_0" internal_operation_key="db:0_migrate_to_0" on_node="a" on_node_uuid="1" router_node="r" shutdown-lock="12">
        <primitive id="db" long-id="db:0" class="ocf" provider="heartbeat" type="db"/>
        <attributes CRM_meta_interval="10000" CRM_meta_migrate_source="a" CRM_meta_migrate_target="b" CRM_meta_start_delay="500" CRM_meta_timeout="20000" CRM_meta_can_fail="Yes">
          <param name="1" value="x &amp; y"/>
        </attributes>
        <downed>
          <node id="9"/>
        </downed>
      </rsc_op>
    </action_set>
    <inputs>
      <trigger>
        <pseudo_event id="6" operation="maintenance_nodes" operation_key="maintenance_nodes"/>
      </trigger>
      <trigger>
        <crm_event mode="cib" id="7" operation="lrm_delete" operation_key="x"/>
      </trigger>
    </inputs>
  </synapse>
  <synapse id="1">
    <action_set>
      <pseudo_event id="6" operation="maintenance_nodes" operation_key="maintenance_nodes">
        <attributes/>
        <maintenance>
          <node id="remote1" node_in_maintenance="1"/>
        </maintenance>
      </pseudo_event>
    </action_set>
    <inputs/>
  </synapse>
</transition_graph>
"#;

fn graph() -> Graph {
    Graph::read(Document::parse(GRAPH.as_bytes()).expect("well-formed").root()).expect("a graph")
}

#[test]
fn every_graph_feature_is_parsed_and_written() {
    let graph = graph();
    assert_eq!(graph.to_document().expect("writable").to_text(Form::FORMATTED), GRAPH);
    assert_eq!(graph.settings.network_delay_ms(), 60_000);
    assert_eq!(graph.settings.fencing_timeout_ms(), 90_000);
    assert_eq!(graph.settings.migration_limit(), 1);
    let action = &graph.synapses[0].actions[0];
    assert_eq!((action.timeout_ms(), action.interval_ms()), (20_500, 10_000));
    assert_eq!(action.attribute("1"), Some("x & y"));
    assert!(action.can_fail());
    assert_eq!(graph.synapses[0].inputs[0], SynapseInput::Action(6));
    assert!(matches!(&graph.synapses[0].inputs[1], SynapseInput::Inline(header) if header.id == 7));
}

#[test]
fn invalid_graphs_are_rejected() {
    for text in [
        "<transition_graph/>",
        r#"<transition_graph transition_id="1"/>"#,
        r#"<transition_graph cluster-delay="1"/>"#,
        r#"<transition_graph transition_id="1" cluster-delay="1"><synapse/></transition_graph>"#,
        r#"<transition_graph transition_id="1" cluster-delay="1"><synapse id="-1"/></transition_graph>"#,
    ] {
        let document = Document::parse(text.as_bytes()).expect("well-formed");
        let error = Graph::read(document.root()).expect_err(text).to_string();
        assert!(error.starts_with("invalid transition graph"), "{error}");
    }
    let odd = r#"<transition_graph transition_id="1" cluster-delay="x" batch-limit="-9"><synapse id="0">
        <action_set><rsc_op/><rsc_op id="x"/><strange id="1"/></action_set></synapse></transition_graph>"#;
    let odd = Graph::read(Document::parse(odd.as_bytes()).expect("well-formed").root());
    let odd = odd.expect("passed over");
    assert!(odd.synapses[0].actions.is_empty());
    assert_eq!((odd.settings.network_delay_ms(), odd.settings.batch_limit()), (0, -1));
}

#[test]
fn nodes_have_limits() {
    let mut graph = graph();
    let action = &mut graph.synapses[0].actions[0];
    let mut jobs = JobCounts::default();
    assert!(!jobs.allows(action, |node| u32::from(node != "r"), 0), "the router has the work");
    action.header.router = None;
    assert!(jobs.allows(action, |_| 1, 1));
    assert!(!jobs.allows(action, |node| u32::from(node != "b"), 1), "both ends have it");
    jobs.on_initiated(action);
    assert!(!jobs.allows(action, |_| 9, 1));
    assert!(jobs.allows(action, |_| 9, 0));
    assert!(jobs.allows(action, |_| 9, 2));
    let mut start = action.clone();
    start.header.operation = "start".into();
    assert!(jobs.allows(&start, |_| 2, 1));
    assert!(!jobs.allows(&start, |_| 1, 1));
    jobs.on_confirmed(action);
    assert!(jobs.allows(action, |_| 1, 1));
}
