//! Pacemaker Remote: the connections that this controller hosts. `docs/spec/remote-nodes.md` has
//! the rules.
//!
//! ```text
//!   local resources ─▶ connection ─▶ status ─▶ CIB, attribute manager, other controllers
//!                          │
//!   the node's resources ◀─▶ stream ◀─▶ proxy ◀─▶ local daemons
//! ```

mod backlog;
mod connection;
mod proxy;
pub(crate) mod status;
mod stream;

use std::collections::{BTreeMap, BTreeSet};

use crate::local_resources::{ConnectionRequest, ConnectionResult};
use cib::Operation;
use event_journal::Event;
use ha_xml::{Document, NodeRef};
use messaging::ipc::Codec;
use pcmk_proto::executor::LACKS_WATCHDOG;
use pcmk_types::boolean::is_true;
use pcmk_types::{ExecStatus, Task, ocf};
use sansio::Mono;
use sansio::edge::{DialError, Frame, Level};

use self::connection::{Connection, Effect, Loss};
use self::proxy::{Proxy, Sessions};
use self::status::RemoteStatus;
use self::stream::{Greeting, Received, Stream};
use crate::executors::Executors;
use crate::links::cib::{CibReply, CibRequest, Purpose};
use crate::links::ipc::LinkInput;
use crate::message::data;
use crate::runtime::Runtime;
use crate::watchdog::WatchdogCheck;
use crate::xml::{element, parse};

/// The proxied sessions of all nodes together. Each has a connection to a local daemon.
const SESSIONS_MAX: usize = 2048;
const EPROTO: i32 = -71;

#[derive(Debug, Default)]
struct RemoteNode {
    /// The ID of the connection resource, which is also the node's name.
    name: String,
    connection: Connection,
    stream: Option<Stream>,
    /// The address of the latest attempt to connect.
    address: String,
    greeting: Greeting,
    sessions: Sessions,
    /// The node is shutting down without the protection of its watchdog: it has failed the check, or
    /// leaves its resources running in maintenance.
    lacks_watchdog: bool,
    /// The node has requested a shutdown.
    is_shutting_down: bool,
    /// [RMD-13] The node's last check was not 0, so the node assumes that the cluster relies on its watchdog.
    is_relied_on: bool,
}

impl RemoteNode {
    fn deadline(&self) -> Option<Mono> {
        let reply = self.stream.as_ref().and_then(Stream::deadline);
        reply.into_iter().chain(self.connection.deadline()).min()
    }
}

/// The remote nodes whose connections this controller hosts. A node's key is its name in lower
/// case.
#[derive(Debug)]
pub(crate) struct RemoteNodes {
    by_key: BTreeMap<String, RemoteNode>,
    /// The nodes in maintenance mode, wherever they are connected, because connections move.
    in_maintenance: BTreeSet<String>,
    /// Whether the CIB manager serves schemas, or `None` until the first connection needs to know.
    serves_schemas: Option<bool>,
    codec: Codec,
}

impl RemoteNodes {
    pub(crate) fn new(codec: Codec) -> Self {
        Self {
            by_key: BTreeMap::new(),
            in_maintenance: BTreeSet::new(),
            serves_schemas: None,
            codec,
        }
    }

    pub(crate) fn deadline(&self) -> Option<Mono> {
        self.by_key.values().filter_map(RemoteNode::deadline).min()
    }

    /// [FENCE-32] The connected remote nodes other than guests, each with whether it has a watchdog.
    /// systemd stops sbd as soon as a node begins to shut down, while its services are still running.
    pub(crate) fn watchdogs(&self, executors: &Executors) -> impl Iterator<Item = (&str, bool)> {
        let all = self.by_key.iter();
        let connected =
            all.filter(|(_, it)| it.connection.is_active() && !it.connection.is_guest());
        connected.map(|(key, node)| {
            let is_unguarded = node.is_shutting_down && !executors.is_remote_empty(key);
            let lacks_watchdog = node.lacks_watchdog || node.sessions.is_sbd_denied;
            (node.name.as_str(), !lacks_watchdog && !is_unguarded)
        })
    }

    /// Handles `crm_node --remove`.
    pub(crate) fn forget(&mut self, name: &str) {
        self.in_maintenance.remove(&name.to_ascii_lowercase());
    }

