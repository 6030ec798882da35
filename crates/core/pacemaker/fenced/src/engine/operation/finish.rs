//! Completes operations: the originator broadcasts the final result, and each node reports it to
//! its clients when the broadcast is delivered (FENCE-23).

use std::sync::Arc;

use event_journal::{Event, Fencing, single_line};
use pcmk_proto::fencer::MANUAL_DELEGATE;
use pcmk_proto::fencer::{AGE, ActionResult, Message};
use pcmk_types::ExecStatus;
use pcmk_types::codes::ExitCode;
use pcmk_types::key::clone_strip;
use sansio::edge::Level;
use sansio::{Now, mutant};

use super::{Operation, Phase, Progress, State};
use crate::engine::device::{Device, runs_on_target_only};
use crate::engine::replies::NotificationKind;
use crate::engine::requester::Requester;
use crate::engine::{Engine, EngineOutput, Timer, targeting, timestamp};

/// Whether a peer's device ID names `device`. Every fencer has a cloned device from the CIB as
/// `ID:0`, and also as `ID` while an instance runs on its node.
fn is_same_device(id: &str, device: &Device) -> bool {
    clone_strip(id) == clone_strip(&device.def.id)
}

impl Engine {
    /// Completes an operation whose actions have succeeded. An unfencing still fails if it may have
    /// missed a required device.
    pub(super) fn succeed(&mut self, now: Now, id: &Arc<str>) {
        if let Some(device) =
            self.operations.get(id).and_then(|op| self.possibly_required_device(op))
        {
            let reason = format!(
                "Device '{device}' was not executed and may be required, because its agent's \
                 metadata could not be retrieved"
            );
            return self.fail(now, id, ActionResult::failed(ExecStatus::NoFenceDevice, reason));
        }
        match self.operations.get(id).and_then(|operation| self.missed_required_device(operation)) {
            Some(device) => {
                let reason = format!(
                    "Required device '{device}' was not executed, and only the target can \
                     execute it"
                );
                self.fail(now, id, ActionResult::failed(ExecStatus::NoFenceDevice, reason));
            }
            None => self.conclude(now, id, State::Done, ActionResult::ok()),
        }
    }

    /// [FENCE-2] A required device that an unfencing has not executed, because only the target can
    /// execute it and the target's fencer did not reply. The target would start resources without
    /// access to that device.
    fn missed_required_device(&self, operation: &Operation) -> Option<&str> {
        let target = operation.target.as_deref().filter(|_| operation.is_unfencing())?;
        let is_missed = |device: &&Device| {
            let Some(capabilities) = self.metadata.capabilities(&device.def) else { return false };
            device.is_required(&capabilities, "on")
                && runs_on_target_only(&capabilities, "on")
                && device.is_known_to_fence(&capabilities, target)
                && !operation.progress.devices.iter().any(|id| is_same_device(id, device))
        };
        self.devices.values().find(is_missed).map(|device| device.def.id.as_str())
    }

    /// [FENCE-31] A device for the target whose metadata this node lacks and that no peer has
    /// offered, if an unfencing has used neither a required device nor a topology.
    ///
    /// Only the metadata shows whether a device is required. Taking this one for optional could
    /// report a node as unfenced while it has no access to its storage.
    fn possibly_required_device(&self, operation: &Operation) -> Option<&str> {
        let progress = &operation.progress;
        let applies = operation.is_unfencing() && progress.devices.is_empty();
        let target = operation.target.as_deref().filter(|_| applies)?;
        let is_mutated = mutant::active("FENCE-31/remove")
            || (mutant::active("FENCE-31/weaken") && self.nodes.is_peer(target));
        let is_unknown = |device: &&Device| {
            let capabilities = self.metadata.capabilities(&device.def).unwrap_or_default();
            let mut offers = progress.capable_peers.iter().flat_map(|peer| peer.offers.keys());
            let is_offered = offers.any(|id| is_same_device(id, device));
            !capabilities.has_metadata
                && device.is_known_to_fence(&capabilities, target)
                && !is_offered
                && !is_mutated
        };
        self.devices.values().find(is_unknown).map(|device| device.def.id.as_str())
    }

    pub(super) fn fail(&mut self, now: Now, id: &Arc<str>, result: ActionResult) {
        self.conclude(now, id, State::Failed, result);
    }

