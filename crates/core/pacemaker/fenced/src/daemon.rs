//! The daemon, which connects the [`Engine`] to IPC clients, to the CPG group and to the CIB.

mod clients;
mod config_loader;
#[cfg(test)]
mod tests;
mod watchdog_file;

use std::collections::BTreeSet;
use std::sync::Arc;

use messaging::cluster::{DaemonType, Destination, PeerEvent, ReceivedMessage};
use messaging::cpg::{Cluster, Event, Routed, SendError};
use messaging::ipc::{Clients, Users};
use pcmk_proto::cib::copy::{self, CibCopy};
use pcmk_proto::fencer::{Message, SERVICE};
use sansio::edge::{Conn, Daemon, Frame, Input, Level, Output};
use sansio::{Core, Mono, Now, Outbox};

use crate::config::Config;
use crate::engine::{Engine, EngineOutput, FencingConfig, Settings};
use crate::permit::unfenced_recovery;
use crate::read_config::{ReadConfigError, ReadConfigJob};
use clients::{ClientRequest, Sessions};
use config_loader::ConfigLoader;
use watchdog_file::{WatchdogFile, may_leave_services};

/// The limit on the outputs of one input, which may complete all pending work and notify every
/// client.
const MAX_OUTPUTS: usize = 1 << 21;

/// Exit statuses, which are Pacemaker's `CRM_EX_FATAL` and `CRM_EX_PANIC`.
mod exit {
    pub(super) const FATAL: u8 = 100;
    pub(super) const PANIC: u8 = 101;
}

type Outputs = Outbox<Output<ReadConfigJob>>;

/// The core of `pacemaker-fenced`.
pub struct Fencer {
    config: Config,
    /// `None` until the cluster layer has reported this node's name.
    engine: Option<Engine>,
    /// `None` in stand-alone mode.
    cluster: Option<Cluster>,
    cib: Option<CibCopy>,
    sessions: Sessions,
    config_loader: ConfigLoader,
    /// The setting that rules out fast failover, as it was last logged.
    unfenced_recovery: Option<String>,
    watchdog_file: WatchdogFile,
    is_shutting_down: bool,
    out: Outputs,
}

