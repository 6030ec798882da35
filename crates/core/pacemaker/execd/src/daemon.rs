//! The executor's state, and the routing of its inputs and timers.
//!
//! An action passes through `dispatch` (the request), `run` (the queue and the agent) and `notify`
//! (the result). Actions of fence devices run through `fencer`, and those of systemd units through
//! `units`.

mod alerts;
mod cancel;
mod claims;
mod dispatch;
mod errno;
mod fencer;
mod notify;
mod op;
mod run;
#[cfg(test)]
mod tests;
mod units;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use messaging::ipc::{Clients, Codec, Flags, Users};
use pcmk_proto::executor::CallOptions;
use sansio::edge::{
    Child, ChildEvent, Conn, Credentials, Daemon, Frame, Input, Level, Output, UnitId,
};
use sansio::{Core, Mono, NoJob, Now, Outbox};

use self::claims::ClaimStore;
use crate::config::Config;
use crate::request::Request;
use alerts::Alerts;
use fencer::Fencer;
use op::{Op, OwnedAgent};

/// Enough for the worst input: every action is cancelled, and every client is notified.
const OUTBOX_CAPACITY: usize = 1 << 22;
/// The limit on the queued and recurring actions of one resource.
const MAX_OPS_PER_RESOURCE: usize = 1000;
/// The limit on registered resources.
const MAX_RESOURCES: usize = 50_000;
/// How much is captured from each of an agent's output streams.
const MAX_OUTPUT_BYTES: u32 = 10 << 20;

/// Identifies an action within one run of the executor. Unlike a call ID, it never changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct OpId(u64);

/// The call ID after which the numbering of requests restarts. The IDs above it are left for
/// [`Resource::assign_call_id`].
const MAX_REQUEST_CALL_ID: u32 = 1 << 29;

/// A registered resource.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Resource {
    class: Option<String>,
    provider: Option<String>,
    agent: Option<String>,
    /// The agent in the form that actions use. All actions of the resource share this allocation.
    shared_agent: Arc<OwnedAgent>,
    /// The call options of the registration.
    options: CallOptions,
    /// The call ID of the latest action.
    last_call_id: i32,
    /// The actions that have not started yet, in the order of their requests.
    pending: VecDeque<OpId>,
    /// The recurring actions whose interval has elapsed. They run after those in `pending`.
    due: VecDeque<OpId>,
    /// The recurring actions that have started at least once, in the order of their first run.
    recurring: Vec<OpId>,
    /// The resource has been active as a systemd unit, and has not been stopped since.
    unit_was_active: bool,
    /// For a fence device: the state that a probe reports.
    device_state: fencer::DeviceState,
}

/// The executor's timers. Of those that are due at the same time, the first variant fires first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Timer {
    /// An action's start delay has elapsed.
    StartDelay(OpId),
    /// A recurring action is due again.
    Interval(OpId),
    /// The next systemd call of an action is due: a poll of the unit's state, or a retry.
    UnitPoll(OpId),
    /// An action on a systemd unit has timed out.
    UnitDeadline(OpId),
    /// An action has waited too long for the connection to the fencer.
    FencerDeadline(OpId),
    /// An action that a stop waits for has had no reply from the fencer within its timeout.
    FencerCallLimit(OpId),
    /// The next attempt to connect to the fencer is due.
    FencerRetry,
    /// The wait for running alerts at shutdown has timed out.
    AlertDrain,
}

/// What a child process was started for: an action, or the alert with this sequence number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ChildOwner {
    Op(OpId),
    Alert(u64),
}

/// The core of `pacemaker-execd`.
pub struct Executor {
    pub(crate) config: Config,
    started_at: Mono,
    /// [RMD-2] Whether all cluster nodes have been disconnected since the last one registered.
    has_dropped_recurring: bool,
    clients: Clients,
    /// The call ID of the latest request, from any client.
    last_call_id: i32,
    resources: BTreeMap<String, Resource>,
    /// All queued, running and recurring actions. They are boxed so that they do not move when
    /// the map changes.
    ops: BTreeMap<OpId, Box<Op>>,
    next_op: u64,
    /// The running action of each resource, by resource ID. It is kept outside [`Resource`],
    /// because it must block the resource even after an unregistration or a new registration.
    running_ops: BTreeMap<String, OpId>,
    children: BTreeMap<Child, ChildOwner>,
    next_child: u64,
    /// The systemd calls that await a reply, with their actions.
    unit_calls: BTreeMap<UnitId, OpId>,
    next_unit_call: u64,
    /// Whether systemd has ever replied to this executor.
    has_systemd: bool,
    timers: BTreeSet<(Mono, Timer)>,
    /// The deadline of each entry of `timers`, for disarming it.
    deadlines: BTreeMap<Timer, Mono>,
    fencer: Fencer,
    alerts: Alerts,
    claims: ClaimStore,
    stopping: bool,
    out: Outbox<Output<NoJob>>,
}

