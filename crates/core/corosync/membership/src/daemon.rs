//! The core: its state, and which part handles each input.

pub(crate) mod reconfigure;
mod routing;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;
use std::time::Duration;

use bytes::Bytes;
use corosync_conf::Config;
use corosync_proto::Service;
use sansio::cluster::{Node, RingId};
use sansio::edge::{Conn, Daemon, Frame, Input, Level, Output, PersistId};
use sansio::{Core, Inspect, Mono, NoJob, Now, TimerId, TimerTable};
use services::Services;
use services::watchdog::Resources;
use totem::Totem;

use crate::config::Setup;
use crate::fast_failover::FastFailover;
use crate::kronosnet::Kronosnet;
use crate::cmap::Map;
use crate::reload::Reloads;
use crate::stats::{Counts, Seen};
use crate::translate::Routes;
use crate::{foreign, translate};

sansio::timers! {
    /// Timers of the daemon's own.
    pub enum Timer {
        /// Those who track statistics are to be told.
        Stats => "stats",
        /// A node alone looks whether its network is there.
        Downcheck => "downcheck",
        /// What the services had to say before leaving has had its time.
        Leave => "leave",
        /// A member has not voted on a reload in time.
        ReloadVote => "reload-vote",
    }
}

/// How often statistics that somebody tracks are looked at.
const STATS_PERIOD: Duration = Duration::from_secs(1);
/// How long a last message may take.
const LEAVE_DELAY: Duration = Duration::from_millis(500);

/// Exit status of a daemon that was killed from afar.
pub(crate) const EXIT_KILLED: u8 = 15;
/// Exit status when the ring id cannot be kept.
pub(crate) const EXIT_NOT_STORED: u8 = 21;

/// Who waits for a file to be written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Writer {
    Ring(PersistId),
    Votes,
}

/// The daemon.
#[derive(Clone, Debug)]
pub struct Membership {
    pub(crate) me: Node,
    pub(crate) config: Config,
    /// Where datagrams go with udp and udpu.
    pub(crate) routes: Routes,
    pub(crate) knet: Option<Kronosnet>,
    pub(crate) totem: Totem,
    pub(crate) fast_failover: FastFailover,
    pub(crate) services: Services,
    pub(crate) map: Map,
    pub(crate) writing: BTreeMap<PersistId, Writer>,
    pub(crate) persists: u64,
    /// Clients of cmap; those of the other services are theirs to know.
    map_clients: std::collections::BTreeSet<Conn>,
    /// The tokens received and messages sent at the time of each client's last request.
    busy_since: BTreeMap<Conn, u64>,
    pub(crate) counts: Counts,
    pub(crate) foreign_log: foreign::ForeignLog,
    pub(crate) resources: Resources,
    pub(crate) reloads: Reloads,
    cluster_uid: Option<u32>,
    pub(crate) leaving: bool,
    /// What the log has said last of the network.
    pub(crate) link_is_up: Option<bool>,
    /// While a reload changes the map.
    pub(crate) is_applying: bool,
    /// Pacemaker is being stopped first.
    pub(crate) stopping: bool,
    pub(crate) is_ready: bool,
    /// The ring that was installed last.
    pub(crate) installed: Option<RingId>,
    pub(crate) timers: TimerTable<Timer>,
    last_timer: Option<&'static str>,
    pub(crate) out: VecDeque<Output<NoJob>>,
}

impl Membership {
    /// A node that has just started, its network bound.
    ///
    /// # Errors
    /// The configuration is refused, with the reason for the administrator.
    pub fn new(now: Now, setup: Setup) -> Result<Self, String> {
        let config = setup.reading.config().map_err(|refused| refused.to_string())?;
        let me = config.local.node;
        let services = Services::new(
            me,
            services::Config {
                votes: translate::votes(&config),
                tracked_votes: setup.stored_votes,
                has_run_no_resource_manager: setup.has_run_no_resource_manager,
                shown_addresses: translate::shown_addresses(&config),
            },
        )?;
        let knet = Kronosnet::new(now, &config, setup.seed);
        let totem = Totem::new(
            now,
            totem::Config {
                timing: translate::timing(&config),
                nodes: translate::nodes(&config),
                netmtu: translate::netmtu(&config, setup.datagram_overhead),
                ipv6: config.local.address.is_ipv6(),
                stored_ring_id: setup.stored_ring_id,
                is_over_knet: knet.is_some(),
                seed: setup.seed,
                ..totem::Config::new(me)
            },
        );
        let mut map = Map::new(&config);
        let resources = Resources::new(now, &mut map.store);
        let mut this = Self {
            me,
            routes: Routes::of(&config),
            knet,
            map,
            totem,
            fast_failover: FastFailover::new(me),
            services,
            config,
            writing: BTreeMap::new(),
            persists: 0,
            map_clients: std::collections::BTreeSet::new(),
            busy_since: BTreeMap::new(),
            counts: Counts::default(),
            foreign_log: foreign::ForeignLog::default(),
            resources,
            reloads: Reloads::new(setup.votes_on_reload),
            cluster_uid: setup.cluster_uid,
            leaving: false,
            link_is_up: None,
            is_applying: false,
            stopping: false,
            is_ready: false,
            installed: None,
            timers: TimerTable::new(),
            last_timer: None,
            out: VecDeque::new(),
        };
        if this.is_protected() && this.knet.is_none() {
            this.counts.protect();
        }
        this.begin(now);
        Ok(this)
    }

