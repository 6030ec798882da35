//! Dispatches the requests of clients and peers, and handles those that execute an agent or query
//! the local devices.

mod fence;
mod registration;

use pcmk_proto::fencer::{ActionResult, Message, WatchdogReport, options};
use pcmk_types::ExecStatus;
use pcmk_types::codes::ExitCode;
use sansio::edge::Level as LogLevel;
use sansio::{Now, mutant};

use self::registration::Registration;
use super::command::{Command, CommandPurpose};
use super::device::{Registrant, WATCHDOG};
use super::ids::CommandId;
use super::requester::Requester;
use super::search::{Search, SearchPurpose};
use super::{Client, Engine};

/// The limit of pending device queries.
const MAX_SEARCHES: usize = 2_000;

/// The type of a request, which its `st_op` attribute names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RequestKind {
    Execute,
    Query,
    Fence,
    Relay,
    History,
    Registration(Registration),
    /// An originator passes on the total timeout for a client of this node.
    TimeoutUpdate,
}

impl RequestKind {
    pub(super) fn of(requester: &Requester) -> Option<Self> {
        Some(match requester.op.as_deref()? {
            "st_execute" => Self::Execute,
            "st_query" => Self::Query,
            "st_fence" => Self::Fence,
            "st_relay" => Self::Relay,
            "st_fence_history" => Self::History,
            "st_device_register" => Self::Registration(Registration::AddDevice),
            "st_device_remove" => Self::Registration(Registration::RemoveDevice),
            "st_level_add" => Self::Registration(Registration::AddLevel),
            "st_level_remove" => Self::Registration(Registration::RemoveLevel),
            "st_timeout_update" => Self::TimeoutUpdate,
            _ => return None,
        })
    }
}

/// The immediate outcome of handling a request.
enum Response {
    /// Reply with this result.
    Now(ActionResult),
    /// Reply with success and this payload.
    Data(Message),
    /// The reply is sent when the command, search or operation completes.
    Deferred,
    /// The request gets no reply.
    None,
}

impl Engine {
    /// Handles a request of a local client, or of a peer if `client` is `None`.
    pub(super) fn on_request(&mut self, now: Now, client: Option<&Client>, message: &Message) {
        let mut requester = Requester::from_request(message.node(message.root()));
        if let Some(client) = client {
            // A client's identity comes from its connection, whatever its message states.
            requester.client_id.clone_from(&client.id);
            requester.client_name = Some(client.name.clone());
            requester.client_node = Some(self.settings.node_name.clone());
            requester.peer = None;
        }
        // [FENCE-32] The controller attaches its watchdog report to a request.
        let report = message.find_with_attr("st_device_id").and_then(WatchdogReport::read);
        if let Some((report, client)) = report.zip(client.filter(|client| client.privileged)) {
            self.on_local_watchdog_report(&client.id, report);
        }
        match self.dispatch_request(now, client, &requester, message) {
            Response::Deferred | Response::None => {}
            Response::Now(result) => self.send_reply(&requester, &requester.reply(&result)),
            Response::Data(data) => {
                let mut reply = requester.reply(&ActionResult::ok());
                let wrapper = reply.add_element(reply.root(), "st_calldata");
                reply.append_copy(wrapper, data.node(data.root()));
                self.send_reply(&requester, &reply);
            }
        }
    }

