//! The world: nodes, what is between them, and the events to come.
//!
//! One queue of events drives everything. An event is handled by the driver's
//! rules of [`sansio`]: deadlines that have passed first, then the input, all
//! outputs drained after each; outputs become later events. Randomness comes from
//! streams forked off one seed, one for each concern, so that another datagram
//! does not change the disks.

mod agents;
mod cfgtool;
mod datagrams;
mod external;
mod faults;
mod guests;
mod node;
mod observe;
mod output;
mod process;
mod ring;
mod streams;
mod impediments;

use std::collections::BTreeMap;
use std::fmt::{Arguments, Display};
use std::hash::Hash;

use sansio::edge::{Conn, Input, Lane, Link};
use sansio::observe::{Node, Observation, PowerCause};
use sansio::{JobId, NoJob, Rng};

use crate::engine::ideal::RingEvent;
use crate::engine::local::{Locals, Pid};
use crate::engine::network::{Network, address};
use crate::engine::queue::{Queue, Scheduled};
use crate::engine::stack::{Layout, RemoteNode, Stack};
use crate::engine::stream::TcpStreams;
use crate::engine::archive::Tape;
use crate::engine::trace::{Keep, Trace};

pub use agents::AgentWeather;
pub use observe::Counters;
pub use process::ProcessWeather;

use node::NodeState;

/// Messages that wait in each direction of a healthy local connection.
const LOCAL_BOUND: usize = 256;

/// What a world is made from.
pub struct Config {
    /// Where all randomness comes from.
    pub seed: u64,
    /// How many cluster nodes, numbered from 1.
    pub nodes: u32,
    /// The resource that the cluster keeps running.
    pub rsc: String,
    /// What it is made of, as observations name it.
    pub members: Vec<String>,
    /// How much of the trace is kept as text.
    pub keep: Keep,
    /// Whether every daemon's recording is replayed beside it.
    pub shadow: bool,
    /// How many messages wait in each direction of a local connection.
    pub local_bound: usize,
    /// Whether datagrams are kept, to be repeated and spoilt later.
    pub tape: bool,
}

impl Config {
    /// `nodes` nodes with one resource `rsc`, nothing kept but the hash.
    pub fn new(seed: u64, nodes: u32, rsc: &str) -> Self {
        Self {
            seed,
            nodes,
            rsc: rsc.to_string(),
            members: vec![rsc.to_string()],
            keep: Keep::Hash,
            shadow: false,
            local_bound: LOCAL_BOUND,
            tape: false,
        }
    }
}

/// A simulated cluster.
pub struct World {
    pub(crate) now: u64,
    /// The event being handled: the cause of what it schedules.
    current: u64,
    /// The event that caused it.
    cause: u64,
    queue: Queue<What>,
    stack: Box<dyn Stack>,
    layout: Layout,
    nodes: BTreeMap<Node, NodeState>,
    locals: Locals,
    tcp: TcpStreams,
    ring: ring::IdealRing,
    shadow: bool,
    rng: Streams,
    trace: Trace,
    observations: Vec<Observation>,
    /// The network.
    pub network: Network,
    /// How agents and the power switch behave.
    pub agents: AgentWeather,
    /// How processes are scheduled and jobs run.
    pub processes: ProcessWeather,
    /// What has happened how often.
    pub counters: Counters,
    /// Stretches in which a node could not act.
    unable: Vec<scenario::checkers::Interval>,
    /// Stretches in which the daemon that has the network stood still.
    paused: Vec<scenario::checkers::Interval>,
    tape: Option<Tape>,
}

/// One stream of randomness for each concern.
struct Streams {
    network: Rng,
    disk: Rng,
    local: Rng,
    agents: Rng,
    processes: Rng,
    hostile: Rng,
    tcp: Rng,
}

