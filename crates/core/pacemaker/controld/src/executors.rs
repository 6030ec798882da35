//! The executors that this controller drives, by node name. Each has the resource history of its
//! node. The local one has its link here, and `remote` carries the requests of the others.

mod metadata;

use std::collections::{BTreeMap, BTreeSet};

use crate::local_resources::{
    CibCall, ConnectionRequest, ControllerState, DirectReply, Invocation, LocalResources, Node,
    Output, Requester, ShutdownStatus,
};
use agents::alerts::Alert;
use cib::{CallOptions, Operation};
use claims::Ledger;
use ha_xml::NodeRef;
use messaging::ipc::Codec;
use sansio::edge::{Channel, Child, ChildEvent, Level};
use sansio::mutant;

use self::metadata::{Completed, MetadataQueries};
use crate::fsm::{Fsm, State};
use crate::links::attrd::AttrdLink;
use crate::links::cib::{CibLink, CibRequest, HistoryUpdate, Purpose};
use crate::links::ipc::{IpcLink, LinkInput, QUICK_ATTEMPTS, STARTUP_ATTEMPTS};
use crate::message::system;
use crate::nodes::status::{erase_entries, remote_state};
use crate::nodes::{LocalNode, Nodes};
use crate::options::Options;
use crate::runtime::{LinkId, Runtime, Timer};
use crate::xml::set_root;

const ATTEMPTS: u32 = QUICK_ATTEMPTS + STARTUP_ATTEMPTS;
/// Replaces the reply to a request that is too large to send: EMSGSIZE.
const TOO_LARGE: &[u8] = b"<lrmd_reply lrmd_rc='-90'/>";

/// What an executor has sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ExecutorEvent {
    Response,
    /// An action may have completed.
    Notification,
}

/// The result of [`Executors::step`].
#[derive(Debug)]
pub(crate) enum Step {
    Idle,
    Performed,
    /// The caller must route this reply to the sender of a request.
    Reply(Box<DirectReply>),
    /// The caller must act on the connection resource with this ID.
    Connection(String, ConnectionRequest),
    /// The caller must send a request to the executor of the remote node with this key.
    Remote {
        node: String,
        id: i32,
        text: Vec<u8>,
    },
}

/// What the resources of an executor act on.
pub(crate) struct ExecutorContext<'a> {
    pub(crate) rt: &'a mut Runtime,
    pub(crate) options: &'a Options,
    pub(crate) cib: &'a mut CibLink,
    pub(crate) attrd: &'a mut AttrdLink,
}

struct Executor {
    ipc: IpcLink,
    resources: LocalResources,
}

pub(crate) struct Executors {
    /// Added when the local node is known.
    local: Option<Executor>,
    host: Node,
    /// The resources of remote nodes, by node name in lower case.
    remote: BTreeMap<String, LocalResources>,
    controller_state: ControllerState,
    codec: Codec,
    /// The variables that agents inherit when they print their metadata.
    agent_environment: Vec<(String, String)>,
    alerts: Vec<Alert>,
    metadata: MetadataQueries,
    /// The nodes, in lower case, that were fenced and have not returned since. The value is whether
    /// a controller has started on the node since the fencing.
    fenced: BTreeMap<String, bool>,
    /// The nodes that were lost while their controller ran, until a controller returns there.
    lost: BTreeSet<String>,
}

impl Executors {
    pub(crate) fn new(codec: Codec) -> Self {
        Self {
            local: None,
            host: Node::default(),
            remote: BTreeMap::new(),
            controller_state: ControllerState::default(),
            codec,
            agent_environment: Vec::new(),
            alerts: Vec::new(),
            metadata: MetadataQueries::default(),
            fenced: BTreeMap::new(),
            lost: BTreeSet::new(),
        }
    }

    pub(crate) fn set_agent_environment(&mut self, variables: Vec<(String, String)>) {
        self.agent_environment = variables;
    }

    pub(crate) fn add_local(&mut self, rt: &Runtime, local: &LocalNode) {
        self.host = Node { name: local.name.clone(), id: local.id.to_string(), is_remote: false };
        let resources = self.new_resources(rt, self.host.clone());
        let ipc = IpcLink::new(LinkId::Executor, "lrmd", "the executor", self.codec);
        self.local = Some(Executor { ipc, resources });
    }

    pub(crate) fn connect_local(&mut self, rt: &mut Runtime) {
        if let Some(executor) = &mut self.local {
            executor.ipc.connect(rt);
        }
    }

