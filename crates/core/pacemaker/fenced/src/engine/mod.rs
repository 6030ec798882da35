//! The fencer's protocol: everything but how texts and children get where they go.
//!
//! ```text
//!   request ─▶ Operation: ask all who can ─▶ answers ─▶ ask one to do it ─▶ its answer
//!                 (operation/)                              │                   │
//!              Search: which of ours can ◀── peers' queries │     next device, level, peer
//!              Command: a device's agent ◀──────────────────┘        or the end, told to all
//! ```
//!
//! Every node has a record of every operation, by what the owner tells; only the owner
//! acts on it. A result counts for clients when it comes back in the group's order.

mod command;
mod device;
mod fencing_config;
mod history;
mod inspect;
mod metadata;
mod operation;
mod param_checks;
mod registry;
mod replies;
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
use sansio::edge::{Child, ChildEvent, Level as LogLevel, Spawn};
use sansio::{Mono, Now, Outbox, Rng};

use self::replies::Requester;
use crate::timers::Timers;
use command::{Command, CommandId};
use device::Device;
use metadata::CapabilityCache;
use operation::Operation;
use search::{Search, SearchId};
use topology::Topology;
use watchdog::Watchdog;

pub use device::WATCHDOG;
pub use fencing_config::Reach;
pub use replies::Notice;
pub use topology::{Level, Matches, Whom};

/// Worst case of one input: everything that waits ends, and everybody is told.
const OUTBOX: usize = 1 << 20;

/// What an engine is told at its start.
#[derive(Clone, Debug)]
pub struct Settings {
    /// This node's name.
    #[deprecated = "later:own=node_name"]
    pub own: String,
    /// The process id, by which peers know requests that were handed on.
    pub pid: u32,
    /// There are no peers: everything is done here.
    #[deprecated = "later:alone=stand_alone"]
    pub alone: bool,
    /// What agents find in their environment.
    pub environment: Vec<(String, String)>,
    /// Makes ids and random delays; no other life of any node has the same.
    pub seed: u64,
    /// How patterns of the topology are matched.
    #[deprecated = "later:matches=pattern_matcher"]
    pub matches: Matches,
    /// `SBD_WATCHDOG_TIMEOUT` in milliseconds, if it is set.
    pub sbd_timeout_ms: Option<u64>,
}

/// A client as requests know it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Client {
    /// Its id.
    pub id: String,
    /// Its name and process id.
    pub name: String,
    /// Whether it may change devices and topology.
    pub privileged: bool,
}

/// Something that the daemon around is to do.
#[derive(Clone, Debug, PartialEq, Eq)]
#[deprecated = "later:Deed=EngineOutput"]
pub enum Deed {
    /// Send a message to a peer, or to all, this one too.
    Send {
        /// Its name.
        to: Option<String>,
        /// The message.
        text: String,
    },
    /// Answer a client: as the response that it waits for, else as an event.
    #[deprecated = "later:Answer=Reply"]
    Answer {
        /// Its id.
        client: String,
        /// Whether it waits.
        sync: bool,
        /// The answer.
        text: String,
    },
    /// Tell all clients that want to know of this.
    Notify {
        /// What it is about.
        notice: Notice,
        /// The notification.
        text: String,
    },
    /// Start an agent.
    Spawn(Spawn),
    /// End this machine at once: the cluster relies on it.
    Panic,
    /// Say something to the administrator.
    Log {
        /// How important it is.
        level: LogLevel,
        /// What.
        text: String,
    },
}

/// What a deadline is for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Timer {
    /// The delay before a command is over.
    Delay(CommandId),
    /// An agent that failed is tried again.
    Retry(CommandId),
    /// An agent is asked again what it is.
    MetadataRetry(String),
    /// Peers had time enough to say who can.
    Query(Arc<str>),
    /// A peer had time enough to do it.
    Delegate(Arc<str>),
    /// The target's watchdog had time enough.
    Watchdog(Arc<str>),
    /// All together had time enough.
    Total(Arc<str>),
    /// The first configuration had time enough to come.
    FirstConfig,
}

/// Whose child it is.
#[derive(Clone, Debug, PartialEq, Eq)]
enum ChildPurpose {
    Command(CommandId),
    Metadata(String),
}

