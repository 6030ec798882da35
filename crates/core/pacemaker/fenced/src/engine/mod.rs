//! The fencer's protocol, without the transport of messages and the execution of processes.
//!
//! ```text
//!   originator (`operation`)                      each peer, including the originator
//!   ────────────────────────                      ───────────────────────────────────
//!   a client's request begins an operation
//!   broadcast the query ──────────────────────▶   find the capable local devices (`search`)
//!   select a delegate ◀───────────────────────    reply with them
//!   request one action from it ───────────────▶   the delegate runs the agent (`command`)
//!   next device, level or delegate ◀──────────    reply with the action's result
//!   broadcast the final result ───────────────▶   update the `history`, notify clients
//! ```
//!
//! `requests` dispatches incoming requests, and `replies` builds the replies and notifications.
//! `configuration` and `registry` maintain the devices and the topology, and `metadata` queries
//! the agents' capabilities. `watchdog` and `watchdog_evidence` hold the facts on which watchdog
//! fencing relies.

mod command;
mod configuration;
mod device;
mod fencing_config;
mod history;
mod ids;
mod inspect;
mod metadata;
mod nodes;
mod operation;
mod param_checks;
mod registry;
mod replies;
mod requester;
mod requests;
mod search;
mod spawn;
#[cfg(test)]
mod tests;
mod topology;
mod watchdog;
mod watchdog_evidence;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use pcmk_proto::fencer::Message;
use pcmk_types::FeatureSet;
use sansio::edge::{Child, Level as LogLevel, Spawn};
use sansio::{Mono, Now, Outbox, Rng};

use crate::timers::Timers;
use command::Command;
use configuration::ConfigState;
use device::Device;
use ids::{CommandId, SearchId};
use metadata::CapabilityCache;
use nodes::{NodeDirectory, PeerChange};
use operation::Operation;
use search::Search;
use spawn::Children;
use topology::Topology;
use watchdog::Watchdog;
use watchdog_evidence::WatchdogEvidence;

pub use device::WATCHDOG;
pub use fencing_config::{CandidateDevice, FencingConfig};
pub use nodes::CibNodes;
pub use replies::NotificationKind;
pub use topology::{LevelTarget, PatternMatcher, TopologyLevel};

/// The limit on the outputs of one input, which may complete every pending command and operation.
const MAX_OUTPUTS: usize = 1 << 20;

/// The settings that stay fixed for an engine's lifetime.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The local node's name.
    pub node_name: String,
    /// The fencer's process ID, which is part of the client name of relayed requests.
    pub pid: u32,
    /// Whether there is no cluster. Fencing requests then run directly on the local devices.
    pub stand_alone: bool,
    /// The environment of fence agents.
    pub environment: Vec<(String, String)>,
    /// Seeds operation IDs and random delays. It must differ between nodes and between runs.
    pub seed: u64,
    /// Evaluates the `target-pattern` of topology levels.
    pub pattern_matcher: PatternMatcher,
    /// `SBD_WATCHDOG_TIMEOUT` in milliseconds, if it is set.
    pub sbd_timeout_ms: Option<u64>,
}

/// The local IPC client that has sent a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Client {
    /// The ID of its connection, to which replies are addressed.
    pub id: String,
    /// `NAME.PID`, for logs and the history.
    pub name: String,
    /// Whether it runs as root or `hacluster`. Only such a client may change devices and levels,
    /// confirm a fencing, or report on watchdogs.
    pub privileged: bool,
}

/// An action that the engine's owner must perform.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EngineOutput {
    /// Send a message to another fencer.
    Send {
        /// The peer's name, or `None` to broadcast to all peers including this one.
        to: Option<String>,
        text: String,
    },
    /// Send a message to one local client, if it is still connected.
    Reply {
        /// The client's [`Client::id`].
        client: String,
        /// Whether it is the response to a synchronous request. If not, it is sent as an event.
        sync: bool,
        text: String,
    },
    /// Send a notification to the local clients that have subscribed to its kind.
    Notify {
        notice: NotificationKind,
        text: String,
    },
    /// Start a fence agent.
    Spawn(Spawn),
    /// Kill a fence agent.
    Kill(Child),
    /// Reset this node at once, because it is the target of watchdog fencing.
    Panic,
    Journal(Box<event_journal::Event>),
    Log {
        level: LogLevel,
        text: String,
    },
}

