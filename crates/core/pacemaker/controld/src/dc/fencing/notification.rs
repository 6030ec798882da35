//! What every controller does when the fencer reports a completed operation.

use std::time::Duration;

use messaging::cluster::MembershipState;
use pcmk_proto::fencer::MANUAL_DELEGATE;
use pcmk_types::ExecStatus;
use sansio::edge::Level;
use sansio::{Mono, mutant};

use super::{Fencing, is_unfencing};
use crate::dc::transition::Abort;
use crate::executors::Executors;
use crate::links::fencer::{CLIENT_NAME, FenceNotification};
use crate::runtime::{Exit, Runtime};

impl Fencing<'_> {
    /// [CTRL-67] Whether a successful fencing concerns a node that has started again since the
    /// operation began. If so, this also logs that, clears the node's fencing failures, and has it
    /// unfenced again.
    pub(crate) fn is_of_earlier_boot(
        &mut self,
        event: &FenceNotification,
        has_joined: bool,
    ) -> bool {
        if !event.result.is_ok() || event.action == "on" {
            return false;
        }
        let now = self.rt.now().mono;
        let is_earlier = if self.nodes.is_local(&event.target) {
            let is_since_request = |at: Mono| event.age.map_or(!has_joined, |age| at + age > now);
            self.state.empty_at.is_some_and(is_since_request)
        } else {
            self.has_returned(event)
        };
        if is_earlier {
            let FenceNotification { target, executioner, id, .. } = event;
            let text = format!(
                "Node {target} was fenced by {executioner} and has already restarted | event={id}"
            );
            self.rt.log(Level::Notice, text);
            self.state.clear_failures(target);
            // A device may have revoked the node's access to storage after its unfencing.
            if self.fsm.is_dc() {
                let name = self.nodes.canonical_name(target);
                let is_remote = self.nodes.is_remote(&name);
                self.attrd.set_on(self.rt, &name, is_remote, cib_status::UNFENCED, None);
            }
        }
        is_earlier
    }

    /// Whether something happened after the beginning of an operation of this age.
    pub(super) fn is_within(&self, at: Option<Mono>, age: Option<Duration>) -> bool {
        at.zip(age).is_some_and(|(at, age)| at + age > self.rt.now().mono)
    }

    /// Whether another node may have run services since the operation of `event` began.
    fn has_returned(&self, event: &FenceNotification) -> bool {
        let is_since_request = |at| self.is_within(at, event.age);
        if self.nodes.is_remote(&event.target) {
            return is_since_request(self.nodes.remote_connected_at(&event.target));
        }
        let Some(node) = self.nodes.id_of(&event.target) else { return false };
        let (record, is_dc) = (self.nodes.roster().get(node), self.fsm.is_dc());
        if is_dc && is_since_request(record.admitted_start) {
            return true;
        }
        // A DC admits no node while it waits for its own request. Only it sees the joins, so any
        // other controller may have been admitted. If it had resources, it exits and is fenced again.
        let may_be_admitted = match (self.nodes.is_active(node), is_dc) {
            (true, _) => !is_dc,
            (false, true) => event.client != self.state.client_name,
            (false, false) => !self.is_scheduled_by_dc(event),
        };
        may_be_admitted && is_since_request(record.controller_started_at)
    }

    /// Whether the current DC has requested a fencing, and is not its target.
    pub(crate) fn is_scheduled_by_dc(&self, event: &FenceNotification) -> bool {
        event.client.starts_with(CLIENT_NAME)
            && self.fsm.dc_is(&event.origin)
            && !self.fsm.dc_is(&event.target)
    }

    /// [CTRL-26] A node that learns of its own fencing stops. [CTRL-29] Only a success marks
    /// another node as down.
    pub(crate) fn on_notification(&mut self, notification: &FenceNotification) {
        let FenceNotification {
            target, action, executioner: by, client, origin, id, result, ..
        } = notification;
        if action == "on" {
            let request = format!("at the request of {client}@{origin}");
            let (level, text) = if result.is_ok() {
                (Level::Notice, format!("{target} was unfenced by {by} {request}"))
            } else {
                (Level::Error, format!("Unfencing of {target} by {by} failed {request}: {result}"))
            };
            self.rt.log(level, text);
            // [CTRL-83] The device works again, so the DC retries an unfencing that it has given up.
            if result.is_ok() && self.state.has_failed(target) && !client.starts_with(CLIENT_NAME) {
                self.state.clear_failures(target);
                let abort = Abort::restart("External unfencing").by(target.as_str());
                self.transition.abort(self.rt, self.fsm, abort);
            }
            return;
        }
        let continues = mutant::active("CTRL-26/remove")
            || (mutant::active("CTRL-26/weaken") && self.fsm.is_dc());
        if result.is_ok() && self.nodes.is_local(target) && !continues {
            let text = format!("We were allegedly just fenced by {by} for {origin}!");
            self.rt.log(Level::Critical, text);
            let panics = self.options.panics_when_fenced;
            return self.rt.exit(if panics { Exit::Panic } else { Exit::Fatal });
        }
        let not = if result.is_ok() { "" } else { " not" };
        let text = format!(
            "Peer {target} was{not} terminated ({action}) by {by} on behalf of {client}@{origin}: \
             {result} | event={id}"
        );
        self.rt.log(Level::Notice, text);
        if result.is_ok() {
            self.state.clear_failures(target);
        } else if !self.fsm.is_dc() && result.status() != ExecStatus::Cancelled {
            // The DC counts the failure when it gets the result of its request.
            self.state.count_failure(target);
        }
        if result.is_ok() || mutant::active("CTRL-29/weaken") {
            self.on_peer_fenced(notification);
        }
        if result.is_ok() && by == MANUAL_DELEGATE {
            self.complete_confirmed(notification);
        }
    }

    /// [CTRL-83] Completes the DC's own requests for a node that an administrator has confirmed as
    /// down. Their device may hang until its timeout, and the recovery would wait for that.
    fn complete_confirmed(&mut self, confirmation: &FenceNotification) {
        let confirmed = self.state.pending.iter().filter(|(_, fence)| {
            fence.target.eq_ignore_ascii_case(&confirmation.target)
                && self.transition.is_current(fence.action)
                && self.transition.action(fence.action.index()).is_some_and(|it| !is_unfencing(it))
        });
        for call in confirmed.map(|(call, _)| *call).collect::<Vec<_>>() {
            self.on_result(call, &confirmation.result);
        }
    }

    fn on_peer_fenced(&mut self, notification: &FenceNotification) {
        let FenceNotification { target, executioner, client, .. } = notification;
        if self.nodes.is_remote(target) {
            return self.on_remote_fenced(target, client);
        }
        let Some(node) = self.nodes.configured_id_of(target) else { return };
        if self.fsm.is_dc() {
            self.record_fenced(target, &node.to_string());
            self.abort_if_external(target, client);
        } else if !self.fsm.dc_is_not(target) {
            self.rt.log(Level::Notice, format!("Fencing target {target} may have been our DC"));
            if self.nodes.is_local(executioner) {
                self.record_fenced(target, &node.to_string());
            }
            self.state.unrecorded.push(target.clone());
        }
        self.nodes.roster_mut().mark_down(node);
        self.restart_pending_timeout(node);
    }

    /// Handles the fencing of a remote node. Only the DC records it in the CIB. If there is no DC,
    /// the next one fences the node again if necessary.
    fn on_remote_fenced(&mut self, target: &str, client: &str) {
        let name = self.nodes.canonical_name(target);
        if self.fsm.is_dc() {
            self.record_remote_fenced(&name);
            self.abort_if_external(target, client);
        } else {
            self.nodes.set_remote(self.rt.now(), &name, MembershipState::Lost, None);
        }
    }

    fn abort_if_external(&mut self, target: &str, client: &str) {
        if client != self.state.client_name {
            let text = format!("External fencing operation from {client} fenced {target}");
            self.rt.log(Level::Info, text);
            let abort = Abort::restart("External Fencing Operation").by(target);
            self.transition.abort(self.rt, self.fsm, abort);
        }
    }
}

/// Runs the alert agents for a fencing operation.
pub(crate) fn send_alert(
    rt: &Runtime,
    executors: &mut Executors,
    notification: &FenceNotification,
) {
    let FenceNotification { target, action, executioner, client, origin, id, result, .. } =
        notification;
    let description = format!(
        "Operation {action} of {target} by {executioner} for {client}@{origin}: {result} (ref={id})"
    );
    let event = agents::alerts::Event::Fencing {
        node: target,
        action: FenceNotification::NAME,
        description: &description,
        rc: result.legacy_code(),
    };
    executors.alert(rt, &event);
}
