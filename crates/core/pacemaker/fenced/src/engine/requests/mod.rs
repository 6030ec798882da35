//! Dispatches the requests of clients and peers, and handles those that execute an agent or query
//! the local devices.

use std::sync::Arc;

use agents::fence::{Definition, Parameters};
use pcmk_proto::fencer::{Message, Verdict, WatchdogReport, integer, options};
use pcmk_types::codes::ExitCode;
use sansio::edge::Level as LogLevel;
use sansio::{Now, mutant};

use super::command::{Command, CommandId, CommandPurpose};
use super::device::WATCHDOG;
use super::operation::State;
use super::replies::{Notice, Requester};
use super::search::{Search, SearchPurpose};
use super::topology::{Level, Whom};
use super::{Client, Deed, Engine, epoch_s, targeting};

/// The limit of fencing requests that wait for the first configuration.
const MAX_DEFERRED_REQUESTS: usize = 100;
/// The limit of pending operations that this node coordinates.
const MAX_OPERATIONS: usize = 1_000;
/// The limit of pending device queries.
const MAX_SEARCHES: usize = 2_000;

/// The immediate outcome of handling a request.
enum Response {
    /// Reply with this result.
    Now(Verdict),
    /// Reply with success and this payload.
    Data(Message),
    /// The reply is sent when the command, search or operation completes.
    Deferred,
    /// The request gets no reply.
    None,
}

impl Engine {
    pub(super) fn on_request(&mut self, now: Now, client: Option<&Client>, message: &Message) {
        let mut requester = Requester::from_request(message.node(message.root()));
        if let Some(client) = client {
            requester.client_id.clone_from(&client.id);
            requester.client_name = Some(client.name.clone());
            requester.client_node = Some(self.settings.own.clone());
            requester.peer = None;
        }
        let report = message.with("st_device_id").and_then(WatchdogReport::read);
        if let Some(report) = report.filter(|_| client.is_some_and(|client| client.privileged)) {
            self.on_local_report(report);
        }
        let op = requester.op.clone().unwrap_or_default();
        let answer = match &*op {
            "st_execute" => self.on_execute_request(now, &requester, message),
            "st_query" => self.on_query_request(now, &requester, message),
            "st_fence" => self.on_fence_request(now, client, &requester, message),
            "st_relay" if client.is_none() => {
                self.on_relay_request(now, requester.clone(), message)
            }
            "st_fence_history" => {
                let from = requester.peer.clone();
                match self.on_history_request(now, from.as_deref(), message, requester.options) {
                    Some(history) => Response::Data(history),
                    None if requester.options & options::NO_REPLY != 0 => Response::None,
                    None => Response::Now(Verdict::ok()),
                }
            }
            "st_device_register" | "st_device_remove" | "st_level_add" | "st_level_remove" => {
                Response::Now(self.on_registry_request(now, client, &op, message))
            }
            "st_timeout_update" if client.is_none() => {
                if let Some(call) = &requester.call_id {
                    self.update_timeout(
                        &requester.client_id,
                        call,
                        message.number("st_timeout").into(),
                    );
                }
                Response::None
            }
            _ => {
                self.log(
                    LogLevel::Error,
                    format!("Unknown request '{op}' from {}", requester.label()),
                );
                let reason = format!("Unknown IPC request type '{op}' (bug?)");
                Response::Now(Verdict::invalid(ExitCode::PROTOCOL, reason))
            }
        };
        match answer {
            Response::Deferred | Response::None => {}
            Response::Now(result) => self.send_reply(&requester, &requester.reply(&result)),
            Response::Data(data) => {
                let mut reply = requester.reply(&Verdict::ok());
                let wrapper = reply.add(reply.root(), "st_calldata");
                reply.copy(wrapper, data.node(data.root()));
                self.send_reply(&requester, &reply);
            }
        }
    }

    /// Handles `st_execute`, which runs an action such as `monitor`, `list` or `status` on one
    /// local device.
    fn on_execute_request(
        &mut self,
        now: Now,
        requester: &Requester,
        message: &Message,
    ) -> Response {
        let device = message.with("st_device_id").and_then(|node| node.attr("st_device_id"));
        let node = message.with("st_device_action");
        let action = node.and_then(|node| node.attr("st_device_action"));
        let (Some(id), Some(action)) = (device, action) else {
            return Response::Now(Verdict::incomplete());
        };
        if id == WATCHDOG {
            match action {
                _ if self.watchdog.timeout_ms == 0 => {
                    return Response::Now(no_device("Watchdog fence device not configured"));
                }
                "monitor" => return Response::Now(Verdict::ok()),
                "list" => {
                    let lines = self.watchdog.nodes.iter().map(|node| format!("{node}\n"));
                    let mut result = Verdict::ok();
                    result.output = Some(lines.collect());
                    return Response::Now(result);
                }
                _ => {}
            }
        }
        let Some(device) = self.devices.get(id) else {
            return Response::Now(no_device(&format!("'{id}' not found")));
        };
        if action == "monitor" && !device.from_client {
            // A device can be monitored only where it has been started.
            return Response::Now(no_device(&format!("'{id}' not active")));
        }
        let target = node.and_then(|node| node.attr("st_target"));
        if self.is_overloaded() {
            return Response::Now(too_many("commands"));
        }
        let command = self.new_command(requester, message, action, target);
        self.queue_command(now, command, id);
        Response::Deferred
    }

