//! A controller among mocks of its node's daemons and of its peers.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use ha_xml::Document;
use messaging::cluster::{
    ChangeReason, DaemonType, Destination, GroupMember, MemberChange, MembershipState, Processes,
    ReceivedMessage,
};
use messaging::ipc::{Codec, Flags, Users};
use pcmk_types::FeatureSet;
use sansio::cluster::Node;
use sansio::edge::{ChildEvent, Conn, Credentials, Input, Output};
use sansio::{Core, Mono, NoJob, Now, Wall};

pub(super) use super::graphs::{action, fence, of_clone, plan, start};
pub(super) use super::messages::{join_confirm, join_request, message};
use crate::dc::transition::Abort;
use crate::fsm::{Signal, State};
use crate::links::cib::CibReply;
use crate::nodes::{JoinPhase, LocalNode};
use crate::{Config, Controller, Machine};

struct Root;

impl Users for Root {
    fn name(&self, uid: u32) -> Option<String> {
        (uid == 0).then(|| "root".to_owned())
    }
}

#[derive(Debug)]
struct Idle;

impl messaging::election::CpuTime for Idle {
    fn user_time(&self) -> Duration {
        Duration::from_millis(20)
    }
}

impl Machine for Idle {
    fn processors(&self) -> u32 {
        2
    }

    fn load(&self) -> Option<f64> {
        None
    }

    fn time_of(&self, _: &str) -> Option<Duration> {
        None
    }

    fn has_sbd(&self) -> bool {
        false
    }
}

pub(super) const UUID: &str = "11111111-0000-4000-8000-000000000001";
const CIB: &str = "<cib admin_epoch=\"0\" epoch=\"5\" num_updates=\"3\" crm_feature_set=\"3.19.6\" \
     validate-with=\"pacemaker-3.9\"><configuration><nodes/><constraints/></configuration><status/></cib>";

const LISTED: &str = "<nodes><node id='1'/><node id='2'/><node id='3'/></nodes>";
const NODES: &str = "<nodes><node id='1' uname='n1'><instance_attributes id='own'>\
     <nvpair id='rest' name='standby' value='off'/></instance_attributes></node>\
     <node id=\"2\" uname=\"n2\"/>\
     <node id=\"3\" uname=\"n3\"/><node id=\"far\" type=\"remote\" uname=\"far\"/></nodes>";

type Confirmation = Box<dyn Fn(&str) -> String>;

/// Node 1 with its controller, and nodes 2 and 3.
pub(super) struct Kit {
    pub(super) core: Controller,
    pub(super) now: Now,
    conns: BTreeMap<Conn, String>,
    /// The requests to each service and the messages to peers, in order.
    pub(super) sent: Vec<(String, String)>,
    /// The nodes that do not reply to the DC.
    pub(super) silent: BTreeSet<u32>,
    /// The CIB manager does not reply to changes.
    pub(super) cib_hangs: bool,
    /// The CIB manager does not reply to subscriptions.
    pub(super) ignores_subscriptions: bool,
    /// The return codes of the next CIB syncs. Later ones succeed.
    pub(super) syncs: VecDeque<i32>,
    held: Vec<(Conn, String)>,
    pub(super) ignores_remote_queries: bool,
    /// A service that cannot be reached.
    pub(super) absent: &'static str,
    /// The scheduler does not answer.
    pub(super) scheduler_hangs: bool,
    /// The scheduler accepts deltas, and the CIB manager answers with an empty one.
    pub(super) sends_deltas: bool,
    /// The attribute manager does not acknowledge requests.
    pub(super) attrd_hangs: bool,
    /// The CIB has no `shutdown` attribute.
    pub(super) lacks_shutdown: bool,
    /// The scheduler's next graphs. After them, it returns empty ones.
    pub(super) graphs: VecDeque<String>,
    /// The `reference` attribute of the latest scheduler request.
    pub(super) reference: String,
    pub(super) exit: Option<u8>,
    /// States of nodes in the CIB.
    pub(super) states: String,
    /// The options and resources in the scheduler's input.
    pub(super) configuration: &'static str,
    /// The `<lrm_resource>` that a query of a node's active resources finds.
    pub(super) shown_history: String,
    /// The answer to a query of a node attribute.
    pub(super) attribute: &'static str,
    /// The answer to a query of the ticket states.
    pub(super) tickets: &'static str,
    /// Builds the peers' join confirmations from the round's number.
    pub(super) confirmation: Option<Confirmation>,
    plans: u32,
    calls: i32,
}

