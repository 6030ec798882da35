//! Fence devices: the fencer runs their agents, the executor is its client for
//! the whole life of the resource.
//!
//! ```text
//!   start    st_device_register, then st_execute monitor
//!   monitor  st_execute monitor           probe  what start and stop left behind
//!   stop     st_device_remove
//! ```

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use agents::standard::Outcome;
use ha_xml::Document;
use messaging::ipc::{Codec, Flags};
use pcmk_proto::fencer::{
    Command, EventKind, Incoming, Request, SERVICE, Sender, options, registration,
};
use pcmk_types::{ExecStatus, Task, ocf};
use sansio::Now;
use sansio::edge::{Conn, Frame, Level, Output};

use super::op::OpId;
use super::{Executor, Wake};

/// How often the fencer is looked for before an action fails.
const ATTEMPTS: u32 = 10;
const RETRY: Duration = Duration::from_secs(1);

/// What a probe is answered.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Probe {
    /// Not started here.
    #[default]
    NotRunning,
    /// Started here.
    Running,
    /// It was, and then the fencer went away.
    Unknown,
}

/// The connection to the fencer.
#[derive(Clone, Debug)]
pub(super) struct Fencer {
    codec: Codec,
    conn: Conn,
    state: State,
    /// Actions that wait for the connection.
    waiting: VecDeque<OpId>,
    /// Requests whose response is to come, by their number.
    asked: BTreeMap<i32, Asked>,
    /// Calls whose result is to come as an event.
    calls: BTreeMap<i32, OpId>,
    messages: i32,
    last_call: i32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Off,
    Connecting { attempts: u32 },
    SigningOn,
    Ready,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Asked {
    SignOn,
    Register(OpId),
    Remove(OpId),
}

impl Fencer {
    pub(super) fn new(codec: Codec) -> Self {
        Self {
            codec,
            conn: Conn(0),
            state: State::Off,
            waiting: VecDeque::new(),
            asked: BTreeMap::new(),
            calls: BTreeMap::new(),
            messages: 0,
            last_call: 0,
        }
    }

    /// Whether a connection is the one to the fencer.
    pub(super) fn owns(&self, conn: Conn) -> bool {
        self.state != State::Off && self.conn == conn
    }
}

impl Executor {
    /// Begins an action on a fence device.
    pub(super) fn launch_fencing(&mut self, now: Now, id: OpId) {
        let Some(op) = self.ops.get_mut(&id) else { return };
        if op.begun.is_none() {
            // Unlike a resource agent's, a device's repeated monitor is timed in Pacemaker too.
            (op.begun, op.begun_wall_s) = (Some(now.mono), super::seconds(now));
        }
        let probe = self.resources.get(&op.rsc).map(|rsc| rsc.probe).unwrap_or_default();
        let action = op.action.to_lowercase();
        let is_probe = action == Task::Monitor && !op.recurs();
        if is_probe {
            return self.fencing_ended(now, id, probed(probe));
        }
        if self.fencer.state != State::Ready {
            self.fencer.waiting.push_back(id);
            return self.want_fencer();
        }
        match action {
            Task::Start => self.register_device(id),
            Task::Stop => self.remove_device(id),
            Task::Monitor => self.monitor_device(id),
            _ => {
                let reason = "Invalid fence device action (bug?)";
                let failed = Outcome::failed(ocf::UNKNOWN_ERROR, ExecStatus::Error, reason);
                self.ended(now, id, failed);
            }
        }
    }

    fn want_fencer(&mut self) {
        if self.fencer.state == State::Off {
            self.connect_fencer(1);
        }
    }

    fn connect_fencer(&mut self, attempts: u32) {
        self.fencer.conn = Conn(self.fencer.conn.0 + 1);
        self.fencer.state = State::Connecting { attempts };
        self.out.push(Output::Connect { conn: self.fencer.conn, service: SERVICE.into() });
    }

    /// The time to try again has come.
    pub(super) fn reach_fencer(&mut self, _: Now) {
        if let State::Connecting { attempts } = self.fencer.state {
            self.connect_fencer(attempts + 1);
        }
    }

    pub(super) fn fencer_connected(&mut self) {
        self.fencer.state = State::SigningOn;
        self.ask_fencer(&registration("pacemaker-execd"), Some(Asked::SignOn));
    }