/// The engine's timers. `Arc<str>` is the ID of an operation. Timers with equal deadlines expire
/// in the order of these variants.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Timer {
    /// The delay before a command may start.
    Delay(CommandId),
    /// The pause before a command's failed agent is run again.
    Retry(CommandId),
    /// The pause before the named agent's failed metadata query is repeated.
    MetadataRetry(String),
    /// The time limit for replies to an operation's query.
    Query(Arc<str>),
    /// The time limit for the delegate's result.
    Delegate(Arc<str>),
    /// The wait for the target's watchdog.
    Watchdog(Arc<str>),
    /// The time limit for a whole operation, or for a merged operation's wait.
    Total(Arc<str>),
    /// How long searches wait for the first configuration.
    FirstConfig,
}

/// The state machine of one node's fencer. After each input, its owner must drain
/// [`Engine::poll_output`] and check [`Engine::poll_timeout`].
pub struct Engine {
    settings: Settings,
    nodes: NodeDirectory,
    config: ConfigState,
    feature_set: FeatureSet,
    /// The devices that are registered on this node, by ID.
    devices: BTreeMap<String, Device>,
    metadata: CapabilityCache,
    topology: Topology,
    watchdog: Watchdog,
    evidence: WatchdogEvidence,
    commands: BTreeMap<CommandId, Command>,
    searches: BTreeMap<SearchId, Search>,
    /// The pending and completed operations of all nodes, which form the history.
    operations: BTreeMap<Arc<str>, Operation>,
    children: Children,
    /// The latest ID of a command, search or child process. They share one sequence.
    last_id: u64,
    /// The `count` attribute of the latest final result that this node sent.
    broadcast_count: i32,
    rng: Rng,
    timers: Timers<Timer>,
    /// The name of the timer that expired last, for the simulator.
    last_timer: Option<&'static str>,
    out: Outbox<EngineOutput>,
}

impl Engine {
    /// Creates an engine without devices, whose only peer is the local node.
    pub fn new(settings: Settings) -> Self {
        Self {
            nodes: NodeDirectory::new(settings.node_name.clone()),
            config: ConfigState::default(),
            feature_set: FeatureSet::DEFAULT,
            devices: BTreeMap::new(),
            metadata: CapabilityCache::default(),
            topology: Topology::default(),
            watchdog: Watchdog::default(),
            evidence: WatchdogEvidence::default(),
            commands: BTreeMap::new(),
            searches: BTreeMap::new(),
            operations: BTreeMap::new(),
            children: Children::default(),
            last_id: 0,
            broadcast_count: 0,
            rng: Rng::new(settings.seed),
            timers: Timers::default(),
            last_timer: None,
            out: Outbox::with_bound(MAX_OUTPUTS),
            settings,
        }
    }

    /// The local node's name.
    pub fn node_name(&self) -> &str {
        &self.settings.node_name
    }

    pub fn handle_client_message(&mut self, now: Now, client: &Client, message: &Message) {
        self.on_request(now, Some(client), message);
    }

    /// Handles a message from the CPG group, which also delivers this node's own messages.
    pub fn handle_peer_message(&mut self, now: Now, from: &str, mut message: Message) {
        // The cluster layer identifies the sender. What the message itself states is not trusted.
        message.set("src", from);
        match message.attr("st_op") {
            Some("poke") => self.on_poke(now, from, &message),
            _ if !message.has_bounded_values() => {
                let text = format!("Dropping message from {from}: a name or ID is too long");
                self.log(LogLevel::Warning, text);
            }
            _ if message.find_element("st-reply").is_some() => {
                self.on_peer_reply(now, from, &message);
            }
            _ => self.on_request(now, None, &message),
        }
    }

    /// Sets the nodes whose fencer is in the CPG group, including this one.
    pub fn set_peers(&mut self, now: Now, peers: BTreeSet<String>) {
        let Some(PeerChange { joined, lost }) = self.nodes.set_peers(peers) else { return };
        self.presume_watchdogs();
        if !joined.is_empty() {
            self.broadcast_watchdog_report();
        }
        self.operations.values_mut().for_each(|operation| operation.note_joins(&joined));
        for name in lost {
            self.evidence.replace_report(now, &name, None, &mut self.watchdog);
            self.distrust_absent_nodes_if_disabled();
            self.watchdog.record_loss(now, &name);
            self.on_peer_lost(now, &name);
        }
        self.on_peers_changed(now);
    }

    /// Sets the node names that the cluster layer knows, by node ID.
    pub fn set_peer_names(&mut self, names: BTreeMap<u32, String>) {
        self.nodes.set_cluster_names(names);
    }

    /// Sets Corosync's members, whether or not they run a fencer: each node ID with its name in
    /// the node list, if it has one.
    pub fn set_ring_members(&mut self, now: Now, members: BTreeMap<u32, Option<String>>) {
        self.watchdog.set_ring(now, members, &self.nodes);
    }

