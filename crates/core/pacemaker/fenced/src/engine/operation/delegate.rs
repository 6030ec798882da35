//! Selects a delegate for an operation's next action, and sends it the request (FENCE-20).

use std::collections::BTreeSet;
use std::sync::Arc;

use agents::fence::DeviceSupport;
use pcmk_proto::fencer::{ActionResult, Message, SERVICE};
use pcmk_types::ExecStatus;
use sansio::Now;
use sansio::edge::Level;

use super::{CapablePeer, Operation, Phase, State};
use crate::engine::device::WATCHDOG;
use crate::engine::{Engine, EngineOutput, Timer, duration_s, with_margin};

/// The peers among which a delegate is sought, in order of preference.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Candidates {
    /// Peers other than the target on which the device is verified.
    Verified,
    /// All peers other than the target.
    Others,
    /// The target itself.
    Target,
}

impl Operation {
    /// The capable peers in `candidates` that can execute the next action.
    /// [FENCE-21] A peer that has replied to the query may no longer be among the `active` ones.
    fn delegates(&self, candidates: Candidates, active: &BTreeSet<String>) -> Vec<&CapablePeer> {
        let lost = self.progress.expected_replies.difference(active);
        let device = self.progress.current_device();
        let is_suitable = |peer: &&CapablePeer| {
            let is_target = peer.name.eq_ignore_ascii_case(self.target_name());
            let has_left = lost.clone().any(|name| name.eq_ignore_ascii_case(&peer.name));
            if has_left || is_target != (candidates == Candidates::Target) {
                return false;
            }
            let verified = candidates == Candidates::Verified;
            if self.has_topology() {
                let Some(device) = device else { return false };
                let is_verified = || peer.offers.get(device).is_some_and(|offer| offer.verified);
                return peer.can_execute(self, device, self.required_support())
                    && (!verified || is_verified());
            }
            !peer.tried && peer.usable_devices(self, verified) > 0
        };
        self.progress.capable_peers.iter().filter(is_suitable).collect()
    }
}

impl Engine {
    /// Selects a delegate, skipping topology levels for which there is none. Returns `None` if no
    /// peer is capable, or if a peer with a verified device may still reply.
    fn select_delegate(&mut self, id: &Arc<str>) -> Option<usize> {
        loop {
            let (operation, active) = (self.operations.get(id)?, self.nodes.peers());
            let others = operation.delegates(Candidates::Others, active);
            let worse = self.worse_delegates(operation, &others);
            let find = |candidates| {
                let mut delegates = operation.delegates(candidates, active).into_iter();
                let best = delegates.find(|peer| !worse.contains(peer.name.as_str()))?;
                operation.progress.capable_peers.iter().position(|peer| peer.name == best.name)
            };
            if let Some(index) = find(Candidates::Verified) {
                return Some(index);
            }
            if worse.is_empty() && self.awaits_query_replies(operation) {
                return None;
            }
            // A node that has just been switched off cannot switch itself on.
            let find_target =
                || (operation.progress.phase != Phase::On).then(|| find(Candidates::Target));
            if let Some(index) = find(Candidates::Others).or_else(|| find_target().flatten()) {
                return Some(index);
            }
            let can_use_watchdog =
                self.can_use_watchdog(operation, operation.progress.current_device());
            let may_advance = operation.progress.phase != Phase::On
                && operation.has_topology()
                && !can_use_watchdog;
            if !may_advance || !self.next_level(id) {
                return None;
            }
        }
    }

    /// Asks a delegate to execute the operation's next action, and starts the timer for its result.
    ///
    /// The delegate is `preferred` if that is given and there is no topology.
    pub(super) fn request_next_action(&mut self, now: Now, id: &Arc<str>, preferred: Option<&str>) {
        if self.skips_power_on(id) {
            return self.advance_in_level(now, id);
        }
        let Some(operation) =
            self.operations.get(id).filter(|operation| operation.is_coordinated_here)
        else {
            return;
        };
        debug_assert!(operation.state.is_active(), "only an active operation is executed");
        let index_of =
            |name: &str| operation.progress.capable_peers.iter().position(|peer| peer.name == name);
        let preferred = preferred.filter(|_| !operation.has_topology()).and_then(index_of);
        let Some(chosen) = preferred.or_else(|| self.select_delegate(id)) else {
            return self.on_no_delegate(now, id);
        };
        self.start_total_timer(now, id, Some(chosen));
        self.send_fence_request(now, id, chosen);
    }

