//! Tests of the session against a scripted CIB manager.

use cib::{CallOptions, Operation};
use sansio::Wall;
use sansio::edge::Credentials;

use super::*;

const SUBSCRIPTIONS: &[&str] = &["cib_diff_notify", "cib_refresh_notify"];

fn at(s: u64) -> Now {
    Now { mono: Mono(s * 1_000_000_000), wall: Wall(0), utc_offset_s: 0 }
}

/// A session, and the means to play its CIB manager.
struct Manager {
    session: Session,
    codec: Codec,
}

impl Manager {
    fn new() -> Self {
        let codec = Codec::default();
        let mut session = Session::new(codec, "attrd", SUBSCRIPTIONS, 100);
        session.start();
        Self { session, codec }
    }

    /// Drains the session's outputs as lines: a request as its XML, and the others as summaries.
    fn outputs(&mut self) -> Vec<String> {
        let outputs = std::iter::from_fn(|| self.session.poll_output());
        let codec = self.codec;
        let text = |output| match output {
            Output::Connect { conn, service } => format!("connect {} {service}", conn.0),
            Output::Frame { frame, .. } => {
                let read = codec.read(&frame).expect("readable");
                String::from_utf8(read.text).expect("UTF-8")
            }
            Output::Close { conn, why } => format!("close {} {why}", conn.0),
            Output::Log { text, .. } => format!("log {text}"),
            Output::Event(Event::Notification(notice)) => {
                format!("notice {}", notice.root().attr("subt").unwrap_or("?"))
            }
            Output::Event(Event::Reply { call, rc, .. }) => format!("answer {call} {rc}"),
            Output::Event(event) => format!("{event:?}"),
        };
        outputs.map(text).collect()
    }

    fn input(&mut self, now: Now, input: edge::Input<()>) {
        assert!(self.session.try_handle(now, input).is_none(), "it is the session's");
    }

    fn connected(&mut self, conn: u64) {
        self.input(
            at(0),
            edge::Input::Connected { conn: Conn(conn), peer: Credentials::default() },
        );
    }

    fn send_response(&mut self, conn: u64, text: &str) {
        let frame = self.codec.response(1, Flags::NONE, text.as_bytes()).expect("short");
        self.input(at(0), edge::Input::Frame { conn: Conn(conn), frame });
    }

    fn send_event(&mut self, conn: u64, text: &str) {
        let frame = self.codec.event(1, Flags::NONE, text.as_bytes()).expect("short");
        self.input(at(0), edge::Input::Frame { conn: Conn(conn), frame });
    }