fn attr(text: &str, name: &str) -> Option<String> {
    let value = text.split(&format!(" {name}=\"")).nth(1)?;
    Some(value.split('"').next()?.to_owned())
}

impl Kit {
    /// A connected controller that is waiting for a DC.
    pub(super) fn new() -> Self {
        let mut kit = Self::starting();
        kit.join_cpg_group();
        assert_eq!(kit.state(), State::Pending);
        kit
    }

    /// Joins a quorate cluster of three nodes. The controller then connects to the executor.
    pub(super) fn join_cpg_group(&mut self) {
        self.core.on_joined(LocalNode { id: 1, name: "n1".into() });
        for node in 1..=3 {
            self.add_node(node);
        }
        self.core.on_view(true, 1);
        self.run();
    }

    /// A controller that has not joined the CPG group yet.
    pub(super) fn starting() -> Self {
        let config = Config {
            cluster: messaging::cpg::Config {
                kind: Some(DaemonType::CRMD),
                pid: 100,
                host_name: "n1".into(),
                track_quorum: true,
                veto_shutdown: false,
                admit_gid: None,
                reaping: false,
                first_conn: 1,
            },
            codec: Codec::default(),
            cluster_uid: None,
            seed: 1,
            uuid: UUID.into(),
            feature_limit: FeatureSet::HIGHEST,
            sbd_timeout: None,
            start_state: None,
            action_limit: None,
        };
        let now = Now { mono: Mono(1), wall: Wall(1_700_000_000_000_000_000), utc_offset_s: 0 };
        let mut kit = Self {
            core: Controller::new(config, Arc::new(Idle), Arc::new(Root)),
            now,
            conns: BTreeMap::new(),
            sent: Vec::new(),
            silent: BTreeSet::new(),
            cib_hangs: false,
            ignores_subscriptions: false,
            syncs: VecDeque::new(),
            held: Vec::new(),
            ignores_remote_queries: false,
            absent: "",
            scheduler_hangs: false,
            sends_deltas: false,
            attrd_hangs: false,
            lacks_shutdown: false,
            graphs: VecDeque::new(),
            reference: String::new(),
            exit: None,
            states: String::new(),
            configuration: "<crm_config/><resources/>",
            shown_history: String::new(),
            attribute: "",
            tickets: "",
            confirmation: None,
            plans: 0,
            calls: 0,
        };
        kit.run();
        kit
    }

    /// An idle DC.
    pub(super) fn idle_dc() -> Self {
        let mut kit = Self::new();
        kit.win_election();
        assert_eq!(kit.state(), State::Idle, "{:?}", kit.sent);
        kit
    }

    /// A controller that has joined node 2 as its DC.
    pub(super) fn member() -> Self {
        let mut kit = Self::new();
        let head =
            "crm_sys_to=\"crmd\" crm_sys_from=\"dc\" join_id=\"7\" crm_feature_set=\"3.19.6\"";
        kit.receive(2, &message("join_offer", head, ""));
        kit.receive(2, &message("join_ack_nack", &format!("{head} join_ack_nack=\"true\""), ""));
        assert_eq!(kit.state(), State::Member);
        kit
    }

    pub(super) fn win_election(&mut self) {
        self.core.fsm.enter(&mut self.core.rt, State::Election, "test");
        self.core.fsm.raise(Signal::ElectionWon);
        self.run();
    }

    /// A node and its controller join the cluster.
    pub(super) fn add_node(&mut self, node: u32) {
        let now = self.now;
        self.core.nodes.with_cache(|peers| {
            let key = peers.get_or_insert(node, Some(&format!("n{node}")));
            peers.set_state(now, key, MembershipState::Member, 1);
            peers.set_processes(now, key, Processes::CPG, true);
        });
        self.run();
    }

    /// A node is lost.
    pub(super) fn lose_node(&mut self, node: u32) {
        let now = self.now;
        self.core.nodes.with_cache(|peers| {
            let key = peers.get_or_insert(node, Some(&format!("n{node}")));
            peers.set_processes(now, key, Processes::CPG, false);
            peers.set_state(now, key, MembershipState::Lost, 1);
        });
        self.run();
    }

    /// A node's controller exits, and the node stays a member.
    pub(super) fn exit_controller(&mut self, node: u32) {
        let now = self.now;
        self.core.nodes.with_cache(|peers| {
            let key = peers.get_or_insert(node, Some(&format!("n{node}")));
            peers.set_processes(now, key, Processes::CPG, false);
        });
        self.run();
        let member = GroupMember { node: Node(node), pid: 9 };
        self.core.on_left_group(&[MemberChange { member, reason: ChangeReason::ProcessDown }]);
        self.run();
    }