/// What can happen.
#[derive(Debug)]
enum What {
    /// A daemon's deadline may have come.
    Wake(Pid),
    /// A datagram arrives.
    Datagram(datagrams::InFlight),
    /// A daemon may send on the ideal ring.
    RingTurn(Pid),
    /// The ideal ring delivers messages or a configuration change.
    RingDelivery { pid: Pid, event: RingEvent },
    /// A new membership of the ideal ring may be due.
    RingReview,
    /// `corosync-cfgtool -R` retries.
    ReloadCorosync(Node),
    /// A daemon's connection reaches its service, or nothing.
    Connect { pid: Pid, conn: Conn, service: String },
    /// The next message from this end of a local connection arrives.
    Transfer { local: u64, end: usize },
    /// The first segment that this end of a TCP stream has sent arrives, or is lost.
    Segment { stream: u64, end: usize },
    /// The time for establishing a TCP stream is over.
    DialTimeout { stream: u64 },
    /// A daemon learns something.
    Tell { pid: Pid, input: Input<NoJob> },
    /// A daemon's oldest write ends.
    DiskDone { pid: Pid },
    /// A program of file steps has been carried out.
    FilesDone { pid: Pid, lane: Lane },
    /// A job ends.
    JobEnd { pid: Pid, id: JobId },
    /// An agent ends its work.
    AgentDone { node: Node, key: u64 },
    /// An agent's time is over.
    AgentTimeout { node: Node, key: u64 },
    /// The power switch gets a request.
    Switch { target: Node, reboot: bool },
    /// A node gets its power back, unless it got it in another way.
    PowerOn { node: Node, boot: u64, cause: PowerCause },
    /// A daemon starts, if its node wants that still.
    StartDaemon { node: Node, slot: usize, boot: u64 },
    /// A daemon that was told to stop has had time enough.
    StopTimeout { pid: Pid },
}

impl World {
    /// A cluster whose nodes have power and run nothing yet.
    pub fn new(config: Config, stack: Box<dyn Stack>) -> Self {
        let mut seed = Rng::new(config.seed);
        let mut clocks = seed.fork(1);
        let slots = stack.daemons().len();
        let numbers = (1..=config.nodes).map(Node);
        let addresses = numbers.clone().map(|node| (node, vec![address(node, Link(0))])).collect();
        let mut nodes: BTreeMap<Node, NodeState> =
            numbers.map(|node| (node, NodeState::new(&mut clocks, slots))).collect();
        for RemoteNode { node, container } in stack.remote_nodes() {
            let power = container.is_none();
            nodes
                .insert(node, NodeState { power, container, ..NodeState::new(&mut clocks, slots) });
        }
        let rng = Streams {
            network: seed.fork(2),
            disk: seed.fork(3),
            local: seed.fork(4),
            agents: seed.fork(5),
            processes: seed.fork(6),
            hostile: seed.fork(7),
            tcp: seed.fork(8),
        };
        let mut world = Self {
            now: 0,
            current: 0,
            cause: 0,
            queue: Queue::new(),
            stack,
            layout: Layout { addresses, rsc: config.rsc, members: config.members },
            nodes,
            locals: Locals::new(config.local_bound),
            tcp: TcpStreams::default(),
            ring: ring::IdealRing::default(),
            shadow: config.shadow,
            rng,
            trace: Trace::new(config.keep),
            observations: Vec::new(),
            network: Network::default(),
            agents: AgentWeather::default(),
            processes: ProcessWeather::default(),
            counters: Counters::default(),
            unable: Vec::new(),
            paused: Vec::new(),
            tape: config.tape.then(Tape::default),
        };
        world.network.limits.usual_mtu = world.stack.knet_mtu();
        world.nodes().into_iter().for_each(|node| world.first_files(node));
        world
    }

    /// Nanoseconds of virtual time.
    pub fn now(&self) -> u64 {
        self.now
    }

    /// The cluster nodes.
    pub fn nodes(&self) -> Vec<Node> {
        self.layout.addresses.keys().copied().collect()
    }

    /// The cluster nodes, then the remote and guest nodes.
    pub fn all_nodes(&self) -> Vec<Node> {
        self.nodes.keys().copied().collect()
    }

    fn is_remote(&self, node: Node) -> bool {
        !self.layout.addresses.contains_key(&node)
    }

    /// The stack that the nodes run.
    pub fn stack(&self) -> &dyn Stack {
        self.stack.as_ref()
    }

    /// What has been observed, in order of time.
    pub fn observations(&self) -> &[Observation] {
        &self.observations
    }

