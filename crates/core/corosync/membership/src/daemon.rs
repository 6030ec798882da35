//! The core: its components, and which of them handles each input.
//!
//! `routing` passes the components' outputs on, and `reconfigure` hands a new configuration to all
//! of them.

mod reconfigure;
mod routing;
#[cfg(test)]
mod tests;

use std::net::IpAddr;
use std::time::Duration;

use bytes::Bytes;
use corosync_conf::{Config, ConfigError};
use corosync_proto::Service;
use sansio::cluster::Node;
use sansio::edge::{Child, ChildEvent, Conn, Daemon, Frame, Input, Level, Link, Output, PersistId};
use sansio::{Core, Inspect, Mono, NoJob, Now, TimerId};
use services::Services;
use services::cmap::Event as KeyEvent;
use services::watchdog::ResourceWatchdog;
use totem::Totem;

use crate::child::NOZZLE_SCRIPT;
use crate::clients::Clients;
use crate::cmap::ConfigMap;
use crate::config::Setup;
use crate::fast_failover::FastFailover;
use crate::foreign::{DatagramWarnings, Fault};
use crate::interface::InterfaceMonitor;
use crate::journal::RingJournal;
use crate::kronosnet::NOZZLE_LINK;
use crate::outbox::Outbox;
use crate::persistence::{PendingWrites, Requester};
use crate::plugin::PacemakerPlugin;
use crate::reload::{ReloadFailure, ReloadRequest, Reloader};
use crate::ring_status::RingStatus;
use crate::shutdown::Shutdown;
use crate::stats::{Statistics, StatsView};
use crate::timer::{Timer, Timers};
use crate::transport::Transport;
use crate::udp::UdpTransport;
use crate::{addressee, log_lines, translate};

/// How often tracked statistics are checked for changes.
const STATS_INTERVAL: Duration = Duration::from_secs(1);

/// Why the daemon cannot start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// Votequorum refuses its settings.
    #[error("{0}")]
    Quorum(services::votequorum::ConfigError),
}

/// The corosync daemon.
#[derive(Clone, Debug)]
pub struct Membership {
    config: Config,
    transport: Transport,
    interface: InterfaceMonitor,
    datagram_warnings: DatagramWarnings,
    totem: Totem,
    ring_status: RingStatus,
    journal: RingJournal,
    fast_failover: FastFailover,
    services: Services,
    /// The watchdog service, and the resources that it monitors.
    resources: ResourceWatchdog,
    cmap: ConfigMap,
    clients: Clients,
    statistics: Statistics,
    writes: PendingWrites,
    reloader: Reloader,
    plugin: PacemakerPlugin,
    shutdown: Shutdown,
    timers: Timers,
    /// The name of the timer that fired last, for [`Inspect`].
    last_timer: Option<&'static str>,
    out: Outbox,
}

impl Membership {
    /// Starts the daemon. With udp and udpu, the driver has already bound the sockets.
    ///
    /// # Errors
    /// The configuration is invalid.
    pub fn new(now: Now, setup: Setup) -> Result<Self, StartError> {
        let config = setup.source.config()?;
        let me = config.local.node;
        let services = services::Config {
            votequorum: translate::votequorum_config(&config),
            tracked_votes: setup.stored_votes,
            is_idle: setup.is_idle,
            member_addresses: translate::address_texts(&config),
        };
        let services = Services::new(me, services).map_err(StartError::Quorum)?;
        let transport = Transport::new(now, &config, setup.seed);
        let is_over_knet = transport.knet().is_some();
        let totem = Totem::new(
            now,
            totem::Config {
                timing: config.totem.timing.clone(),
                nodes: translate::listed_nodes(&config),
                netmtu: translate::netmtu(&config, setup.datagram_overhead),
                ipv6: config.local.address.is_ipv6(),
                stored_ring_id: setup.stored_ring_id,
                is_over_knet,
                seed: setup.seed,
                ..totem::Config::new(me)
            },
        );
        let mut cmap = ConfigMap::new(&config);
        let mut this = Self {
            config,
            statistics: Statistics::new(transport.udp().is_some_and(UdpTransport::is_protected)),
            transport,
            interface: InterfaceMonitor::new(!is_over_knet),
            datagram_warnings: DatagramWarnings::default(),
            totem,
            ring_status: RingStatus::default(),
            journal: RingJournal::default(),
            fast_failover: FastFailover::new(me),
            services,
            resources: ResourceWatchdog::new(now, cmap.store_mut()),
            cmap,
            clients: Clients::new(setup.cluster_uid),
            writes: PendingWrites::default(),
            reloader: Reloader::new(me, setup.votes_on_reload),
            plugin: PacemakerPlugin::default(),
            shutdown: Shutdown::default(),
            timers: Timers::new(),
            last_timer: None,
            out: Outbox::default(),
        };
        this.start(now);
        Ok(this)
    }

