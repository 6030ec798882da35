//! The core: who asks, for what, and in which order it is done.

mod alerts;
mod cancel;
mod claims;
mod fencer;
mod notify;
mod op;
mod dispatch;
mod run;
#[cfg(test)]
mod tests;
mod units;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use messaging::ipc::{Clients, Codec, Flags, Users};
use sansio::edge::{
    Child, ChildEvent, Conn, Credentials, Daemon, Frame, Input, Level, Output, UnitId,
};
use sansio::{Core, Mono, NoJob, Now, Outbox};

use self::claims::ClaimStore;
use crate::config::Config;
use crate::request::Request;
use alerts::Alerts;
use fencer::Fencer;
use op::{Op, OpId, OwnedAgent};

/// Worst case of one handler: everything is cancelled and everybody is told.
const OUTBOX: usize = 1 << 22;
/// Actions that wait or come again on one resource.
const OPS_OF_RESOURCE: usize = 1000;
/// Registered resources.
const RESOURCES: usize = 50_000;
/// How much of what an agent says is kept of each of its outputs, in bytes.
const OUTPUT_MAX: u32 = 10 << 20;

/// A registered resource.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Resource {
    class: Option<String>,
    provider: Option<String>,
    agent: Option<String>,
    /// The same as its actions have it, all of them one.
    shared: Arc<OwnedAgent>,
    /// Options of the registration.
    options: i32,
    /// Asked for and not begun, in order.
    pending: VecDeque<OpId>,
    /// Recurring ones whose time has come while another ran.
    due: VecDeque<OpId>,
    /// Recurring ones that have begun at least once, in the order of that.
    recurring: Vec<OpId>,
    /// What a probe of a fence device is answered.
    probe: fencer::Probe,
}

/// Why something wakes up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Wake {
    /// The start delay of an action is over.
    Delay(OpId),
    /// A recurring action comes again.
    Interval(OpId),
    /// Look at the unit of an action again.
    Unit(OpId),
    /// The time of an action on a unit is over.
    UnitDeadline(OpId),
    /// Try to reach the fencer again.
    Fencer,
    /// Alerts had time enough at the end.
    Drained,
}

/// Whose child it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Runs {
    Op(OpId),
    Alert(u64),
}

/// The executor.
pub struct Executor {
    pub(crate) config: Config,
    started_wall_s: i64,
    clients: Clients,
    calls: i32,
    resources: BTreeMap<String, Resource>,
    /// Each in a place of its own, where it stays while others come and go.
    ops: BTreeMap<OpId, Box<Op>>,
    next_op: u64,
    /// What runs on each resource, by its name: also when it has been
    /// unregistered or registered anew meanwhile.
    busy: BTreeMap<String, OpId>,
    children: BTreeMap<Child, Runs>,
    next_child: u64,
    /// Questions about units that are not answered.
    unit_calls: BTreeMap<UnitId, OpId>,
    next_unit_call: u64,
    /// Whether systemd has ever answered.
    has_systemd: bool,
    timers: BTreeSet<(Mono, Wake)>,
    /// When each is due: the same as in `timers`.
    armed: BTreeMap<Wake, Mono>,
    fencer: Fencer,
    alerts: Alerts,
    claims: ClaimStore,
    stopping: bool,
    out: Outbox<Output<NoJob>>,
}

/// Names of users do not matter here: privilege is by number.
struct NoNames;

impl Users for NoNames {
    fn name(&self, _: u32) -> Option<String> {
        None
    }
}

