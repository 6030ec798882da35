//! A simulated cluster: an attribute manager on each node, a CIB for each partition, and clients.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use cib::{Call, CallOptions, Cib};
use ha_xml::{Document, Form};
use messaging::cluster::{Destination, Processes, ReceivedMessage};
use messaging::election::CpuTime;
use messaging::ipc::{Clients, Codec, Flags, Users};
use pcmk_proto::attrd::SERVICE;
use pcmk_types::FeatureSet;
use sansio::cluster::Node;
use sansio::edge::{Channel, Conn, Credentials, Frame, Input, Output};
use sansio::{Core, Mono, Now, Wall};

use crate::peers::LocalNode;
use crate::{AttributeManager, Config, PatternError, PatternMatcher};

struct FixedCpuTime(u64);

impl CpuTime for FixedCpuTime {
    fn user_time(&self) -> Duration {
        Duration::from_micros(self.0)
    }
}

/// Treats a pattern as a prefix of the name.
struct Prefixes;

impl PatternMatcher for Prefixes {
    fn matching(&self, pattern: &str, names: &[&str]) -> Result<Vec<bool>, PatternError> {
        if pattern.contains('(') {
            return Err("Unmatched (".into());
        }
        Ok(names.iter().map(|name| name.starts_with(pattern)).collect())
    }
}

struct TestUsers;

impl Users for TestUsers {
    fn name(&self, uid: u32) -> Option<String> {
        (uid == 0).then(|| "root".to_owned()).or_else(|| Some(format!("user{uid}")))
    }
}

pub(super) fn name(node: u32) -> String {
    format!("n{node}")
}

/// A running node.
pub(super) struct Member {
    pub(super) attrs: AttributeManager,
    /// The messages that the process group has yet to deliver to it.
    inbox: VecDeque<ReceivedMessage>,
    /// The replies to its clients, by connection.
    pub(super) replies: BTreeMap<u64, Vec<String>>,
    /// Its log lines.
    pub(super) logs: Vec<String>,
    /// Its requests to the executor.
    pub(super) to_executor: Vec<String>,
    clients: Clients,
    next_conn: u64,
}

/// All nodes. The nodes of a partition share one CIB.
pub(super) struct World {
    pub(super) ms: u64,
    pub(super) members: BTreeMap<u32, Member>,
    pub(super) partitions: Vec<BTreeSet<u32>>,
    pub(super) cibs: Vec<Cib>,
    launches: u64,
    /// The CIB manager denies every modification.
    pub(super) refusing: bool,
    /// A node's name becomes known only after it joins, as when corosync.conf has no names.
    pub(super) nameless: bool,
    /// The CIB manager answers no request.
    pub(super) is_cib_stalled: bool,
    /// The executor answers no request.
    pub(super) is_executor_stalled: bool,
    /// Connections to the executor are refused until [`World::ms`] reaches this time.
    pub(super) executor_starts_at_ms: u64,
}

impl World {
    /// A cluster with one partition, in which all startup activity is over.
    pub(super) fn new(nodes: u32) -> Self {
        Self::at(FeatureSet::PACEMAKER_2_1_5, nodes)
    }

    pub(super) fn at(feature_set: FeatureSet, nodes: u32) -> Self {
        let nodes: BTreeSet<u32> = (1..=nodes).collect();
        let cib = Cib::empty(feature_set, schema_version(), 0);
        let mut world = Self {
            ms: 1000,
            members: BTreeMap::new(),
            partitions: vec![nodes.clone()],
            cibs: vec![cib],
            launches: 0,
            refusing: false,
            nameless: false,
            is_cib_stalled: false,
            is_executor_stalled: false,
            executor_starts_at_ms: 0,
        };
        for node in nodes {
            world.start(node);
        }
        world.settle();
        world
    }

