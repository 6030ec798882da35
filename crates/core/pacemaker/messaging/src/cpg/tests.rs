//! Tests against a mock Corosync.
//!
//! The mock builds and reads the IPC structures by offset, which checks `corosync-proto`
//! independently.

use crate::cluster::{ChangeReason, MembershipState};
use sansio::{Rng, Wall};

use super::*;
use corosync_proto::Layout;
use corosync_proto::cpg::MAX_FRAGMENT_LEN;
use corosync_proto::quorum::Notification;
use sansio::edge::Channel;

// The message IDs of Corosync's `ipc_*.h`.
const CMAP_SET: i32 = 0;
const CMAP_GET: i32 = 2;
const CMAP_CHANGED: i32 = 9;
const CPG_JOIN: i32 = 0;
const CPG_LEAVE: i32 = 1;
const CPG_MCAST: i32 = 2;
const CPG_LOCAL_GET: i32 = 4;
const CPG_PARTIAL_MCAST: i32 = 12;
const CPG_CONFCHG: i32 = 4;
const CPG_DELIVER: i32 = 5;
const CPG_PARTIAL_DELIVER: i32 = 17;
const QUORUM_IS_QUORATE: i32 = 0;
const QUORUM_KIND: i32 = 3;
const QUORUM_NOTIFICATION: i32 = 3;
const CFG_REPLY_TO_SHUTDOWN: i32 = 4;
const CFG_TEST_SHUTDOWN: i32 = 10;

const FIRST: u32 = 1;
const LAST: u32 = 3;

const OK: i32 = 1;
const TRY_AGAIN: i32 = 6;
const NOT_EXIST: i32 = 12;
const INTERRUPT: i32 = 16;

const ROOT: Credentials = Credentials { pid: 1, uid: 0, gid: 0 };

fn at(ms: u64) -> Now {
    Now { mono: Mono(ms * 1_000_000), wall: Wall(0), utc_offset_s: 0 }
}

fn config() -> Config {
    Config {
        kind: Some(DaemonType::CIB),
        pid: 77,
        host_name: "host".into(),
        track_quorum: false,
        veto_shutdown: false,
        admit_gid: None,
        reaping: true,
        first_conn: 1,
    }
}

/// The cluster connection under test, and the cmap keys that the mock serves.
struct Mock {
    cluster: Cluster,
    map: Vec<(&'static str, &'static str)>,
    now: u64,
    log: Vec<String>,
    /// The requests that the test replies to itself.
    held: Vec<(Conn, Frame)>,
    hold: Vec<(u64, i32)>,
}

impl Mock {
    fn new(config: Config) -> Self {
        let map = vec![
            ("totem.cluster_name", "c"),
            ("nodelist.node.0.nodeid", "#1"),
            ("nodelist.node.0.name", "n1"),
            ("nodelist.node.0.ring0_addr", "10.0.0.1"),
            ("nodelist.node.1.nodeid", "#2"),
            ("nodelist.node.1.ring0_addr", "n2"),
        ];
        let cluster = Cluster::new(config);
        Self { cluster, map, now: 0, log: Vec::new(), held: Vec::new(), hold: Vec::new() }
    }

    fn started(config: Config) -> Self {
        let mut mock = Self::new(config);
        mock.cluster.start();
        mock.run();
        mock
    }

    /// Starts, and joins a group that also has a process on node 2.
    fn joined(config: Config) -> Self {
        let mut mock = Self::started(config);
        mock.change(&[(1, 77), (2, 20)], &[], &[(1, 77, 1)]);
        mock.log.clear();
        mock
    }

    fn input(&mut self, input: edge::Input<()>) {
        assert_eq!(self.cluster.handle_input(at(self.now), input), None);
        self.run();
    }

    fn event(&mut self, conn: u64, id: i32, body: Vec<u8>) {
        let frame = Frame { channel: Channel::Event, id, error: OK, body };
        self.input(edge::Input::Frame { conn: Conn(conn), frame });
    }

    fn reply(&mut self, conn: Conn, id: i32, error: i32, body: Vec<u8>) {
        let frame = Frame { channel: Channel::Response, id, error, body };
        self.input(edge::Input::Frame { conn, frame });
    }

