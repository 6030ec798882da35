//! The daemon: it routes inputs to its components, and coordinates startup and exit.
//!
//! `requests` decides where a request is executed, and `execute` executes it on this node.

mod execute;
mod requests;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use cib::Cib;
use cib_store::{BaseJob, BaseText};
use ha_xml::Document;
use messaging::cpg::{Cluster, Event};
use messaging::ipc::Users;
use pcmk_types::codes::ExitCode;
use sansio::edge::{self, Child, ChildEvent, Conn, Input, Level};
use sansio::{Core, Inspect, Mono, Now, TimerId};

use crate::clients::{Clients, Eviction};
use crate::config::Config;
use crate::local_cib::{LoadResult, LocalCib};
use crate::outbox::{Outbox, Output, Timer, Timers};
use crate::peers::Peers;
use crate::persistence::{Persistence, StoreEvent};
use crate::remote::RemoteAccess;
use crate::shutdown::{CLOSE_REASON, Shutdown};
use crate::sync::Synchronizer;
use crate::upgrade::PendingUpgrades;
use crate::warnings::ConfigWarnings;

/// The CIB manager.
pub struct Based {
    cib: LocalCib,
    clients: Clients,
    remote: RemoteAccess,
    peers: Peers,
    sync: Synchronizer,
    upgrades: PendingUpgrades,
    persistence: Persistence,
    shutdown: Shutdown,
    warnings: ConfigWarnings,
    is_private_parameter: fn(&str) -> bool,
    timers: Timers,
    /// The timer that fired last, for the simulator's coverage.
    last_timer: Option<&'static str>,
    out: Outbox,
}

impl Based {
    /// Creates a daemon that first reads its files. It accepts clients once it has joined its
    /// process group or, in stand-alone mode, as soon as it has the files.
    pub fn new(now: Now, config: Config, users: Arc<dyn Users>) -> Self {
        let mut based = Self {
            cib: LocalCib::new(&config, Arc::clone(&users)),
            clients: Clients::new(&config, users),
            remote: RemoteAccess::new(),
            persistence: Persistence::new(&config),
            peers: Peers::new(config.cluster),
            sync: Synchronizer::default(),
            upgrades: PendingUpgrades::default(),
            shutdown: Shutdown::default(),
            warnings: ConfigWarnings::default(),
            is_private_parameter: |_| false,
            timers: Timers::new(),
            last_timer: None,
            out: Outbox::new(),
        };
        based.drain_store(now);
        based
    }

    /// Checks remote logins with this PAM service instead of `login`.
    #[must_use]
    pub fn with_pam_service(mut self, service: String) -> Self {
        self.remote.set_pam_service(service);
        self
    }

    /// Also masks the parameters that agents mark as private when a change is logged.
    #[must_use]
    pub fn with_private_parameters(self, is_private_parameter: fn(&str) -> bool) -> Self {
        Self { is_private_parameter, ..self }
    }

    pub fn cib(&self) -> &Cib {
        self.cib.get()
    }

    /// Whether this node has the primary role, which the DC gives to its own CIB manager.
    pub fn is_primary(&self) -> bool {
        self.sync.is_primary()
    }

    /// Handles an input that is for neither the store nor the cluster connection.
    fn route_input(&mut self, now: Now, input: Input<BaseText>) {
        let out = &mut self.out;
        match input {
            Input::Accepted { conn, .. } | Input::Incoming { conn, .. }
                if self.shutdown.is_started() =>
            {
                out.push(Output::Close { conn, why: CLOSE_REASON.into() });
            }
            Input::Accepted { conn, service, peer } => {
                self.clients.accept(conn, &service, peer, out);
            }
            Input::Incoming { conn, address, .. } => self.remote.on_incoming(now, conn, address),
            Input::Frame { conn, frame } if self.remote.is_pending(conn) => {
                self.remote.on_frame(now, conn, &frame, out);
            }
            Input::Frame { conn, frame } => self.on_client_frame(now, conn, &frame),
            Input::Closed { conn, why } if self.remote.is_pending(conn) => {
                self.remote.on_closed(now, conn, &why, out);
            }
            Input::Closed { conn, why } => self.on_client_closed(now, conn, &why),
            Input::Blocked(conn) => {
                if let Err(reason) = self.clients.on_blocked(now, conn) {
                    self.evict(conn, reason);
                }
            }
            Input::Writable(conn) => self.clients.on_writable(conn),
            Input::Listening(id) => self.remote.on_listen_result(id, None, out),
            Input::ListenFailed { id, why } => self.remote.on_listen_result(id, Some(&why), out),
            Input::Child { child, event } => self.on_login_checked(now, child, &event),
            Input::Stop => self.stop(now),
            Input::Reload => out.push(Output::ReopenLogs),
            _ => {}
        }
    }

