use std::time::Duration;

use corosync_proto::Layout;
use sansio::Wall;
use sansio::edge::{Channel, Frame};

use super::*;

const ME: Node = Node(1);
const TRYSHUTDOWN: i32 = 3;
const REPLY: i32 = 4;
const RELOAD: i32 = 7;
const TRACKSTART: i32 = 10;

fn at(ms: u64) -> Now {
    let mono = Mono(0) + Duration::from_millis(ms);
    Now { mono, wall: Wall(0), utc_offset_s: 0 }
}

fn with_clients(trackers: &[u64]) -> Cfg {
    let mut cfg = Cfg::new(ME);
    for conn in 1..=4 {
        cfg.accepted(Conn(conn));
    }
    for conn in trackers {
        request(&mut cfg, *conn, TRACKSTART, 0);
    }
    drain(&mut cfg);
    cfg
}

fn request(cfg: &mut Cfg, conn: u64, id: i32, value: u32) -> Vec<String> {
    let body = [value.to_le_bytes(), [0; 4]].concat();
    let frame = Frame { channel: Channel::Request, id, error: 0, body };
    cfg.request(at(0), Conn(conn), &frame);
    drain(cfg)
}

/// Summarizes the outputs: events, replies and ring messages.
fn drain(cfg: &mut Cfg) -> Vec<String> {
    let show = |output| match output {
        Output::Frame { conn, frame } if frame.channel == Channel::Event => {
            format!("ask {} {}", conn.0, frame.error)
        }
        Output::Frame { conn, frame } => format!("{} <- {} {}", conn.0, frame.id, frame.error),
        Output::Mcast { bytes, .. } => format!("{:?}", Message::decode(&bytes).expect("ours")),
        Output::Reload { requester, .. } => format!("requester: {requester:?}"),
        other => format!("{other:?}"),
    };
    std::iter::from_fn(|| cfg.poll_output()).map(show).collect()
}

#[test]
fn a_shutdown_without_trackers_needs_no_vote() {
    let mut cfg = with_clients(&[]);
    assert_eq!(request(&mut cfg, 1, TRYSHUTDOWN, 0), ["Shutdown", "1 <- 9 1"]);
    let mut cfg = with_clients(&[1]);
    assert_eq!(request(&mut cfg, 1, TRYSHUTDOWN, 0), ["Shutdown", "1 <- 9 1"], "its own tracking");
}

#[test]
fn an_immediate_shutdown_needs_no_vote() {
    let mut cfg = with_clients(&[2, 3]);
    assert_eq!(request(&mut cfg, 1, TRYSHUTDOWN, 2), ["Shutdown", "1 <- 9 1"]);
}

#[test]
fn one_no_is_a_veto_once_all_have_answered() {
    let mut cfg = with_clients(&[2, 3]);
    assert_eq!(request(&mut cfg, 1, TRYSHUTDOWN, 0), ["ask 2 1", "ask 3 1"]);
    assert_eq!(request(&mut cfg, 4, TRYSHUTDOWN, 0), ["4 <- 9 14"], "one vote at a time");
    assert_eq!(request(&mut cfg, 2, REPLY, 0), ["2 <- 13 1"]);
    assert_eq!(request(&mut cfg, 3, REPLY, 1), ["1 <- 9 10", "3 <- 13 1"]);
    assert_eq!(cfg.poll_timeout(), None);
    assert_eq!(request(&mut cfg, 3, REPLY, 1), ["3 <- 13 11"], "there is no vote");
}

#[test]
fn a_unanimous_or_forced_shutdown_stops_the_node() {
    let mut cfg = with_clients(&[2]);
    request(&mut cfg, 1, TRYSHUTDOWN, 0);
    assert_eq!(request(&mut cfg, 2, REPLY, 1), ["1 <- 9 1", "Shutdown", "2 <- 13 1"]);
    let mut cfg = with_clients(&[2]);
    request(&mut cfg, 1, TRYSHUTDOWN, 1);
    assert_eq!(request(&mut cfg, 2, REPLY, 0), ["1 <- 9 1", "Shutdown", "2 <- 13 1"]);
}

#[test]
fn a_silent_client_vetoes_and_one_that_leaves_does_not() {
    let mut cfg = with_clients(&[2, 3]);
    request(&mut cfg, 1, TRYSHUTDOWN, 0);
    assert_eq!(cfg.poll_timeout(), Some(at(5000).mono));
    cfg.handle_timeout(at(5000));
    assert_eq!(drain(&mut cfg), ["1 <- 9 10", "ask 2 5", "ask 3 5"]);
    request(&mut cfg, 1, TRYSHUTDOWN, 0);
    cfg.closed(Conn(3));
    assert_eq!(drain(&mut cfg), Vec::<String>::new());
    cfg.closed(Conn(2));
    assert_eq!(drain(&mut cfg), ["1 <- 9 1", "Shutdown"]);
}

