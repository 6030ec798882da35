//! The resources of one executor: what is known, and the ways in and out.

use std::collections::{BTreeMap, VecDeque};

use agents::Cache;
use agents::alerts::{Alert, Event, Moment};
use agents::standard::Places;
use claims::Ledger;
use ha_xml::{Document, NodeRef};
use pcmk_proto::executor::{HAS_CLAIMS, Reply};
use pcmk_types::Task;
use pcmk_types::codes::LegacyCode;
use pcmk_types::time::{Here, Time};
use sansio::Now;
use sansio::edge::Level;

use crate::local_resources::cib::Writes;
use crate::local_resources::deletion::Deletion;
use crate::local_resources::metadata::Questions;
use crate::local_resources::history::Record;
use crate::local_resources::invoke::Held;
use crate::local_resources::link::{Asked, Link, State};
use crate::local_resources::op::{Agent, Op, Parameters};
use crate::local_resources::output::Output;
use crate::local_resources::results::Late;

/// An executor of at most this uptime was started by the same pacemakerd as the controller.
const NEW_EXECUTOR_S: u32 = 5;

/// The node that an executor is on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Node {
    /// Its name.
    pub name: String,
    /// Its id in the CIB: of a cluster node its number, of a remote one its name.
    pub id: String,
    /// It is a remote node.
    pub is_remote: bool,
}

/// How its controller stands. To be said again whenever it changes
/// ([`LocalResources::set_standing`]).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Standing {
    /// Actions may begin: the controller is a member, or the DC that has a plan
    /// or makes one (`S_NOT_DC`, `S_POLICY_ENGINE`, `S_TRANSITION_ENGINE`).
    /// Otherwise only stops do.
    pub is_settled: bool,
    /// The node is shutting down (`R_SHUTDOWN`): nothing is started.
    pub is_leaving: bool,
    /// There is no primary for changes of the CIB (`S_ELECTION`, `S_PENDING`).
    pub has_no_primary: bool,
    /// The cluster option `shutdown-lock`.
    pub keeps_locks: bool,
    /// The feature set of the DC; empty: not known.
    pub dc_level: String,
}

/// Who asks for something.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Asker {
    /// `crm_sys_from` of the message: `tengine` for a transition.
    pub system: String,
    /// `src` of the message.
    pub host: Option<String>,
    /// `crm_user` of the message.
    pub user: Option<String>,
}

impl Asker {
    /// Whether it is the owner of a transition, wherever that is.
    pub(crate) fn is_transition(&self) -> bool {
        self.system == "tengine"
    }

    /// Whether access control lists say nothing of it.
    pub(crate) fn is_privileged(&self) -> bool {
        self.user
            .as_deref()
            .is_none_or(|user| user.is_empty() || ["root", "hacluster"].contains(&user))
    }
}

/// A message about resources: `crm_task` is `lrm_invoke`, `lrm_delete`,
/// `lrm_fail`, `lrm_refresh`, `reprobe`.
#[derive(Clone, Copy, Debug)]
pub struct Invocation<'a> {
    /// `crm_task` of the message.
    pub task: &'a str,
    /// Who asks.
    pub asker: &'a Asker,
    /// The `<rsc_op>` in it, with its `transition-key`.
    pub action: Option<NodeRef<'a>>,
}

/// What is known of a resource's registration with the executor.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Registration {
    /// It has been asked.
    Asked,
    /// There is none.
    Absent,
    /// With this agent.
    As(Agent),
}

/// An action that the executor has, by resource and number of the call.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Active {
    pub(crate) op: Op,
    /// Its agent; the resource may be forgotten before the action ends.
    pub(crate) agent: Agent,
    /// Since when the resource is kept for this node, in seconds since 1970; 0:
    /// it is not.
    pub(crate) lock_s: i64,
    /// The executor has been asked to cancel it.
    pub(crate) is_cancelled: bool,
    /// Its entry in the history is to go with it: a transition waits for that.
    pub(crate) is_to_go: bool,
    /// It has ended once: of a recurring action there is an entry.
    pub(crate) is_known: bool,
    /// The parameters with which a probe is repeated if it finds nothing.
    pub(crate) second_probe: Option<Parameters>,
}