    /// Sends a request of a node's resources to its executor.
    pub(crate) fn send_request(&mut self, rt: &mut Runtime, key: &str, id: i32, text: &[u8]) {
        let node = self.by_key.get_mut(key).filter(|node| node.connection.is_active());
        if let Some((stream, request)) = node.and_then(|n| n.stream.as_mut()).zip(parse(text).ok())
        {
            stream.request(rt, id, request);
        }
    }

    /// Sends a message to a proxied client of the controller. Returns false for any other client.
    pub(crate) fn send_to_client(
        &mut self,
        rt: &mut Runtime,
        id: &str,
        message: &Document,
    ) -> bool {
        let proxy = proxy::node_of_client(id).and_then(|key| self.proxy(rt, key));
        proxy.is_some_and(|mut proxy| proxy.send_to_client(id, message))
    }

    /// Handles an input from the local daemon of a proxied session.
    pub(crate) fn on_daemon(
        &mut self,
        rt: &mut Runtime,
        key: &str,
        id: &str,
        input: LinkInput<'_>,
    ) {
        if let Some(mut proxy) = self.proxy(rt, key) {
            proxy.on_daemon(id, input);
        }
    }

    /// The queue to the daemon of a session is full.
    pub(crate) fn on_blocked(&mut self, rt: &mut Runtime, key: &str, session: &str) {
        if let Some(mut proxy) = self.proxy(rt, key) {
            proxy.refuse(session, "the daemon is not reading its requests");
        }
    }

    /// Handles the CIB manager's reply to a request for schemas.
    pub(crate) fn on_schema_reply(&mut self, reply: &CibReply) {
        // A CIB manager that knows the operation may still not know the version.
        self.serves_schemas = Some(reply.is_ok() || reply.rc == EPROTO);
    }

    fn proxy<'a>(&'a mut self, rt: &'a mut Runtime, key: &str) -> Option<Proxy<'a>> {
        let RemoteNode { name, stream, sessions, .. } = self.by_key.get_mut(key)?;
        Some(Proxy { sessions, rt, stream: stream.as_mut()?, codec: self.codec, node: name })
    }
}

pub(crate) struct Remote<'a> {
    pub(crate) state: &'a mut RemoteNodes,
    pub(crate) status: RemoteStatus<'a>,
    pub(crate) executors: &'a mut Executors,
    pub(crate) watchdog: &'a WatchdogCheck,
}