    /// Whether the controller is registered with the local executor.
    pub(crate) fn is_local_ready(&self) -> bool {
        self.local.as_ref().is_some_and(|executor| executor.resources.is_ready())
    }

    /// The resources of the local node.
    pub(crate) fn local(&mut self) -> Option<&mut LocalResources> {
        self.local.as_mut().map(|executor| &mut executor.resources)
    }

    /// The resources of the remote node with this name in lower case.
    pub(crate) fn remote(&mut self, key: &str) -> Option<&mut LocalResources> {
        self.remote.get_mut(key)
    }

    pub(crate) fn is_remote_empty(&self, key: &str) -> bool {
        self.remote.get(key).is_some_and(LocalResources::is_empty)
    }

    /// Attaches the resources of a remote node that this controller has connected to. `claims` are
    /// those that its executor reported, if it keeps any, and are released if the node was fenced.
    pub(crate) fn attach_remote(&mut self, rt: &Runtime, name: &str, claims: Option<Ledger>) {
        let was_fenced = self.note_return(name);
        let resources = self.remote_or_new(rt, name);
        resources.executor_keeps_claims = claims.is_some();
        resources.attach(remote_node(name), claims.unwrap_or_default());
        if was_fenced {
            resources.release_claims();
        }
    }

    /// [CLAIM-7] Records that a node was fenced, which voids the claims that it may still have when
    /// it returns.
    pub(crate) fn note_fencing(&mut self, name: &str) {
        self.fenced.insert(name.to_ascii_lowercase(), false);
    }

    /// [CLAIM-16] Makes the clone instances here wait for the post-stop of a fenced node's
    /// instances. If the DC has scheduled the fencing, its transition sends that, and a report would
    /// only abort it.
    pub(crate) fn await_post_stop(&mut self, fenced: &str, is_scheduled: bool) {
        for (node, resources) in self.connected() {
            let is_owed =
                !node.eq_ignore_ascii_case(fenced) && resources.claims.on_node_fenced(fenced);
            if is_owed && !is_scheduled {
                resources.report_owed_notifications();
            }
        }
    }

    /// Records that a node's controller has joined or left the group. Only the DC sees a node's
    /// join, so the other nodes forget a fencing once the first controller after it has left again.
    pub(crate) fn note_controller(&mut self, name: &str, is_online: bool) {
        // [CLAIM-13] This node need not join again, so it reports the notifications at once.
        if is_online && self.lost.remove(name) {
            for (_, resources) in self.connected() {
                if resources.claims.on_node_returned(name) {
                    resources.report_owed_notifications();
                }
            }
        }
        let has_started = self.fenced.get_mut(&name.to_ascii_lowercase());
        if has_started.is_some_and(|has_started| std::mem::replace(has_started, is_online)) {
            self.note_return(name);
        }
    }

    /// Clears the record of a node's fencing. Returns whether the node was fenced since it last
    /// returned.
    pub(crate) fn note_return(&mut self, name: &str) -> bool {
        self.fenced.remove(&name.to_ascii_lowercase()).is_some()
    }

    pub(crate) fn note_loss(&mut self, name: &str) {
        self.lost.insert(name.to_owned());
    }

    /// The resources of each executor that is connected, with its key.
    pub(crate) fn connected(&mut self) -> impl Iterator<Item = (&str, &mut LocalResources)> {
        let local = self.local.as_mut().map(|executor| (&self.host.name, &mut executor.resources));
        let all = local.into_iter().chain(&mut self.remote);
        all.filter(|(_, resources)| resources.is_ready()).map(|(key, it)| (key.as_str(), it))
    }

    /// [REM-14] Writes the results on connected remote nodes again. A join may have replaced the
    /// CIB with one that lacks them, and a join confirmation has only the local node's history.
    pub(crate) fn rewrite_remote_histories(
        &mut self,
        rt: &mut Runtime,
        fsm: &Fsm,
        cib: &mut CibLink,
    ) {
        for resources in self.remote.values_mut().filter(|resources| resources.is_ready()) {
            let history = resources.history(rt.now()).0;
            let Some(name) = history.root().xml_id() else { continue };
            let mut state =
                remote_state(rt, fsm, name, Some(messaging::cluster::MembershipState::Member));
            set_root(&mut state, "node_fenced", "0");
            // Entries of an earlier host may be outdated, or prevail by a higher call ID. After a
            // migration, this leaves resources without entries, and the DC probes them once.
            erase_entries(rt, cib, name);
            let root = state.root().id();
            let _ = state.insert_copy(root, None, history.root());
            let description = format!("Update of the resource history of {name}");
            cib.update(rt, CibRequest::modify("status", &state), description);
        }
    }

