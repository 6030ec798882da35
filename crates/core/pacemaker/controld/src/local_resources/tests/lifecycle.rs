//! The history that a join sends to the DC, and the exit of the executor or the controller.

use super::bench::{AGENT, Bench, action};
use crate::local_resources::{Invocation, Requester, ShutdownStatus};

fn ids(history: &str) -> Vec<&str> {
    let parts = history.split("<lrm_rsc_op id=\"").skip(1);
    parts.filter_map(|part| part.split('"').next()).collect()
}

#[test]
pub(super) fn joins_hear_of_what_is_under_way() {
    let mut bench = Bench::new();
    bench.execute("start", "port='80'");
    bench.complete_metadata(AGENT);
    let history = bench.resources.history(bench.now).to_string();
    assert!(
        history.starts_with("<lrm id=\"1\"><lrm_resources><lrm_resource id=\"web\" type=\"Web\"")
    );
    assert!(history.contains("transition-magic=\"-1:193;4:2:0:dc\""), "{history}");
    bench.exit_agent(0);
    let history = bench.resources.history(bench.now).to_string();
    assert!(!history.contains("-1:193"), "{history}");
    bench.execute("monitor", "CRM_meta_interval='10000'");
    bench.exit_agent(0);
    bench.execute("stop", "");
    bench.execute_on("other", "monitor", "probe");
    let history = bench.resources.history(bench.now).to_string();
    assert_eq!(ids(&history), ["other_last_0", "web_last_0"], "{history}");
    assert!(history.contains("origin=\"claim\""), "it runs until it has stopped: {history}");
}

#[test]
fn a_join_reports_a_demoting_instance_as_promoted() {
    let mut bench = Bench::new().running();
    bench.execute("promote", "");
    bench.exit_agent(0);
    bench.execute("demote", "");
    assert!(super::claims::shown_claim(&mut bench).is_some_and(|claim| claim.is_promoted));
    bench.exit_agent(0);
    assert!(bench.resources.history(bench.now).to_string().contains("operation=\"demote\""));
}

#[test]
pub(super) fn joins_hear_of_what_the_executor_has_not_confirmed() {
    let mut bench = Bench::new().running();
    let text = action("web", "promote", 0, "");
    let doc = ha_xml::Document::parse(text.as_bytes()).expect("XML");
    let requester = Requester { system: "tengine".to_owned(), ..Requester::default() };
    let request =
        Invocation { task: "lrm_invoke", requester: &requester, action: Some(doc.root()) };
    bench.resources.invoke(bench.now, &request);
    assert!(bench.resources.history(bench.now).to_string().contains("operation=\"promote\""));
}

#[test]
fn a_join_reports_the_start_of_a_resource_that_is_being_deleted() {
    let mut bench = Bench::new();
    bench.execute("start", "");
    bench.complete_metadata(AGENT);
    bench.send("lrm_delete", "crm_resource", None, &action("web", "delete", 0, ""));
    assert!(bench.resources.history(bench.now).to_string().contains("operation=\"start\""));
}

/// A failed start stays in the history after its failure is cleared, because it may have left
/// something running.
#[test]
fn a_join_reports_the_last_failure() {
    let mut bench = Bench::new().running();
    bench.execute("stop", "");
    bench.exit_agent(0);
    bench.execute("start", "");
    bench.complete_metadata(AGENT);
    bench.exit_agent(1);
    let history = bench.resources.history(bench.now).to_string();
    assert_eq!(ids(&history), ["web_last_failure_0", "web_last_0"], "{history}");
    assert!(!history.contains("operation=\"stop\""), "{history}");
    let doc = ha_xml::Document::parse(action("web", "clear_failcount", 0, "").as_bytes());
    bench.resources.clear_failures(bench.now, doc.expect("XML").root());
    let history = bench.resources.history(bench.now).to_string();
    assert_eq!(ids(&history), ["web_last_0"], "{history}");
    assert!(history.contains("operation=\"start\""), "{history}");
}

#[test]
fn pending_actions_fail_when_the_executor_is_lost() {
    let mut bench = Bench::new().running();
    bench.execute("monitor", "CRM_meta_interval='10000'");
    bench.exit_agent(0);
    bench.execute("stop", "");
    bench.outputs();
    bench.resources.on_disconnected(bench.now, "killed");
    let outputs = bench.outputs().join("\n");
    let why = "8:1 exit-reason=Action was pending when executor connection was dropped";
    assert!(outputs.contains(why) && outputs.contains("web_last_0 stop"), "{outputs}");
    bench.execute("start", "");
    assert!(bench.outputs().join("\n").contains("8:1 exit-reason=Not connected"));
}

/// [LRM-18]
#[test]
fn a_monitor_fails_with_its_executor_only_if_that_keeps_no_claims() {
    for keeps_claims in [true, false] {
        let mut bench = Bench::new().running();
        bench.resources.executor_keeps_claims = keeps_claims;
        bench.execute("monitor", "CRM_meta_interval='10000'");
        bench.exit_agent(0);
        bench.outputs();
        bench.resources.on_disconnected(bench.now, "killed");
        assert_eq!(bench.outputs().join("\n").contains("web_last_failure_0"), !keeps_claims);
    }
}

#[test]
fn a_node_that_leaves_waits_for_actions_and_not_for_monitors() {
    let mut bench = Bench::new().running();
    bench.execute("monitor", "CRM_meta_interval='10000'");
    bench.exit_agent(0);
    bench.outputs();
    let status = |pending: &[&str]| ShutdownStatus {
        has_claims: true,
        has_services: true,
        pending: pending.iter().map(|key| (*key).to_owned()).collect(),
        active: vec!["web".to_owned()],
    };
    assert_eq!(bench.resources.wind_down(bench.now), status(&[]));
    bench.execute("stop", "");
    assert_eq!(bench.resources.wind_down(bench.now), status(&["web_stop_0"]));
    bench.exit_agent(0);
    bench.settle();
    assert_eq!(bench.resources.wind_down(bench.now), ShutdownStatus::default());
    assert!(bench.resources.has_unwritten());
    for id in std::mem::take(&mut bench.written) {
        bench.resources.on_cib_reply(bench.now, id, 0);
    }
    assert!(!bench.resources.has_unwritten());
}

#[test]
fn an_action_started_before_a_controller_restart_is_recorded() {
    let mut bench = Bench::new();
    bench.execute("start", "");
    bench.complete_metadata(AGENT);
    // The controller was killed and has respawned.
    let node = crate::local_resources::Node { name: "n1".into(), id: "1".into(), is_remote: false };
    bench.resources = crate::local_resources::LocalResources::new(node);
    bench.set_state(|_| {});
    bench.resources.on_connected(bench.now);
    bench.outputs();
    bench.exit_agent(0);
    bench.complete_metadata(AGENT);
    let outputs = bench.outputs();
    assert!(
        outputs.last().is_some_and(|line| line.starts_with("cib web_last_0 start 0:0 ")),
        "{outputs:?}"
    );
}