    /// A single node with an alert for all attributes.
    pub(super) fn with_alert() -> Self {
        let mut world = Self::new(1);
        let alerts = r#"<configuration><alerts><alert id="a" path="/a">
            <select><select_attributes/></select></alert></alerts></configuration>"#;
        world.modify_cib("configuration", alerts);
        // The simulated CIB sends no notifications, but the daemon reads the alerts when it starts.
        world.kill(1);
        world.start(1);
        world.settle();
        world
    }

    pub(super) fn now(&self) -> Now {
        let mono = Mono(self.ms * 1_000_000);
        Now { mono, wall: Wall(1_700_000_000_000_000_000), utc_offset_s: 0 }
    }

    fn partition_of(&self, node: u32) -> usize {
        self.partitions
            .iter()
            .position(|part| part.contains(&node))
            .expect("every node has a place")
    }

    /// The running nodes in this node's partition, including itself.
    fn neighbours(&self, node: u32) -> Vec<u32> {
        let part = &self.partitions[self.partition_of(node)];
        part.iter().copied().filter(|other| self.members.contains_key(other)).collect()
    }

    /// Starts a daemon. As with CPG, all earlier messages are delivered before the membership
    /// change.
    pub(super) fn start(&mut self, node: u32) {
        self.launch(node, false);
    }

    /// Kills a node's attribute manager alone: the DC leaves its attributes in the CIB.
    pub(super) fn crash(&mut self, node: u32) {
        self.deliver_all();
        self.members.remove(&node);
        for other in self.neighbours(node) {
            self.notify_membership(other, node, false);
        }
    }

    pub(super) fn launch(&mut self, node: u32, respawned: bool) {
        self.deliver_all();
        self.launch_at_once(node, respawned);
    }

    /// Starts a daemon while messages are still in flight, which it does not receive.
    pub(super) fn launch_at_once(&mut self, node: u32, respawned: bool) {
        self.launches += 1;
        let attrs = AttributeManager::new(Config {
            cluster: messaging::cpg::Config {
                kind: Some(messaging::cluster::DaemonType::ATTRD),
                pid: node,
                host_name: name(node),
                track_quorum: false,
                veto_shutdown: false,
                admit_gid: None,
                reaping: true,
                first_conn: 1,
            },
            stand_alone: false,
            codec: Codec::default(),
            cluster_uid: Some(189),
            seed: self.launches,
            feature_limit: FeatureSet::HIGHEST,
            cpu_time: Arc::new(FixedCpuTime(1_000_000 - self.launches)),
            patterns: Arc::new(Prefixes),
            users: Arc::new(TestUsers),
        })
        .respawned(respawned);
        let clients = Clients::new(Codec::default(), None, 0);
        let member = Member {
            attrs,
            inbox: VecDeque::new(),
            replies: BTreeMap::new(),
            logs: Vec::new(),
            to_executor: Vec::new(),
            clients,
            next_conn: 1 << 32,
        };
        self.members.insert(node, member);
        self.pump(node);
        for other in self.neighbours(node) {
            self.notify_membership(other, node, true);
            if other != node {
                self.notify_membership(node, other, true);
            }
        }
        let now = self.now();
        if let Some(member) = self.members.get_mut(&node) {
            member.attrs.on_joined(now, &LocalNode { id: Node(node), name: name(node) });
            member.attrs.drain(now);
        }
        self.pump(node);
    }

    /// Notifies `node` that `other` has joined or left the process group.
    fn notify_membership(&mut self, node: u32, other: u32, is_online: bool) {
        let now = self.now();
        let Some(member) = self.members.get_mut(&node) else { return };
        member.attrs.cluster.with_cache(|peers| {
            let name = name(other);
            let key = peers.get_or_insert(other, (!self.nameless).then_some(&*name));
            peers.set_processes(now, key, Processes::CPG, is_online);
            if is_online {
                peers.get_or_insert(other, Some(&name));
            }
        });
        member.attrs.drain(now);
        self.pump(node);
    }

    /// Stops a whole node. Its peers notice, and the DC erases its attributes from the CIB.
    pub(super) fn kill(&mut self, node: u32) {
        self.crash(node);
        self.erase_in_cib(self.partition_of(node), node);
    }