    fn dispatch_request(
        &mut self,
        now: Now,
        client: Option<&Client>,
        requester: &Requester,
        message: &Message,
    ) -> Response {
        match RequestKind::of(requester) {
            Some(RequestKind::Execute) => self.on_execute_request(now, requester, message),
            Some(RequestKind::Query) => self.on_query_request(now, requester, message),
            Some(RequestKind::Fence) => self.on_fence_request(now, client, requester, message),
            Some(RequestKind::Relay) if client.is_none() => {
                self.on_relay_request(now, requester.clone(), message)
            }
            Some(RequestKind::History) => {
                let from = requester.peer.as_deref();
                match self.on_history_request(now, from, message, requester.options) {
                    Some(history) => Response::Data(history),
                    None if requester.options & options::NO_REPLY != 0 => Response::None,
                    None => Response::Now(ActionResult::ok()),
                }
            }
            Some(RequestKind::Registration(request)) => {
                Response::Now(self.on_registration_request(now, client, request, message))
            }
            Some(RequestKind::TimeoutUpdate) if client.is_none() => {
                if let Some(call) = &requester.call_id {
                    let total_s = message.number("st_timeout").into();
                    self.update_timeout(&requester.client_id, call, total_s);
                }
                Response::None
            }
            // Only peers may send these two types.
            Some(RequestKind::Relay | RequestKind::TimeoutUpdate) | None => {
                let op = requester.op.as_deref().unwrap_or_default();
                let text = format!("Unknown request '{op}' from {}", requester.label());
                self.log(LogLevel::Error, text);
                let reason = format!("Unknown IPC request type '{op}' (bug?)");
                Response::Now(ActionResult::invalid(ExitCode::PROTOCOL, reason))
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
        let device =
            message.find_with_attr("st_device_id").and_then(|node| node.attr("st_device_id"));
        let node = message.find_with_attr("st_device_action");
        let action = node.and_then(|node| node.attr("st_device_action"));
        let (Some(id), Some(action)) = (device, action) else {
            return Response::Now(ActionResult::incomplete());
        };
        if id == WATCHDOG {
            match action {
                _ if !self.watchdog.is_enabled() => {
                    return Response::Now(no_device("Watchdog fence device not configured"));
                }
                "monitor" => return Response::Now(ActionResult::ok()),
                "list" => {
                    let lines = self.watchdog.host_list().iter().map(|node| format!("{node}\n"));
                    let mut result = ActionResult::ok();
                    result.output = Some(lines.collect());
                    return Response::Now(result);
                }
                _ => {}
            }
        }
        let Some(device) = self.devices.get(id) else {
            return Response::Now(no_device(&format!("'{id}' not found")));
        };
        if action == "monitor" && !device.is_registered_by(Registrant::Client) {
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
        let node = message.find_with_attr("st_device_action");
        if requester.peer.is_some() {
            self.record_queried_operation(now, requester, message);
        }
        let attr = |name: &str| node.and_then(|node| node.attr(name));
        // A query for the pseudo-device of manual confirmations gets no reply.
        if attr("st_device_id").is_some_and(|id| id.eq_ignore_ascii_case("manual_ack")) {
            return Response::None;
        }
        let target = attr("st_target").map(|target| {
            self.resolve_target(target, requester.options & options::TARGET_IS_NODE_ID != 0)
        });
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

    /// Adds the operation of a peer's query to the history. If this node has relayed the request
    /// to that peer, the operation replaces the local record of the request.
    fn record_queried_operation(&mut self, now: Now, requester: &Requester, message: &Message) {
        let (relay, target) = (message.attr("st_remote_op_relay"), message.attr("st_target"));
        let relay = relay.filter(|_| target.is_some_and(|target| self.is_local(target)));
        let may_record = self.may_record_operation_of(requester.peer.as_deref());
        let relay = relay.filter(|relay| self.may_replace_relayed(relay, requester, may_record));
        let relayed = relay.and_then(|relay| self.operations.remove(relay));
        if let Some(node) = message.find_with_attr("st_target").filter(|_| may_record) {
            let id = self.record_operation(now, requester.clone(), node, true);
            let operation = id.and_then(|id| self.operations.get_mut(&id));
            if let Some((operation, relayed)) = operation.zip(relayed) {
                operation.replace_relayed(relayed);
            }
        }
    }

    /// [FENCE-30] Whether a peer's operation may replace this node's record of the request that it
    /// relayed to that peer.
    ///
    /// The client gets its result only through one of the two records. The local record must
    /// therefore stay if it has already failed and its result is still to be delivered, or if the
    /// history's limit prevents recording the peer's operation. It also stays if the query has no
    /// operation ID, or if the request was not relayed to the query's sender.
    fn may_replace_relayed(&self, id: &str, query: &Requester, may_record: bool) -> bool {
        let Some((record, peer)) = self.operations.get(id).zip(query.peer.as_deref()) else {
            return false;
        };
        if !record.is_relayed_to(peer) || query.operation_id.is_none() {
            return false;
        }
        let is_pending = !record.state.is_complete();
        (is_pending && (may_record || mutant::active("FENCE-30/weaken")))
            || mutant::active("FENCE-30/remove")
    }
}

fn too_many(noun: &str) -> ActionResult {
    let reason = format!("Too many {noun} are pending on this node");
    ActionResult::failed(ExecStatus::Error, reason)
}

fn no_device(reason: &str) -> ActionResult {
    ActionResult::failed(ExecStatus::NoFenceDevice, reason)
}