    /// The ID of the local node.
    pub fn node(&self) -> Node {
        self.config.local.node
    }

    pub fn ring(&self) -> &Totem {
        &self.totem
    }

    pub fn services(&self) -> &Services {
        &self.services
    }

    fn start(&mut self, now: Now) {
        self.out.push(Output::Observe(sansio::observe::Event::RingUp));
        self.configure_knet(now);
        self.publish_transport_status();
        log_lines::startup(&self.config, &mut self.out);
        self.schedule_interface_check(now);
        self.totem.handle(now, totem::Input::Interface { up: true });
        self.route_outputs(now);
    }

    fn on_udp_datagram(&mut self, now: Now, from: IpAddr, datagram: Vec<u8>) {
        let Some(udp) = self.transport.udp_mut() else { return };
        if !udp.admits(from) {
            return self.warn(now, from, Fault::UnlistedAddress, &datagram);
        }
        let fault = Fault::of_header(&datagram, &self.config);
        if let Some(fault) = fault {
            let (config, out) = (&self.config, &mut self.out);
            self.datagram_warnings.warn(now.mono, from, fault, &datagram, config, out);
        }
        if udp.is_misdirected(&datagram) {
            return self.statistics.count_misdirected();
        }
        if let Some(node) = udp.learn_from_join(from, &datagram) {
            self.services.set_member_address(node, translate::address_text(0, from));
            self.publish_transport_status();
        }
        if fault.is_some() {
            // Totem still sees the datagram, but it causes no second warning.
            self.totem.handle(now, totem::Input::Datagram(datagram.into()));
        } else {
            self.on_ring_datagram(now, from, datagram.into());
        }
    }

    /// Handles a packet from the socket of a link, or a frame from the nozzle device.
    fn on_knet_packet(&mut self, now: Now, socket: Link, from: IpAddr, packet: Vec<u8>) {
        let Some(knet) = self.transport.knet_mut() else { return };
        if socket == NOZZLE_LINK {
            return knet.send_nozzle_frame(now, &packet);
        }
        let packet = Bytes::from(packet);
        let received = knet.receive(now, socket, from, &packet, &mut self.out);
        self.totem.limit_message_len(knet.advised_message_len());
        match received {
            Ok(None) => {}
            Ok(Some(datagram)) if addressee::is_for(&datagram, self.node()) => {
                let retransmitted = self.totem.stats().mcast_retx;
                self.on_ring_datagram(now, from, datagram);
                if self.totem.stats().mcast_retx != retransmitted
                    && let Some(knet) = self.transport.knet_mut()
                {
                    knet.on_retransmission(now.mono);
                }
            }
            Ok(Some(_)) => self.statistics.count_misdirected(),
            Err(refusal) => self.warn(now, from, Fault::of_knet_packet(refusal, &packet), &packet),
        }
    }

    /// Handles a datagram that the transport has accepted, for totem or for the failure detector.
    fn on_ring_datagram(&mut self, now: Now, from: IpAddr, datagram: Bytes) {
        if totem::failure_detector::is_probe(&datagram) {
            if !self.fast_failover.receive(now.mono, &datagram) {
                self.warn(now, from, Fault::Malformed, &[]);
            }
            return self.flush_failure_detector(now);
        }
        let malformed_before = self.totem.malformed_datagrams();
        self.totem.handle(now, totem::Input::Datagram(datagram));
        if self.totem.malformed_datagrams() != malformed_before {
            self.warn(now, from, Fault::Malformed, &[]);
        }
    }