    /// This node.
    pub fn node(&self) -> Node {
        self.me
    }

    /// The ring.
    pub fn ring(&self) -> &Totem {
        &self.totem
    }

    /// The services.
    pub fn services(&self) -> &Services {
        &self.services
    }

    fn begin(&mut self, now: Now) {
        self.out.push_back(Output::Observe(sansio::observe::Event::RingUp));
        self.configure_knet(now);
        self.tell_addresses();
        self.say_start();
        self.watch_links(now);
        self.totem.handle(now, totem::Input::Interface { up: true });
        self.pump(now);
    }

    pub(crate) fn log(&mut self, part: &'static str, level: Level, text: impl Into<String>) {
        self.out.push_back(Output::Log { part, level, text: text.into() });
    }

    /// Said once when it comes, at the start with the first ring.
    pub(crate) fn say_up(&mut self) {
        if self.link_is_up.replace(true) == Some(true) {
            return;
        }
        let address = self.config.local.address;
        self.log("TOTEM", Level::Notice, format!("The network interface [{address}] is now up."));
    }

    /// The network has come or gone: the node is alone without it, and looks
    /// for the others with it.
    fn links(&mut self, now: Now, up: bool, why: &str) {
        if up {
            self.say_up();
        } else {
            self.link_is_up = Some(false);
            self.log("TOTEM", Level::Notice, format!("The network interface is down: {why}"));
        }
        self.totem.handle(now, totem::Input::Interface { up });
        self.watch_links(now);
    }

    /// In company the token says whether the network is there; alone it has to
    /// be looked at. Knet's sockets outlast their interfaces.
    pub(crate) fn watch_links(&mut self, now: Now) {
        let is_alone = self.totem.members().is_none_or(|members| members.len() < 2);
        if is_alone && self.knet.is_none() {
            let ms = self.config.totem.timing.downcheck_ms;
            self.timers.arm(Timer::Downcheck, now.mono + Duration::from_millis(ms.into()));
        } else {
            self.timers.disarm(Timer::Downcheck);
        }
    }

    fn datagram(&mut self, now: Now, from: IpAddr, bytes: Vec<u8>) {
        let is_foreign = self.warn_if_foreign(now, from, &bytes);
        if !self.routes.admits(from) || !self.is_addressee(&bytes) {
            return;
        }
        self.learn(from, &bytes);
        if is_foreign {
            self.totem.handle(now, totem::Input::Datagram(bytes.into()));
        } else {
            self.ring_datagram(now, from, bytes.into());
        }
    }

    pub(crate) fn ring_datagram(&mut self, now: Now, from: IpAddr, bytes: Bytes) {
        if totem::failure_detector::is_probe(&bytes) {
            return self.on_probe(now, from, &bytes);
        }
        let malformed = self.totem.malformed_datagrams();
        self.totem.handle(now, totem::Input::Datagram(bytes));
        if self.totem.malformed_datagrams() != malformed {
            self.warn_of_malformed(now, from);
        }
    }

    fn accepted(&mut self, now: Now, conn: Conn, name: &str, pid: u32) {
        let Some(service) = Service::named(name) else {
            let why = format!("unknown service {name}");
            return self.out.push_back(Output::Close { conn, why });
        };
        self.counts.accepted(conn, service, pid);
        if service == Service::CMAP {
            self.map_clients.insert(conn);
            self.map.service.accepted(conn);
            self.timers.arm_if_idle(Timer::Stats, now.mono + STATS_PERIOD);
            return;
        }
        self.services.handle(now, services::Input::Accepted { conn, service });
    }

    /// Reports a new connection once. corosync-notifyd takes the process name from this
    /// notification, so it waits for the name, or for the client's first action if none comes.
    fn announce_connection(&mut self, conn: Conn) {
        if self.counts.mark_announced(conn) {
            self.tell_of_connection(services::cmap::Event::Add, conn);
        }
    }