impl Fencer {
    /// Creates the fencer and begins to join the cluster. In stand-alone mode it is ready at once.
    pub fn new(now: Now, config: Config, users: Arc<dyn Users>) -> Self {
        let first_conn = config.cluster.as_ref().map_or(1, |cluster| cluster.first_conn);
        let cib =
            || CibCopy::new(config.codec, "stonith-ng", first_conn + messaging::cpg::CONN_RANGE);
        let clients = Clients::new(config.codec, config.cluster_uid, config.settings.seed);
        let mut fencer = Self {
            engine: None,
            cluster: config.cluster.clone().map(Cluster::new),
            cib: config.with_cib.then(cib),
            sessions: Sessions::new(clients, users),
            config_loader: ConfigLoader::default(),
            unfenced_recovery: None,
            watchdog_file: WatchdogFile::default(),
            is_shutting_down: false,
            out: Outbox::with_bound(MAX_OUTPUTS),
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
                fencer.start_engine(now, "localhost");
            }
        }
        fencer.drain(now);
        fencer
    }

    /// Sets the matcher for `rsc-pattern` in location constraints on fence devices.
    #[must_use]
    pub fn with_patterns(mut self, patterns: &'static dyn sched_model::RegexMatcher) -> Self {
        self.config_loader.set_patterns(patterns);
        self
    }

    fn log(&mut self, level: Level, text: impl Into<String>) {
        log(&mut self.out, level, text);
    }

    /// Creates the engine once this node's name is known, and starts to accept clients.
    fn start_engine(&mut self, now: Now, node_name: &str) {
        let settings = Settings {
            node_name: node_name.to_owned(),
            stand_alone: self.cluster.is_none(),
            ..self.config.settings.clone()
        };
        let engine = self.engine.insert(Engine::new(settings));
        if let Some(cib) = &mut self.cib {
            engine.await_first_config(now);
            cib.start();
        }
        // Test suites connect as soon as they see the log message.
        self.out.push(Output::Ready);
        self.log(Level::Notice, "Pacemaker fencer successfully started and accepting connections");
    }

    /// Processes the outputs of the cluster connection, the CIB copy and the engine until none of
    /// them has any, because each can cause further ones.
    fn drain(&mut self, now: Now) {
        loop {
            if let Some(output) = self.cluster.as_mut().and_then(Cluster::poll_output) {
                match output.route() {
                    Routed::Output(output) => self.out.push(output),
                    Routed::Event(event) => self.on_cluster_event(now, event),
                }
            } else if let Some(output) = self.cib.as_mut().and_then(|cib| cib.poll_output(now)) {
                match output {
                    copy::Routed::Output(output) => self.out.push(output),
                    copy::Routed::Event(event) => self.on_cib_event(&event),
                }
            } else if let Some(output) = self.engine.as_mut().and_then(Engine::poll_output) {
                self.on_engine_output(now, output);
            } else if self.config_loader.take_pending_reload() {
                let cib = self.cib.as_ref().and_then(CibCopy::document);
                if let Some((engine, cib)) = self.engine.as_mut().zip(cib) {
                    let sbd_timeout_ms = self.config.settings.sbd_timeout_ms;
                    self.config_loader.start(now, cib, sbd_timeout_ms, engine, &mut self.out);
                }
            } else {
                break;
            }
        }
        let engine = self.engine.as_ref().filter(|_| !self.is_shutting_down);
        if let Some(watchdogs) = engine.and_then(Engine::known_watchdogs) {
            self.watchdog_file.sync(&watchdogs, &mut self.out);
        }
    }

    fn on_engine_output(&mut self, now: Now, output: EngineOutput) {
        match output {
            EngineOutput::Send { to, text } => self.send(now, to.as_deref(), &text),
            EngineOutput::Reply { client, sync, text } => {
                self.sessions.reply(&client, sync, &text, &mut self.out);
            }
            EngineOutput::Notify { notice, text } => {
                self.sessions.notify(notice, &text, &mut self.out);
            }
            EngineOutput::Spawn(spawn) => self.out.push(Output::Spawn(spawn)),
            EngineOutput::Kill(child) => self.out.push(Output::Kill(child)),
            EngineOutput::Log { level, text } => self.log(level, text),
            EngineOutput::Journal(event) => self.out.push(event.to_output()),
            EngineOutput::Panic => {
                self.reset_node("watchdog fencing");
                self.out.push(Output::Exit { code: exit::PANIC });
            }
        }
    }

    /// Performs `PCMK_panic_action`. Later outputs take effect only if that fails.
    fn reset_node(&mut self, reason: &str) {
        self.out.push(event_journal::Event::Reset { reason: reason.to_owned() }.to_output());
        if self.config.flush {
            self.out.push(Output::SyncDisks);
        }
        self.out.push(Output::Reset(self.config.reset));
    }

    /// Sends a message to one peer, or to all fencers including this one.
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
        match cluster.send(now, destination, DaemonType::STONITH_NG, text.as_bytes()) {
            Ok(_) => {}
            Err(SendError::Disconnected) if self.is_shutting_down => {}
            Err(error) => {
                self.log(Level::Error, format!("Could not send message to the cluster: {error}"));
            }
        }
    }

    fn on_cluster_event(&mut self, now: Now, event: Event) {
        match event {
            Event::Joined { name, .. } => {
                self.start_engine(now, &name);
                self.update_peers(now);
            }
            Event::Message(message) => self.on_peer_message(now, &message),
            Event::GroupChanged { .. } => self.update_peers(now),
            Event::Peer(event) => {
                self.update_peers(now);
                let is_in_group = self.engine.is_some() && !self.is_shutting_down;
                if is_in_group && matches!(event, PeerEvent::Named { .. } | PeerEvent::State { .. })
                {
                    // A peer that has just joined learns this node's name from any message.
                    let poke = format!("<stonith_command t=\"{SERVICE}\" st_op=\"poke\"/>");
                    self.send(now, None, &poke);
                }
            }
            Event::Quorum { quorate, members, idle, .. } => {
                if let (Some(engine), Some(cluster)) = (&mut self.engine, &self.cluster) {
                    let name = |node| cluster.peers().listed_name(node).map(str::to_owned);
                    engine.set_ring_members(
                        now,
                        members.iter().map(|node| (node.0, name(*node))).collect(),
                    );
                    engine.set_quorum(now, quorate);
                    engine.set_idle_members(now, idle.iter().map(|node| node.0).collect());
                }
            }
            Event::Idle(idle) => {
                if let Some(engine) = &mut self.engine {
                    engine.update_idle_members(idle.iter().map(|node| node.0).collect());
                }
            }
            Event::Congested(_) | Event::NodeList { .. } => {}
            Event::StartFailed { why } => {
                self.log_and_exit(
                    exit::FATAL,
                    Level::Critical,
                    format!("Cannot sign in to the cluster... terminating: {why}"),
                );
            }
            Event::Lost { .. } | Event::Left if self.is_shutting_down => {
                self.log_and_exit(0, Level::Info, "Left the fencer's process group".into());
            }
            Event::Lost { why } => {
                // Pacemaker's fencer also exits with 0 here, and pacemakerd restarts it.
                self.log_and_exit(
                    0,
                    Level::Critical,
                    format!("Lost connection to cluster layer, shutting down: {why}"),
                );
            }
            Event::Left => {}
        }
    }

    fn log_and_exit(&mut self, code: u8, level: Level, text: String) {
        self.log(level, text);
        self.out.push(Output::Exit { code });
    }

    /// Gives the engine the active peers, and the names of all known nodes.
    fn update_peers(&mut self, now: Now) {
        let (Some(engine), Some(cluster)) = (&mut self.engine, &self.cluster) else { return };
        let active = cluster.peers().iter().filter(|(_, peer)| peer.is_active());
        let mut names: BTreeSet<String> =
            active.filter_map(|(_, peer)| peer.name.clone()).collect();
        names.insert(engine.node_name().to_owned());
        let known_nodes = cluster.peers().iter();
        let known_nodes =
            known_nodes.filter_map(|(_, peer)| Some((peer.node?.0, peer.name.clone()?)));
        engine.set_peer_names(known_nodes.collect());
        engine.set_peers(now, names);
    }

    /// Handles a CPG message. The engine's safety rules rely on the sender's name (FENCE-9), so a
    /// message is dropped if that is unknown or contradicts Corosync's node list.
    fn on_peer_message(&mut self, now: Now, received: &ReceivedMessage) {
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
            Err(error) => {
                return self.log(Level::Error, format!("Dropping message from {from}: {error}"));
            }
        };
        if message.attr("st_op") == Some("rm_node_cache") {
            let node = message.number("id").try_into().unwrap_or(0);
            let name = message.attr("uname").map(str::to_owned);
            if let Some(cluster) = &mut self.cluster {
                cluster.with_peers(|peers| peers.purge(node, name.as_deref()));
            }
        } else if let Some(engine) = &mut self.engine {
            engine.handle_peer_message(now, &from, message);
        }
    }

    fn on_cib_event(&mut self, event: &copy::Event) {
        if matches!(event, copy::Event::Changed { configuration: true }) {
            self.config_loader.invalidate();
        }
        if !matches!(event, copy::Event::Changed { configuration: false }) {
            self.update_fast_failover_permit(*event != copy::Event::Outdated);
        }
    }

    /// [FAST-4] Permits Corosync's fast failover only while the CIB copy is current and all
    /// recovery requires confirmed fencing. This does not wait for the job that reads the devices,
    /// because the permit must be withdrawn as soon as an unsafe setting can take effect.
    fn update_fast_failover_permit(&mut self, is_current: bool) {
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

    fn on_client_frame(&mut self, now: Now, conn: Conn, frame: &Frame) {
        match self.sessions.on_frame(conn, frame, &mut self.out) {
            Some(ClientRequest::Engine(client, message)) => {
                if let Some(engine) = &mut self.engine {
                    engine.handle_client_message(now, &client, &message);
                }
            }
            Some(ClientRequest::PurgeNode(client, mut message)) if client.privileged => {
                let node = self.engine.as_ref().map(Engine::node_name).unwrap_or_default();
                message.set("t", SERVICE).set("st_op", "rm_node_cache");
                message.set("st_clientid", &client.id).set("st_clientname", &client.name);
                message.set("st_clientnode", node);
                self.send(now, None, &message.to_xml());
            }
            Some(ClientRequest::PurgeNode(..)) | None => {}
        }
    }

    fn stop(&mut self, now: Now) {
        self.log(Level::Info, format!("Terminating with {} clients", self.sessions.count()));
        self.is_shutting_down = true;
        let cib = self.cib.as_ref().and_then(CibCopy::document);
        let may_leave = cib.is_some_and(|cib| may_leave_services(cib.root()));
        let is_connected = |client_id: &str| self.sessions.is_connected(client_id);
        if self.engine.as_ref().is_some_and(|it| it.must_reset_on_stop(may_leave, is_connected)) {
            let reason = "Pacemaker is stopping without having stopped its services";
            self.log(
                Level::Critical,
                format!("Resetting this node for watchdog fencing: {reason}"),
            );
            self.reset_node(reason);
        }
        if let Some(stored) = self.engine.as_mut().and_then(|it| it.leave_watchdogs(may_leave)) {
            self.watchdog_file.sync_at_once(&stored, &mut self.out);
            // The withdrawal must be sent before the fencer leaves the group.
            self.drain(now);
        }
        match &mut self.cluster {
            Some(cluster) => cluster.leave(now),
            None => self.out.push(Output::Exit { code: 0 }),
        }
    }
}