    /// Sends a request; one with a use for the response gets one.
    fn ask_fencer(&mut self, text: &str, asked: Option<Asked>) {
        self.fencer.messages = self.fencer.messages.checked_add(1).unwrap_or(1);
        let number = self.fencer.messages;
        let flags = if asked.is_some() { Flags::CLIENT_RESPONSE } else { Flags::NONE };
        match self.fencer.codec.request(number, flags, text.as_bytes()) {
            Ok(frame) => {
                if let Some(asked) = asked {
                    self.fencer.asked.insert(number, asked);
                }
                self.out.push(Output::Frame { conn: self.fencer.conn, frame });
            }
            Err(why) => {
                // Nobody will answer what was not asked.
                let conn = self.fencer.conn;
                let why = why.to_string();
                self.log(Level::Error, format!("Could not send request to the fencer: {why}"));
                self.out.push(Output::Close { conn, why });
            }
        }
    }

    /// The call ID and the XML of the next request.
    fn call(&mut self, command: Command<'_>, options: i32, timeout_s: i32) -> (i32, String) {
        self.fencer.last_call = self.fencer.last_call.checked_add(1).unwrap_or(1);
        let call = self.fencer.last_call;
        let request = Request { command, options, timeout_s: timeout_s.into() };
        (call, request.to_xml(Sender::Executor, call))
    }

    fn register_device(&mut self, id: OpId) {
        let Some(op) = self.ops.get(&id).cloned() else { return };
        let rsc = self.resources.get(&op.rsc);
        let agent = rsc.and_then(|rsc| rsc.agent.clone()).unwrap_or_default();
        let namespace = rsc.and_then(|rsc| rsc.provider.clone()).filter(|name| is_namespace(name));
        let command = Command::RegisterDevice {
            id: &op.rsc,
            agent: &agent,
            namespace: namespace.as_deref(),
            parameters: &op.parameters,
        };
        let (_, text) = self.call(command, options::SYNC, 0);
        self.ask_fencer(&text, Some(Asked::Register(id)));
    }

    fn remove_device(&mut self, id: OpId) {
        let Some(name) = self.ops.get(&id).map(|op| op.rsc.clone()) else { return };
        let (_, text) = self.call(Command::RemoveDevice(&name), options::SYNC, 0);
        self.ask_fencer(&text, Some(Asked::Remove(id)));
    }

    fn monitor_device(&mut self, id: OpId) {
        let Some(op) = self.ops.get(&id) else { return };
        let (name, timeout_s) = (op.rsc.clone(), op.timeout_ms / 1000);
        let command = Command::Execute { device: &name, action: "monitor" };
        let (call, text) = self.call(command, 0, timeout_s);
        self.fencer.calls.insert(call, id);
        self.ask_fencer(&text, None);
    }

    /// A message of the fencer.
    pub(super) fn fencer_said(&mut self, now: Now, frame: &Frame) {
        let read = self.fencer.codec.read(frame).map_err(|why| why.to_string());
        let doc = read.and_then(|read| {
            Document::parse(&read.text).map(|doc| (read.id, doc)).map_err(|why| why.to_string())
        });
        let (number, doc) = match doc {
            Ok(read) => read,
            Err(why) => {
                let text = format!("Could not read message from the fencer: {why}");
                return self.log(Level::Error, text);
            }
        };
        let message = Incoming(doc.root());
        if frame.channel == sansio::edge::Channel::Response {
            if let Some(asked) = self.fencer.asked.remove(&number) {
                self.fencer_answered(now, asked, message);
            }
            return;
        }
        if message.kind() == Some(EventKind::Reply)
            && let Some(id) = message.call_id().and_then(|call| self.fencer.calls.remove(&call))
        {
            self.fencing_ended(now, id, message.outcome());
        }
    }

    fn fencer_answered(&mut self, now: Now, asked: Asked, message: Incoming<'_>) {
        match asked {
            Asked::SignOn if message.is_registration() => {
                self.fencer.state = State::Ready;
                self.log(Level::Debug, "Connected to the fencer".into());
                for id in std::mem::take(&mut self.fencer.waiting) {
                    self.launch_fencing(now, id);
                }
            }
            Asked::SignOn => {
                let (conn, why) =
                    (self.fencer.conn, "the fencer rejected the registration".to_owned());
                self.out.push(Output::Close { conn, why: why.clone() });
                self.fencer_lost(now, &why);
            }
            Asked::Register(id) => match message.outcome() {
                outcome if outcome.is_ok() => self.monitor_device(id),
                outcome => self.fencing_ended(now, id, outcome),
            },
            Asked::Remove(id) => {
                let mut outcome = message.outcome();
                if outcome.is_ok() {
                    // The reference's text for no error, which it keeps in the history.
                    outcome.reason = Some("OK".into());
                }
                self.fencing_ended(now, id, outcome);
            }
        }
    }