    fn new_command(
        &mut self,
        requester: &Requester,
        message: &Message,
        action: &str,
        target: Option<&str>,
    ) -> CommandId {
        let mut command = Command::new(CommandPurpose::Request(requester.clone()), action, target);
        let timeout_s = message.number("st_timeout");
        if timeout_s > 0 {
            command.timeout_s = timeout_s.into();
        }
        command.delay_s = message.number("st_delay").into();
        self.add_command(command)
    }

    /// Handles `st_query`, with which an originator or a tool asks for the local devices that can
    /// execute an action.
    fn on_query_request(&mut self, now: Now, requester: &Requester, message: &Message) -> Response {
        let node = message.with("st_device_action");
        if requester.peer.is_some() {
            let (relay, target) = (message.attr("st_remote_op_relay"), message.attr("st_target"));
            let relay = relay.filter(|_| target.is_some_and(|target| self.is_local(target)));
            // If this node relayed the request, the peer's operation replaces the local record of
            // it.
            let has_room = self.has_history_room(requester.peer.as_deref());
            let relay = relay.filter(|relay| self.may_replace_relayed(relay, has_room));
            let relayed = relay.and_then(|relay| self.operations.remove(relay));
            if let Some(node) = message.with("st_target").filter(|_| has_room) {
                let id = self.record_operation(now, requester.clone(), node, true);
                let operation = id.and_then(|id| self.operations.get_mut(&id));
                if let Some((operation, relayed)) = operation.zip(relayed) {
                    operation.relayed_to = relayed.relayed_to;
                    operation.duplicates.extend(relayed.duplicates);
                }
            }
        }
        let attr = |name: &str| node.and_then(|node| node.attr(name));
        if attr("st_device_id").is_some_and(|id| id.eq_ignore_ascii_case("manual_ack")) {
            return Response::None;
        }
        let target = attr("st_target")
            .map(|target| self.resolve_target(target, requester.options & options::NUMBER != 0));
        if self.searches.len() >= MAX_SEARCHES {
            return Response::Now(too_many("device queries"));
        }
        let mut search = Search::new(
            target.as_deref(),
            attr("st_device_action"),
            SearchPurpose::Query(requester.clone()),
        );
        search.timeout_s = message.number("st_timeout").into();
        search.allows_self_fencing = requester.options & options::SELF_FENCING != 0;
        self.start_search(now, search);
        Response::Deferred
    }

    /// [FENCE-30] Whether a peer's operation may replace this node's record of the request that it
    /// relayed to that peer.
    ///
    /// The client gets its result only through one of the two records. The local one must therefore
    /// stay if it has already failed and its result is still to be delivered, or if the history has
    /// no room for the peer's operation.
    fn may_replace_relayed(&self, id: &str, has_room: bool) -> bool {
        let is_pending =
            self.operations.get(id).is_some_and(|operation| !operation.state.is_complete());
        (is_pending && (has_room || mutant::active("FENCE-30/weaken")))
            || mutant::active("FENCE-30/remove")
    }

    /// Handles `st_fence`. From a client, it begins an operation. From a peer, or in stand-alone
    /// mode, it asks this node to execute the action.
    fn on_fence_request(
        &mut self,
        now: Now,
        client: Option<&Client>,
        requester: &Requester,
        message: &Message,
    ) -> Response {
        let Some(client) = client.filter(|_| !self.settings.alone) else {
            return self.execute_as_delegate(now, requester, message);
        };
        if requester.options & options::CONFIRMED != 0 {
            return match self.confirm_manually(now, requester.clone(), client.privileged, message) {
                Ok(()) => Response::Deferred,
                Err(why) => Response::Now(why),
            };
        }
        let Some(node) = message.with("st_target") else {
            return Response::Now(Verdict::incomplete());
        };
        let target = node.attr("st_target").unwrap_or_default();
        let action = node.attr("st_device_action").unwrap_or_default();
        if !matches!(action, "on" | "off" | "reboot") || !is_valid_target(target) {
            let reason = format!(
                "Invalid fencing action '{}' or target '{}'",
                printable(action),
                printable(target)
            );
            return Response::Now(Verdict::invalid(ExitCode::INVALID_PARAM, reason));
        }
        let target = self.resolve_target(target, requester.options & options::NUMBER != 0);
        let text =
            format!("Client {} wants to fence ({action}) {target} using any device", client.name);
        self.log(LogLevel::Notice, text);
        let tolerance_s = node.attr("st_tolerance").and_then(integer).unwrap_or(0);
        if self.was_fenced_recently(now, &target, action, tolerance_s.into()) {
            return Response::Now(Verdict::ok());
        }
        if self.is_local(&target)
            && let Some(other) = self.peers.iter().find(|peer| !self.is_local(peer)).cloned()
        {
            return self.relay_to_peer(now, requester, message, &other);
        }
        self.begin_or_defer(now, requester.clone(), message)
    }