/// The resources of one executor.
#[derive(Debug)]
pub struct LocalResources {
    pub(crate) node: Node,
    /// The node whose controller this is, where that is another one.
    pub(crate) host: Node,
    pub(crate) standing: Standing,
    pub(crate) places: Places,
    pub(crate) link: Link,
    pub(crate) registered: BTreeMap<String, Registration>,
    /// What waits for something to be known first, in the order asked.
    pub(crate) held: VecDeque<Held>,
    pub(crate) active: BTreeMap<(String, i32), Active>,
    /// Ends of actions whose numbers are not known yet: two channels have no order.
    pub(crate) early: Vec<Op>,
    /// Ends that wait for what the agent says of itself.
    pub(crate) late: Vec<Late>,
    pub(crate) history: BTreeMap<String, Record>,
    pub(crate) claims: Ledger,
    /// The parameters of the services that are migrating here, by resource.
    pub(crate) arrivals: BTreeMap<String, Parameters>,
    /// The awaited notifications that the CIB shows, by resource and task, with their nodes.
    pub(crate) reported_notifications: BTreeMap<(String, Task), String>,
    /// Upstream's executor keeps no claims.
    pub(crate) executor_keeps_claims: bool,
    pub(crate) executor_is_new: bool,
    /// What waits for an action under way to end.
    pub(crate) deletions: Vec<Deletion>,
    pub(crate) metadata: Cache,
    pub(crate) questions: Questions,
    pub(crate) writes: Writes,
    /// The number of the latest action on a connection resource.
    pub(crate) last_connection_call: i32,
    alerts: Vec<Alert>,
    zone_name: Option<agents::alerts::ZoneName>,
    pub(crate) out: VecDeque<Output>,
}

impl LocalResources {
    /// For the executor of this node; not connected.
    pub fn new(node: Node) -> Self {
        Self::reached_from(node.clone(), node)
    }

    /// For the executor of a remote node that is reached from `host`, the node of
    /// the controller.
    pub fn reached_from(host: Node, node: Node) -> Self {
        let root = "/usr/lib/ocf".to_owned();
        let path = ("PATH".to_owned(), "/sbin:/bin:/usr/sbin:/usr/bin".to_owned());
        let places = Places {
            ocf_path: format!("{root}/resource.d"),
            ocf_root: root,
            environment: vec![path],
            ..Places::default()
        };
        Self {
            node,
            host,
            standing: Standing::default(),
            places,
            link: Link::default(),
            registered: BTreeMap::new(),
            held: VecDeque::new(),
            active: BTreeMap::new(),
            early: Vec::new(),
            late: Vec::new(),
            history: BTreeMap::new(),
            claims: Ledger::default(),
            arrivals: BTreeMap::new(),
            reported_notifications: BTreeMap::new(),
            executor_keeps_claims: false,
            executor_is_new: false,
            deletions: Vec::new(),
            metadata: Cache::default(),
            questions: Questions::default(),
            writes: Writes::default(),
            last_connection_call: 0,
            alerts: Vec::new(),
            zone_name: None,
            out: VecDeque::new(),
        }
    }

    /// Adds variables to the environment in which agents print their metadata. As in the
    /// executor, `OCF_RA_PATH` also says where agents are.
    pub fn inherit_environment(&mut self, variables: &[(String, String)]) {
        for (name, value) in variables {
            if name == "OCF_RA_PATH" && !value.is_empty() {
                self.places.ocf_path.clone_from(value);
            }
            self.places.environment.retain(|(known, _)| known != name);
            self.places.environment.push((name.clone(), value.clone()));
        }
    }