/// The executor grants privileges by UID, so it needs no user names.
struct NoUserNames;

impl Users for NoUserNames {
    fn name(&self, _: u32) -> Option<String> {
        None
    }
}

impl Executor {
    /// Creates an executor. It reports readiness once it has loaded the stored claims.
    pub fn new(now: Now, config: Config) -> Self {
        let codec = Codec { buffer: config.buffer.max(messaging::ipc::BUFFER_MIN) };
        let uid = config.cluster_user.map(|user| user.uid);
        let mut executor = Self {
            started_at: now.mono,
            has_dropped_recurring: false,
            clients: Clients::new(codec, uid, config.seed),
            config,
            last_call_id: 0,
            resources: BTreeMap::new(),
            ops: BTreeMap::new(),
            next_op: 0,
            running_ops: BTreeMap::new(),
            children: BTreeMap::new(),
            next_child: 0,
            unit_calls: BTreeMap::new(),
            next_unit_call: 0,
            has_systemd: false,
            timers: BTreeSet::new(),
            deadlines: BTreeMap::new(),
            fencer: Fencer::new(codec),
            alerts: Alerts::default(),
            claims: ClaimStore::default(),
            stopping: false,
            out: Outbox::with_bound(OUTBOX_CAPACITY),
        };
        executor.load_claims();
        executor
    }

    fn announce_ready(&mut self) {
        self.out.push(Output::Ready);
        self.log(
            Level::Notice,
            "Pacemaker local executor successfully started and accepting connections".into(),
        );
        let path = format!("OCF resource agent search path is {}", self.config.places.ocf_path);
        self.log(Level::Notice, path);
    }

    /// Updates [`Config::sbd_timeout_ms`], for a daemon that can start before sbd.
    pub fn set_sbd_timeout_ms(&mut self, timeout_ms: Option<u64>) {
        self.config.sbd_timeout_ms = timeout_ms;
    }

    fn log(&mut self, level: Level, text: String) {
        self.out.push(Output::Log { part: "execd", level, text });
    }

    fn new_child(&mut self, owner: ChildOwner) -> Child {
        self.next_child += 1;
        let child = Child(self.next_child);
        self.children.insert(child, owner);
        child
    }

    fn arm(&mut self, at: Mono, timer: Timer) {
        self.disarm(timer);
        self.deadlines.insert(timer, at);
        self.timers.insert((at, timer));
    }

    fn disarm(&mut self, timer: Timer) {
        if let Some(at) = self.deadlines.remove(&timer) {
            self.timers.remove(&(at, timer));
        }
    }

    fn on_accepted(&mut self, conn: Conn, service: &str, peer: Credentials) {
        self.clients.accepted(conn, service, peer, &NoUserNames);
        self.notify_new_client(conn);
    }

    fn on_frame(&mut self, now: Now, conn: Conn, frame: &Frame) {
        if self.fencer.owns(conn) {
            return self.on_fencer_frame(now, frame);
        }
        let text = match self.clients.request(conn, frame) {
            Ok(text) => text,
            Err(error) => {
                let label = self.client_label(conn);
                let text = format!("Could not read message from client {label}: {error}");
                return self.log(Level::Warning, text);
            }
        };
        // As upstream, ignore a request that does not ask for a reply.
        if !text.flags.contains(Flags::CLIENT_RESPONSE) {
            let label = self.client_label(conn);
            let text = format!("Ignoring request from client {label}: it does not ask for a reply");
            return self.log(Level::Warning, text);
        }
        self.last_call_id =
            messaging::counter::next_up_to(self.last_call_id.cast_unsigned(), MAX_REQUEST_CALL_ID)
                .cast_signed();
        match Request::read(&text.text, self.last_call_id) {
            Ok(request) => self.on_request(now, conn, text.id, &request),
            Err(error) => {
                let label = self.client_label(conn);
                let log = format!("Invalid XML in request from client {label}: {error}");
                self.log(Level::Warning, log);
                // The client is waiting for a reply.
                let reply = dispatch::reply(errno::EPROTO, self.last_call_id);
                self.send_reply(conn, text.id, &reply);
            }
        }
    }

    fn client_label(&self, conn: Conn) -> String {
        self.clients.get(conn).map_or("(gone)", |client| client.label()).to_owned()
    }

