//! The state of one executor's resources, and the handling of that executor's messages.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use agents::MetadataCache;
use agents::alerts::{Alert, Event, Timestamp};
use agents::standard::AgentSettings;
use claims::Ledger;
use ha_xml::Document;
use pcmk_proto::executor::{HAS_CLAIMS, Reply};
use pcmk_types::Task;
use pcmk_types::codes::LegacyCode;
use pcmk_types::time::{LocalClock, Time};
use sansio::Now;
use sansio::edge::Level;

use crate::local_resources::link::{Link, PendingRequest, State};
use crate::local_resources::op::{ActiveOp, Agent, DeferredResult, Op};
use crate::local_resources::output::Output;
use crate::local_resources::pending::{CibRequests, RunningQueries};
use crate::local_resources::request::{Deletion, QueuedRequest};
use crate::local_resources::resource_history::ResourceHistory;

/// An executor of at most this uptime was started by the same pacemakerd as the controller.
const MAX_NEW_EXECUTOR_UPTIME_S: u32 = 5;

/// The node that an executor runs on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Node {
    pub(crate) name: String,
    /// The node's ID in the CIB: the number of a cluster node, or the name of a remote node.
    pub(crate) id: String,
    pub(crate) is_remote: bool,
}

/// The parts of the controller's state that affect its resources. The owner passes each change to
/// [`LocalResources::set_controller_state`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ControllerState {
    /// The controller has joined, or is a DC that has completed its join round (`S_NOT_DC`,
    /// `S_POLICY_ENGINE`, `S_TRANSITION_ENGINE`). Otherwise only stops and notifications are
    /// executed.
    pub(crate) is_settled: bool,
    /// The node is shutting down (`R_SHUTDOWN`), so no resource is started.
    pub(crate) is_shutting_down: bool,
    /// The CIB has no primary (`S_ELECTION`, `S_PENDING`), so updates are local.
    pub(crate) has_no_primary: bool,
    /// The cluster option `shutdown-lock`.
    pub(crate) has_shutdown_lock: bool,
    /// The DC is a Systole up to release 549456fe.
    pub(crate) has_early_systole_dc: bool,
    /// The DC's feature set, or an empty string if it is unknown.
    pub(crate) dc_feature_set: String,
}

/// What is known about a resource's registration with the executor.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Registration {
    /// A query is pending.
    Querying,
    Absent,
    Registered(Agent),
}

/// The resources of one executor: their requests, running actions, history and claims.
#[derive(Debug)]
pub(crate) struct LocalResources {
    pub(crate) node: Node,
    /// The node of this controller. It differs from `node` if that is a remote node.
    pub(crate) host: Node,
    pub(crate) controller_state: ControllerState,
    pub(crate) agent_settings: AgentSettings,
    pub(crate) link: Link,
    pub(crate) registered: BTreeMap<String, Registration>,
    /// The requests that cannot be executed yet, in the order of their arrival.
    pub(crate) queue: VecDeque<QueuedRequest>,
    /// The actions that the executor has accepted, by resource and call ID.
    pub(crate) active: BTreeMap<(String, i32), ActiveOp>,
    /// Results that have arrived before a response that they depend on: the action's call ID, or
    /// the resource's registration. Events and responses are not ordered relative to each other.
    pub(crate) early_results: Vec<Op>,
    /// Results that wait for a metadata query before they are recorded.
    pub(crate) deferred_results: Vec<DeferredResult>,
    pub(crate) history: BTreeMap<String, ResourceHistory>,
    pub(crate) claims: Ledger,
    /// The timeouts of the actions that were running when their claims were refreshed, by resource.
    pub(crate) timeouts_at_refresh_ms: BTreeMap<String, i32>,
    /// [CLAIM-18] The resources whose claims were settled and configured at their last refresh.
    pub(crate) refreshed_while_configured: BTreeSet<String>,
    /// The awaited notifications that the CIB shows, by resource and task, with their nodes.
    pub(crate) reported_notifications: BTreeMap<(String, Task), String>,
    /// Whether the executor keeps claims. Upstream's does not.
    pub(crate) executor_keeps_claims: bool,
    pub(crate) executor_is_new: bool,
    /// The deletions that wait for a running action to complete.
    pub(crate) deletions: Vec<Deletion>,
    pub(crate) metadata: MetadataCache,
    pub(crate) metadata_queries: RunningQueries,
    pub(crate) cib_requests: CibRequests,
    /// The call ID of the latest action on a connection resource.
    pub(crate) last_connection_call: i32,
    alerts: Vec<Alert>,
    zone_name: Option<agents::alerts::ZoneName>,
    pub(crate) out: VecDeque<Output>,
}

