//! Checks explanations [SCHED-14]: the contributions add up to the reported scores, and every
//! stopped resource and every fencing is traced to the configuration or the history.
//!
//! The inputs are small clusters, and upstream's cases if `SYSTOLE_SCHEDULER_CASES` names them.

#![allow(clippy::disallowed_methods, reason = "a test reads its cases")]

use ha_xml::{Document, NodeRef};
use sched_model::reasons::{Cause, Origin, UNKNOWN};
use sched_model::{Cluster, UnpackOptions};
use scheduler::{ChangeKind, Plan, ScoreLogEntry, ScoreLogOptions};
use std::collections::BTreeSet;

use crate::cluster::{LOST, TestCluster};

/// The configuration elements and history entries of a CIB that a cause may cite.
struct KnownOrigins {
    configured: BTreeSet<String>,
    entries: BTreeSet<(String, String)>,
}

impl KnownOrigins {
    fn of(document: &Document) -> Self {
        let root = document.root();
        let configured = root.child("configuration").into_iter().flat_map(NodeRef::descendants);
        let configured = configured.filter_map(|e| e.attr("id")).map(str::to_owned).collect();
        let mut entries = BTreeSet::new();
        let states = root.child("status").into_iter().flat_map(NodeRef::elements);
        for state in states {
            for op in state.descendants().filter(|op| op.is("lrm_rsc_op")) {
                for node in ["uname", "id"].iter().filter_map(|name| state.attr(name)) {
                    let id = op.attr("id").unwrap_or_default();
                    entries.insert((node.to_owned(), id.to_owned()));
                }
            }
        }
        Self { configured, entries }
    }

    fn has(&self, cause: &Cause) -> bool {
        cause.origins.iter().any(|origin| match origin {
            Origin::Configuration(id) => self.configured.contains(&**id),
            Origin::History(node, entry) => {
                self.entries.contains(&(node.to_string(), entry.to_string()))
            }
        })
    }
}

fn view(now: i64) -> UnpackOptions {
    crate::cluster::view(now, true)
}

/// Lists the defects in the explanation of a CIB's plan.
fn explanation_errors(document: &Document, now: i64, compare: bool) -> Vec<String> {
    let telling = ScoreLogOptions { scores: true, utilization: false };
    let cluster = Cluster::unpack_with_reasons(document, view(now)).expect("a known version");
    let mut plan = Plan::make(cluster, telling);
    let mut wrong = Vec::new();
    if compare {
        let plain = Cluster::unpack_with_options(document, view(now)).expect("a known version");
        let plain = Plan::make(plain, telling);
        if plain.graph() != plan.graph() || plain.score_log() != plan.score_log() {
            wrong.push("another plan with reasons than without".to_owned());
        }
    }
    wrong.extend(contribution_errors(&plan));
    let known = KnownOrigins::of(document);
    let explanation = plan.explanation().expect("reasons were kept");
    for report in &explanation.fencing {
        if report.causes.is_empty() || !report.causes.iter().all(|cause| known.has(cause)) {
            wrong.push(format!("fencing of {}: {:?}", report.node, report.causes));
        }
    }
    for change in plan.changes().iter().filter(|change| change.kind == ChangeKind::Start) {
        let report = explanation.resources.iter().find(|report| report.rsc == change.rsc);
        let report = report.expect("each resource is explained");
        let has_reason = report.actions.iter().any(|action| !action.blocked.is_empty());
        if change.blocked && !(report.cannot_start && has_reason) {
            wrong.push(format!("no reason why {} cannot start: {report:?}", report.id));
        }
    }
    for report in &explanation.resources {
        if report.stays_stopped && !plan.is_removed(report.rsc) {
            let ruled_out = report.nodes.iter().flat_map(|node| &node.ruled_out);
            let mut causes = report.refusals.iter().chain(ruled_out);
            if !causes.any(|cause| known.has(cause)) {
                wrong.push(format!("{} is not started: {report:?}", report.id));
            }
        }
        let blocked = report.actions.iter().flat_map(|action| &action.blocked);
        for cause in blocked.filter(|cause| !known.has(cause)) {
            wrong.push(format!("{} is blocked: {cause:?}", report.id));
        }
        for node in report.nodes.iter().filter(|node| node.score < 0 && !node.chosen) {
            if !node.ruled_out.iter().any(|cause| known.has(cause)) {
                wrong.push(format!("{} on {}: {:?}", report.id, node.node, node.ruled_out));
            }
        }
    }
    wrong
}