    /// Executes the outputs, and logs those that the tests check.
    fn run(&mut self) {
        while let Some(output) = self.cluster.poll_output() {
            match output {
                Output::Connect { conn, service } => {
                    self.log.push(format!("connect {service}"));
                    if !self.hold.contains(&(conn.0, -1)) {
                        self.input(edge::Input::Connected { conn, peer: ROOT });
                    }
                }
                Output::Frame { conn, frame } => self.request(conn, frame),
                Output::Close { conn, .. } => self.log.push(format!("close {}", conn.0)),
                Output::Log { level, text } if level <= Level::Warning => {
                    self.log.push(format!("{level:?}: {text}"));
                }
                Output::Log { .. } => {}
                Output::Event(event) => self.log.push(describe(&event)),
            }
        }
    }

    fn request(&mut self, conn: Conn, frame: Frame) {
        if self.hold.contains(&(conn.0, frame.id)) {
            self.held.push((conn, frame));
            return;
        }
        match (conn.0, frame.id) {
            (1, CMAP_GET) => {
                let (error, body) = self.lookup(&frame.body);
                self.reply(conn, 0, error, body);
            }
            (1, _) => self.reply(conn, 0, OK, Vec::new()),
            (2, CPG_LOCAL_GET) => {
                self.reply(conn, 7, OK, Layout::response(32).u32(24, 1).finish());
            }
            (2, CPG_MCAST) => self.log.push("mcast".into()),
            (2, id) => self.reply(conn, id, OK, Vec::new()),
            (3, QUORUM_KIND | QUORUM_IS_QUORATE) => {
                self.reply(conn, 0, OK, Layout::response(32).u32(24, 1).finish());
            }
            (_, _) => self.reply(conn, 0, OK, Vec::new()),
        }
    }

    fn lookup(&self, body: &[u8]) -> (i32, Vec<u8>) {
        let key: Vec<u8> = body[8..].iter().copied().take_while(|byte| *byte != 0).collect();
        assert_eq!(usize::from(body[0]), key.len());
        let key = String::from_utf8(key).expect("a text");
        let Some((_, value)) = self.map.iter().find(|(known, _)| *known == key) else {
            return (NOT_EXIST, Layout::response(40).finish());
        };
        let (kind, bytes) = match value.strip_prefix('#') {
            Some(number) => (6, number.parse::<u32>().expect("a number").to_le_bytes().to_vec()),
            None => (11, value.bytes().chain([0]).collect()),
        };
        let layout = Layout::response(40).u64(24, bytes.len() as u64).u8(32, kind);
        (OK, layout.append(&bytes).finish())
    }

    fn change(
        &mut self,
        members: &[(u32, u32)],
        left: &[(u32, u32, u32)],
        joined: &[(u32, u32, u32)],
    ) {
        self.event(2, CPG_CONFCHG, change(members, left, joined));
    }

    fn deliver(&mut self, node: u32, pid: u32, bytes: &[u8]) {
        let layout = Layout::response(184).count(24, 4).text(32, 128, "cib");
        let layout = layout.count(160, bytes.len()).u32(168, node).u32(176, pid);
        self.event(2, CPG_DELIVER, layout.append(bytes).finish());
    }

    fn pass(&mut self, ms: u64) {
        let end = self.now + ms;
        while let Some(due) = self.cluster.poll_timeout().filter(|due| *due <= at(end).mono) {
            self.now = self.now.max(due.0 / 1_000_000);
            self.cluster.handle_timeout(at(self.now));
            self.run();
        }
        self.now = end;
    }

    fn send(&mut self, text: &[u8]) -> Result<u32, SendError> {
        let number = self.cluster.send(at(self.now), Destination::All, DaemonType::CIB, text);
        self.run();
        number
    }

    fn logged(&mut self) -> Vec<String> {
        std::mem::take(&mut self.log)
    }
}

fn change(members: &[(u32, u32)], left: &[(u32, u32, u32)], joined: &[(u32, u32, u32)]) -> Vec<u8> {
    let members = members.iter().map(|(node, pid)| (*node, *pid, 0));
    let all: Vec<_> =
        members.clone().chain(left.iter().copied()).chain(joined.iter().copied()).collect();
    let list: Vec<u8> = all
        .iter()
        .flat_map(|(node, pid, reason)| {
            let words = [*node, 0, *pid, 0, *reason, 0];
            words.into_iter().flat_map(u32::to_le_bytes).collect::<Vec<u8>>()
        })
        .collect();
    let layout = Layout::response(184).count(24, 4).text(32, 128, "cib");
    let layout = layout.count(160, members.count()).count(168, joined.len()).count(176, left.len());
    layout.append(&list).finish()
}