    fn warn(&mut self, now: Now, from: IpAddr, fault: Fault, datagram: &[u8]) {
        self.datagram_warnings.warn(now.mono, from, fault, datagram, &self.config, &mut self.out);
    }

    /// Reports the interface's state to totem. While the interface is down the node forms a ring of
    /// its own, and when it comes up the node looks for peers.
    fn on_interface_change(&mut self, now: Now, up: bool, reason: &str) {
        self.out.journal(&event_journal::Event::Interface { up });
        if up {
            self.interface.on_up(self.config.local.address, &mut self.out);
        } else {
            self.interface.on_down(reason, &mut self.out);
        }
        self.totem.handle(now, totem::Input::Interface { up });
        self.schedule_interface_check(now);
    }

    fn schedule_interface_check(&mut self, now: Now) {
        let interval_ms = self.config.totem.timing.downcheck_ms;
        self.interface.schedule_check(now.mono, &self.totem, interval_ms, &mut self.timers);
    }

    fn on_client_connected(&mut self, now: Now, conn: Conn, name: &str, pid: u32) {
        let Some(service) = Service::named(name) else {
            return self.out.push(Output::Close { conn, why: format!("unknown service {name}") });
        };
        self.statistics.add_connection(conn, service, pid);
        if service == Service::CMAP {
            self.cmap.add_client(conn);
            self.timers.arm_if_idle(Timer::Stats, now.mono + STATS_INTERVAL);
        } else {
            self.services.handle(now, services::Input::Accepted { conn, service });
        }
    }

    fn on_client_request(&mut self, now: Now, conn: Conn, frame: Frame) {
        self.announce_connection(conn);
        self.statistics.count_frame(conn, &frame);
        if !self.cmap.is_client(conn) {
            if self.clients.note_request(conn, self.totem.stats()) {
                self.totem.expect_more();
            }
            return self.services.handle(now, services::Input::Frame { conn, frame });
        }
        let stats = StatsView::new(&self.totem, &self.statistics, self.transport.knet(), now.mono);
        let outputs = self.cmap.on_request(conn, &frame, &stats);
        self.route_cmap_outputs(now, outputs);
        if self.fast_failover.follow_permit(now.mono, conn, &self.cmap) {
            self.review_fast_failover(now);
        }
    }

    fn on_client_closed(&mut self, now: Now, conn: Conn) {
        self.announce_connection(conn);
        self.notify_connection_stats(KeyEvent::Delete, conn);
        self.statistics.remove_connection(conn);
        self.clients.remove(conn);
        if !self.cmap.remove_client(conn) {
            self.services.handle(now, services::Input::Closed(conn));
        } else if self.fast_failover.revoke_permit_of(conn, &mut self.cmap) {
            self.review_fast_failover(now);
        }
    }

    /// Notifies the clients that track statistics of a new connection, at most once.
    /// corosync-notifyd takes the process name from this notification, so it is sent only when the
    /// name is known, or at the client's first request or disconnection.
    fn announce_connection(&mut self, conn: Conn) {
        if self.statistics.mark_announced(conn) {
            self.notify_connection_stats(KeyEvent::Add, conn);
        }
    }

    fn notify_connection_stats(&mut self, event: KeyEvent, conn: Conn) {
        if self.cmap.tracks_stats() {
            self.notify_stats_trackers(event, self.statistics.connection_keys(conn));
        }
    }

    /// The process has not run for `ms` milliseconds.
    fn on_pause(&mut self, now: Now, ms: u64) {
        self.statistics.record_pause(now, ms);
        self.out.journal(&event_journal::Event::Paused { ms });
        log_lines::scheduling_pause(now, ms, self.pause_limit().unwrap_or_default(), &mut self.out);
        self.totem.handle(now, totem::Input::Paused { ms });
        // `Input::Paused` makes votequorum give up quorum until the next ring. After a pause
        // shorter than the token timeout the others have not excluded this node, so no new ring
        // would form.
        if ms >= u64::from(self.config.totem.timing.token_ms) {
            self.services.handle(now, services::Input::Paused);
        }
    }

