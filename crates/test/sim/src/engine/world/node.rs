//! A node from the inside.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use sansio::edge::{Conn, Input};
use sansio::observe::{Observation, RingId};
use sansio::{JobId, Mono, NoJob, Rng};

use super::What;
use super::agents::Agent;
use super::impediments::Impediments;
use crate::Machine;
use crate::engine::clock::Clock;
use crate::engine::disk::Disk;
use crate::engine::ideal::RingEvent;

/// A node.
pub(super) struct NodeState {
    pub(super) power: bool,
    /// For a guest node, the resource that runs it.
    pub(super) container: Option<String>,
    /// For a guest node that has power, the node that it runs on.
    pub(super) host: Option<sansio::observe::Node>,
    /// Counts boots, so that what was meant for an earlier one is known.
    pub(super) boot: u64,
    /// Whether the cluster software is to run.
    pub(super) enabled: bool,
    /// Whether it is being stopped in good order.
    pub(super) stopping: bool,
    pub(super) frozen: bool,
    pub(super) clock: Clock,
    /// Which configuration its files hold.
    pub(super) configuration: u32,
    /// The keys of the datagram sockets, and the one in the configuration that was read last.
    pub(super) keys: knet::Keyring<u32>,
    pub(super) read_key: Option<u32>,
    /// Whether the datagram sockets report ICMP errors.
    pub(super) watches_refusals: bool,
    pub(super) disk: Disk,
    /// How much longer local messages take, at most.
    pub(super) local_slow_ns: u64,
    /// Counts lives of daemons.
    pub(super) lives: u64,
    pub(super) slots: Vec<Slot>,
    pub(super) agents: BTreeMap<u64, Agent>,
    /// Calls for each resource, in order; the first one runs. An agent locks its
    /// resource, so that a look at it waits for a start that an earlier life of
    /// the daemon left behind.
    pub(super) calls: BTreeMap<String, VecDeque<u64>>,
    /// What really runs here.
    pub(super) active: BTreeSet<String>,
    /// What was to be promoted and has not been demoted or stopped since.
    pub(super) promoting: BTreeSet<String>,
    /// Resources whose start was called, until a stop is known.
    pub(super) starting: BTreeSet<String>,
    /// Resources that run although their start said that it failed, until a look finds them.
    pub(super) running_unsaid: BTreeSet<String>,
    /// What waits for the node to be thawed.
    pub(super) stalled: Vec<What>,
    pub(super) plants: Plants,
    pub(super) last: Last,
    pub(super) impediments: Impediments,
}

/// Violations planted on a node.
#[derive(Default)]
pub(super) struct Plants {
    /// Stops are answered with success and not done.
    pub(super) deaf_to_stops: bool,
    /// The next membership without a majority is called quorate.
    pub(super) quorate: bool,
    /// The next two deliveries are reported the other way round.
    pub(super) reorder: bool,
    /// The first of them.
    pub(super) held: Option<Observation>,
}

/// What a node said last.
#[derive(Default)]
pub(super) struct Last {
    pub(super) view: Option<(RingId, BTreeSet<sansio::observe::Node>)>,
    pub(super) state: Option<((u64, u64, u64), String)>,
}

/// A place for a daemon, and the one that lives in it.
#[derive(Default)]
pub(super) struct Slot {
    /// The life of the daemon that runs here now.
    pub(super) life: Option<u64>,
    /// Out while it is being run.
    pub(super) machine: Option<Box<dyn Machine>>,
    pub(super) ready: bool,
    /// The last daemon exited without being told to stop, and its successor has not started yet.
    pub(super) awaits_respawn: bool,
    pub(super) paused_at: Option<u64>,
    /// What came while it was paused.
    pub(super) inbox: VecDeque<Item>,
    /// The deadline for which a wake-up is scheduled, and when that comes.
    pub(super) wake: Option<(Mono, u64)>,
    pub(super) accepted: u64,
    /// The connections of `corosync-cfgtool` that wait for a response.
    pub(super) cfgtools: BTreeSet<Conn>,
    pub(super) jobs: BTreeMap<&'static str, VecDeque<JobId>>,
    pub(super) cancelled: BTreeSet<JobId>,
}

/// What a daemon can be given.
#[derive(Debug)]
pub(super) enum Item {
    Input(Input<NoJob>),
    Ring(RingEvent),
    /// A job's end, lost for a reason or with its outcome.
    Job(JobId, Option<&'static str>),
}

impl NodeState {
    pub(super) fn new(rng: &mut Rng, slots: usize) -> Self {
        let drift = i32::try_from(rng.below(401)).unwrap_or(0) - 200;
        let skew = i64::try_from(rng.below(20_000_000_000)).unwrap_or(0) - 10_000_000_000;
        let zones = [0, 3600, -18_000, 20_700];
        Self {
            power: true,
            container: None,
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
            lives: 0,
            slots: std::iter::repeat_with(Slot::default).take(slots).collect(),
            agents: BTreeMap::new(),
            calls: BTreeMap::new(),
            active: BTreeSet::new(),
            promoting: BTreeSet::new(),
            starting: BTreeSet::new(),
            running_unsaid: BTreeSet::new(),
            stalled: Vec::new(),
            plants: Plants::default(),
            last: Last::default(),
            impediments: Impediments::default(),
        }
    }
}
