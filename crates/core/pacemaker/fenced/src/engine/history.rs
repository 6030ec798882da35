//! The fencing history, which is the table of all known operations: client queries, cleanup,
//! synchronization between peers, and size limits (FENCE-23).

use std::collections::BTreeMap;
use std::sync::Arc;

use ha_xml::NodeRef;
use pcmk_proto::fencer::{ActionResult, Message, SERVICE, options};
use pcmk_types::boolean::is_true;
use pcmk_types::codes::ExitCode;
use sansio::Now;
use sansio::edge::Level;

use super::operation::{Operation, State};
use super::replies::NotificationKind;
use super::{Engine, EngineOutput, epoch_s, timestamp};

/// The limit of completed operations. When it is exceeded, only the newest half is kept.
const MAX_COMPLETED: usize = 500;
/// The limit of pending operations that are recorded for each peer.
const MAX_PENDING_PER_PEER: usize = 500;

impl Engine {
    /// Handles an `st_fence_history` request, which queries, cleans up or synchronizes the history.
    /// Returns the history for a query.
    pub(super) fn on_history_request(
        &mut self,
        now: Now,
        from_peer: Option<&str>,
        message: &Message,
        flags: i32,
    ) -> Option<Message> {
        let target = message.find_with_attr("st_target").and_then(|node| node.attr("st_target"));
        let target = target
            .map(|target| self.resolve_target(target, flags & options::TARGET_IS_NODE_ID != 0));
        let is_from_client = message.attr("st_callid").is_some();
        if flags & options::CLEANUP != 0 {
            if is_from_client {
                // Every node, including this one, cleans up when the broadcast is delivered.
                self.broadcast_history(options::CLEANUP, target.as_deref(), None);
            } else {
                self.clean_up_history(target.as_deref());
            }
            return None;
        }
        if flags & options::BROADCAST == 0 {
            return Some(self.history_for(target.as_deref(), false));
        }
        self.notify(NotificationKind::HistorySynced, &ActionResult::ok(), None);
        if is_from_client {
            let all = self.history_for(None, true);
            self.broadcast_history(options::BROADCAST, None, Some(&all));
        } else if from_peer.is_some_and(|peer| !self.is_local(peer)) {
            self.merge_history(now, from_peer, message);
        }
        None
    }

    /// Broadcasts a cleanup or synchronization request, as `flags` specifies.
    fn broadcast_history(&mut self, flags: i32, target: Option<&str>, history: Option<&Message>) {
        let mut message = Message::new("stonith_command");
        message.set("t", SERVICE).set("subt", "broadcast").set("st_op", "st_fence_history");
        message.set_number("st_callopt", flags | options::NO_REPLY);
        let wrapper = message.add_element(message.root(), "st_calldata");
        let data = message.add_element(wrapper, "history");
        if let Some(target) = target {
            message.set_on(data, "st_target", target);
        }
        if let Some(history) = history {
            message.append_copy(data, history.node(history.root()));
        }
        self.out.push(EngineOutput::Send { to: None, text: message.to_xml() });
    }

    /// Whether another pending operation of this peer may be recorded. Logs a message if not. An
    /// operation that is not recorded is still added when its success is broadcast.
    pub(super) fn may_record_operation_of(&mut self, peer: Option<&str>) -> bool {
        let is_pending = |operation: &&Operation| {
            !operation.state.is_complete() && operation.requester.peer.as_deref() == peer
        };
        let is_below_limit =
            self.operations.values().filter(is_pending).count() < MAX_PENDING_PER_PEER;
        if !is_below_limit {
            let peer = peer.unwrap_or_default();
            let text = format!(
                "Not recording a fencing operation from {peer}: it has reached the limit of \
                 {MAX_PENDING_PER_PEER} pending operations"
            );
            self.log(Level::Info, text);
        }
        is_below_limit
    }

    /// The number of pending operations that this node coordinates.
    pub(super) fn coordinated_operation_count(&self) -> usize {
        self.operations.values().filter(|operation| operation.is_pending_here()).count()
    }

    /// Whether the same action has succeeded on the target within the client's `--tolerance`, and
    /// nothing has undone it since.
    pub(super) fn was_fenced_recently(
        &mut self,
        now: Now,
        target: &str,
        action: &str,
        tolerance_s: i64,
    ) -> bool {
        let is_recent = |operation: &&Operation| {
            operation.state == State::Done
                && operation.action == action
                && operation.has_target(target)
                // The absolute difference keeps a timestamp from a peer's fast clock from staying
                // recent.
                && operation.completed_at.0.abs_diff(epoch_s(now)) <= tolerance_s.unsigned_abs()
        };
        let is_undone = |earlier: &Operation| {
            self.operations.values().any(|it| {
                let is_opposite = match action {
                    "off" => it.action != "off",
                    "on" => it.action != "on",
                    _ => false,
                };
                it.state == State::Done
                    && it.has_target(target)
                    && is_opposite
                    && it.completed_at >= earlier.completed_at
            })
        };
        let recent = self.operations.values().filter(is_recent).find(|it| !is_undone(it));
        let recent = recent.filter(|_| tolerance_s > 0);
        let Some(recent) = recent else { return false };
        let text = format!(
            "Target {target} was fenced ({action}) less than {tolerance_s}s ago by {} on behalf of {}",
            recent.delegate.as_deref().unwrap_or("unknown node"),
            recent.originator
        );
        self.log(Level::Notice, text);
        true
    }