    /// Passes the result of a write to its requester. `errno` is `None` if the write has succeeded.
    fn on_write_completed(&mut self, now: Now, id: PersistId, errno: Option<i32>) {
        match (self.writes.complete(id), errno) {
            (Some(Requester::Ring(id)), None) => {
                self.totem.handle(now, totem::Input::Persisted(id));
            }
            (Some(Requester::Ring(id)), Some(errno)) => {
                self.totem.handle(now, totem::Input::PersistFailed { id, errno });
            }
            (Some(Requester::Votequorum), errno) => {
                self.services.handle(now, services::Input::Persisted { written: errno.is_none() });
            }
            (None, _) => {}
        }
    }

    fn on_stop_signal(&mut self, now: Now) {
        if !self.plugin.stop(&self.config, self.services.cpg(), &mut self.out) {
            self.out.log("MAIN", Level::Notice, "Node was shut down by a signal");
            self.leave(now);
        }
    }

    fn on_child_exit(&mut self, now: Now, child: Child, event: &ChildEvent) {
        if let Some(knet) = self.transport.knet_mut().filter(|_| child == NOZZLE_SCRIPT) {
            knet.on_nozzle_script_exit(event, &mut self.out);
        } else if PacemakerPlugin::on_manager_exit(child, event, &mut self.out) {
            self.leave(now);
        }
    }

    fn leave(&mut self, now: Now) {
        let (services, totem) = (&mut self.services, &mut self.totem);
        self.shutdown.leave(now, &self.config, services, totem, &mut self.timers);
    }

    fn on_knet_timeout(&mut self, now: Now) {
        if let Some(knet) = self.transport.knet_mut()
            && knet.handle_link_timeout(now.mono)
        {
            self.totem.limit_message_len(knet.advised_message_len());
            self.totem.set_members_end_rests(knet.reaches_only_systole());
        }
        self.advance_key_change(now);
    }

    fn on_failure_detector_timeout(&mut self, now: Now) {
        self.fast_failover.expire_permit(now.mono, &mut self.cmap);
        // A quorum device can register without being configured.
        self.review_fast_failover(now);
        self.fast_failover.handle_timeout(now.mono);
        self.flush_failure_detector(now);
    }

    fn on_timer(&mut self, now: Now, timer: Timer) {
        match timer {
            Timer::Stats => {
                let knet = self.transport.knet();
                let stats = StatsView::new(&self.totem, &self.statistics, knet, now.mono);
                let outputs = self.cmap.poll_stats(&stats);
                self.route_cmap_outputs(now, outputs);
                if self.cmap.has_clients() {
                    self.timers.arm(Timer::Stats, now.mono + STATS_INTERVAL);
                }
            }
            Timer::Downcheck => {
                self.out.push(Output::CheckLinks);
                self.schedule_interface_check(now);
            }
            Timer::Leave => {
                debug_assert!(self.shutdown.is_leaving());
                self.totem.handle(now, totem::Input::Leave);
            }
            Timer::ReloadVote => self.multicast_agreed(now, self.reloader.on_vote_timeout()),
        }
    }
}

impl Core for Membership {
    type Input = Input<NoJob>;
    type Output = Output<NoJob>;

