//! Reports the failures and restarts of resources that may look healthy at present.

use std::collections::{BTreeMap, BTreeSet};

use ha_xml::Document;
use pcmk_types::Task;
use pcmk_types::key::clone_strip;
use pcmk_types::score::INFINITY;
use sched_model::reasons::{Cause, Origin};
use sched_model::role::OnFail;
use sched_model::{NodeIdx, RscFlags, RscIdx};

use crate::diagnosis::{Diagnosis, Subject};

/// The kind of the cause for a resource that has failed on the node where it stays.
pub(crate) const RESTARTS: &str = "restarts";
const NOTES_MAX: usize = 2;

impl Diagnosis {
    /// The nodes on which a resource has failed. An active instance of an anonymous clone answers
    /// only for its own node.
    pub(crate) fn failed_nodes(&self, rsc: RscIdx) -> impl Iterator<Item = NodeIdx> {
        let plan = &self.plan;
        let is_local = !plan[rsc].is(RscFlags::UNIQUE) && !plan[rsc].running_on.is_empty();
        let nodes = if is_local { &plan[rsc].running_on } else { &plan.node_order };
        nodes.iter().copied().filter(move |node| plan.recorded_failures(*node, rsc).count > 0)
    }

    /// The failures on a resource's node: its own, or else those of an earlier member of its group.
    pub(crate) fn restarts(&self, rsc: RscIdx) -> Option<(Subject, Cause)> {
        let plan = &self.plan;
        let node = *plan[rsc].running_on.first().filter(|node| plan.has_failures(**node))?;
        let group = plan[rsc].parent.filter(|it| plan[*it].as_group().is_some_and(|it| it.ordered));
        let earlier = group.iter().flat_map(|it| &plan[*it].children).take_while(|it| **it != rsc);
        let failed = *[&rsc]
            .into_iter()
            .chain(earlier)
            .find(|it| plan.recorded_failures(node, **it).count > 0)?;
        let mut text = self.fail_count_text(failed, node);
        let mut monitors = plan[failed]
            .actions
            .iter()
            .map(|it| &plan.actions[*it])
            .filter(|it| it.is_recurring())
            .peekable();
        // The promoted role's monitor has no action while the instance is demoted.
        let may_demote = plan[failed].def.ops.iter().any(|it| it.attr("on-fail") == Some("demote"));
        if monitors.peek().is_some()
            && monitors.all(|it| it.on_fail == OnFail::Restart)
            && !may_demote
        {
            let whom = if failed == rsc { "it" } else { "it and the later members of its group" };
            text += &match plan[failed].migration_threshold {
                limit @ 1..INFINITY => format!(
                    "; each failure restarts {whom} until migration-threshold={limit} is reached"
                ),
                _ => format!("; without a migration-threshold, each failure restarts {whom} there"),
            };
        }
        let mut cause =
            Cause::new(RESTARTS, text).with_origins_of(plan.last_failure_cause(failed, node));
        cause.remedy.get_or_insert_with(|| {
            format!(
                "Find the cause in the node's pacemaker.log and fix it, then run {}.",
                plan.cleanup_command(failed)
            )
        });
        Some((Subject::Resource(failed), cause))
    }

    /// Sentences about the failures of a resource that its root causes do not fully state.
    pub(crate) fn failure_notes(&self, rsc: RscIdx, roots: &[(Subject, Cause)]) -> Vec<String> {
        let subject = Subject::Resource(rsc);
        let note = |node: NodeIdx| {
            let is_there = |origin: &Origin| matches!(origin, Origin::History(on, _) if *on == self.plan[node].name);
            let is_repeated = (2..INFINITY).contains(&self.plan.recorded_failures(node, rsc).count);
            let count = self.fail_count_text(rsc, node);
            let mut own = roots.iter().filter(|root| root.0 == subject).map(|root| &root.1);
            if own.any(|it| {
                it.text.starts_with(&count) || (!is_repeated && it.origins.iter().any(is_there))
            }) {
                return None;
            }
            let last = self
                .plan
                .last_failure_cause(rsc, node)
                .map(|it| format!(" Last failure: {}.", it.text));
            Some(format!("{}.{}", self.named(subject, &count), last.unwrap_or_default()))
        };
        let notes = self.failed_nodes(rsc).filter_map(note).take(NOTES_MAX);
        notes.chain(self.reconnect_note(rsc)).collect()
    }

    /// A failed connection with a `reconnect_interval` needs no cleanup.
    fn reconnect_note(&self, rsc: RscIdx) -> Option<String> {
        let interval_s = f64::from(self.plan[rsc].remote_reconnect_ms) / 1000.0;
        let is_waiting = interval_s > 0.0
            && self.plan[rsc].assigned.is_none()
            && self.failed_nodes(rsc).next().is_some();
        is_waiting.then(|| {
            format!(
                "The cluster clears the failure and connects again after the reconnect_interval \
                 of {interval_s} s, unless the node has yet to be fenced."
            )
        })
    }

    fn fail_count_text(&self, rsc: RscIdx, node: NodeIdx) -> String {
        let name = &self.plan[node].name;
        match self.plan.recorded_failures(node, rsc).count {
            1 => format!("it has failed once on {name}"),
            INFINITY.. => format!("its fail count on {name} is INFINITY"),
            count => format!("it has failed {count} times on {name}"),
        }
    }
}

/// Counts the starts that a series of CIBs has recorded. It finds the restarts that leave no fail
/// count, such as those after a `failure-timeout` or because of a dependency.
#[derive(Debug)]
pub struct StartCounter {
    since_s: i64,
    /// For the ID of each resource, whether it has several instances.
    resources: BTreeMap<String, bool>,
    /// The transition keys of the starts, by resource, by node for a clone, and by parameter
    /// digest, because a reload is recorded as a start with another digest.
    starts: BTreeMap<[String; 3], BTreeSet<String>>,
}

impl StartCounter {
    /// A counter for the starts of `subjects` since a time in seconds since the epoch.
    pub fn new(diagnosis: &Diagnosis, subjects: &[Subject], since_s: i64) -> Self {
        let resources = subjects.iter().map(|subject| {
            let id = diagnosis.name(*subject);
            // The instances of a deleted clone have no numbers.
            let is_deleted =
                matches!(subject, Subject::Resource(rsc) if diagnosis.plan().is_removed(*rsc));
            (clone_strip(id).to_owned(), clone_strip(id) != id || is_deleted)
        });
        Self { since_s, resources: resources.collect(), starts: BTreeMap::new() }
    }

    pub fn add(&mut self, cib: &Document) {
        for history in cib_status::histories(cib.root()) {
            let Some(is_cloned) = self.resources.get(clone_strip(history.id())) else { continue };
            let start = history
                .last()
                .filter(|it| it.task() == Task::Start && it.recorded_s() >= Some(self.since_s));
            if let Some(key) = start.and_then(cib_status::Entry::transition_key) {
                let node =
                    history.node().filter(|_| *is_cloned).map_or("", cib_status::NodeState::name);
                let digest = start.and_then(|it| it.0.attr("op-digest")).unwrap_or_default();
                self.starts
                    .entry([history.id(), node, digest].map(str::to_owned))
                    .or_default()
                    .insert(key.to_owned());
            }
        }
    }

    /// The resource with the most starts, and their number.
    pub fn highest(&self) -> Option<(String, usize)> {
        let ([id, ..], keys) = self.starts.iter().max_by_key(|(_, keys)| keys.len())?;
        Some((id.clone(), keys.len()))
    }
}
