//! Actions on fence devices. The fencer runs their agents, so the executor turns each action into
//! requests to the fencer.
//!
//! ```text
//!   start    st_device_register, then st_execute monitor
//!   monitor  st_execute monitor
//!   stop     st_device_remove
//!   probe    no request; reports the state after the last start or stop
//! ```

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use agents::standard::Outcome;
use ha_xml::Document;
use messaging::ipc::{Codec, Flags, IpcError, STARTUP_TIMEOUT_S};
use pcmk_proto::fencer::{
    Command, EventKind, Incoming, Request, SERVICE, Sender, options, registration,
};
use pcmk_types::{ExecStatus, Task, ocf};
use sansio::Now;
use sansio::edge::{Conn, Frame, Level, Output};

use super::{Executor, OpId, Timer};

const RETRY_DELAY: Duration = Duration::from_secs(1);

/// The state of a fence device as of its last start or stop. A probe reports it without contacting
/// the fencer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum DeviceState {
    #[default]
    NotRunning,
    Running,
    /// The device was running when the connection to the fencer was lost.
    Unknown,
}

/// The connection to the fencer.
#[derive(Clone, Debug)]
pub(super) struct Fencer {
    codec: Codec,
    conn: Conn,
    state: State,
    /// Why the latest attempt to connect failed.
    last_error: Option<String>,
    /// Actions that wait for the connection.
    waiting: VecDeque<OpId>,
    /// The synchronous requests that await a response, by IPC message ID.
    pending_requests: BTreeMap<i32, Purpose>,
    /// The asynchronous calls that await their result as an event, by call ID.
    pending_calls: BTreeMap<i32, OpId>,
    last_message_id: i32,
    last_call: i32,
}

/// The progress of the connection, which is opened when an action first needs it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Off,
    Connecting,
    Registering,
    Ready,
}

/// What a synchronous request was sent for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Purpose {
    RegisterClient,
    RegisterDevice(OpId),
    RemoveDevice(OpId),
}

impl Fencer {
    pub(super) fn new(codec: Codec) -> Self {
        Self {
            codec,
            conn: Conn(0),
            state: State::Off,
            last_error: None,
            waiting: VecDeque::new(),
            pending_requests: BTreeMap::new(),
            pending_calls: BTreeMap::new(),
            last_message_id: 0,
            last_call: 0,
        }
    }

    /// Whether a connection is the one to the fencer.
    pub(super) fn owns(&self, conn: Conn) -> bool {
        self.state != State::Off && self.conn == conn
    }

    pub(super) fn check_invariants(&self) {
        debug_assert!(
            self.waiting.is_empty() || !matches!(self.state, State::Off | State::Ready),
            "an action waits for a connection that is not being opened"
        );
    }
}

impl Executor {
    /// Begins an action on a fence device.
    pub(super) fn launch_device_action(&mut self, now: Now, id: OpId) {
        let Some(op) = self.ops.get_mut(&id) else { return };
        if op.started_at.is_none() {
            // As in upstream, every run of a device's recurring monitor is timed, not only the
            // first.
            (op.started_at, op.started_wall_s) = (Some(now.mono), super::seconds(now));
        }
        let probe = self.resources.get(&op.rsc).map(|rsc| rsc.device_state).unwrap_or_default();
        let action = op.action.to_lowercase();
        let is_probe = action == Task::Monitor && !op.recurs();
        if is_probe {
            return self.complete_device_action(now, id, probe_result(probe));
        }
        if self.fencer.state != State::Ready {
            let deadline = op.started_at.unwrap_or(now.mono) + connect_timeout(op.timeout_ms);
            self.arm(deadline, Timer::FencerDeadline(id));
            self.fencer.waiting.push_back(id);
            return self.ensure_fencer_connection();
        }
        match action {
            Task::Start => self.register_device(now, id),
            Task::Stop => self.remove_device(now, id),
            Task::Monitor => self.monitor_device(now, id),
            _ => {
                let reason = "Invalid fence device action (bug?)";
                let failed = Outcome::failed(ocf::UNKNOWN_ERROR, ExecStatus::Error, reason);
                self.complete_op(now, id, failed);
            }
        }
    }

    fn ensure_fencer_connection(&mut self) {
        if self.fencer.state == State::Off {
            self.connect_fencer();
        }
    }