    fn handle(&mut self, now: Now, input: Input<NoJob>) {
        match input {
            Input::Datagram { link, from, bytes } => match self.transport {
                Transport::Udp(_) => self.on_udp_datagram(now, from.ip(), bytes),
                Transport::Knet(_) => self.on_knet_packet(now, link, from.ip(), bytes),
            },
            Input::LinkState { up, why } => self.on_interface_change(now, up, &why),
            Input::PortUnreachable(to) => {
                let (links, transport) = (&self.config.links, &self.transport);
                self.fast_failover.on_port_unreachable(now.mono, to, links, transport);
            }
            Input::Accepted { conn, service, peer } => {
                self.on_client_connected(now, conn, &service, peer.pid);
                if self.clients.is_restricted(peer.uid) {
                    self.services.restrict(conn);
                }
            }
            Input::ClientName { conn, process } => {
                self.statistics.set_process_name(conn, process);
                self.announce_connection(conn);
            }
            Input::Frame { conn, frame } => self.on_client_request(now, conn, frame),
            Input::Closed { conn, .. } => self.on_client_closed(now, conn),
            // These inputs only update the statistics. The driver bounds every queue, and
            // disconnects a client that does not read.
            Input::Blocked(conn) => self.statistics.set_blocked(conn, true),
            Input::Writable(conn) => self.statistics.set_blocked(conn, false),
            Input::Counters(counters) => self.statistics.set_driver_counters(counters),
            Input::LoadRead(machine) => {
                self.resources.on_sample(now, machine, self.cmap.store_mut());
            }
            Input::Persisted(id) => self.on_write_completed(now, id, None),
            Input::PersistFailed { id, errno } => self.on_write_completed(now, id, Some(errno)),
            Input::Paused { ms } => self.on_pause(now, ms),
            Input::Reload => self.request_reload(ReloadRequest::local(None)),
            Input::ConfigRead(files) => {
                self.on_files_read(now, files.map_err(ReloadFailure::Unreadable));
            }
            Input::Stop => self.on_stop_signal(now),
            Input::Child { child, event } => self.on_child_exit(now, child, &event),
            Input::Dialed { .. }
            | Input::DialFailed { .. }
            | Input::Listening(_)
            | Input::ListenFailed { .. }
            | Input::Incoming { .. }
            | Input::Connected { .. }
            | Input::Unit { .. }
            | Input::Process(_)
            | Input::FilesDone { .. }
            | Input::JobDone { .. }
            | Input::JobFailed { .. } => {}
        }
        self.route_outputs(now);
    }

    /// Handles the timers of one component. The driver calls again while others are due.
    fn handle_timeout(&mut self, now: Now) {
        let is_due = |at: Option<Mono>| at.is_some_and(|at| at <= now.mono);
        self.last_timer = None;
        if is_due(self.totem.poll_timeout()) {
            self.totem.handle_timeout(now);
            self.last_timer = self.totem.last_timer();
        } else if is_due(self.services.poll_timeout()) {
            self.last_timer = self.services.handle_next_timeout(now);
        } else if is_due(self.resources.poll_timeout()) {
            self.resources.handle_timeout(now, self.cmap.store_mut());
        } else if is_due(self.transport.poll_timeout()) {
            self.on_knet_timeout(now);
        } else if is_due(self.fast_failover.poll_timeout()) {
            self.on_failure_detector_timeout(now);
        } else if let Some(timer) = self.timers.pop_due(now.mono) {
            self.last_timer = Some(timer.name());
            self.on_timer(now, timer);
        }
        self.route_outputs(now);
    }

    fn poll_output(&mut self) -> Option<Output<NoJob>> {
        self.out.pop()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        let deadlines = [
            self.totem.poll_timeout(),
            self.services.poll_timeout(),
            self.resources.poll_timeout(),
            self.transport.poll_timeout(),
            self.fast_failover.poll_timeout(),
            self.timers.next(),
        ];
        deadlines.into_iter().flatten().min()
    }

    fn pause_limit(&self) -> Option<Duration> {
        Some(Duration::from_millis(u64::from(self.config.totem.timing.token_ms) / 2))
    }
}

impl Daemon for Membership {
    type Jobs = NoJob;
}

/// The states are those of totem. The timers are those of totem, the services and the daemon.
impl Inspect for Membership {
    fn states() -> &'static [&'static str] {
        Totem::states()
    }

    fn timers() -> Vec<&'static str> {
        let own = Timer::ALL.iter().map(|timer| timer.name());
        Totem::timers().into_iter().chain(Services::timers()).chain(own).collect()
    }

    fn state(&self) -> &'static str {
        self.totem.state()
    }

    fn last_timer(&self) -> Option<&'static str> {
        self.last_timer
    }
}
