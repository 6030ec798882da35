//! The keeper, which is the miniature's resource manager.
//!
//! Each node runs one keeper. Together they keep one resource active on exactly one node of a
//! quorate ring. The member with the lowest ID is the coordinator. It waits for the status of every
//! member, fences the lost nodes, and only then starts the resource. A node that loses quorum stops
//! the resource itself.
//!
//! Requirements (docs/spec/miniature.md): MIN-5 to MIN-8.

mod agent;
mod board;
mod message;
mod record;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::collections::VecDeque;
use std::time::Duration;

use sansio::edge::{
    self, Channel, Child, ChildEvent, Conn, Frame, Input, Level, Output, Spawn, SpawnOptions,
};
use sansio::observe::{Event, Node, RingId};
use sansio::{Core, Inspect, JobId, JobSlot, Mono, Now, Outbox, TimerId, TimerTable};

pub use agent::Agent;
pub use board::{Board, Decision, Plan};

use crate::ipc::{
    DELIVER, DeliverEvent, FROM_START, GATHERING, MCAST, TRACK, VIEW, ViewEvent, encode_mcast,
};
use agent::Task;
use message::Message;
pub use message::Status;

/// How long a keeper leaves its resource running without a quorate ring.
pub const NO_QUORUM_GRACE: Duration = Duration::from_millis(1500);
/// The timeout of the resource agent and of the fence agent.
pub const AGENT_TIMEOUT: Duration = Duration::from_secs(5);
const RECONNECT_DELAY: Duration = Duration::from_millis(200);
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// How long a keeper that shuts down waits for the delivery of its own `Leaving` message.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(2);

/// How many messages may wait for a blocked connection. Beyond that, the oldest is dropped.
const MAX_UNSENT: usize = 64;
/// An upper bound on the outputs of one input or timeout.
const MAX_OUTPUTS: usize = 256;

sansio::timers! {
    pub enum Timer {
        /// Reconnect to the ring daemon.
        Reconnect => "keeper-reconnect",
        /// The node has had no quorate ring for [`NO_QUORUM_GRACE`].
        Grace => "keeper-grace",
        /// Repeat a status report, a decision or a fencing.
        Retry => "keeper-retry",
        /// The node's own `Leaving` message was not delivered in time.
        LeaveTimeout => "keeper-farewell",
    }
}

/// The keeper's configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// The local node.
    pub node: Node,
    /// All configured nodes.
    pub all: BTreeSet<Node>,
    /// The name of the ring daemon's IPC service.
    pub service: String,
    /// The resource's name.
    pub rsc: String,
    /// The resource agent. Its arguments are `start`, `stop` or `monitor`, and the resource's name.
    /// As in OCF, `monitor` exits with 0 if the resource is active and with 7 if it is not.
    pub agent: String,
    /// The fence agent. It reads `action=reboot` and `port=n2` from stdin.
    pub fence_agent: String,
}

/// The keeper's core.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Keeper {
    config: Config,
    /// The current connection to the ring daemon, or the ID of the next one.
    conn: Conn,
    connected: bool,
    blocked: bool,
    unsent: VecDeque<(RingId, Vec<u8>)>,
    /// `None` while the node is in no ring.
    board: Option<Board>,
    /// The nodes that were known to be down when the last ring ended.
    carried_down: BTreeSet<Node>,
    agent: Agent,
    /// The number of child processes spawned so far.
    child_count: u64,
    planning: JobSlot,
    /// The fencing in flight: the agent's process, the target, and the ring in which it began.
    fencing: Option<(Child, Node, RingId)>,
    stopping: bool,
    timers: TimerTable<Timer>,
    last_timer: Option<Timer>,
    out: Outbox<Output<Plan>>,
}

impl Keeper {
    /// Creates a keeper, which immediately probes the resource [MIN-8].
    pub fn new(now: Now, config: Config) -> Self {
        let mut keeper = Self {
            config,
            conn: Conn(1),
            connected: false,
            blocked: false,
            unsent: VecDeque::new(),
            board: None,
            carried_down: BTreeSet::new(),
            agent: Agent::default(),
            child_count: 0,
            planning: JobSlot::default(),
            fencing: None,
            stopping: false,
            timers: TimerTable::new(),
            last_timer: None,
            out: Outbox::with_bound(MAX_OUTPUTS),
        };
        keeper.out.push(Output::Ready);
        keeper.timers.arm(Timer::Grace, now.mono + NO_QUORUM_GRACE);
        keeper.connect();
        keeper.probe();
        keeper
    }