    /// Node 2 refuses action 1 of transition 50.
    pub(super) fn refuse_action(&mut self) {
        let declined = format!(
            "<lrm_rsc_op operation_key='web1_start_0' on_node='n2' op-status='9' rc-code='1' \
             transition-key='1:50:0:{UUID}'/>"
        );
        let declined = ha_xml::Document::parse(declined.as_bytes()).expect("XML");
        self.core.results().on_entry(declined.root(), Some("2"));
        self.run();
    }

    /// Aborts the transition, and has the scheduler return this graph.
    pub(super) fn plan(&mut self, graph: &str) {
        self.graphs.push_back(graph.to_owned());
        self.core.abort(Abort::restart("Test"));
        self.run();
    }

    pub(super) fn input(&mut self, input: Input<NoJob>) {
        self.feed(input);
        self.run();
    }

    /// Delivers an input without running the resulting outputs.
    fn feed(&mut self, input: Input<NoJob>) {
        Core::handle(&mut self.core, self.now, input);
    }

    /// Delivers a message from a node's controller.
    pub(super) fn receive(&mut self, node: u32, text: &str) {
        self.deliver(node, text);
        self.run();
    }

    fn deliver(&mut self, node: u32, text: &str) {
        let message = ReceivedMessage {
            node: Node(node),
            pid: 9,
            number: 1,
            from_kind: DaemonType::CRMD,
            name: Some(format!("n{node}")),
            kind: DaemonType::CRMD,
            addressed: false,
            text: text.as_bytes().to_vec(),
        };
        self.core.on_peer_message(&message);
    }

    /// Delivers an event from the daemon of this service.
    pub(super) fn event(&mut self, service: &str, text: &str) {
        let Some(conn) = self.conn(service) else { return };
        let frame = Codec::default().event(1, Flags::NONE, text.as_bytes()).expect("short");
        self.input(Input::Frame { conn, frame });
    }

    pub(super) fn conn(&self, service: &str) -> Option<Conn> {
        self.conns.iter().rev().find(|(_, name)| *name == service).map(|(conn, _)| *conn)
    }

    /// Closes the connection to this service.
    pub(super) fn disconnect(&mut self, service: &str) {
        if let Some(conn) = self.conn(service) {
            self.conns.remove(&conn);
            self.input(Input::Closed { conn, why: "it has ended".into() });
        }
    }

    /// The CIB manager replies to the requests that it has held back.
    pub(super) fn release_cib_replies(&mut self) {
        self.cib_hangs = false;
        for (conn, text) in std::mem::take(&mut self.held) {
            self.answer_cib(conn, &text);
        }
        self.run();
    }

    /// The scheduler replies to its latest request.
    pub(super) fn send_graph(&mut self, graph: &str) {
        let reference = &self.reference;
        let reply = format!(
            "<create_reply_adv t=\"pengine\" subt=\"response\" reference=\"{reference}\" \
             crm_task=\"pe_calc\" crm-tgraph-in=\"pe-input-1.bz2\"{}><crm_xml>{graph}</crm_xml>\
             </create_reply_adv>",
            if self.sends_deltas { " systole_delta='true'" } else { "" }
        );
        self.event("pengine", &reply);
    }

    /// Advances the clock.
    pub(super) fn advance(&mut self, seconds: u64) {
        let end = self.now.mono + Duration::from_secs(seconds);
        let offset = self.now.wall.0 - self.now.mono.0.cast_signed();
        let at = |mono| Now { mono, wall: Wall(offset + mono.0.cast_signed()), utc_offset_s: 0 };
        for _ in 0..100_000 {
            let Some(due) = self.core.poll_timeout().filter(|due| *due <= end) else { break };
            self.now = at(self.now.mono.max(due));
            self.core.handle_timeout(self.now);
            self.run();
        }
        assert!(self.core.poll_timeout().is_none_or(|due| due > end), "it arms the past");
        self.now = at(end);
        self.core.rt.set_now(self.now);
    }

    /// How many requests to a service, or to peers (`peer`), contain all these strings.
    pub(super) fn count(&self, service: &str, words: &[&str]) -> usize {
        let has = |(to, text): &&(String, String)| {
            to == service && words.iter().all(|word| text.contains(word))
        };
        self.sent.iter().filter(has).count()
    }

    pub(super) fn state(&self) -> State {
        self.core.fsm.state().clone()
    }

