//! The daemon, asked and answered without a machine.

use pcmk_proto::fencer::SERVICE;

use super::*;
use messaging::ipc::{Codec, Flags, Text};
use pcmk_types::codes::ExitCode;
use sansio::Wall;
use sansio::edge::{Channel, Credentials, Frame, Reset};

const NOW: Now = Now { mono: Mono(0), wall: Wall(0), utc_offset_s: 0 };
const ROOT: Conn = Conn(1);
const MEMBER: Conn = Conn(2);

struct Nobody;

impl Users for Nobody {
    fn name(&self, _: u32) -> Option<String> {
        None
    }
}

struct Talk {
    fencer: Fencer,
    codec: Codec,
    sent: i32,
}

impl Talk {
    /// A fencer that stands alone, with a client of root's and one of a member of haclient.
    fn new() -> Self {
        let codec = Codec::default();
        let config = Config {
            cluster: None,
            with_cib: false,
            codec,
            cluster_uid: Some(189),
            settings: Settings {
                own: String::new(),
                pid: 1,
                alone: true,
                environment: Vec::new(),
                seed: 1,
                matches: |_, _| None,
                sbd_timeout_ms: None,
            },
            reset: Reset::Reboot,
            flush: false,
        };
        let mut talk = Self { fencer: Fencer::new(NOW, config, Arc::new(Nobody)), codec, sent: 0 };
        for (conn, uid) in [(ROOT, 0), (MEMBER, 1000)] {
            let peer = Credentials { pid: 7, uid, gid: 189 };
            let service = SERVICE.into();
            talk.fencer.handle(NOW, Input::Accepted { conn, service, peer });
        }
        talk.heard(ROOT);
        talk
    }

    /// Sends a request; what this client hears upon it, by channel.
    fn ask(&mut self, conn: Conn, text: &str) -> Vec<(Channel, Text)> {
        self.sent += 1;
        let frame = self.codec.request(self.sent, Flags::CLIENT_RESPONSE, text.as_bytes());
        self.give(conn, frame.expect("short"))
    }

    fn give(&mut self, conn: Conn, frame: Frame) -> Vec<(Channel, Text)> {
        self.fencer.handle(NOW, Input::Frame { conn, frame });
        self.heard(conn)
    }

    fn heard(&mut self, whose: Conn) -> Vec<(Channel, Text)> {
        let mut heard = Vec::new();
        while let Some(output) = self.fencer.poll_output() {
            if let Output::Frame { conn, frame } = output
                && conn == whose
            {
                let text = self.codec.read(&frame).expect("ours");
                heard.push((frame.channel, text));
            }
        }
        heard
    }

    /// The status of a synchronous request, which must have its own number.
    fn status(&mut self, conn: Conn, op: &str, data: &str) -> i32 {
        let text = format!(
            "<stonith_command t='stonith-ng' st_op='{op}' st_callid='1' st_callopt='4096' \
             st_clientname='test'><st_calldata>{data}</st_calldata></stonith_command>"
        );
        let heard = self.ask(conn, &text);
        let answers = heard.iter().filter(|(channel, _)| *channel == Channel::Response);
        let [(_, answer)] = answers.collect::<Vec<_>>()[..] else { panic!("{heard:?}") };
        assert_eq!(answer.id, self.sent);
        Message::parse(&answer.text).expect("XML").number("rc-code")
    }
}

const DEVICE: &str = "<st_device_id id='d' agent='fence_x'><attributes/></st_device_id>";

#[test]
fn a_client_is_given_its_id() {
    let mut talk = Talk::new();
    let heard = talk.ask(ROOT, "<stonith_command t='stonith-ng' st_op='register'/>");
    let [(Channel::Response, answer)] = &heard[..] else { panic!("{heard:?}") };
    let answer = Message::parse(&answer.text).expect("XML");
    assert!(answer.attr("st_clientid").is_some_and(|id| !id.is_empty()), "{}", answer.text());
}

#[test]
fn members_of_the_group_change_no_devices() {
    let mut talk = Talk::new();
    let refused = talk.status(MEMBER, "st_device_register", DEVICE);
    assert_eq!(refused, ExitCode::INSUFFICIENT_PRIV.0);
    assert_eq!(talk.status(ROOT, "st_device_register", DEVICE), 0);
}

#[test]
fn who_wants_to_know_is_told() {
    let mut talk = Talk::new();
    let wish = "<stonith_command t='stonith-ng' st_op='st_notify' \
                st_notify_activate='st_device_register'/>";
    talk.ask(MEMBER, wish);
    let text = format!(
        "<stonith_command t='stonith-ng' st_op='st_device_register'>{DEVICE}</stonith_command>"
    );
    let frame = talk.codec.request(10, Flags::NONE, text.as_bytes()).expect("short");
    talk.fencer.handle(NOW, Input::Frame { conn: ROOT, frame });
    let heard = talk.heard(MEMBER);
    let [(Channel::Event, notice)] = &heard[..] else { panic!("{heard:?}") };
    let notice = Message::parse(&notice.text).expect("XML");
    assert_eq!(notice.attr("subt"), Some("st_device_register"));
}

#[test]
fn what_is_no_xml_is_refused() {
    let mut talk = Talk::new();
    for text in ["", "<", "<a><b></a>", "garbage", "<a/><b/>"] {
        let heard = talk.ask(ROOT, text);
        let [(Channel::Response, answer)] = &heard[..] else { panic!("{text}: {heard:?}") };
        assert!(answer.text.starts_with(b"<nack"), "{text}: {answer:?}");
    }
    let frame = Frame { channel: Channel::Request, id: 1, error: 0, body: vec![0xff; 7] };
    assert_eq!(talk.give(ROOT, frame).len(), 0);
    assert_eq!(talk.status(ROOT, "st_nonsense", ""), ExitCode::PROTOCOL.0);
}

#[test]
fn who_does_not_read_is_left() {
    let mut talk = Talk::new();
    talk.fencer.handle(NOW, Input::Blocked(MEMBER));
    let outputs: Vec<_> = std::iter::from_fn(|| talk.fencer.poll_output()).collect();
    assert!(outputs.iter().any(|output| matches!(output, Output::Close { conn: MEMBER, .. })));
    let line = "Evicting client (unknown): it is not reading its messages";
    assert!(outputs.iter().any(|o| matches!(o, Output::Log { text, .. } if text == line)));
}

#[test]
fn self_fencing_follows_the_panic_action() {
    let mut fencer = Talk::new().fencer;
    (fencer.config.reset, fencer.config.flush) = (Reset::CrashNow, true);
    fencer.carry_out(NOW, Deed::Panic);
    let outputs: Vec<_> = std::iter::from_fn(|| fencer.poll_output()).collect();
    let exit = Output::Exit { code: exit::PANIC };
    assert_eq!(outputs, [Output::Flush, Output::Reset(Reset::CrashNow), exit]);
}