fn describe(event: &Event) -> String {
    match event {
        Event::NodeList { nodes, cluster_name } => {
            let name = |n: &Option<String>| n.clone().unwrap_or_else(|| "?".into());
            let nodes: Vec<String> =
                nodes.iter().map(|(node, n)| format!("{}={}", node.0, name(n))).collect();
            format!("list {} {}", cluster_name.as_deref().unwrap_or("-"), nodes.join(" "))
        }
        Event::Joined { node, name } => format!("joined as {} {name}", node.0),
        Event::Message(received) => {
            let name = received.name.as_deref().unwrap_or("?");
            format!("message {name} {}", String::from_utf8_lossy(&received.text))
        }
        Event::GroupChanged { members, left, joined } => {
            format!("group {} -{} +{}", members.len(), left.len(), joined.len())
        }
        Event::Peer(PeerEvent::State { peer, .. }) => {
            let name = peer.name.as_deref().unwrap_or("?");
            format!("{name} {}", peer.state.map_or("?", MembershipState::name))
        }
        Event::Peer(_) => "peer".into(),
        Event::Quorum { quorate, members, .. } => format!("quorum {quorate} {}", members.len()),
        Event::Idle(nodes) => format!("idle {}", nodes.len()),
        Event::Congested(many) => format!("congested {many}"),
        Event::StartFailed { why } => format!("refused: {why}"),
        Event::Lost { why } => format!("lost: {why}"),
        Event::Left => "left".into(),
    }
}

fn without_peers(log: Vec<String>) -> Vec<String> {
    log.into_iter().filter(|line| line != "peer").collect()
}

fn from_node_2(number: u32, text: &[u8]) -> Vec<u8> {
    let from = crate::cluster::Sender { kind: DaemonType::CIB, pid: 20, name: "n2".into() };
    let to = Destination::All;
    let message =
        crate::cluster::Message { number, from, to, kind: DaemonType::CIB, text: text.to_vec() };
    message.encode().expect("well formed")
}

#[test]
fn names_first_then_the_group() {
    let mut mock = Mock::started(config());
    let expected = ["connect cmap", "list c 1=n1 2=n2", "connect cpg", "n1 member"];
    assert_eq!(without_peers(mock.logged()), expected);
    mock.change(&[(1, 77), (2, 20)], &[], &[(1, 77, 1)]);
    let expected = ["n2 member", "joined as 1 n1", "group 2 -0 +1"];
    assert_eq!(without_peers(mock.logged()), expected);
    assert_eq!(mock.cluster.local(), Some((Node(1), "n1")));
    mock.deliver(2, 20, &from_node_2(1, b"<a/>"));
    assert_eq!(mock.logged(), ["message n2 <a/>"]);
    mock.change(&[(1, 77)], &[(2, 20, 3)], &[]);
    assert_eq!(without_peers(mock.logged()), ["n2 lost", "group 1 -1 +0"]);
}

#[test]
fn a_node_without_a_listed_name_takes_the_machines() {
    let mut mock = Mock::new(config());
    mock.map = vec![("nodelist.node.0.nodeid", "#1"), ("nodelist.node.0.ring0_addr", "10.0.0.1")];
    mock.cluster.start();
    mock.run();
    mock.change(&[(1, 77)], &[], &[(1, 77, 1)]);
    let log = without_peers(mock.logged());
    assert_eq!(log[1], "list - 1=?");
    assert_eq!(log[4], "joined as 1 host");
}

#[test]
fn a_join_that_is_not_possible_yet_is_tried_again() {
    let mut mock = Mock::new(config());
    mock.hold = vec![(2, CPG_JOIN)];
    mock.cluster.start();
    mock.run();
    for _ in 0..3 {
        let (conn, _) = mock.held.pop().expect("a join");
        mock.reply(conn, 0, TRY_AGAIN, Vec::new());
        assert!(mock.held.is_empty());
        mock.pass(5000);
    }
    let (conn, _) = mock.held.pop().expect("a join");
    mock.reply(conn, 0, 14, Vec::new());
    let last = mock.logged().pop().expect("an event");
    assert_eq!(last, "refused: could not join process group 'cib': error 14");
}