impl LocalResources {
    /// Creates the state for the local executor, which is not connected yet.
    #[cfg(test)]
    pub(crate) fn new(node: Node) -> Self {
        Self::reached_from(node.clone(), node)
    }

    /// Creates the state for the executor of `node`, as used by the controller on `host`.
    pub(crate) fn reached_from(host: Node, node: Node) -> Self {
        let root = "/usr/lib/ocf".to_owned();
        let path = ("PATH".to_owned(), "/sbin:/bin:/usr/sbin:/usr/bin".to_owned());
        let agent_settings = AgentSettings {
            ocf_path: format!("{root}/resource.d"),
            ocf_root: root,
            environment: vec![path],
            ..AgentSettings::default()
        };
        Self {
            node,
            host,
            controller_state: ControllerState::default(),
            agent_settings,
            link: Link::default(),
            registered: BTreeMap::new(),
            queue: VecDeque::new(),
            active: BTreeMap::new(),
            early_results: Vec::new(),
            deferred_results: Vec::new(),
            history: BTreeMap::new(),
            claims: Ledger::default(),
            timeouts_at_refresh_ms: BTreeMap::new(),
            refreshed_while_configured: BTreeSet::new(),
            reported_notifications: BTreeMap::new(),
            executor_keeps_claims: false,
            executor_is_new: false,
            deletions: Vec::new(),
            metadata: MetadataCache::default(),
            metadata_queries: RunningQueries::default(),
            cib_requests: CibRequests::default(),
            last_connection_call: 0,
            alerts: Vec::new(),
            zone_name: None,
            out: VecDeque::new(),
        }
    }

    /// Adds variables to the environment in which agents print their metadata. As in the executor,
    /// `OCF_RA_PATH` also sets the search path for agents.
    pub(crate) fn inherit_environment(&mut self, variables: &[(String, String)]) {
        for (name, value) in variables {
            if name == "OCF_RA_PATH" && !value.is_empty() {
                self.agent_settings.ocf_path.clone_from(value);
            }
            self.agent_settings.environment.retain(|(existing, _)| existing != name);
            self.agent_settings.environment.push((name.clone(), value.clone()));
        }
    }

    pub(crate) fn set_controller_state(&mut self, controller_state: ControllerState) {
        self.controller_state = controller_state;
    }

    /// Registers with the executor after the connection to it has been opened.
    pub(crate) fn on_connected(&mut self, _: Now) {
        self.link.open(&mut self.out);
    }

    /// Whether the controller has registered with the executor and has read its claims.
    pub(crate) fn is_ready(&self) -> bool {
        self.link.state == State::Ready
    }

    /// Handles the loss of the local executor. Its pending actions have failed, unless the node is
    /// shutting down. [LRM-18] A monitor has not, because the next controller probes each claim.
    pub(crate) fn on_disconnected(&mut self, now: Now, reason: &str) {
        self.log(Level::Warning, format!("Lost connection to the executor: {reason}"));
        let is_shutting_down = self.controller_state.is_shutting_down;
        let spares_monitors = self.executor_keeps_claims;
        self.close_link(now, |op| {
            !(is_shutting_down || spares_monitors && op.action == Task::Monitor)
        });
    }