    /// Records an operation's final result and broadcasts it. Local clients are notified only when
    /// the broadcast is delivered, so that all nodes see results in the same order.
    fn conclude(&mut self, now: Now, id: &Arc<str>, state: State, result: ActionResult) {
        debug_assert!(state.is_complete());
        debug_assert_eq!(state == State::Done, result.is_ok(), "peers see only the result");
        self.cancel_timers(id);
        self.undo_remap(id);
        self.note_unfencing(id);
        let Some(operation) = self.operations.get_mut(id) else { return };
        if operation.state.is_complete() {
            return;
        }
        (operation.state, operation.result) = (state, result);
        operation.completed_at = timestamp(now);
        operation.progress = Progress::default();
        operation.age_ms = Some((now.mono.0.saturating_sub(operation.created.0)) / 1_000_000);
        self.broadcast_final_result(id);
    }

    fn cancel_timers(&mut self, id: &Arc<str>) {
        for timer in [Timer::Query, Timer::Delegate, Timer::Watchdog, Timer::Total] {
            self.timers.disarm(&timer(Arc::clone(id)));
        }
    }

    /// Sends an operation's final result to all fencers, including this one.
    pub(in crate::engine) fn broadcast_final_result(&mut self, id: &Arc<str>) {
        self.send_final_result(id, None);
    }

    /// Sends an operation's final result to one peer, or to all.
    fn send_final_result(&mut self, id: &Arc<str>, to: Option<String>) {
        self.broadcast_count = messaging::counter::next(self.broadcast_count);
        let Some(operation) = self.operations.get(id) else { return };
        debug_assert!(operation.state.is_complete(), "a pending operation has no final result");
        let mut message = Message::new("st-reply");
        message.set("t", "st_notify").set("subt", "broadcast").set("st_op", "st_notify");
        message.set_number("count", self.broadcast_count);
        message.set_opt("st_remote_op_relay", operation.relay_id.as_deref());
        let wrapper = message.add_element(message.root(), "st_calldata");
        let node = message.add_element(wrapper, NotificationKind::Fence.name());
        operation.write_attributes(&mut message, node);
        operation.result.write(&mut message, node);
        self.out.push(EngineOutput::Send { to, text: message.to_xml() });
    }

    /// Handles the final result that an operation's originator has sent, or the delegate that has
    /// fenced the originator.
    pub(super) fn on_final_result(
        &mut self,
        now: Now,
        from: &str,
        id: &str,
        result: ActionResult,
        message: &Message,
    ) {
        // A target that has relayed its request may have missed the query of the peer's operation.
        // It then knows the operation only by the ID of its own record.
        let relayed = message.attr("st_remote_op_relay").and_then(|id| self.operations.get(id));
        let relayed = relayed.filter(|operation| operation.relayed_to.is_some());
        let recorded = self.operations.get(id).or(relayed);
        if !self.is_local(from) && !may_report_final_result(from, recorded, &result, message) {
            let text = format!(
                "Ignoring final result of operation {id} from {from}: that node neither owns the \
                 operation nor has fenced its owner"
            );
            return self.log(Level::Warning, text);
        }
        let id = match recorded {
            Some(operation) => Some(Arc::clone(&operation.id)),
            // An unknown operation is recorded only if it succeeded.
            None if !result.is_ok() => None,
            None => message.find_with_attr("st_target").and_then(|node| {
                self.record_operation(now, Requester::from_request(node), node, true)
            }),
        };
        if let Some(id) = id {
            self.apply_final_result(now, from, &id, result, message);
        }
    }

    /// Stores an accepted final result, and reports it to the clients of the operation and of its
    /// duplicates.
    fn apply_final_result(
        &mut self,
        now: Now,
        from: &str,
        id: &Arc<str>,
        result: ActionResult,
        message: &Message,
    ) {
        self.cancel_timers(id);
        self.note_unfencing(id);
        let delegate =
            message.find_with_attr("st_delegate").and_then(|node| node.attr("st_delegate"));
        let local_name = self.settings.node_name.clone();
        let Some(operation) = self.operations.get_mut(id) else { return };
        if operation.is_reported {
            let text = format!(
                "Operation '{}'{} for {}@{}: Result arrived too late | id={}",
                operation.action,
                targeting(operation.target.as_deref()),
                operation.requester.label(),
                operation.originator,
                operation.short_id()
            );
            return self.log(Level::Notice, text);
        }
        let has_delegate = !matches!(result.status, Some(ExecStatus::NoFenceDevice))
            && result.exit != ExitCode::EXPIRED.0;
        if operation.delegate.is_none() && has_delegate {
            operation.delegate = Some(delegate.unwrap_or(from).to_owned());
        }
        operation.state = if result.is_ok() { State::Done } else { State::Failed };
        operation.result = result;
        operation.age_ms =
            message.find_with_attr(AGE).and_then(|node| node.attr(AGE)?.parse().ok());
        operation.completed_at = timestamp(now);
        operation.progress = Progress::default();
        let is_error =
            !operation.result.is_ok() && operation.originator.eq_ignore_ascii_case(&local_name);
        let level = if is_error { Level::Error } else { Level::Notice };
        let merged = message.attr("st_op_merged").is_some();
        self.report_to_clients(id, level, merged);
        let duplicates = self.operations.get_mut(id).map(|it| std::mem::take(&mut it.duplicates));
        for duplicate in duplicates.unwrap_or_default() {
            self.complete_duplicate(now, id, &duplicate);
        }
        self.settle_superseded(now, id);
    }

