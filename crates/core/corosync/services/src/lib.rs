//! Corosync's services, as one state machine on top of totem.
//!
//! [`Services`] owns CPG, votequorum, quorum, cfg and the synchronization barrier. It routes each
//! ring message to its service, and each request to the service that the client connected to.
//!
//! The daemon owns [`cmap`] and [`watchdog`], because it reads and writes the map itself. cmap's
//! ring messages and synchronization steps therefore leave as the outputs `Deliver` and `Step`, and
//! the daemon reports back with [`Services::cmap_sync_done`].
//!
//! ```text
//!   ring events ─▶ ┌ barrier     ┐ ─▶ ring messages
//!   requests    ─▶ │ cpg, cfg    │ ─▶ replies and events for clients
//!   timers      ─▶ │ votequorum  │ ─▶ cmap keys, files, log lines
//!                  └ └▶ quorum   ┘
//! ```
//!
//! While a new ring synchronizes, flow control holds back the clients' requests. Votequorum is
//! exempt, because the synchronization may be waiting for its quorum device. A request that arrives
//! anyway and would send to the ring gets `CS_ERR_TRY_AGAIN`, except that a multicast is deferred.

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

use std::collections::{BTreeMap, VecDeque};

use crate::cfg::Cfg;
use crate::cpg::Cpg;
use crate::quorum::Quorum;
use crate::sync::Barrier;
use crate::votequorum::{ConfigError, VoteQuorum};
use corosync_proto::{Group, MapValue, Output, Service, SyncStep};
use sansio::cluster::ring::{Configuration, ConfigurationKind};
use sansio::cluster::{Node, RingId};
use sansio::edge::{Conn, Frame};
use sansio::{Core, Mono, Now, TimerId};

pub use dispatch::Input;

/// The subsystem for log lines that belong to no single service.
const SUBSYSTEM: &str = "MAIN";
/// Pacemaker's controllers count the terminating NUL as part of their group's name.
const CONTROLLER_GROUPS: [&[u8]; 2] = [b"crmd\0", b"crmd"];

/// The startup configuration of the services.
#[derive(Clone, Debug, Default)]
pub struct Config {
    /// `None` if there is no quorum provider, in which case the node is always quorate.
    pub votequorum: Option<crate::votequorum::Config>,
    /// The content of [`votequorum::TRACKING_FILE`], if it exists.
    pub tracked_votes: Option<Vec<u8>>,
    /// Whether this node is idle at the start (VQ-17).
    pub is_idle: bool,
    /// The value of `runtime.members.N.ip` for each node.
    pub member_addresses: BTreeMap<Node, String>,
}

/// The services of one node.
#[derive(Clone, Debug)]
pub struct Services {
    me: Node,
    barrier: Barrier,
    cpg: Cpg,
    votequorum: Option<VoteQuorum>,
    quorum: Quorum,
    cfg: Cfg,
    /// The service that each local client is connected to.
    clients: BTreeMap<Conn, Service>,
    member_addresses: BTreeMap<Node, String>,
    join_counts: BTreeMap<Node, u32>,

    synchronizing: bool,
    /// Whether totem's send queue is full.
    ring_full: bool,
    /// Multicasts that arrived just after flow control began, and wait for the ring.
    deferred: VecDeque<(Conn, Frame)>,
    dropped: u64,
    out: VecDeque<Output>,
}

impl Services {
    /// Starts the services of a node that is in no ring yet.
    ///
    /// # Errors
    /// The quorum options are incomplete or contradictory.
    pub fn new(me: Node, config: Config) -> Result<Self, ConfigError> {
        let tracked = config.tracked_votes.as_deref();
        let mut votequorum =
            config.votequorum.map(|options| VoteQuorum::new(me, options, tracked)).transpose()?;
        if let Some(votequorum) = votequorum.as_mut().filter(|_| config.is_idle) {
            votequorum.mark_idle(me);
        }
        let mut local_services = vec![Service::CMAP, Service::CPG, Service::QUORUM];
        local_services.extend(votequorum.as_ref().map(|_| Service::VOTEQUORUM));
        let mut this = Self {
            me,
            barrier: Barrier::new(local_services),
            cpg: Cpg::new(me),
            quorum: Quorum::new(votequorum.is_some()),
            votequorum,
            cfg: Cfg::new(me),
            clients: BTreeMap::new(),
            member_addresses: config.member_addresses,
            join_counts: BTreeMap::new(),

            synchronizing: true,
            ring_full: false,
            deferred: VecDeque::new(),
            dropped: 0,
            out: VecDeque::new(),
        };
        this.pump(Now::default());
        Ok(this)
    }

    /// The cfg service, to which the daemon reports links and addresses.
    pub fn cfg_mut(&mut self) -> &mut Cfg {
        &mut self.cfg
    }

    /// Sets the `runtime.members.N.ip` of a node that was not configured at startup.
    pub fn set_member_address(&mut self, node: Node, address: String) {
        self.member_addresses.insert(node, address);
    }