    /// [FENCE-25] Begins an operation, or defers it until the topology has been read. Without the
    /// topology, switching off one of two power feeds would count as success.
    fn begin_or_defer(&mut self, now: Now, requester: Requester, message: &Message) -> Response {
        if !self.knows_levels {
            if self.early.len() >= MAX_DEFERRED_REQUESTS {
                let reason = "Too many requests are waiting for the fencer to read the CIB";
                return Response::Now(Verdict::failed(pcmk_types::ExecStatus::Error, reason));
            }
            let text = "Delaying fencing request until the CIB has been read";
            self.log(LogLevel::Notice, text);
            self.early.push((requester, message.clone()));
            return Response::Deferred;
        }
        if self.coordinated_operation_count() >= MAX_OPERATIONS {
            return Response::Now(too_many("operations"));
        }
        match self.begin_operation(now, requester, message) {
            Ok(_) => Response::Deferred,
            Err(why) => Response::Now(why),
        }
    }

    /// Whether the same action has succeeded on the target within the client's `--tolerance`.
    fn was_fenced_recently(
        &mut self,
        now: Now,
        target: &str,
        action: &str,
        tolerance_s: i64,
    ) -> bool {
        let is_recent = |operation: &&super::operation::Operation| {
            operation.state == State::Done
                && operation.action == action
                && operation.target.as_deref().is_some_and(|own| own.eq_ignore_ascii_case(target))
                // The absolute difference keeps a timestamp from a peer's fast clock from staying
                // recent.
                && operation.completed_at.0.abs_diff(epoch_s(now)) <= tolerance_s.unsigned_abs()
        };
        let recent = self.operations.values().find(is_recent).filter(|_| tolerance_s > 0);
        let Some(recent) = recent else { return false };
        let text = format!(
            "Target {target} was fenced ({action}) less than {tolerance_s}s ago by {} on behalf of {}",
            recent.delegate.as_deref().unwrap_or("unknown node"),
            recent.originator
        );
        self.log(LogLevel::Notice, text);
        true
    }

    /// Relays a request to fence this node to a peer, because this node could not report the
    /// result.
    fn relay_to_peer(
        &mut self,
        now: Now,
        requester: &Requester,
        message: &Message,
        other: &str,
    ) -> Response {
        self.log(LogLevel::Notice, format!("Forwarding self-fencing request to {other}"));
        let Some(node) = message.with("st_target") else {
            return Response::Now(Verdict::incomplete());
        };
        let Some(id) = self.record_operation(now, requester.clone(), node, false) else {
            return Response::Now(Verdict::incomplete());
        };
        self.handed_on(&id, other);
        let mut relay = message.clone();
        relay.set("st_op", "st_relay").set("st_clientid", &requester.client_id);
        relay.set_some("st_clientname", requester.client_name.as_deref());
        relay.set_some("st_clientnode", requester.client_node.as_deref()).set("st_remote_op", &id);
        self.out.push(Deed::Send { to: Some(other.to_owned()), text: relay.text() });
        Response::Deferred
    }

