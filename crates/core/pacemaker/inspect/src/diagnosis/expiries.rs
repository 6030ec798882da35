//! What an idle cluster will do when a rule's date, a `failure-timeout` or a lock's limit is reached.

use std::collections::BTreeMap;

use ha_xml::Document;
use pcmk_types::Task;
use pcmk_types::interval::readable_interval;
use sched_model::{ActionIdx, UnpackOptions};

use crate::diagnosis::{Diagnosis, Subject};

/// Each expiry costs a run of the scheduler, so their number and the cluster's size are limited.
const EXPIRIES_MAX: usize = 4;
const NODES_TIMES_RESOURCES_MAX: usize = 20_000;

impl Diagnosis {
    /// Adds a note to each resource that the first expiry with any effect will change. `cib` and
    /// `options` are those of this diagnosis.
    #[must_use]
    pub fn with_expiries(self, cib: &Document, options: UnpackOptions) -> Self {
        let size = self.plan.nodes.len() * self.plan.resources.len();
        // The present transition would outdate the status before the expiry.
        if size > NODES_TIMES_RESOURCES_MAX || self.changes().next().is_some() {
            return self;
        }
        let mut due_s = self.next_expiry_s();
        for _ in 0..EXPIRIES_MAX {
            let later = due_s.and_then(|now| Self::new(cib, UnpackOptions { now, ..options }).ok());
            let Some(later) = later else { break };
            if later.changes().next().is_some() {
                return Self { expiry_notes: later.notes_as_expiry(options.now), ..self };
            }
            due_s = later.next_expiry_s();
        }
        self
    }

    fn next_expiry_s(&self) -> Option<i64> {
        self.plan.graph().settings.recheck_by.filter(|it| *it > self.plan.now)
    }

    /// The changes of each resource, as a prediction that is made at `now_s`.
    fn notes_as_expiry(&self, now_s: i64) -> BTreeMap<String, String> {
        let mut by_resource: BTreeMap<&str, Vec<ActionIdx>> = BTreeMap::new();
        for (subject, index) in self.changes().filter(|it| matches!(it.0, Subject::Resource(_))) {
            by_resource.entry(self.name(subject)).or_default().push(index);
        }
        let wait = readable_interval(self.plan.now.abs_diff(now_s).saturating_mul(1000));
        let note = |(id, mut changes): (&str, Vec<ActionIdx>)| {
            changes.sort_by_key(|it| position(&self.plan.actions[*it].task));
            let steps = changes.iter().map(|it| &self.plan.actions[*it]).filter_map(|action| {
                Some(format!("{} on {}", action.task, self.plan[action.node?].name))
            });
            let steps = Vec::from_iter(steps).join(", ");
            let text =
                format!("In {wait}, a rule's date or a timeout is reached, which causes: {steps}.");
            (id.to_owned(), text)
        };
        by_resource.into_iter().map(note).collect()
    }
}

/// The place of a task among the actions of one resource.
fn position(task: &Task) -> usize {
    let order = [Task::Demote, Task::MigrateTo, Task::MigrateFrom, Task::Stop, Task::Start];
    order.iter().position(|it| it == task).unwrap_or(order.len())
}