    /// The controller's state has changed.
    pub fn set_standing(&mut self, standing: Standing) {
        self.standing = standing;
    }

    /// The connection to the executor (service `lrmd`) is there. It is signed on
    /// here.
    pub fn connected(&mut self, _: Now) {
        self.link.open(&mut self.out);
    }

    /// Whether the executor has signed the controller on.
    pub fn is_ready(&self) -> bool {
        self.link.state == State::Ready
    }

    /// The local executor is gone. Its pending actions have failed, unless the node is shutting
    /// down. [LRM-18] A monitor has not, because the next controller probes each claim.
    pub fn disconnected(&mut self, now: Now, why: &str) {
        self.log(Level::Warning, format!("Lost connection to the executor: {why}"));
        let is_leaving = self.standing.is_leaving;
        let spares_monitors = self.executor_keeps_claims;
        self.end_conversation(now, |op| {
            !(is_leaving || spares_monitors && op.action == Task::Monitor)
        });
    }

    pub(crate) fn end_conversation(&mut self, now: Now, fails: impl Fn(&Op) -> bool) {
        let asked = self.link.close();
        self.finish_late(now, |_| true);
        let registered = std::mem::take(&mut self.registered);
        self.early.clear();
        let mut ops: Vec<(Op, Option<Active>)> = Vec::new();
        for asked in asked {
            match asked {
                Asked::Execute(active) => ops.push((active.op, None)),
                Asked::Unregister(deletion) => self.deletions.push(*deletion),
                _ => {}
            }
        }
        let active = std::mem::take(&mut self.active);
        ops.extend(active.into_values().map(|active| (active.op.clone(), Some(active))));
        for (op, active) in ops.into_iter().filter(|(op, _)| fails(op)) {
            let agent = match registered.get(&op.rsc) {
                Some(Registration::As(agent)) => Some(agent.clone()),
                Some(Registration::Asked | Registration::Absent) | None => None,
            };
            self.fail_pending(now, op, agent, active);
        }
        for deletion in std::mem::take(&mut self.deletions) {
            self.deleted(now, deletion, NOT_CONNECTED);
        }
        self.refuse_held(now);
    }

    /// The executor's response to [`Output::Ask`].
    pub fn response(&mut self, now: Now, id: i32, text: &[u8]) {
        let read = Document::parse(text).map_err(|why| why.to_string());
        let Some(asked) = self.link.answered(id) else {
            return self
                .log(Level::Debug, format!("Ignoring executor reply to unknown request {id}"));
        };
        let doc = match read {
            Ok(doc) => doc,
            Err(why) => {
                let text = format!("Could not parse reply from the executor: {why}");
                self.log(Level::Error, text);
                Document::new("lrmd_reply").expect("a name of XML")
            }
        };
        let rc = Reply(doc.root()).rc().unwrap_or(NO_MESSAGE);
        match asked {
            Asked::SignOn => self.signed_on(rc, doc.root()),
            Asked::Claims => self.on_claims(doc.root()),
            Asked::Info(rsc) => self.informed(now, &rsc, rc, doc.root()),
            Asked::Register(rsc) => self.was_registered(&rsc, rc),
            Asked::Execute(active) => self.ordered(now, *active, rc),
            Asked::Cancel { rsc, call } => self.cancelled(now, rsc, call, rc),
            Asked::Unregister(deletion) => self.unregistered(now, *deletion, rc),
            Asked::Alert(id) if rc < 0 => {
                let why = LegacyCode(rc).text();
                self.log(Level::Warning, format!("Alert {id} was not sent: {why}"));
            }
            Asked::Alert(_) => {}
        }
    }