/// What the CIB says that is asked for now and then.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[deprecated = "later:Nodes=CibNodes"]
pub struct Nodes {
    /// Names by number.
    pub names: BTreeMap<u32, String>,
    /// Permanent attributes by name of node.
    pub attributes: BTreeMap<String, Vec<(String, String)>>,
}

/// See the module's header.
pub struct Engine {
    settings: Settings,
    /// Peers whose fencers are there, this one too, by their names.
    peers: BTreeSet<String>,
    /// Node names by ID from the cluster layer, which knows them also without a CIB.
    peer_names: BTreeMap<u32, String>,
    nodes: Nodes,
    feature_set: FeatureSet,
    devices: BTreeMap<String, Device>,
    metadata: CapabilityCache,
    topology: Topology,
    /// The levels of the CIB when it was last read.
    cib_levels: Vec<Level>,
    watchdog: Watchdog,
    evidence: watchdog_evidence::Evidence,
    commands: BTreeMap<CommandId, Command>,
    searches: BTreeMap<SearchId, Search>,
    /// The configuration is being read: who asks for devices waits.
    reading: bool,
    /// The levels of the topology are known: without them one device of several would count as
    /// the whole.
    knows_levels: bool,
    /// What was to be fenced before that.
    early: Vec<(Requester, Message)>,
    operations: BTreeMap<Arc<str>, Operation>,
    children: BTreeMap<Child, ChildPurpose>,
    /// The last number that was given to a command, search or child.
    last_id: u64,
    /// Results that were told to all.
    broadcast_count: i32,
    rng: Rng,
    timers: Timers<Timer>,
    /// What the deadline was for that was handled last.
    last_timer: Option<&'static str>,
    out: Outbox<Deed>,
}

impl Engine {
    /// Nothing is known yet.
    pub fn new(settings: Settings) -> Self {
        Self {
            peers: BTreeSet::from([settings.own.clone()]),
            peer_names: BTreeMap::new(),
            nodes: Nodes::default(),
            feature_set: FeatureSet::DEFAULT,
            devices: BTreeMap::new(),
            metadata: CapabilityCache::default(),
            topology: Topology::default(),
            cib_levels: Vec::new(),
            watchdog: Watchdog::default(),
            evidence: watchdog_evidence::Evidence::default(),
            commands: BTreeMap::new(),
            searches: BTreeMap::new(),
            reading: false,
            knows_levels: true,
            early: Vec::new(),
            operations: BTreeMap::new(),
            children: BTreeMap::new(),
            last_id: 0,
            broadcast_count: 0,
            rng: Rng::new(settings.seed),
            timers: Timers::default(),
            last_timer: None,
            out: Outbox::with_bound(OUTBOX),
            settings,
        }
    }

    /// This node's name.
    #[deprecated = "later:own=node_name"]
    pub fn own(&self) -> &str {
        &self.settings.own
    }

    /// A message of a client.
    #[deprecated = "later:client=handle_client_message"]
    pub fn client(&mut self, now: Now, client: &Client, message: &Message) {
        self.on_request(now, Some(client), message);
    }

    /// A message of a peer, also of this node.
    #[deprecated = "later:peer=handle_peer_message"]
    pub fn peer(&mut self, now: Now, from: &str, mut message: Message) {
        message.set("src", from);
        match message.attr("st_op") {
            Some("poke") => self.on_poke(now, from, &message),
            _ if !message.is_sensible() => {
                let text = format!("Dropping message from {from}: a name or ID is too long");
                self.log(LogLevel::Warning, text);
            }
            _ if message.element("st-reply").is_some() => self.on_peer_reply(now, from, &message),
            _ => self.on_request(now, None, &message),
        }
    }

    /// The fencers that are there now, this one too.
    #[deprecated = "later:members=set_peers"]
    pub fn members(&mut self, now: Now, members: BTreeSet<String>) {
        let lost: Vec<String> = self.peers.difference(&members).cloned().collect();
        if lost.is_empty() && self.peers == members {
            return;
        }
        let joined: Vec<String> = members.difference(&self.peers).cloned().collect();
        self.peers = members;
        self.presume_watchdogs();
        if !joined.is_empty() {
            self.broadcast_report();
        }
        self.operations.values_mut().for_each(|operation| operation.note_joins(&joined));
        for name in lost {
            self.on_report(now, &name, None);
            self.watchdog.lost(now, &name);
            self.on_peer_lost(now, &name);
        }
        self.on_peers_changed(now);
    }