/// Lists the contributions that have no cause or do not add up to the reported score.
fn contribution_errors(plan: &Plan) -> Vec<String> {
    let ledger = plan.cluster().reasons.as_ref().expect("reasons were kept");
    let mut wrong = Vec::new();
    let mut stated = Vec::new();
    for statement in &ledger.snapshots {
        let id = &plan.cluster()[statement.rsc].id;
        for (node, score) in &statement.scores {
            let steps = statement.steps.iter().filter(|step| step.node == *node);
            let sum = steps.clone().fold(0, |sum, step| step.change.applied_to(sum));
            let name = &plan.cluster()[*node].name;
            let phase = statement.phase;
            if sum != *score {
                wrong.push(format!("{phase}: {id} on {name} is {score}, not {sum}"));
            }
            for step in steps.filter(|step| step.cause.kind == UNKNOWN) {
                wrong.push(format!("{phase}: {id} on {name}: {:?} for no reason", step.change));
            }
            stated.push(format!("{phase} {id} {name} {score}"));
        }
    }
    let logged = plan.score_log().iter().filter_map(|logged| match logged {
        ScoreLogEntry::Score { phase, rsc, node, score } => {
            Some(format!("{phase} {rsc} {node} {score}"))
        }
        _ => None,
    });
    let mut logged: Vec<String> = logged.collect();
    logged.sort();
    stated.sort();
    if logged != stated {
        wrong.push("the explained and logged scores differ".to_owned());
    }
    wrong
}

/// The beginning of 2027, which is later than every time in the inputs.
const LATER: i64 = 1_798_761_600;

#[test]
#[ignore = "needs upstream's scheduler cases"]
fn all_upstream_cases() {
    let files = testkit::scheduler_inputs();
    let mut all = Vec::new();
    for (at, file) in files.iter().enumerate() {
        let text = std::fs::read(file).expect("readable");
        let document = Document::parse(&text).expect("well-formed");
        let date = document.root().attr("execution-date").and_then(|date| date.parse().ok());
        let wrong = explanation_errors(&document, date.unwrap_or(LATER), at.is_multiple_of(5));
        let name = file.file_stem().unwrap_or_default().to_string_lossy();
        all.extend(wrong.into_iter().map(|what| format!("{name}: {what}")));
    }
    let shown: Vec<&String> = all.iter().take(60).collect();
    assert!(all.is_empty(), "{} are wrong, among them {shown:#?}", all.len());
}

