//! Derives events, transitions and durations by comparing successive CIBs.
//!
//! The logs and saved scheduler inputs are more exact, but no ACL applies to them.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::diagnosis::{Answer, Diagnosis, GraphAction};
use cib_status::Entry;
use ha_xml::NodeRef;
use pcmk_proto::fencer::{HistoryEntry, HistoryState};
use pcmk_types::Task;
use pcmk_types::key::clone_strip;
use pcmk_types::ocf::agent_status_text;
use serde::Serialize;

use crate::dashboard::Overview;
use crate::dashboard::exposition::Histogram;

const EVENTS_MAX: usize = 2000;
const TRANSITIONS_MAX: usize = 20;
const ACTIONS_MAX: usize = 200;
/// Other operations share one label, so that the number of series is bounded.
const OPERATIONS: [&str; 8] =
    ["start", "stop", "promote", "demote", "migrate_to", "migrate_from", "monitor", "probe"];

/// A bar or a point of the timeline.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct TimelineEvent {
    /// When it began, in milliseconds since the epoch.
    pub start_ms: i64,
    /// Zero for a change of state.
    pub duration_ms: u32,
    /// The name of the resource or node that the event concerns.
    pub subject: String,
    /// What happened.
    pub text: String,
    /// Whether it is a failure.
    pub failed: bool,
}

/// A transition, as the scheduler computes it from the observed CIB.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct TransitionRecord {
    /// When it was observed, in milliseconds since the epoch.
    pub time_ms: i64,
    /// The number of its actions that change a state, which may exceed the length of `actions`.
    pub action_count: usize,
    /// Its graph.
    pub actions: Vec<GraphAction>,
    /// The reasons for those actions.
    #[serde(skip)]
    pub answers: Vec<Answer>,
}

/// What has happened since the first sample.
#[derive(Debug, Default)]
pub struct History {
    /// The number of change notifications from the CIB manager.
    pub cib_updates: u64,
    /// The recent transitions, oldest first.
    pub transitions: VecDeque<TransitionRecord>,
    pub(crate) events: VecDeque<TimelineEvent>,
    pub(crate) operation_durations: BTreeMap<&'static str, Histogram>,
    pub(crate) transition_durations: Histogram,
    /// The call ID and time of each operation result in the previous CIB, by node. `None` before
    /// the first sample.
    results: Option<BTreeMap<String, BTreeSet<(i64, i64)>>>,
    /// While the cluster has actions to execute: when it became busy, and the names of the actions
    /// in the latest recorded transition.
    busy: Option<(i64, BTreeSet<String>)>,
    /// Whether ACLs may be hiding a part of the CIB, and the text of the ACLs. If they are not
    /// visible, the CIB's epoch replaces the text.
    access: (bool, String),
}

impl History {
    /// Compares a new CIB with the previous one.
    pub fn observe(
        &mut self,
        time_ms: i64,
        previous: Option<&Overview>,
        overview: &Overview,
        diagnosis: &Diagnosis,
    ) {
        let cib = diagnosis.plan().document.root();
        self.drop_hidden(cib, overview);
        for node in &overview.nodes {
            let Some(old) =
                previous.and_then(|all| all.nodes.iter().find(|old| old.name == node.name))
            else {
                continue;
            };
            let changes = [(old.state != node.state, node.state), (node.dc && !old.dc, "the DC")];
            for (_, state) in changes.into_iter().filter(|(is_new, _)| *is_new) {
                let (subject, text) = (node.name.clone(), format!("{} is {state}", node.name));
                self.add(TimelineEvent {
                    start_ms: time_ms,
                    duration_ms: 0,
                    subject,
                    text,
                    failed: state == "unclean",
                });
            }
        }
        // After a gap in the samples, the time at which a result is first seen is not when it
        // happened.
        if previous.is_none() {
            (self.results, self.busy) = (None, None);
        }
        self.observe_results(time_ms, cib);
        self.observe_plan(time_ms, diagnosis);
    }