    fn log(&mut self, level: Level, text: String) {
        self.out.push(Output::Log { part: "keeper", level, text });
    }

    fn connect(&mut self) {
        let service = self.config.service.clone();
        self.out.push(Output::Connect { conn: self.conn, service });
    }

    fn request(&mut self, id: i32, body: Vec<u8>) {
        let frame = Frame { channel: Channel::Request, id, error: 0, body };
        self.out.push(Output::Frame { conn: self.conn, frame });
    }

    fn next_child(&mut self) -> Child {
        self.child_count += 1;
        Child(self.child_count)
    }

    /// Multicasts a message in the current ring. Without a ring, it is dropped.
    fn multicast(&mut self, message: &Message) {
        let Some(board) = &self.board else { return };
        if self.unsent.len() >= MAX_UNSENT {
            self.unsent.pop_front();
        }
        self.unsent.push_back((board.ring, message.encode()));
        self.send_unsent();
    }

    fn send_unsent(&mut self) {
        while self.connected && !self.blocked {
            let Some((ring, bytes)) = self.unsent.pop_front() else { return };
            self.request(MCAST, encode_mcast(ring, &bytes));
        }
    }

    fn on_frame(&mut self, now: Mono, frame: &Frame) {
        let result = match (frame.channel, frame.id) {
            (Channel::Event, VIEW) => ViewEvent::decode(&frame.body).map(|v| self.on_view(now, v)),
            (Channel::Event, DELIVER) => {
                DeliverEvent::decode(&frame.body).map(|d| self.on_deliver(now, &d))
            }
            (Channel::Event, GATHERING) => {
                self.leave_ring(now);
                Ok(())
            }
            (Channel::Response, MCAST) if frame.error != 0 => {
                self.on_multicast_rejected(now, frame.error);
                Ok(())
            }
            _ => Ok(()),
        };
        if let Err(why) = result {
            self.log(Level::Error, format!("Invalid message from the ring daemon: {why}"));
        }
    }

    /// The ring daemon rejected a message. The retry timer sends it again if it still applies.
    fn on_multicast_rejected(&mut self, now: Mono, error: i32) {
        self.log(Level::Info, format!("The ring refused a message (error {error})"));
        self.timers.arm_if_idle(Timer::Retry, now + RETRY_DELAY);
    }

    fn leave_ring(&mut self, now: Mono) {
        if let Some(board) = self.board.take() {
            self.carried_down = &board.known_down() - &BTreeSet::from([self.config.node]);
            self.timers.arm_if_idle(Timer::Grace, now + NO_QUORUM_GRACE);
        }
        self.unsent.clear();
    }

    fn on_view(&mut self, now: Mono, view: ViewEvent) {
        self.leave_ring(now);
        let quorate = view.quorate;
        // A node that has rejoined is no longer down.
        let down = &self.carried_down - &view.members;
        self.carried_down.clone_from(&down);
        self.board = Some(Board::new(view, self.config.all.clone()));
        if quorate {
            self.timers.disarm(Timer::Grace);
        } else {
            self.timers.arm_if_idle(Timer::Grace, now + NO_QUORUM_GRACE);
        }
        self.timers.disarm(Timer::Retry);
        let status = self.agent.status();
        self.multicast(&Message::Hello { status, down });
        if self.stopping {
            self.leave_if_stopped(now);
        }
    }

    fn on_deliver(&mut self, now: Mono, event: &DeliverEvent) {
        let Some(board) = self.board.as_mut().filter(|board| board.ring == event.ring) else {
            return;
        };
        let message = match Message::decode(&event.bytes) {
            Ok(message) => message,
            Err(why) => {
                let text = format!("Invalid message from {}: {why}", event.sender);
                return self.log(Level::Error, text);
            }
        };
        let is_valid = board.apply(event.sender, &message);
        let state = Event::State {
            version: (board.ring.seq, u64::from(board.ring.rep.0), board.count),
            digest: board.digest(),
        };
        self.out.push(Output::Observe(state));
        if is_valid {
            self.execute(now, event.sender, &message);
        }
        self.plan(now);
    }

    /// Executes what a delivered message requests of this node.
    fn execute(&mut self, now: Mono, sender: Node, message: &Message) {
        let local_node = self.config.node;
        match message {
            Message::Start(node) if *node == local_node => self.start(now),
            Message::Stop(node) if *node == local_node => {
                self.stop_resource("it is active elsewhere");
            }
            Message::Leaving if sender == local_node => self.exit(),
            Message::Hello { .. }
            | Message::Start(_)
            | Message::Stop(_)
            | Message::Report(_)
            | Message::Fenced(_)
            | Message::Leaving => {}
        }
    }

