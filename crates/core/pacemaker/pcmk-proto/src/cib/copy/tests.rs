//! Tests of the CIB copy against a scripted CIB manager.

use super::*;
use ha_xml::Form;
use messaging::ipc::Flags;
use sansio::edge::{Channel, Credentials, Input, Output};

const NOW: Now = Now { mono: Mono(0), wall: sansio::Wall(0), utc_offset_s: 0 };

struct Harness {
    copy: CibCopy,
    codec: Codec,
    requests: Vec<Document>,
    events: Vec<Event>,
    connects: usize,
}

impl Harness {
    fn new() -> Self {
        let codec = Codec::default();
        let mut copy = CibCopy::new(codec, "tester", 1000);
        copy.start();
        let mut harness =
            Self { copy, codec, requests: Vec::new(), events: Vec::new(), connects: 0 };
        harness.drain();
        harness
    }

    /// A copy that has registered and retrieved this CIB.
    fn with(cib: &str) -> Self {
        let mut harness = Self::new();
        harness.input(Input::Connected { conn: harness.conn(), peer: Credentials::default() });
        harness.receive(Channel::Response, "<cib_command cib_op='register' cib_clientid='t'/>");
        harness.receive(Channel::Response, "<ack/>");
        harness.reply_with_cib(cib);
        harness
    }

    fn reply_with_cib(&mut self, cib: &str) {
        let call = self.last("cib_callid");
        let reply = format!(
            "<cib-reply t='cib' cib_callid='{call}' cib_rc='0'><cib_calldata>{cib}</cib_calldata></cib-reply>"
        );
        self.receive(Channel::Event, &reply);
    }

    fn last(&self, name: &str) -> String {
        self.requests
            .last()
            .and_then(|requests| requests.root().attr(name))
            .unwrap_or("-")
            .to_owned()
    }

    fn receive(&mut self, channel: Channel, text: &str) {
        let frame = match channel {
            Channel::Event => self.codec.event(1, Flags::NONE, text.as_bytes()),
            _ => self.codec.response(1, Flags::NONE, text.as_bytes()),
        };
        let frame = frame.expect("short");
        self.input(Input::Frame { conn: self.conn(), frame });
    }

    fn notify(&mut self, patch: &str) {
        let text = format!(
            "<notify t='cib_notify' subt='cib_diff_notify' cib_rc='0'>\
             <cib_update_result>{patch}</cib_update_result></notify>"
        );
        self.receive(Channel::Event, &text);
    }

    fn input(&mut self, input: Input<()>) {
        assert_eq!(self.copy.try_handle(NOW, input), None);
        self.drain();
    }

    fn drain(&mut self) {
        while let Some(output) = self.copy.poll_output::<()>(NOW) {
            match output {
                Routed::Output(Output::Frame { frame, .. }) => {
                    let text = self.codec.read(&frame).expect("ours").text;
                    self.requests.push(Document::parse(&text).expect("XML"));
                }
                Routed::Event(event) => self.events.push(event),
                Routed::Output(Output::Connect { .. }) => self.connects += 1,
                Routed::Output(_) => {}
            }
        }
    }

    /// The current connection. Each attempt uses the next ID.
    fn conn(&self) -> Conn {
        Conn(999 + self.connects as u64)
    }

    fn cib(&self) -> String {
        self.copy.document().map(|cib| cib.to_text(Form::UNFORMATTED)).unwrap_or_default()
    }
}

fn patch(from: u32, to: u32, change: &str) -> String {
    let version = |name, epoch| {
        format!("<{name} admin_epoch='0' epoch='{epoch}' num_updates='{}'/>", 50 - epoch)
    };
    format!(
        "<diff format='2'><version>{}{}</version>{change}</diff>",
        version("source", from),
        version("target", to)
    )
}

const CIB: &str = "<cib admin_epoch='0' epoch='1' num_updates='1'><configuration/><status/></cib>";

const NEW_SECTION: &str =
    "<change operation='create' path='/cib/configuration' position='0'><nodes/></change>";

