//! The services above the ring, as one core.
//!
//! [`Services`] owns cpg, votequorum, quorum and cfg, and the barrier between
//! them; it hands ordered messages to the service they are for, and requests of
//! local clients to the service they connected to. The configuration map is
//! the daemon's: its messages and its steps of synchronization leave as outputs
//! (`Deliver`, `Step`), and [`Services::map_synchronized`] brings it back in.
//!
//! ```text
//!   ring events ─▶ ┌ barrier ┐ ─▶ messages to the ring
//!   requests    ─▶ │ cpg     │ ─▶ answers and events to clients
//!   timers      ─▶ │ votes ──┼▶ quorum
//!                  └ cfg     ┘ ─▶ values for the map, files, log lines
//! ```
//!
//! While the services of a new ring synchronize, requests that would send are
//! held back (level 2), those of votequorum excepted, as its quorum device may
//! be what the ring waits for. What comes in nevertheless is answered with
//! `CS_ERR_TRY_AGAIN`.

pub mod cfg;
pub mod cmap;
pub mod cpg;
mod dispatch;
mod flow_control;
mod quorum;
pub mod sync;
#[cfg(test)]
mod tests;
pub mod votequorum;
pub mod watchdog;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::cfg::Cfg;
use crate::cpg::Cpg;
use crate::sync::Barrier;
use crate::quorum::Quorum;
use crate::votequorum::VoteQuorum;
use corosync_proto::{Group, MapValue, Output, Service, SyncStep};
use sansio::cluster::ring::{Configuration, ConfigurationKind};
use sansio::cluster::{Node, RingId};
use sansio::edge::{Conn, Frame};
use sansio::{Core, Mono, Now, TimerId};

pub use dispatch::Input;

/// Whose name the log shows for what is no single service's.
const PART: &str = "MAIN";
/// Pacemaker's controllers count the terminating NUL as part of their group's name.
const CONTROLLER_GROUPS: [&[u8]; 2] = [b"crmd\0", b"crmd"];

/// What the services are told at their start.
#[derive(Clone, Debug, Default)]
pub struct Config {
    /// None: no provider of quorum, everybody may act.
    pub votes: Option<crate::votequorum::Config>,
    /// Content of [`crate::votequorum::FILE`], if it exists.
    pub tracked_votes: Option<Vec<u8>>,
    /// Whether Pacemaker has not run on this node since it booted.
    pub has_run_no_resource_manager: bool,
    /// How a node's addresses are shown in `runtime.members.N.ip`.
    pub shown_addresses: BTreeMap<Node, String>,
}

/// The services of one node.
#[derive(Clone, Debug)]
pub struct Services {
    me: Node,
    barrier: Barrier,
    cpg: Cpg,
    votes: Option<VoteQuorum>,
    quorum: Quorum,
    cfg: Cfg,
    /// Each connection's service.
    clients: BTreeMap<Conn, Service>,
    shown_addresses: BTreeMap<Node, String>,
    join_counts: BTreeMap<Node, u32>,
    members: BTreeSet<Node>,
    synchronizing: bool,
    /// The ring cannot take more messages now.
    ring_full: bool,
    /// Messages of clients that wait until the ring takes some again.
    late: VecDeque<(Conn, Frame)>,
    dropped: u64,
    out: VecDeque<Output>,
}

impl Services {
    /// The services of a node that is in no ring yet.
    ///
    /// # Errors
    /// The configuration contradicts itself.
    pub fn new(me: Node, config: Config) -> Result<Self, String> {
        let tracked = config.tracked_votes.as_deref();
        let mut votes =
            config.votes.map(|votes| VoteQuorum::new(me, votes, tracked)).transpose()?;
        if let Some(votes) = votes.as_mut().filter(|_| config.has_run_no_resource_manager) {
            votes.mark_idle(me);
        }
        let mut own = vec![Service::CMAP, Service::CPG, Service::QUORUM];
        own.extend(votes.as_ref().map(|_| Service::VOTEQUORUM));
        let mut this = Self {
            me,
            barrier: Barrier::new(own),
            cpg: Cpg::new(me),
            quorum: Quorum::new(votes.is_some()),
            votes,
            cfg: Cfg::new(me),
            clients: BTreeMap::new(),
            shown_addresses: config.shown_addresses,
            join_counts: BTreeMap::new(),
            members: BTreeSet::new(),
            synchronizing: true,
            ring_full: false,
            late: VecDeque::new(),
            dropped: 0,
            out: VecDeque::new(),
        };
        this.collect(Now::default());
        Ok(this)
    }

    /// The cfg service, to be told of links and addresses.
    pub fn cfg_mut(&mut self) -> &mut Cfg {
        &mut self.cfg
    }