    /// Cancels all recurring actions and returns what is left, if the local executor is connected.
    pub(crate) fn wind_down(&mut self, rt: &Runtime) -> Option<ShutdownStatus> {
        let local = self.local.as_mut().filter(|executor| executor.ipc.is_ready())?;
        let mut status = local.resources.wind_down(rt.now());
        for resources in self.remote.values_mut() {
            status.pending.extend(resources.wind_down(rt.now()).pending);
        }
        Some(status)
    }

    pub(crate) fn has_local_services(&self) -> bool {
        self.local.as_ref().is_some_and(|executor| executor.resources.has_services())
    }

    /// Whether the CIB manager has yet to confirm an update of any node's history.
    pub(crate) fn has_unwritten(&mut self) -> bool {
        self.all().any(|resources| resources.has_unwritten())
    }

    /// The actions that count for this node's job limit.
    pub(crate) fn pending_actions(&mut self) -> usize {
        self.all().map(|resources| resources.pending_actions()).sum()
    }

    /// Queries the local executor's registration of a queued action's resource in advance, so that
    /// the queries of a whole batch share one round trip.
    pub(crate) fn prepare(&mut self, nodes: &Nodes, action: NodeRef<'_>) {
        let rsc = action.child("primitive").and_then(NodeRef::xml_id);
        if let Some((rsc, resources)) = rsc.zip(self.local())
            && remote_target(nodes, action).is_none()
        {
            resources.prefetch_registration(rsc);
        }
    }

    /// Whether this controller can execute an action: false if it is for a remote node that is not
    /// connected here.
    pub(crate) fn reaches_node_of(&self, nodes: &Nodes, action: NodeRef<'_>) -> bool {
        remote_target(nodes, action).is_none_or(|name| {
            self.remote.get(&name.to_ascii_lowercase()).is_some_and(LocalResources::is_ready)
        })
    }

    /// [REM-1] Executes a request about a resource of the node that it names. If that is a remote
    /// node without a connection here, the request fails.
    pub(crate) fn invoke(
        &mut self,
        rt: &Runtime,
        nodes: &mut Nodes,
        task: &str,
        requester: &Requester,
        action: NodeRef<'_>,
    ) {
        // On the wire, a reprobe is called `probe_again`.
        let task = if task == "probe_again" { "reprobe" } else { task };
        let request = Invocation { task, requester, action: Some(action) };
        let is_known = |name: &str| self.remote.contains_key(&name.to_ascii_lowercase());
        let remote = remote_target(nodes, action)
            .filter(|name| is_known(name) || !mutant::active("REM-1/weaken"))
            .filter(|_| !mutant::active("REM-1/remove"));
        if let Some(name) = remote {
            return self.remote_or_new(rt, &nodes.canonical_name(name)).invoke(rt.now(), &request);
        }
        if task == "reprobe" && action.attr("on_node").is_none() {
            // A reprobe of all nodes reaches only cluster nodes. The client expects one reply.
            let system = system::TRANSITIONER.to_owned();
            let requester = &Requester { system, host: None, ..requester.clone() };
            for resources in self.remote.values_mut().filter(|resources| resources.is_ready()) {
                resources.invoke(rt.now(), &Invocation { requester, ..request });
            }
        }
        if let Some(resources) = self.local() {
            resources.invoke(rt.now(), &request);
        }
    }

    /// Clears the failures of a resource on the node that the action names.
    pub(crate) fn clear_failures(&mut self, rt: &Runtime, action: NodeRef<'_>) {
        let key = action.attr("on_node").unwrap_or_default().to_ascii_lowercase();
        let local = self.local.as_mut().map(|executor| &mut executor.resources);
        if let Some(resources) = self.remote.get_mut(&key).or(local) {
            resources.clear_failures(rt.now(), action);
        }
    }

    pub(crate) fn set_alerts(&mut self, rt: &Runtime, alerts: Vec<Alert>) {
        for resources in self.all() {
            resources.set_alerts(alerts.clone(), rt.machine().zone_name());
        }
        self.alerts = alerts;
    }

