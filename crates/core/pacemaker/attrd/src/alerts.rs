//! Alerts: programs that are told of values when the writer writes them. The executor
//! runs them.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use agents::alerts::{Alert, Event, Moment, Order, ZoneName, orders, unpack};
use cib::{CallOptions, Operation};
use ha_xml::{Document, NodeRef};
use messaging::ipc::{Codec, Flags};
use pcmk_proto::cib::Incoming;
use pcmk_proto::cib::session::Call;
use pcmk_proto::executor::{self, Request};
use pcmk_types::time::{Here, Time};
use rules::{Facts, Findings};
use sansio::edge::{Conn, Frame, Level, Output};
use sansio::{Mono, Now};

use crate::Attrs;
use crate::table::Value;

const SECTION: &str = "/cib/configuration/alerts";
/// The name under which this daemon is a client of the executor.
const CLIENT: &str = "attrd";
/// Orders that wait for the executor; more are dropped.
const WAITING: usize = 1000;
const ATTEMPTS: u32 = 10;
const RETRY: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum State {
    #[default]
    Off,
    Connecting,
    SigningOn,
    Ready,
}

/// Who is to be told, and the connection to who tells them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Alerts {
    list: Vec<Alert>,
    pub(crate) zone_name: Option<ZoneName>,
    /// Questions for the section of the CIB.
    calls: BTreeSet<i32>,
    state: State,
    first_conn: u64,
    conns: u64,
    codec: Codec,
    frames: i32,
    attempts: u32,
    retry_at: Option<Mono>,
    waiting: VecDeque<Vec<u8>>,
}

impl Alerts {
    /// With connection numbers from this one on.
    pub(crate) fn new(codec: Codec, first_conn: u64) -> Self {
        Self { codec, first_conn, ..Self::default() }
    }

    /// Whether a connection is the one to the executor.
    pub(crate) fn owns(&self, conn: Conn) -> bool {
        self.state != State::Off && conn.0 == self.first_conn + self.conns
    }

    pub(crate) fn next(&self) -> Option<Mono> {
        self.retry_at
    }

    fn connect(&mut self) -> Output<sansio::NoJob> {
        self.conns += 1;
        self.state = State::Connecting;
        let conn = Conn(self.first_conn + self.conns);
        Output::Connect { conn, service: executor::SERVICE.to_owned() }
    }

    fn frame(&mut self, text: &[u8]) -> Result<Output<sansio::NoJob>, String> {
        self.frames = self.frames.checked_add(1).unwrap_or(1);
        let frame = self.codec.request(self.frames, Flags::CLIENT_RESPONSE, text);
        let conn = Conn(self.first_conn + self.conns);
        frame.map(|frame| Output::Frame { conn, frame }).map_err(|why| why.to_string())
    }
}

impl Attrs {
    /// Asks for the CIB's alerts.
    pub(crate) fn ask_alerts(&mut self, now: Now) {
        let options = CallOptions::XPATH.with(CallOptions::SCOPE_LOCAL);
        let call = Call { section: Some(SECTION), options, ..Call::new(Operation::Query) };
        self.alerts.calls.extend(self.cib.call(now, call));
    }

    /// The answer; whether it is one.
    pub(crate) fn learn_alerts(&mut self, now: Now, call: i32, message: Option<&Document>) -> bool {
        if !self.alerts.calls.remove(&call) {
            return false;
        }
        // No answer does not say that there are none.
        let Some(message) = message else { return true };
        let section = Incoming(message.root()).output();
        let mut findings = Findings::default();
        let facts = Facts::at(local(now));
        let section = section.filter(|section| section.is("alerts"));
        self.alerts.list = section.map(|s| unpack(s, &facts, &mut findings)).unwrap_or_default();
        for complaint in findings.complaints {
            self.log(Level::Warning, complaint.text);
        }
        true
    }