    /// Sets the `runtime.members.N.ip` of a node that was not configured at startup.
    pub fn show_address(&mut self, node: Node, shown: String) {
        self.shown_addresses.insert(node, shown);
    }

    /// This node.
    pub fn node(&self) -> Node {
        self.me
    }

    /// The process groups.
    pub fn cpg(&self) -> &Cpg {
        &self.cpg
    }

    /// Keeps a client out of Pacemaker's process groups.
    pub fn restrict(&mut self, conn: Conn) {
        self.cpg.restrict(conn);
    }

    /// The votes, if anybody counts them.
    pub fn votes(&self) -> Option<&VoteQuorum> {
        self.votes.as_ref()
    }

    /// Whether this node may act.
    pub fn is_quorate(&self) -> bool {
        self.quorum.is_quorate()
    }

    /// Whether a synchronization is under way, or no ring has formed yet.
    pub fn is_synchronizing(&self) -> bool {
        self.synchronizing
    }

    /// How many messages were malformed or for nobody.
    pub fn dropped(&self) -> u64 {
        let votes = self.votes.as_ref().map_or(0, VoteQuorum::dropped);
        self.dropped + self.barrier.dropped() + self.cpg.dropped() + self.cfg.dropped() + votes
    }

    /// The configuration was read again.
    pub fn reconfigure(&mut self, now: Now, config: &crate::votequorum::Config) {
        if let Some(votes) = &mut self.votes {
            votes.reconfigure(config);
        }
        self.collect(now);
    }

    /// An administrator set `quorum.cancel_wait_for_all`.
    pub fn cancel_wait_for_all(&mut self, now: Now) {
        if let Some(votes) = &mut self.votes {
            votes.cancel_wait_for_all();
        }
        self.collect(now);
    }

    /// The node is about to leave the ring in good order.
    pub fn leave(&mut self, now: Now) {
        if let Some(votes) = &mut self.votes {
            votes.leave();
        }
        self.collect(now);
    }