    /// Merges XML into a section of the first CIB, as another client would.
    pub(super) fn modify_cib(&mut self, section: &str, xml: &str) {
        let input = Document::parse(xml.as_bytes()).expect("XML");
        let call = Call {
            section: Some(section),
            input: Some(input.root()),
            options: CallOptions::CAN_CREATE,
            ..Call::new(cib::Operation::Modify)
        };
        let outcome = self.cibs[0].perform(&call);
        assert!(outcome.is_ok(), "{:?}", outcome.reason);
    }

    pub(super) fn erase_in_cib(&mut self, part: usize, node: u32) {
        let path = format!("//node_state[@id='{node}']/transient_attributes");
        let options = CallOptions::XPATH;
        let call = Call { section: Some(&path), options, ..Call::new(cib::Operation::Delete) };
        assert!(self.cibs[part].perform(&call).is_ok());
    }

    /// Repartitions the cluster, after delivering all messages in flight.
    pub(super) fn repartition(&mut self, parts: Vec<BTreeSet<u32>>) {
        self.deliver_all();
        let old = std::mem::replace(&mut self.partitions, parts);
        let cibs = self.partitions.iter().map(|part| {
            // When partitions merge, the CIB of the largest one is kept.
            let common = |old: &BTreeSet<u32>| old.intersection(part).count();
            let best = (0..old.len()).max_by_key(|at| (common(&old[*at]), *at)).unwrap_or(0);
            self.cibs[best].clone()
        });
        self.cibs = cibs.collect();
        let nodes: Vec<u32> = self.members.keys().copied().collect();
        let together = |parts: &[BTreeSet<u32>], a: &u32, b: &u32| {
            parts.iter().any(|part| part.contains(a) && part.contains(b))
        };
        for node in &nodes {
            for other in &nodes {
                let (was, is) =
                    (together(&old, node, other), together(&self.partitions, node, other));
                if was != is {
                    self.notify_membership(*node, *other, is);
                }
            }
        }
        for part in 0..self.partitions.len() {
            let gone: Vec<u32> =
                (1..=9).filter(|node| !self.partitions[part].contains(node)).collect();
            gone.into_iter().for_each(|node| self.erase_in_cib(part, node));
        }
        // Every node is notified that its CIB was replaced.
        let notice = r#"<notify t="cib_notify" subt="cib_refresh_notify" cib_change_section="7"/>"#;
        self.notify_all(notice);
    }

    /// Sends a notification of the CIB manager to every node.
    pub(super) fn notify_all(&mut self, notice: &str) {
        for node in Vec::from_iter(self.members.keys().copied()) {
            self.send_from_cib(node, Channel::Event, 0, notice);
            self.pump(node);
        }
    }

    fn send_from_cib(&mut self, node: u32, channel: Channel, id: i32, text: &str) {
        let codec = Codec::default();
        let frame = match channel {
            Channel::Response => codec.response(id, Flags::NONE, text.as_bytes()),
            _ => codec.event(1, Flags::NONE, text.as_bytes()),
        };
        let conn = Conn(1 + messaging::cpg::CONN_RANGE);
        self.input(node, Input::Frame { conn, frame: frame.expect("short") });
    }

    fn input(&mut self, node: u32, input: Input<sansio::NoJob>) {
        let now = self.now();
        if let Some(member) = self.members.get_mut(&node) {
            member.attrs.handle(now, input);
        }
    }

