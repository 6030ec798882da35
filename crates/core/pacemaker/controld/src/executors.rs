//! The executors that this controller drives, by node name. Each has a link and the resource
//! history of its node.

mod metadata;

use std::collections::BTreeMap;

use alerts::Alert;
use cib::{CallOptions, Operation};
use crm_ipc::Codec;
use ha_xml::NodeRef;
use local_resources::{Answer, Asker, CibCall, Invocation, LocalResources, Output, Standing};
use sansio::edge::{Channel, Child, ChildEvent, Level};
use sansio::mutant;

use self::metadata::{Completed, MetadataQueries};
use crate::fsm::{Fsm, State};
use crate::links::attrd::AttrdLink;
use crate::links::cib::{CibLink, CibRequest, Purpose};
use crate::links::ipc::{IpcLink, LinkInput, QUICK_ATTEMPTS};
use crate::nodes::LocalNode;
use crate::options::Options;
use crate::runtime::{LinkId, Runtime, Timer};

const ATTEMPTS: u32 = QUICK_ATTEMPTS + 30;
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
    Reply(Box<Answer>),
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
    by_node: BTreeMap<String, Executor>,
    /// The key of the local executor, which is added when the local node's name is known.
    local: String,
    codec: Codec,
    /// The variables that agents inherit when they print their metadata.
    agent_environment: Vec<(String, String)>,
    alerts: Vec<Alert>,
    metadata: MetadataQueries,
}

impl Executors {
    pub(crate) fn new(codec: Codec) -> Self {
        Self {
            by_node: BTreeMap::new(),
            local: String::new(),
            codec,
            agent_environment: Vec::new(),
            alerts: Vec::new(),
            metadata: MetadataQueries::default(),
        }
    }

    pub(crate) fn set_agent_environment(&mut self, variables: Vec<(String, String)>) {
        self.agent_environment = variables;
    }

    pub(crate) fn add_local(&mut self, rt: &Runtime, local: &LocalNode) {
        let name = local.name.clone();
        let node = local_resources::Node { name, id: local.id.to_string(), is_remote: false };
        let mut resources = LocalResources::new(node);
        resources.inherit_environment(&self.agent_environment);
        resources.set_alerts(self.alerts.clone(), rt.machine().zone_name());
        self.local.clone_from(&local.name);
        let id = LinkId::Executor(self.local.clone());
        let ipc = IpcLink::new(id, "lrmd", "the executor", self.codec);
        self.by_node.insert(self.local.clone(), Executor { ipc, resources });
    }

    pub(crate) fn connect_local(&mut self, rt: &mut Runtime) {
        if let Some(executor) = self.by_node.get_mut(&self.local) {
            executor.ipc.connect(rt);
        }
    }

    /// Whether the controller is registered with the local executor.
    pub(crate) fn is_local_ready(&self) -> bool {
        self.by_node.get(&self.local).is_some_and(|executor| executor.resources.is_ready())
    }

    /// The resources of the local node.
    pub(crate) fn local(&mut self) -> Option<&mut LocalResources> {
        self.by_node.get_mut(&self.local).map(|executor| &mut executor.resources)
    }

    /// The resources of the local node, if its executor is connected.
    pub(crate) fn connected_local(&mut self) -> Option<&mut LocalResources> {
        let executor = self.by_node.get_mut(&self.local)?;
        executor.ipc.is_ready().then_some(&mut executor.resources)
    }

    /// Executes a request about a resource of the local node.
    pub(crate) fn invoke(&mut self, rt: &Runtime, task: &str, asker: &Asker, action: NodeRef<'_>) {
        // On the wire, a reprobe is called `probe_again`.
        let task = if task == "probe_again" { "reprobe" } else { task };
        if let Some(resources) = self.local() {
            resources.invoke(rt.now(), &Invocation { task, asker, action: Some(action) });
        }
    }

    pub(crate) fn set_alerts(&mut self, rt: &Runtime, alerts: Vec<Alert>) {
        for executor in self.by_node.values_mut() {
            executor.resources.set_alerts(alerts.clone(), rt.machine().zone_name());
        }
        self.alerts = alerts;
    }