    fn drain_store(&mut self, now: Now) {
        while let Some(event) = self.persistence.poll_event(&mut self.clients, &mut self.out) {
            match event {
                StoreEvent::Loaded(document) => self.on_loaded(now, document),
                StoreEvent::Released(call) => self.dispatch(now, &call),
            }
        }
    }

    fn drain_cluster(&mut self, now: Now) {
        while let Some(event) = self.peers.poll_event(&mut self.out) {
            self.on_cluster_event(now, event);
        }
    }

    fn on_cluster_event(&mut self, now: Now, event: Event) {
        match event {
            Event::Joined { name, .. } => {
                self.peers.on_joined(name);
                self.accept_connections();
            }
            Event::Message(message) => self.on_peer_message(now, &message),
            Event::Congested(is_congested) => {
                self.clients.set_congested(is_congested, &mut self.out);
            }
            Event::Peer(_) | Event::GroupChanged { .. } => {
                self.shutdown.on_peers_changed(
                    now,
                    &mut self.peers,
                    &mut self.timers,
                    &mut self.out,
                );
            }
            Event::NodeList { .. } | Event::Quorum { .. } | Event::Idle(_) => {}
            Event::StartFailed { why } => {
                let text = format!("Cannot sign in to the cluster... terminating: {why}");
                self.exit(now, ExitCode::FATAL, Level::Critical, &text);
            }
            Event::Lost { .. } if self.shutdown.is_started() => {
                self.exit(now, ExitCode::OK, Level::Info, "Corosync disconnection complete");
            }
            Event::Lost { why } => {
                let text = format!("Lost connection to cluster layer, shutting down: {why}");
                self.exit(now, ExitCode::DISCONNECT, Level::Critical, &text);
            }
            Event::Left => {
                self.exit(now, ExitCode::OK, Level::Info, "Left the Corosync process group");
            }
        }
    }

    /// Continues the startup once the CIB has been read from disk.
    fn on_loaded(&mut self, now: Now, document: Document) {
        let result = self.cib.load(document, &mut self.out);
        if result == LoadResult::Unsupported {
            // The files stay unchanged, because the store writes nothing before the validation.
            // pacemakerd does not respawn a daemon that exits with this status.
            return self.out.push(Output::Exit { code: ExitCode::FATAL.status() });
        }
        self.persistence.on_validated(now, result == LoadResult::Valid);
        self.remote.read_ports(self.cib.document().root());
        self.warnings.update(self.cib.document(), self.remote.ports(), &mut self.out);
        self.peers.connect();
        if self.peers.is_stand_alone() {
            self.sync.start_stand_alone();
            self.accept_connections();
        }
    }

    fn accept_connections(&mut self) {
        let text = "Pacemaker CIB manager successfully started and accepting connections";
        self.out.log(Level::Notice, text);
        self.out.push(Output::Ready);
        self.remote.listen(&mut self.out);
    }

    fn on_login_checked(&mut self, now: Now, child: Child, event: &ChildEvent) {
        if let Some(login) = self.remote.finish_check(child, event, &mut self.out) {
            if let Some(conn) = self.clients.remote_to_displace() {
                self.evict(conn, Eviction::LongestIdle);
            }
            self.clients.accept_remote(now, login, &mut self.out);
        }
        self.remote.start_checks(&mut self.out);
    }

    fn on_client_closed(&mut self, now: Now, conn: Conn, reason: &str) {
        // [BASED-23] A client may send an asynchronous request and exit, so such a request proceeds
        // without its test write. A client that disconnects during a synchronous call was
        // interrupted, so its request is dropped.
        if self.clients.is_asynchronous(conn) {
            self.release_parked(now, conn);
        }
        self.persistence.remove_client(conn);
        self.clients.on_closed(conn, reason, &mut self.out);
    }

    fn evict(&mut self, conn: Conn, reason: Eviction) {
        self.persistence.remove_client(conn);
        self.clients.evict(conn, reason, &mut self.out);
    }

    /// The remote connection that times out next, either before its login or while it is blocked.
    fn next_remote_deadline(&self) -> Option<(Mono, Conn)> {
        self.clients.next_eviction().into_iter().chain(self.remote.next_deadline()).min()
    }