fn log(out: &mut Outputs, level: Level, text: impl Into<String>) {
    out.push(Output::Log { part: "fenced", level, text: text.into() });
}

/// The CPG address of a peer, or `None` if the peer cache has no node with this name.
fn destination(cluster: &Cluster, name: &str) -> Option<Destination> {
    let is_match = |known: &str| known.eq_ignore_ascii_case(name);
    let mut peers = cluster.peers().iter();
    let (_, peer) = peers.find(|(_, peer)| peer.name.as_deref().is_some_and(is_match))?;
    let node = peer.node.map_or(0, |node| node.0);
    Some(Destination::Node { node, name: peer.name.clone() })
}

impl Core for Fencer {
    type Input = Input<Result<FencingConfig, ReadConfigError>>;
    type Output = Output<ReadConfigJob>;

    fn handle(&mut self, now: Now, input: Self::Input) {
        let input = match &mut self.cluster {
            Some(cluster) => cluster.handle_input(now, input),
            None => Some(input),
        };
        let input = match &mut self.cib {
            Some(cib) => input.and_then(|input| cib.try_handle(now, input)),
            None => input,
        };
        match input {
            Some(Input::Accepted { conn, .. }) if self.is_shutting_down => {
                let why = "the fencer is shutting down".to_owned();
                self.out.push(Output::Close { conn, why });
            }
            Some(Input::Accepted { conn, service, peer }) => {
                self.sessions.on_accepted(conn, &service, peer);
            }
            Some(Input::Frame { conn, frame }) => self.on_client_frame(now, conn, &frame),
            Some(Input::Closed { conn, .. }) => self.sessions.on_closed(conn),
            Some(Input::Blocked(conn)) => self.sessions.on_blocked(conn, &mut self.out),
            Some(Input::Child { child, event }) => {
                if let Some(engine) = &mut self.engine {
                    engine.handle_child_event(now, child, &event);
                }
            }
            Some(Input::JobDone { id, outcome }) => {
                self.config_loader.on_job_done(
                    now,
                    id,
                    outcome,
                    self.engine.as_mut(),
                    &mut self.out,
                );
            }
            Some(Input::JobFailed { id, why }) => {
                let outcome = Err(ReadConfigError::Reported { message: why });
                self.config_loader.on_job_done(
                    now,
                    id,
                    outcome,
                    self.engine.as_mut(),
                    &mut self.out,
                );
            }
            Some(Input::FilesDone { outcome, .. }) => {
                let stored = self.watchdog_file.on_done(outcome, &mut self.out);
                if let Some((engine, stored)) = self.engine.as_mut().zip(stored) {
                    engine.restore_watchdogs(stored);
                }
            }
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
        } else if is_due(self.config_loader.poll_timeout()) {
            self.config_loader.check_expiry(now);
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
        cluster.into_iter().chain(cib).chain(engine).chain(self.config_loader.poll_timeout()).min()
    }
}

impl Daemon for Fencer {
    type Jobs = ReadConfigJob;
}