    /// Gives a merged operation the result of the operation that it was merged with.
    fn complete_duplicate(&mut self, now: Now, original: &Arc<str>, id: &Arc<str>) {
        let Some(original) = self.operations.get(original).cloned() else { return };
        self.timers.disarm(&Timer::Total(Arc::clone(id)));
        let Some(operation) = self.operations.get_mut(id) else { return };
        if operation.state != State::Duplicate || operation.is_reported {
            return;
        }
        if operation.is_coordinated_here && original.result.exit == ExitCode::EXPIRED.0 {
            // An earlier incarnation of the originator began the original, and abandoned it.
            return self.execute_separately(now, id);
        }
        operation.state = original.state;
        operation.result = original.result;
        operation.delegate = original.delegate;
        operation.age_ms = original.age_ms;
        operation.completed_at = timestamp(now);
        if let (Some(_), Some(peer)) = (&operation.relay_id, &operation.requester.peer) {
            // The peer that relayed the request does not know that it was merged here.
            let peer = peer.clone();
            self.send_final_result(id, Some(peer));
        }
        self.report_to_clients(id, Level::Notice, true);
    }

    /// Logs an operation's final result, replies to its client, and notifies the subscribed
    /// clients.
    fn report_to_clients(&mut self, id: &Arc<str>, level: Level, merged: bool) {
        let Some(operation) = self.operations.get_mut(id) else { return };
        debug_assert!(operation.state.is_complete(), "a pending operation has no final result");
        debug_assert!(!operation.is_reported, "clients get one result for each operation");
        operation.is_reported = true;
        let Some(operation) = self.operations.get(id).cloned() else { return };
        let result = &operation.result;
        let text = format!(
            "Operation '{}'{} by {} for {}@{}{}: {} ({}{}) | id={}",
            operation.action,
            targeting(operation.target.as_deref()),
            operation.delegate.as_deref().unwrap_or("unknown node"),
            operation.requester.label(),
            operation.originator,
            if merged { " (merged)" } else { "" },
            ExitCode(result.exit).text(),
            result.status_text(),
            result.reason_suffix(),
            operation.short_id()
        );
        self.log(level, text);
        let (exit, status) = (ExitCode(result.exit).text(), result.status_text());
        self.journal(Event::FencingFinished(Fencing {
            id: single_line(operation.short_id()),
            target: single_line(operation.target.as_deref().unwrap_or_default()),
            action: single_line(&operation.action),
            is_ok: result.is_ok(),
            result: single_line(&format!("{exit} ({status}{})", result.reason_suffix())),
            client: single_line(operation.requester.label()),
            origin: single_line(&operation.originator),
            is_manual: operation.delegate.as_deref() == Some(MANUAL_DELEGATE),
        }));
        let mut reply = operation.requester.reply(result);
        reply.set_opt("st_delegate", operation.delegate.as_deref());
        let wrapper = reply.add_element(reply.root(), "st_calldata");
        let node = reply.add_element(wrapper, NotificationKind::Fence.name());
        operation.write_attributes(&mut reply, node);
        let requester = Requester { peer: None, ..operation.requester.clone() };
        // Reply only to a local client. A client on another node gets the reply from its own
        // fencer.
        self.send_reply(&requester, &reply);
        let payload = |message: &mut Message, node| operation.write_attributes(message, node);
        self.notify(NotificationKind::Fence, result, Some(&payload));
        self.notify_history();
    }

