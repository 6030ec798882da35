//! Writes attributes to the CIB's status section, and retries failed writes [ATTR-8, ATTR-9].
//!
//! One round of requests is in flight at a time, and all attributes that change meanwhile go into
//! the next. An attribute is always written with the values of all nodes, which also repairs
//! whatever other CIB clients have done to it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cib::{CallOptions, Operation};
use pcmk_proto::cib::Incoming;
use pcmk_proto::cib::session::Call;
use pcmk_types::codes::LegacyCode;
use sansio::edge::Level;
use sansio::{Mono, Now};

use crate::alerts::Alerts;
use crate::batch::{Batch, deletions_by_id, nvpair_id};
use crate::cib_link::{CibLink, EACCES};
use crate::cib_notification::{is_from_attribute_manager, restored_ids};
use crate::dampening::DampeningTimers;
use crate::outputs::Outputs;
use crate::peers::ClusterLink;
use crate::table::{AttributeTable, value_for_log};

/// No attribute is added to a round that has this many values. An attribute is never split.
const MAX_VALUES_PER_ROUND: usize = 1000;
/// The shortest delay before a failed write is retried.
const MIN_RETRY_DELAY: Duration = Duration::from_secs(2);
/// The errors that are normal during a CIB sync or a DC election: `pcmk_err_diff_failed`, `ETIME`,
/// `ENXIO`, `ENOTCONN` and `EAGAIN`.
const TRANSIENT_ERRORS: [i32; 5] = [-206, -62, -6, -107, -11];

/// The batches of one round, by the user in whose name they are written.
type Round = BTreeMap<Option<String>, Batch>;

/// The names of the attributes that are being dampened, are queued, or are being written.
#[derive(Clone, Debug, Default)]
pub(crate) struct WriteQueue {
    /// The dampening timers, which also delay the retry of a failed write.
    timers: DampeningTimers,
    queued: BTreeSet<String>,
    /// Attributes that were refused together with others. Each gets a round of its own.
    retry_singly: BTreeSet<String>,
    /// The first name of the last round. The next round starts after it, so that an attribute that
    /// changes constantly cannot starve the others.
    last_round_first_name: String,
    /// The attributes of each request of the current round, by call ID.
    in_flight: BTreeMap<i32, BTreeSet<String>>,
    /// The attribute and node name of each value that the current round deletes.
    deleting: Vec<(String, String)>,
    /// Whether an attribute may be waiting for a node's ID. It saves a scan of all attributes.
    may_lack_node_ids: bool,
    /// The `nvpair` IDs that a replacement of the CIB has added, until a writer has checked them.
    restored_ids: BTreeSet<String>,
}

impl WriteQueue {
    /// Holds back writes of an attribute until `deadline`, replacing any earlier deadline.
    pub(crate) fn dampen(&mut self, name: &str, deadline: Mono) {
        self.timers.start(name, deadline);
    }

    /// [ATTR-24] Every node keeps the restored IDs, because the writer may be lost before it has
    /// deleted them.
    pub(crate) fn track_restored_ids(&mut self, notification: Incoming<'_>) {
        if is_from_attribute_manager(notification) {
            self.restored_ids.clear();
        }
        self.restored_ids.extend(restored_ids(notification).into_iter().map(str::to_owned));
    }

    pub(crate) fn cancel_dampening(&mut self, name: &str) {
        self.timers.stop(name);
    }

    pub(crate) fn poll_timeout(&self) -> Option<Mono> {
        self.timers.next_deadline()
    }

    /// Takes an attribute whose dampening or retry delay has expired.
    pub(crate) fn pop_due(&mut self, now: Mono) -> Option<String> {
        self.timers.pop_due(now)
    }

    /// The candidates for the next round, in order. At least the first will be in it.
    fn next_names(&mut self) -> Vec<String> {
        if let Some(name) = self.retry_singly.pop_first() {
            return vec![name];
        }
        let mut names: Vec<String> = self.queued.iter().cloned().collect();
        let next_start = names.partition_point(|name| *name <= self.last_round_first_name);
        names.rotate_left(next_start);
        self.last_round_first_name = names.first().cloned().unwrap_or_default();
        names
    }
}