    /// Ends all that depends on the connection. Pending actions fail if `fails` selects them, and
    /// are dropped otherwise. Deletions and queued requests fail.
    pub(crate) fn close_link(&mut self, now: Now, fails: impl Fn(&Op) -> bool) {
        let unanswered = self.link.close();
        self.flush_deferred(now, |_| true);
        let registered = std::mem::take(&mut self.registered);
        self.early_results.clear();
        let mut ops: Vec<(Op, Option<ActiveOp>)> = Vec::new();
        for request in unanswered {
            match request {
                PendingRequest::Execute(active) => ops.push((active.op, None)),
                PendingRequest::Unregister(deletion) => self.deletions.push(*deletion),
                _ => {}
            }
        }
        let active = std::mem::take(&mut self.active);
        ops.extend(active.into_values().map(|active| (active.op.clone(), Some(active))));
        for (op, active) in ops.into_iter().filter(|(op, _)| fails(op)) {
            let agent = match registered.get(&op.rsc) {
                Some(Registration::Registered(agent)) => Some(agent.clone()),
                Some(Registration::Querying | Registration::Absent) | None => None,
            };
            self.fail_pending(now, op, agent, active);
        }
        for deletion in std::mem::take(&mut self.deletions) {
            self.complete_deletion(now, deletion, NOT_CONNECTED);
        }
        self.refuse_queued(now);
    }

    /// Handles the executor's response to an [`Output::ExecutorRequest`].
    pub(crate) fn on_response(&mut self, now: Now, id: i32, text: &[u8]) {
        let Some(request) = self.link.take_request(id) else {
            return self
                .log(Level::Debug, format!("Ignoring executor reply to unknown request {id}"));
        };
        let doc = match Document::parse(text) {
            Ok(doc) => doc,
            Err(why) => {
                let text = format!("Could not parse reply from the executor: {why}");
                self.log(Level::Error, text);
                Document::new("lrmd_reply").expect("a name of XML")
            }
        };
        let rc = Reply(doc.root()).rc().unwrap_or(NO_MESSAGE);
        match request {
            PendingRequest::RegisterClient => self.on_client_registered(rc, doc.root()),
            PendingRequest::Claims => self.on_claims(doc.root()),
            PendingRequest::Info(rsc) => self.on_resource_info(now, &rsc, rc, doc.root()),
            PendingRequest::Register(rsc) => self.on_resource_registered(&rsc, rc),
            PendingRequest::Execute(active) => self.on_execute_reply(now, *active, rc),
            PendingRequest::Cancel { rsc, call } => self.on_cancel_reply(now, rsc, call, rc),
            PendingRequest::Unregister(deletion) => self.on_unregistered(now, *deletion, rc),
            PendingRequest::Alert(id) if rc < 0 => {
                let why = LegacyCode(rc).text();
                self.log(Level::Warning, format!("Alert {id} was not sent: {why}"));
            }
            PendingRequest::Alert(_) | PendingRequest::Arrival => {}
        }
    }

    fn on_client_registered(&mut self, rc: i32, reply: ha_xml::NodeRef<'_>) {
        let has_claims = reply.attr(HAS_CLAIMS);
        self.executor_keeps_claims = has_claims.is_some();
        let uptime_s = reply.attr("uptime").and_then(|text| text.parse::<u32>().ok());
        self.executor_is_new =
            uptime_s.is_some_and(|uptime_s| uptime_s <= MAX_NEW_EXECUTOR_UPTIME_S);
        if rc == 0 && has_claims == Some("true") {
            return self.link.claims(&mut self.out, "");
        } else if rc == 0 {
            return self.become_ready();
        }
        let why = format!("The executor rejected the connection: {}", LegacyCode(rc).text());
        self.out.push_back(Output::Failed { why });
    }