    /// Handles one deadline that is due, and names its timer.
    pub fn handle_due(&mut self, now: Now) -> Option<&'static str> {
        let timer = if self.cfg.poll_timeout().is_some_and(|at| at <= now.mono) {
            self.cfg.handle_timeout(now);
            Some(crate::cfg::Timer::Shutdown.name())
        } else {
            let votes = self.votes.as_mut();
            votes.and_then(|votes| votes.handle_timeout(now)).map(TimerId::name)
        };
        self.collect(now);
        timer
    }

    /// Every timer of the services by name.
    pub fn timers() -> Vec<&'static str> {
        let votes = crate::votequorum::Timer::ALL.iter().map(|timer| timer.name());
        crate::cfg::Timer::ALL.iter().map(|timer| timer.name()).chain(votes).collect()
    }

    /// The map has said what others must know.
    pub fn map_synchronized(&mut self, now: Now) {
        self.barrier.processed(Service::CMAP);
        self.collect(now);
    }

    fn configuration(&mut self, now: Now, configuration: &Configuration) {
        self.synchronizing = true;
        self.regulate();
        for node in &configuration.left {
            self.publish_member(*node, "left");
        }
        // Both configurations of a change may name who is new; it counts once.
        let regular = configuration.kind == ConfigurationKind::Regular;
        for node in configuration.joined.iter().filter(|_| regular) {
            let count = self.join_counts.entry(*node).or_default();
            *count += 1;
            let count = *count;
            self.publish_joined(*node, count);
        }
        if regular {
            self.members.clone_from(&configuration.members);
            self.cfg.set_members(configuration.members.clone());
        }
        self.barrier.configuration(configuration);
        self.collect(now);
    }

    fn publish_member(&mut self, node: Node, status: &str) {
        let key = format!("runtime.members.{}.status", node.0);
        self.out.push_back(Output::MapSet { key, value: MapValue::Text(status.into()) });
    }

    fn publish_joined(&mut self, node: Node, count: u32) {
        let key = |what: &str| format!("runtime.members.{}.{what}", node.0);
        if count == 1 {
            let shown = self.shown_addresses.get(&node).cloned().unwrap_or_default();
            self.out.push_back(Output::MapSet { key: key("ip"), value: MapValue::Text(shown) });
        }
        let value = MapValue::U32(count);
        self.out.push_back(Output::MapSet { key: key("join_count"), value });
        self.publish_member(node, "joined");
    }

    /// Brings what the services want done into one order, and moves on the
    /// barrier as far as it goes.
    fn collect(&mut self, now: Now) {
        loop {
            self.collect_services();
            if let Some(output) = self.barrier.poll_output() {
                self.barrier_wants(now, output);
            } else if !self.retry_processing() && !self.serve_late(now) {
                return;
            }
        }
    }

    fn collect_services(&mut self) {
        self.update_idle_nodes();
        while let Some(output) = self.cpg.poll_output().or_else(|| self.cfg.poll_output()) {
            self.out.push_back(output);
        }
        while let Some(output) = self.votes.as_mut().and_then(VoteQuorum::poll_output) {
            match output {
                Output::Quorum(view) => {
                    self.quorum.decided(view);
                    self.collect_quorum();
                }
                other => self.out.push_back(other),
            }
        }
        self.collect_quorum();
    }

    /// [VQ-17] A node is not idle while its controller is in its process group.
    fn update_idle_nodes(&mut self) {
        let Some(votes) = &mut self.votes else { return };
        let marker = Some(corosync_proto::IDLE_GROUP.as_bytes());
        let is_marker = |it: &&crate::cpg::Process| it.group.bytes().strip_suffix(b"\0") == marker;
        self.cpg.processes().iter().filter(is_marker).for_each(|it| votes.mark_idle(it.node));
        if !votes.idle_nodes().is_empty() {
            let is_controller =
                |process: &&crate::cpg::Process| CONTROLLER_GROUPS.contains(&process.group.bytes());
            self.cpg
                .processes()
                .iter()
                .filter(is_controller)
                .for_each(|it| votes.mark_busy(it.node));
        }
        self.quorum.set_idle_nodes(votes.idle_nodes());
    }

    fn collect_quorum(&mut self) {
        while let Some(output) = self.quorum.poll_output() {
            self.out.push_back(output);
        }
    }

    fn barrier_wants(&mut self, now: Now, output: crate::sync::Output) {
        match output {
            crate::sync::Output::Mcast(bytes) => {
                let guarantee = corosync_proto::Guarantee::Agreed;
                self.out.push_back(Output::Mcast { group: Group::Sync, guarantee, bytes });
            }
            crate::sync::Output::Init(start) => {
                self.step(Service::CMAP, SyncStep::Init(start.clone()));
                self.cpg.sync_init(&start);
                self.quorum.sync_init(&start);
                if let Some(votes) = &mut self.votes {
                    votes.sync_init(now, &start);
                }
            }
            crate::sync::Output::Process(service) => self.process(service),
            crate::sync::Output::Activate(service) => self.activate(service),
            crate::sync::Output::Abort(service) => match service {
                Service::CMAP => self.step(Service::CMAP, SyncStep::Abort),
                Service::CPG => self.cpg.sync_abort(),
                _ => {}
            },
            crate::sync::Output::Completed(ring) => self.completed(ring),
        }
    }

    fn step(&mut self, service: Service, step: SyncStep) {
        self.out.push_back(Output::Step { service, step });
    }

    fn process(&mut self, service: Service) {
        match service {
            Service::CMAP => self.step(Service::CMAP, SyncStep::Process),
            Service::CPG => {
                self.cpg.sync_process();
                self.collect_services();
                self.barrier.processed(Service::CPG);
            }
            Service::VOTEQUORUM => {
                self.retry_processing();
            }
            _ => self.barrier.processed(service),
        }
    }

    /// Votequorum may wait for its device. True: it has just become ready.
    fn retry_processing(&mut self) -> bool {
        let turn = self.barrier.processing() == Some(Service::VOTEQUORUM);
        let Some(votes) = self.votes.as_mut().filter(|_| turn) else { return false };
        let ready = votes.sync_process();
        self.collect_services();
        if ready {
            self.barrier.processed(Service::VOTEQUORUM);
        }
        ready
    }

    fn activate(&mut self, service: Service) {
        match service {
            Service::CMAP => self.step(Service::CMAP, SyncStep::Activate),
            Service::CPG => self.cpg.sync_activate(),
            Service::QUORUM => self.quorum.sync_activate(),
            Service::VOTEQUORUM => {
                if let Some(votes) = &mut self.votes {
                    votes.sync_activate();
                }
            }
            _ => {}
        }
    }

    fn completed(&mut self, ring: RingId) {
        self.synchronizing = false;
        let level = sansio::edge::Level::Notice;
        let text = "Completed service synchronization, ready to provide service.".into();
        self.out.push_back(Output::Log { part: PART, level, text });
        self.out.push_back(Output::Synchronized(ring));
        self.regulate();
    }
}

impl Core for Services {
    type Input = Input;
    type Output = Output;

    fn handle(&mut self, now: Now, input: Input) {
        self.take(now, input);
        self.collect(now);
    }

    fn handle_timeout(&mut self, now: Now) {
        self.handle_due(now);
    }

    fn poll_output(&mut self) -> Option<Output> {
        self.out.pop_front()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        let votes = self.votes.as_ref().and_then(VoteQuorum::poll_timeout);
        votes.into_iter().chain(self.cfg.poll_timeout()).min()
    }
}
