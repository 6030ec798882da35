//! The votequorum service, which calculates whether this node's partition is quorate.
//!
//! Every node has a number of votes, and a partition is quorate if its votes reach the quorum. The
//! options of `votequorum(5)` modify that rule. Each node calculates the result for itself from the
//! node information that the members send, and passes it to the quorum service.
//!
//! | Module | Rules |
//! |---|---|
//! | `decision` | The quorum (VQ-1), `wait_for_all` (VQ-2) and `two_node` (VQ-3) |
//! | `tie_breaker` | `auto_tie_breaker` (VQ-4) |
//! | `last_man_standing` | `last_man_standing` (VQ-5) |
//! | `succession` | Which part of a quorate partition may continue (VQ-15) |
//! | `tracking` | Expected votes on disk (VQ-6, VQ-12 to VQ-14) |
//! | `sync` | Membership changes and pauses (VQ-7) |
//! | `peers` | Messages from the members (VQ-8, VQ-16) |
//! | `config`, `device`, `requests`, `idle` | VQ-9, VQ-10, VQ-11 and VQ-17, respectively |
//!
//! `docs/spec/quorum.md` has the requirements, and lists the options that allow two partitions to
//! be quorate at once. The behaviour follows `votequorum(5)`, and Corosync 3.1.7 where that page is
//! silent.

mod config;
mod decision;
mod device;
mod idle;
mod last_man_standing;
mod message;
mod notify;
mod peers;
mod requests;
mod succession;
mod sync;
#[cfg(test)]
mod tests;
mod tie_breaker;
mod tracking;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use corosync_proto::{MapValue, Output};
use sansio::cluster::{Node, RingId};
use sansio::edge::{Conn, Level};
use sansio::{Mono, Now, TimerTable};

pub use config::{Config, ConfigError, Device, NodeList, TieBreaker};
use config::{Phase, Resolved};
use decision::Recalculation;
use device::DeviceState;
pub use message::{Message, NodeFlags, Param};
use notify::Tracker;
use succession::QuorumEvidence;

const SUBSYSTEM: &str = "VOTEQ";

/// The file in the state directory that stores the tracked expected votes, as a `u32`.
pub const TRACKING_FILE: &str = "ev_tracking";

/// The node ID that means the quorum device in ring messages and notifications.
const DEVICE_NODE: Node = Node(0);

/// The mutants of `docs/spec/quorum.md`.
pub const MUTANTS: &[&str] = &[
    "VQ-1/remove",
    "VQ-1/weaken",
    "VQ-2/remove",
    "VQ-2/weaken",
    "VQ-3/remove",
    "VQ-3/weaken",
    "VQ-4/remove",
    "VQ-4/weaken",
    "VQ-5/remove",
    "VQ-5/weaken",
    "VQ-6/remove",
    "VQ-6/weaken",
    "VQ-7/remove",
    "VQ-7/weaken",
    "VQ-12/remove",
    "VQ-12/weaken",
    "VQ-13/remove",
    "VQ-13/weaken",
    "VQ-15/remove",
    "VQ-15/weaken",
    "VQ-18/remove",
    "VQ-18/weaken",
];

sansio::timers! {
    pub enum Timer {
        /// `last_man_standing_window` has passed.
        LastManStanding => "last-man-standing",
        /// The quorum device has not polled in time.
        Device => "quorum-device",
        /// Retry a failed write of the tracking file.
        RetryWrite => "rewrite",
    }
}

/// A node's state, numbered as `VOTEQUORUM_NODESTATE_*`. Only members' votes count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeState {
    Member = 1,
    /// The node has left the ring, and has sent no node information since.
    Dead = 2,
    /// The node has announced a clean shutdown under `allow_downscale`.
    Leaving = 3,
}

/// The last known votes and state of a node. The daemon's state dump logs the `Debug` form.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeVotes {
    pub state: NodeState,
    pub votes: u32,
    /// The total votes that the node expects the cluster to have.
    pub expected_votes: u32,
    pub flags: NodeFlags,
}