#[test]
fn without_a_membership_daemon_the_start_is_given_up() {
    let mut mock = Mock::new(config());
    mock.hold = (1..10).map(|conn| (conn, -1)).collect();
    mock.cluster.start();
    mock.run();
    for conn in 1..=5 {
        let why = "refused".to_string();
        mock.input(edge::Input::Closed { conn: Conn(conn), why });
        mock.pass(5000);
    }
    let log = mock.logged();
    assert_eq!(log.iter().filter(|line| *line == "connect cmap").count(), 5);
    assert!(log.last().expect("an event").starts_with("refused: Corosync's CMAP service"));
}

#[test]
fn only_root_is_believed_to_be_the_membership_daemon() {
    let mut mock = Mock::new(config());
    mock.hold = vec![(1, -1)];
    mock.cluster.start();
    mock.run();
    let peer = Credentials { pid: 9, uid: 1000, gid: 1000 };
    mock.input(edge::Input::Connected { conn: Conn(1), peer });
    let last = mock.logged().pop().expect("an event");
    assert!(
        last.starts_with("refused: the Corosync IPC provider is not running as root"),
        "{last}"
    );
}

#[test]
fn an_eviction_is_the_last_event() {
    let mut mock = Mock::joined(config());
    mock.change(&[(2, 20)], &[(1, 77, 3)], &[]);
    let last = mock.logged().pop().expect("an event");
    assert_eq!(last, "lost: the local node was evicted from process group cib");
    mock.deliver(2, 20, &from_node_2(1, b"<a/>"));
    assert_eq!(mock.logged(), [""; 0]);
    assert_eq!(mock.send(b"<b/>"), Err(SendError::Disconnected));
}

#[test]
fn losing_the_connection_is_fatal() {
    let mut mock = Mock::joined(config());
    mock.input(edge::Input::Closed { conn: Conn(2), why: "hung up".into() });
    assert_eq!(
        mock.logged(),
        ["lost: the connection to Corosync's CPG service was closed: hung up"]
    );
}

#[test]
fn a_lost_cmap_connection_is_reopened() {
    let mut mock = Mock::joined(config());
    mock.hold.push((3, -1));
    mock.input(edge::Input::Closed { conn: Conn(1), why: "hung up".into() });
    mock.pass(1000);
    assert_eq!(mock.logged(), ["connect cmap"]);
}

#[test]
fn a_changed_node_list_is_read_when_it_is_quiet() {
    let mut mock = Mock::joined(config());
    mock.map.extend([("nodelist.node.2.nodeid", "#3"), ("nodelist.node.2.name", "n3")]);
    for _ in 0..3 {
        mock.event(1, CMAP_CHANGED, Vec::new());
        mock.pass(100);
    }
    assert_eq!(mock.logged(), [""; 0]);
    mock.pass(100);
    assert_eq!(without_peers(mock.logged()), ["list c 1=n1 2=n2 3=n3"]);
}

/// [MSG-7] `pacemakerd` has no group.
#[test]
fn a_duplicate_name_after_the_start_stops_no_daemon() {
    let mut mock = Mock::started(Config { kind: None, ..config() });
    mock.map.extend([("nodelist.node.2.nodeid", "#3"), ("nodelist.node.2.name", "n1")]);
    mock.event(1, CMAP_CHANGED, Vec::new());
    mock.pass(200);
    let log = mock.logged();
    assert_eq!(log.last().map(String::as_str), Some("list c 1=n1 2=n2 3=n1"), "{log:?}");
}

#[test]
fn messages_wait_for_those_in_flight() {
    let mut mock = Mock::joined(config());
    for number in 1..=300 {
        assert_eq!(mock.send(b"<a/>"), Ok(number));
    }
    assert_eq!(mock.logged().len(), 256);
    assert_eq!(mock.cluster.queued(), 300);
    for number in 1..=300 {
        let own = from_node_2(number, b"<a/>");
        mock.deliver(1, 77, &own);
    }
    assert_eq!(mock.cluster.queued(), 0);
    assert_eq!(mock.logged().iter().filter(|line| *line == "mcast").count(), 44);
    assert_eq!(mock.cluster.poll_timeout(), None);
}

