//! What DCs learn at joins, and what happens when one side goes.

use super::bench::{AGENT, Bench, action};
use crate::local_resources::{Asker, Invocation, Rest};

fn ids(history: &str) -> Vec<&str> {
    let parts = history.split("<lrm_rsc_op id=\"").skip(1);
    parts.filter_map(|part| part.split('"').next()).collect()
}

#[test]
pub(super) fn joins_hear_of_what_is_under_way() {
    let mut bench = Bench::new();
    bench.order("start", "port='80'");
    bench.describes(AGENT);
    let history = bench.ours.history(bench.now).to_string();
    assert!(
        history.starts_with("<lrm id=\"1\"><lrm_resources><lrm_resource id=\"web\" type=\"Web\"")
    );
    assert!(history.contains("transition-magic=\"-1:193;4:2:0:dc\""), "{history}");
    bench.ends(0);
    let history = bench.ours.history(bench.now).to_string();
    assert!(!history.contains("-1:193"), "{history}");
    bench.order("monitor", "CRM_meta_interval='10000'");
    bench.ends(0);
    bench.order("stop", "");
    bench.order_of("other", "monitor", "probe");
    let history = bench.ours.history(bench.now).to_string();
    assert_eq!(ids(&history), ["other_last_0", "web_last_0"], "{history}");
    assert!(history.contains("origin=\"claim\""), "it runs until it has stopped: {history}");
}

#[test]
fn joins_hear_that_what_is_being_demoted_is_promoted() {
    let mut bench = Bench::new().running();
    bench.order("promote", "");
    bench.ends(0);
    bench.order("demote", "");
    assert!(super::claims::shown_claim(&mut bench).is_some_and(|claim| claim.is_promoted));
    bench.ends(0);
    assert!(bench.ours.history(bench.now).to_string().contains("operation=\"demote\""));
}

#[test]
pub(super) fn joins_hear_of_what_the_executor_has_not_confirmed() {
    let mut bench = Bench::new().running();
    let text = action("web", "promote", 0, "");
    let doc = ha_xml::Document::parse(text.as_bytes()).expect("XML");
    let asker = Asker { system: "tengine".to_owned(), ..Asker::default() };
    let request = Invocation { task: "lrm_invoke", asker: &asker, action: Some(doc.root()) };
    bench.ours.invoke(bench.now, &request);
    assert!(bench.ours.history(bench.now).to_string().contains("operation=\"promote\""));
}

#[test]
fn joins_hear_of_a_start_whose_resource_is_being_forgotten() {
    let mut bench = Bench::new();
    bench.order("start", "");
    bench.describes(AGENT);
    bench.say("lrm_delete", "crm_resource", None, &action("web", "delete", 0, ""));
    assert!(bench.ours.history(bench.now).to_string().contains("operation=\"start\""));
}

/// What a failed start has left behind is there also when its failure is forgotten.
#[test]
fn joins_hear_of_what_failed_last() {
    let mut bench = Bench::new().running();
    bench.order("stop", "");
    bench.ends(0);
    bench.order("start", "");
    bench.describes(AGENT);
    bench.ends(1);
    let history = bench.ours.history(bench.now).to_string();
    assert_eq!(ids(&history), ["web_last_failure_0", "web_last_0"], "{history}");
    assert!(!history.contains("operation=\"stop\""), "{history}");
    let doc = ha_xml::Document::parse(action("web", "clear_failcount", 0, "").as_bytes());
    bench.ours.clear_failures(bench.now, doc.expect("XML").root());
    let history = bench.ours.history(bench.now).to_string();
    assert_eq!(ids(&history), ["web_last_0"], "{history}");
    assert!(history.contains("operation=\"start\""), "{history}");
}

#[test]
fn what_was_under_way_has_failed_when_the_executor_is_gone() {
    let mut bench = Bench::new().running();
    bench.order("monitor", "CRM_meta_interval='10000'");
    bench.ends(0);
    bench.order("stop", "");
    bench.heard();
    bench.ours.disconnected(bench.now, "killed");
    let heard = bench.heard().join("\n");
    let why = "8:1 exit-reason=Action was pending when executor connection was dropped";
    assert!(heard.contains(why) && heard.contains("web_last_0 stop"), "{heard}");
    bench.order("start", "");
    assert!(bench.heard().join("\n").contains("8:1 exit-reason=Not connected"));
}

/// [LRM-18]
#[test]
fn a_monitor_fails_with_its_executor_only_if_that_keeps_no_claims() {
    for keeps_claims in [true, false] {
        let mut bench = Bench::new().running();
        bench.ours.executor_keeps_claims = keeps_claims;
        bench.order("monitor", "CRM_meta_interval='10000'");
        bench.ends(0);
        bench.heard();
        bench.ours.disconnected(bench.now, "killed");
        assert_eq!(bench.heard().join("\n").contains("web_last_failure_0"), !keeps_claims);
    }
}

#[test]
fn a_node_that_leaves_waits_for_actions_and_not_for_monitors() {
    let mut bench = Bench::new().running();
    bench.order("monitor", "CRM_meta_interval='10000'");
    bench.ends(0);
    bench.heard();
    let rest = |pending: &[&str]| Rest {
        has_claims: true,
        pending: pending.iter().map(|key| (*key).to_owned()).collect(),
        active: vec!["web".to_owned()],
    };
    assert_eq!(bench.ours.wind_down(bench.now), rest(&[]));
    bench.order("stop", "");
    assert_eq!(bench.ours.wind_down(bench.now), rest(&["web_stop_0"]));
    bench.ends(0);
    bench.settle();
    assert_eq!(bench.ours.wind_down(bench.now), Rest::default());
    assert!(bench.ours.has_unwritten());
    for id in std::mem::take(&mut bench.written) {
        bench.ours.cib_answered(bench.now, id, 0);
    }
    assert!(!bench.ours.has_unwritten());
}

#[test]
fn what_an_earlier_controller_began_is_recorded() {
    let mut bench = Bench::new();
    bench.order("start", "");
    bench.describes(AGENT);
    // The daemon was killed, and is there again.
    let node = crate::local_resources::Node { name: "n1".into(), id: "1".into(), is_remote: false };
    bench.ours = crate::local_resources::LocalResources::new(node);
    bench.stand(|_| {});
    bench.ours.connected(bench.now);
    bench.heard();
    bench.ends(0);
    bench.describes(AGENT);
    let heard = bench.heard();
    assert!(
        heard.last().is_some_and(|line| line.starts_with("cib web_last_0 start 0:0 ")),
        "{heard:?}"
    );
}