/// The votequorum service of one node.
#[derive(Clone, Debug)]
pub struct VoteQuorum {
    me: Node,
    config: Config,

    // The options in effect. They differ from `config` if one option implies or disables another.
    two_node: bool,
    wait_for_all: bool,
    last_man_standing: bool,
    tie_breaker: TieBreaker,

    /// Every node that has sent node information, and always this node.
    nodes: BTreeMap<Node, NodeVotes>,
    device: DeviceState,
    /// The votes that a partition needs.
    quorum: u32,
    quorate: bool,
    /// Whether `wait_for_all` currently keeps this node from becoming quorate.
    is_waiting_for_all: bool,
    /// The expected votes that the configuration or an administrator last set. `allow_downscale`
    /// does not calculate the quorum from fewer.
    ev_barrier: u32,

    /// The number in the tracking file, once the pending writes have completed.
    tracked_votes: u32,
    pending_writes: u32,
    /// [VQ-13] A write of the tracking file has failed, and no later one has replaced it.
    write_failed: bool,

    ring: RingId,
    members: BTreeSet<Node>,
    /// The members of the ring before `ring`, even if its synchronization was aborted.
    previous_members: BTreeSet<Node>,
    /// The members of the last synchronized ring in which this node was quorate.
    last_quorate_members: BTreeSet<Node>,
    /// The lowest and highest node IDs of the last quorate partition, compared as signed numbers.
    lowest_node: Option<Node>,
    highest_node: Option<Node>,
    evidence: QuorumEvidence,
    /// [VQ-7] The ring in which this process was paused, until a later ring is synchronized.
    paused_in: Option<RingId>,
    /// [VQ-17] The members that run no resource manager and no resources.
    idle: BTreeSet<Node>,

    synchronizing: bool,
    /// Whether this node has sent its node information in the current synchronization.
    has_sent_sync_info: bool,
    /// Whether the node information of all members of `ring` has been delivered.
    all_reported: bool,

    /// The local clients, with a tracker for each that has subscribed to changes.
    clients: BTreeMap<Conn, Option<Tracker>>,
    timers: TimerTable<Timer>,
    dropped: u64,
    out: VecDeque<Output>,
}

impl VoteQuorum {
    /// Starts the service. `stored` is the content of the tracking file, if that exists.
    ///
    /// # Errors
    /// The quorum options are incomplete or contradictory [VQ-9].
    pub fn new(me: Node, config: Config, stored: Option<&[u8]>) -> Result<Self, ConfigError> {
        let resolved = config::resolve(&config, Phase::Startup)?;
        let own = NodeVotes {
            state: NodeState::Member,
            votes: 1,
            expected_votes: 0,
            flags: NodeFlags::FIRST,
        };
        let stored = stored.and_then(|bytes| bytes.try_into().ok());
        let mut this = Self {
            me,
            two_node: false,
            wait_for_all: false,
            last_man_standing: config.last_man_standing,
            tie_breaker: TieBreaker::None,
            nodes: BTreeMap::from([(me, own)]),
            device: DeviceState::default(),
            quorum: 0,
            quorate: false,
            is_waiting_for_all: false,
            ev_barrier: 0,
            tracked_votes: stored.map_or(0, u32::from_le_bytes),
            pending_writes: 0,
            write_failed: false,
            ring: RingId { rep: Node(0), seq: 0 },
            members: BTreeSet::new(),
            previous_members: BTreeSet::new(),
            last_quorate_members: BTreeSet::new(),
            lowest_node: None,
            highest_node: None,
            evidence: QuorumEvidence::default(),
            paused_in: None,
            idle: BTreeSet::new(),
            synchronizing: false,
            has_sent_sync_info: false,
            all_reported: false,
            clients: BTreeMap::new(),
            timers: TimerTable::new(),
            dropped: 0,
            out: VecDeque::new(),
            config,
        };
        this.publish("this_node_id", MapValue::U32(me.0));
        if this.tracks_expected_votes() {
            this.publish("ev_tracking_barrier", MapValue::U32(this.tracked_votes));
        }
        this.apply_config(resolved);
        if this.config.highest_seen {
            this.warn_of_implicit_quorum();
        }
        // [VQ-2] The end of the wait is not stored, so it begins at every start.
        if this.wait_for_all {
            this.set_waiting_for_all(true);
        }
        this.recalculate(Recalculation::NoDecrease);
        this.send_node_info(me);
        Ok(this)
    }