    fn is_coordinator(&self) -> bool {
        self.board.as_ref().and_then(Board::coordinator) == Some(self.config.node)
    }

    /// Starts a scheduling job on the coordinator, unless a job or a fencing is in flight.
    fn plan(&mut self, now: Mono) {
        if !self.is_coordinator() || self.fencing.is_some() {
            return;
        }
        let Some(board) = self.board.clone() else { return };
        match self.planning.start(board.count) {
            Some(id) => self.out.push(Output::Job { id, job: Plan(board) }),
            None => self.timers.arm_if_idle(Timer::Retry, now + RETRY_DELAY),
        }
    }

    fn on_decision(&mut self, now: Mono, id: JobId, decision: Decision) {
        let count = self.board.as_ref().map_or(0, |board| board.count);
        if !self.planning.finish(id, count) || !self.is_coordinator() {
            return self.plan(now);
        }
        match decision {
            Decision::Wait(why) => {
                self.log(Level::Debug, format!("Nothing to do: {why}"));
            }
            Decision::Fence(nodes) => {
                if let Some(node) = nodes.first() {
                    self.fence(*node);
                }
            }
            Decision::Start(node) => {
                self.log(Level::Notice, format!("Starting {} on {node}", self.config.rsc));
                self.multicast(&Message::Start(node));
            }
            Decision::Stop(node) => self.multicast(&Message::Stop(node)),
        }
    }

    fn fence(&mut self, node: Node) {
        let Some(board) = &self.board else { return };
        let (ring, child) = (board.ring, self.next_child());
        self.log(
            Level::Warning,
            format!("Fencing {node}: it is lost, or could not stop {}", self.config.rsc),
        );
        self.fencing = Some((child, node, ring));
        self.out.push(Output::Spawn(Spawn {
            child,
            program: self.config.fence_agent.clone(),
            args: Vec::new(),
            env: Vec::new(),
            stdin: format!("action=reboot\nport={node}\n").into_bytes(),
            timeout_ms: 5000,
            stdout_max: 0,
            options: SpawnOptions::default(),
        }));
    }

    /// Handles the exit of the fence agent. A success counts only in the ring in which the fencing
    /// began, because the target may have rejoined since [MIN-5].
    fn on_fence_agent_exit(&mut self, now: Mono, event: &ChildEvent) {
        let Some((_, node, ring)) = self.fencing.take() else { return };
        let ok = matches!(event, ChildEvent::Exited { code: 0, .. })
            || sansio::mutant::active("MIN-5/weaken");
        let current = self.board.as_ref().is_some_and(|board| board.ring == ring);
        if !ok {
            let text = format!(
                "Fencing of {node} failed ({event:?}): nothing starts until it succeeds; \
                 check the power switch"
            );
            self.log(Level::Error, text);
        }
        if ok && current {
            self.multicast(&Message::Fenced(node));
        }
        self.timers.arm_if_idle(Timer::Retry, now + RETRY_DELAY);
    }

    /// [MIN-6] Stops the resource after too long without a quorate ring, because the other nodes
    /// may be about to fence this one and start the resource.
    fn on_grace_expired(&mut self, now: Mono) {
        if sansio::mutant::active("MIN-6/remove") {
            return;
        }
        if sansio::mutant::active("MIN-6/weaken") && self.board.is_some() {
            return; // The mutant stops the resource only if there is no ring at all.
        }
        self.stop_resource("there is no quorum");
        self.timers.arm(Timer::Grace, now + NO_QUORUM_GRACE);
    }

    fn retry(&mut self, now: Mono) {
        if let Some(board) = &self.board {
            let known = board.status.get(&self.config.node).copied();
            let status = self.agent.status();
            if known.is_none() {
                let down = self.carried_down.clone();
                self.multicast(&Message::Hello { status, down });
            } else if known != Some(status) && self.agent.is_idle() {
                self.multicast(&Message::Report(status));
            }
        }
        if self.stopping {
            self.leave_if_stopped(now);
        }
        self.plan(now);
    }

    fn on_disconnect(&mut self, now: Mono, why: &str) {
        self.log(Level::Warning, format!("No connection to the ring ({why}): trying again"));
        self.connected = false;
        self.blocked = false;
        self.leave_ring(now);
        // Without a connection, the keeper could miss the return of a node that was down.
        self.carried_down.clear();
        self.conn = Conn(self.conn.0 + 1);
        self.timers.arm(Timer::Reconnect, now + RECONNECT_DELAY);
    }