/// The write queue, together with what it needs to write attributes. It does not check whether the
/// local node is the elected writer.
pub(crate) struct CibWriter<'a> {
    pub(crate) queue: &'a mut WriteQueue,
    pub(crate) table: &'a mut AttributeTable,
    pub(crate) cib: &'a mut CibLink,
    pub(crate) alerts: &'a mut Alerts,
    pub(crate) out: &'a mut Outputs,
    pub(crate) cluster: &'a ClusterLink,
    pub(crate) now: Now,
    /// Without a CIB, every attribute is treated as private, and its write is only logged.
    pub(crate) stand_alone: bool,
}

impl CibWriter<'_> {
    /// Writes an attribute, unless it is being dampened.
    pub(crate) fn write(&mut self, name: &str) {
        if !self.queue.timers.is_running(name) {
            self.queue.queued.insert(name.to_owned());
            self.start_round();
        }
    }

    /// Writes all attributes, except those that are being dampened.
    pub(crate) fn write_all(&mut self) {
        self.delete_restored();
        self.table.clear_deleted_in_cib();
        for (name, attribute) in self.table.iter() {
            if attribute.force_write {
                self.queue.timers.stop(name);
            }
            if !self.queue.timers.is_running(name) {
                self.queue.queued.insert(name.to_owned());
            }
        }
        self.start_round();
    }

    /// [ATTR-24] Deletes the restored `nvpair`s, except those of values in the table.
    fn delete_restored(&mut self) {
        let mut ids = std::mem::take(&mut self.queue.restored_ids);
        if ids.is_empty() {
            return;
        }
        for (name, attribute) in self.table.iter() {
            for uuid in attribute.values().filter_map(|value| self.cluster.uuid_of(value)) {
                ids.remove(&nvpair_id(attribute.set_id.as_deref(), &uuid, name));
            }
        }
        for expression in deletions_by_id(&ids) {
            let options = CallOptions::XPATH.union(CallOptions::MULTIPLE);
            let call = Call { section: Some(&expression), options, ..Call::new(Operation::Delete) };
            self.cib.call(self.now, call);
        }
    }

    /// Writes all attributes without waiting for any dampening.
    pub(crate) fn refresh(&mut self) {
        self.queue.timers = DampeningTimers::default();
        self.write_all();
    }

    /// Retries the attributes that have a value whose node's ID was unknown.
    pub(crate) fn retry_missing_node_ids(&mut self) {
        if !self.queue.may_lack_node_ids {
            return;
        }
        let incomplete = self.table.iter().filter(|(_, attribute)| attribute.lacks_node_id);
        let names: Vec<String> = incomplete.map(|(name, _)| name.to_owned()).collect();
        self.queue.may_lack_node_ids = !names.is_empty();
        for name in names {
            self.write(&name);
        }
    }

    /// Handles the result of a CIB call, if it was a write.
    pub(crate) fn on_result(&mut self, call: i32, rc: i32) {
        let Some(names) = self.queue.in_flight.remove(&call) else { return };
        if rc != 0 {
            self.queue.deleting.clear();
            self.on_failure(rc, names);
        }
        if self.queue.in_flight.is_empty() {
            // Record the completed deletions. Otherwise each would be repeated whenever another
            // node's value changes.
            for (name, host) in std::mem::take(&mut self.queue.deleting) {
                self.table.mark_deleted_in_cib(&name, &host);
            }
            self.start_round();
        }
    }

    fn on_failure(&mut self, rc: i32, names: BTreeSet<String>) {
        let is_transient = TRANSIENT_ERRORS.contains(&rc);
        let level = if is_transient { Level::Warning } else { Level::Error };
        let list = names.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
        let error = LegacyCode(rc).text();
        self.out.log(level, format!("Could not write {list} to the CIB: {error} | rc={rc}"));
        if !is_transient && names.len() > 1 {
            // A single attribute may have caused the whole request to be refused.
            return self.queue.retry_singly.extend(names);
        }
        for name in names {
            let Some(attribute) = self.table.get(&name) else { continue };
            // The ACLs would deny a retry as well.
            if rc != EACCES && !self.queue.timers.is_running(&name) {
                let delay = attribute.dampening().max(MIN_RETRY_DELAY);
                self.queue.timers.start(&name, self.now.mono + delay);
            }
        }
    }

    /// Sends the next round of requests, unless one is in flight or the CIB is unavailable.
    fn start_round(&mut self) {
        if !self.queue.in_flight.is_empty() || !(self.cib.is_ready() || self.stand_alone) {
            return;
        }
        debug_assert!(self.queue.deleting.is_empty(), "deletions belong to a round in flight");
        // A round is empty if it has only private attributes or values that cannot be written.
        while let Some(mut round) = self.next_round() {
            round.retain(|_, batch| !batch.is_empty());
            for (user, batch) in &round {
                self.send_batch(batch, user.as_deref());
            }
            if !round.is_empty() {
                return;
            }
        }
    }

    /// Dequeues as many attributes as fit into one round. Returns `None` if none is queued.
    fn next_round(&mut self) -> Option<Round> {
        let names = self.queue.next_names();
        if names.is_empty() {
            return None;
        }
        let (mut round, mut value_count) = (Round::new(), 0);
        for name in names {
            if value_count >= MAX_VALUES_PER_ROUND {
                break;
            }
            self.queue.queued.remove(&name);
            value_count += self.add_to_round(&name, &mut round);
        }
        Some(round)
    }

    /// Adds an attribute's values to the batches of their users. Returns the number of its values,
    /// or 0 if it is private.
    fn add_to_round(&mut self, name: &str, round: &mut Round) -> usize {
        let Some(attribute) = self.table.begin_write(name) else { return 0 };
        let count = attribute.values().len();
        if attribute.private || self.stand_alone {
            let set = attribute.set_id.as_deref().unwrap_or("unspecified");
            let plural = if count == 1 { "" } else { "s" };
            let text = format!("Processed {count} private change{plural} for {name} (set {set})");
            if count > 0 {
                self.out.log(Level::Info, text);
            }
            return 0;
        }
        let mut lacks_node_id = false;
        for value in attribute.values() {
            if let Some(uuid) = self.cluster.uuid_of(value) {
                round.entry(value.user.clone()).or_default().add(name, attribute, &uuid, value);
                continue;
            }
            lacks_node_id = true;
            let text = format!(
                "Cannot update {name}[{}]='{}' now because node's UUID is unknown (will retry if \
                 learned)",
                value.host,
                value_for_log(name, value.current.as_deref())
            );
            self.out.log(Level::Notice, text);
        }
        if lacks_node_id {
            self.table.mark_lacks_node_id(name);
            self.queue.may_lack_node_ids = true;
        }
        count
    }

    fn send_batch(&mut self, batch: &Batch, user: Option<&str>) {
        let names = batch.attribute_names();
        if batch.sets_values() {
            let modification = batch.modification();
            let call = Call {
                section: Some("status"),
                options: CallOptions::CAN_CREATE,
                user,
                data: Some(&modification),
                ..Call::new(Operation::Modify)
            };
            self.send_call(call, names);
        }
        for expression in batch.deletions() {
            let call = Call {
                section: Some(&expression),
                options: CallOptions::XPATH.union(CallOptions::MULTIPLE),
                user,
                ..Call::new(Operation::Delete)
            };
            self.send_call(call, names);
        }
        for (name, value) in batch.values() {
            if value.current.is_none() {
                self.queue.deleting.push((name.clone(), value.host.clone()));
            }
            self.alerts.on_value_written(self.out, self.now, self.cluster, name, value);
        }
        let logged_names: Vec<&str> = names.iter().take(10).map(String::as_str).collect();
        let more = if names.len() > logged_names.len() { ", ..." } else { "" };
        let count = batch.values().len();
        let text =
            format!("Writing {count} values of {}{more} to the CIB", logged_names.join(", "));
        self.out.log(Level::Info, text);
    }

    fn send_call(&mut self, call: Call<'_>, names: &BTreeSet<String>) {
        match self.cib.call(self.now, call) {
            Some(call_id) => {
                self.queue.in_flight.insert(call_id, names.clone());
            }
            None => self.queue.queued.extend(names.iter().cloned()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_busy_attribute_does_not_starve_the_others() {
        let queued = ["busy", "shutdown"].map(String::from).into();
        let mut queue = WriteQueue { queued, ..WriteQueue::default() };
        assert_eq!([(); 3].map(|()| queue.next_names().remove(0)), ["busy", "shutdown", "busy"]);
    }
}
