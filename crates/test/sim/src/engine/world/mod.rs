//! The simulated world: its nodes, the network between them, and the event loop.
//!
//! One event queue drives everything. Each event is handled by the driver rules of [`sansio`]:
//! expired deadlines first, then the input, with all outputs drained after each. Outputs become
//! later events. Each concern has its own random stream, forked from the seed, so that an
//! additional datagram does not change the behaviour of the disks.

mod agents;
mod cfgtool;
mod datagrams;
mod external;
mod faults;
mod guests;
mod impediments;
mod node;
mod observe;
mod output;
mod process;
mod ring;
mod streams;

use std::collections::BTreeMap;
use std::fmt::{Arguments, Display};
use std::hash::Hash;

use sansio::edge::{Conn, Input, Lane, Link};
use sansio::observe::{Node, Observation, PowerCause};
use sansio::{JobId, NoJob, Rng};

use crate::engine::archive::DatagramArchive;
use crate::engine::ideal::RingEvent;
use crate::engine::local::{LocalConnections, Pid};
use crate::engine::network::{Network, address};
use crate::engine::queue::{Queue, Scheduled};
use crate::engine::stack::{ClusterLayout, RemoteNode, Stack};
use crate::engine::stream::TcpStreams;
use crate::engine::trace::{Trace, TraceRetention};

pub use agents::AgentWeather;
pub use observe::Counters;
pub use process::ProcessWeather;

use node::NodeState;

/// The capacity in messages of each direction of a healthy local connection.
const LOCAL_BOUND: usize = 256;

/// The parameters of a [`World`].
pub struct Config {
    /// The source of all randomness.
    pub seed: u64,
    /// The number of cluster nodes, whose IDs start at 1.
    pub nodes: u32,
    /// The resource that the cluster keeps running.
    pub rsc: String,
    /// The names under which observations report the resource. See [`ClusterLayout::members`].
    pub members: Vec<String>,
    /// How much of the trace is kept as text.
    pub keep: TraceRetention,
    /// Whether each daemon has a shadow core that replays its recording.
    pub shadow: bool,
    /// The capacity in messages of each direction of a local connection.
    pub local_bound: usize,
    /// Whether sent datagrams are archived, which [`World::inject`] needs.
    pub archive_datagrams: bool,
}

impl Config {
    /// A world with `nodes` nodes and one resource, which keeps only the hash of its trace.
    pub fn new(seed: u64, nodes: u32, rsc: &str) -> Self {
        Self {
            seed,
            nodes,
            rsc: rsc.to_string(),
            members: vec![rsc.to_string()],
            keep: TraceRetention::Hash,
            shadow: false,
            local_bound: LOCAL_BOUND,
            archive_datagrams: false,
        }
    }
}

/// A simulated cluster.
pub struct World {
    pub(crate) now: u64,
    /// The ID of the event being handled, which is the cause of the events that it schedules.
    current: u64,
    /// The ID of the event that caused the current one.
    cause: u64,
    queue: Queue<WorldEvent>,
    stack: Box<dyn Stack>,
    layout: ClusterLayout,
    nodes: BTreeMap<Node, NodeState>,
    locals: LocalConnections,
    tcp: TcpStreams,
    ring: ring::IdealRing,
    shadow: bool,
    rng: RngStreams,
    trace: Trace,
    observations: Vec<Observation>,
    /// The encoded events that the daemons have recorded, each with its time and node.
    pub(crate) journal: Vec<(u64, Node, String)>,
    pub network: Network,
    pub agents: AgentWeather,
    pub processes: ProcessWeather,
    pub counters: Counters,
    /// The completed periods in which a node could not act.
    unable: Vec<scenario::checkers::Interval>,
    /// The completed periods in which a node's membership daemon was paused.
    paused: Vec<scenario::checkers::Interval>,
    archive: Option<DatagramArchive>,
}

/// One stream of randomness for each concern.
struct RngStreams {
    network: Rng,
    disk: Rng,
    local: Rng,
    agents: Rng,
    processes: Rng,
    hostile: Rng,
    tcp: Rng,
}

/// An entry in the event queue.
#[derive(Debug)]
enum WorldEvent {
    /// A daemon's deadline may have expired.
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
    /// A daemon's connection request reaches its service, or is refused.
    Connect { pid: Pid, conn: Conn, service: String },
    /// The next message from this end of a local connection arrives.
    Transfer { local: u64, end: usize },
    /// The first segment that this end of a TCP stream has sent arrives, or is lost.
    Segment { stream: u64, end: usize },
    /// The timeout for establishing a TCP stream expires.
    DialTimeout { stream: u64 },
    /// A daemon receives an input.
    Input { pid: Pid, input: Input<NoJob> },
    /// A daemon's oldest write completes.
    DiskDone { pid: Pid },
    /// The oldest `Files` request in a daemon's lane completes.
    FilesDone { pid: Pid, lane: Lane },
    /// A job completes.
    JobEnd { pid: Pid, id: JobId },
    /// An agent exits.
    AgentDone { node: Node, key: u64 },
    /// An agent's timeout expires.
    AgentTimeout { node: Node, key: u64 },
    /// The power switch gets a request.
    Switch { target: Node, reboot: bool },
    /// A node gets its power back, unless it has been powered on in the meantime.
    PowerOn { node: Node, boot: u64, cause: PowerCause },
    /// A daemon starts, if it is still meant to run on its node.
    StartDaemon { node: Node, slot: usize, boot: u64 },
    /// A daemon's stop timeout expires.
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
        for RemoteNode { node, container, published_port } in stack.remote_nodes() {
            let power = container.is_none();
            let plain = NodeState::new(&mut clocks, slots);
            nodes.insert(node, NodeState { power, container, published_port, ..plain });
        }
        let rng = RngStreams {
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
            layout: ClusterLayout { addresses, rsc: config.rsc, members: config.members },
            nodes,
            locals: LocalConnections::new(config.local_bound),
            tcp: TcpStreams::default(),
            ring: ring::IdealRing::default(),
            shadow: config.shadow,
            rng,
            trace: Trace::new(config.keep),
            observations: Vec::new(),
            journal: Vec::new(),
            network: Network::default(),
            agents: AgentWeather::default(),
            processes: ProcessWeather::default(),
            counters: Counters::default(),
            unable: Vec::new(),
            paused: Vec::new(),
            archive: config.archive_datagrams.then(DatagramArchive::default),
        };
        world.network.limits.default_mtu = world.stack.knet_mtu();
        world.nodes().into_iter().for_each(|node| world.write_initial_files(node));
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