impl Executor {
    /// An executor that has just come up.
    pub fn new(now: Now, config: Config) -> Self {
        let codec = Codec { buffer: config.buffer.max(messaging::ipc::BUFFER_MIN) };
        let uid = config.cluster_user.map(|user| user.uid);
        let mut executor = Self {
            started_wall_s: seconds(now),
            clients: Clients::new(codec, uid, config.seed),
            config,
            calls: 0,
            resources: BTreeMap::new(),
            ops: BTreeMap::new(),
            next_op: 0,
            busy: BTreeMap::new(),
            children: BTreeMap::new(),
            next_child: 0,
            unit_calls: BTreeMap::new(),
            next_unit_call: 0,
            has_systemd: false,
            timers: BTreeSet::new(),
            armed: BTreeMap::new(),
            fencer: Fencer::new(codec),
            alerts: Alerts::default(),
            claims: ClaimStore::default(),
            stopping: false,
            out: Outbox::with_bound(OUTBOX),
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

    fn new_child(&mut self, runs: Runs) -> Child {
        self.next_child += 1;
        let child = Child(self.next_child);
        self.children.insert(child, runs);
        child
    }

    fn arm(&mut self, at: Mono, wake: Wake) {
        self.disarm(wake);
        self.armed.insert(wake, at);
        self.timers.insert((at, wake));
    }

    fn disarm(&mut self, wake: Wake) {
        if let Some(at) = self.armed.remove(&wake) {
            self.timers.remove(&(at, wake));
        }
    }

    fn accepted(&mut self, conn: Conn, service: &str, peer: Credentials) {
        self.clients.accepted(conn, service, peer, &NoNames);
        self.tell_of_client(conn);
    }

    fn frame(&mut self, now: Now, conn: Conn, frame: &Frame) {
        if self.fencer.owns(conn) {
            return self.fencer_said(now, frame);
        }
        let text = match self.clients.request(conn, frame) {
            Ok(text) => text,
            Err(why) => {
                let label = self.label(conn);
                let text = format!("Could not read message from client {label}: {why}");
                return self.log(Level::Warning, text);
            }
        };
        // As the reference: who expects no answer is not served.
        if !text.flags.has(Flags::CLIENT_RESPONSE) {
            let label = self.label(conn);
            let text = format!("Ignoring request from client {label}: it does not ask for a reply");
            return self.log(Level::Warning, text);
        }
        self.calls = self.calls.checked_add(1).unwrap_or(1);
        match Request::read(&text.text, self.calls) {
            Ok(request) => self.request(now, conn, text.id, &request),
            Err(why) => {
                let label = self.label(conn);
                let log = format!("Invalid XML in request from client {label}: {why}");
                self.log(Level::Warning, log);
                // It waits for an answer.
                let answer = dispatch::reply(dispatch::NOT_UNDERSTOOD, self.calls);
                self.send_reply(conn, text.id, &answer);
            }
        }
    }

    fn label(&self, conn: Conn) -> String {
        self.clients.get(conn).map_or("(gone)", |client| client.label()).to_owned()
    }

    fn closed(&mut self, now: Now, conn: Conn, why: &str) {
        if self.fencer.owns(conn) {
            return self.fencer_lost(now, why);
        }
        if let Some(client) = self.clients.closed(conn) {
            self.client_left(now, &client.id);
        }
    }

    fn child(&mut self, now: Now, child: Child, event: &ChildEvent) {
        match self.children.remove(&child) {
            Some(Runs::Op(op)) => self.agent_ended(now, op, event),
            Some(Runs::Alert(number)) => self.alert_ended(number, event),
            None => self
                .log(Level::Error, format!("Ignoring result of unknown child process {}", child.0)),
        }
    }

    fn woken(&mut self, now: Now, wake: Wake) {
        match wake {
            Wake::Delay(op) => {
                if let Some(op) = self.ops.get_mut(&op) {
                    op.delayed = false;
                    let rsc = op.rsc.clone();
                    self.pump(now, &rsc);
                }
            }
            Wake::Interval(op) => self.comes_again(now, op),
            Wake::Unit(op) => self.look_at_unit(now, op),
            Wake::UnitDeadline(op) => self.unit_too_late(now, op),
            Wake::Fencer => self.reach_fencer(now),
            Wake::Drained => self.abandon_alerts(),
        }
    }

    fn stop(&mut self, now: Now) {
        let count = self.clients.iter().count();
        self.log(Level::Info, format!("Terminating with {count} clients"));
        self.stopping = true;
        match self.alerts.patience() {
            Some(patience) => self.arm(now.mono + patience, Wake::Drained),
            None => self.exit(),
        }
    }

    fn exit(&mut self) {
        self.out.push(Output::Exit { code: 0 });
    }
}

/// Seconds since 1970, for people.
fn seconds(now: Now) -> i64 {
    now.wall.0.div_euclid(1_000_000_000)
}

impl Core for Executor {
    type Input = Input<NoJob>;
    type Output = Output<NoJob>;

    fn handle(&mut self, now: Now, input: Self::Input) {
        match input {
            Input::Accepted { conn, service, peer } => self.accepted(conn, &service, peer),
            Input::Frame { conn, frame } => self.frame(now, conn, &frame),
            Input::Closed { conn, why } => self.closed(now, conn, &why),
            Input::Connected { conn, .. } if self.fencer.owns(conn) => self.fencer_connected(),
            Input::Child { child, event } => self.child(now, child, &event),
            Input::Unit { id, answer } => self.unit_answered(now, id, answer),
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
            | Input::Named { .. }
            | Input::Machine(_)
            | Input::Process(_)
            | Input::Dialed { .. }
            | Input::DialFailed { .. }
            | Input::Listening(_)
            | Input::ListenFailed { .. }
            | Input::Incoming { .. }
            | Input::Refused(_)
            | Input::Links { .. } => {}
        }
    }

    fn handle_timeout(&mut self, now: Now) {
        if let Some(first) = self.timers.first().copied().filter(|(at, _)| *at <= now.mono) {
            self.disarm(first.1);
            self.woken(now, first.1);
        }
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
