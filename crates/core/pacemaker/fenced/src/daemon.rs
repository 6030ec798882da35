//! The fencer behind the daemon's edge: who is connected, which peers there are, what the
//! CIB says.

mod clients;
#[cfg(test)]
mod tests;
mod watchdog_file;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use messaging::cluster::{Destination, Kind, PeerEvent, Received};
use messaging::cpg::{Cluster, Event, Routed, SendError};
use messaging::ipc::{Clients, Users};
use pcmk_proto::cib::copy::{self, CibCopy};
use pcmk_proto::fencer::{Message, SERVICE};
use sansio::edge::{Conn, Daemon, Input, Level, Output};
use sansio::{Core, JobId, JobSlot, Mono, Now, Outbox};

use crate::config::Config;
use crate::engine::{Deed, Engine, Settings};
use crate::permit::unfenced_recovery;
use crate::read_config::{Configured, Reading};
use clients::Session;

/// Of one input: everything that waits ends, and every client is told.
const OUTBOX: usize = 1 << 21;

/// The statuses with which the daemon ends.
mod exit {
    pub(super) const FATAL: u8 = 100;
    pub(super) const PANIC: u8 = 101;
}

/// The daemon. See the module's header.
pub struct Fencer {
    config: Config,
    /// There once this node's name is known.
    engine: Option<Engine>,
    cluster: Option<Cluster>,
    cib: Option<CibCopy>,
    clients: Clients,
    users: Arc<dyn Users>,
    patterns: Option<&'static dyn sched_model::Patterns>,
    sessions: BTreeMap<Conn, Session>,
    job: JobSlot,
    /// The configuration has changed since it was last read.
    changed: bool,
    /// Devices that this node must not use, as they were last told.
    refused: Vec<String>,
    /// The setting that rules out fast failover, as it was last logged.
    unfenced_recovery: Option<String>,
    watchdog_file: watchdog_file::WatchdogFile,
    leaving: bool,
    out: Outbox<Output<Reading>>,
}

impl Fencer {
    /// A daemon that has just come up.
    pub fn new(now: Now, config: Config, users: Arc<dyn Users>) -> Self {
        let first_conn = config.cluster.as_ref().map_or(1, |cluster| cluster.first_conn);
        let cib = || CibCopy::new(config.codec, "stonith-ng", first_conn + messaging::cpg::CONNS);
        let mut fencer = Self {
            engine: None,
            cluster: config.cluster.clone().map(Cluster::new),
            cib: config.with_cib.then(cib),
            clients: Clients::new(config.codec, config.cluster_uid, config.settings.seed),
            users,
            patterns: None,
            sessions: BTreeMap::new(),
            job: JobSlot::default(),
            changed: false,
            refused: Vec::new(),
            unfenced_recovery: None,
            watchdog_file: watchdog_file::WatchdogFile::default(),
            leaving: false,
            out: Outbox::with_bound(OUTBOX),
            config,
        };
        match &mut fencer.cluster {
            Some(cluster) => cluster.start(),
            None => {
                fencer.log(
                    Level::Warning,
                    "Running in stand-alone mode without a cluster connection; use it only for \
                     tests",
                );
                fencer.begin(now, "localhost");
            }
        }
        fencer.drain(now);
        fencer
    }

    fn log(&mut self, level: Level, text: impl Into<String>) {
        self.out.push(Output::Log { part: "fenced", level, text: text.into() });
    }

    /// This node's name is known: clients can be served.
    fn begin(&mut self, now: Now, own: &str) {
        let settings = Settings {
            own: own.to_owned(),
            alone: self.cluster.is_none(),
            ..self.config.settings.clone()
        };
        let engine = self.engine.insert(Engine::new(settings));
        if let Some(cib) = &mut self.cib {
            engine.begins(now);
            cib.start();
        }
        // Test suites connect as soon as they see the log message.
        self.out.push(Output::Ready);
        self.log(Level::Notice, "Pacemaker fencer successfully started and accepting connections");
    }