    pub fn node(&self) -> Node {
        self.me
    }

    pub fn cpg(&self) -> &Cpg {
        &self.cpg
    }

    /// Keeps a client out of Pacemaker's process groups.
    pub fn restrict(&mut self, conn: Conn) {
        self.cpg.restrict(conn);
    }

    /// Votequorum, if it is the quorum provider.
    pub fn votequorum(&self) -> Option<&VoteQuorum> {
        self.votequorum.as_ref()
    }

    pub fn is_quorate(&self) -> bool {
        self.quorum.is_quorate()
    }

    /// [VQ-17] Whether this node has no resource manager, and runs no resources.
    pub fn is_idle(&self) -> bool {
        self.votequorum.as_ref().is_some_and(|it| it.idle_nodes().contains(&self.me))
    }

    /// Whether a synchronization is in progress, or no ring has formed yet.
    pub fn is_synchronizing(&self) -> bool {
        self.synchronizing
    }

    /// The number of ring messages that were dropped as malformed or unexpected.
    pub fn dropped(&self) -> u64 {
        let votequorum = self.votequorum.as_ref().map_or(0, VoteQuorum::dropped);
        self.dropped + self.barrier.dropped() + self.cpg.dropped() + self.cfg.dropped() + votequorum
    }

    /// Applies the quorum options of a reloaded configuration.
    pub fn reconfigure(&mut self, now: Now, config: &crate::votequorum::Config) {
        if let Some(votequorum) = &mut self.votequorum {
            votequorum.reconfigure(config);
        }
        self.pump(now);
    }

    /// Ends the wait of `wait_for_all`, in response to `quorum.cancel_wait_for_all`.
    pub fn cancel_wait_for_all(&mut self, now: Now) {
        if let Some(votequorum) = &mut self.votequorum {
            votequorum.cancel_wait_for_all();
        }
        self.pump(now);
    }

    /// Announces a clean shutdown, before the node leaves the ring.
    pub fn leave(&mut self, now: Now) {
        if let Some(votequorum) = &mut self.votequorum {
            votequorum.leave();
        }
        self.pump(now);
    }

