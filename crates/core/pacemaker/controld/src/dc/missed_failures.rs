//! [CTRL-91] Counts the failures that were recorded during an election or a join.

use std::collections::BTreeMap;

use cib_status::{Entry, History};
use ha_xml::NodeRef;
use pcmk_types::key::parse_op_key;
use pcmk_types::{ExecStatus, Task, ocf};
use sansio::edge::Level;

use crate::links::attrd::{AttrdLink, Attribute};
use crate::options::Options;
use crate::runtime::Runtime;

const LAST_FAILURE: &str = "last-failure-";

#[derive(Debug, Default)]
pub(crate) struct MissedFailures {
    /// A join has completed since the last scheduler input.
    is_due: bool,
    /// The failures whose `last-failure` is being queried.
    candidates: BTreeMap<Attribute, Failure>,
    /// The `last-failure` values that this controller has sent. The attribute manager returns one
    /// only after it has passed through the cluster.
    sent: BTreeMap<Attribute, i64>,
}

#[derive(Debug)]
struct Failure {
    is_remote: bool,
    task: Task,
    time_s: i64,
}

impl MissedFailures {
    pub(crate) fn on_join_complete(&mut self) {
        self.is_due = true;
    }

    /// Records an update of `last-failure`.
    pub(crate) fn on_counted(&mut self, attribute: Attribute, time_s: i64) {
        self.sent.insert(attribute, time_s);
    }

    /// Queries `last-failure` for each failure in the first input after a join. The CIB's copy of
    /// that attribute can be outdated, because its writer may have changed too.
    pub(crate) fn on_input(&mut self, rt: &mut Runtime, attrd: &mut AttrdLink, cib: NodeRef<'_>) {
        if !std::mem::take(&mut self.is_due) {
            return;
        }
        self.candidates.clear();
        for node in cib_status::nodes(cib).filter(|node| node.is_member()) {
            for (name, task, time_s) in node.histories().flat_map(current_failures) {
                let attribute = Attribute { node: node.name().to_owned(), name };
                let failure = Failure { is_remote: node.is_remote(), task, time_s };
                let known = self.candidates.entry(attribute).or_insert(failure);
                known.time_s = known.time_s.max(time_s);
            }
        }
        self.sent.retain(|attribute, _| self.candidates.contains_key(attribute));
        self.candidates.keys().for_each(|attribute| attrd.query(rt, attribute.clone()));
    }

    /// Counts a failure unless the queried `last-failure` covers it.
    pub(crate) fn on_value(
        &mut self,
        rt: &mut Runtime,
        attrd: &mut AttrdLink,
        options: &Options,
        attribute: &Attribute,
        value: Option<&str>,
    ) {
        let Some(Failure { is_remote, task, time_s }) = self.candidates.remove(attribute) else {
            return;
        };
        let stored = value.and_then(|text| text.parse().ok());
        if stored.max(self.sent.get(attribute).copied()) >= Some(time_s) {
            return;
        }
        let Attribute { node, name } = attribute;
        let operation = name.strip_prefix(LAST_FAILURE).unwrap_or(name);
        let text = format!("Counting a failure of {operation} on {node} that no DC has counted");
        rt.log(Level::Notice, text);
        let is_fatal = task == Task::Stop || task == Task::Start && options.start_failure_is_fatal;
        let count = if is_fatal { "INFINITY" } else { "value++" };
        attrd.set_on(rt, node, is_remote, &format!("fail-count-{operation}"), Some(count));
        // The node's clock may be ahead, and the next DC must not count the failure again.
        let time_s = rt.epoch_s().max(time_s);
        attrd.set_on(rt, node, is_remote, name, Some(&time_s.to_string()));
        self.on_counted(attribute.clone(), time_s);
    }
}

/// The `last-failure` attribute, the task and the time of each failure that has a fail count, and
/// that no other action has followed.
fn current_failures(history: History<'_>) -> impl Iterator<Item = (String, Task, i64)> {
    let last_call = history.last_action().map_or(Some(0), Entry::call_id);
    let is_current = move |entry: &Entry<'_>| {
        last_call.zip(entry.call_id()).is_some_and(|(last, call)| call >= last)
    };
    let failures = history.entries().filter(|entry| is_counted(*entry) && has_failed(*entry));
    failures.filter(is_current).filter_map(|entry| {
        let (resource, task, interval) = parse_op_key(entry.key())?;
        Some((format!("{LAST_FAILURE}{resource}#{task}_{interval}"), task, entry.changed_s()?))
    })
}

/// Whether a failure in this entry has a fail count. A cleanup leaves a failed action as the last
/// action, so only the entry of the last failure shows that it has not been cleared.
fn is_counted(entry: Entry<'_>) -> bool {
    let changes_state =
        [Task::Start, Task::Stop, Task::Promote, Task::Demote].contains(&entry.task());
    entry.is_recurring()
        || changes_state && entry.is_last_failure() && entry.on_fail() != Some("ignore")
}

fn has_failed(entry: Entry<'_>) -> bool {
    let is_unexecuted = matches!(entry.status(), Some(ExecStatus::Cancelled | ExecStatus::Invalid));
    let results = entry.rc().map(ocf::without_degradation).zip(entry.expected_rc());
    !is_unexecuted && !entry.is_pending() && results.is_some_and(|(rc, expected)| rc != expected)
}