    /// Carries out what the parts want done, until none wants anything.
    fn drain(&mut self, now: Now) {
        loop {
            if let Some(output) = self.cluster.as_mut().and_then(Cluster::poll_output) {
                match output.route() {
                    Routed::Output(output) => self.out.push(output),
                    Routed::Event(event) => self.cluster_event(now, event),
                }
            } else if let Some(output) = self.cib.as_mut().and_then(|cib| cib.poll_output(now)) {
                match output {
                    copy::Routed::Output(output) => self.out.push(output),
                    copy::Routed::Event(event) => self.cib_event(&event),
                }
            } else if let Some(deed) = self.engine.as_mut().and_then(Engine::poll) {
                self.carry_out(now, deed);
            } else if self.changed && !self.job.is_busy() {
                self.read_configuration(now);
            } else {
                return self.sync_watchdog_file();
            }
        }
    }

    fn carry_out(&mut self, now: Now, deed: Deed) {
        match deed {
            Deed::Send { to, text } => self.send(now, to.as_deref(), &text),
            Deed::Answer { client, sync, text } => self.answer(&client, sync, &text),
            Deed::Notify { notice, text } => self.notify(notice, &text),
            Deed::Spawn(spawn) => self.out.push(Output::Spawn(spawn)),
            Deed::Log { level, text } => self.log(level, text),
            Deed::Panic => {
                if self.config.flush {
                    self.out.push(Output::Flush);
                }
                self.out.push(Output::Reset(self.config.reset));
                self.out.push(Output::Exit { code: exit::PANIC });
            }
        }
    }

    /// Sends a message to the fencers of the cluster.
    fn send(&mut self, now: Now, to: Option<&str>, text: &str) {
        let destination = match to {
            None => Some(Destination::All),
            Some(name) => self.cluster.as_ref().and_then(|cluster| destination(cluster, name)),
        };
        let Some(destination) = destination else {
            let name = to.unwrap_or_default();
            return self.log(
                Level::Warning,
                format!("Could not send message to {name}: the node has left"),
            );
        };
        let Some(cluster) = &mut self.cluster else { return };
        match cluster.send(now, destination, Kind::STONITH_NG, text.as_bytes()) {
            Ok(_) => {}
            Err(SendError::Over) if self.leaving => {}
            Err(why) => {
                self.log(Level::Error, format!("Could not send message to the cluster: {why}"));
            }
        }
    }

    fn cluster_event(&mut self, now: Now, event: Event) {
        match event {
            Event::Joined { name, .. } => {
                self.begin(now, &name);
                self.members(now);
            }
            Event::Message(message) => self.message(now, &message),
            Event::Group { .. } => self.members(now),
            Event::Peer(event) => {
                self.members(now);
                if matches!(event, PeerEvent::Named { .. } | PeerEvent::State { .. }) {
                    // Who has just come learns our name by any message.
                    let poke = format!("<stonith_command t=\"{SERVICE}\" st_op=\"poke\"/>");
                    self.send_if_in(now, &poke);
                }
            }
            Event::Quorum { quorate, members, idle, .. } => {
                if let (Some(engine), Some(cluster)) = (&mut self.engine, &self.cluster) {
                    let name = |node| cluster.peers().listed_name(node).map(str::to_owned);
                    engine.ring(now, members.iter().map(|node| (node.0, name(*node))).collect());
                    engine.quorum(now, quorate);
                    engine.idle_members(now, idle.iter().map(|node| node.0).collect());
                }
            }
            Event::Congested(_) | Event::NodeList { .. } => {}
            Event::Refused { why } => {
                self.end(
                    exit::FATAL,
                    Level::Critical,
                    format!("Cannot sign in to the cluster... terminating: {why}"),
                );
            }
            Event::Lost { .. } | Event::Left if self.leaving => {
                self.end(0, Level::Info, "Left the fencer's process group".into());
            }
            Event::Lost { why } => {
                // The reference ends with 0 here, and is started again.
                self.end(
                    0,
                    Level::Critical,
                    format!("Lost connection to cluster layer, shutting down: {why}"),
                );
            }
            Event::Left => {}
        }
    }