    /// Runs the alert agents for a node or fencing event.
    pub(crate) fn alert(&mut self, rt: &Runtime, event: &agents::alerts::Event<'_>) {
        if let Some(resources) = self.local() {
            resources.send_alerts(rt.now(), event);
        }
    }

    /// Updates the parts of the controller's state that decide which actions may run.
    pub(crate) fn follow_state(&mut self, fsm: &Fsm, options: &Options) {
        let state = fsm.state();
        let controller_state = ControllerState {
            is_settled: state.is_settled(),
            is_shutting_down: fsm.is_shutting_down(),
            has_no_primary: matches!(state, State::Election | State::Pending),
            has_shutdown_lock: options.shutdown_lock,
            has_early_systole_dc: options.has_early_systole_dc,
            dc_feature_set: fsm.dc_feature_set().to_string(),
        };
        if controller_state != self.controller_state {
            self.all()
                .for_each(|resources| resources.set_controller_state(controller_state.clone()));
            self.controller_state = controller_state;
        }
    }

    /// Handles an input from the local executor.
    pub(crate) fn handle(
        &mut self,
        rt: &mut Runtime,
        fsm: &Fsm,
        input: LinkInput<'_>,
    ) -> Option<ExecutorEvent> {
        let executor = self.local.as_mut()?;
        match input {
            LinkInput::Connected => {
                executor.ipc.mark_ready();
                executor.resources.on_connected(rt.now());
                None
            }
            LinkInput::Frame(frame) => {
                let (id, text) = executor.ipc.receive_text(rt, frame)?;
                if frame.channel == Channel::Response {
                    executor.resources.on_response(rt.now(), id, &text);
                    return Some(ExecutorEvent::Response);
                }
                executor.resources.on_notification(rt.now(), &text);
                Some(ExecutorEvent::Notification)
            }
            LinkInput::Closed(reason) => {
                executor.on_closed(rt, fsm, reason);
                None
            }
        }
    }

    pub(crate) fn on_child(&mut self, rt: &mut Runtime, child: Child, event: ChildEvent) {
        let completed = self.metadata.on_child(rt, child, event);
        self.deliver_metadata(rt, completed);
    }

    pub(crate) fn on_cib_reply(&mut self, rt: &Runtime, node: &str, id: u64, rc: i32) {
        if let Some(resources) = self.by_key(node) {
            resources.on_cib_reply(rt.now(), id, rc);
        }
    }

    /// Performs one queued output of any executor's resources.
    pub(crate) fn step(&mut self, context: ExecutorContext<'_>) -> Step {
        let ExecutorContext { rt, options, cib, attrd } = context;
        let Some((node, output)) = self.next_output() else { return Step::Idle };
        match output {
            Output::ExecutorRequest { id, text } if node != self.host.name => {
                return Step::Remote { node, id, text };
            }
            Output::ExecutorRequest { id, text } => {
                if let Some(executor) = &mut self.local
                    && !executor.ipc.send_numbered(rt, id, &text)
                {
                    executor.resources.on_response(rt.now(), id, TOO_LARGE);
                }
            }
            Output::Connection { rsc, request } => return Step::Connection(rsc, request),
            Output::Alert(invocation) => {
                self.local().into_iter().for_each(|all| all.run_alert(&invocation));
            }
            Output::QueryMetadata(query) => {
                let completed = self.metadata.start(rt, node, query);
                self.deliver_metadata(rt, completed);
            }
            Output::Cib(request) => write_history(rt, cib, node, &request),
            Output::Reply(reply) => return Step::Reply(Box::new(reply)),
            Output::TriggerScheduler => options.write_last_refresh(rt, cib),
            Output::ClearFailures { node, rsc, action, interval_ms, is_remote } => {
                let action = action.as_ref().map(|action| (action, interval_ms));
                attrd.clear_failures(rt, &node, &rsc, action, is_remote);
            }
            Output::Failed { why } => rt.fail(Level::Error, why),
            Output::Journal(event) => rt.journal(&event),
            Output::Log { level, text } => rt.log(level, text),
        }
        Step::Performed
    }

    fn deliver_metadata(&mut self, rt: &Runtime, completed: Option<Completed>) {
        if let Some(Completed { node, id, event }) = completed
            && let Some(resources) = self.by_key(&node)
        {
            resources.on_metadata(rt.now(), id, &event);
        }
    }