    /// Handles the expiry of an operation's total timeout.
    ///
    /// A remapped reboot succeeds if it has reached its `on` phase, because all devices have
    /// switched the target off. A merged operation is executed separately. Any other operation
    /// fails.
    pub(in crate::engine) fn on_total_timeout(&mut self, now: Now, id: &Arc<str>) {
        let Some(operation) = self.operations.get(id) else { return };
        if operation.progress.phase == Phase::On {
            return self.succeed(now, id);
        }
        if operation.state == State::Duplicate {
            let text = format!(
                "Taking over the fencing of {}: the node that was handling it reported no result",
                operation.target_name()
            );
            self.log(Level::Warning, text);
            return self.execute_separately(now, id);
        }
        let reason = "Fencing did not complete within a total timeout based on the configured timeout \
                      and retries for any devices attempted";
        self.fail(now, id, ActionResult::failed(ExecStatus::Timeout, reason));
    }

    /// [FENCE-6] Handles a manual confirmation that a node is fenced (`stonith_admin --confirm`).
    ///
    /// Only root and `hacluster` may confirm. The fencer cannot verify the claim, and a false one
    /// lets the cluster start resources that are still running on the target. The history names "a
    /// human" as the delegate.
    pub(in crate::engine) fn confirm_manually(
        &mut self,
        now: Now,
        requester: Requester,
        privileged: bool,
        request: &Message,
    ) -> Result<(), ActionResult> {
        let node = request.find_with_attr("st_target").ok_or_else(ActionResult::incomplete)?;
        let is_allowed = privileged
            || mutant::active("FENCE-6/remove")
            || (mutant::active("FENCE-6/weaken") && requester.client_name.is_some());
        if !is_allowed {
            let reason = "Only root and hacluster may confirm that a node is fenced";
            return Err(ActionResult::invalid(ExitCode::INSUFFICIENT_PRIV, reason));
        }
        let target = node.attr("st_target").unwrap_or_default();
        let text = format!("Received manual confirmation that {target} has been fenced");
        self.log(Level::Notice, text);
        let id = self
            .record_operation(now, requester, node, false)
            .ok_or_else(ActionResult::incomplete)?;
        if let Some(operation) = self.operations.get_mut(&id) {
            operation.is_coordinated_here = true;
            operation.delegate = Some(MANUAL_DELEGATE.into());
            operation.state = State::Executing;
        }
        self.succeed(now, &id);
        Ok(())
    }
}

impl Operation {
    /// Writes the attributes that accompany the result in broadcasts, replies and notifications.
    fn write_attributes(&self, message: &mut Message, node: ha_xml::NodeId) {
        let state = (self.state as i32).to_string();
        let age_ms = self.age_ms.map(|age| age.to_string());
        for (name, value) in [
            ("state", Some(&*state)),
            ("st_target", self.target.as_deref()),
            ("st_device_action", Some(&*self.action)),
            ("st_delegate", self.delegate.as_deref()),
            ("st_remote_op", Some(&*self.id)),
            ("st_origin", Some(&*self.originator)),
            ("st_clientid", Some(&*self.requester.client_id)),
            ("st_clientname", self.requester.client_name.as_deref()),
            (AGE, age_ms.as_deref()),
        ] {
            if let Some(value) = value {
                message.set_on(node, name, value);
            }
        }
    }
}

/// [FENCE-9] Whether a peer may report an operation's final result. The DC recovers the target's
/// resources after a reported success, so only a node that knows the result may report it.
///
/// The originator may, and so may the peer to which this node relayed the request. If the
/// originator is also the target, any other peer may, because only the originator knows its
/// delegate. The target cannot report that it was fenced, because sending the report proves that it
/// is running.
fn may_report_final_result(
    from: &str,
    recorded: Option<&Operation>,
    result: &ActionResult,
    message: &Message,
) -> bool {
    let attr = |name: &str| message.find_with_attr(name).and_then(|node| node.attr(name));
    let is_sender = |name: Option<&str>| name.is_some_and(|name| name.eq_ignore_ascii_case(from));
    if mutant::active("FENCE-9/remove") {
        return true;
    }
    let (origin, target, action) = match recorded {
        Some(operation) if is_sender(operation.relayed_to.as_deref()) => return true,
        Some(operation) => {
            (Some(&*operation.originator), operation.target.as_deref(), Some(&*operation.action))
        }
        None => (attr("st_origin"), attr("st_target"), attr("st_device_action")),
    };
    if mutant::active("FENCE-9/weaken") && attr("st_origin").is_some() {
        // The mutant trusts the originator that the message states.
        return true;
    }
    if is_sender(target) && result.is_ok() && action.is_none_or(|action| action != "on") {
        return false;
    }
    let is_self_requested =
        || origin.zip(target).is_some_and(|(origin, target)| origin.eq_ignore_ascii_case(target));
    is_sender(origin) || is_self_requested()
}