    fn connect_fencer(&mut self) {
        self.fencer.conn = Conn(self.fencer.conn.0 + 1);
        self.fencer.state = State::Connecting;
        self.out.push(Output::Connect { conn: self.fencer.conn, service: SERVICE.into() });
    }

    pub(super) fn retry_fencer_connection(&mut self) {
        if self.fencer.state != State::Connecting {
            return;
        }
        if self.fencer.waiting.is_empty() {
            self.fencer.state = State::Off;
        } else {
            self.connect_fencer();
        }
    }

    pub(super) fn on_fencer_deadline(&mut self, now: Now, id: OpId) {
        let Some(op) = self.ops.get(&id) else { return };
        let text = format!(
            "Could not connect to fencer in time for {} of {}: {}",
            op.action,
            op.rsc,
            self.fencer.last_error.as_deref().unwrap_or("no response")
        );
        self.log(Level::Error, text);
        self.abandon_fencer_wait(now, id);
    }

    /// [EXE-12] Lets a device's running action end with its timeout, because a stop waits for it. The
    /// fencer does not count the time for which its monitor is queued behind a fencing.
    pub(super) fn limit_fencer_call(&mut self, now: Now, device: &str) {
        let is_own = |id: &&OpId| self.running_ops.get(device) == Some(id);
        let Some(id) = self.fencer.pending_calls.values().find(is_own).copied() else { return };
        let Some(op) = self.ops.get(&id) else { return };
        let timeout = Duration::from_millis(op.timeout_ms.try_into().unwrap_or(0));
        self.arm(op.started_at.unwrap_or(now.mono) + timeout, Timer::FencerCallLimit(id));
    }

    /// Ends an action if it is waiting for the result of a monitor. The fencer's reply is then ignored.
    pub(super) fn abandon_fencer_call(&mut self, now: Now, id: OpId) {
        if self.fencer.pending_calls.extract_if(.., |_, other| *other == id).count() > 0 {
            let reason = "Fencer did not monitor the device in time";
            let outcome = match self.ops.get(&id) {
                Some(op) if op.cancelled => Outcome::done(ocf::OK),
                _ => Outcome::failed(ocf::UNKNOWN_ERROR, ExecStatus::Timeout, reason),
            };
            self.complete_device_action(now, id, outcome);
        }
    }

    /// Fails an action if it is waiting for the connection.
    pub(super) fn abandon_fencer_wait(&mut self, now: Now, id: OpId) {
        if self.fencer.waiting.contains(&id) {
            self.fencer.waiting.retain(|other| *other != id);
            self.disarm(Timer::FencerDeadline(id));
            self.complete_device_action(now, id, not_connected("No connection to fencer"));
        }
    }

    pub(super) fn on_fencer_connected(&mut self) {
        self.fencer.state = State::Registering;
        self.fencer.last_error = None;
        self.send_to_fencer(&registration("pacemaker-execd"), Some(Purpose::RegisterClient))
            .expect("the registration is a short, constant text");
    }

    /// Sends a request. With a `purpose`, it asks for an IPC response.
    fn send_to_fencer(&mut self, text: &str, purpose: Option<Purpose>) -> Result<(), IpcError> {
        self.fencer.last_message_id = messaging::counter::next(self.fencer.last_message_id);
        let message_id = self.fencer.last_message_id;
        let flags = if purpose.is_some() { Flags::CLIENT_RESPONSE } else { Flags::NONE };
        let frame = self.fencer.codec.request(message_id, flags, text.as_bytes())?;
        if let Some(purpose) = purpose {
            self.fencer.pending_requests.insert(message_id, purpose);
        }
        self.out.push(Output::Frame { conn: self.fencer.conn, frame });
        Ok(())
    }

    /// [EXE-12] Fails an action whose request cannot be encoded. Nothing was sent, so the
    /// connection stays usable for the other devices.
    fn fail_unsent_action(&mut self, now: Now, id: OpId, error: &IpcError) {
        let reason = format!("Could not send request to the fencer: {error}");
        let failed = Outcome::failed(ocf::UNKNOWN_ERROR, ExecStatus::Error, &reason);
        self.log(Level::Error, reason);
        self.complete_device_action(now, id, failed);
    }