    fn send_if_in(&mut self, now: Now, text: &str) {
        if self.engine.is_some() && !self.leaving {
            self.send(now, None, text);
        }
    }

    fn end(&mut self, code: u8, level: Level, text: String) {
        self.log(level, text);
        self.out.push(Output::Exit { code });
    }

    /// Which fencers are there.
    fn members(&mut self, now: Now) {
        let (Some(engine), Some(cluster)) = (&mut self.engine, &self.cluster) else { return };
        let there = cluster.peers().iter().filter(|(_, peer)| peer.is_active());
        let mut names: BTreeSet<String> = there.filter_map(|(_, peer)| peer.name.clone()).collect();
        names.insert(engine.own().to_owned());
        let known = cluster.peers().iter();
        let known = known.filter_map(|(_, peer)| Some((peer.node?.0, peer.name.clone()?)));
        engine.set_peer_names(known.collect());
        engine.members(now, names);
    }

    fn message(&mut self, now: Now, received: &Received) {
        let listed =
            self.cluster.as_ref().and_then(|cluster| cluster.peers().listed_name(received.node));
        let Some(from) = received.name.clone().or_else(|| listed.map(str::to_owned)) else {
            let text =
                format!("Dropping message from node {}: its name is unknown", received.node.0);
            return self.log(Level::Warning, text);
        };
        if let Some(listed) = listed.filter(|listed| !listed.eq_ignore_ascii_case(&from)) {
            let text = format!(
                "Dropping message from node {} ({listed}): it claims to be from {from}",
                received.node.0
            );
            return self.log(Level::Warning, text);
        }
        let message = match Message::parse(&received.text) {
            Ok(message) => message,
            Err(why) => {
                return self.log(Level::Error, format!("Dropping message from {from}: {why}"));
            }
        };
        if message.attr("st_op") == Some("rm_node_cache") {
            let node = message.number("id").try_into().unwrap_or(0);
            let name = message.attr("uname").map(str::to_owned);
            if let Some(cluster) = &mut self.cluster {
                cluster.with_peers(|peers| peers.purge(node, name.as_deref()));
            }
        } else if let Some(engine) = &mut self.engine {
            engine.peer(now, &from, message);
        }
    }

    fn cib_event(&mut self, event: &copy::Event) {
        if matches!(event, copy::Event::Changed { configuration: true }) {
            self.changed = true;
        }
        if !matches!(event, copy::Event::Changed { configuration: false }) {
            self.update_permit(*event != copy::Event::Outdated);
        }
    }

    /// [FAST-4] A withdrawal must not wait for the job that reads the devices.
    fn update_permit(&mut self, is_current: bool) {
        let Some(cluster) = &mut self.cluster else { return };
        let cib = self.cib.as_ref().and_then(CibCopy::document).filter(|_| is_current);
        let setting = cib.and_then(|cib| unfenced_recovery(cib.root()));
        cluster.permit_fast_failover(cib.is_some() && setting.is_none());
        if let Some(setting) = setting.as_ref().filter(|_| setting != self.unfenced_recovery) {
            self.log(
                Level::Info,
                format!("Corosync's fast_failover cannot be used with {setting}"),
            );
        }
        self.unfenced_recovery = setting;
    }

    /// Sets the matcher for `rsc-pattern` in location constraints on fencing devices.
    #[must_use]
    pub fn with_patterns(self, patterns: &'static dyn sched_model::Patterns) -> Self {
        Self { patterns: Some(patterns), ..self }
    }

    /// Has the scheduler's rules find out what the configuration says for this node.
    fn read_configuration(&mut self, now: Now) {
        self.changed = false;
        let (Some(engine), Some(cib)) =
            (&mut self.engine, self.cib.as_ref().and_then(CibCopy::document))
        else {
            return;
        };
        let reading = Reading {
            cib: cib.snapshot(),
            patterns: self.patterns,
            own: engine.own().to_owned(),
            now: now.wall.0.div_euclid(1_000_000_000),
            utc_offset_s: now.utc_offset_s,
            sbd_timeout_ms: self.config.settings.sbd_timeout_ms,
        };
        if let Some(id) = self.job.start(0) {
            engine.begin_config_read();
            self.out.push(Output::Job { id, job: reading });
        }
    }