    /// Handles `st_relay`, with which a peer asks this node to coordinate the peer's own fencing.
    fn on_relay_request(&mut self, now: Now, requester: Requester, message: &Message) -> Response {
        let node = message.with("st_target");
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

    /// Executes an action as the delegate: on the device that the request names, or else on the
    /// capable local devices.
    fn execute_as_delegate(
        &mut self,
        now: Now,
        requester: &Requester,
        message: &Message,
    ) -> Response {
        let Some(node) = message.with("st_target") else {
            return Response::Now(Verdict::incomplete());
        };
        let target = node.attr("st_target").unwrap_or_default();
        let target = self.resolve_target(target, requester.options & options::NUMBER != 0);
        if target.is_empty() {
            return Response::Now(no_device("No device configured for target ''"));
        }
        let Some(action) = node.attr("st_device_action").filter(|_| is_valid_target(&target))
        else {
            return Response::Now(Verdict::incomplete());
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

    /// Handles a request to add or remove a device or level. Only privileged local clients may do
    /// that. Others must change the CIB, where ACLs apply.
    fn on_registry_request(
        &mut self,
        now: Now,
        client: Option<&Client>,
        op: &str,
        message: &Message,
    ) -> Verdict {
        let may = client.is_some_and(|client| client.privileged);
        let is_level = op.starts_with("st_level");
        let mut level = message.element("fencing-level").map(Level::read);
        if let Some(level) = &mut level
            && self.settings.alone
        {
            // Without a CIB there are no node attributes, so such a target is invalid.
            level.whom.take_if(|whom| matches!(whom, Whom::Attribute(..)));
        }
        let device = message.element("st_device_id");
        let id = device.and_then(|node| node.attr("id")).unwrap_or_default().to_owned();
        let what = if is_level {
            level.as_ref().map_or("missing".into(), Level::label)
        } else {
            id.clone()
        };
        let result = match (op, level, device) {
            _ if !may => {
                let text = match client {
                    Some(Client { name, .. }) => {
                        format!("Rejecting IPC request '{op}' from unprivileged client {name}")
                    }
                    None => {
                        format!("Rejecting '{op}' from a peer: only local clients may request it")
                    }
                };
                self.log(LogLevel::Warning, text);
                let (verb, noun) = match op {
                    "st_device_register" => ("register", "device"),
                    "st_device_remove" => ("delete", "device"),
                    "st_level_add" => ("add", "level"),
                    _ => ("delete", "level"),
                };
                let reason = format!("Unprivileged users must {verb} {noun} via CIB");
                Verdict::invalid(ExitCode::INSUFFICIENT_PRIV, reason)
            }
            ("st_level_add", Some(level), _) => self.change_level(&level, true),
            ("st_level_remove", Some(level), _) => self.change_level(&level, false),
            ("st_device_register", _, Some(node)) => match parse_definition(node) {
                Some(def) => match self.register_device(now, def, false) {
                    Ok(()) => Verdict::ok(),
                    Err(why) => {
                        self.log(LogLevel::Error, why.clone());
                        no_device(&why)
                    }
                },
                None => Verdict::incomplete(),
            },
            ("st_device_remove", _, Some(_)) => {
                self.unregister_device(now, &id, false);
                Verdict::ok()
            }
            _ => Verdict::incomplete(),
        };
        if let Some(notice) = Notice::from_name(op) {
            self.notify_change(notice, &result, &what);
        }
        result
    }

    fn handed_on(&mut self, id: &Arc<str>, to: &str) {
        if let Some(operation) = self.operations.get_mut(id) {
            operation.relayed_to = Some(to.to_owned());
        }
    }
}

/// Parses the device in a registration request. Returns `None` if it lacks an ID or an agent.
fn parse_definition(node: ha_xml::NodeRef<'_>) -> Option<Definition> {
    let mut params: Parameters = node
        .child("attributes")
        .into_iter()
        .flat_map(ha_xml::NodeRef::attrs)
        .map(|attr| (attr.name.to_owned(), attr.value.to_owned()))
        .collect();
    let more = node.child("attributes").into_iter().flat_map(ha_xml::NodeRef::elements);
    for param in more.filter(|node| node.is("param")) {
        if let Some((name, value)) = param.attr("name").zip(param.attr("value")) {
            params.insert(name.to_owned(), value.to_owned());
        }
    }
    Some(Definition {
        id: node.attr("id").filter(|id| !id.is_empty())?.to_owned(),
        agent: node.attr("agent").filter(|agent| !agent.is_empty())?.to_owned(),
        namespace: node.attr("namespace").map(str::to_owned),
        params,
        unfences: node
            .attr("rsc_provides")
            .is_some_and(|what| what.eq_ignore_ascii_case("unfencing")),
    })
}

fn too_many(what: &str) -> Verdict {
    let reason = format!("Too many {what} are pending on this node");
    Verdict::failed(pcmk_types::ExecStatus::Error, reason)
}

fn no_device(reason: &str) -> Verdict {
    Verdict::failed(pcmk_types::ExecStatus::NoFenceDevice, reason)
}

/// Whether a target can be passed to an agent. Agents read one parameter from each line, so a
/// control character could inject another parameter.
fn is_valid_target(target: &str) -> bool {
    !target.is_empty() && target.len() <= 1024 && !target.chars().any(char::is_control)
}

fn printable(text: &str) -> String {
    text.chars().filter(|c| !c.is_control()).take(100).collect()
}