    /// Sets the node names that the cluster layer knows, by node ID.
    pub fn set_peer_names(&mut self, names: BTreeMap<u32, String>) {
        self.peer_names = names;
    }

    /// Whether this node is one of a majority.
    #[deprecated = "later:quorum=set_quorum"]
    pub fn quorum(&mut self, now: Now, quorate: bool) {
        self.watchdog.quorum(now, quorate);
    }

    /// What a child came to.
    #[deprecated = "later:child=handle_child_event"]
    pub fn child(&mut self, now: Now, child: Child, event: &ChildEvent) {
        match self.children.remove(&child) {
            Some(ChildPurpose::Command(id)) => self.on_agent_exit(now, id, event),
            Some(ChildPurpose::Metadata(agent)) => self.on_metadata_result(now, &agent, event),
            None => self.log(
                LogLevel::Error,
                format!("Ignoring result of unknown child process {}", child.0),
            ),
        }
    }

    /// The next thing to do.
    #[deprecated = "later:poll=poll_output"]
    pub fn poll(&mut self) -> Option<Deed> {
        self.out.pop()
    }

    /// When [`Engine::handle_timeout`] wants to be called.
    pub fn poll_timeout(&self) -> Option<Mono> {
        self.timers.next_deadline()
    }

    /// Handles one due deadline.
    pub fn handle_timeout(&mut self, now: Now) {
        let due = self.timers.pop_due(now.mono);
        self.last_timer = due.as_ref().map(Timer::name);
        match due {
            Some(Timer::Delay(id)) => self.on_delay_expired(now, id),
            Some(Timer::Retry(id)) => self.retry_command(now, id),
            Some(Timer::MetadataRetry(agent)) => self.query_metadata(&agent),
            Some(Timer::Query(id)) => self.on_query_timeout(now, &id),
            Some(Timer::Delegate(id)) => self.on_delegate_timeout(now, &id),
            Some(Timer::Watchdog(id)) => self.on_watchdog_timeout(now, &id),
            Some(Timer::Total(id)) => self.on_total_timeout(now, &id),
            Some(Timer::FirstConfig) => self.configured(now, None),
            None => {}
        }
    }

    fn log(&mut self, level: LogLevel, text: impl Into<String>) {
        self.out.push(Deed::Log { level, text: text.into() });
    }

    fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    fn is_local(&self, name: &str) -> bool {
        self.settings.own.eq_ignore_ascii_case(name)
    }

    /// Whether a peer's fencer is there.
    fn is_there(&self, name: &str) -> bool {
        self.peers.iter().any(|peer| peer.eq_ignore_ascii_case(name))
    }

    /// The name of a node that a request names by its number.
    fn resolve_target(&self, target: &str, by_number: bool) -> String {
        let number = by_number.then(|| target.trim().parse::<u32>().ok()).flatten();
        let name = number
            .and_then(|number| self.nodes.names.get(&number).or(self.peer_names.get(&number)));
        name.cloned().unwrap_or_else(|| target.to_owned())
    }
}

/// Seconds since 1970, for people.
fn epoch_s(now: Now) -> i64 {
    now.wall.0.div_euclid(1_000_000_000)
}

/// A span of seconds that is none below zero.
fn duration_s(seconds: i64) -> std::time::Duration {
    std::time::Duration::from_secs(u64::try_from(seconds).unwrap_or(0))
}

/// With a fifth more: for the way there and back.
fn with_margin(seconds: i64) -> i64 {
    seconds.saturating_mul(12) / 10
}

/// ` targeting NAME`, as logs have it.
fn targeting(target: Option<&str>) -> String {
    target.map(|target| format!(" targeting {target}")).unwrap_or_default()
}

/// `1 device`, `2 devices`.
fn pluralize(count: usize, what: &str) -> String {
    format!("{count} {what}{}", if count == 1 { "" } else { "s" })
}
