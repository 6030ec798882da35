//! The input of the daemon targets: one step on each line. Unknown steps are ignored.
//!
//! | step | effect |
//! |---|---|
//! | `root XML`, `member XML` | a request from a privileged or an unprivileged local client |
//! | `service NAME` | selects the daemon's service that new local clients connect to |
//! | `peer XML` | a message from the same daemon on `n2` |
//! | `hold XML` | encodes such a message for later `fragment` steps |
//! | `fragment KIND START END TOTAL PID` | a byte range of it as a CPG fragment; the defaults are its length and its sender |
//! | `membership` | `n2` leaves the cluster, or rejoins it |
//! | `stream XML` | a message on the TCP connection, which is accepted first if necessary |
//! | `event SERVICE XML` | an event from another local daemon |
//! | `reply XML` | replaces the next reply from another local daemon |
//! | `cib XML` | replaces the result of later queries for the whole CIB |
//! | `exit STATUS OUTPUT` | the oldest child exits, or times out if the status is not a number |
//! | `unit STATE` | systemd answers the oldest call, or accepts it if there is no state |
//! | `close NAME` | `root`, `member`, `stream` or a service disconnects |
//! | `wait SECONDS` | time passes |
//! | `stop` | the daemon receives SIGTERM |
//!
//! In XML, `$(NAME)` stands for the value that the daemon last sent in the attribute `NAME`. A
//! fuzzer could not guess session IDs and references.

use corosync_proto::cpg::{Delivery, Fragment, FragmentKind, GroupName, Reason};
use messaging::cluster::{DaemonType, Destination, Message, Sender};
use messaging::ipc::{Codec, Flags};
use sansio::edge::{Conn, Credentials, Frame, Input, Output, UnitAnswer, UnitState};
use sansio::{Core, Job};

use super::corosync::{self, PEER, PID};
use super::driver::{Driver, Phase, STREAM, Transcript};
use super::servers::attribute;

const MAX_LINES: u16 = 64;
const MAX_STARTUP_S: u8 = 10;
/// Keeps substitutions from growing exponentially.
const MAX_SUBSTITUTION_BYTES: usize = 128;
/// Above the numbers that cores choose for their own connections.
const FIRST_ACCEPTED_CONN: u64 = 1 << 48;

/// Starts the daemon and executes a script. Local clients use the first of `services` by default.
pub(super) fn run<C: Core<Input = Input<J::Outcome>, Output = Output<J>>, J: Job>(
    mut driver: Driver<C, J>,
    kind: DaemonType,
    services: &'static [&'static str],
    bytes: &[u8],
) -> Transcript {
    driver.settle();
    if driver.phase == Phase::Starting {
        driver.wait(MAX_STARTUP_S);
    }
    assert!(driver.phase == Phase::Ready, "the daemon did not start: {:#?}", driver.sent);
    let mut script =
        Script { driver, kind, services, service: 0, line: 0, has_peer: true, held: Vec::new() };
    for (text, line) in String::from_utf8_lossy(bytes).lines().zip(1..=MAX_LINES) {
        script.line = line;
        script.step(text);
    }
    script.driver.sent
}

struct Script<C, J: Job> {
    driver: Driver<C, J>,
    kind: DaemonType,
    services: &'static [&'static str],
    service: usize,
    line: u16,
    has_peer: bool,
    /// The encoded message of the last `hold` step.
    held: Vec<u8>,
}

impl<C: Core<Input = Input<J::Outcome>, Output = Output<J>>, J: Job> Script<C, J> {
    fn step(&mut self, text: &str) {
        let (verb, rest) = first_word(text);
        let xml = self.substitute(rest);
        match verb {
            "root" => self.request(verb, 0, &xml),
            "member" => self.request(verb, 1000, &xml),
            "service" => {
                self.service = self.services.iter().position(|it| *it == rest).unwrap_or(0);
            }
            "peer" if self.has_peer => self.peer_message(xml),
            "hold" => self.held = self.encode_from_peer(xml).unwrap_or_default(),
            "fragment" if self.has_peer => self.fragment(rest),
            "membership" => self.toggle_peer(),
            STREAM => self.stream_message(xml),
            "event" => self.event(&xml),
            "reply" => self.driver.servers.next_reply = Some(xml),
            "cib" => self.driver.servers.cib = Some(xml),
            "exit" => {
                let (status, printed) = first_word(rest);
                let code = status.parse::<u8>().ok().map(i32::from);
                self.driver.finish_child(code, printed.as_bytes());
            }
            "unit" => self.answer_unit_call(rest),
            "close" => self.close(rest),
            "wait" => self.driver.wait(rest.parse().unwrap_or(1)),
            "stop" => self.driver.input(Input::Stop),
            _ => {}
        }
    }