    /// [VQ-9] Applies a reloaded configuration. Options that are read only at startup keep their
    /// values. If the result is invalid, the error is logged and all previous settings stay.
    pub fn reconfigure(&mut self, config: &Config) {
        let running = self.config.clone();
        self.config = Config {
            wait_for_all: running.wait_for_all,
            last_man_standing: running.last_man_standing,
            last_man_standing_window_ms: running.last_man_standing_window_ms,
            auto_tie_breaker: running.auto_tie_breaker,
            auto_tie_breaker_node: running.auto_tie_breaker_node.clone(),
            allow_downscale: running.allow_downscale,
            expected_votes_tracking: running.expected_votes_tracking,
            ..config.clone()
        };
        for name in config::changed_startup_options(&running, config) {
            let text = format!("quorum.{name} has changed, but takes effect only after a restart");
            self.log(Level::Warning, text);
        }
        let device_registered = self.has_device();
        let (old, old_barrier) = (*self.own(), self.ev_barrier);
        let votes_of =
            |it: &Config| (it.nodes, it.expected_votes, it.votes, it.device, it.highest_seen);
        // A cluster that has shrunk could lose quorum if it expected the configured votes again.
        let stays_shrunk = (self.last_man_standing || running.allow_downscale)
            && votes_of(&running) == votes_of(config);
        match config::resolve(&self.config, Phase::Running { device_registered }) {
            Ok(resolved) => {
                self.apply_config(resolved);
                if stays_shrunk {
                    (self.own_mut().expected_votes, self.ev_barrier) =
                        (old.expected_votes, old_barrier);
                    self.publish("ev_barrier", MapValue::U32(old_barrier));
                }
            }
            Err(error) => {
                self.config = running;
                self.log(Level::Critical, format!("{error}; keeping the previous quorum settings"));
            }
        }
        // Quorum is recalculated when these messages are delivered, in the same order on all nodes.
        let own = *self.own();
        self.send_node_info(self.me);
        self.send_node_info(DEVICE_NODE);
        if own.votes != old.votes {
            self.send_reconfigure(Param::NodeVotes, self.me, own.votes);
        }
        if own.expected_votes != old.expected_votes {
            self.send_reconfigure(Param::ExpectedVotes, self.me, own.expected_votes);
        }
    }

    /// [VQ-2] Ends the wait of `wait_for_all` on all members, at an administrator's request.
    pub fn cancel_wait_for_all(&mut self) {
        self.send_reconfigure(Param::CancelWaitForAll, self.me, 0);
    }

    /// [VQ-11] With `allow_downscale`, announces a clean shutdown, so that the other members stop
    /// expecting this node's votes.
    pub fn leave(&mut self) {
        if self.config.allow_downscale {
            self.own_mut().flags.insert(NodeFlags::LEAVING);
            self.send_node_info(self.me);
        }
    }

    pub fn is_quorate(&self) -> bool {
        self.quorate
    }

    /// The votes that a partition needs.
    pub fn quorum(&self) -> u32 {
        self.quorum
    }

    /// All known nodes, including those that have left.
    pub fn nodes(&self) -> &BTreeMap<Node, NodeVotes> {
        &self.nodes
    }

    /// The number of ring messages that were dropped as invalid.
    pub fn dropped(&self) -> u64 {
        self.dropped
    }

