//! The configuration map (cmap) of the running daemon: its keys, its clients, and the changes of
//! keys that the daemon itself reacts to.

use std::collections::{BTreeMap, BTreeSet};

use corosync_conf::reload::Change;
use corosync_conf::{Config, Keys};
use corosync_proto::{MapValue, View};
use sansio::cluster::Node;
use sansio::edge::{Conn, Frame, Principal};
use services::cmap::service::{CmapService, Output as CmapOutput};
use services::cmap::stats::Stats;
use services::cmap::sync::{self, Message, Verdict, VersionCheck};
use services::cmap::{Event, Notice, Store, TrackFlags, TrackerId, Value, access};

const CANCEL_WAIT_FOR_ALL: &str = "quorum.cancel_wait_for_all";
const FORCE_GATHER: &str = "runtime.force_gather";
const DUMP_RECORDING: &str = "runtime.blackbox.dump_flight_data";
const DUMP_STATE: &str = "runtime.blackbox.dump_state";
/// The keys that an administrator sets to trigger an action.
const TRIGGER_KEYS: [&str; 3] = [FORCE_GATHER, DUMP_RECORDING, DUMP_STATE];

/// The number of each service, its name in cmap, and how many message types it has. Pload,
/// upstream's load test, is listed for the tools but is not implemented.
const SERVICES: [(u16, &str, u16); 8] = [
    (0, "cmap", 1),
    (1, "cfg", 5),
    (2, "cpg", 7),
    (3, "quorum", 0),
    (4, "pload", 2),
    (5, "votequorum", 4),
    (6, "mon", 0),
    (7, "wd", 0),
];

#[derive(Clone, Debug)]
pub(crate) struct ConfigMap {
    store: Store,
    service: CmapService,
    clients: BTreeSet<Conn>,
    /// Compares `totem.config_version` with that of the other members.
    version_check: VersionCheck,
    trackers: Trackers,
    /// A cache of the names of the message counters, by message ID and direction.
    counter_keys: BTreeMap<(i32, Direction), String>,
    /// Set while a reload changes the keys. The reload applies all settings together at its end.
    is_reloading: bool,
}

/// The daemon's own trackers.
#[derive(Clone, Debug)]
struct Trackers {
    uidgid: TrackerId,
    cancel_wait_for_all: TrackerId,
    config_version: TrackerId,
    logging: TrackerId,
    shutdown_timeout: TrackerId,
    totem_and_quorum: [TrackerId; 2],
    triggers: [TrackerId; 3],
}

/// What the daemon must do because a key has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reaction {
    /// Allow a user or group to connect, or stop allowing it.
    SetAccess(Principal, bool),
    CancelWaitForAll,
    /// Send the new `totem.config_version` to the other members.
    AnnounceVersion,
    /// Apply the keys below `totem.` and `quorum.`.
    ApplySettings,
    ApplyLogging,
    /// Apply `cfg.shutdown_timeout`, which is in milliseconds.
    SetShutdownTimeout(Option<u32>),
    /// Form a new ring.
    ForceGather,
    /// Save the flight recording.
    DumpRecording,
    /// Log the state of the ring and the services.
    DumpState,
}

/// Whether a service's message is received or sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Direction {
    Rx,
    Tx,
}

impl ConfigMap {
    pub(crate) fn new(config: &Config) -> Self {
        let mut store = Store::new();
        // Create the trackers first, so that the daemon also reacts to the keys from the files.
        let mut this = Self {
            trackers: Trackers::new(&mut store),
            store,
            service: CmapService::new(),
            clients: BTreeSet::new(),
            version_check: VersionCheck::new(),
            counter_keys: BTreeMap::new(),
            is_reloading: false,
        };
        for (key, value) in config.keys.iter() {
            this.set(key, value.clone());
        }
        this.add_service_keys(config.quorum.is_some());
        for key in TRIGGER_KEYS {
            this.set(key, Value::text("no"));
        }
        access::protect(&mut this.store).expect("nothing is protected yet");
        if config.quorum.is_some() {
            access::protect_votequorum(&mut this.store).expect("nothing of it is protected yet");
        }
        this
    }

    pub(crate) fn store(&self) -> &Store {
        &self.store
    }

    /// For the watchdog service, which keeps its settings and its state in cmap.
    pub(crate) fn store_mut(&mut self) -> &mut Store {
        &mut self.store
    }

    /// A copy of all keys, for comparison with a configuration.
    pub(crate) fn snapshot(&self) -> Keys {
        self.store.iter().map(|(key, value)| (key.to_owned(), value.clone())).collect()
    }

    /// Sets a key whose name is known to be valid: the daemon has built it, or the parser has
    /// checked it.
    pub(crate) fn set(&mut self, key: &str, value: Value) {
        self.store.set(key, value).unwrap_or_else(|status| unreachable!("{key}: {status}"));
    }