    /// The call ID and the XML of the next request.
    fn call(&mut self, command: Command<'_>, options: i32, timeout_s: i32) -> (i32, String) {
        self.fencer.last_call = messaging::counter::next(self.fencer.last_call);
        let call = self.fencer.last_call;
        let request = Request { command, options, timeout_s: timeout_s.into() };
        (call, request.to_xml(Sender::Executor, call))
    }

    fn register_device(&mut self, now: Now, id: OpId) {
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
        if let Err(error) = self.send_to_fencer(&text, Some(Purpose::RegisterDevice(id))) {
            self.fail_unsent_action(now, id, &error);
        }
    }

    fn remove_device(&mut self, now: Now, id: OpId) {
        let Some(name) = self.ops.get(&id).map(|op| op.rsc.clone()) else { return };
        let (_, text) = self.call(Command::RemoveDevice(&name), options::SYNC, 0);
        if let Err(error) = self.send_to_fencer(&text, Some(Purpose::RemoveDevice(id))) {
            self.fail_unsent_action(now, id, &error);
        }
    }

    fn monitor_device(&mut self, now: Now, id: OpId) {
        let Some(op) = self.ops.get(&id) else { return };
        let (name, mut timeout_s) = (op.rsc.clone(), op.timeout_ms / 1000);
        if timeout_s > 0 {
            // The wait for the fencer counts against the timeout. Zero would select its default.
            let waited_s = op.started_at.map_or(0, |at| now.mono.since(at).as_secs());
            timeout_s = (timeout_s - i32::try_from(waited_s).unwrap_or(i32::MAX)).max(1);
        }
        let command = Command::Execute { device: &name, action: "monitor" };
        let (call, text) = self.call(command, 0, timeout_s);
        if let Err(error) = self.send_to_fencer(&text, None) {
            return self.fail_unsent_action(now, id, &error);
        }
        self.fencer.pending_calls.insert(call, id);
    }

    /// Handles a response or an event from the fencer.
    pub(super) fn on_fencer_frame(&mut self, now: Now, frame: &Frame) {
        let read = self.fencer.codec.read(frame).map_err(|error| error.to_string());
        let doc = read.and_then(|read| {
            Document::parse(&read.text).map(|doc| (read.id, doc)).map_err(|error| error.to_string())
        });
        let (message_id, doc) = match doc {
            Ok(read) => read,
            Err(error) => {
                let text = format!("Could not read message from the fencer: {error}");
                return self.log(Level::Error, text);
            }
        };
        let message = Incoming(doc.root());
        if frame.channel == sansio::edge::Channel::Response {
            if let Some(purpose) = self.fencer.pending_requests.remove(&message_id) {
                self.on_fencer_response(now, purpose, message);
            }
            return;
        }
        if message.kind() == Some(EventKind::Reply)
            && let Some(id) =
                message.call_id().and_then(|call| self.fencer.pending_calls.remove(&call))
        {
            self.complete_device_action(now, id, message.outcome());
        }
    }

    fn on_fencer_response(&mut self, now: Now, purpose: Purpose, message: Incoming<'_>) {
        match purpose {
            Purpose::RegisterClient if message.is_registration() => {
                self.fencer.state = State::Ready;
                self.log(Level::Debug, "Connected to the fencer".into());
                for id in std::mem::take(&mut self.fencer.waiting) {
                    self.disarm(Timer::FencerDeadline(id));
                    self.launch_device_action(now, id);
                }
            }
            Purpose::RegisterClient => {
                let (conn, why) =
                    (self.fencer.conn, "the fencer rejected the registration".to_owned());
                self.out.push(Output::Close { conn, why: why.clone() });
                self.on_fencer_closed(now, &why);
            }
            Purpose::RegisterDevice(id) => match message.outcome() {
                outcome if outcome.is_ok() => self.monitor_device(now, id),
                outcome => self.complete_device_action(now, id, outcome),
            },
            Purpose::RemoveDevice(id) => {
                let mut outcome = message.outcome();
                if outcome.is_ok() {
                    // Upstream sets this exit reason on a successful stop, and it appears in the
                    // history.
                    outcome.reason = Some("OK".into());
                }
                self.complete_device_action(now, id, outcome);
            }
        }
    }