#[test]
fn undelivered_messages_are_reported() {
    let mut mock = Mock::joined(config());
    assert_eq!(mock.send(b"<a/>"), Ok(1));
    mock.pass(9_999);
    assert_eq!(mock.logged(), ["mcast"]);
    mock.pass(1);
    let warning = "Warning: Corosync is not delivering this daemon's CPG messages (1 in flight";
    assert!(mock.logged()[0].starts_with(warning));
}

#[test]
fn long_messages_are_fragmented_and_reassembled() {
    let mut rng = Rng::new(5);
    let text: Vec<u8> =
        (0..3 << 20).map(|_| 33 + u8::try_from(rng.below(90)).expect("a byte")).collect();
    let mut mock = Mock::joined(config());
    mock.hold = vec![(2, CPG_PARTIAL_MCAST)];
    assert_eq!(mock.send(&text), Ok(1));
    assert_eq!(mock.send(b"<behind/>"), Ok(2));
    let mut whole = Vec::new();
    let mut failures = vec![INTERRUPT, TRY_AGAIN];
    while let Some((conn, frame)) = mock.held.pop() {
        let number = |at: usize| u32::from_le_bytes(frame.body[at..at + 4].try_into().expect("4"));
        let (len, part_len, kind) = (number(16), number(24), number(32));
        let part = &frame.body[40..];
        assert_eq!(
            (usize::try_from(part_len), part.len() <= MAX_FRAGMENT_LEN),
            (Ok(part.len()), true)
        );
        if kind == FIRST {
            whole.clear();
        } else if let Some(error) = failures.pop() {
            mock.reply(conn, 18, error, Vec::new());
            mock.pass(100);
            continue;
        }
        whole.extend_from_slice(part);
        assert_eq!(kind == LAST, whole.len() == usize::try_from(len).expect("small"));
        assert!(!mock.logged().contains(&"mcast".to_string()));
        mock.reply(conn, 18, OK, Vec::new());
    }
    // The message exceeds the window, so the next one waits for its delivery.
    assert_eq!(mock.logged(), [""; 0]);
    mock.deliver(1, 77, &whole);
    assert_eq!(mock.logged()[0], "mcast");
    let local = crate::cluster::LocalAddress { node: Node(1), name: "n1" };
    let read = crate::cluster::Message::decode(&whole, Node(1), 77, local).expect("well formed");
    assert!(read.expect("for us").text == text);
}

#[test]
fn leaving_waits_for_queued_messages() {
    let mut mock = Mock::joined(config());
    assert_eq!(mock.send(b"<a/>"), Ok(1));
    mock.hold = vec![(2, CPG_LEAVE)];
    mock.cluster.leave(at(0));
    mock.run();
    assert_eq!(mock.send(b"<b/>"), Err(SendError::Disconnected));
    assert!(mock.held.is_empty());
    mock.deliver(1, 77, &from_node_2(1, b"<a/>"));
    let (conn, _) = mock.held.pop().expect("a leave");
    mock.log.clear();
    mock.reply(conn, 1, OK, Vec::new());
    assert_eq!(mock.logged(), ["close 2", "close 1", "left"]);
    assert_eq!(mock.cluster.poll_timeout(), None);
}

#[test]
fn leaving_does_not_wait_for_ever() {
    let mut mock = Mock::joined(config());
    assert_eq!(mock.send(b"<a/>"), Ok(1));
    mock.hold = vec![(2, CPG_LEAVE)];
    mock.cluster.leave(at(0));
    mock.run();
    mock.pass(2000);
    assert_eq!(mock.held.len(), 1);
    mock.pass(3000);
    assert_eq!(mock.logged().last().map(String::as_str), Some("left"));
}

