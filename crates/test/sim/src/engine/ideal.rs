//! Corosync's real services on the world's ideal ring, in place of totem.
//!
//! The daemon has no timer of its own. The engine takes its messages, orders them and decides
//! the memberships.

use std::collections::{BTreeSet, VecDeque};
use std::rc::Rc;
use std::time::Duration;

use corosync_conf::Config;
use corosync_conf::quorum::ExpectedVotes;
use corosync_conf::reload::{Change, plan};
use corosync_proto::{Group, MapValue, Output as ServiceOutput, Service, Status, SyncStep};
use membership::{ConfigSource, Setup};
use sansio::cluster::ring::{Configuration, ConfigurationKind};
use sansio::edge::{Conn, Input, Level, Output, PersistId};
use sansio::observe::{Event, Node, RingId};
use sansio::{Core, JobId, Mono, NoJob, Now};
use services::Services;
use services::cmap::stats::NoStats;
use services::cmap::{Store, Value};

use crate::Machine;

/// The exit status after `corosync-cfgtool -k`.
const EXIT_KILLED: u8 = 15;

/// A message of a service, with its header.
pub(crate) type RingMessage = (Group, Vec<u8>);

/// What the ring delivers.
#[derive(Debug)]
pub(crate) enum RingEvent {
    Messages { from: Node, messages: Rc<[RingMessage]> },
    Configuration(Box<Configuration>),
}

/// A Corosync daemon on the ideal ring.
pub struct IdealDaemon {
    config: Config,
    services: Services,
    store: Store,
    cmap: services::cmap::service::CmapService,
    cmap_clients: BTreeSet<Conn>,
    installed: Option<RingId>,
    /// Only `sync_queue` is sent from a new ring until the services have synchronized [TOTEM-9].
    is_synchronized: bool,
    sync_queue: Vec<RingMessage>,
    ordinary_queue: Vec<RingMessage>,
    /// For each pending read of the configuration, the local client that requested it.
    reloads: VecDeque<Option<Conn>>,
    is_reconfigured: bool,
    persists: u64,
    last_timer: Option<&'static str>,
    out: VecDeque<Output<&'static str>>,
}

impl IdealDaemon {
    pub(crate) fn new(now: Now, setup: Setup) -> Result<Self, String> {
        let config = setup.source.config().map_err(|refused| refused.to_string())?;
        let (votes, tracked_votes) = (votes(&config), setup.stored_votes);
        let services = services::Config {
            votequorum: votes,
            tracked_votes,
            is_idle: setup.is_idle,
            ..services::Config::default()
        };
        let mut store = Store::new();
        config.keys.iter().for_each(|(key, value)| set(&mut store, key, value.clone()));
        let mut daemon = Self {
            services: Services::new(config.local.node, services).map_err(|it| it.to_string())?,
            config,
            store,
            cmap: services::cmap::service::CmapService::new(),
            cmap_clients: BTreeSet::new(),
            installed: None,
            is_synchronized: false,
            sync_queue: Vec::new(),
            ordinary_queue: Vec::new(),
            reloads: VecDeque::new(),
            is_reconfigured: true,
            persists: 0,
            last_timer: None,
            out: [Output::Observe(Event::RingUp)].into(),
        };
        daemon.pump(now);
        Ok(daemon)
    }

    /// The configuration, once after the start and once after each reload.
    pub(crate) fn take_new_config(&mut self) -> Option<&Config> {
        std::mem::take(&mut self.is_reconfigured).then_some(&self.config)
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.services.is_idle()
    }

    /// The messages that may be sent on `ring` now, if there are any.
    pub(crate) fn sendable(&mut self, ring: RingId) -> Option<&mut Vec<RingMessage>> {
        let is_ordinary = self.is_synchronized && self.sync_queue.is_empty();
        let queue = if is_ordinary { &mut self.ordinary_queue } else { &mut self.sync_queue };
        (self.installed == Some(ring) && !queue.is_empty()).then_some(queue)
    }

    pub(crate) fn on_ring_event(&mut self, now: Now, event: RingEvent) {
        match event {
            RingEvent::Messages { from, messages } => {
                for (group, bytes) in messages.iter() {
                    self.services.deliver(now, *group, from, bytes);
                    self.pump(now);
                }
            }
            RingEvent::Configuration(configuration) => {
                self.is_synchronized = false;
                if configuration.kind == ConfigurationKind::Regular {
                    let (ring, members) = (configuration.ring, configuration.members.clone());
                    self.installed = Some(ring);
                    self.out.push_back(Output::Observe(Event::View { ring, members }));
                }
                self.services.handle(now, services::Input::Configuration(*configuration));
                self.pump(now);
            }
        }
    }

