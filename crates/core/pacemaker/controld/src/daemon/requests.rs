//! Routes controller messages, and dispatches the requests that are for this controller.

use crate::local_resources::{DirectReply, Requester};
use cib::{CallOptions, Operation};
use cib_status::{Entry, History};
use ha_xml::{Document, Form, NodeRef};
use messaging::cluster::{DaemonType, ReceivedMessage};
use sansio::edge::Level;

use super::Controller;
use crate::dc::remote_watch;
use crate::fsm::{Signal, State};
use crate::links::cib::CibRequest;
use crate::message::{CrmMessage, Header, data, is_cib_only, system};
use crate::nodes::Expected;
use crate::route::{Envelope, Route, route};
use crate::xml::{element, number, parse, set_root};
use crate::{probe_queue, queries, reconcile, shutdown};

/// The most history entries that are read from a direct reply. It normally has one result, and
/// perhaps its copy as a failure.
const RESULTS_MAX: usize = 16;

impl Controller {
    /// Handles a CPG message, which may be this controller's own.
    pub(super) fn on_peer_message(&mut self, received: &ReceivedMessage) {
        let node = received.node.0;
        let mut message = match parse(&received.text) {
            Ok(message) => message,
            Err(error) => {
                let text = format!("Dropping message with invalid XML from node {node}: {error}");
                return self.rt.log(Level::Error, text);
            }
        };
        // Corosync identifies the sender. What the text claims is overwritten.
        let Some(name) = self.nodes.name_of(node).or_else(|| received.name.clone()) else { return };
        set_root(&mut message, "src", &name);
        self.roll_call.on_peer_message(node, message.root());
        let attr = |name: &str| message.root().attr(name).unwrap_or_default();
        if self.fsm.is_dc() && attr("crm_sys_from") == system::DC && !self.nodes.is_local(&name) {
            let text = format!("Another DC detected: {name} (op={})", attr("crm_task"));
            self.rt.log(Level::Warning, text);
            if *self.fsm.state() != State::Election {
                self.fsm.raise(Signal::Elect(format!("{name} also claims to be DC")));
            }
        } else if self.fsm.is_dc() || attr("crm_sys_to") != system::DC {
            self.route(message, false);
        }
    }

    /// Delivers or forwards a message. `is_local_origin` is false for one from the CPG group.
    pub(super) fn route(&mut self, message: Document, is_local_origin: bool) {
        let root = message.root();
        let attr = |name: &str| root.attr(name).unwrap_or_default();
        let (to, from, task) = (attr("crm_sys_to"), attr("crm_sys_from"), attr("crm_task"));
        if task == "hello" {
            return;
        }
        if attr("t") != "crmd" || to.is_empty() {
            let text = format!("Ignoring invalid message {}", attr("reference"));
            return self.rt.log(Level::Warning, text);
        }
        if to == system::DC && task == "ping" && self.fsm.dc().is_none() && is_local_origin {
            return self.on_ping(root);
        }
        let host = root.attr("crm_host_to").filter(|host| !host.is_empty());
        let (local_name, is_dc) = (self.nodes.local_name(), self.fsm.is_dc());
        let is_cib_only = is_cib_only(root);
        match route(&Envelope {
            to,
            from,
            task,
            host,
            local_name,
            is_local_origin,
            is_dc,
            is_cib_only,
        }) {
            Route::Here => self.on_request(message, is_local_origin),
            // [CTRL-46] No client can have the executor's name.
            Route::Transition if task != "lrm_invoke" || from != system::EXECUTOR => {
                let text = format!("Ignoring action results from {from}, which is not an executor");
                self.rt.log(Level::Warning, text);
            }
            Route::Transition => {
                for entry in Entry::all_in(root).take(RESULTS_MAX) {
                    let state = entry.history().and_then(History::node);
                    self.results().on_entry(entry.0, state.and_then(|state| state.0.xml_id()));
                }
            }
            Route::Local if to == system::EXECUTOR => self.invoke_executor(root),
            Route::Local => {
                let (client, has_source) = (to.to_owned(), root.attr("src").is_some());
                let mut message = message;
                if !has_source {
                    set_root(&mut message, "src", self.nodes.local_name());
                }
                self.send_to_client(&client, &message);
            }
            Route::Peers => {
                let kind = Some(DaemonType::from_name(to)).filter(|kind| *kind != DaemonType::NONE);
                let text = message.to_text(Form::UNFORMATTED);
                self.nodes.send_text(&mut self.rt, host, kind.unwrap_or(DaemonType::CRMD), &text);
            }
            Route::Drop => {}
        }
    }