#[test]
fn quorum_is_asked_for_once_the_group_is_joined() {
    let mut mock = Mock::joined(Config { track_quorum: true, reaping: false, ..config() });
    let view = |members: &[u32], quorate| {
        let list: Vec<u8> = members.iter().flat_map(|node| node.to_le_bytes()).collect();
        let mut body =
            Layout::response(48).u32(24, quorate).u64(32, 8).count(40, members.len()).finish();
        body.truncate(20);
        body.extend(list);
        body
    };
    mock.event(3, QUORUM_NOTIFICATION, view(&[], 0));
    assert_eq!(mock.logged(), ["Warning: Quorum lost | membership=8 members=0"]);
    mock.event(3, QUORUM_NOTIFICATION, view(&[1, 2], 1));
    assert_eq!(without_peers(mock.logged()), ["n1 member", "n2 member", "quorum true 2"]);
    assert!(mock.cluster.is_quorate());
    // [VQ-17] The same view with an idle member changes no membership.
    let (members, idle) = (vec![Node(1), Node(2)], Some(vec![Node(2)]));
    let repeated = Notification { quorate: true, ring_seq: 8, members, idle };
    mock.event(3, QUORUM_NOTIFICATION, repeated.encode().body);
    assert_eq!(mock.logged(), ["idle 1"]);
    mock.input(edge::Input::Closed { conn: Conn(3), why: "hung up".into() });
    assert_eq!(
        mock.logged(),
        ["lost: the connection to Corosync's quorum service was closed: hung up"]
    );
}

#[test]
fn pacemakerd_lets_the_group_in_and_objects_to_shutdowns() {
    let config = Config { kind: None, veto_shutdown: true, admit_gid: Some(115), ..config() };
    let mut mock = Mock::new(config);
    mock.hold = vec![(1, CMAP_SET), (2, CFG_REPLY_TO_SHUTDOWN)];
    mock.cluster.start();
    mock.run();
    let (conn, frame) = mock.held.pop().expect("a value to set");
    let key: Vec<u8> = frame.body[8..].iter().copied().take_while(|byte| *byte != 0).collect();
    assert_eq!(key, b"uidgid.gid.115");
    assert_eq!(&frame.body[264..], [1, 0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 1]);
    mock.reply(conn, 0, OK, Vec::new());
    assert_eq!(without_peers(mock.logged()), ["connect cmap", "connect cfg", "list c 1=n1 2=n2"]);
    mock.event(2, CFG_TEST_SHUTDOWN, vec![0; 8]);
    let (_, frame) = mock.held.pop().expect("a reply");
    assert_eq!(frame.body, [0; 8]);
}

#[test]
fn mutated_frames_never_panic() {
    let mut rng = Rng::new(0x6c69_6e6b);
    let bodies = [
        (2, CPG_CONFCHG, change(&[(1, 77), (2, 20)], &[(3, 1, 3)], &[(1, 77, 1)])),
        (2, CPG_DELIVER, Layout::response(184).count(160, 8).append(&[1; 8]).finish()),
        (2, CPG_PARTIAL_DELIVER, Layout::response(200).count(160, 8).append(&[1; 8]).finish()),
        (3, QUORUM_NOTIFICATION, Layout::response(48).u32(40, 1).finish()),
        (1, CMAP_CHANGED, vec![0; 300]),
    ];
    for round in 0..3000 {
        let mut mock = Mock::joined(Config { track_quorum: true, ..config() });
        for _ in 0..4 {
            let (conn, id, mut body) = bodies[round % bodies.len()].clone();
            let at = usize::try_from(rng.below(body.len() as u64)).expect("small");
            match rng.below(3) {
                0 => body[at] = u8::try_from(rng.below(256)).expect("a byte"),
                1 => body.truncate(at),
                _ => body.push(0),
            }
            let channel = if rng.chance(100) { Channel::Response } else { Channel::Event };
            let frame = Frame { channel, id, error: OK, body };
            let _ = mock
                .cluster
                .handle_input::<()>(at_zero(), edge::Input::Frame { conn: Conn(conn), frame });
            while mock.cluster.poll_output().is_some() {}
        }
    }
}

fn at_zero() -> Now {
    at(0)
}

#[test]
fn reasons_have_their_numbers() {
    assert_eq!(ChangeReason::from_number(3), ChangeReason::NodeDown);
    assert_eq!(ChangeReason::from_number(9), ChangeReason::Other(9));
}

/// Each mutant makes one of the rules' tests fail.
#[cfg(debug_assertions)]
#[test]
fn every_mutant_is_found() {
    let rules: [fn(); 2] =
        [losing_the_connection_is_fatal, long_messages_are_fragmented_and_reassembled];
    for mutant in crate::cpg::MUTANTS {
        sansio::mutant::set(Some(mutant));
        let found = rules.iter().any(|rule| std::panic::catch_unwind(rule).is_err());
        sansio::mutant::set(None);
        assert!(found, "{mutant} survives");
    }
}