    /// Sends the request for the next action to the capable peer at `delegate_index`.
    fn send_fence_request(&mut self, now: Now, id: &Arc<str>, delegate_index: usize) {
        let Some(operation) = self.operations.get_mut(id) else { return };
        let device = operation.progress.current_device().map(str::to_owned);
        debug_assert!(
            device.is_some() || !operation.has_topology(),
            "[FENCE-3] without a named device, the delegate would stop after any one of them"
        );
        let phase = operation.progress.phase.index();
        let Some(peer) = operation.progress.capable_peers.get_mut(delegate_index) else { return };
        if let Some(offer) = device.as_ref().and_then(|device| peer.offers.get_mut(device)) {
            offer.executed[phase] = true;
        }
        peer.tried = true;
        operation.progress.requested_device.clone_from(&device);
        operation.state = State::Executing;
        let Some(operation) = self.operations.get(id) else { return };
        let Some(peer) = operation.progress.capable_peers.get(delegate_index) else { return };
        debug_assert!(
            operation.progress.phase != Phase::On || !operation.has_target(&peer.name),
            "a target that is off cannot switch itself on"
        );
        let device = device.as_deref();
        let (timeout_s, reply_timeout_s) = match device {
            Some(_) => (
                self.device_timeout_s(operation, Some(peer), device, false),
                self.device_timeout_s(operation, Some(peer), device, true),
            ),
            None => (operation.timeout_s, self.peer_timeout_s(operation, peer)),
        };
        let reply_timeout_s = with_margin(reply_timeout_s) + with_margin(operation.delay_s.max(0));
        let delegate = peer.name.clone();
        // A target that fences itself with its watchdog cannot reply. Its absence is the result.
        let has_only_watchdog = || peer.offers.keys().all(|device| device == WATCHDOG);
        let is_self_fencing = delegate.eq_ignore_ascii_case(operation.target_name())
            && device.map_or_else(has_only_watchdog, |device| device == WATCHDOG)
            && self.can_use_watchdog(operation, device);
        let request = fence_request(operation, device, timeout_s);
        let using = device.map(|device| format!(" using {device}")).unwrap_or_default();
        let text = format!(
            "Requesting that {delegate} perform '{}' action targeting {}{using} | for client {} ({reply_timeout_s}s)",
            operation.current_action(),
            operation.target_name(),
            operation.requester.label()
        );
        self.log(Level::Notice, text);
        if let Some(operation) = self.operations.get_mut(id) {
            operation.progress.awaited_delegate = (!is_self_fencing).then(|| delegate.clone());
            operation.progress.last_delegate = Some(delegate.clone());
        }
        if is_self_fencing {
            self.wait_for_watchdog(now, id);
        } else {
            self.timers
                .arm(Timer::Delegate(Arc::clone(id)), now.mono + duration_s(reply_timeout_s));
        }
        self.out.push(EngineOutput::Send { to: Some(delegate), text: request });
    }

    /// Starts the timer for the whole operation, unless it is running.
    fn start_total_timer(&mut self, now: Now, id: &Arc<str>, delegate_index: Option<usize>) {
        let timer = Timer::Total(Arc::clone(id));
        if self.timers.is_armed(&timer) {
            return;
        }
        let peers = self.operations.get(id).map(|operation| &operation.progress.capable_peers);
        let peer = peers.zip(delegate_index).and_then(|(peers, index)| peers.get(index)).cloned();
        let total_s = with_margin(self.calculate_total_timeout_s(id, peer.as_ref()));
        let Some(operation) = self.operations.get_mut(id) else { return };
        operation.total_timeout_s = total_s;
        let (target, client) =
            (operation.target_name().to_owned(), operation.requester.label().to_owned());
        let text = format!(
            "Total timeout set to {total_s}s for peer's fencing targeting {target} for {client}"
        );
        self.log(Level::Info, text);
        self.timers.arm(timer, now.mono + duration_s(total_s));
        self.report_timeout(id, total_s);
    }