    /// Answers a query of the options with this section.
    pub(super) fn load_options(&mut self, section: &Document) {
        let text = section.to_text(ha_xml::Form::UNFORMATTED);
        let text = format!("<cib-reply><cib_calldata>{text}</cib_calldata></cib-reply>");
        let message = Some(Document::parse(text.as_bytes()).expect("XML"));
        self.core.on_options(&CibReply { call: 0, rc: 0, message });
    }

    /// Starts the connection to the CIB manager again, as at startup.
    pub(super) fn reconnect_cib(&mut self) {
        self.core.cib.ipc_mut().mark_closed(&mut self.core.rt);
        self.core.cib.connect(&mut self.core.rt);
        self.run();
    }

    pub(super) fn join_of(&self, node: u32) -> JoinPhase {
        self.core.nodes.roster().get(node).join
    }

    /// Whether an action of the current transition is pending.
    pub(super) fn is_action_pending(&self, id: u32) -> bool {
        let execution = self.core.transition.execution().expect("there is a plan");
        execution.is_in_flight(execution.find(id).expect("it is in the plan"))
    }

    /// Performs the controller's outputs until none is left.
    pub(super) fn run(&mut self) {
        // Let the controller react to what the test has changed directly.
        self.feed(Input::Reload);
        for _ in 0..100_000 {
            if let Some(output) = self.core.poll_output() {
                self.perform(output);
            } else if self.core.nodes.sent.is_empty() {
                return;
            } else {
                let (to, text) = self.core.nodes.sent.remove(0);
                self.send_to_peers(&to, &text);
                self.feed(Input::Reload);
            }
        }
        panic!("it never ends: {:?}", &self.sent[self.sent.len() - 5..]);
    }

    fn perform(&mut self, output: Output<NoJob>) {
        match output {
            Output::Connect { conn, service } if self.absent == service => {
                self.feed(Input::Closed { conn, why: "connection refused".into() });
            }
            Output::Connect { conn, service } if service != "cmap" => {
                self.conns.insert(conn, service);
                let peer = Credentials { pid: 1, uid: 0, gid: 0 };
                self.feed(Input::Connected { conn, peer });
            }
            Output::Dial { conn, host, port, .. } => {
                self.conns.insert(conn, "remote".into());
                self.sent.push(("dial".into(), format!("{host}:{port}")));
            }
            Output::Frame { conn, frame } if self.conn("remote") == Some(conn) => {
                self.sent.push(("remote".into(), String::from_utf8(frame.body).expect("text")));
            }
            Output::Frame { conn, frame } if self.conn("cpg") == Some(conn) => {
                self.sent.push(("cpg".into(), String::from_utf8_lossy(&frame.body).into_owned()));
            }
            Output::Frame { conn, frame } => {
                let read = Codec::default().read(&frame).expect("it is well made");
                let text = String::from_utf8(read.text).expect("it is text");
                let service = self.conns.get(&conn).cloned().unwrap_or_default();
                self.sent.push((service.clone(), text.clone()));
                self.serve(&service, conn, read.id, &text);
            }
            Output::Close { conn, .. } => {
                self.conns.remove(&conn);
            }
            Output::Spawn(spawn) => {
                let event = ChildEvent::SpawnFailed { errno: 2, found: false };
                self.feed(Input::Child { child: spawn.child, event });
            }
            Output::Exit { code } => self.exit = Some(code),
            Output::Log { text, .. } => self.sent.push(("log".into(), text)),
            Output::Journal(event) => self.sent.push(("journal".into(), event)),
            Output::Persist { name, .. } => self.sent.push(("disk".into(), name)),
            _ => {}
        }
    }

    fn respond(&mut self, conn: Conn, id: i32, text: &str) {
        let frame = Codec::default().response(id, Flags::NONE, text.as_bytes()).expect("short");
        self.feed(Input::Frame { conn, frame });
    }

    fn send_event(&mut self, conn: Conn, text: &str) {
        let frame = Codec::default().event(1, Flags::NONE, text.as_bytes()).expect("short");
        self.feed(Input::Frame { conn, frame });
    }