#[test]
fn the_status_is_not_kept() {
    let mut harness =
        Harness::with(&CIB.replace("<status/>", "<status><node_state id='2'/></status>"));
    let state =
        "<change operation='create' path='/cib/status' position='0'><node_state id='1'/></change>";
    harness.notify(&patch(1, 1, state));
    assert!(harness.cib().ends_with("<status/></cib>"), "{}", harness.cib());
    assert_eq!(harness.requests.len(), 3);
    harness.notify(&patch(1, 2, &format!("{NEW_SECTION}{state}")));
    assert_eq!((harness.requests.len(), harness.last("cib_op")), (4, "cib_query".into()));
}

#[test]
fn changes_are_followed() {
    let mut harness = Harness::with(CIB);
    assert_eq!(harness.events, [Event::Changed { configuration: true }]);
    let node = NEW_SECTION;
    harness.notify(&patch(1, 2, node));
    assert_eq!(harness.events, vec![Event::Changed { configuration: true }; 2]);
    assert!(harness.cib().contains("<nodes/>"), "{}", harness.cib());
    // An outdated patchset is ignored, and one that does not apply causes a query.
    harness.notify(&patch(1, 2, node));
    assert_eq!(harness.requests.len(), 3);
    harness.notify(&patch(7, 8, node));
    assert_eq!(harness.last("cib_op"), "cib_query");
    harness.notify(&patch(8, 9, node));
    assert_eq!(harness.requests.len(), 4, "it is being fetched already");
    harness.reply_with_cib("<cib epoch='2'/>");
    assert_eq!(harness.cib(), "<cib epoch=\"2\"/>");
}

#[test]
fn replaced_text_is_freed() {
    let mut harness = Harness::with(CIB);
    let padding = "x".repeat(10_000);
    for epoch in 1..1000 {
        let next = epoch + 1;
        let version = format!("admin_epoch='0' epoch='{next}' num_updates='0'");
        harness.notify(&format!(
            "<diff format='2'><version><source admin_epoch='0' epoch='{epoch}' num_updates='0'/>\
             <target {version}/></version><change operation='modify' path='/cib'><change-result>\
             <cib {version} update-client='{next}{padding}'/></change-result></change></diff>"
        ));
    }
    let cib = harness.copy.document().expect("retrieved");
    assert_eq!(cib.root().attr("epoch"), Some("1000"));
    assert!(cib.memory() < 4_000_000, "{} bytes", cib.memory());
}

#[test]
fn the_copy_is_kept_while_reconnecting() {
    let mut harness = Harness::with(CIB);
    let conn = harness.conn();
    harness.input(Input::Closed { conn, why: "it ended".into() });
    assert_eq!(harness.events.pop(), Some(Event::Outdated));
    assert!(harness.copy.document().is_some());
    let at = harness.copy.poll_timeout().expect("it tries again");
    harness.copy.handle_timeout(Now { mono: at, ..NOW });
    harness.drain();
    assert_eq!(harness.connects, 2);
}

#[test]
fn the_copy_is_outdated_until_a_query_succeeds() {
    let mut harness = Harness::with(CIB);
    harness.notify(&patch(7, 8, NEW_SECTION));
    assert_eq!(harness.events.last(), Some(&Event::Outdated));
    let call = harness.last("cib_callid");
    harness
        .receive(Channel::Event, &format!("<cib-reply t='cib' cib_callid='{call}' cib_rc='-62'/>"));
    let queries = harness.requests.len();
    let at = harness.copy.poll_timeout().expect("the query is repeated");
    harness.copy.handle_timeout(Now { mono: at, ..NOW });
    harness.drain();
    assert_eq!(
        (harness.requests.len(), harness.events.last()),
        (queries + 1, Some(&Event::Outdated))
    );
    harness.reply_with_cib(CIB);
    assert_eq!(harness.events.last(), Some(&Event::Changed { configuration: true }));
}

#[test]
fn which_changes_are_of_the_configuration() {
    let touches = |text: &str| {
        let patch = Document::parse(text.as_bytes()).expect("XML");
        touches_configuration(patch.root())
    };
    let change = |path: &str, operation: &str| {
        format!("<diff format='2'><change operation='{operation}' path=\"{path}\"/></diff>")
    };
    assert!(touches("<diff/>"));
    assert!(touches(&change("/cib/configuration/resources", "create")));
    assert!(touches(&change("/cib", "create")));
    assert!(!touches(&change("/cib", "modify")));
    assert!(!touches(&change("/cib/status/node_state[@id='1']", "delete")));
}
