//! Handles the outcome of one action of an operation: the delegate's result, or its timeout.

use std::sync::Arc;
use std::time::Duration;

use pcmk_proto::fencer::{ActionResult, Message};
use pcmk_types::ExecStatus;
use sansio::Now;
use sansio::edge::Level;

use super::{Operation, Phase, State};
use crate::engine::{Engine, Timer};

impl Engine {
    /// Dispatches a peer's reply to a query or to a fencing request, or its broadcast of a final
    /// result.
    pub(in crate::engine) fn on_peer_reply(&mut self, now: Now, from: &str, message: &Message) {
        match message.attr("st_op") {
            Some("st_query") => self.on_query_reply(now, from, message),
            Some("st_notify" | "st_fence") => self.on_fencing_reply(now, from, message),
            op => {
                let op = op.unwrap_or("untyped");
                self.log(Level::Error, format!("Ignoring unknown {op} reply from peer {from}"));
            }
        }
    }

    /// Handles a peer's fencing reply. A final result goes to `on_final_result`. An action's result
    /// is accepted only if this node is waiting for that peer and device.
    fn on_fencing_reply(&mut self, now: Now, from: &str, message: &Message) {
        let id = message.find_with_attr("st_remote_op").and_then(|node| node.attr("st_remote_op"));
        let node = message.find_with_attr("rc-code").or_else(|| message.find_with_attr("st_rc"));
        let Some((id, node)) = id.zip(node) else {
            return self
                .log(Level::Error, format!("Ignoring incomplete fencing result from {from}"));
        };
        let result = ActionResult::read(node);
        if message.attr("subt") == Some("broadcast") {
            return self.on_final_result(now, from, id, result, message);
        }
        let device = message.attr("st_device_id");
        let Some(operation) = self.operations.get(id) else {
            let text = format!("Received peer result of unknown or expired operation {id}");
            return self.log(Level::Info, text);
        };
        if !operation.is_coordinated_here || operation.state != State::Executing {
            let text = format!(
                "Ignoring result from {from} for operation {id}: this node is not executing it"
            );
            return self.log(Level::Notice, text);
        }
        if !operation.accepts_result_from(from, result.is_ok()) {
            let text = format!(
                "Ignoring result from {from} for operation {id} ({}): the action was not requested \
                 from that node, or has since been requested from another",
                result.status_text()
            );
            return self.log(Level::Warning, text);
        }
        // [FENCE-3] A late result of an earlier device must not count for the current one.
        let expected = operation.progress.requested_device.as_deref();
        if expected.is_some_and(|expected| {
            device.is_none_or(|device| !expected.eq_ignore_ascii_case(device))
        }) {
            let text = format!(
                "Received outdated reply for device {} (instead of {}) to fence ({}) {}. Operation \
                 already timed out at peer level.",
                device.unwrap_or("(none)"),
                expected.unwrap_or_default(),
                operation.current_action(),
                operation.target_name()
            );
            return self.log(Level::Error, text);
        }
        let id = Arc::clone(&operation.id);
        self.on_action_result(now, from, &id, result);
    }

    /// Continues an operation after a delegate has reported the result of an action.
    fn on_action_result(&mut self, now: Now, from: &str, id: &Arc<str>, result: ActionResult) {
        self.timers.disarm(&Timer::Delegate(Arc::clone(id)));
        self.timers.disarm(&Timer::Watchdog(Arc::clone(id)));
        let Some(operation) = self.operations.get_mut(id) else { return };
        let device = operation.progress.requested_device.clone();
        let text = format!(
            "Action '{}' targeting {}{} on behalf of {}@{}: {}{}",
            operation.current_action(),
            operation.target_name(),
            device.as_ref().map(|device| format!(" using {device}")).unwrap_or_default(),
            operation.requester.label(),
            operation.originator,
            result.status_text(),
            result.reason_suffix(),
        );
        let (is_success, has_topology, phase) =
            (result.is_ok(), operation.has_topology(), operation.progress.phase);
        let timed_out = result.status == Some(ExecStatus::Timeout);
        let target = operation.target_name().to_owned();
        operation.delegate = Some(from.to_owned());
        operation.result = result.clone();
        if !is_success && (has_topology || timed_out) {
            operation.record_failed_attempt();
        }
        self.log(Level::Notice, text);
        if is_success && has_topology {
            self.advance_in_level(now, id);
        } else if is_success {
            self.succeed(now, id);
        } else if phase == Phase::On {
            // [FENCE-3] All devices have switched the target off, so it is fenced either way.
            let text = format!(
                "Ignoring {} 'on' failure ({}{}) targeting {target} after successful 'off'",
                device.unwrap_or_default(),
                result.status_text(),
                result.reason_suffix()
            );
            self.log(Level::Warning, text);
            self.advance_in_level(now, id);
        } else if has_topology {
            if self.next_level(id) {
                self.request_next_action(now, id, None);
            } else {
                self.fail(now, id, result);
            }
        } else if timed_out {
            // The request's time is used up, and another peer would get the same timeout.
            self.fail(now, id, result);
        } else {
            self.request_next_action(now, id, None);
        }
    }

    /// Tries the next delegate after the current one has not reported a result in time, unless
    /// the whole operation is about to time out.
    pub(in crate::engine) fn on_delegate_timeout(&mut self, now: Now, id: &Arc<str>) {
        let Some(operation) = self.operations.get_mut(id) else { return };
        let reason = "Peer did not return fence result within timeout";
        operation.result = ActionResult::failed(ExecStatus::Timeout, reason);
        operation.delay_s = operation.delay_s.min(0);
        operation.record_failed_attempt();
        let text = format!(
            "Peer's '{}' action targeting {} for client {} timed out | id={}",
            operation.current_action(),
            operation.target_name(),
            operation.requester.label(),
            operation.short_id()
        );
        self.log(Level::Notice, text);
        // Another agent would only run beside the client's next attempt.
        let total = self.timers.deadline(&Timer::Total(Arc::clone(id)));
        if total.is_none_or(|deadline| deadline.since(now.mono) >= Duration::from_secs(1)) {
            self.request_next_action(now, id, None);
        }
    }

    /// Tries the next delegate after the current one has left without reporting a result.
    pub(super) fn on_delegate_lost(&mut self, now: Now, id: &Arc<str>, name: &str) {
        self.timers.disarm(&Timer::Delegate(Arc::clone(id)));
        let Some(operation) = self.operations.get_mut(id) else { return };
        let reason = format!("{name} left the cluster before it reported a result");
        let text = format!(
            "Action '{}' targeting {} for client {}: {reason} | id={}",
            operation.current_action(),
            operation.target_name(),
            operation.requester.label(),
            operation.short_id()
        );
        operation.result = ActionResult::failed(ExecStatus::Error, reason);
        operation.progress.awaited_delegate = None;
        self.log(Level::Notice, text);
        self.request_next_action(now, id, None);
    }
}

impl Operation {
    /// [FENCE-9] Whether an action's result from this peer is accepted. The peer must have been
    /// asked to execute an action. A late success counts, because the action has taken effect. A
    /// failure counts only from the latest delegate, because it would otherwise abandon another
    /// peer's attempt.
    fn accepts_result_from(&self, from: &str, is_success: bool) -> bool {
        let is_sender = |name: &str| name.eq_ignore_ascii_case(from);
        let was_asked =
            self.progress.capable_peers.iter().any(|peer| peer.tried && is_sender(&peer.name));
        was_asked && (is_success || self.progress.last_delegate.as_deref().is_some_and(is_sender))
    }
}
