//! Handles fencing requests, in the roles of originator, relaying target and delegate.

use event_journal::{Event, single_line};
use pcmk_proto::fencer::{ActionResult, Message, options, parse_int};
use pcmk_types::codes::ExitCode;
use sansio::Now;
use sansio::edge::Level as LogLevel;

use super::{Response, no_device, too_many};
use crate::engine::requester::Requester;
use crate::engine::search::{Search, SearchPurpose};
use crate::engine::{Client, Engine, EngineOutput, targeting};

/// The limit of pending operations that this node coordinates.
const MAX_OPERATIONS: usize = 1_000;

impl Engine {
    /// Handles `st_fence`. From a client, it begins an operation. From a peer, or in stand-alone
    /// mode, it asks this node to execute the action.
    pub(super) fn on_fence_request(
        &mut self,
        now: Now,
        client: Option<&Client>,
        requester: &Requester,
        message: &Message,
    ) -> Response {
        let Some(client) = client.filter(|_| !self.settings.stand_alone) else {
            return self.execute_as_delegate(now, requester, message);
        };
        if requester.options & options::MANUAL_ACK != 0 {
            return match self.confirm_manually(now, requester.clone(), client.privileged, message) {
                Ok(()) => Response::Deferred,
                Err(result) => Response::Now(result),
            };
        }
        let Some(node) = message.find_with_attr("st_target") else {
            return Response::Now(ActionResult::incomplete());
        };
        let target = node.attr("st_target").unwrap_or_default();
        let action = node.attr("st_device_action").unwrap_or_default();
        if !matches!(action, "on" | "off" | "reboot") || !is_valid_target(target) {
            let reason = format!(
                "Invalid fencing action '{}' or target '{}'",
                printable(action),
                printable(target)
            );
            return Response::Now(ActionResult::invalid(ExitCode::INVALID_PARAM, reason));
        }
        let target =
            self.resolve_target(target, requester.options & options::TARGET_IS_NODE_ID != 0);
        let text =
            format!("Client {} wants to fence ({action}) {target} using any device", client.name);
        self.log(LogLevel::Notice, text);
        self.journal(Event::FencingRequested {
            target: single_line(&target),
            action: single_line(action),
            client: single_line(&client.name),
        });
        let tolerance_s = node.attr("st_tolerance").and_then(parse_int).unwrap_or(0);
        if self.was_fenced_recently(now, &target, action, tolerance_s.into()) {
            return Response::Now(ActionResult::ok());
        }
        if self.is_local(&target)
            && let Some(receiver) =
                self.nodes.peers().iter().find(|peer| !self.is_local(peer)).cloned()
        {
            return self.relay_to_peer(now, requester, message, &receiver);
        }
        self.begin_or_defer(now, requester.clone(), message)
    }

    /// Relays a request to fence this node to a peer, because this node could not report the
    /// result.
    fn relay_to_peer(
        &mut self,
        now: Now,
        requester: &Requester,
        message: &Message,
        receiver: &str,
    ) -> Response {
        self.log(LogLevel::Notice, format!("Forwarding self-fencing request to {receiver}"));
        let Some(node) = message.find_with_attr("st_target") else {
            return Response::Now(ActionResult::incomplete());
        };
        let Some(id) = self.record_operation(now, requester.clone(), node, false) else {
            return Response::Now(ActionResult::incomplete());
        };
        if let Some(operation) = self.operations.get_mut(&id) {
            operation.set_relayed_to(receiver);
        }
        let mut relay = message.clone();
        relay.set("st_op", "st_relay").set("st_clientid", &requester.client_id);
        relay.set_opt("st_clientname", requester.client_name.as_deref());
        relay.set_opt("st_clientnode", requester.client_node.as_deref()).set("st_remote_op", &id);
        self.out.push(EngineOutput::Send { to: Some(receiver.to_owned()), text: relay.to_xml() });
        Response::Deferred
    }

    /// Handles `st_relay`, with which a peer asks this node to coordinate the peer's own fencing.
    pub(super) fn on_relay_request(
        &mut self,
        now: Now,
        requester: Requester,
        message: &Message,
    ) -> Response {
        let node = message.find_with_attr("st_target");
        let attr = |name: &str| node.and_then(|node| node.attr(name)).unwrap_or_default();
        let text = format!(
            "Received forwarded fencing request from peer {} to fence ({}) peer {}",
            requester.peer.as_deref().unwrap_or_default(),
            attr("st_device_action"),
            attr("st_target")
        );
        self.log(LogLevel::Notice, text);
        self.begin_or_defer(now, requester, message)
    }

    /// [FENCE-25] Begins an operation, or defers it until the topology has been read. Without the
    /// topology, switching off one of two power feeds would count as success.
    fn begin_or_defer(&mut self, now: Now, requester: Requester, message: &Message) -> Response {
        if self.config.awaits_topology() {
            return match self.defer_request(requester, message) {
                Ok(()) => Response::Deferred,
                Err(result) => Response::Now(result),
            };
        }
        if self.coordinated_operation_count() >= MAX_OPERATIONS {
            return Response::Now(too_many("operations"));
        }
        match self.begin_operation(now, requester, message) {
            Ok(_) => Response::Deferred,
            Err(result) => Response::Now(result),
        }
    }

    /// Executes an action as the delegate: on the device that the request names, or else on the
    /// capable local devices.
    fn execute_as_delegate(
        &mut self,
        now: Now,
        requester: &Requester,
        message: &Message,
    ) -> Response {
        let Some(node) = message.find_with_attr("st_target") else {
            return Response::Now(ActionResult::incomplete());
        };
        let target = node.attr("st_target").unwrap_or_default();
        let target =
            self.resolve_target(target, requester.options & options::TARGET_IS_NODE_ID != 0);
        if target.is_empty() {
            return Response::Now(no_device("No device configured for target ''"));
        }
        let Some(action) = node.attr("st_device_action").filter(|_| is_valid_target(&target))
        else {
            return Response::Now(ActionResult::incomplete());
        };
        let device = node.attr("st_device_id");
        if let Some(device) = device.filter(|device| !self.devices.contains_key(*device)) {
            let text = format!("Requested device '{device}' is not available");
            self.log(LogLevel::Error, text);
            return Response::Now(no_device(&format!("Requested device '{device}' not found")));
        }
        if self.is_overloaded() {
            return Response::Now(too_many("commands"));
        }
        let command = self.new_command(requester, message, action, Some(&target));
        match device {
            Some(device) => self.queue_command(now, command, device),
            None => {
                let mut search =
                    Search::new(Some(&target), Some(action), SearchPurpose::Command(command));
                search.timeout_s = message.number("st_timeout").into();
                // The originator has chosen this node, even if it is the target.
                (search.allows_self_fencing, search.needs_on_support) = (true, action == "on");
                self.start_search(now, search);
            }
        }
        let text = format!(
            "Received request for '{action}' action{} from {}",
            targeting(Some(&target)),
            requester.label()
        );
        self.log(LogLevel::Debug, text);
        Response::Deferred
    }
}

/// Whether a target can be passed to an agent. Agents read one parameter from each line, so a
/// control character could inject another parameter.
fn is_valid_target(target: &str) -> bool {
    !target.is_empty() && target.len() <= 1024 && !target.chars().any(char::is_control)
}

fn printable(text: &str) -> String {
    text.chars().filter(|c| !c.is_control()).take(100).collect()
}