impl Remote<'_> {
    /// Executes or cancels an action of the connection resource `name`.
    pub(crate) fn on_request(&mut self, name: &str, request: ConnectionRequest) {
        if !status::is_valid_name(self.status.nodes, name) {
            return self.refuse(name, &request);
        }
        if self.state.serves_schemas.is_none() {
            self.query_schema_support();
        }
        let key = name.to_ascii_lowercase();
        let node = self.state.by_key.entry(key.clone()).or_default();
        name.clone_into(&mut node.name);
        self.drive(&key, |connection, now| connection.request(now, request));
    }

    /// Handles an input from a node's stream. Returns a request that the controller must route.
    pub(crate) fn on_stream(&mut self, key: &str, input: LinkInput<'_>) -> Option<Document> {
        match input {
            LinkInput::Connected => {
                let node = self.state.by_key.get_mut(key)?;
                let serves_schemas = self.state.serves_schemas.unwrap_or(true);
                node.stream.as_mut()?.register(self.status.rt, &node.name, serves_schemas);
            }
            LinkInput::Frame(frame) => return self.on_frame(key, frame),
            LinkInput::Closed(reason) => {
                self.lose(key, &format!("Lost connection to remote executor: {reason}"));
            }
        }
        None
    }

    pub(crate) fn on_dial_failed(&mut self, key: &str, error: DialError, reason: &str) {
        if error == DialError::Unreachable {
            return self.lose(key, reason);
        }
        let text = format!("Could not connect to Pacemaker Remote node {key}: {reason}");
        self.status.rt.log(Level::Error, text);
        self.drive(key, |connection, now| connection.on_key_error(now, reason));
    }

    pub(crate) fn on_timeout(&mut self) {
        let now = self.status.rt.now().mono;
        let is_due = |deadline: Option<Mono>| deadline.is_some_and(|at| at <= now);
        let due = self.state.by_key.iter().find(|(_, node)| is_due(node.deadline()));
        let Some((key, node)) = due.map(|(key, node)| (key.clone(), node)) else { return };
        if is_due(node.connection.deadline()) {
            self.drive(&key, Connection::on_timeout);
        } else {
            self.lose(&key, "Remote executor did not reply to a request in time");
        }
    }

    /// Fails the connection of a node that was fenced. Such a node does not close its stream, and
    /// the monitor could take long to notice. Without a monitor, the scheduler would keep sending
    /// it actions, and fence it again when they fail.
    pub(crate) fn on_fenced(&mut self, name: &str) {
        let reason = "Remote node was fenced";
        self.executors.note_fencing(name);
        self.drive(&name.to_ascii_lowercase(), |connection, now| {
            connection.on_lost(now, Loss::Fenced, reason);
        });
        if let Some(local) = self.executors.local() {
            local.connection_failed(self.status.rt.now(), name, reason);
        }
    }

    /// [FENCE-34] Drops the connection to a node that only its watchdog can fence.
    pub(crate) fn disconnect_for_watchdog(&mut self, name: &str) {
        let key = name.to_ascii_lowercase();
        if self.state.by_key.get(&key).is_some_and(|node| node.connection.is_active()) {
            self.lose(&key, "Disconnected so that the node's watchdog resets it");
        }
    }

    /// Handles `remote_state`. It also completes a migration whose source cannot reach the node.
    pub(crate) fn on_announcement(&mut self, message: NodeRef<'_>) {
        if let Some(name) = status::on_announcement(self.status.rt, self.status.nodes, message) {
            self.executors.note_return(name);
            self.drive(&name.to_ascii_lowercase(), Connection::on_announced_host);
        }
    }

    /// Handles `maintenance_nodes`.
    pub(crate) fn on_maintenance(&mut self, message: NodeRef<'_>) {
        let list = data(message).and_then(|action| action.child("maintenance"));
        for entry in list.into_iter().flat_map(NodeRef::elements) {
            let Some(name) = entry.xml_id() else { continue };
            let key = name.to_ascii_lowercase();
            let is_on = entry.attr("node_in_maintenance").is_some_and(is_true);
            // The scheduler announces only differences from the CIB, so the CIB must get the flag
            // even while the node has no host.
            let is_host = self.state.by_key.get(&key).is_some_and(|n| n.connection.is_active());
            if is_host
                || (self.status.fsm.is_dc() && status::is_valid_name(self.status.nodes, name))
            {
                self.status.set_maintenance(name, is_on);
            }
            if is_on {
                self.state.in_maintenance.insert(key);
            } else {
                self.state.in_maintenance.remove(&key);
            }
        }
    }

    /// Has all connected nodes check their watchdogs, because the settings may have changed.
    pub(crate) fn check_watchdogs(&mut self) {
        for node in self.state.by_key.values_mut() {
            check_watchdog(&mut self.status, self.watchdog, node);
        }
    }

    /// [FENCE-32] Withdraws the watchdogs of the nodes that stay connected until this controller exits,
    /// as in maintenance mode. They can then be stopped without a reset.
    pub(crate) fn release_watchdogs(&mut self) {
        for (key, node) in self.state.by_key.iter_mut().filter(|(_, it)| it.is_relied_on) {
            node.lacks_watchdog |= !self.executors.is_remote_empty(key);
            release_watchdog(self.status.rt, node);
        }
    }

    /// Asks the CIB manager whether it serves schemas. The connection's probe usually triggers
    /// this, so the reply arrives before any registration.
    fn query_schema_support(&mut self) {
        self.state.serves_schemas = Some(true);
        let version = element("schema", &[("version", "pacemaker-3.10")]);
        let data = Some(version.root());
        let request = CibRequest { data, ..CibRequest::local(Operation::Schemas) };
        self.status.cib.send(self.status.rt, request, Purpose::SchemaSupport);
    }

    fn on_frame(&mut self, key: &str, frame: &Frame) -> Option<Document> {
        let now = self.status.rt.now();
        let node = self.state.by_key.get_mut(key)?;
        match node.stream.as_mut()?.receive(self.status.rt, frame) {
            Ok(Received::Registered(greeting)) => {
                (node.greeting, node.lacks_watchdog) = (greeting, false);
                self.drive(key, Connection::on_registered);
            }
            Ok(Received::Reply(id)) => {
                self.executors.remote(key)?.on_response(now, id, &frame.body);
            }
            Ok(Received::ActionResult) if node.connection.is_active() => {
                self.executors.remote(key)?.on_notification(now, &frame.body);
            }
            Ok(Received::Poke) => self.drive(key, Connection::on_poke),
            Ok(Received::NewClient) if node.connection.on_other_host(now.mono) => self.perform(key),
            Ok(Received::NewClient) => self.lose(key, "Another client took over the connection"),
            Ok(Received::Proxy(message)) => return self.on_proxy(key, message.root()),
            Ok(Received::ActionResult | Received::Ignored) => {}
            Err(error) => self.lose(key, &error.to_string()),
        }
        None
    }

    fn on_proxy(&mut self, key: &str, message: NodeRef<'_>) -> Option<Document> {
        if message.attr("lrmd_ipc_op") == Some("shutdown_req") {
            self.state.by_key.get_mut(key)?.lacks_watchdog = message.attr(LACKS_WATCHDOG).is_some();
            self.on_shutdown_request(key);
            return None;
        }
        let open: usize = self.state.by_key.values().map(|node| node.sessions.len()).sum();
        self.state.proxy(self.status.rt, key)?.on_message(message, open < SESSIONS_MAX)
    }

    /// Answers a remote executor's request to shut down, which is refused in maintenance mode.
    /// After an acknowledgement, the executor runs until its connection is stopped.
    fn on_shutdown_request(&mut self, key: &str) {
        let RemoteStatus { rt, attrd, .. } = &mut self.status;
        let Some(RemoteNode {
            name, stream: Some(stream), is_shutting_down, lacks_watchdog, ..
        }) = self.state.by_key.get_mut(key)
        else {
            return;
        };
        rt.log(Level::Notice, format!("{name} requested shutdown of its remote connection"));
        *is_shutting_down = true;
        let answer = if self.state.in_maintenance.contains(key) {
            rt.log(Level::Notice, format!("Not stopping resources on {name}: it is unmanaged"));
            *lacks_watchdog = true;
            "shutdown_nack"
        } else {
            let time = rt.epoch_s().to_string();
            attrd.set_on(rt, name, true, "shutdown", Some(&time));
            "shutdown_ack"
        };
        stream.answer_shutdown(rt, answer);
    }

    /// Gives up a stream, or an attempt to open one.
    fn lose(&mut self, key: &str, reason: &str) {
        let Some(RemoteNode { name, connection, .. }) = self.state.by_key.get(key) else { return };
        let is_unmanaged = self.state.in_maintenance.contains(key);
        let (level, event) = match (connection.is_active(), is_unmanaged) {
            (false, _) => (Level::Info, "Not connected to"),
            (true, false) => (Level::Error, "Lost connection to"),
            (true, true) => (Level::Notice, "Disconnected from unmanaged"),
        };
        self.status.rt.log(level, format!("{event} Pacemaker Remote node {name}: {reason}"));
        let loss = if is_unmanaged { Loss::Unmanaged } else { Loss::Dropped };
        self.drive(key, |connection, now| connection.on_lost(now, loss, reason));
    }

    /// Completes an action of a connection resource whose ID is invalid. Such a resource is never
    /// active, so its stop succeeds.
    fn refuse(&mut self, name: &str, request: &ConnectionRequest) {
        let reason = "The ID of a remote connection must be a valid name that no cluster node has";
        let (call, exit, status) = match request {
            ConnectionRequest::Cancel(call) => (*call, ocf::OK, ExecStatus::Cancelled),
            ConnectionRequest::Execute(action) => match action.task {
                Task::Monitor => (action.call, ocf::NOT_RUNNING, ExecStatus::Done),
                Task::Stop => (action.call, ocf::OK, ExecStatus::Done),
                _ => (action.call, ocf::NOT_CONFIGURED, ExecStatus::Done),
            },
        };
        let result = ConnectionResult { exit, status, reason: Some(reason.to_owned()) };
        if let Some(local) = self.executors.local() {
            local.connection_result(self.status.rt.now(), name, call, result);
        }
    }

    /// Gives an input to a node's connection, and performs the effects.
    fn drive(&mut self, key: &str, input: impl FnOnce(&mut Connection, Mono)) {
        if let Some(node) = self.state.by_key.get_mut(key) {
            input(&mut node.connection, self.status.rt.now().mono);
            self.perform(key);
        }
    }

    fn perform(&mut self, key: &str) {
        let Self { state, status, executors, watchdog } = self;
        let Some(node) = state.by_key.get_mut(key) else { return };
        let now = status.rt.now();
        while let Some(effect) = node.connection.poll() {
            let name = &node.name;
            match effect {
                Effect::Dial { server, port, timeout } => {
                    let host = server.unwrap_or_else(|| name.clone());
                    node.address = cib_status::remote_address(&host, port);
                    let port = port.unwrap_or_else(|| status.rt.machine().remote_port());
                    node.is_shutting_down = false;
                    node.stream = Some(Stream::dial(status.rt, key, host, port, timeout));
                }
                Effect::Poke => node.stream.iter_mut().for_each(|stream| stream.poke(status.rt)),
                Effect::Close => {
                    node.sessions.close(status.rt);
                    node.stream.take().into_iter().for_each(|stream| stream.close(status.rt));
                }
                Effect::Attach => {
                    let claims = std::mem::take(&mut node.greeting.claims);
                    let claims = node.greeting.keeps_claims.then_some(claims);
                    executors.attach_remote(status.rt, name, claims);
                    check_watchdog(status, watchdog, node);
                }
                Effect::Detach(pending) => {
                    node.stream.iter_mut().for_each(Stream::abandon_requests);
                    executors.remote(key).into_iter().for_each(|all| all.detach(now, pending));
                }
                Effect::NodeUp => {
                    let is_respawned = executors.local().is_some_and(|it| !it.executor_is_new);
                    status.node_up(name, &node.address, &node.greeting, is_respawned);
                    executors.remote(key).into_iter().for_each(|all| all.write_claims(now));
                }
                Effect::NodeMoved => {
                    let is_erased = status.node_moved(name, &node.greeting);
                    let resources = executors.remote(key).filter(|_| is_erased);
                    resources.into_iter().for_each(|all| all.write_claims(now));
                }
                Effect::Reprobe => status.force_probes(name),
                Effect::NodeDown => {
                    status.node_down(name, std::mem::take(&mut node.is_shutting_down));
                }
                Effect::LastAnswer(at) => {
                    let previous_run_ms =
                        u64::try_from(now.mono.since(at).as_millis()).unwrap_or(0);
                    let resource = name.clone();
                    status.rt.journal(&Event::MonitorChanged { resource, previous_run_ms });
                }
                Effect::Report(call, result) => {
                    if let Some(local) = executors.local() {
                        local.connection_result(now, name, call, result);
                    }
                }
                Effect::ReportStop => {
                    executors.local().into_iter().for_each(|all| all.connection_stopped(now, name));
                }
            }
        }
        if node.connection.is_unused() {
            state.by_key.remove(key);
        }
    }
}

/// [REM-7] Asks a connected remote node to check its watchdog, because with watchdog fencing the
/// cluster assumes that a lost node resets itself. A guest is exempt: it is fenced by stopping its
/// resource.
fn check_watchdog(status: &mut RemoteStatus<'_>, watchdog: &WatchdogCheck, node: &mut RemoteNode) {
    let is_checked = node.connection.is_active() && !node.connection.is_guest();
    if let Some(stream) = node.stream.as_mut().filter(|_| is_checked)
        && let Some(timeout) = watchdog.timeout_for(status.options, &node.name)
    {
        stream.check_watchdog(status.rt, &timeout);
        node.is_relied_on = true;
    }
    if !watchdog.is_used_for(status.options, &node.name) {
        release_watchdog(status.rt, node);
    }
}

/// [RMD-13] A check of 0 shows the node that the cluster does not rely on its watchdog.
fn release_watchdog(rt: &mut Runtime, node: &mut RemoteNode) {
    if std::mem::take(&mut node.is_relied_on)
        && let Some(stream) = &mut node.stream
    {
        stream.check_watchdog(rt, "0");
    }
}