    fn send_to_client(&mut self, client: &str, message: &Document) {
        if !self.remotes.send_to_client(&mut self.rt, client, message) {
            self.clients.send(&mut self.rt, client, message);
        }
    }

    pub(super) fn route_response(&mut self, response: Option<CrmMessage>) {
        if let Some(response) = response {
            self.route(response.into_document(), true);
        }
    }

    /// Sends the result of a request about a resource to its sender.
    pub(super) fn route_executor_reply(&mut self, result: &DirectReply) {
        let (to, host) = (result.system.as_str(), result.host.as_deref());
        let header = Header { task: "lrm_invoke", to, from: system::EXECUTOR, host };
        let mut reply = CrmMessage::request(&mut self.rt, &self.fsm, header);
        if let Some(data) = &result.data {
            reply = reply.with_data(data.0.root());
        }
        self.route(reply.into_document(), true);
    }

    fn on_request(&mut self, mut message: Document, is_local_origin: bool) {
        let Self { rt, fsm, nodes, .. } = self;
        let root = message.root();
        if root.attr("subt") != Some("request") {
            return;
        }
        match root.attr("crm_task").unwrap_or_default() {
            "vote" | "no-vote" => self.election.on_vote(rt, fsm, nodes, root),
            "join_offer" => fsm.raise(Signal::JoinOffer(message)),
            "join_ack_nack" => fsm.raise(Signal::JoinResult(message)),
            "join_announce" if fsm.is_dc() => {
                fsm.raise(Signal::NodeJoin(root.attr("src").map(str::to_owned)));
                self.dc_join().warn_if_incompatible(root);
            }
            "join_request" if fsm.is_dc() => fsm.raise(Signal::JoinRequest(message)),
            "join_confirm" if fsm.is_dc() => fsm.raise(Signal::JoinConfirm(message)),
            "req_shutdown" => self.on_shutdown_request(root),
            "do_shutdown" => shutdown::on_approval(&mut self.shutdown, rt, fsm, root),
            "throttle" => {
                if let Some(from) = root.attr("src") {
                    self.throttle.on_report(from, root);
                    self.transition.request_pass();
                }
            }
            probe_queue::QUEUE_TASK => self.probe_queue().on_request(root),
            probe_queue::RECALL_TASK => self.probe_queue().return_all(),
            probe_queue::RETURN_TASK => self.results().on_returned_probes(root),
            reconcile::TASK => self.reconciler().on_request(),
            remote_watch::CHECK_TASK => self.remote_watch().on_request(root),
            remote_watch::OPEN_TASK => {
                self.remote_watch().on_open(root.xml_id().unwrap_or_default());
            }
            "remote_state" => self.remote().on_announcement(root),
            "maintenance_nodes" => self.remote().on_maintenance(root),
            "clear_failcount" => {
                if let Some(action) = data(root) {
                    self.executors.clear_failures(rt, action);
                }
            }
            "lrm_delete" if is_cib_only(root) => self.delete_history(root),
            "lrm_delete" | "lrm_fail" | "lrm_refresh" | "probe_again" => {
                set_root(&mut message, "crm_sys_to", system::EXECUTOR);
                self.route(message, is_local_origin);
            }
            "ping" => self.on_ping(root),
            "node-info" => {
                let info = queries::node_info(nodes, root);
                self.respond(root, &info);
            }
            "list-nodes" => self.respond(root, &queries::node_list(&self.nodes)),
            "rm_node_cache" => self.remove_node(root, is_local_origin),
            "raise_feature_set" | "raise_feature_set_to" => {
                let response = self.feature_set_raise.on_request(rt, fsm, &mut self.cib, message);
                self.route_response(response);
            }
            "noop" | "join_announce" | "join_request" | "join_confirm" => {}
            task => {
                let from = root.attr("src").unwrap_or("a client");
                rt.log(Level::Warning, format!("Unexpected request ({task}) from {from}"));
            }
        }
    }

    fn respond(&mut self, request: NodeRef<'_>, data: &Document) {
        self.route(
            CrmMessage::response(request, self.fsm.feature_set(), data).into_document(),
            true,
        );
    }