    fn pump(&mut self, now: Now) {
        while let Some(output) = self.services.poll_output() {
            self.perform(now, output);
        }
        let notices = self.cmap.notices(&mut self.store);
        self.send_cmap_frames(notices);
    }

    fn send_cmap_frames(&mut self, outputs: Vec<services::cmap::service::Output>) {
        for output in outputs {
            if let services::cmap::service::Output::Send { conn, frame } = output {
                self.out.push_back(Output::Frame { conn, frame });
            }
        }
    }

    fn perform(&mut self, now: Now, output: ServiceOutput) {
        match output {
            ServiceOutput::Mcast { group, bytes, .. } if self.services.is_synchronizing() => {
                self.sync_queue.push((group, bytes));
            }
            ServiceOutput::Mcast { group, bytes, .. } => self.ordinary_queue.push((group, bytes)),
            ServiceOutput::Frame { conn, frame } => {
                self.out.push_back(Output::Frame { conn, frame });
            }
            ServiceOutput::FlowControl { conn, level } => {
                self.out.push_back(Output::FlowControl { conn, level });
            }
            ServiceOutput::MapSet { key, value } => {
                let value = match value {
                    MapValue::U8(value) => Value::U8(value),
                    MapValue::U32(value) => Value::U32(value),
                    MapValue::Text(text) => Value::text(text),
                };
                set(&mut self.store, &key, value);
            }
            ServiceOutput::Persist { name, bytes } => {
                self.persists += 1;
                let (id, name) = (PersistId(self.persists), name.to_owned());
                self.out.push_back(Output::Persist { id, name, bytes });
            }
            ServiceOutput::Quorate(_) => self.observe_quorum(),
            ServiceOutput::Step { step: SyncStep::Process, .. } => {
                self.services.cmap_sync_done(now);
            }
            ServiceOutput::Synchronized(_) => {
                self.is_synchronized = true;
                self.observe_quorum();
                self.out.push_back(Output::Ready);
            }
            ServiceOutput::Reload { requester, .. } => self.request_config(requester),
            ServiceOutput::ReopenLogs { requester } => {
                let status = Status::Ok;
                self.services.handle(now, services::Input::LogsReopened { requester, status });
            }
            ServiceOutput::Shutdown => self.leave(now),
            ServiceOutput::Killed { .. } => self.out.push_back(Output::Exit { code: EXIT_KILLED }),
            ServiceOutput::Log { part, level, text } => {
                self.out.push_back(Output::Log { part, level, text });
            }
            ServiceOutput::Quorum(_)
            | ServiceOutput::Step { .. }
            | ServiceOutput::Deliver { .. }
            | ServiceOutput::Ballot { .. }
            | ServiceOutput::CryptoPhase { .. } => {}
        }
    }

    fn observe_quorum(&mut self) {
        let Some(ring) = self.installed else { return };
        let quorate = self.services.is_quorate();
        self.out.push_back(Output::Observe(Event::Quorum { ring, quorate }));
    }

    fn leave(&mut self, now: Now) {
        self.services.leave(now);
        self.out.extend([Output::Observe(Event::Left), Output::Exit { code: 0 }]);
    }

    fn request_config(&mut self, requester: Option<Conn>) {
        self.reloads.push_back(requester);
        self.out.push_back(Output::ReadConfig);
    }

    fn on_config_read(&mut self, now: Now, read: Result<Vec<u8>, String>) {
        let Some(requester) = self.reloads.pop_front() else { return };
        let mut status = Status::Ok;
        if let Err(why) = read.and_then(|bytes| self.reconfigure(now, &bytes)) {
            let text = format!("Unable to reload config file: {why}");
            self.out.push_back(Output::Log { part: "CFG", level: Level::Error, text });
            status = Status::InvalidParam;
        }
        if let Some(requester) = requester {
            self.services.handle(now, services::Input::Reloaded { requester, status });
        }
    }