    /// Handles a failed connection attempt or a lost connection. After a loss, the results of
    /// pending requests are unknown, and so is whether the fencer still has the devices.
    pub(super) fn on_fencer_closed(&mut self, now: Now, why: &str) {
        if self.fencer.state == State::Connecting {
            self.fencer.last_error = Some(why.to_owned());
            return self.arm(now.mono + RETRY_DELAY, Timer::FencerRetry);
        }
        let was_ready = self.fencer.state == State::Ready;
        self.fencer.state = State::Off;
        self.fencer.pending_requests.clear();
        self.fencer.pending_calls.clear();
        let waiting = std::mem::take(&mut self.fencer.waiting);
        if !was_ready {
            self.log(Level::Error, format!("Could not register with the fencer: {why}"));
            for id in waiting {
                self.disarm(Timer::FencerDeadline(id));
                self.complete_device_action(now, id, not_connected("No connection to fencer"));
            }
            return;
        }
        let text = "Connection to fencer lost (any pending operations for fence devices will be \
                    considered failed)";
        self.log(Level::Warning, text.into());
        self.fail_all_device_actions(now);
    }

    /// [EXE-12] Fails every running, queued and recurring action of every fence device.
    fn fail_all_device_actions(&mut self, now: Now) {
        let is_device = |class: &Option<String>| {
            class.as_deref().is_some_and(|class| class.eq_ignore_ascii_case("stonith"))
        };
        let names: Vec<String> = self
            .resources
            .iter_mut()
            .filter(|(_, rsc)| is_device(&rsc.class))
            .map(|(name, rsc)| {
                if rsc.device_state == DeviceState::Running {
                    rsc.device_state = DeviceState::Unknown;
                }
                name.clone()
            })
            .collect();
        for name in names {
            let Some(rsc) = self.resources.get_mut(&name) else { continue };
            rsc.due.clear();
            let mut all = rsc.recurring.clone();
            // A recurring action that has not started yet must be rescheduled after its failure,
            // too.
            for id in std::mem::take(&mut rsc.pending) {
                all.push(id);
                if self.ops.get(&id).is_some_and(|op| op.recurs()) {
                    rsc.recurring.push(id);
                }
            }
            let running = self.running_ops.get(&name).filter(|id| !all.contains(id)).copied();
            for id in all.into_iter().chain(running) {
                self.disarm(Timer::Interval(id));
                self.disarm(Timer::StartDelay(id));
                self.complete_device_action(now, id, not_connected("Lost connection to fencer"));
            }
        }
    }

    /// Completes an action with the fencer's result, and updates the state that probes report.
    fn complete_device_action(&mut self, now: Now, id: OpId, result: Outcome) {
        self.disarm(Timer::FencerCallLimit(id));
        let Some(op) = self.ops.get(&id) else { return };
        let (name, action) = (op.rsc.clone(), op.action.to_lowercase());
        let outcome = to_action_result(&action, result);
        if outcome.is_ok()
            && !op.cancelled
            && let Some(rsc) = self.resources.get_mut(&name)
        {
            match action {
                Task::Start => rsc.device_state = DeviceState::Running,
                Task::Stop => rsc.device_state = DeviceState::NotRunning,
                _ => {}
            }
        }
        self.complete_op(now, id, outcome);
    }
}

/// How long an action with this timeout waits for the connection to the fencer.
fn connect_timeout(timeout_ms: i32) -> Duration {
    let startup = Duration::from_secs(STARTUP_TIMEOUT_S.into());
    let timeout_ms = u64::try_from(timeout_ms).ok().filter(|ms| *ms > 0);
    timeout_ms.map_or(startup, |ms| startup.min(Duration::from_millis(ms)))
}

fn is_namespace(name: &str) -> bool {
    ["redhat", "internal", "heartbeat"].iter().any(|known| name.eq_ignore_ascii_case(known))
}

fn not_connected(reason: &str) -> Outcome {
    Outcome::failed(ocf::UNKNOWN_ERROR, ExecStatus::NotConnected, reason)
}

fn probe_result(state: DeviceState) -> Outcome {
    match state {
        DeviceState::Running => Outcome::done(ocf::OK),
        DeviceState::Unknown => not_connected("Lost connection to fencer"),
        DeviceState::NotRunning => Outcome {
            exit: ocf::UNKNOWN_ERROR,
            status: ExecStatus::NoFenceDevice,
            ..Outcome::default()
        },
    }
}

/// Maps the fencer's result to the statuses that the controller expects of a resource action.
fn to_action_result(action: &Task, result: Outcome) -> Outcome {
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