    /// The next queued output, with the key of its node. Remote nodes go first, so that a node's
    /// results precede the result of its connection's stop.
    fn next_output(&mut self) -> Option<(String, Output)> {
        let local = self.local.as_mut().map(|executor| (&self.host.name, &mut executor.resources));
        let mut all = self.remote.iter_mut().chain(local);
        all.find_map(|(key, resources)| resources.poll_output().map(|output| (key.clone(), output)))
    }

    fn all(&mut self) -> impl Iterator<Item = &mut LocalResources> {
        let local = self.local.as_mut().map(|executor| &mut executor.resources);
        local.into_iter().chain(self.remote.values_mut())
    }

    /// The resources of the node with this key: the local node's name, or a remote node's name in
    /// lower case.
    fn by_key(&mut self, key: &str) -> Option<&mut LocalResources> {
        if key == self.host.name { self.local() } else { self.remote(key) }
    }

    fn remote_or_new(&mut self, rt: &Runtime, name: &str) -> &mut LocalResources {
        let key = name.to_ascii_lowercase();
        let resources = self.remote.remove(&key).unwrap_or_else(|| {
            // Clients may name any node, so entries must not accumulate.
            self.remote.retain(|_, resources| !resources.is_unused());
            self.new_resources(rt, remote_node(name))
        });
        self.remote.entry(key).or_insert(resources)
    }

    fn new_resources(&self, rt: &Runtime, node: Node) -> LocalResources {
        let mut resources = LocalResources::reached_from(self.host.clone(), node);
        resources.inherit_environment(&self.agent_environment);
        resources.set_alerts(self.alerts.clone(), rt.machine().zone_name());
        resources.set_controller_state(self.controller_state.clone());
        resources
    }
}

fn remote_node(name: &str) -> Node {
    Node { name: name.to_owned(), id: name.to_owned(), is_remote: true }
}

/// The node that an action names, unless that is a cluster node.
fn remote_target<'a>(nodes: &Nodes, action: NodeRef<'a>) -> Option<&'a str> {
    let name = action.attr("on_node").filter(|name| !name.is_empty() && !nodes.is_local(name))?;
    (action.attr("router_node").is_some() || nodes.peer_named(name).is_none()).then_some(name)
}

impl Executor {
    /// [CTRL-32] Without its executor, a node can neither start nor stop anything. The controller
    /// exits, and the DC recovers the node's resources.
    fn on_closed(&mut self, rt: &mut Runtime, fsm: &Fsm, reason: &str) {
        let was_ready = self.ipc.mark_closed(rt);
        if fsm.is_stopping() {
            return;
        }
        if was_ready {
            self.resources.on_disconnected(rt.now(), reason);
        }
        if was_ready && !mutant::active("CTRL-32/remove") {
            rt.fail(Level::Critical, format!("Lost connection to local executor: {reason}"));
        } else if self.ipc.attempts() >= ATTEMPTS {
            let text =
                format!("Failed to connect to the local executor {ATTEMPTS} times: {reason}");
            rt.fail(Level::Error, text);
        } else {
            rt.arm(Timer::ExecutorRetry, self.ipc.retry_delay());
        }
    }
}

fn write_history(
    rt: &mut Runtime,
    cib: &mut CibLink,
    node: String,
    request: &crate::local_resources::CibRequest,
) {
    let id = (node, request.id);
    if let CibCall::Modify(status) = &request.call
        && !request.is_local
        && let Some(update) = HistoryUpdate::of(&status.0)
    {
        return cib.record(rt, update, id);
    }
    cib.send(rt, history_request(request), Purpose::Resources(vec![id]));
}

fn history_request(request: &crate::local_resources::CibRequest) -> CibRequest<'_> {
    let when = |is_set: bool, option| if is_set { option } else { CallOptions::NONE };
    let (operation, section, data, options) = match &request.call {
        CibCall::Modify(data) => (Operation::Modify, "status", Some(data), CallOptions::CAN_CREATE),
        CibCall::Delete(data) => (Operation::Delete, "status", Some(data), CallOptions::NONE),
        CibCall::DeletePath { xpath, multiple } => {
            let options = CallOptions::XPATH.union(when(*multiple, CallOptions::MULTIPLE));
            (Operation::Delete, xpath.as_str(), None, options)
        }
    };
    CibRequest {
        section: Some(section),
        data: data.map(|data| data.0.root()),
        user: request.user.as_deref(),
        ..CibRequest::new(operation)
    }
    .with(options)
    .with(when(request.is_local, CallOptions::SCOPE_LOCAL))
    .with(when(request.is_dry_run, CallOptions::DRY_RUN))
}