    fn reconfigure(&mut self, now: Now, bytes: &[u8]) -> Result<(), String> {
        let reading = ConfigSource::decode(bytes).map_err(|why| why.to_string())?;
        let config = reading.config().map_err(|refused| refused.to_string())?;
        let plan = plan(&self.config, &self.config.keys, &config, reading.keys_differ);
        for change in plan.map_err(|refused| format!("{refused:?}"))?.changes {
            match change {
                // A client may have deleted the key already.
                Change::Delete(key) => _ = self.store.delete(&key),
                Change::Set(key, value) => set(&mut self.store, &key, value),
            }
        }
        if let Some(votes) = votes(&config) {
            self.services.reconfigure(now, &votes);
        }
        (self.config, self.is_reconfigured) = (config, true);
        Ok(())
    }

    fn token_ms(&self) -> u64 {
        self.config.totem.timing.token_ms.into()
    }
}

impl Machine for IdealDaemon {
    fn handle(&mut self, now: Now, input: Input<NoJob>) {
        use services::Input as ToServices;
        match input {
            Input::Accepted { conn, service, .. } => match Service::named(&service) {
                Some(Service::CMAP) => {
                    self.cmap_clients.insert(conn);
                    self.cmap.accepted(conn);
                }
                Some(service) => self.services.handle(now, ToServices::Accepted { conn, service }),
                None => unreachable!("the stack lists {service} as a service of Corosync"),
            },
            Input::Frame { conn, frame } if self.cmap_clients.contains(&conn) => {
                let outputs = self.cmap.request(conn, &frame, &mut self.store, &NoStats);
                self.send_cmap_frames(outputs);
            }
            Input::Frame { conn, frame } => {
                self.services.handle(now, ToServices::Frame { conn, frame });
            }
            Input::Closed { conn, .. } if self.cmap_clients.remove(&conn) => {
                self.cmap.closed(conn, &mut self.store);
            }
            Input::Closed { conn, .. } => self.services.handle(now, ToServices::Closed(conn)),
            Input::Persisted(_) | Input::PersistFailed { .. } => {
                let written = matches!(input, Input::Persisted(_));
                self.services.handle(now, ToServices::Persisted { written });
            }
            Input::Paused { ms } if ms >= self.token_ms() => {
                self.services.handle(now, ToServices::Paused);
            }
            Input::Reload => self.request_config(None),
            Input::ConfigRead(read) => self.on_config_read(now, read),
            Input::Stop => self.leave(now),
            _ => {}
        }
        self.pump(now);
    }

    fn end_job(&mut self, _: Now, _: JobId, _: Option<&str>) {}

    fn handle_timeout(&mut self, now: Now) {
        self.last_timer = self.services.handle_next_timeout(now);
        self.pump(now);
    }

    fn poll_output(&mut self) -> Option<Output<&'static str>> {
        self.out.pop_front()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        self.services.poll_timeout()
    }

    fn pause_limit(&self) -> Option<Duration> {
        Some(Duration::from_millis(self.token_ms() / 2))
    }

    fn state(&self) -> &'static str {
        if self.installed.is_some() { "operational" } else { "gather" }
    }

    fn last_timer(&self) -> Option<&'static str> {
        self.last_timer
    }

    fn as_ideal(&mut self) -> Option<&mut IdealDaemon> {
        Some(self)
    }
}

fn set(store: &mut Store, key: &str, value: Value) {
    store.set(key, value).expect("the configuration and the services use valid keys");
}

/// The settings of votequorum. No simulated cluster has a quorum device.
fn votes(config: &Config) -> Option<services::votequorum::Config> {
    let quorum = config.quorum.as_ref()?;
    let number = |key: &str| config.keys.u32(key).filter(|number| *number != 0);
    Some(services::votequorum::Config {
        nodes: config.local.position.map(|_| services::votequorum::NodeList {
            own_votes: quorum.votes,
            nodes: quorum.nodes,
            votes: quorum.nodes_votes,
        }),
        expected_votes: number("quorum.expected_votes"),
        votes: number("quorum.votes"),
        two_node: quorum.two_node,
        wait_for_all: quorum.wait_for_all,
        last_man_standing: quorum.last_man_standing,
        last_man_standing_window_ms: quorum.last_man_standing_window_ms,
        auto_tie_breaker: config.keys.u8("quorum.auto_tie_breaker").is_some_and(|on| on != 0),
        auto_tie_breaker_node: config.keys.text("quorum.auto_tie_breaker_node").map(str::to_owned),
        allow_downscale: quorum.allow_downscale,
        expected_votes_tracking: quorum.expected_votes_tracking,
        highest_seen: quorum.expected == ExpectedVotes::HighestSeen,
        device: None,
    })
}