    /// Sets a key for a service.
    pub(crate) fn publish(&mut self, key: &str, value: MapValue) {
        let value = match value {
            MapValue::U8(value) => Value::U8(value),
            MapValue::U32(value) => Value::U32(value),
            MapValue::Text(text) => Value::text(text),
        };
        self.set(key, value);
    }

    /// Deletes a key if it exists.
    pub(crate) fn delete(&mut self, key: &str) {
        let _ = self.store.delete(key);
    }

    /// Counts a service's message under `runtime.services.`. Unknown types are not counted.
    pub(crate) fn count_message(&mut self, message: &[u8], direction: Direction) {
        let Ok((id, _)) = View::message(message) else { return };
        if let Some(key) = self.counter_keys.get(&(id, direction)) {
            let _ = self.store.increment(key, 1);
            return;
        }
        let (service, message_type) = (id >> 16, id & 0xffff);
        let entry = SERVICES.iter().find(|(number, ..)| i32::from(*number) == service);
        if let Some((_, name, _)) = entry {
            let key = direction.counter_key(name, message_type);
            if self.store.increment(&key, 1).is_ok() {
                self.counter_keys.insert((id, direction), key);
            }
        }
    }

    /// Changes the keys for a reload, and returns the notifications. The caller routes them, and
    /// then calls [`ConfigMap::end_reload`].
    pub(crate) fn begin_reload(&mut self, changes: Vec<Change>) -> Vec<CmapOutput> {
        debug_assert!(!self.is_reloading, "no reaction to a key starts a reload");
        self.is_reloading = true;
        for change in changes {
            match change {
                Change::Delete(key) => self.delete(&key),
                Change::Set(key, value) => self.set(&key, value),
            }
        }
        self.take_notifications()
    }

    pub(crate) fn end_reload(&mut self) {
        self.is_reloading = false;
    }

    /// The notifications of all changes since the last call, for clients and for the daemon.
    pub(crate) fn take_notifications(&mut self) -> Vec<CmapOutput> {
        self.service.notices(&mut self.store)
    }

    /// What the daemon must do about a notification from one of its own trackers.
    pub(crate) fn react(&mut self, notice: &Notice) -> Option<Reaction> {
        let (trackers, tracker) = (&self.trackers, notice.tracker);
        if tracker == trackers.uidgid {
            let (account, id) = account_of_key(&notice.key)?;
            return Some(Reaction::SetAccess(account, self.is_allowed(account, id)));
        }
        if tracker == trackers.config_version {
            self.version_check.changed(&self.store);
            return Some(Reaction::AnnounceVersion);
        }
        if tracker == trackers.logging {
            return (!self.is_reloading).then_some(Reaction::ApplyLogging);
        }
        if tracker == trackers.shutdown_timeout {
            return Some(Reaction::SetShutdownTimeout(notice.new.as_ref().and_then(Value::as_u32)));
        }
        if trackers.totem_and_quorum.contains(&tracker) && notice.key != CANCEL_WAIT_FOR_ALL {
            return (!self.is_reloading).then_some(Reaction::ApplySettings);
        }
        if trackers.triggers.contains(&tracker) {
            return self.react_to_trigger(&notice.key);
        }
        let is_cancelled = tracker == trackers.cancel_wait_for_all
            && notice.new.as_ref().and_then(Value::as_u8) == Some(1);
        if is_cancelled {
            self.set(CANCEL_WAIT_FOR_ALL, Value::U8(0));
        }
        is_cancelled.then_some(Reaction::CancelWaitForAll)
    }

    /// Maps a change of a trigger key to its action. Only `runtime.force_gather` is then reset to
    /// "no", because scripts write a new value to the other keys each time.
    fn react_to_trigger(&mut self, key: &str) -> Option<Reaction> {
        if self.store.text(key) == Some("no") {
            return None;
        }
        match key {
            FORCE_GATHER => {
                self.set(key, Value::text("no"));
                Some(Reaction::ForceGather)
            }
            DUMP_RECORDING => Some(Reaction::DumpRecording),
            _ => Some(Reaction::DumpState),
        }
    }

    /// Whether a user or group may connect. The files allow it with a key below `uidgid.config.`,
    /// and clients with one below `uidgid.`. Either is enough.
    fn is_allowed(&self, account: Principal, id: u32) -> bool {
        let kind = if matches!(account, Principal::User(_)) { "uid" } else { "gid" };
        ["uidgid", "uidgid.config"].iter().any(|prefix| {
            let value = self.store.value(&format!("{prefix}.{kind}.{id}"));
            value.and_then(Value::as_u8) == Some(1)
        })
    }