    /// Runs the alert agents for a node or fencing event.
    pub(crate) fn alert(&mut self, rt: &Runtime, event: &alerts::Event<'_>) {
        if let Some(resources) = self.local() {
            resources.tell_of(rt.now(), event);
        }
    }

    /// Updates the parts of the controller's state that decide which actions may run.
    pub(crate) fn follow_state(&mut self, fsm: &Fsm, options: &Options) {
        let state = fsm.state();
        for executor in self.by_node.values_mut() {
            executor.resources.set_standing(Standing {
                is_settled: *state == State::Member || state.is_scheduling_cycle(),
                is_leaving: fsm.is_shutting_down(),
                has_no_primary: matches!(state, State::Election | State::Pending),
                keeps_locks: options.shutdown_lock,
                dc_level: fsm.dc_feature_set().to_string(),
            });
        }
    }

    pub(crate) fn handle(
        &mut self,
        rt: &mut Runtime,
        fsm: &Fsm,
        node: &str,
        input: LinkInput<'_>,
    ) -> Option<ExecutorEvent> {
        let executor = self.by_node.get_mut(node)?;
        match input {
            LinkInput::Connected => {
                executor.ipc.mark_ready();
                executor.resources.connected(rt.now());
                None
            }
            LinkInput::Frame(frame) => {
                let (id, text) = executor.ipc.receive_text(rt, frame)?;
                if frame.channel == Channel::Response {
                    executor.resources.response(rt.now(), id, &text);
                    return Some(ExecutorEvent::Response);
                }
                executor.resources.event(rt.now(), &text);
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
        if let Some(executor) = self.by_node.get_mut(node) {
            executor.resources.cib_answered(rt.now(), id, rc);
        }
    }

    /// Performs one queued output of any executor's resources.
    pub(crate) fn step(&mut self, context: ExecutorContext<'_>) -> Step {
        let ExecutorContext { rt, options, cib, attrd } = context;
        let next = self.by_node.iter_mut().find_map(|(node, executor)| {
            executor.resources.poll_output().map(|output| (node.clone(), executor, output))
        });
        let Some((node, executor, output)) = next else { return Step::Idle };
        match output {
            Output::Ask { id, text } => {
                if !executor.ipc.send_numbered(rt, id, &text) {
                    executor.resources.response(rt.now(), id, TOO_LARGE);
                }
            }
            Output::Describe(query) => {
                let completed = self.metadata.start(rt, node, query);
                self.deliver_metadata(rt, completed);
            }
            Output::Cib(request) => {
                cib.send(rt, history_request(&request), Purpose::Resource { node, id: request.id });
            }
            Output::Tell(answer) => return Step::Reply(Box::new(answer)),
            Output::Refresh => options.write_last_refresh(rt, cib),
            Output::ClearFailures { node, rsc, action, interval_ms, is_remote } => {
                let action = action.as_deref().map(|action| (action, interval_ms));
                attrd.clear_failures(rt, &node, &rsc, action, is_remote);
            }
            Output::Failed { why } => rt.fail(Level::Error, why),
            Output::Log { level, text } => rt.log(level, text),
        }
        Step::Performed
    }

    fn deliver_metadata(&mut self, rt: &Runtime, completed: Option<Completed>) {
        if let Some(Completed { node, id, event }) = completed
            && let Some(executor) = self.by_node.get_mut(&node)
        {
            executor.resources.described(rt.now(), id, &event);
        }
    }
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
            self.resources.disconnected(rt.now(), reason);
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

fn history_request(request: &local_resources::CibRequest) -> CibRequest<'_> {
    let when = |is_set: bool, option| if is_set { option } else { CallOptions::NONE };
    let (operation, section, data, options) = match &request.call {
        CibCall::Modify(data) => (Operation::Modify, "status", Some(data), CallOptions::CAN_CREATE),
        CibCall::Delete(data) => (Operation::Delete, "status", Some(data), CallOptions::NONE),
        CibCall::DeletePath { xpath, multiple } => {
            let options = CallOptions::XPATH.with(when(*multiple, CallOptions::MULTIPLE));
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
