//! Creates operations, merges duplicates (FENCE-21), and sends the query for capable devices.

use std::sync::Arc;

use ha_xml::NodeRef;
use pcmk_proto::fencer::{ActionResult, Message, SERVICE, options};
use pcmk_types::ExecStatus;
use sansio::Now;
use sansio::edge::Level;

use super::{DEFAULT_TIMEOUT_S, Operation, Progress, State};
use crate::engine::requester::Requester;
use crate::engine::requests::RequestKind;
use crate::engine::{Engine, EngineOutput, Timer, duration_s, epoch_s, targeting, with_margin};

/// A merged operation waits for this many timeouts of the operation that it was merged with.
const MERGE_TIMEOUT_FACTOR: i64 = 3;

impl Operation {
    /// Whether the action of `other` does what this operation is meant to do. [FENCE-38] A controller
    /// only needs the target fenced, and its reboot would undo an administrator's `off`.
    fn is_served_by(&self, other: &Self) -> bool {
        let client = self.requester.client_name.as_deref().unwrap_or_default();
        other.action == self.action
            || client.starts_with("pacemaker-controld")
                && self.action == "reboot"
                && other.action == "off"
    }
}

impl Engine {
    /// Adds an operation to the history and returns its ID.
    ///
    /// A local operation gets a new ID, and is merged if it duplicates a pending one. A peer's
    /// operation keeps the ID in its message, and `None` is returned if the message has none.
    pub(in crate::engine) fn record_operation(
        &mut self,
        now: Now,
        requester: Requester,
        node: NodeRef<'_>,
        is_from_peer: bool,
    ) -> Option<Arc<str>> {
        let id: Arc<str> = match node.attr("st_remote_op").filter(|_| is_from_peer) {
            Some(id) if self.operations.contains_key(id) => return Some(id.into()),
            Some(id) => id.into(),
            None if is_from_peer => return None,
            None => self.new_operation_id().into(),
        };
        let local_name = self.settings.node_name.clone();
        let mut operation = Operation::new(now, Arc::clone(&id), node, requester, &local_name);
        if let Some(origin) = node.attr("st_origin").filter(|_| is_from_peer) {
            operation.originator = origin.to_owned();
        }
        if operation.requester.options & options::TARGET_IS_NODE_ID != 0 {
            operation.requester.options &= !options::TARGET_IS_NODE_ID;
            operation.target = operation.target.map(|target| self.resolve_target(&target, true));
        }
        operation.progress.expected_replies.clone_from(self.nodes.peers());
        self.operations.insert(Arc::clone(&id), operation);
        // [FENCE-21] A peer's operation is never merged here. The peer has sent a query, so it
        // executes the operation whatever this node knows.
        if is_from_peer || !self.merge_if_duplicate(now, &id) {
            self.notify_history();
        }
        self.trim_history();
        Some(id)
    }

    /// Generates a random (version 4) UUID.
    fn new_operation_id(&mut self) -> String {
        let (high, low) = (self.rng.next_u64(), self.rng.next_u64());
        let (a, b, c) = (high >> 32, high >> 16 & 0xffff, high & 0xfff);
        let (d, e) = (low >> 48 & 0x3fff | 0x8000, low & 0xffff_ffff_ffff);
        format!("{a:08x}-{b:04x}-4{c:03x}-{d:04x}-{e:012x}")
    }

    /// [FENCE-21] Merges an operation with a pending one that has the same action and target.
    /// Returns whether it did.
    ///
    /// The two are not merged if:
    /// - they come from the same client, which wants the action repeated;
    /// - the target has rejoined, because the other's success may concern an earlier boot;
    /// - the other's originator is the target, has left, or is overdue, because its result may
    ///   never arrive.
    pub(super) fn merge_if_duplicate(&mut self, now: Now, id: &Arc<str>) -> bool {
        let Some(operation) = self.operations.get(id) else { return false };
        let is_original = |other: &&Operation| {
            let same_target =
                operation.target.as_deref().is_some_and(|target| other.has_target(target));
            let total_s = match other.total_timeout_s {
                0 => MERGE_TIMEOUT_FACTOR * with_margin(other.timeout_s),
                total_s => total_s,
            };
            let in_time = epoch_s(now) <= other.created_s.saturating_add(total_s);
            other.id != operation.id
                && other.state.is_active()
                && same_target
                && !other.has_target_returned
                && operation.is_served_by(other)
                && other.requester.client_name != operation.requester.client_name
                && !other.target_name().eq_ignore_ascii_case(&other.originator)
                && self.nodes.is_peer(&other.originator)
                && in_time
        };
        let Some(other) =
            self.operations.values().find(is_original).map(|other| Arc::clone(&other.id))
        else {
            return false;
        };
        let estimate_s = with_margin(self.calculate_total_timeout_s(id, None));
        let Some(original) = self.operations.get_mut(&other) else { return false };
        original.duplicates.push(Arc::clone(id));
        if original.total_timeout_s == 0 {
            original.total_timeout_s = estimate_s;
        }
        let (total_s, original_client, original_id) = (
            original.total_timeout_s,
            original.requester.label().to_owned(),
            original.short_id().to_owned(),
        );
        let (originator, action) = (original.originator.clone(), original.action.clone());
        let Some(operation) = self.operations.get_mut(id) else { return false };
        (operation.state, operation.total_timeout_s) = (State::Duplicate, total_s);
        operation.action = action;
        let text = format!(
            "Merging fencing action '{}'{} originating from client {} with identical request from \
             {original_client}@{originator} | original={} duplicate={original_id} total_timeout={total_s}s",
            operation.action,
            targeting(operation.target.as_deref()),
            operation.requester.label(),
            operation.short_id(),
        );
        self.log(Level::Notice, text);
        self.report_timeout(id, total_s);
        true
    }