    fn serve(&mut self, service: &str, conn: Conn, id: i32, text: &str) {
        match service {
            "cib_shm" => match attr(text, "cib_op").unwrap_or_default().as_str() {
                "register" => self.respond(conn, id, "<reg cib_clientid=\"me\"/>"),
                "cib_notify" if self.ignores_subscriptions => {}
                "cib_notify" => self.respond(conn, id, "<ack status=\"0\"/>"),
                "cib_query" if self.ignores_remote_queries && text.contains("cib_host") => {}
                "cib_query" => self.answer_cib(conn, text),
                _ if self.cib_hangs => self.held.push((conn, text.to_owned())),
                _ => self.answer_cib(conn, text),
            },
            "lrmd" => {
                let rc = match attr(text, "lrmd_op").unwrap_or_default().as_str() {
                    "lrmd_rsc_info" => -19,
                    "lrmd_rsc_exec" => {
                        self.calls += 1;
                        self.calls
                    }
                    _ => 0,
                };
                self.respond(conn, id, &format!("<lrmd_reply lrmd_rc=\"{rc}\"/>"));
            }
            "stonith-ng" if text.contains("register") || text.contains("st_notify") => {
                self.respond(conn, id, "<stonith_command st_clientid=\"me\"/>");
            }
            "attrd" if text.contains("\"query\"") => self.respond(conn, id, self.attribute),
            "attrd" if !self.attrd_hangs => self.respond(conn, id, "<ack/>"),
            "pengine" => {
                self.reference = attr(text, "reference").expect("a request has one");
                self.plans += 1;
                if !self.scheduler_hangs {
                    let graph = self.graphs.pop_front().unwrap_or_else(|| plan(self.plans, ""));
                    self.send_graph(&graph);
                }
            }
            _ => {}
        }
    }

    fn answer_cib(&mut self, conn: Conn, text: &str) {
        let call = attr(text, "cib_callid").expect("a request has one");
        let status = format!("<status>{}</status>", self.states);
        let whole = CIB.replace("<status/>", &status);
        let whole = whole.replace("<nodes/>", &format!("{LISTED}{}", self.configuration));
        let delta = attr(text, "base").filter(|_| self.sends_deltas).map(|base| {
            let nodes = Document::parse(whole.as_bytes()).expect("XML").count() - 1;
            format!("<systole_delta base='{base}' nodes='{nodes}'/>")
        });
        let options = format!(
            "<crm_config><cluster_property_set id='o'><nvpair id='v' name='dc-version' value='{}'/>\
             <nvpair id='w' name='have-watchdog' value='false'/><nvpair id='i' \
             name='cluster-infrastructure' value='corosync'/></cluster_property_set></crm_config>",
            planner::dc_version(self.core.fsm.feature_set())
        );
        let data = match attr(text, "cib_op").as_deref() {
            Some("cib_query") if text.contains("crm_config") => &options,
            Some("cib_query") if text.contains("cib_section=\"nodes\"") => NODES,
            Some("cib_query") if text.contains("@in_ccm") => &*self.states,
            Some("cib_query") if text.contains("/lrm_resource[") => &*self.shown_history,
            Some("cib_query") if text.contains("/tickets") => self.tickets,
            Some("cib_query") if text.contains("cib_section=\"status\"") => &status,
            Some("cib_query") => delta.as_ref().unwrap_or(&whole),
            _ => "",
        };
        if attr(text, "cib_op").as_deref() == Some("cib_bump") {
            return; // It is addressed to another node, which does not reply to a change.
        }
        let is_sync = attr(text, "cib_op").as_deref() == Some("cib_sync");
        let is_missing = self.lacks_shutdown && text.contains("shutdown");
        let rc =
            if is_sync { self.syncs.pop_front().unwrap_or(0) } else { -6 * i32::from(is_missing) };
        let reply = format!(
            "<cib-reply t=\"cib\" cib_callid=\"{call}\" cib_rc=\"{rc}\"><cib_calldata>{data}\
             </cib_calldata></cib-reply>"
        );
        self.send_event(conn, &reply);
    }

    /// A broadcast is delivered to its sender too, and peers reply to the DC.
    fn send_to_peers(&mut self, to: &Destination, text: &str) {
        self.sent.push(("peer".into(), text.to_owned()));
        let to = match to {
            Destination::All => return self.deliver(1, text),
            Destination::Node { node, .. } => *node,
        };
        if to == 1 {
            return self.deliver(1, text);
        }
        if self.silent.contains(&to) {
            return;
        }
        let join = attr(text, "join_id").unwrap_or_default();
        match attr(text, "crm_task").as_deref() {
            Some("join_offer") => {
                let request = join_request(&join, "0\" epoch=\"1\" num_updates=\"1");
                self.deliver(to, &request);
            }
            Some("join_ack_nack") => {
                let custom = self.confirmation.as_ref().map(|build| build(&join));
                self.deliver(to, &custom.unwrap_or_else(|| join_confirm(to, &join)));
            }
            _ => {}
        }
    }
}
