//! What every controller does when the fencer reports a completed operation.

use messages::State as Presence;
use sansio::edge::Level;
use sansio::mutant;

use super::Fencing;
use crate::dc::transition::Abort;
use crate::executors::Executors;
use crate::links::fencer::FenceNotification;
use crate::runtime::{Exit, Runtime};

impl Fencing<'_> {
    /// [CTRL-26] A node that learns of its own fencing stops. [CTRL-29] Only a success marks
    /// another node as down.
    pub(crate) fn on_notification(&mut self, notification: &FenceNotification) {
        let FenceNotification { target, action, executioner: by, client, origin, id, result } =
            notification;
        if action == "on" {
            let request = format!("at the request of {client}@{origin}");
            let (level, text) = if result.is_ok() {
                (Level::Notice, format!("{target} was unfenced by {by} {request}"))
            } else {
                (Level::Error, format!("Unfencing of {target} by {by} failed {request}: {result}"))
            };
            return self.rt.log(level, text);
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
        } else if !self.fsm.is_dc() {
            // The DC counts the failure when it gets the result of its request.
            self.state.count_failure(target);
        }
        if result.is_ok() || mutant::active("CTRL-29/weaken") {
            self.on_peer_fenced(notification);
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
    }

    /// Without a DC nothing is recorded, and the next one fences the node again if it must.
    fn on_remote_fenced(&mut self, target: &str, client: &str) {
        let name = self.nodes.canonical_name(target);
        if self.fsm.is_dc() {
            self.record_remote_fenced(&name);
            self.abort_if_external(target, client);
        } else {
            self.nodes.set_remote(self.rt.now(), &name, Presence::Lost, None);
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
    let FenceNotification { target, action, executioner, client, origin, id, result } =
        notification;
    let description = format!(
        "Operation {action} of {target} by {executioner} for {client}@{origin}: {result} (ref={id})"
    );
    let event = alerts::Event::Fencing {
        node: target,
        action: FenceNotification::NAME,
        description: &description,
        rc: result.legacy_code(),
    };
    executors.alert(rt, &event);
}
