//! Remote clients: the ports, logins, requests and recordings.

use std::time::Duration;

use ha_xml::Document;
use sansio::edge::{
    Child, ChildEvent, ChildOutput, Conn, Frame, Input, ListenerId, Output, Security, Spawn,
};
use sansio::{Recorded, Secrets};

use super::clients::RESTRICTED;
use super::kit::{ClientMessage, Kit, PROPERTY, ROOT, SYNC, code, request};
use crate::clients::MAX_REMOTE_SESSIONS;
use crate::request::Request;
use crate::{Based, login_check};

pub(super) const RULES: &[fn()] =
    &[only_an_explicit_acceptance_logs_in, a_client_cannot_choose_its_identity];

const SUBSCRIBE: &str = r#"<cib_command cib_op="cib_notify" cib_notify_type="cib_diff_notify" cib_notify_activate="1"/>"#;

fn stream(number: usize) -> Conn {
    Conn((1 << 48) + number as u64)
}

fn login(user: &str) -> String {
    format!(r#"<cib_command op="authenticate" user="{user}" password="sesame" hidden="password"/>"#)
}

fn exited(code: i32, stdout: &str) -> ChildEvent {
    ChildEvent::Exited {
        code,
        output: ChildOutput { stdout: stdout.into(), ..ChildOutput::default() },
    }
}

fn change(options: u32) -> String {
    request("cib_modify", options, "cib_section=\"crm_config\"", PROPERTY)
}

fn with_ports(attributes: &str) -> Kit {
    let text = RESTRICTED.replacen("<cib ", &format!("<cib {attributes} "), 1);
    Kit::on(&Document::parse(text.as_bytes()).expect("XML"), |_| {})
}

impl Kit {
    fn incoming(&mut self, number: usize, address: &str) -> Conn {
        let conn = stream(number);
        self.input(Input::Incoming { conn, listener: ListenerId(1), address: address.into() });
        conn
    }

    fn send_remote(&mut self, conn: Conn, text: &str) -> Vec<ClientMessage> {
        self.input(Input::Frame { conn, frame: Frame::stream(1, text) });
        self.received(conn)
    }

    fn received(&self, conn: Conn) -> Vec<ClientMessage> {
        let of = |output: &Output<_>| match output {
            Output::Frame { conn: to, frame } if *to == conn => {
                Some(ClientMessage::Event(String::from_utf8(frame.body.clone()).expect("UTF-8")))
            }
            Output::Close { conn: to, .. } if *to == conn => Some(ClientMessage::Closed),
            _ => None,
        };
        self.last.iter().filter_map(of).collect()
    }

    fn spawned(&self) -> Option<Spawn> {
        self.last.iter().find_map(|output| match output {
            Output::Spawn(spawn) => Some(spawn.clone()),
            _ => None,
        })
    }

    /// Connects and sends a login. Returns its check, if that has started.
    fn attempt(&mut self, number: usize, address: &str, user: &str) -> Option<Child> {
        let conn = self.incoming(number, address);
        assert_eq!(self.send_remote(conn, &login(user)), []);
        self.spawned().map(|spawn| spawn.child)
    }

    fn log_in(&mut self, number: usize, user: &str) -> Conn {
        let child = self.attempt(number, "192.0.2.1", user).expect("a check");
        self.input(Input::Child { child, event: exited(0, login_check::ACCEPTED) });
        let got = self.received(stream(number));
        let start = r#"<cib_result cib_op="register" cib_clientid=""#;
        assert!(
            matches!(&got[..], [ClientMessage::Event(text)] if text.starts_with(start)),
            "{got:?}"
        );
        stream(number)
    }
}

#[test]
fn the_ports_of_the_cib_on_disk_are_opened() {
    let listeners = |kit: &Kit| -> Vec<_> {
        let of = |output: &Output<_>| match output {
            Output::Listen { port, security, .. } => Some((*port, *security)),
            _ => None,
        };
        kit.last.iter().filter_map(of).collect()
    };
    assert_eq!(listeners(&Kit::new()), []);
    let invalid = with_ports("remote-tls-port='70000' remote-clear-port='0'");
    assert_eq!(listeners(&invalid), []);
    assert!(invalid.logged("remote-tls-port=70000: use a port") && !invalid.logged("clear-port"));
    let mut kit = with_ports("remote-tls-port='1' remote-clear-port='2'");
    assert_eq!(listeners(&kit), [(1, Security::Anonymous), (2, Security::Clear)]);
    kit.input(Input::Listening(ListenerId(0)));
    assert!(kit.logged("remote-tls-port=1") && kit.logged("encrypted with TLS"));
    kit.input(Input::Listening(ListenerId(1)));
    assert!(kit.logged("remote-clear-port=2") && kit.logged("not encrypted"));
    kit.input(Input::ListenFailed { id: ListenerId(0), why: "in use".into() });
    assert!(kit.logged("remote-tls-port=1: in use") && kit.last.len() == 1);
    let root = kit.connect("cib_rw", ROOT);
    kit.call(root, &request("cib_modify", SYNC, "", "<cib remote-clear-port='0'/>"));
    assert!(kit.logged("port 2 (remote-clear-port) stays enabled"));
    let pending = kit.incoming(0, "192.0.2.1");
    kit.input(Input::Stop);
    assert!(kit.last.contains(&Output::StopListening(ListenerId(1))));
    assert_eq!(kit.received(pending), [ClientMessage::Closed]);
}

#[test]
fn only_an_explicit_acceptance_logs_in() {
    let mut kit = Kit::new();
    let accepted = ChildOutput { stdout: login_check::ACCEPTED.into(), ..ChildOutput::default() };
    let failures = [
        exited(1, "wrong password"),
        exited(0, ""),
        exited(1, login_check::ACCEPTED),
        ChildEvent::Signalled { signal: 11, output: accepted.clone() },
        ChildEvent::TimedOut { output: accepted },
        ChildEvent::SpawnFailed { errno: 12, found: true },
    ];
    for (number, event) in failures.into_iter().enumerate() {
        let child = kit.attempt(number, "192.0.2.1", "hacluster").expect("a check");
        kit.input(Input::Child { child, event });
        assert_eq!(kit.received(stream(number)), [ClientMessage::Closed]);
        assert!(kit.logged("Refused the remote login of hacluster from 192.0.2.1"));
        assert_eq!(kit.send_remote(stream(number), &change(SYNC)), []);
    }
    assert!(!kit.cib().contains("s-a"));
    let conn = kit.log_in(9, "hacluster");
    assert_eq!(code(&kit.send_remote(conn, &change(SYNC))), Some(0));
    assert!(kit.cib().contains("s-a"));
}

#[test]
fn anything_but_one_login_closes_the_connection() {
    let mut kit = Kit::new();
    let no_password = r#"<cib_command op="authenticate" user="hacluster"/>"#;
    let texts = ["", "<a", no_password, &login("a&#10;b"), &login(""), &change(SYNC), SUBSCRIBE];
    for (number, text) in texts.into_iter().enumerate() {
        let conn = kit.incoming(number, "192.0.2.1");
        assert_eq!(
            (kit.send_remote(conn, text), kit.spawned()),
            (vec![ClientMessage::Closed], None),
            "{text}"
        );
    }
    // A second login must not get the verdict of the first.
    let child = kit.attempt(10, "192.0.2.1", "alice").expect("a check");
    assert_eq!(kit.send_remote(stream(10), &login("hacluster")), [ClientMessage::Closed]);
    kit.input(Input::Child { child, event: exited(0, login_check::ACCEPTED) });
    assert_eq!(kit.received(stream(10)), []);
    let lines = (20..120).filter(|number| {
        let conn = kit.incoming(*number, "192.0.2.1");
        kit.send_remote(conn, "garbage");
        kit.logged("Closing the remote connection")
    });
    assert_eq!(lines.count(), 12);
}

#[test]
fn logins_time_out() {
    let mut kit = Kit::new();
    let silent = kit.incoming(0, "192.0.2.1");
    kit.attempt(1, "192.0.2.1", "hacluster").expect("a check");
    kit.pass(Duration::from_millis(9_999));
    assert_eq!(kit.received(silent), []);
    kit.pass(Duration::from_millis(1));
    assert_eq!(
        (kit.received(silent), kit.received(stream(1))),
        (vec![ClientMessage::Closed], vec![])
    );
    kit.pass(Duration::from_secs(10));
    assert_eq!(kit.received(stream(1)), [ClientMessage::Closed]);
}

#[test]
fn checks_are_limited_per_address_and_in_total() {
    let mut kit = Kit::new();
    let first: Vec<_> = (0..6).filter_map(|number| kit.attempt(number, "a", "alice")).collect();
    assert_eq!(first.len(), 4);
    kit.input(Input::Closed { conn: stream(0), why: String::new() });
    assert_eq!(kit.spawned(), None, "hanging up frees no check");
    kit.input(Input::Child { child: first[0], event: exited(1, "wrong password") });
    assert!(kit.spawned().is_some() && kit.logged("from a: wrong password"));
    let others = (10..40).filter_map(|number| kit.attempt(number, &number.to_string(), "alice"));
    assert_eq!(others.count(), 12);
    let root = kit.connect("cib_rw", ROOT);
    assert_eq!(code(&kit.call(root, &change(SYNC))), Some(0));
}

#[test]
fn the_longest_idle_session_makes_room() {
    let mut kit = Kit::new();
    let conns: Vec<_> =
        (0..MAX_REMOTE_SESSIONS).map(|number| kit.log_in(number, "alice")).collect();
    kit.pass(Duration::from_secs(1));
    kit.send_remote(conns[0], SUBSCRIBE);
    kit.log_in(MAX_REMOTE_SESSIONS, "alice");
    assert_eq!(
        (kit.received(conns[0]), kit.received(conns[1])),
        (vec![], vec![ClientMessage::Closed])
    );
}

#[test]
fn a_client_cannot_choose_its_identity() {
    let claims = r#"cib_user="root" acl_target="root" cib_host="n2" src="n9" cib_update="true"
        cib_clientid="other" cib_clientname="crmd""#;
    let mut kit = with_ports("");
    let alice = kit.log_in(0, "alice");
    let got = kit.send_remote(alice, &request("cib_query", SYNC, claims, ""));
    let [ClientMessage::Event(text)] = &got[..] else { panic!("{got:?}") };
    assert!(text.contains("enable-acl") && !text.contains("swordfish"), "{text}");
    let part = request("cib_modify", 1024, &format!("{claims} cib_section='crm_config'"), PROPERTY);
    let transaction = format!("<cib_transaction>{part}</cib_transaction>");
    let commit = request("cib_commit_transact", SYNC, claims, &transaction);
    assert_eq!(code(&kit.send_remote(alice, &commit)), Some(-13));
    // This is the form in which peers receive the request.
    let mut bound = Request::parse(commit.as_bytes()).expect("XML");
    bound.bind_to_remote_client("alice", "id", "name").expect("small");
    let text = bound.to_text();
    assert_eq!(text.matches(r#"cib_user="alice" acl_target="alice""#).count(), 2, "{text}");
    let claimed = ["root", "n2", "n9", "cib_update", "other", "crmd"];
    assert!(!claimed.iter().any(|claim| text.contains(claim)), "{text}");
    let admin = kit.log_in(1, "hacluster");
    assert_eq!(code(&kit.send_remote(admin, &request("cib_master", SYNC, "", ""))), Some(-13));
    kit.send_remote(admin, &change(SYNC).replacen(" t=", " cib_clientname='crmd' t=", 1));
    assert!(kit.cib().contains(r#"update-user="hacluster""#) && !kit.cib().contains("crmd"));
}

#[test]
fn replies_and_notifications_go_to_the_connection_that_asked() {
    let mut kit = with_ports("");
    let (calls, events, alice) =
        (kit.log_in(0, "hacluster"), kit.log_in(1, "hacluster"), kit.log_in(2, "alice"));
    assert_eq!(kit.send_remote(calls, r#"<cib_command cib_op="register" cib_callopt="0"/>"#), []);
    assert_eq!(
        (kit.send_remote(events, SUBSCRIBE), kit.send_remote(alice, SUBSCRIBE)),
        (vec![], vec![])
    );
    let got = kit.send_remote(calls, &change(0).replace("name=\"a\"", "name=\"secret\""));
    assert_eq!((code(&got), got.len()), (Some(0), 1));
    let sees = |conn, part: &str| match &kit.received(conn)[..] {
        [ClientMessage::Event(text)] => text.contains(part),
        other => panic!("{other:?}"),
    };
    assert!(sees(events, "cib_diff_notify") && sees(events, "secret") && !sees(alice, "secret"));
    kit.based.clients.set_congested(true, &mut kit.based.out);
    assert_eq!(code(&kit.send_remote(calls, &change(SYNC))), Some(-11));
    assert_eq!(code(&kit.send_remote(calls, &request("cib_query", SYNC, "", ""))), Some(0));
    assert_eq!(kit.send_remote(calls, &login("root")), [ClientMessage::Closed]);
}

#[test]
fn a_backlog_is_tolerated_only_while_it_is_read() {
    let mut kit = Kit::new();
    let (slow, stuck) = (kit.log_in(0, "alice"), kit.log_in(1, "alice"));
    for input in [Input::Blocked(slow), Input::Blocked(stuck), Input::Writable(slow)] {
        kit.input(input);
        assert_eq!(kit.last, []);
    }
    kit.pass(Duration::from_secs(30));
    assert_eq!((kit.received(slow), kit.received(stuck)), (vec![], vec![ClientMessage::Closed]));
    let too_long = "x".repeat(pcmk_types::remote_frame::MAX_BYTES);
    assert!(!kit.based.clients.notify_remote(slow, &too_long, &mut kit.based.out));
    kit.input(Input::Reload);
    assert_eq!(kit.received(slow), [ClientMessage::Closed]);
}

#[test]
fn the_password_goes_only_to_the_input_of_the_check() {
    let has_password = |bytes: &[u8]| String::from_utf8_lossy(bytes).contains("sesame");
    let valid = login("alice");
    let misspelled = valid.replace("password=", "passwd=");
    let in_request = request("cib_query", SYNC, "password='sesame'", "");
    for text in [&valid, &valid[..valid.len() - 1], &misspelled, &in_request] {
        let input = Input::Frame { conn: stream(0), frame: Frame::stream(1, text) };
        let mut secrets = Secrets::default();
        let record = Based::redact(&input, &mut secrets);
        assert!(!has_password(&record.body) && secrets.replacements() == 1, "{text}");
        let restored = Based::restore(record.kind, &record.body, None).expect("a record");
        let [live, replayed] = [input, restored].map(|input| {
            let mut kit = Kit::new();
            kit.incoming(0, "192.0.2.1");
            kit.input(input);
            if let Some(spawn) = kit.spawned() {
                assert!(spawn.stdin.starts_with(b"alice\0"));
                let names = Vec::from_iter(spawn.env.iter().map(|(name, _)| name));
                assert_eq!(names, [login_check::ADDRESS_VARIABLE]);
                assert_eq!(spawn.args, [login_check::ARGUMENT, "login"]);
            }
            let summary = |output| kit.based.summarize(output).unwrap_or(format!("{output:?}"));
            kit.last.iter().map(summary).collect::<String>()
        });
        assert!(live == replayed && !has_password(live.as_bytes()), "{live}\n{replayed}");
    }
}