    fn on_closed(&mut self, now: Now, conn: Conn, reason: &str) {
        if self.fencer.owns(conn) {
            return self.on_fencer_closed(now, reason);
        }
        if let Some(client) = self.clients.closed(conn) {
            self.on_client_disconnected(now, &client.id);
        }
    }

    fn on_child(&mut self, now: Now, child: Child, event: &ChildEvent) {
        match self.children.remove(&child) {
            Some(ChildOwner::Op(op)) => self.on_agent_exit(now, op, event),
            Some(ChildOwner::Alert(number)) => self.on_alert_exit(number, event),
            None => self
                .log(Level::Error, format!("Ignoring result of unknown child process {}", child.0)),
        }
    }

    fn on_timer(&mut self, now: Now, timer: Timer) {
        match timer {
            Timer::StartDelay(op) => {
                if let Some(op) = self.ops.get_mut(&op) {
                    op.delayed = false;
                    let rsc = op.rsc.clone();
                    self.start_next_op(now, &rsc);
                }
            }
            Timer::Interval(op) => self.queue_next_run(now, op),
            Timer::UnitPoll(op) => self.on_unit_poll_timer(now, op),
            Timer::UnitDeadline(op) => self.on_unit_timeout(now, op),
            Timer::FencerDeadline(id) => self.on_fencer_deadline(now, id),
            Timer::FencerCallLimit(id) => self.abandon_fencer_call(now, id),
            Timer::FencerRetry => self.retry_fencer_connection(),
            Timer::AlertDrain => self.abandon_alerts(now),
        }
    }

    /// Exits once the alerts have completed. Resource actions are not waited for.
    fn stop(&mut self, now: Now) {
        let count = self.clients.iter().count();
        self.log(Level::Info, format!("Terminating with {count} clients"));
        self.stopping = true;
        match self.alerts.drain_timeout() {
            Some(timeout) => self.arm(now.mono + timeout, Timer::AlertDrain),
            None => self.exit(),
        }
    }

    fn exit(&mut self) {
        self.out.push(Output::Exit { code: 0 });
    }

    fn check_invariants(&self) {
        debug_assert_eq!(self.timers.len(), self.deadlines.len());
        debug_assert!(
            self.running_ops.len() <= self.ops.len(),
            "a completed action blocks its resource"
        );
        self.fencer.check_invariants();
    }
}

/// The wall-clock time in seconds since 1970, as results report it.
fn seconds(now: Now) -> i64 {
    now.wall.0.div_euclid(1_000_000_000)
}

impl Core for Executor {
    type Input = Input<NoJob>;
    type Output = Output<NoJob>;

    fn handle(&mut self, now: Now, input: Self::Input) {
        match input {
            Input::Accepted { conn, service, peer } => self.on_accepted(conn, &service, peer),
            Input::Frame { conn, frame } => self.on_frame(now, conn, &frame),
            Input::Closed { conn, why } => self.on_closed(now, conn, &why),
            Input::Connected { conn, .. } if self.fencer.owns(conn) => self.on_fencer_connected(),
            Input::Child { child, event } => self.on_child(now, child, &event),
            Input::Unit { id, answer } => self.on_unit_reply(now, id, answer),
            Input::FilesDone { id, outcome } => self.on_files_done(now, id, outcome),
            Input::Stop => self.stop(now),
            Input::Reload => self.out.push(Output::ReopenLogs),
            Input::JobDone { outcome, .. } => match outcome {},
            Input::Connected { .. }
            | Input::Datagram { .. }
            | Input::Blocked(_)
            | Input::Writable(_)
            | Input::Persisted(_)
            | Input::PersistFailed { .. }
            | Input::JobFailed { .. }
            | Input::Paused { .. }
            | Input::ConfigRead(_)
            | Input::Counters(_)
            | Input::ClientName { .. }
            | Input::LoadRead(_)
            | Input::Process(_)
            | Input::Dialed { .. }
            | Input::DialFailed { .. }
            | Input::Listening(_)
            | Input::ListenFailed { .. }
            | Input::Incoming { .. }
            | Input::PortUnreachable(_)
            | Input::LinkState { .. } => {}
        }
        self.check_invariants();
    }

    fn handle_timeout(&mut self, now: Now) {
        if let Some(first) = self.timers.first().copied().filter(|(at, _)| *at <= now.mono) {
            self.disarm(first.1);
            self.on_timer(now, first.1);
        }
        self.check_invariants();
    }

    fn poll_output(&mut self) -> Option<Self::Output> {
        self.out.pop()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        self.timers.first().map(|(at, _)| *at)
    }
}

impl Daemon for Executor {
    type Jobs = NoJob;
}