    /// All observations so far, in chronological order.
    pub fn observations(&self) -> &[Observation] {
        &self.observations
    }

    /// The completed periods in which a node's membership daemon was paused.
    pub fn paused(&self) -> &[scenario::checkers::Interval] {
        &self.paused
    }

    pub fn trace(&self) -> &Trace {
        &self.trace
    }

    /// Handles all events up to the virtual time `at`.
    pub fn run_until(&mut self, at: u64) {
        while self.next_event_at().is_some_and(|next| next <= at) {
            self.step();
        }
        self.now = self.now.max(at);
    }

    /// Handles events until there is a new observation, but not beyond the virtual time `at`.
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
        let Some(Scheduled { at, id, cause, event }) = self.queue.pop() else { return };
        self.now = at;
        (self.current, self.cause) = (id, cause);
        self.dispatch(event);
        self.review_ring();
        (self.current, self.cause) = (0, 0);
    }

    fn dispatch(&mut self, event: WorldEvent) {
        match event {
            WorldEvent::Wake(pid) => self.wake(pid),
            WorldEvent::Datagram(datagram) => self.datagram(datagram),
            WorldEvent::RingTurn(pid) => self.ring_turn(pid),
            WorldEvent::RingDelivery { pid, event } => self.deliver_ring_event(pid, event),
            WorldEvent::ReloadCorosync(node) => self.reload_corosync(node),
            WorldEvent::RingReview => self.ring.needs_review = true,
            WorldEvent::Connect { pid, conn, service } => self.connect(pid, conn, service),
            WorldEvent::Transfer { local, end } => self.transfer(local, end),
            WorldEvent::Segment { stream, end } => self.deliver_segment(stream, end),
            WorldEvent::DialTimeout { stream } => self.dial_timeout(stream),
            WorldEvent::Input { pid, input } => self.deliver_input(pid, input),
            WorldEvent::DiskDone { pid } => self.disk_done(pid),
            WorldEvent::FilesDone { pid, lane } => self.files_done(pid, lane),
            WorldEvent::JobEnd { pid, id } => self.job_end(pid, id),
            WorldEvent::AgentDone { node, key } => self.agent_done(node, key),
            WorldEvent::AgentTimeout { node, key } => self.agent_timeout(node, key),
            WorldEvent::Switch { target, reboot } => self.switch(target, reboot),
            WorldEvent::PowerOn { node, boot, cause } => self.power_back(node, boot, cause),
            WorldEvent::StartDaemon { node, slot, boot } => self.start_daemon(node, slot, boot),
            WorldEvent::StopTimeout { pid } => self.stop_timeout(pid),
        }
    }

    /// Schedules `event` after `delay` nanoseconds.
    fn schedule(&mut self, delay: u64, event: WorldEvent) {
        self.queue.push(self.now + delay, self.current, event);
    }

    fn node(&mut self, node: Node) -> &mut NodeState {
        self.nodes.get_mut(&node).expect("it is a cluster node or a remote node of the stack")
    }

    /// Adds a line to the trace, with the time, the current event, the location and the cause.
    fn trace_line(&mut self, location: impl Display, text: Arguments<'_>) {
        self.trace.hash_text(format_args!("{location} {text}"));
        self.stamp_line(location, text);
    }

    /// A frequent line. The hash takes `key` in place of the text, which is formatted only if the
    /// trace keeps it.
    fn keyed_line(&mut self, pid: Pid, key: impl Hash, text: Arguments<'_>) {
        (pid.node.0, pid.slot, key).hash(&mut self.trace);
        self.stamp_line(self.location(pid), text);
    }

    fn stamp_line(&mut self, location: impl Display, text: Arguments<'_>) {
        let (at, id, cause) = (self.now, self.current, self.cause);
        (at, id, cause).hash(&mut self.trace);
        let (seconds, nanos) = (at / 1_000_000_000, at % 1_000_000_000);
        self.trace
            .keep_line(format_args!("{seconds:>5}.{nanos:09} #{id} {location} {text} <-#{cause}"));
    }
}

#[cfg(test)]
mod tests;