    /// Handles one timer that is due, and returns its name.
    pub fn handle_next_timeout(&mut self, now: Now) -> Option<&'static str> {
        let timer = if self.cfg.poll_timeout().is_some_and(|at| at <= now.mono) {
            self.cfg.handle_timeout(now);
            Some(crate::cfg::Timer::Shutdown.name())
        } else {
            let votequorum = self.votequorum.as_mut();
            votequorum.and_then(|votequorum| votequorum.handle_timeout(now)).map(TimerId::name)
        };
        self.pump(now);
        timer
    }

    /// The names of all timers.
    pub fn timers() -> Vec<&'static str> {
        let votequorum = crate::votequorum::Timer::ALL.iter().map(|timer| timer.name());
        crate::cfg::Timer::ALL.iter().map(|timer| timer.name()).chain(votequorum).collect()
    }

    /// Reports that the daemon has completed cmap's `Process` step.
    pub fn cmap_sync_done(&mut self, now: Now) {
        self.barrier.processed(Service::CMAP);
        self.pump(now);
    }

    fn on_configuration(&mut self, now: Now, configuration: &Configuration) {
        self.synchronizing = true;
        self.update_flow_control();
        for node in &configuration.left {
            self.publish_member(*node, "left");
        }
        // Both the transitional and the regular configuration may list a new node. Count it once.
        let regular = configuration.kind == ConfigurationKind::Regular;
        for node in configuration.joined.iter().filter(|_| regular) {
            let count = self.join_counts.entry(*node).or_default();
            *count += 1;
            let count = *count;
            self.publish_joined(*node, count);
        }
        if regular {
            self.cfg.set_members(configuration.members.clone());
        }
        self.barrier.configuration(configuration);
        self.pump(now);
    }

    fn publish_member(&mut self, node: Node, status: &str) {
        let key = format!("runtime.members.{}.status", node.0);
        self.out.push_back(Output::MapSet { key, value: MapValue::Text(status.into()) });
    }

    fn publish_joined(&mut self, node: Node, count: u32) {
        let key = |field: &str| format!("runtime.members.{}.{field}", node.0);
        if count == 1 {
            let address = self.member_addresses.get(&node).cloned().unwrap_or_default();
            self.out.push_back(Output::MapSet { key: key("ip"), value: MapValue::Text(address) });
        }
        let value = MapValue::U32(count);
        self.out.push_back(Output::MapSet { key: key("join_count"), value });
        self.publish_member(node, "joined");
    }

    /// Collects the services' outputs in one order, and advances the synchronization as far as
    /// possible.
    fn pump(&mut self, now: Now) {
        loop {
            self.collect_outputs();
            if let Some(output) = self.barrier.poll_output() {
                self.on_barrier_output(now, output);
            } else if !self.process_votequorum() && !self.resume_deferred(now) {
                return;
            }
        }
    }

    fn collect_outputs(&mut self) {
        self.update_idle_nodes();
        while let Some(output) = self.cpg.poll_output().or_else(|| self.cfg.poll_output()) {
            self.out.push_back(output);
        }
        while let Some(output) = self.votequorum.as_mut().and_then(VoteQuorum::poll_output) {
            match output {
                Output::Quorum(view) => {
                    self.quorum.set_view(view);
                    self.collect_quorum_outputs();
                }
                other => self.out.push_back(other),
            }
        }
        self.collect_quorum_outputs();
    }

    /// [VQ-17] A process in the idle group marks its node as idle. A controller that is still in
    /// its own group overrides that.
    fn update_idle_nodes(&mut self) {
        let Some(votequorum) = &mut self.votequorum else { return };
        let marker = Some(corosync_proto::IDLE_GROUP.as_bytes());
        let is_marker = |it: &&crate::cpg::Process| it.group.bytes().strip_suffix(b"\0") == marker;
        self.cpg.processes().iter().filter(is_marker).for_each(|it| votequorum.mark_idle(it.node));
        if !votequorum.idle_nodes().is_empty() {
            let is_controller =
                |process: &&crate::cpg::Process| CONTROLLER_GROUPS.contains(&process.group.bytes());
            self.cpg
                .processes()
                .iter()
                .filter(is_controller)
                .for_each(|it| votequorum.mark_busy(it.node));
        }
        self.quorum.set_idle_nodes(votequorum.idle_nodes());
    }

    fn collect_quorum_outputs(&mut self) {
        while let Some(output) = self.quorum.poll_output() {
            self.out.push_back(output);
        }
    }

    fn on_barrier_output(&mut self, now: Now, output: crate::sync::Output) {
        match output {
            crate::sync::Output::Mcast(bytes) => {
                let guarantee = corosync_proto::Guarantee::Agreed;
                self.out.push_back(Output::Mcast { group: Group::Sync, guarantee, bytes });
            }
            crate::sync::Output::Init(start) => {
                self.step(Service::CMAP, SyncStep::Init(start.clone()));
                self.cpg.sync_init(&start);
                self.quorum.sync_init(&start);
                if let Some(votequorum) = &mut self.votequorum {
                    votequorum.sync_init(now, &start);
                }
            }
            crate::sync::Output::Process(service) => self.process(service),
            crate::sync::Output::Activate(service) => self.activate(service),
            crate::sync::Output::Abort(service) => match service {
                Service::CMAP => self.step(Service::CMAP, SyncStep::Abort),
                Service::CPG => self.cpg.sync_abort(),
                _ => {}
            },
            crate::sync::Output::Completed(ring) => self.on_sync_completed(ring),
        }
    }

    fn step(&mut self, service: Service, step: SyncStep) {
        self.out.push_back(Output::Step { service, step });
    }

    /// Runs a service's `Process` step. cmap and votequorum may complete it later.
    fn process(&mut self, service: Service) {
        match service {
            Service::CMAP => self.step(Service::CMAP, SyncStep::Process),
            Service::CPG => {
                self.cpg.sync_process();
                self.collect_outputs();
                self.barrier.processed(Service::CPG);
            }
            Service::VOTEQUORUM => {
                self.process_votequorum();
            }
            _ => self.barrier.processed(service),
        }
    }

    /// Runs votequorum's `Process` step, which repeats while it waits for the quorum device.
    /// Returns whether the step has completed in this call.
    fn process_votequorum(&mut self) -> bool {
        let is_its_turn = self.barrier.processing() == Some(Service::VOTEQUORUM);
        let Some(votequorum) = self.votequorum.as_mut().filter(|_| is_its_turn) else {
            return false;
        };
        let ready = votequorum.sync_process();
        self.collect_outputs();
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
                if let Some(votequorum) = &mut self.votequorum {
                    votequorum.sync_activate();
                }
            }
            _ => {}
        }
    }

    fn on_sync_completed(&mut self, ring: RingId) {
        self.synchronizing = false;
        let level = sansio::edge::Level::Notice;
        let text = "Completed service synchronization, ready to provide service.".into();
        self.out.push_back(Output::Log { part: SUBSYSTEM, level, text });
        self.out.push_back(Output::Synchronized(ring));
        self.update_flow_control();
    }
}

impl Core for Services {
    type Input = Input;
    type Output = Output;

    fn handle(&mut self, now: Now, input: Input) {
        self.dispatch(now, input);
        self.pump(now);
    }

    fn handle_timeout(&mut self, now: Now) {
        self.handle_next_timeout(now);
    }

    fn poll_output(&mut self) -> Option<Output> {
        self.out.pop_front()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        let votequorum = self.votequorum.as_ref().and_then(VoteQuorum::poll_timeout);
        votequorum.into_iter().chain(self.cfg.poll_timeout()).min()
    }
}