    /// Sets the Corosync members that are idle (VQ-17). A node that was not idle when it left the
    /// membership, and is idle now, counts as rebooted.
    pub fn set_idle_members(&mut self, now: Now, idle: BTreeSet<u32>) {
        for name in self.watchdog.set_idle(idle, &self.nodes) {
            self.on_rebooted(now, &name);
        }
    }

    /// Sets the idle members after a controller has started or shut down, which is no reboot.
    pub fn update_idle_members(&mut self, idle: BTreeSet<u32>) {
        self.watchdog.set_idle(idle, &self.nodes);
    }

    pub fn set_quorum(&mut self, now: Now, quorate: bool) {
        self.watchdog.set_quorum(now, quorate);
    }

    pub fn poll_output(&mut self) -> Option<EngineOutput> {
        self.out.pop()
    }

    /// When [`Engine::handle_timeout`] must be called next.
    pub fn poll_timeout(&self) -> Option<Mono> {
        self.timers.next_deadline()
    }

    /// Handles the earliest expired timer, if there is one.
    pub fn handle_timeout(&mut self, now: Now) {
        let expired = self.timers.pop_due(now.mono);
        self.last_timer = expired.as_ref().map(Timer::name);
        match expired {
            Some(Timer::Delay(id)) => self.on_delay_expired(now, id),
            Some(Timer::Retry(id)) => self.retry_command(now, id),
            Some(Timer::MetadataRetry(agent)) => self.query_metadata(&agent),
            Some(Timer::Query(id)) => self.on_query_timeout(now, &id),
            Some(Timer::Delegate(id)) => self.on_delegate_timeout(now, &id),
            Some(Timer::Watchdog(id)) => self.on_watchdog_timeout(now, &id),
            Some(Timer::Total(id)) => self.on_total_timeout(now, &id),
            Some(Timer::FirstConfig) => self.apply_config(now, None),
            None => {}
        }
    }

    fn log(&mut self, level: LogLevel, text: impl Into<String>) {
        self.out.push(EngineOutput::Log { level, text: text.into() });
    }

    fn journal(&mut self, event: event_journal::Event) {
        self.out.push(EngineOutput::Journal(Box::new(event)));
    }

    fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    fn is_local(&self, name: &str) -> bool {
        self.settings.node_name.eq_ignore_ascii_case(name)
    }

    /// The node name for a request's target. If the request gives a node ID that is unknown, the
    /// target is taken as a name.
    fn resolve_target(&self, target: &str, is_node_id: bool) -> String {
        let id = is_node_id.then(|| target.trim().parse::<u32>().ok()).flatten();
        id.and_then(|id| self.nodes.name_of(id)).cloned().unwrap_or_else(|| target.to_owned())
    }

    /// The devices of each of a target's topology levels, or `None` if it has no topology.
    fn levels_for(&self, target: &str) -> Option<&BTreeMap<i32, Vec<String>>> {
        self.topology.levels_for(target, self.settings.pattern_matcher, self.nodes.attributes())
    }

    /// The IDs of the matching operations, so that the caller can change them one by one.
    fn operation_ids(&self, is_match: impl Fn(&Operation) -> bool) -> Vec<Arc<str>> {
        let matching = self.operations.values().filter(|operation| is_match(operation));
        matching.map(|operation| Arc::clone(&operation.id)).collect()
    }
}

/// The wall-clock time in seconds since the epoch.
fn epoch_s(now: Now) -> i64 {
    now.wall.0.div_euclid(1_000_000_000)
}

/// The wall-clock time in seconds and nanoseconds, as the history stores it.
fn timestamp(now: Now) -> (i64, i64) {
    (epoch_s(now), now.wall.0.rem_euclid(1_000_000_000))
}

/// Converts seconds to a duration. A negative number counts as zero.
fn duration_s(seconds: i64) -> std::time::Duration {
    std::time::Duration::from_secs(u64::try_from(seconds).unwrap_or(0))
}

/// Adds 20% to a timeout, to allow for the messages to and from a peer (FENCE-22).
fn with_margin(seconds: i64) -> i64 {
    seconds.saturating_mul(12) / 10
}

/// ` targeting NAME` for log messages, or nothing if there is no target.
fn targeting(target: Option<&str>) -> String {
    target.map(|target| format!(" targeting {target}")).unwrap_or_default()
}

/// Formats a count with its noun, as in `1 device` or `2 devices`.
fn pluralize(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}