    /// Performs a node's outputs: sends its messages to the group and answers its CIB requests.
    pub(super) fn pump(&mut self, node: u32) {
        loop {
            let Some(member) = self.members.get_mut(&node) else { return };
            let sent = member.attrs.cluster.take_sent();
            let output = member.attrs.poll_output();
            if sent.is_empty() && output.is_none() {
                return;
            }
            for (to, kind, text) in sent {
                self.post(node, &to, kind, &text);
            }
            match output {
                Some(Output::Connect { conn, service })
                    if service == pcmk_proto::executor::SERVICE
                        && self.ms < self.executor_starts_at_ms =>
                {
                    self.input(node, Input::Closed { conn, why: "connection refused".into() });
                }
                Some(Output::Connect { conn, .. }) if conn.0 > messaging::cpg::CONN_RANGE => {
                    self.input(node, Input::Connected { conn, peer: Credentials::default() });
                }
                Some(Output::Frame { conn, frame }) if conn.0 >= 1 << 32 => {
                    self.record_reply(node, conn, &frame);
                }
                Some(Output::Frame { conn, frame }) if conn.0 > 2 * messaging::cpg::CONN_RANGE => {
                    self.answer_executor_request(node, conn, &frame);
                }
                Some(Output::Frame { frame, .. }) => self.answer_cib_request(node, &frame),
                Some(Output::Log { text, .. }) => {
                    self.members.get_mut(&node).expect("running").logs.push(text);
                }
                _ => {}
            }
        }
    }

    pub(super) fn post(
        &mut self,
        from: u32,
        to: &Destination,
        kind: messaging::cluster::DaemonType,
        text: &str,
    ) {
        for node in self.neighbours(from) {
            let addressed = match to {
                Destination::All => false,
                Destination::Node { node: to, .. } if *to == node => true,
                Destination::Node { .. } => continue,
            };
            if let Some(member) = self.members.get_mut(&node) {
                member.inbox.push_back(ReceivedMessage {
                    node: Node(from),
                    pid: from,
                    number: 0,
                    from_kind: messaging::cluster::DaemonType::ATTRD,
                    name: Some(name(from)),
                    kind,
                    addressed,
                    text: text.as_bytes().to_vec(),
                });
            }
        }
    }

    /// Delivers a node's next message, and returns whether there was one.
    pub(super) fn deliver(&mut self, node: u32) -> bool {
        let now = self.now();
        let Some(member) = self.members.get_mut(&node) else { return false };
        let Some(message) = member.inbox.pop_front() else { return false };
        member.attrs.on_peer_message(now, &message);
        member.attrs.drain(now);
        self.pump(node);
        true
    }

    pub(super) fn deliver_all(&mut self) {
        let nodes: Vec<u32> = self.members.keys().copied().collect();
        for _ in 0..10_000 {
            if !nodes.iter().fold(false, |any, node| self.deliver(*node) | any) {
                return;
            }
        }
        panic!("they never stop talking");
    }

    /// Advances the clock and handles the timers that are due.
    pub(super) fn advance(&mut self, ms: u64) {
        self.ms += ms;
        let now = self.now();
        for node in self.members.keys().copied().collect::<Vec<_>>() {
            while let Some(member) = self.members.get_mut(&node)
                && member.attrs.poll_timeout().is_some_and(|at| at <= now.mono)
            {
                member.attrs.handle_timeout(now);
                self.pump(node);
            }
        }
    }

    /// Runs until all messages are delivered and all timers have expired.
    pub(super) fn settle(&mut self) {
        for _ in 0..40 {
            self.deliver_all();
            self.advance(10_000);
        }
        self.deliver_all();
    }

    fn answer_executor_request(&mut self, node: u32, conn: Conn, frame: &Frame) {
        if self.is_executor_stalled {
            return;
        }
        let read = Codec::default().read(frame).expect("readable");
        let text = String::from_utf8(read.text).expect("UTF-8");
        self.members.get_mut(&node).expect("running").to_executor.push(text);
        let frame = Codec::default().response(read.id, Flags::NONE, b"<ok/>").expect("short");
        self.input(node, Input::Frame { conn, frame });
    }