    /// Whether the `on` of a remapped reboot is skipped for the next device, because the device is
    /// configured to stay off or its agent does not support `on`. Logs the reason.
    fn skips_power_on(&mut self, id: &Arc<str>) -> bool {
        let Some(operation) = self.operations.get(id) else { return false };
        let Some(device) =
            operation.progress.current_device().filter(|_| operation.progress.phase == Phase::On)
        else {
            return false;
        };
        let reboot_action =
            self.devices.get(device).and_then(|device| device.param("pcmk_reboot_action"));
        let offers =
            operation.progress.capable_peers.iter().filter_map(|peer| peer.offers.get(device));
        let reason = if reboot_action == Some("off") {
            "the device is configured to stay off (pcmk_reboot_action='off')"
        } else if offers.into_iter().any(|offer| offer.support.contains(DeviceSupport::ON)) {
            return false;
        } else {
            "the agent doesn't support 'on'"
        };
        let text = format!(
            "Not turning {} back on using {device} because {reason}",
            operation.target_name()
        );
        self.log(Level::Info, text);
        true
    }

    /// Handles the lack of a delegate for the next action: skips an `on` of a remapped reboot,
    /// waits for more query replies or for the target's watchdog, or fails the operation
    /// (FENCE-27).
    fn on_no_delegate(&mut self, now: Now, id: &Arc<str>) {
        let Some(operation) = self.operations.get(id) else { return };
        let (target, action) =
            (operation.target_name().to_owned(), operation.current_action().to_owned());
        if operation.progress.phase == Phase::On {
            let text = format!(
                "Ignoring {} 'on' failure (no capable peers) targeting {target} after successful 'off'",
                operation.progress.current_device().unwrap_or_default()
            );
            self.log(Level::Warning, text);
            return self.advance_in_level(now, id);
        }
        if self.awaits_query_replies(operation) {
            if let Some(operation) = self.operations.get_mut(id) {
                operation.state = State::Querying;
            }
            let text =
                format!("Waiting for additional peers capable of fencing ({action}) {target}");
            return self.log(Level::Info, text);
        }
        if self.can_use_watchdog(operation, operation.progress.current_device()) {
            let text = format!("Couldn't contact watchdog-fencing target-node ({target})");
            self.log(Level::Info, text);
            self.start_total_timer(now, id, None);
            return self.wait_for_watchdog(now, id);
        }
        // The last delegate's failure is more informative than "no such device".
        let tried = operation.state == State::Executing && !operation.has_topology();
        let result = if !self.timers.is_armed(&Timer::Query(Arc::clone(id))) {
            // The attempts took longer than the request's timeout. Pacemaker reports that as a
            // timeout, and scripts test for its exit status.
            let reason = "All nodes failed, or are unable, to fence target";
            ActionResult::failed(ExecStatus::Timeout, reason)
        } else if tried {
            operation.result.clone()
        } else {
            ActionResult::no_device()
        };
        let text = format!("Couldn't find anyone to fence ({action}) {target}");
        self.log(Level::Notice, text);
        self.fail(now, id, result);
    }
}

/// Builds the `st_fence` request for a delegate.
fn fence_request(operation: &Operation, device: Option<&str>, timeout_s: i64) -> String {
    let mut request = Message::new("stonith_command");
    request.set("t", SERVICE).set("st_op", "st_fence");
    request.set("st_callid", operation.requester.call_id.as_deref().unwrap_or("0"));
    request
        .set_number("st_callopt", operation.requester.options)
        .set("st_remote_op", &operation.id);
    request.set_opt("st_target", operation.target.as_deref());
    request
        .set("st_device_action", operation.current_action())
        .set("st_origin", &operation.originator);
    request.set("st_clientid", &operation.requester.client_id);
    request.set_opt("st_clientname", operation.requester.client_name.as_deref());
    request.set_number("st_timeout", timeout_s).set_number("st_delay", operation.delay_s);
    request.set_opt("st_device_id", device);
    request.to_xml()
}