    fn signed_on(&mut self, rc: i32, reply: ha_xml::NodeRef<'_>) {
        let has_claims = reply.attr(HAS_CLAIMS);
        self.executor_keeps_claims = has_claims.is_some();
        let uptime_s = reply.attr("uptime").and_then(|text| text.parse::<u32>().ok());
        self.executor_is_new = uptime_s.is_some_and(|uptime_s| uptime_s <= NEW_EXECUTOR_S);
        if rc == 0 && has_claims == Some("true") {
            return self.link.claims(&mut self.out, "");
        } else if rc == 0 {
            return self.become_ready();
        }
        let why = format!("The executor rejected the connection: {}", LegacyCode(rc).text());
        self.out.push_back(Output::Failed { why });
    }

    /// What the executor said unasked.
    pub fn event(&mut self, now: Now, text: &[u8]) {
        let doc = match Document::parse(text) {
            Ok(doc) => doc,
            Err(why) => {
                let text = format!("Could not parse notification from the executor: {why}");
                return self.log(Level::Error, text);
            }
        };
        let Some(op) = Op::ended(doc.root()) else { return };
        let is_known = self.active.contains_key(&(op.rsc.clone(), op.call));
        if !is_known && self.link.has_ordered(&op) {
            return self.early.push(op);
        }
        let registration = self.registered.get(&op.rsc);
        if !op.is_deleted && matches!(registration, None | Some(Registration::Asked)) {
            // An earlier controller of this node has begun it.
            if registration.is_none() {
                self.ask_about(&op.rsc);
            }
            return self.early.push(op);
        }
        self.ended(now, op, None, None);
    }

    /// The `<alerts>` of the configuration have changed, or rules in them may say
    /// something else now. `zone_name` gives the abbreviation of the local time zone.
    pub fn set_alerts(&mut self, list: Vec<Alert>, zone_name: Option<agents::alerts::ZoneName>) {
        self.alerts = list;
        self.zone_name = zone_name;
    }

    /// Something has happened that alerts may tell of. Results of resources are
    /// told by themselves.
    pub fn tell_of(&mut self, now: Now, event: &Event<'_>) {
        if (self.link.state == State::Off && !self.node.is_remote) || self.alerts.is_empty() {
            return;
        }
        let here = Here { epoch_s: seconds(now), utc_offset_s: now.utc_offset_s };
        let microseconds = now.wall.0.rem_euclid(1_000_000_000) / 1000;
        let moment = Moment {
            time: Time::at(here),
            microseconds: u32::try_from(microseconds).unwrap_or(0),
            zone: &agents::alerts::zone(Time::at(here), self.zone_name),
        };
        for order in agents::alerts::orders(&self.alerts, event, &moment) {
            self.log(Level::Info, order.log_line(event));
            if self.node.is_remote {
                self.out.push_back(Output::Alert(order));
            } else {
                self.run_alert(&order);
            }
        }
    }

    /// What is to be done next.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.out.pop_front()
    }

    pub(crate) fn log(&mut self, level: Level, text: String) {
        self.out.push_back(Output::Log { level, text });
    }

    /// The actions of a resource that the executor has, or has been asked for.
    pub(crate) fn in_flight(&self, rsc: &str) -> impl Iterator<Item = &Op> {
        let own = self.active.range((rsc.to_owned(), i32::MIN)..=(rsc.to_owned(), i32::MAX));
        let all = own.map(|(_, active)| active).chain(self.link.ordered());
        all.map(|active| &active.op).filter(move |op| op.rsc == rsc)
    }

    /// The agent that a resource is registered with.
    pub(crate) fn agent(&self, rsc: &str) -> Option<&Agent> {
        match self.registered.get(rsc)? {
            Registration::As(agent) => Some(agent),
            Registration::Asked | Registration::Absent => None,
        }
    }
}

/// ENOTCONN
pub(crate) const NOT_CONNECTED: i32 = -107;
/// ENOMSG: a response that says nothing.
const NO_MESSAGE: i32 = -42;

/// Seconds since 1970.
pub(crate) fn seconds(now: Now) -> i64 {
    now.wall.0.div_euclid(1_000_000_000)
}