    fn answer_cib_request(&mut self, node: u32, frame: &Frame) {
        let read = Codec::default().read(frame).expect("readable");
        let request = Document::parse(&read.text).expect("XML");
        let root = request.root();
        let answer = match (root.name(), root.attr("cib_op")) {
            ("cib-callback", _) => r#"<ack status="0"/>"#.to_owned(),
            (_, Some("register")) => r#"<x cib_op="register" cib_clientid="tok"/>"#.to_owned(),
            _ if self.is_cib_stalled => return,
            _ => {
                let answer = self.perform(self.partition_of(node), root);
                return self.send_from_cib(node, Channel::Event, 0, &answer);
            }
        };
        self.send_from_cib(node, Channel::Response, read.id, &answer);
    }

    fn perform(&mut self, part: usize, root: ha_xml::NodeRef<'_>) -> String {
        let like = Call { user: root.attr("cib_user"), ..Call::new(cib::Operation::Query) };
        let call = Call::from_request(root, &like).expect("an operation");
        let (rc, data) = if self.refusing && call.operation.modifies() {
            (-13, None)
        } else {
            let outcome = self.cibs[part].perform(&call);
            (outcome.code.0, outcome.answer)
        };
        let data = data.map(|data| data.to_text(Form::UNFORMATTED)).unwrap_or_default();
        let id = root.attr("cib_callid").unwrap_or_default();
        format!(
            r#"<cib-reply t="cib" cib_callid="{id}" cib_rc="{rc}"><cib_calldata>{data}</cib_calldata></cib-reply>"#
        )
    }

    fn record_reply(&mut self, node: u32, conn: Conn, frame: &Frame) {
        let text = Codec::default().read(frame).expect("readable").text;
        let text = String::from_utf8(text).expect("UTF-8");
        if let Some(member) = self.members.get_mut(&node) {
            member.replies.entry(conn.0).or_default().push(text);
        }
    }

    /// Sends a request from a new client with this user ID, and returns the client's connection.
    pub(super) fn request_as(&mut self, node: u32, uid: u32, text: &str) -> u64 {
        let Some(member) = self.members.get_mut(&node) else { return 0 };
        member.next_conn += 1;
        let conn = Conn(member.next_conn);
        let peer = Credentials { pid: 1, uid, gid: uid };
        member.clients.accepted(conn, SERVICE, peer, &TestUsers);
        let frame = Codec::default().request(1, Flags::CLIENT_RESPONSE, text.as_bytes());
        self.input(node, Input::Accepted { conn, service: SERVICE.into(), peer });
        self.input(node, Input::Frame { conn, frame: frame.expect("short") });
        self.pump(node);
        conn.0
    }

    pub(super) fn request(&mut self, node: u32, text: &str) -> u64 {
        self.request_as(node, 0, text)
    }

    /// The replies that a client has received.
    pub(super) fn replies(&self, node: u32, conn: u64) -> Vec<String> {
        self.members[&node].replies.get(&conn).cloned().unwrap_or_default()
    }

    /// The value in a node's attribute table.
    pub(super) fn value(&self, node: u32, attribute: &str, host: u32) -> Option<&str> {
        self.members[&node].attrs.table.value(attribute, &name(host))
    }

    pub(super) fn writers(&self) -> Vec<u32> {
        let won = |member: &Member| member.attrs.election.is_writer();
        self.members.iter().filter(|(_, member)| won(member)).map(|(node, _)| *node).collect()
    }

    /// Attributes and values in the CIB, by node.
    pub(super) fn in_cib(&self, part: usize) -> BTreeMap<(String, String), String> {
        let root = self.cibs[part].document().root();
        let status = root.child("status").expect("a status");
        let mut all = BTreeMap::new();
        for state in status.elements() {
            let pairs = state.descendants().filter(|node| node.is_element() && node.is("nvpair"));
            for pair in pairs {
                let attr = |name| pair.attr(name).unwrap_or_default().to_owned();
                let node = state.attr("id").unwrap_or_default().to_owned();
                assert!(
                    all.insert((attr("name"), node), attr("value")).is_none(),
                    "twice in the CIB"
                );
            }
        }
        all
    }
}

fn schema_version() -> schema::Version {
    schema::Version::new(3, 9)
}
