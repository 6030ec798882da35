//! Targets for the readers of XML documents.

use std::collections::BTreeMap;

use agents::fence::AgentCapabilities;
use agents::{Metadata, Standard};
use ha_xml::Document;
use pcmk_types::FeatureSet;
use pcmk_types::time::Time;
use rules::{Findings, PatternMatch, RuleInput};
use sched_model::{Cluster, UnpackOptions};
use scheduler::{Plan, ScoreLogOptions};
use system_libs::regex::PosixMatcher;
use transition::{Action, ActionIndex, Graph, GraphExecution, InitiateOutcome};

use super::CLOCK;

/// Upgrades a CIB, corrects it as the DC does, and schedules it. The controller must be able to read
/// the graph. An invalid CIB is scheduled too, because validation can be disabled.
pub(super) fn scheduler_input(bytes: &[u8]) -> Option<Graph> {
    let mut cib = Document::parse(bytes).ok()?;
    let mut upgraded = cib.snapshot();
    if schema::upgrade(&mut upgraded, schema::Version::V3_10).is_ok() {
        cib = upgraded;
        _ = schema::without_legacy_syntax(&cib, &mut Vec::new());
    }
    let options =
        UnpackOptions { now: CLOCK.epoch_s, patterns: Some(&PosixMatcher), ..Default::default() };
    let cluster = Cluster::unpack_with_options(&planner::predicted(&cib, options), options).ok()?;
    let written = Plan::make(cluster, ScoreLogOptions::default()).graph().to_document().ok()?;
    Some(Graph::read(written.root()).expect("the scheduler wrote a valid graph"))
}

/// Reads and executes a graph. No action may be initiated twice. Returns how many were initiated.
pub(super) fn transition_graph(bytes: &[u8]) -> Option<usize> {
    let graph = Graph::read(Document::parse(bytes).ok()?.root()).ok()?;
    let mut execution = GraphExecution::new(graph);
    let mut initiated = InitiatedActions(Vec::new());
    let mut confirmed = 0;
    loop {
        _ = execution.run_pass(&mut initiated);
        let Some(at) = initiated.0.get(confirmed) else { return Some(confirmed) };
        // Every fourth action fails.
        execution.confirm(*at, confirmed % 4 == 3);
        confirmed += 1;
    }
}

struct InitiatedActions(Vec<ActionIndex>);

impl transition::Executor for InitiatedActions {
    fn allows(&mut self, _: &GraphExecution, _: &Action) -> bool {
        true
    }

    fn initiate(&mut self, _: &Graph, at: ActionIndex, _: &Action) -> InitiateOutcome {
        assert!(!self.0.contains(&at), "{at:?} was initiated twice");
        self.0.push(at);
        InitiateOutcome::Sent
    }
}

/// Reads the root's children as rules and as alerts, with an old feature set and the newest one.
/// Returns whether a rule passed or an alert was found.
pub(super) fn rules_and_alerts(bytes: &[u8]) -> bool {
    let Ok(document) = Document::parse(bytes) else { return false };
    let values = BTreeMap::from([("#uname", "n1"), ("load", "1.5"), ("web", "7")]);
    let groups = [Some(0..4), Some(0..3), None];
    let mut has_result = false;
    for feature_set in [FeatureSet::parse("3.16.1"), FeatureSet::HIGHEST] {
        let input = RuleInput {
            now: Time::at(CLOCK),
            here: CLOCK,
            node: Some(&values),
            parameters: Some(&values),
            meta: Some(&values),
            standard: Some("ocf"),
            provider: Some("heartbeat"),
            agent: Some("Dummy"),
            operation: Some("monitor"),
            interval_ms: 10_000,
            matched: Some(PatternMatch { text: "web1", groups: &groups }),
            feature_set,
        };
        let mut findings = Findings::default();
        for rule in document.root().elements().filter(|it| it.is("rule")).take(4) {
            has_result |= rules::evaluate(rule, &input, &mut findings);
        }
        _ = rules::check_date_rule(&document, "r", &input, &mut findings);
        has_result |= !agents::alerts::unpack(document.root(), &input, &mut findings).is_empty();
    }
    has_result
}

/// Reads the metadata of an OCF or fence agent, or else the header of an LSB script. Every script
/// must yield usable metadata.
pub(super) fn agent_metadata(bytes: &[u8]) -> Metadata {
    _ = AgentCapabilities::parse(bytes);
    let text = String::from_utf8_lossy(bytes);
    Metadata::parse(Standard::Ocf, &text)
        .or_else(|_| Metadata::parse(Standard::Other, &agents::lsb::metadata("script", &text)))
        .expect("the generated metadata is valid")
        .metadata
}
