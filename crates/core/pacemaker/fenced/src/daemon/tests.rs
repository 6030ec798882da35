//! Tests of the daemon's IPC handling, in stand-alone mode.

use pcmk_proto::fencer::SERVICE;

use super::*;
use messaging::ipc::{Codec, Flags, IpcMessage};
use pcmk_types::codes::ExitCode;
use sansio::Wall;
use sansio::edge::{Channel, Credentials, Reset};

const NOW: Now = Now { mono: Mono(0), wall: Wall(0), utc_offset_s: 0 };
const ROOT: Conn = Conn(1);
const MEMBER: Conn = Conn(2);

struct NoUsers;

impl Users for NoUsers {
    fn name(&self, _: u32) -> Option<String> {
        None
    }
}

struct Harness {
    fencer: Fencer,
    codec: Codec,
    sent: i32,
}

impl Harness {
    /// A stand-alone fencer with two clients: root, and a member of `haclient`.
    fn new() -> Self {
        let codec = Codec::default();
        let config = Config {
            cluster: None,
            with_cib: false,
            codec,
            cluster_uid: Some(189),
            settings: Settings {
                node_name: String::new(),
                pid: 1,
                stand_alone: true,
                environment: Vec::new(),
                seed: 1,
                pattern_matcher: |_, _| None,
                sbd_timeout_ms: None,
            },
            reset: Reset::Reboot,
            flush: false,
        };
        let mut harness =
            Self { fencer: Fencer::new(NOW, config, Arc::new(NoUsers)), codec, sent: 0 };
        for (conn, uid) in [(ROOT, 0), (MEMBER, 1000)] {
            let peer = Credentials { pid: 7, uid, gid: 189 };
            let service = SERVICE.into();
            harness.fencer.handle(NOW, Input::Accepted { conn, service, peer });
        }
        harness.received(ROOT);
        harness
    }

    /// Sends a request, and returns the messages that this client receives, with their channels.
    fn send(&mut self, conn: Conn, text: &str) -> Vec<(Channel, IpcMessage)> {
        self.sent += 1;
        let frame = self.codec.request(self.sent, Flags::CLIENT_RESPONSE, text.as_bytes());
        self.send_frame(conn, frame.expect("short"))
    }

    fn send_frame(&mut self, conn: Conn, frame: Frame) -> Vec<(Channel, IpcMessage)> {
        self.fencer.handle(NOW, Input::Frame { conn, frame });
        self.received(conn)
    }

    fn received(&mut self, client: Conn) -> Vec<(Channel, IpcMessage)> {
        let mut received = Vec::new();
        while let Some(output) = self.fencer.poll_output() {
            if let Output::Frame { conn, frame } = output
                && conn == client
            {
                let text = self.codec.read(&frame).expect("a valid frame");
                received.push((frame.channel, text));
            }
        }
        received
    }

    /// Sends a synchronous request, checks that the response has its ID, and returns the exit
    /// status.
    fn status(&mut self, conn: Conn, op: &str, data: &str) -> i32 {
        let text = format!(
            "<stonith_command t='stonith-ng' st_op='{op}' st_callid='1' st_callopt='4096' \
             st_clientname='test'><st_calldata>{data}</st_calldata></stonith_command>"
        );
        let received = self.send(conn, &text);
        let responses = received.iter().filter(|(channel, _)| *channel == Channel::Response);
        let [(_, response)] = responses.collect::<Vec<_>>()[..] else { panic!("{received:?}") };
        assert_eq!(response.id, self.sent);
        Message::parse(&response.text).expect("XML").number("rc-code")
    }
}

const DEVICE: &str = "<st_device_id id='d' agent='fence_x'><attributes/></st_device_id>";

#[test]
fn a_client_is_given_its_id() {
    let mut harness = Harness::new();
    let received = harness.send(ROOT, "<stonith_command t='stonith-ng' st_op='register'/>");
    let [(Channel::Response, response)] = &received[..] else { panic!("{received:?}") };
    let response = Message::parse(&response.text).expect("XML");
    assert!(response.attr("st_clientid").is_some_and(|id| !id.is_empty()), "{}", response.to_xml());
}

#[test]
fn members_of_the_group_change_no_devices() {
    let mut harness = Harness::new();
    let refused = harness.status(MEMBER, "st_device_register", DEVICE);
    assert_eq!(refused, ExitCode::INSUFFICIENT_PRIV.0);
    assert_eq!(harness.status(ROOT, "st_device_register", DEVICE), 0);
}

#[test]
fn subscribed_clients_are_notified() {
    let mut harness = Harness::new();
    let subscription = "<stonith_command t='stonith-ng' st_op='st_notify' \
                st_notify_activate='st_device_register'/>";
    harness.send(MEMBER, subscription);
    let text = format!(
        "<stonith_command t='stonith-ng' st_op='st_device_register'>{DEVICE}</stonith_command>"
    );
    let frame = harness.codec.request(10, Flags::NONE, text.as_bytes()).expect("short");
    harness.fencer.handle(NOW, Input::Frame { conn: ROOT, frame });
    let received = harness.received(MEMBER);
    let [(Channel::Event, notice)] = &received[..] else { panic!("{received:?}") };
    let notice = Message::parse(&notice.text).expect("XML");
    assert_eq!(notice.attr("subt"), Some("st_device_register"));
}

#[test]
fn invalid_xml_is_rejected() {
    let mut harness = Harness::new();
    for text in ["", "<", "<a><b></a>", "garbage", "<a/><b/>"] {
        let received = harness.send(ROOT, text);
        let [(Channel::Response, response)] = &received[..] else { panic!("{text}: {received:?}") };
        assert!(response.text.starts_with(b"<nack"), "{text}: {response:?}");
    }
    let frame = Frame { channel: Channel::Request, id: 1, error: 0, body: vec![0xff; 7] };
    assert_eq!(harness.send_frame(ROOT, frame).len(), 0);
    assert_eq!(harness.status(ROOT, "st_nonsense", ""), ExitCode::PROTOCOL.0);
}

#[test]
fn a_blocked_client_is_evicted() {
    let mut harness = Harness::new();
    harness.fencer.handle(NOW, Input::Blocked(MEMBER));
    let outputs: Vec<_> = std::iter::from_fn(|| harness.fencer.poll_output()).collect();
    assert!(outputs.iter().any(|output| matches!(output, Output::Close { conn: MEMBER, .. })));
    let line = "Evicting client (unknown): it is not reading its messages";
    assert!(outputs.iter().any(|o| matches!(o, Output::Log { text, .. } if text == line)));
}

#[test]
fn the_session_of_an_evicted_client_is_dropped() {
    let mut fencer = Harness::new().fencer;
    assert_eq!(fencer.sessions.count(), 2);
    fencer.handle(NOW, Input::Blocked(MEMBER));
    assert_eq!(fencer.sessions.count(), 1);
}

#[test]
fn self_fencing_follows_the_panic_action() {
    let mut fencer = Harness::new().fencer;
    (fencer.config.reset, fencer.config.flush) = (Reset::CrashNow, true);
    fencer.on_engine_output(NOW, EngineOutput::Panic);
    let outputs: Vec<_> = std::iter::from_fn(|| fencer.poll_output()).collect();
    let exit = Output::Exit { code: exit::PANIC };
    let event = event_journal::Event::Reset { reason: "watchdog fencing".into() }.to_output();
    assert_eq!(outputs, [event, Output::SyncDisks, Output::Reset(Reset::CrashNow), exit]);
}