    /// Handles a notification from the executor.
    pub(crate) fn on_notification(&mut self, now: Now, text: &[u8]) {
        let doc = match Document::parse(text) {
            Ok(doc) => doc,
            Err(why) => {
                let text = format!("Could not parse notification from the executor: {why}");
                return self.log(Level::Error, text);
            }
        };
        let Some(op) = Op::from_notification(doc.root()) else { return };
        let is_accepted = self.active.contains_key(&(op.rsc.clone(), op.call_id));
        if !is_accepted && self.link.is_unconfirmed(&op) {
            return self.early_results.push(op);
        }
        let registration = self.registered.get(&op.rsc);
        if !op.is_deleted && matches!(registration, None | Some(Registration::Querying)) {
            // An earlier controller on this node has requested the action.
            if registration.is_none() {
                self.query_registration(&op.rsc);
            }
            return self.early_results.push(op);
        }
        if self.is_forgotten_monitor(&op) {
            let text = format!("Cancelling {}, which a previous host has started", op.op_key());
            self.log(Level::Info, text);
            // A result from before the probe may have left an entry, which shows it as active.
            self.delete_entry(&op.rsc, &op.op_key(), op.call_id);
            return self.link.cancel(&mut self.out, &op);
        }
        self.on_result(now, op, None, None);
    }

    /// [REM-33] Whether a result is that of a previous host's monitor on a remote node, which the
    /// scheduler has not requested again since this host probed the resource or changed its role.
    fn is_forgotten_monitor(&self, op: &Op) -> bool {
        self.node.is_remote
            && op.interval_ms > 0
            && !op.is_cancelled()
            && self.last_result(&op.rsc).is_some_and(|last| last.call_id > op.call_id)
            && self.in_flight(&op.rsc).all(|own| own.op_key() != op.op_key())
    }

    /// Replaces the configured alerts, after a change of the CIB or of a rule's result. `zone_name`
    /// gives the abbreviation of the local time zone.
    pub(crate) fn set_alerts(
        &mut self,
        list: Vec<Alert>,
        zone_name: Option<agents::alerts::ZoneName>,
    ) {
        self.alerts = list;
        self.zone_name = zone_name;
    }

    /// Runs the alert agents that select this event. The owner calls this for node and fencing
    /// events. Resource results are passed here internally.
    pub(crate) fn send_alerts(&mut self, now: Now, event: &Event<'_>) {
        if (self.link.state == State::Off && !self.node.is_remote) || self.alerts.is_empty() {
            return;
        }
        let clock = LocalClock { epoch_s: seconds(now), utc_offset_s: now.utc_offset_s };
        let microseconds = now.wall.0.rem_euclid(1_000_000_000) / 1000;
        let timestamp = Timestamp {
            time: Time::at(clock),
            microseconds: u32::try_from(microseconds).unwrap_or(0),
            zone: &agents::alerts::zone_abbreviation(Time::at(clock), self.zone_name),
        };
        for invocation in agents::alerts::alert_invocations(&self.alerts, event, &timestamp) {
            self.log(Level::Info, invocation.log_line(event));
            if self.node.is_remote {
                self.out.push_back(Output::Alert(invocation));
            } else {
                self.run_alert(&invocation);
            }
        }
    }

    pub(crate) fn poll_output(&mut self) -> Option<Output> {
        self.out.pop_front()
    }

    pub(crate) fn log(&mut self, level: Level, text: String) {
        self.out.push_back(Output::Log { level, text });
    }

    /// The actions of a resource that have been sent to the executor and have not completed.
    pub(crate) fn in_flight(&self, rsc: &str) -> impl Iterator<Item = &Op> {
        let own = self.active.range((rsc.to_owned(), i32::MIN)..=(rsc.to_owned(), i32::MAX));
        let all = own.map(|(_, active)| active).chain(self.link.unconfirmed());
        all.map(|active| &active.op).filter(move |op| op.rsc == rsc)
    }

    /// The agent that a resource is registered with.
    pub(crate) fn registered_agent(&self, rsc: &str) -> Option<&Agent> {
        match self.registered.get(rsc)? {
            Registration::Registered(agent) => Some(agent),
            Registration::Querying | Registration::Absent => None,
        }
    }
}

/// ENOTCONN
pub(crate) const NOT_CONNECTED: i32 = -107;
/// ENOMSG, for a response without a return code.
const NO_MESSAGE: i32 = -42;

/// Seconds since 1970.
pub(crate) fn seconds(now: Now) -> i64 {
    now.wall.0.div_euclid(1_000_000_000)
}