    fn stop(&mut self, now: Mono) {
        self.stopping = true;
        self.stop_resource("the node is leaving the cluster");
        self.leave_if_stopped(now);
    }

    fn leave_if_stopped(&mut self, now: Mono) {
        if self.agent.status() != Status::Stopped || !self.agent.is_idle() {
            return;
        }
        if self.board.is_none() {
            return self.exit();
        }
        self.multicast(&Message::Leaving);
        self.timers.arm_if_idle(Timer::LeaveTimeout, now + LEAVE_TIMEOUT);
    }

    fn exit(&mut self) {
        self.out.push(Output::Exit { code: 0 });
    }

    fn on_child_exit(&mut self, now: Mono, child: Child, event: &ChildEvent) {
        if self.fencing.as_ref().is_some_and(|(c, ..)| *c == child) {
            self.on_fence_agent_exit(now, event);
        } else {
            self.on_agent_exit(now, child, event);
        }
    }
}

impl Core for Keeper {
    type Input = Input<Decision>;
    type Output = Output<Plan>;

    fn handle(&mut self, now: Now, input: Self::Input) {
        let mono = now.mono;
        match input {
            Input::Connected { conn, .. } if conn == self.conn => {
                self.connected = true;
                self.request(TRACK, FROM_START.to_vec());
            }
            Input::Frame { conn, frame } if conn == self.conn => self.on_frame(mono, &frame),
            Input::Closed { conn, why } if conn == self.conn => self.on_disconnect(mono, &why),
            Input::Blocked(conn) if conn == self.conn => self.blocked = true,
            Input::Writable(conn) if conn == self.conn => {
                self.blocked = false;
                self.send_unsent();
            }
            Input::Child { child, event } => self.on_child_exit(mono, child, &event),
            Input::JobDone { id, outcome } => self.on_decision(mono, id, outcome),
            Input::JobFailed { id, why } => {
                self.log(Level::Warning, format!("Scheduling failed ({why}): retrying"));
                self.planning.finish(id, 0);
                self.timers.arm_if_idle(Timer::Retry, mono + RETRY_DELAY);
            }
            Input::Stop => self.stop(mono),
            Input::Connected { .. }
            | Input::Frame { .. }
            | Input::Closed { .. }
            | Input::Blocked(_)
            | Input::Writable(_)
            | Input::Datagram { .. }
            | Input::Accepted { .. }
            | Input::Persisted(_)
            | Input::PersistFailed { .. }
            | Input::FilesDone { .. }
            | Input::Paused { .. }
            | Input::Process(_)
            | Input::Unit { .. }
            | Input::Dialed { .. }
            | Input::DialFailed { .. }
            | Input::Listening(_)
            | Input::ListenFailed { .. }
            | Input::Incoming { .. }
            | Input::PortUnreachable(_)
            | Input::LinkState { .. }
            | Input::ClientName { .. }
            | Input::LoadRead(_)
            | Input::ConfigRead(_)
            | Input::Counters(_)
            | Input::Reload => {}
        }
    }

    fn handle_timeout(&mut self, now: Now) {
        let Some(timer) = self.timers.pop_due(now.mono) else { return };
        self.last_timer = Some(timer);
        match timer {
            Timer::Reconnect => self.connect(),
            Timer::Grace => self.on_grace_expired(now.mono),
            Timer::Retry => self.retry(now.mono),
            Timer::LeaveTimeout => self.exit(),
        }
    }

    fn poll_output(&mut self) -> Option<Self::Output> {
        self.out.pop()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        self.timers.next()
    }
}

impl edge::Daemon for Keeper {
    type Jobs = Plan;
}

impl Inspect for Keeper {
    fn states() -> &'static [&'static str] {
        &["probing", "stopped", "starting", "running", "stopping", "failed"]
    }

    fn timers() -> Vec<&'static str> {
        Timer::ALL.iter().map(|timer| timer.name()).collect()
    }

    fn state(&self) -> &'static str {
        match (self.agent.task(), self.agent.status()) {
            (Some(Task::Monitor), _) | (None, Status::Unknown) => "probing",
            (Some(Task::Start), _) => "starting",
            (Some(Task::Stop), _) => "stopping",
            (None, Status::Running) => "running",
            (None, Status::Failed) => "failed",
            (None, Status::Stopped | Status::Changing) => "stopped",
        }
    }

    fn last_timer(&self) -> Option<&'static str> {
        self.last_timer.map(TimerId::name)
    }
}