    fn ready(mut self, conn: u64) -> Self {
        self.connected(conn);
        self.send_response(
            conn,
            r#"<cib_common_callback_worker cib_op="register" cib_clientid="tok"/>"#,
        );
        self.send_response(conn, r#"<ack status="0"/>"#);
        self.send_response(conn, r#"<ack status="0"/>"#);
        assert_eq!(self.outputs().last().map(String::as_str), Some("Ready"));
        self
    }
}

#[test]
fn it_registers_and_subscribes_before_it_is_ready() {
    let mut manager = Manager::new();
    assert_eq!(manager.outputs(), ["connect 100 cib_rw"]);
    assert!(manager.session.call(at(0), Call::new(Operation::Query)).is_none());
    manager.connected(100);
    let hello =
        r#"<cib_command t="cib" cib_op="register" cib_clientname="attrd" cib_callopt="4096"/>"#;
    assert_eq!(manager.outputs(), [hello]);
    manager.send_response(100, r#"<x cib_op="register" cib_clientid="tok"/>"#);
    let subscription = r#"<cib-callback cib_op="cib_notify" cib_notify_type="cib_diff_notify" cib_notify_activate="1" systole_omit="history"/>"#;
    assert_eq!(manager.outputs(), [subscription]);
    manager.send_response(100, r#"<ack status="0"/>"#);
    assert!(manager.outputs()[0].contains("cib_refresh_notify"));
    manager.send_response(100, r#"<ack status="0"/>"#);
    assert_eq!(manager.outputs(), ["Ready"]);
}

#[test]
fn calls_are_answered_by_their_number() {
    let mut manager = Manager::new().ready(100);
    let call = Call {
        section: Some("status"),
        options: CallOptions::CAN_CREATE,
        user: Some("alice"),
        data: Some("<status/>"),
        ..Call::new(Operation::Modify)
    };
    assert_eq!(manager.session.call(at(0), call), Some(1));
    let text = r#"<cib_command t="cib" cib_async_id="tok" cib_op="cib_modify" cib_section="status" cib_callid="1" cib_user="alice" cib_callopt="8"><cib_calldata><status/></cib_calldata></cib_command>"#;
    assert_eq!(manager.outputs(), [text]);
    manager.send_event(100, r#"<cib-reply t="cib" cib_callid="7" cib_rc="0"/>"#);
    manager.send_event(100, r#"<notify t="cib_notify" subt="cib_diff_notify"/>"#);
    manager.send_event(100, r#"<cib-reply t="cib" cib_callid="1" cib_rc="-13"/>"#);
    manager.send_event(100, r#"<cib-reply t="cib" cib_callid="1" cib_rc="0"/>"#);
    assert_eq!(manager.outputs(), ["notice cib_diff_notify", "answer 1 -13"]);
}

#[test]
fn calls_without_a_reply_fail() {
    let mut manager = Manager::new().ready(100);
    for _ in 0..2 {
        manager.session.call(at(0), Call::new(Operation::Query));
    }
    manager.outputs();
    assert_eq!(manager.session.poll_timeout(), Some(at(120).mono));
    manager.session.handle_timeout(at(120));
    assert_eq!(manager.outputs(), ["answer 1 -62", "answer 2 -62"]);
    manager.session.call(at(121), Call::new(Operation::Query));
    manager.outputs();
    manager.input(at(122), edge::Input::Closed { conn: Conn(100), why: "gone".into() });
    assert_eq!(manager.outputs(), ["answer 3 -107", r#"Lost { why: "gone" }"#]);
    manager.session.handle_timeout(at(123));
    assert_eq!(manager.outputs(), ["connect 101 cib_rw"]);
    manager.input(at(123), edge::Input::Closed { conn: Conn(101), why: "no".into() });
    assert_eq!(manager.outputs(), [r#"Unreachable { attempts: 1, why: "no" }"#]);
    manager.session.handle_timeout(at(124));
    // A late message on a closed connection is ignored.
    manager.send_event(101, "<ack/>");
    let _ = manager.ready(102);
}

#[test]
fn calls_time_out_in_order_across_the_wrap() {
    let mut manager = Manager::new().ready(100);
    manager.session.last_call_id = i32::MAX - 1;
    let calls = [0, 60].map(|s| manager.session.call(at(s), Call::new(Operation::Query)));
    assert_eq!(calls, [Some(i32::MAX), Some(1)]);
    manager.outputs();
    assert_eq!(manager.session.poll_timeout(), Some(at(120).mono));
    manager.session.handle_timeout(at(120));
    assert_eq!(manager.outputs(), ["answer 2147483647 -62"]);
    assert_eq!(manager.session.poll_timeout(), Some(at(180).mono));
}

#[test]
fn an_unreadable_message_closes_the_connection() {
    let mut manager = Manager::new().ready(100);
    manager.send_event(100, "nonsense");
    assert!(manager.outputs()[0].starts_with("close 100 invalid message from the CIB manager"));
    manager.session.handle_timeout(at(1));
    assert_eq!(manager.outputs(), ["connect 101 cib_rw"]);
    let mut manager = Manager::new();
    manager.outputs();
    manager.connected(100);
    manager.outputs();
    manager.send_response(100, "<nack/>");
    let why = "the CIB manager rejected the registration";
    let event = format!("Unreachable {{ attempts: 1, why: {why:?} }}");
    assert_eq!(manager.outputs(), [format!("close 100 {why}"), event]);
    assert!(manager.session.poll_timeout().is_some(), "it is tried again");
    let unrelated = edge::Input::<()>::Blocked(Conn(3));
    assert!(manager.session.try_handle(at(0), unrelated).is_some());
}
