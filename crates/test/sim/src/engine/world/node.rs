//! The state of one simulated node.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use sansio::edge::{Conn, Input};
use sansio::observe::{Observation, RingId};
use sansio::{JobId, Mono, NoJob, Rng};

use super::WorldEvent;
use super::agents::Agent;
use super::impediments::Impediments;
use crate::Machine;
use crate::engine::clock::Clock;
use crate::engine::disk::Disk;
use crate::engine::ideal::RingEvent;

pub(super) struct NodeState {
    pub(super) power: bool,
    /// A second host name.
    pub(super) alias: Option<String>,
    /// For a guest node, the resource that runs it.
    pub(super) container: Option<String>,
    /// See [`crate::RemoteNode::published_port`].
    pub(super) published_port: Option<u16>,
    /// For a guest node that has power, the node that it runs on.
    pub(super) host: Option<sansio::observe::Node>,
    /// Increases at each power loss, so that events for an earlier boot can be ignored.
    pub(super) boot: u64,
    /// Whether the cluster software is meant to run.
    pub(super) enabled: bool,
    /// Whether a clean stop of the cluster software is in progress.
    pub(super) stopping: bool,
    pub(super) frozen: bool,
    pub(super) clock: Clock,
    /// The number of the configuration in the node's files.
    pub(super) configuration: u32,
    /// The keys of the datagram sockets, and the one in the configuration that was read last.
    pub(super) keys: knet::Keyring<u32>,
    pub(super) read_key: Option<u32>,
    /// Whether the datagram sockets report ICMP errors.
    pub(super) watches_refusals: bool,
    pub(super) disk: Disk,
    /// The maximum additional delay of local IPC messages.
    pub(super) local_slow_ns: u64,
    /// The last number given to a daemon incarnation or an agent process.
    pub(super) last_process_id: u64,
    /// Whether Corosync has exited on an idle node, and no daemon has started since.
    pub(super) was_left_idle: bool,
    pub(super) slots: Vec<Slot>,
    pub(super) agents: BTreeMap<u64, Agent>,
    /// The queue of agent calls for each resource, of which the first is running. An agent locks
    /// its resource, so a probe waits for a start that an earlier incarnation of the daemon left
    /// behind.
    pub(super) calls: BTreeMap<String, VecDeque<u64>>,
    /// The resources that really run here, whatever the cluster believes.
    pub(super) active: BTreeSet<String>,
    /// Resources whose promotion was called, until a demotion or a stop is known.
    pub(super) promoting: BTreeSet<String>,
    /// Resources whose start was called, until a stop is known.
    pub(super) starting: BTreeSet<String>,
    /// Resources that run although their start or promotion failed, until a monitor finds them.
    pub(super) running_unreported: BTreeSet<String>,
    /// Events that are deferred until the node is thawed.
    pub(super) stalled: Vec<WorldEvent>,
    pub(super) plants: Plants,
    pub(super) last: LastReported,
    pub(super) impediments: Impediments,
}

/// Violations planted on a node.
#[derive(Default)]
pub(super) struct Plants {
    /// Stops and demotions report success but do nothing.
    pub(super) ignores_stops: bool,
    /// The next membership without a majority is reported as quorate.
    pub(super) quorate: bool,
    /// The next two deliveries are reported in reverse order.
    pub(super) reorder: bool,
    /// The first of these two deliveries, which is held until the second.
    pub(super) held: Option<Observation>,
}

/// The membership and the replicated state that a node last reported.
#[derive(Default)]
pub(super) struct LastReported {
    pub(super) view: Option<(RingId, BTreeSet<sansio::observe::Node>)>,
    pub(super) state: Option<((u64, u64, u64), String)>,
}

/// The process state of one of the stack's daemons on a node.
#[derive(Default)]
pub(super) struct Slot {
    /// The incarnation number of the running daemon.
    pub(super) life: Option<u64>,
    /// `None` while the world is calling the daemon, or if none runs.
    pub(super) machine: Option<Box<dyn Machine>>,
    pub(super) ready: bool,
    /// The last daemon exited without a stop request, and its successor has not started yet.
    pub(super) awaits_respawn: bool,
    pub(super) paused_at: Option<u64>,
    /// The items that arrived while the daemon was paused.
    pub(super) inbox: VecDeque<InboxItem>,
    /// The deadline for which a wake-up is scheduled, and the virtual time of that wake-up.
    pub(super) wake: Option<(Mono, u64)>,
    pub(super) accepted: u64,
    /// The connections of `corosync-cfgtool` that wait for a response.
    pub(super) cfgtools: BTreeSet<Conn>,
    pub(super) jobs: BTreeMap<&'static str, VecDeque<JobId>>,
    pub(super) cancelled: BTreeSet<JobId>,
}

/// Something to deliver to a daemon.
#[derive(Debug)]
pub(super) enum InboxItem {
    Input(Input<NoJob>),
    Ring(RingEvent),
    /// The completion of a job, with a reason if the job was lost.
    Job(JobId, Option<&'static str>),
}

impl NodeState {
    pub(super) fn new(rng: &mut Rng, slots: usize) -> Self {
        let drift = i32::try_from(rng.below(401)).unwrap_or(0) - 200;
        let skew = i64::try_from(rng.below(20_000_000_000)).unwrap_or(0) - 10_000_000_000;
        let zones = [0, 3600, -18_000, 20_700];
        Self {
            power: true,
            alias: None,
            container: None,
            published_port: None,
            host: None,
            boot: 0,
            enabled: false,
            stopping: false,
            frozen: false,
            clock: Clock {
                booted_at: 0,
                uptime_ns: rng.below(1_000_000_000_000),
                drift_ppm: drift,
                wall_offset_ns: skew,
                utc_offset_s: rng.pick(&zones).copied().unwrap_or(0),
            },
            configuration: 0,
            keys: knet::Keyring::new(None),
            read_key: None,
            watches_refusals: false,
            disk: Disk::default(),
            local_slow_ns: 0,
            last_process_id: 0,
            was_left_idle: false,
            slots: std::iter::repeat_with(Slot::default).take(slots).collect(),
            agents: BTreeMap::new(),
            calls: BTreeMap::new(),
            active: BTreeSet::new(),
            promoting: BTreeSet::new(),
            starting: BTreeSet::new(),
            running_unreported: BTreeSet::new(),
            stalled: Vec::new(),
            plants: Plants::default(),
            last: LastReported::default(),
            impediments: Impediments::default(),
        }
    }
}