    fn add_service_keys(&mut self, has_votequorum: bool) {
        for (number, name, message_types) in SERVICES {
            if name == "votequorum" && !has_votequorum {
                continue;
            }
            let prefix = format!("internal_configuration.service.{number}");
            self.set(&format!("{prefix}.name"), Value::text(format!("corosync_{name}")));
            self.set(&format!("{prefix}.ver"), Value::U32(0));
            self.set(&format!("runtime.services.{name}.service_id"), Value::U16(number));
            for message_type in 0..message_types {
                for direction in [Direction::Rx, Direction::Tx] {
                    self.set(&direction.counter_key(name, message_type.into()), Value::U64(0));
                }
            }
        }
    }
}

/// The clients of the cmap service. Those of the other services belong to `services::Services`.
impl ConfigMap {
    pub(crate) fn add_client(&mut self, conn: Conn) {
        self.clients.insert(conn);
        self.service.accepted(conn);
    }

    /// Returns whether the connection was a cmap client.
    pub(crate) fn remove_client(&mut self, conn: Conn) -> bool {
        let is_client = self.clients.remove(&conn);
        if is_client {
            self.service.closed(conn, &mut self.store);
        }
        is_client
    }

    pub(crate) fn is_client(&self, conn: Conn) -> bool {
        self.clients.contains(&conn)
    }

    pub(crate) fn has_clients(&self) -> bool {
        !self.clients.is_empty()
    }

    pub(crate) fn on_request(
        &mut self,
        conn: Conn,
        frame: &Frame,
        stats: &dyn Stats,
    ) -> Vec<CmapOutput> {
        self.service.request(conn, frame, &mut self.store, stats)
    }

    /// Whether any client tracks statistics.
    pub(crate) fn tracks_stats(&self) -> bool {
        self.service.tracks_stats()
    }

    /// The notifications of tracked statistics that have changed since the last call.
    pub(crate) fn poll_stats(&mut self, stats: &dyn Stats) -> Vec<CmapOutput> {
        self.service.poll_stats(stats)
    }

    /// The notifications for the clients that track statistics keys which are added or deleted.
    pub(crate) fn stats_notifications(
        &self,
        event: Event,
        keys: impl IntoIterator<Item = (String, Value)>,
    ) -> Vec<(Conn, Frame)> {
        let outputs = keys
            .into_iter()
            .flat_map(|(key, value)| self.service.stats_key_changed(event, &key, &value));
        let frames = outputs.filter_map(|output| match output {
            CmapOutput::Send { conn, frame } => Some((conn, frame)),
            _ => None,
        });
        frames.collect()
    }
}

/// The cmap service's part in a synchronization: the members compare `totem.config_version`.
impl ConfigMap {
    /// Starts the comparison. `continuing` is the number of members that come from this node's
    /// previous ring.
    pub(crate) fn begin_version_check(&mut self, continuing: usize) {
        self.version_check.begin(&self.store, continuing);
    }

    pub(crate) fn on_version_message(&mut self, me: Node, from: Node, message: &Message) {
        self.version_check.received(&mut self.store, me, from, message);
    }

    pub(crate) fn end_version_check(&mut self) -> Verdict {
        self.version_check.activate()
    }
}

impl Trackers {
    fn new(store: &mut Store) -> Self {
        const SET: TrackFlags = TrackFlags::ADD.union(TrackFlags::MODIFY);
        const ANY: TrackFlags = TrackFlags::ALL_EVENTS;
        const PREFIX: TrackFlags = TrackFlags::PREFIX;
        let mut track = |key: &str, events| store.track(Some(key), events).expect("known flags");
        Self {
            uidgid: track("uidgid.", ANY | PREFIX),
            cancel_wait_for_all: track(CANCEL_WAIT_FOR_ALL, SET),
            config_version: track(sync::CONFIG_VERSION, ANY),
            logging: track("logging.", ANY | PREFIX),
            shutdown_timeout: track("cfg.shutdown_timeout", ANY),
            totem_and_quorum: [track("totem.", ANY | PREFIX), track("quorum.", ANY | PREFIX)],
            triggers: TRIGGER_KEYS.map(|key| track(key, ANY)),
        }
    }
}

impl Direction {
    fn counter_key(self, service: &str, message_type: i32) -> String {
        let direction = if self == Self::Rx { "rx" } else { "tx" };
        format!("runtime.services.{service}.{message_type}.{direction}")
    }
}

/// The user or group that a key below `uidgid.` is about, and its ID.
fn account_of_key(key: &str) -> Option<(Principal, u32)> {
    let name = key.strip_prefix("uidgid.")?;
    let name = name.strip_prefix("config.").unwrap_or(name);
    let (kind, id) = name.split_once('.')?;
    let id = id.parse().ok()?;
    match kind {
        "uid" => Some((Principal::User(id), id)),
        "gid" => Some((Principal::Group(id), id)),
        _ => None,
    }
}