    /// The writer has written a value.
    pub(crate) fn tell_of(&mut self, now: Now, name: &str, value: &Value) {
        if self.alerts.list.is_empty() {
            return;
        }
        let (id, current) = (self.node_id_of(value).unwrap_or(0), value.current.as_deref());
        let event = Event::Attribute { node: &value.host, id, name, value: current };
        let microseconds = now.wall.0.rem_euclid(1_000_000_000) / 1000;
        let moment = Moment {
            time: local(now),
            microseconds: u32::try_from(microseconds).unwrap_or(0),
            zone: &agents::alerts::zone(local(now), self.alerts.zone_name),
        };
        for order in orders(&self.alerts.list, &event, &moment) {
            self.log(Level::Info, order.log_line(&event));
            self.order(&order);
        }
    }

    fn order(&mut self, order: &Order) {
        if self.alerts.waiting.len() >= WAITING || self.out.is_crowded() {
            let text = format!(
                "Dropping alert {}: the limit of {WAITING} alerts queued for the executor is \
                 reached",
                order.id
            );
            return self.log(Level::Warning, text);
        }
        self.alerts.waiting.push_back(request(order));
        match self.alerts.state {
            State::Off if self.alerts.retry_at.is_none() => {
                let output = self.alerts.connect();
                self.out.push(output);
            }
            State::Ready => self.send_orders(),
            State::Off | State::Connecting | State::SigningOn => {}
        }
    }

    fn send_orders(&mut self) {
        while let Some(text) = self.alerts.waiting.pop_front() {
            match self.alerts.frame(&text) {
                Ok(output) => self.out.push(output),
                Err(why) => self
                    .log(Level::Error, format!("Could not send an alert to the executor: {why}")),
            }
        }
    }

    pub(crate) fn executor_connected(&mut self) {
        self.alerts.state = State::SigningOn;
        if let Ok(output) = self.alerts.frame(executor::registration(CLIENT).as_bytes()) {
            self.out.push(output);
        }
    }

    /// All that is said to us at first is whether we are signed on; later, how alerts went.
    pub(crate) fn executor_said(&mut self, frame: &Frame) {
        let is_response = frame.channel == sansio::edge::Channel::Response;
        if is_response && self.alerts.state == State::SigningOn {
            self.alerts.state = State::Ready;
            self.alerts.attempts = 0;
            self.send_orders();
        }
    }

    pub(crate) fn executor_lost(&mut self, now: Now, why: &str) {
        self.alerts.state = State::Off;
        if self.alerts.waiting.is_empty() {
            return;
        }
        self.alerts.attempts += 1;
        if self.alerts.attempts < ATTEMPTS {
            self.alerts.retry_at = Some(now.mono + RETRY);
            return;
        }
        let count = self.alerts.waiting.len();
        self.alerts.waiting.clear();
        self.alerts.attempts = 0;
        let text = format!("Dropping {count} alerts: could not connect to the executor: {why}");
        self.log(Level::Error, text);
    }

    /// Looks for the executor again, if it is time to.
    pub(crate) fn reach_executor(&mut self, now: Now) {
        if self.alerts.retry_at.is_some_and(|at| at <= now.mono) {
            self.alerts.retry_at = None;
            let output = self.alerts.connect();
            self.out.push(output);
        }
    }
}

/// Whether a patchset may change the alerts.
pub(crate) fn touches_alerts(patch: NodeRef<'_>) -> bool {
    patch.attr("format") != Some("2")
        || patch.elements().filter(|change| change.is("change")).any(|change| {
            let below = change.attr("path").is_some_and(|path| path.starts_with(SECTION));
            below || change.elements().any(|new| new.is("alerts") || new.is("configuration"))
        })
}

fn local(now: Now) -> Time {
    let epoch_s = now.wall.0.div_euclid(1_000_000_000);
    Time::at(Here { epoch_s, utc_offset_s: now.utc_offset_s })
}

fn request(order: &Order) -> Vec<u8> {
    let timeout_ms = i32::try_from(order.timeout_ms).unwrap_or(i32::MAX);
    let (id, path, variables) = (&order.id, &order.path, &order.variables);
    Request::Alert { id, path, timeout_ms, variables }.to_xml(CLIENT).into_bytes()
}