    pub fn poll_output(&mut self) -> Option<Output> {
        self.out.pop_front()
    }

    pub fn poll_timeout(&self) -> Option<Mono> {
        self.timers.next()
    }

    /// Handles one timer that is due, and returns it.
    pub fn handle_timeout(&mut self, now: Now) -> Option<Timer> {
        let timer = self.timers.pop_due(now.mono);
        match timer {
            Some(Timer::LastManStanding) => self.on_last_man_standing_timeout(now),
            Some(Timer::Device) => self.on_device_timeout(),
            Some(Timer::RetryWrite) => self.retry_write(),
            None => {}
        }
        timer
    }

    /// Sets the effective options, and this node's votes and expected votes.
    fn apply_config(&mut self, resolved: Resolved) {
        for (level, text) in resolved.warnings {
            self.log(level, text);
        }
        self.two_node = resolved.two_node;
        self.tie_breaker = resolved.tie_breaker;
        self.wait_for_all = resolved.wait_for_all || self.config.highest_seen;
        self.device.can_operate = resolved.device_can_operate;
        if self.config.device.is_none() {
            self.device.votes = 0;
        }
        self.device.votes = resolved.device_votes.unwrap_or(self.device.votes);

        let expected = self.explicit_expected_votes(resolved.nodelist_votes);
        let nodelist = self.config.nodes.map(|nodes| (nodes.own_votes, resolved.nodelist_votes));
        let votes = nodelist.map_or(self.config.votes.unwrap_or(1), |(own, _)| own);
        let own = self.own_mut();
        own.votes = votes;
        own.expected_votes = nodelist.map_or(own.expected_votes, |(_, total)| total);
        if expected > 0 {
            own.expected_votes = expected;
        }
        self.ev_barrier = self.own().expected_votes;
        self.publish_config();
        if !self.wait_for_all && self.is_waiting_for_all {
            self.set_waiting_for_all(false);
        }
    }

    /// The expected votes that override the nodelist's sum, or 0 if that sum applies.
    fn explicit_expected_votes(&self, nodelist_votes: u32) -> u32 {
        let configured = self.config.expected_votes.unwrap_or(0);
        if self.config.highest_seen {
            return self.highest_seen_votes();
        }
        if !self.tracks_expected_votes() || self.tracked_votes == 0 {
            return configured;
        }
        // [VQ-6] A number that was stored before nodes were added must not lower the quorum.
        self.tracked_votes.max(if configured == 0 { nodelist_votes } else { configured })
    }

    fn publish_config(&mut self) {
        self.publish("two_node", MapValue::U8(self.two_node.into()));
        if self.config.auto_tie_breaker {
            self.publish("atb_type", MapValue::U32(self.tie_breaker.atb_type()));
        }
        self.publish("ev_barrier", MapValue::U32(self.ev_barrier));
        if self.config.device.is_some() {
            let can_operate = MapValue::U8(self.device.can_operate.into());
            self.publish("qdevice_can_operate", can_operate);
        }
    }

    fn own(&self) -> &NodeVotes {
        &self.nodes[&self.me]
    }

    fn own_mut(&mut self) -> &mut NodeVotes {
        self.nodes.get_mut(&self.me).expect("this node is always known")
    }

    /// The nodes whose votes count. During a synchronization, this lacks the newcomers that have
    /// not sent their node information yet.
    fn voters(&self) -> impl Iterator<Item = (Node, &NodeVotes)> {
        let nodes = self.nodes.iter().map(|(node, info)| (*node, info));
        nodes.filter(|(_, info)| info.state == NodeState::Member)
    }

    fn log(&mut self, level: Level, text: String) {
        self.out.push_back(Output::Log { part: SUBSYSTEM, level, text });
    }

    /// Sets the cmap key `runtime.votequorum.KEY`.
    fn publish(&mut self, key: &str, value: MapValue) {
        let key = format!("runtime.votequorum.{key}");
        self.out.push_back(Output::MapSet { key, value });
    }
}