    /// Tells those who track the statistics that a connection's are new or gone.
    fn tell_of_connection(&mut self, event: services::cmap::Event, conn: Conn) {
        if self.map.service.tracks_stats() {
            self.announce_stats(event, self.counts.keys_of(conn));
        }
    }

    pub(crate) fn announce_stats(
        &mut self,
        event: services::cmap::Event,
        keys: impl IntoIterator<Item = (String, services::cmap::Value)>,
    ) {
        for (key, value) in keys {
            for output in self.map.service.stats_key_changed(event, &key, &value) {
                if let services::cmap::service::Output::Send { conn, frame } = output {
                    self.send(conn, frame);
                }
            }
        }
    }

    pub(crate) fn send(&mut self, conn: Conn, frame: Frame) {
        self.counts.frame(conn, &frame);
        self.out.push_back(Output::Frame { conn, frame });
    }

    fn frame(&mut self, now: Now, conn: Conn, frame: Frame) {
        self.announce_connection(conn);
        self.counts.frame(conn, &frame);
        if !self.map_clients.contains(&conn) {
            // A client that waits for each message makes no second request until the ring moves.
            let visit = self.totem.stats().orf_token_rx + self.totem.stats().mcast_tx;
            if self.busy_since.insert(conn, visit) == Some(visit) {
                self.totem.expect_more();
            }
            return self.services.handle(now, services::Input::Frame { conn, frame });
        }
        let seen = Seen::of(&self.totem, &self.counts, self.knet.as_ref(), now.mono);
        let outputs = self.map.service.request(conn, &frame, &mut self.map.store, &seen);
        self.map_wants(now, outputs);
        self.follow_permit(now, conn);
    }

    fn closed(&mut self, now: Now, conn: Conn) {
        self.announce_connection(conn);
        self.tell_of_connection(services::cmap::Event::Delete, conn);
        self.counts.closed(conn);
        self.busy_since.remove(&conn);
        if self.map_clients.remove(&conn) {
            self.map.service.closed(conn, &mut self.map.store);
            self.revoke_permit_of(now, conn);
        } else {
            self.services.handle(now, services::Input::Closed(conn));
        }
    }

    /// The machine, or who stopped this process, did not let it run.
    fn stood_still(&mut self, now: Now, ms: u64) {
        self.counts.stood_still(now, ms);
        let at_ms = now.wall.0 / 1_000_000;
        let limit = self.pause_limit().unwrap_or_default().as_millis();
        let text = format!(
            "Corosync main process was not scheduled (@{at_ms}) for {ms} ms (threshold is {limit} \
             ms). Consider token timeout increase."
        );
        self.log("MAIN", Level::Warning, text);
    }

    fn persisted(&mut self, now: Now, id: PersistId, errno: Option<i32>) {
        match (self.writing.remove(&id), errno) {
            (Some(Writer::Ring(id)), None) => {
                self.totem.handle(now, totem::Input::Persisted(id));
            }
            (Some(Writer::Ring(id)), Some(errno)) => {
                self.totem.handle(now, totem::Input::PersistFailed { id, errno });
            }
            (Some(Writer::Votes), errno) => {
                let written = errno.is_none();
                self.services.handle(now, services::Input::Persisted { written });
            }
            (None, _) => {}
        }
    }

    /// Leaves in good order: what the services have to say first, then the ring.
    pub(crate) fn leave(&mut self, now: Now) {
        if std::mem::replace(&mut self.leaving, true) {
            return;
        }
        self.services.leave(now);
        let has_last_words = self.config.quorum.as_ref().is_some_and(|q| q.allow_downscale);
        if has_last_words && self.totem.members().is_some() {
            self.timers.arm(Timer::Leave, now.mono + LEAVE_DELAY);
        } else {
            self.totem.handle(now, totem::Input::Leave);
        }
    }

    fn own_timeout(&mut self, now: Now) {
        let timer = self.timers.pop_due(now.mono);
        self.last_timer = timer.map(TimerId::name);
        match timer {
            Some(Timer::Stats) => {
                let seen = Seen::of(&self.totem, &self.counts, self.knet.as_ref(), now.mono);
                let outputs = self.map.service.poll_stats(&seen);
                self.map_wants(now, outputs);
                if !self.map_clients.is_empty() {
                    self.timers.arm(Timer::Stats, now.mono + STATS_PERIOD);
                }
            }
            Some(Timer::Downcheck) => {
                self.out.push_back(Output::LookAtLinks);
                self.watch_links(now);
            }
            Some(Timer::Leave) => self.totem.handle(now, totem::Input::Leave),
            Some(Timer::ReloadVote) => self.on_vote_timeout(now),
            None => {}
        }
    }
}

