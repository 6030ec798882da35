//! [CTRL-91] Counts the monitor failures that were recorded during an election or a join.

use std::collections::BTreeSet;

use cib_status::{Entry, History, NodeState};
use ha_xml::NodeRef;
use pcmk_types::ExecStatus;
use pcmk_types::key::parse_op_key;
use pcmk_types::score::{INFINITY, parse_score};
use sansio::edge::Level;

use crate::links::attrd::AttrdLink;
use crate::runtime::Runtime;

#[derive(Debug, Default)]
pub(crate) struct MissedFailures {
    /// A join has completed since the last scheduler input.
    is_due: bool,
    /// The node IDs and operations whose failures this DC has counted since that input. The CIB may
    /// not have their attributes yet.
    counted: BTreeSet<(String, String)>,
}

impl MissedFailures {
    pub(crate) fn on_join_complete(&mut self) {
        self.is_due = true;
    }

    /// `operation` has the form that follows `fail-count-` in an attribute's name.
    pub(crate) fn on_counted(&mut self, node_id: &str, operation: &str) {
        self.counted.insert((node_id.to_owned(), operation.to_owned()));
    }

    /// Counts the failures that the first input after a join shows without a `last-failure`.
    pub(crate) fn on_input(&mut self, rt: &mut Runtime, attrd: &mut AttrdLink, cib: NodeRef<'_>) {
        let Self { is_due, counted } = std::mem::take(self);
        if !is_due {
            return;
        }
        for node in cib_status::nodes(cib).filter(|node| node.is_member()) {
            for (operation, time_s) in node.histories().flat_map(failing_monitors) {
                if !counted.contains(&(node.id().to_owned(), operation.clone())) {
                    count_if_missed(rt, attrd, node, &operation, time_s);
                }
            }
        }
    }
}

fn count_if_missed(
    rt: &mut Runtime,
    attrd: &mut AttrdLink,
    node: NodeState<'_>,
    operation: &str,
    failed_s: i64,
) {
    let [count_name, time_name] =
        ["fail-count", "last-failure"].map(|it| format!("{it}-{operation}"));
    let value = |name: &str| node.attributes(|it| it == name).next()?.attr("value");
    if value(&time_name).and_then(|text| text.parse().ok()) >= Some(failed_s) {
        return;
    }
    // The previous DC's increment may still be on its way. An absolute value does not add to it.
    let count = (value(&count_name).and_then(parse_score).unwrap_or(0) + 1).min(INFINITY);
    let name = node.name();
    let text = format!("Counting a failure of {operation} on {name} that no DC has counted");
    rt.log(Level::Notice, text);
    // The node's clock may be ahead, and the next DC must not count the failure again.
    let time_s = rt.epoch_s().max(failed_s);
    for (attribute, value) in [(count_name, count.to_string()), (time_name, time_s.to_string())] {
        attrd.set_on(rt, name, node.is_remote(), &attribute, Some(&value));
    }
}

/// The recurring operations that have failed since the resource's last action, with the times.
fn failing_monitors(history: History<'_>) -> impl Iterator<Item = (String, i64)> {
    let last_call = history.last_action().map_or(Some(0), Entry::call_id);
    let is_current = move |entry: &Entry<'_>| {
        last_call.zip(entry.call_id()).is_some_and(|(last, call)| call >= last)
    };
    let monitors = history.entries().filter(|it| it.is_recurring() && !it.is_last_failure());
    monitors.filter(is_current).filter(|entry| has_failed(*entry)).filter_map(|entry| {
        let (resource, task, interval) = parse_op_key(entry.key())?;
        Some((format!("{resource}#{task}_{interval}"), entry.changed_s()?))
    })
}

fn has_failed(entry: Entry<'_>) -> bool {
    let is_unexecuted = matches!(entry.status(), Some(ExecStatus::Cancelled | ExecStatus::Invalid));
    let results = entry.rc().map(super::results::without_degradation).zip(entry.expected_rc());
    !is_unexecuted && !entry.is_pending() && results.is_some_and(|(rc, expected)| rc != expected)
}