    fn substitute(&self, text: &str) -> String {
        let mut pieces = text.split("$(");
        let mut result = pieces.next().unwrap_or_default().to_owned();
        for (name, rest) in pieces.filter_map(|piece| piece.split_once(')')) {
            let value = self.driver.sent.iter().rev().find_map(|(_, xml)| attribute(xml, name));
            result += value.filter(|it| it.len() <= MAX_SUBSTITUTION_BYTES).unwrap_or_default();
            result += rest;
        }
        result
    }

    fn request(&mut self, client: &str, uid: u32, xml: &str) {
        if let Some(conn) = self.open(client) {
            let service = self.services[self.service].to_owned();
            let peer = Credentials { pid: 300, uid, gid: 0 };
            self.driver.input(Input::Accepted { conn, service, peer });
        }
        let id = self.line.into();
        if let Ok(frame) = Codec::default().request(id, Flags::CLIENT_RESPONSE, xml.as_bytes()) {
            self.driver.receive(client, frame);
        }
    }

    fn stream_message(&mut self, xml: String) {
        if let Some(listener) = self.driver.listener
            && let Some(conn) = self.open(STREAM)
        {
            self.driver.input(Input::Incoming { conn, listener, address: "192.0.2.1".into() });
        }
        self.driver.receive(STREAM, Frame::stream(self.line.into(), xml));
    }

    /// Returns a new connection, unless one of that name is open.
    fn open(&mut self, name: &str) -> Option<Conn> {
        if self.driver.conn(name).is_some() {
            return None;
        }
        let conn = Conn(FIRST_ACCEPTED_CONN + u64::from(self.line));
        self.driver.conns.insert(conn, name.to_owned());
        Some(conn)
    }

    fn close(&mut self, name: &str) {
        if let Some(conn) = self.driver.conn(name) {
            self.driver.conns.remove(&conn);
            self.driver.input(Input::Closed { conn, why: "end of file".into() });
        }
    }

    fn event(&mut self, text: &str) {
        let (service, xml) = first_word(text);
        if let Ok(frame) = Codec::default().event(1, Flags::NONE, xml.as_bytes()) {
            self.driver.receive(service, frame);
        }
    }

    fn peer_message(&mut self, xml: String) {
        if let Some(bytes) = self.encode_from_peer(xml) {
            self.driver.receive("cpg", corosync::delivery(PEER, &bytes));
        }
    }

    fn fragment(&mut self, text: &str) {
        let len = u32::try_from(self.held.len()).expect("a script is short");
        let mut numbers = text.split(' ').map(|word| word.parse::<u32>().ok());
        let [kind, start, end, total_len, pid] =
            [0, 0, len, len, PID].map(|default| numbers.next().flatten().unwrap_or(default));
        let payload = self.held.get(start as usize..end.min(len) as usize).unwrap_or_default();
        let fragment = Some(Fragment { total_len, kind: FragmentKind(kind) });
        let frame = Delivery { node: PEER, pid, payload, fragment }.encode(&GroupName::default());
        self.driver.receive("cpg", frame);
    }

    fn encode_from_peer(&self, xml: String) -> Option<Vec<u8>> {
        let message = Message {
            number: self.line.into(),
            from: Sender { kind: self.kind, pid: PID, name: "n2".into() },
            to: Destination::All,
            kind: self.kind,
            text: xml.into_bytes(),
        };
        message.encode().ok()
    }

    fn toggle_peer(&mut self) {
        self.has_peer = !self.has_peer;
        let reason = if self.has_peer { Reason::Join } else { Reason::NodeDown };
        let ring_seq = u64::from(self.line) + 1;
        self.driver.receive("cpg", corosync::group_change(PEER, reason));
        self.driver.receive("quorum", corosync::quorum_view(self.has_peer, ring_seq));
    }

    fn answer_unit_call(&mut self, active: &str) {
        let Some(id) = self.driver.unit_calls.pop_front() else { return };
        let state =
            UnitState { load: "loaded".into(), active: active.into(), ..UnitState::default() };
        let answer =
            if active.is_empty() { UnitAnswer::Accepted } else { UnitAnswer::State(state) };
        self.driver.input(Input::Unit { id, answer });
    }
}

fn first_word(text: &str) -> (&str, &str) {
    text.split_once(' ').unwrap_or((text, ""))
}