impl Core for Membership {
    type Input = Input<NoJob>;
    type Output = Output<NoJob>;

    fn handle(&mut self, now: Now, input: Input<NoJob>) {
        match input {
            Input::Datagram { link, from, bytes } if self.knet.is_some() => {
                self.knet_datagram(now, link, from.ip(), bytes);
            }
            Input::Datagram { from, bytes, .. } => self.datagram(now, from.ip(), bytes),
            Input::Accepted { conn, service, peer } => {
                self.accepted(now, conn, &service, peer.pid);
                if self.cluster_uid.is_some_and(|uid| ![0, uid].contains(&peer.uid)) {
                    self.services.restrict(conn);
                }
            }
            Input::Named { conn, process } => {
                self.counts.named(conn, process);
                self.announce_connection(conn);
            }
            Input::Machine(machine) => {
                self.resources.read(now, machine, &mut self.map.store);
            }
            Input::Frame { conn, frame } => self.frame(now, conn, frame),
            Input::Closed { conn, .. } => self.closed(now, conn),
            Input::Persisted(id) => self.persisted(now, id, None),
            Input::PersistFailed { id, errno } => self.persisted(now, id, Some(errno)),
            Input::Paused { ms } => {
                self.stood_still(now, ms);
                self.totem.handle(now, totem::Input::Paused { ms });
                // Before that the others have not given this node up, and no ring
                // would form to end what is said now.
                if ms >= u64::from(self.config.totem.timing.token_ms) {
                    self.services.handle(now, services::Input::Paused);
                }
            }
            Input::Counters(counters) => self.counts.of_driver(counters),
            Input::ConfigRead(read) => self.config_read(now, read),
            Input::Dialed { .. }
            | Input::DialFailed { .. }
            | Input::Listening(_)
            | Input::ListenFailed { .. }
            | Input::Incoming { .. } => {}
            Input::Links { up, why } => self.links(now, up, &why),
            Input::Refused(to) => self.on_refusal(now, to),
            Input::Reload => self.reload(None),
            Input::Stop if self.stops_pacemaker_first() => {}
            Input::Stop => {
                self.log("MAIN", Level::Notice, "Node was shut down by a signal");
                self.leave(now);
            }
            Input::Child { child, event } if self.nozzle_script_ended(child, &event) => {}
            Input::Child { child, event } => self.manager_ended(now, child, &event),
            // The driver bounds every queue; who does not read loses his connection.
            Input::Blocked(conn) => self.counts.blocked(conn, true),
            Input::Writable(conn) => self.counts.blocked(conn, false),
            Input::Connected { .. }
            | Input::Unit { .. }
            | Input::Process(_)
            | Input::FilesDone { .. }
            | Input::JobDone { .. }
            | Input::JobFailed { .. } => {}
        }
        self.pump(now);
    }

    fn handle_timeout(&mut self, now: Now) {
        let is_due = |at: Option<Mono>| at.is_some_and(|at| at <= now.mono);
        if is_due(self.totem.poll_timeout()) {
            self.totem.handle_timeout(now);
            self.last_timer = self.totem.last_timer();
        } else if is_due(self.services.poll_timeout()) {
            self.last_timer = self.services.handle_due(now);
        } else if is_due(self.resources.poll_timeout()) {
            self.resources.handle_timeout(now, &mut self.map.store);
            self.last_timer = None;
        } else if is_due(self.knet.as_ref().and_then(Kronosnet::poll_timeout)) {
            self.knet_timeout(now);
            self.last_timer = None;
        } else if is_due(self.fast_failover.poll_timeout()) {
            self.on_probe_timeout(now);
            self.last_timer = None;
        } else {
            self.own_timeout(now);
        }
        self.pump(now);
    }

    fn poll_output(&mut self) -> Option<Output<NoJob>> {
        self.out.pop_front()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        let inner = [
            self.totem.poll_timeout(),
            self.services.poll_timeout(),
            self.fast_failover.poll_timeout(),
        ];
        let links = self.knet.as_ref().and_then(Kronosnet::poll_timeout);
        let own = [self.resources.poll_timeout(), self.timers.next(), links];
        inner.into_iter().chain(own).flatten().min()
    }

    fn pause_limit(&self) -> Option<Duration> {
        Some(Duration::from_millis(u64::from(self.config.totem.timing.token_ms) / 2))
    }
}

impl Daemon for Membership {
    type Jobs = NoJob;
}

/// Its states are the ring's; its timers are those of all its parts.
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