    /// Removes the completed operations of one target, or of all targets. One whose client is still
    /// waiting for the result stays.
    fn clean_up_history(&mut self, target: Option<&str>) {
        let matches_target =
            |operation: &Operation| target.is_none_or(|target| operation.has_target(target));
        self.operations
            .retain(|_, operation| !operation.is_expendable() || !matches_target(operation));
        self.notify_history();
    }

    /// Builds the history of one target, or of all targets. `with_id` includes the operation IDs,
    /// which only peers need.
    fn history_for(&self, target: Option<&str>, with_id: bool) -> Message {
        let matches_target =
            |operation: &&Operation| target.is_none_or(|target| operation.has_target(target));
        history_message(self.operations.values().filter(matches_target), with_id)
    }

    /// Adopts the entries of a peer's history that are new here or have completed there, and
    /// broadcasts the entries that the peer lacks. Such a response is marked as differential, and
    /// gets no response itself.
    fn merge_history(&mut self, now: Now, from: Option<&str>, message: &Message) {
        let history = message.find_element("st_history");
        let is_differential =
            history.is_some_and(|history| is_true(history.attr("st_differential")));
        let peer_entries = history.into_iter().flat_map(NodeRef::elements);
        let peer_entries: BTreeMap<Arc<str>, Operation> = peer_entries
            .take(4 * MAX_COMPLETED)
            .filter_map(Operation::from_history)
            .map(|o| (Arc::clone(&o.id), o))
            .collect();
        let is_newer_here = |operation: &&Operation| {
            let other = peer_entries.get(&operation.id);
            other.is_none_or(|other| operation.state.is_complete() && !other.state.is_complete())
        };
        let response = if is_differential {
            None
        } else {
            let newer: Vec<&Operation> = self.operations.values().filter(is_newer_here).collect();
            (!newer.is_empty()).then(|| history_message(newer.into_iter(), true))
        };
        let mut changed = false;
        for (id, mut operation) in peer_entries {
            let local_entry = self.operations.get(&id);
            let is_pending = !operation.state.is_complete();
            // A peer marks an operation as failed when it loses the originator, which may still be
            // executing it. The originator therefore keeps its own record.
            let is_outdated = |local_entry: &Operation| {
                !local_entry.state.is_complete() && !local_entry.is_pending_here()
            };
            if local_entry.is_none_or(|local_entry| is_outdated(local_entry) && !is_pending) {
                if is_pending && !self.nodes.is_peer(&operation.originator) {
                    // Its originator has left, so it would stay pending forever.
                    continue;
                }
                if is_pending && !self.may_record_operation_of(from) {
                    break;
                }
                changed = true;
                operation.requester.peer = from.map(str::to_owned);
                self.adopt_history_entry(now, operation);
            }
        }
        if changed {
            self.trim_history();
            self.notify_history();
        }
        if let Some(mut response) = response {
            response.set("st_differential", "true");
            self.broadcast_history(options::BROADCAST, None, Some(&response));
        }
    }

    /// Stores an entry of a peer's history. If it is a pending operation of this node that is
    /// unknown here, an earlier incarnation of this fencer began it. It can never complete, so it
    /// is marked as failed on all nodes.
    fn adopt_history_entry(&mut self, now: Now, mut operation: Operation) {
        let id = Arc::clone(&operation.id);
        let orphaned = !operation.state.is_complete()
            && self.is_local(&operation.originator)
            && !self.operations.contains_key(&id);
        if orphaned {
            let text = format!(
                "Failing pending operation {id} originated by us but known only from peer history"
            );
            self.log(Level::Warning, text);
            operation.state = State::Failed;
            operation.completed_at = timestamp(now);
            let reason = "Initiated by earlier fencer process and presumed failed";
            operation.result = ActionResult::invalid(ExitCode::EXPIRED, reason);
        }
        self.operations.insert(Arc::clone(&id), operation);
        if orphaned {
            self.broadcast_final_result(&id);
        }
    }

    /// Drops the oldest completed operations if there are too many. Pending operations have their
    /// own limits, so they are neither dropped nor counted.
    pub(super) fn trim_history(&mut self) {
        let completed = self.operations.values().filter(|operation| operation.is_expendable());
        let mut completed: Vec<((i64, i64), Arc<str>)> = completed
            .map(|operation| (operation.completed_at, Arc::clone(&operation.id)))
            .collect();
        if completed.len() <= MAX_COMPLETED {
            return;
        }
        completed.sort();
        let excess = completed.len() - MAX_COMPLETED / 2;
        for (_, id) in completed.into_iter().take(excess) {
            self.operations.remove(&id);
        }
    }
}

fn history_message<'a>(operations: impl Iterator<Item = &'a Operation>, with_id: bool) -> Message {
    let mut history = Message::new("st_history");
    for operation in operations {
        let node = history.add_element(history.root(), "st_execute");
        let (date, nsec) = operation.completed_at;
        let numbers = [date.to_string(), nsec.to_string(), (operation.state as i32).to_string()];
        for (name, value) in [
            ("st_remote_op", with_id.then_some(&*operation.id)),
            ("st_target", operation.target.as_deref()),
            ("st_device_action", Some(&*operation.action)),
            ("st_origin", Some(&*operation.originator)),
            ("st_delegate", operation.delegate.as_deref()),
            ("st_clientname", operation.requester.client_name.as_deref()),
            ("st_date", Some(&*numbers[0])),
            ("st_date_nsec", Some(&*numbers[1])),
            ("st_state", Some(&*numbers[2])),
        ] {
            if let Some(value) = value {
                history.set_on(node, name, value);
            }
        }
        operation.result.write(&mut history, node);
    }
    history
}