    /// The fencer cannot be reached, or is there no more. What it was asked is
    /// unknown, and so is what it still knows.
    pub(super) fn fencer_lost(&mut self, now: Now, why: &str) {
        if let State::Connecting { attempts } = self.fencer.state
            && attempts < ATTEMPTS
        {
            return self.arm(now.mono + RETRY, Wake::Fencer);
        }
        let was_ready = self.fencer.state == State::Ready;
        self.fencer.state = State::Off;
        self.fencer.asked.clear();
        self.fencer.calls.clear();
        let waiting = std::mem::take(&mut self.fencer.waiting);
        if !was_ready {
            self.log(
                Level::Error,
                format!("Could not connect to fencer in {ATTEMPTS} attempts: {why}"),
            );
            for id in waiting {
                self.fencing_ended(now, id, not_connected("No connection to fencer"));
            }
            return;
        }
        let text = "Connection to fencer lost (any pending operations for fence devices will be \
                    considered failed)";
        self.log(Level::Warning, text.into());
        self.fail_all_fencing(now);
    }

    fn fail_all_fencing(&mut self, now: Now) {
        let is_device = |class: &Option<String>| {
            class.as_deref().is_some_and(|class| class.eq_ignore_ascii_case("stonith"))
        };
        let names: Vec<String> = self
            .resources
            .iter_mut()
            .filter(|(_, rsc)| is_device(&rsc.class))
            .map(|(name, rsc)| {
                if rsc.probe == Probe::Running {
                    rsc.probe = Probe::Unknown;
                }
                name.clone()
            })
            .collect();
        for name in names {
            let Some(rsc) = self.resources.get_mut(&name) else { continue };
            rsc.due.clear();
            let mut all = rsc.recurring.clone();
            // Those that have not begun come again too, if they recur.
            for id in std::mem::take(&mut rsc.pending) {
                all.push(id);
                if self.ops.get(&id).is_some_and(|op| op.recurs()) {
                    rsc.recurring.push(id);
                }
            }
            let running = self.busy.get(&name).filter(|id| !all.contains(id)).copied();
            for id in all.into_iter().chain(running) {
                self.disarm(Wake::Interval(id));
                self.disarm(Wake::Delay(id));
                self.fencing_ended(now, id, not_connected("Lost connection to fencer"));
            }
        }
    }

    /// What the fencer's result means for clients of the executor.
    fn fencing_ended(&mut self, now: Now, id: OpId, result: Outcome) {
        let Some(op) = self.ops.get(&id) else { return };
        let (name, action) = (op.rsc.clone(), op.action.to_lowercase());
        let outcome = simplified(&action, result);
        if outcome.is_ok()
            && !op.cancelled
            && let Some(rsc) = self.resources.get_mut(&name)
        {
            match action {
                Task::Start => rsc.probe = Probe::Running,
                Task::Stop => rsc.probe = Probe::NotRunning,
                _ => {}
            }
        }
        self.ended(now, id, outcome);
    }
}

fn is_namespace(name: &str) -> bool {
    ["redhat", "internal", "heartbeat"].iter().any(|known| name.eq_ignore_ascii_case(known))
}

fn not_connected(reason: &str) -> Outcome {
    Outcome::failed(ocf::UNKNOWN_ERROR, ExecStatus::NotConnected, reason)
}

fn probed(probe: Probe) -> Outcome {
    match probe {
        Probe::Running => Outcome::done(ocf::OK),
        Probe::Unknown => not_connected("Lost connection to fencer"),
        Probe::NotRunning => Outcome {
            exit: ocf::UNKNOWN_ERROR,
            status: ExecStatus::NoFenceDevice,
            ..Outcome::default()
        },
    }
}

fn simplified(action: &Task, result: Outcome) -> Outcome {
    let mut outcome = result;
    if outcome.exit != ocf::OK {
        outcome.exit = ocf::UNKNOWN_ERROR;
    }
    match outcome.status {
        ExecStatus::NotConnected | ExecStatus::Invalid => outcome.status = ExecStatus::Error,
        ExecStatus::NoFenceDevice => {
            outcome.exit = match action {
                Task::Monitor => ocf::NOT_RUNNING,
                Task::Stop => ocf::OK,
                _ => ocf::NOT_INSTALLED,
            };
            outcome.status = ExecStatus::Error;
        }
        ExecStatus::NotSupported => outcome.exit = ocf::UNIMPLEMENT_FEATURE,
        _ => {}
    }
    outcome
}
