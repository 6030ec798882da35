//! [CTRL-91] Counts the monitor failures that were recorded during an election or a join.

use std::collections::BTreeMap;

use cib_status::{Entry, History};
use ha_xml::NodeRef;
use pcmk_types::key::parse_op_key;
use pcmk_types::{ExecStatus, ocf};
use sansio::edge::Level;

use crate::links::attrd::{AttrdLink, Attribute};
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
            for (name, time_s) in node.histories().flat_map(failed_monitors) {
                let attribute = Attribute { node: node.name().to_owned(), name };
                let failure = Failure { is_remote: node.is_remote(), time_s };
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
        attribute: &Attribute,
        value: Option<&str>,
    ) {
        let Some(Failure { is_remote, time_s }) = self.candidates.remove(attribute) else { return };
        let stored = value.and_then(|text| text.parse().ok());
        if stored.max(self.sent.get(attribute).copied()) >= Some(time_s) {
            return;
        }
        let Attribute { node, name } = attribute;
        let operation = name.strip_prefix(LAST_FAILURE).unwrap_or(name);
        let text = format!("Counting a failure of {operation} on {node} that no DC has counted");
        rt.log(Level::Notice, text);
        attrd.set_on(rt, node, is_remote, &format!("fail-count-{operation}"), Some("value++"));
        // The node's clock may be ahead, and the next DC must not count the failure again.
        let time_s = rt.epoch_s().max(time_s);
        attrd.set_on(rt, node, is_remote, name, Some(&time_s.to_string()));
        self.on_counted(attribute.clone(), time_s);
    }
}

/// The `last-failure` attribute and the time of each recurring operation that has failed since the
/// resource's last action. After a join, only the entry of the last failure shows that.
fn failed_monitors(history: History<'_>) -> impl Iterator<Item = (String, i64)> {
    let last_call = history.last_action().map_or(Some(0), Entry::call_id);
    let is_current = move |entry: &Entry<'_>| {
        last_call.zip(entry.call_id()).is_some_and(|(last, call)| call >= last)
    };
    let failures = history.entries().filter(|entry| entry.is_recurring() && has_failed(*entry));
    failures.filter(is_current).filter_map(|entry| {
        let (resource, task, interval) = parse_op_key(entry.key())?;
        Some((format!("{LAST_FAILURE}{resource}#{task}_{interval}"), entry.changed_s()?))
    })
}

fn has_failed(entry: Entry<'_>) -> bool {
    let is_unexecuted = matches!(entry.status(), Some(ExecStatus::Cancelled | ExecStatus::Invalid));
    let results = entry.rc().map(ocf::without_degradation).zip(entry.expected_rc());
    !is_unexecuted && !entry.is_pending() && results.is_some_and(|(rc, expected)| rc != expected)
}