    /// Begins an operation that this node coordinates, for a local client or for a relayed request.
    pub(in crate::engine) fn begin_operation(
        &mut self,
        now: Now,
        requester: Requester,
        request: &Message,
    ) -> Result<Arc<str>, ActionResult> {
        debug_assert!(!self.config.awaits_topology(), "[FENCE-25] the topology must be known");
        let node = request.find_with_attr("st_target").ok_or_else(ActionResult::incomplete)?;
        if node.attr("st_device_action").is_none() {
            return Err(ActionResult::incomplete());
        }
        let relayed = RequestKind::of(&requester) == Some(RequestKind::Relay);
        let relay = requester.operation_id.clone().filter(|_| relayed);
        let id = self
            .record_operation(now, requester, node, false)
            .ok_or_else(ActionResult::incomplete)?;
        let (timeout_s, delay_s) = (request.number("st_timeout"), request.number("st_delay"));
        let pid = self.settings.pid;
        if let Some(operation) = self.operations.get_mut(&id) {
            operation.is_coordinated_here = true;
            operation.relay_id = relay;
            operation.timeout_s = if timeout_s > 0 { timeout_s.into() } else { DEFAULT_TIMEOUT_S };
            operation.delay_s = delay_s.into();
            if relayed {
                operation.requester.client_name = Some(format!("pacemaker-fenced.{pid}"));
            }
        }
        self.limit_wait_for_original(now, &id);
        self.send_query(now, &id);
        Ok(id)
    }

    /// Starts the timer after which a merged operation is executed separately, because the other
    /// operation's originator may never report a result. Does nothing if the operation is not
    /// merged.
    pub(super) fn limit_wait_for_original(&mut self, now: Now, id: &Arc<str>) {
        let is_merged = |operation: &&Operation| operation.state == State::Duplicate;
        let Some(operation) = self.operations.get(id).filter(is_merged) else { return };
        let timeout =
            duration_s(operation.total_timeout_s.max(1).saturating_mul(MERGE_TIMEOUT_FACTOR));
        self.timers.arm(Timer::Total(Arc::clone(id)), now.mono + timeout);
    }

    /// Restarts a merged operation with its own query, because the operation that it was merged
    /// with will have no usable result.
    pub(super) fn execute_separately(&mut self, now: Now, id: &Arc<str>) {
        let Some(operation) = self.operations.get_mut(id) else { return };
        debug_assert!(!operation.state.is_complete(), "a completed operation never restarts");
        operation.state = State::Querying;
        operation.total_timeout_s = 0;
        operation.progress =
            Progress { expected_replies: self.nodes.peers().clone(), ..Progress::default() };
        // The end of the original would otherwise cancel this operation's own total timeout.
        for original in self.operations.values_mut() {
            original.duplicates.retain(|duplicate| duplicate != id);
        }
        self.send_query(now, id);
    }

    /// Selects the first topology level, and broadcasts the query for capable devices. A merged
    /// operation sends no query.
    fn send_query(&mut self, now: Now, id: &Arc<str>) {
        if !self.select_first_level(id) {
            let result = ActionResult::failed(ExecStatus::Error, "All topology levels failed");
            return self.fail(now, id, result);
        }
        let Some(operation) = self.operations.get(id) else { return };
        if operation.state == State::Duplicate {
            return;
        }
        let text = format!(
            "Requesting peer fencing ({}){} | id={} state={} base_timeout={}s",
            operation.current_action(),
            targeting(operation.target.as_deref()),
            operation.short_id(),
            operation.state.name(),
            operation.timeout_s
        );
        let mut query = Message::new("stonith_command");
        query.set("t", SERVICE).set("st_op", "st_query");
        query.set("st_callid", operation.requester.call_id.as_deref().unwrap_or("0"));
        query.set_number("st_callopt", operation.requester.options).set("st_remote_op", id);
        query.set_opt("st_target", operation.target.as_deref());
        query.set("st_device_action", &operation.action).set("st_origin", &operation.originator);
        query.set("st_clientid", &operation.requester.client_id);
        query.set_opt("st_clientname", operation.requester.client_name.as_deref());
        query.set_number("st_timeout", operation.timeout_s);
        query.set_opt("st_remote_op_relay", operation.relay_id.as_deref());
        let timeout_s = with_margin(operation.timeout_s);
        self.log(Level::Notice, text);
        self.out.push(EngineOutput::Send { to: None, text: query.to_xml() });
        self.timers.arm(Timer::Query(Arc::clone(id)), now.mono + duration_s(timeout_s));
    }
}