    fn read(&mut self, now: Now, id: JobId, outcome: Result<Configured, String>) {
        if !self.job.finish(id, 0) {
            return;
        }
        let configured = match outcome {
            Ok(configured) => {
                if configured.ignored_devices != self.refused {
                    self.refused.clone_from(&configured.ignored_devices);
                    for why in configured.ignored_devices.clone() {
                        self.log(Level::Info, why);
                    }
                }
                Some(configured)
            }
            Err(why) => {
                let text = format!(
                    "Keeping the current fence devices because the CIB could not be read: {why}"
                );
                self.log(Level::Error, text);
                None
            }
        };
        if let Some(engine) = &mut self.engine {
            engine.configured(now, configured);
        }
    }

    fn stop(&mut self, now: Now) {
        self.log(Level::Info, format!("Terminating with {} clients", self.sessions.len()));
        self.leaving = true;
        match &mut self.cluster {
            Some(cluster) => cluster.leave(now),
            None => self.out.push(Output::Exit { code: 0 }),
        }
    }
}

/// Where the messages of a node go.
fn destination(cluster: &Cluster, name: &str) -> Option<Destination> {
    let is = |own: &str| own.eq_ignore_ascii_case(name);
    let mut peers = cluster.peers().iter();
    let (_, peer) = peers.find(|(_, peer)| peer.name.as_deref().is_some_and(is))?;
    let node = peer.node.map_or(0, |node| node.0);
    Some(Destination::Node { node, name: peer.name.clone() })
}

impl Core for Fencer {
    type Input = Input<Result<Configured, String>>;
    type Output = Output<Reading>;

    fn handle(&mut self, now: Now, input: Self::Input) {
        let input = match &mut self.cluster {
            Some(cluster) => cluster.take(now, input),
            None => Some(input),
        };
        let input = match &mut self.cib {
            Some(cib) => input.and_then(|input| cib.take(now, input)),
            None => input,
        };
        match input {
            Some(Input::Accepted { conn, service, peer }) => self.accepted(conn, &service, peer),
            Some(Input::Frame { conn, frame }) => self.frame(now, conn, &frame),
            Some(Input::Closed { conn, .. }) => self.closed(conn),
            Some(Input::Blocked(conn)) => self.blocked(conn),
            Some(Input::Child { child, event }) => {
                if let Some(engine) = &mut self.engine {
                    engine.child(now, child, &event);
                }
            }
            Some(Input::JobDone { id, outcome }) => self.read(now, id, outcome),
            Some(Input::JobFailed { id, why }) => self.read(now, id, Err(why)),
            Some(Input::FilesDone { outcome, .. }) => self.on_watchdog_file(outcome),
            Some(Input::Stop) => self.stop(now),
            Some(Input::Reload) => self.out.push(Output::ReopenLogs),
            _ => {}
        }
        self.drain(now);
    }

    fn handle_timeout(&mut self, now: Now) {
        let is_due = |at: Option<Mono>| at.is_some_and(|at| at <= now.mono);
        if let Some(cluster) = &mut self.cluster
            && is_due(cluster.poll_timeout())
        {
            cluster.handle_timeout(now);
        } else if let Some(cib) = &mut self.cib
            && is_due(cib.poll_timeout())
        {
            cib.handle_timeout(now);
        } else if let Some(engine) = &mut self.engine {
            engine.handle_timeout(now);
        }
        self.drain(now);
    }

    fn poll_output(&mut self) -> Option<Self::Output> {
        self.out.pop()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        let cluster = self.cluster.as_ref().and_then(Cluster::poll_timeout);
        let cib = self.cib.as_ref().and_then(CibCopy::poll_timeout);
        let engine = self.engine.as_ref().and_then(Engine::poll_timeout);
        cluster.into_iter().chain(cib).chain(engine).min()
    }
}

impl Daemon for Fencer {
    type Jobs = Reading;
}