    /// The timeline event for a fencing operation, or `None` if it is pending. The fencer records
    /// only the end, so the event starts at the transition that planned the fencing, if there is
    /// one.
    pub(crate) fn fencing_event(&self, entry: &HistoryEntry) -> Option<TimelineEvent> {
        let failed = match entry.state {
            HistoryState::Pending(_) => return None,
            state => state == HistoryState::Failed,
        };
        let end_ms =
            entry.completed.0.saturating_mul(1000).saturating_add(entry.completed.1 / 1_000_000);
        let name = format!("fencing of {}", entry.target);
        let transition = self.transitions.iter().rfind(|transition| transition.time_ms <= end_ms);
        let transition = transition.filter(|it| {
            entry.client.starts_with("pacemaker-controld")
                && it.actions.iter().any(|action| action.name == name)
        });
        let start_ms = transition.map_or(end_ms, |transition| transition.time_ms);
        let text = format!("{name} ({}): {}", entry.action, if failed { "failed" } else { "ok" });
        let duration_ms = u32::try_from(end_ms - start_ms).unwrap_or(0);
        Some(TimelineEvent { start_ms, duration_ms, subject: entry.target.clone(), text, failed })
    }

    /// Clears the events and transitions if the ACLs have changed, because the user may no longer
    /// be allowed to see them. If the ACLs themselves are hidden, any new configuration counts as a
    /// change.
    fn drop_hidden(&mut self, cib: NodeRef<'_>, overview: &Overview) {
        let acls = cib.child("configuration").and_then(|it| it.child("acls"));
        let version = acls.map_or_else(
            || overview.epoch.to_string(),
            |acls| acls.to_text(ha_xml::Form::FORMATTED),
        );
        let access = (overview.restricted, version);
        if overview.restricted && access != self.access {
            self.events.clear();
            self.transitions.clear();
        }
        self.access = access;
    }

    fn observe_results(&mut self, time_ms: i64, cib: NodeRef<'_>) {
        let (previous, mut all) = (self.results.take(), BTreeMap::new());
        for state in cib.child("status").into_iter().flat_map(NodeRef::elements) {
            let Some(node) = state.attr("uname") else { continue };
            let (old, mut results) =
                (previous.as_ref().and_then(|previous| previous.get(node)), BTreeSet::new());
            for entry in Entry::all_in(state) {
                let Some(call_id) = entry.call_id() else { continue };
                let key = (call_id.into(), entry.changed_s().unwrap_or(0));
                let is_new = results.insert(key) && old.is_none_or(|old| !old.contains(&key));
                if is_new && previous.is_some() {
                    self.add_result(time_ms, node, entry);
                }
            }
            // A join erases a node's history, and then writes the same results again.
            all.insert(
                node.to_owned(),
                old.filter(|_| results.is_empty()).cloned().unwrap_or(results),
            );
        }
        self.results = Some(all);
    }

    fn add_result(&mut self, time_ms: i64, node: &str, entry: Entry<'_>) {
        let task = entry.task();
        let name = if entry.is_probe() { "probe" } else { task.as_str() };
        let duration_ms = entry.exec_ms().unwrap_or(0);
        let label = OPERATIONS.into_iter().find(|operation| *operation == name).unwrap_or("other");
        self.operation_durations.entry(label).or_default().observe(duration_ms.into());
        let rc = entry.rc().unwrap_or(0);
        let failed = rc != entry.expected_rc().unwrap_or(0) && name != "probe";
        if failed || (task != Task::Monitor && name != "probe") {
            let subject =
                clone_strip(entry.history().map_or("", cib_status::History::id)).to_owned();
            let text = format!("{name} of {subject} on {node}: {}", agent_status_text(rc));
            self.add(TimelineEvent {
                start_ms: time_ms - i64::from(duration_ms),
                duration_ms,
                subject,
                text,
                failed,
            });
        }
    }

    fn observe_plan(&mut self, time_ms: i64, diagnosis: &Diagnosis) {
        let names = diagnosis.change_names();
        if names.is_empty() {
            if let Some((since_ms, _)) = self.busy.take() {
                self.transition_durations.observe(u64::try_from(time_ms - since_ms).unwrap_or(0));
            }
            return;
        }
        // While a transition runs, each new plan is a subset of it and is not recorded again.
        let (_, recorded_names) = self.busy.get_or_insert((time_ms, BTreeSet::new()));
        if names.is_subset(recorded_names) {
            return;
        }
        let changed = diagnosis.busy_subjects().filter(|subject| diagnosis.is_changed(*subject));
        let answers = changed.take(ACTIONS_MAX).map(|subject| diagnosis.explain(subject)).collect();
        let actions = diagnosis.graph(ACTIONS_MAX);
        self.transitions.push_back(TransitionRecord {
            time_ms,
            action_count: names.len(),
            actions,
            answers,
        });
        self.transitions.drain(..self.transitions.len().saturating_sub(TRANSITIONS_MAX));
        *recorded_names = names;
    }

    fn add(&mut self, event: TimelineEvent) {
        self.events.push_back(event);
        self.events.drain(..self.events.len().saturating_sub(EVENTS_MAX));
    }
}