    /// Handles one deadline of the store, an upgrade, a remote connection or the cluster connection.
    fn handle_component_timeout(&mut self, now: Now) {
        let is_due = |deadline: Mono| deadline <= now.mono;
        if self.persistence.poll_timeout().is_some_and(is_due) {
            self.persistence.handle_timeout(now, &mut self.clients, &mut self.out);
            self.drain_store(now);
        } else if self.upgrades.next_deadline().is_some_and(is_due) {
            self.upgrades.on_timeout(&mut self.clients, &mut self.out);
        } else if let Some((_, conn)) = self.next_remote_deadline().filter(|(at, _)| is_due(*at)) {
            match self.remote.is_pending(conn) {
                true => self.remote.on_timeout(now, conn, &mut self.out),
                false => self.evict(conn, Eviction::NotReading),
            }
        } else {
            self.last_timer = self.peers.handle_timeout(now);
        }
    }

    /// Starts a clean shutdown after SIGTERM: clients are disconnected, then peers are notified.
    fn stop(&mut self, now: Now) {
        if self.shutdown.is_started() {
            return;
        }
        self.shutdown.start();
        if !self.persistence.is_loaded() {
            // There are no clients or peers yet.
            return self.exit(now, ExitCode::OK, Level::Info, "Exiting before startup completed");
        }
        self.remote.stop(CLOSE_REASON, &mut self.out);
        let connections = self.clients.connections();
        self.out.log(Level::Info, format!("Disconnecting {} clients", connections.len()));
        for conn in connections {
            self.persistence.remove_client(conn);
            self.clients.close(conn, CLOSE_REASON.into(), &mut self.out);
        }
        self.shutdown.announce(now, &mut self.peers, &mut self.timers, &mut self.out);
        if self.peers.is_stand_alone() {
            self.exit(now, ExitCode::OK, Level::Info, "Exiting");
        }
    }

    /// Logs the reason, and exits once everything is on disk.
    fn exit(&mut self, now: Now, code: ExitCode, level: Level, reason: &str) {
        self.out.log(level, reason);
        self.persistence.exit_when_saved(now, code);
        self.drain_store(now);
    }
}

impl Core for Based {
    type Input = Input<BaseText>;
    type Output = edge::Output<BaseJob>;

    fn handle(&mut self, now: Now, input: Self::Input) {
        match self.persistence.take_input(now, input) {
            None => self.drain_store(now),
            Some(input) => {
                if let Some(input) = self.peers.take_input(now, input) {
                    self.route_input(now, input);
                }
            }
        }
        self.drain_cluster(now);
    }

    fn handle_timeout(&mut self, now: Now) {
        let timer = self.timers.pop_due(now.mono);
        self.last_timer = timer.map(TimerId::name);
        match timer {
            Some(Timer::Digest) => {
                let Self { sync, cib, peers, timers, out, .. } = self;
                sync.on_digest_timer(now, cib, peers, timers, out);
            }
            Some(Timer::Exit) => {
                let reason = "Forcing exit: no peer acknowledged the shutdown request";
                self.exit(now, ExitCode::ERROR, Level::Notice, reason);
            }
            None => self.handle_component_timeout(now),
        }
        self.drain_cluster(now);
    }

    fn poll_output(&mut self) -> Option<Self::Output> {
        self.out.pop()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        let remote = self.next_remote_deadline().map(|(deadline, _)| deadline);
        let deadlines = [
            self.peers.poll_timeout(),
            self.persistence.poll_timeout(),
            self.upgrades.next_deadline(),
            remote,
            self.timers.next(),
        ];
        deadlines.into_iter().flatten().min()
    }
}

impl edge::Daemon for Based {
    type Jobs = BaseJob;
}

/// The states and timers whose coverage a simulator campaign reports.
impl Inspect for Based {
    fn states() -> &'static [&'static str] {
        &["starting", "secondary", "resync", "primary", "leaving"]
    }

    fn timers() -> Vec<&'static str> {
        Timer::ALL.iter().map(|timer| timer.name()).chain(Cluster::timers()).collect()
    }

    fn state(&self) -> &'static str {
        match () {
            () if self.shutdown.is_started() => "leaving",
            () if !self.peers.has_joined() => "starting",
            () if self.sync.is_primary() => "primary",
            () if self.sync.is_resync_pending() => "resync",
            () => "secondary",
        }
    }

    fn last_timer(&self) -> Option<&'static str> {
        self.last_timer
    }
}