    fn invoke_executor(&mut self, message: NodeRef<'_>) {
        let from = message.attr("crm_sys_from").unwrap_or_default();
        // A transition's results go through the CIB, or to whichever node is the DC by then.
        let host = message.attr("src").filter(|_| from != system::TRANSITIONER);
        let requester = Requester {
            system: from.to_owned(),
            host: host.map(str::to_owned),
            user: message.attr("crm_user").map(str::to_owned),
            removed_resources: data(message)
                .and_then(|action| action.attr(cib_status::REMOVED_RESOURCES))
                .map(str::to_owned),
        };
        let action = data(message).map_or_else(|| element("none", &[]), Document::from_node);
        let task = message.attr("crm_task").unwrap_or_default();
        self.executors.invoke(&self.rt, &mut self.nodes, task, &requester, action.root());
    }

    fn on_ping(&mut self, request: NodeRef<'_>) {
        self.rt.log(Level::Notice, format!("Current ping state: {}", self.fsm.state().name()));
        let pong = queries::ping(self.fsm.state(), request);
        if self.fsm.dc().is_some() || request.attr("crm_sys_to") != Some(system::DC) {
            return self.respond(request, &pong);
        }
        // The client concludes from a response without `src` that there is no DC yet.
        let response = CrmMessage::response(request, self.fsm.feature_set(), &pong).into_document();
        let client = request.attr("crm_sys_from").unwrap_or_default();
        self.send_to_client(client, &response);
    }

    fn on_shutdown_request(&mut self, request: NodeRef<'_>) {
        let Some((node, name)) = self.nodes.sender(request) else { return };
        self.nodes.roster_mut().expect(node, Expected::Leaving);
        self.rt.journal(&event_journal::Event::ShutdownRequested { node: name.to_owned() });
        if self.fsm.is_dc() {
            let state = self.fsm.state().name();
            self.rt
                .log(Level::Info, format!("Creating shutdown request for {name} (state={state})"));
            self.attrd.request_shutdown(&mut self.rt, name);
        }
    }

    /// Deletes the history of a resource on a node that is down.
    fn delete_history(&mut self, message: NodeRef<'_>) {
        let Some(action) = data(message) else { return };
        let resource = action.child("primitive").and_then(NodeRef::xml_id).unwrap_or_default();
        let node = self.nodes.canonical_name(action.attr("on_node").unwrap_or_default());
        let xpath = format!(
            "/cib/status/node_state[@uname='{node}']/lrm/lrm_resources/lrm_resource[@id='{resource}']"
        );
        let request = CibRequest {
            section: Some(&xpath),
            user: message.attr("crm_user"),
            ..CibRequest::new(Operation::Delete).with(CallOptions::XPATH)
        };
        let description = format!("Deletion of resource history for {resource} on {node}");
        self.cib.update(&mut self.rt, request, description);
        let from = message.attr("crm_sys_from").unwrap_or_default();
        let key = message.attr("transition-key").or_else(|| action.attr("transition-key"));
        if from == system::TRANSITIONER && key.is_some_and(|key| self.results().on_deletion(key)) {
            return;
        }
        let host = Some(message.attr("src").unwrap_or(self.nodes.local_name()).to_owned());
        self.route_executor_reply(&DirectReply { host, system: from.to_owned(), data: None });
        self.options.write_last_refresh(&mut self.rt, &mut self.cib);
    }

    /// Handles `crm_node --remove`. A client's request is broadcast, and takes effect on receipt.
    fn remove_node(&mut self, request: NodeRef<'_>, is_local_origin: bool) {
        let (id, name) = (number::<u32>(request, "id").unwrap_or(0), request.attr("uname"));
        if !is_local_origin {
            self.nodes.with_cache(|peers| peers.purge(id, name));
            name.into_iter().for_each(|name| self.remotes.forget(name));
            return name.into_iter().for_each(|name| self.fencing.clear_failures(name));
        }
        let header = Header::to_controllers("rm_node_cache");
        let message = CrmMessage::request(&mut self.rt, &self.fsm, header)
            .with_optional("id", (id > 0).then(|| id.to_string()).as_deref())
            .with_optional("uname", name);
        let name = name.unwrap_or("?");
        let text = format!("Instructing peers to remove references to node {name}/{id}");
        self.rt.log(Level::Notice, text);
        self.nodes.broadcast(&mut self.rt, &message);
    }
}