#[test]
fn small_clusters() {
    let group = r#"<group id="g"><primitive id="a" class="ocf" provider="p" type="t"/>
        <primitive id="b" class="ocf" provider="p" type="t"/></group>"#;
    let clone = r#"<clone id="c"><primitive id="i" class="ocf" provider="p" type="t"/></clone>"#;
    let together = r#"<rsc_colocation id="co" rsc="g" with-rsc="db" score="INFINITY"/>"#;
    let apart = r#"<rsc_colocation id="ap" rsc="web" with-rsc="db" score="-INFINITY"/>"#;
    let ban = r#"<rsc_location id="l" rsc="db" node="two" score="-INFINITY"/>"#;
    let wish = r#"<rsc_location id="w" rsc="db" node="one" score="50"/>"#;
    let both = || TestCluster::of(2).primitive("db", &[], "").primitive("web", &[], "");
    for small in [
        both(),
        both().resource(group).constraint(together).constraint(wish),
        both().constraint(ban).constraint(apart),
        both().resource(clone).ran(0, "db", "start", 1),
        both().option("stop-all-resources", "true"),
        both().option("symmetric-cluster", "false"),
        TestCluster::of(2).fencing().primitive("db", &[("target-role", "Stopped")], ""),
        TestCluster::of(2)
            .fencing()
            .resource(r#"<primitive id="f" class="stonith" type="fence_x"/>"#)
            .primitive("db", &[("resource-stickiness", "10")], "")
            .ran(0, "db", "start", 0)
            .state(0, LOST),
    ] {
        let wrong = explanation_errors(&small.parsed(), 1_700_000_000, true);
        assert!(wrong.is_empty(), "{wrong:#?}");
    }
}

#[test]
fn a_score_is_explained_by_its_contributions() {
    let small = TestCluster::of(2)
        .primitive("db", &[("resource-stickiness", "10")], "")
        .ran(1, "db", "start", 0)
        .constraint(r#"<rsc_location id="wish" rsc="db" node="two" score="50"/>"#);
    let document = small.parsed();
    let cluster = Cluster::unpack_with_reasons(&document, view(1_700_000_000)).unwrap();
    let plan = Plan::make(cluster, ScoreLogOptions::default());
    let explanation = plan.explanation().unwrap();
    let two = &explanation.resources[0].nodes[1];
    let steps: Vec<(&str, i32)> =
        two.steps.iter().map(|step| (step.cause.kind, step.change.applied_to(0))).collect();
    assert_eq!((&*two.node, two.score, two.chosen), ("two", 60, true));
    assert_eq!(steps, [("location", 50), ("stickiness", 10)]);
    let origin = Origin::Configuration("wish".into());
    assert_eq!(two.steps[0].cause.origins, [origin]);
}

fn explanation_of(small: &TestCluster) -> scheduler::Explanation {
    let cluster = Cluster::unpack_with_reasons(&small.parsed(), view(1_700_000_000)).unwrap();
    Plan::make(cluster, ScoreLogOptions::default()).explanation().unwrap()
}

#[test]
fn fencing_cites_the_history_of_the_resource_that_it_names() {
    let small = TestCluster::of(2)
        .fencing()
        .resource(r#"<primitive id="f" class="stonith" type="fence_x"/>"#)
        .primitive("db", &[], "")
        .primitive("web", &[], "")
        .ran(1, "db", "start", 0)
        .ran(1, "web", "start", 0)
        .state(1, LOST);
    let explanation = explanation_of(&small);
    for id in ["db", "web"] {
        let causes = &explanation.fencing[0].causes;
        let cause = causes.iter().find(|cause| cause.text.starts_with(id)).expect(id);
        let entry = Origin::History("two".into(), format!("{id}_last_0").into());
        assert_eq!(cause.origins, [entry, Origin::Configuration("1".into())]);
    }
}

#[test]
fn a_later_members_explanation_attributes_the_group_score_to_the_first() {
    let group = r#"<group id="g"><primitive id="a" class="ocf" provider="p" type="t"/>
        <primitive id="b" class="ocf" provider="p" type="t"/></group>"#;
    let ban = r#"<rsc_location id="l" rsc="g" node="one" score="-INFINITY"/>"#;
    let explanation = explanation_of(&TestCluster::of(1).resource(group).constraint(ban));
    let texts = |id: &str| -> Vec<String> {
        let report = explanation.resources.iter().find(|report| &*report.id == id).expect(id);
        let steps = report.nodes[0].steps.iter().filter(|step| step.cause.kind == "location");
        steps.map(|step| step.cause.text.clone()).collect()
    };
    assert_eq!(texts("a"), ["location constraint l"]);
    assert_eq!(
        texts("b"),
        ["location constraint l, whose score goes to the first member of the group"]
    );
}

#[test]
fn the_next_step_after_a_missing_secret_names_cibsecret() {
    let failure = crate::cluster::entry("db", "start", 2)
        .replace("call-id", "exit-reason='Unable to load CIB secrets' call-id");
    let small = TestCluster::of(1).primitive("db", &[], "").history(0, failure);
    let lines = crate::summaries::text(&small, "db").concat();
    assert!(lines.contains("Run `cibsecret sync`"), "{lines}");
}