#[test]
fn a_vote_ends_when_its_requester_disconnects() {
    let mut cfg = with_clients(&[2]);
    request(&mut cfg, 1, TRYSHUTDOWN, 0);
    cfg.closed(Conn(1));
    assert_eq!((drain(&mut cfg), cfg.poll_timeout()), (vec![], None));
    assert_eq!(request(&mut cfg, 2, REPLY, 1), ["2 <- 13 11"]);
}

#[test]
fn a_client_that_starts_tracking_during_a_vote_votes_too() {
    let mut cfg = with_clients(&[2]);
    request(&mut cfg, 1, TRYSHUTDOWN, 0);
    assert_eq!(request(&mut cfg, 3, TRACKSTART, 0), ["ask 3 1", "3 <- 2 1"]);
    assert_eq!(request(&mut cfg, 2, REPLY, 1), ["2 <- 13 1"]);
    assert_eq!(request(&mut cfg, 3, REPLY, 1), ["1 <- 9 1", "Shutdown", "3 <- 13 1"]);
}

#[test]
fn only_a_local_requester_gets_the_reply_to_a_reload() {
    let mut cfg = with_clients(&[]);
    assert_eq!(request(&mut cfg, 1, RELOAD, 0), ["Reload { requester: Conn(1) }"]);
    let message = Message::Reload { requester: Conn(1) };
    cfg.deliver(Node(2), &message.encode(Node(2)));
    assert!(drain(&mut cfg)[1].contains("requester: None"));
    cfg.deliver(ME, &message.encode(ME));
    assert!(drain(&mut cfg)[1].contains("requester: Some(Conn(1))"));
    cfg.on_reloaded(Conn(1), Status::Ok);
    assert_eq!(drain(&mut cfg), ["1 <- 14 1"]);
    cfg.deliver(ME, &message.encode(ME));
    assert!(drain(&mut cfg)[1].contains("requester: None"), "it has been answered");
}

#[test]
fn members_can_be_killed_and_the_reason_travels() {
    let mut cfg = with_clients(&[]);
    cfg.set_members([ME, Node(2)].into());
    let kill = |node: u32| {
        let head = [node.to_le_bytes(), [0; 4]].concat();
        [head, vec![3, 0], b"why".to_vec(), vec![0; 261]].concat()
    };
    let mut send = |node| {
        let frame = Frame { channel: Channel::Request, id: 2, error: 0, body: kill(node) };
        cfg.request(at(0), Conn(1), &frame);
        drain(&mut cfg)
    };
    assert_eq!(send(9), ["1 <- 8 12"]);
    assert_eq!(send(2), [r#"KillNode { node: Node(2), reason: "why" }"#, "1 <- 8 1"]);
    let bytes = Message::KillNode { node: ME, reason: "why".into() }.encode(Node(2));
    assert_eq!((bytes.len(), bytes[24], &bytes[32..36]), (288, 3, &b"why\0"[..]));
    cfg.deliver(Node(2), &bytes);
    assert!(drain(&mut cfg)[1].starts_with("Killed { by: Node(2)"));
    let mut hostile = bytes.clone();
    hostile[24..26].copy_from_slice(&u16::MAX.to_le_bytes());
    cfg.deliver(Node(2), &hostile);
    cfg.deliver(Node(2), &bytes[..100]);
    assert_eq!(cfg.dropped(), 2);
}

#[test]
fn status_structures_have_the_size_that_clients_expect() {
    let mut cfg = with_clients(&[]);
    let link = LinkStatus { enabled: true, mtu: 1500, ..LinkStatus::default() };
    let status = NodeStatus { reachable: true, links: vec![link; 9], ..NodeStatus::default() };
    cfg.set_node_status(BTreeMap::from([(Node(2), status)]));
    let mut body = |id, fields: [u32; 4]| {
        let body = Layout::message(0, 32).raw(16, &fields.map(u32::to_le_bytes).concat());
        let frame =
            Frame { channel: Channel::Request, id, error: 0, body: body.finish()[16..].to_vec() };
        cfg.request(at(0), Conn(1), &frame);
        match cfg.poll_output() {
            Some(Output::Frame { frame, .. }) => (frame.error, frame.body.len() + 24),
            other => panic!("{other:?}"),
        }
    };
    assert_eq!(body(0, [0; 4]), (1, 10272));
    assert_eq!(body(5, [9, 0, 0, 0]), (12, 32));
    assert_eq!(body(9, [2, 0, 1, 0]), (1, 4200));
    assert_eq!(body(9, [2, 0, 2, 0]), (19, 32));
    assert_eq!(body(9, [9, 0, 1, 0]), (21, 32));
}