    /// Stretches in which the daemon that has the network stood still, as far as
    /// they are over.
    pub fn paused(&self) -> &[scenario::checkers::Interval] {
        &self.paused
    }

    /// The trace.
    pub fn trace(&self) -> &Trace {
        &self.trace
    }

    /// Lets time pass until `at`.
    pub fn run_until(&mut self, at: u64) {
        while self.next_event_at().is_some_and(|next| next <= at) {
            self.step();
        }
        self.now = self.now.max(at);
    }

    /// Lets time pass until something is observed, at most until `at`.
    pub fn run_until_observed(&mut self, at: u64) {
        let before = self.observations.len();
        while self.observations.len() == before {
            if self.next_event_at().is_none_or(|next| next > at) {
                self.now = self.now.max(at);
                return;
            }
            self.step();
        }
    }

    /// When the next event is due, including those that follow from a change of the network.
    fn next_event_at(&mut self) -> Option<u64> {
        self.review_ring();
        self.queue.next_at()
    }

    fn step(&mut self) {
        self.review_ring();
        let Some(Scheduled { at, id, cause, what }) = self.queue.pop() else { return };
        self.now = at;
        (self.current, self.cause) = (id, cause);
        self.dispatch(what);
        self.review_ring();
        (self.current, self.cause) = (0, 0);
    }

    fn dispatch(&mut self, what: What) {
        match what {
            What::Wake(pid) => self.wake(pid),
            What::Datagram(datagram) => self.datagram(datagram),
            What::RingTurn(pid) => self.ring_turn(pid),
            What::RingDelivery { pid, event } => self.deliver_ring_event(pid, event),
            What::ReloadCorosync(node) => self.reload_corosync(node),
            What::RingReview => self.ring.needs_review = true,
            What::Connect { pid, conn, service } => self.connect(pid, conn, service),
            What::Transfer { local, end } => self.transfer(local, end),
            What::Segment { stream, end } => self.deliver_segment(stream, end),
            What::DialTimeout { stream } => self.dial_timeout(stream),
            What::Tell { pid, input } => self.tell(pid, input),
            What::DiskDone { pid } => self.disk_done(pid),
            What::FilesDone { pid, lane } => self.files_done(pid, lane),
            What::JobEnd { pid, id } => self.job_end(pid, id),
            What::AgentDone { node, key } => self.agent_done(node, key),
            What::AgentTimeout { node, key } => self.agent_timeout(node, key),
            What::Switch { target, reboot } => self.switch(target, reboot),
            What::PowerOn { node, boot, cause } => self.power_back(node, boot, cause),
            What::StartDaemon { node, slot, boot } => self.start_daemon(node, slot, boot),
            What::StopTimeout { pid } => self.stop_timeout(pid),
        }
    }

    /// Schedules `what` after `delay` nanoseconds.
    fn after(&mut self, delay: u64, what: What) {
        self.queue.push(self.now + delay, self.current, what);
    }

    fn node(&mut self, node: Node) -> &mut NodeState {
        self.nodes.get_mut(&node).expect("it is a cluster node or a remote node of the stack")
    }

    /// A line of the trace: time, place, what happened, and its cause.
    fn line(&mut self, place: impl Display, text: Arguments<'_>) {
        self.trace.hash_text(format_args!("{place} {text}"));
        self.stamp_line(place, text);
    }

    /// A frequent line. The hash takes `key` in place of the text, which is formatted only if the
    /// trace keeps it.
    fn keyed_line(&mut self, pid: Pid, key: impl Hash, text: Arguments<'_>) {
        (pid.node.0, pid.slot, key).hash(&mut self.trace);
        self.stamp_line(self.place(pid), text);
    }

    fn stamp_line(&mut self, place: impl Display, text: Arguments<'_>) {
        let (at, id, cause) = (self.now, self.current, self.cause);
        (at, id, cause).hash(&mut self.trace);
        let (seconds, nanos) = (at / 1_000_000_000, at % 1_000_000_000);
        self.trace
            .keep_line(format_args!("{seconds:>5}.{nanos:09} #{id} {place} {text} <-#{cause}"));
    }
}

#[cfg(test)]
mod tests;
