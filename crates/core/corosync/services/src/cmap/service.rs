//! Handles the requests of libcmap's clients, and notifies their trackers.

use std::collections::BTreeMap;

use corosync_proto::cmap::{
    self as ipc, Entry, GetReply, HandleReply, Map, Notification, RawValue, Request, RequestId,
};
use sansio::edge::{Channel, Conn, Frame};

use crate::cmap::stats::{self, Stats, StatsGroup};
use crate::cmap::{Event, Notice, Status, Store, TrackFlags, TrackerId, Value};

/// [CMAP-9] The limit for the open iterators of one connection, and likewise for its trackers.
pub const MAX_OPEN: usize = 4096;
/// The largest buffer that a get request may declare, so that the reply fits in 1 MiB.
const MAX_CAPACITY: usize = 1024 * 1024 - 256;

/// An action that the service requests from the daemon.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Send a reply or an event to a client.
    Send { conn: Conn, frame: Frame },
    /// A key has changed that the daemon itself tracks.
    Notify(Notice),
    /// Reset these statistics.
    Clear(StatsGroup),
    /// Log that a request was refused because of [`MAX_OPEN`].
    TooManyOpen,
}

/// The state of all cmap clients. The daemon owns the maps, and lends them for each request.
#[derive(Clone, Debug, Default)]
pub struct CmapService {
    clients: BTreeMap<Conn, Client>,
    /// The connection and the instance number of each tracker in the store that a client owns.
    owners: BTreeMap<TrackerId, (Conn, u64)>,
}

#[derive(Clone, Debug)]
struct Client {
    map: Map,
    last_handle: u64,
    iterations: BTreeMap<u64, Iteration>,
    subscriptions: BTreeMap<u64, Subscription>,
}

#[derive(Clone, Debug)]
struct Iteration {
    prefix: String,
    last_key: Option<String>,
}

/// A client's tracker. `instance` is the client's own number for it, which each event returns.
#[derive(Clone, Debug)]
enum Subscription {
    Icmap {
        tracker: TrackerId,
        instance: u64,
    },
    /// Statistics are computed on demand, so a change is found by comparing with the `last` value.
    Stats {
        key: Option<String>,
        flags: TrackFlags,
        instance: u64,
        last: Option<Value>,
    },
}

impl CmapService {
    pub fn new() -> Self {
        Self::default()
    }

    /// Registers a client that the daemon has authorized.
    pub fn accepted(&mut self, conn: Conn) {
        let (iterations, subscriptions) = (BTreeMap::new(), BTreeMap::new());
        let client = Client { map: Map::Icmap, last_handle: 0, iterations, subscriptions };
        self.clients.insert(conn, client);
    }

    /// Removes a client and its trackers.
    pub fn closed(&mut self, conn: Conn, store: &mut Store) {
        let Some(client) = self.clients.remove(&conn) else { return };
        for subscription in client.subscriptions.into_values() {
            self.unsubscribe(&subscription, store);
        }
    }

    /// Handles a request. [CMAP-9] An unknown one is ignored, and a malformed one gets
    /// `CS_ERR_INVALID_PARAM`. [CMAP-6] The notifications of a change precede its reply.
    pub fn request(
        &mut self,
        conn: Conn,
        frame: &Frame,
        store: &mut Store,
        stats: &dyn Stats,
    ) -> Vec<Output> {
        if !self.clients.contains_key(&conn) || frame.channel != Channel::Request {
            return Vec::new();
        }
        let Some(id) = RequestId::from_code(frame.id) else { return Vec::new() };
        let mut outputs = Vec::new();
        let result = match Request::decode(id, &frame.body) {
            Ok(request) => self.execute(conn, id, request, store, stats, &mut outputs),
            Err(_) => Err(Status::InvalidParam),
        };
        if result == Err(Status::NoResources) {
            outputs.push(Output::TooManyOpen);
        }
        outputs.extend(self.notices(store));
        let frame = result.unwrap_or_else(|status| ipc::error_reply(id, status));
        outputs.push(Output::Send { conn, frame });
        outputs
    }

    /// Drains the store's notices. The daemon calls this after it has changed keys itself.
    pub fn notices(&self, store: &mut Store) -> Vec<Output> {
        std::iter::from_fn(|| store.poll_notice()).map(|notice| self.route(notice)).collect()
    }

    /// Notifies the trackers of single statistics that have changed. The daemon calls this about
    /// once a second.
    pub fn poll_stats(&mut self, stats: &dyn Stats) -> Vec<Output> {
        let mut outputs = Vec::new();
        for (conn, client) in &mut self.clients {
            let events = client.subscriptions.values_mut().filter_map(|it| it.poll(stats));
            outputs.extend(events.map(|frame| Output::Send { conn: *conn, frame }));
        }
        outputs
    }

    /// Whether any client tracks statistics.
    pub fn tracks_stats(&self) -> bool {
        let is_stats = |it: &Subscription| matches!(it, Subscription::Stats { .. });
        self.clients.values().any(|client| client.subscriptions.values().any(is_stats))
    }

    /// Notifies the trackers of statistics that a key has been added or deleted.
    pub fn stats_key_changed(&self, event: Event, key: &str, value: &Value) -> Vec<Output> {
        let outputs = self.clients.iter().flat_map(|(conn, client)| {
            let subscriptions = client.subscriptions.values();
            let events = subscriptions.filter_map(|it| it.on_stats_key(event, key, value));
            events.map(|frame| Output::Send { conn: *conn, frame })
        });
        outputs.collect()
    }

    /// Returns the successful reply.
    fn execute(
        &mut self,
        conn: Conn,
        id: RequestId,
        request: Request<'_>,
        store: &mut Store,
        stats: &dyn Stats,
        outputs: &mut Vec<Output>,
    ) -> Result<Frame, Status> {
        // The lossy conversion cannot make an invalid key valid: a replacement character is invalid
        // in a key [CMAP-1], as are the bytes that it replaces.
        let text = |key: &[u8]| String::from_utf8_lossy(key).into_owned();
        let client = self.clients.get_mut(&conn).ok_or(Status::BadHandle)?;
        Ok(match request {
            Request::Set { key, .. } | Request::Delete { key } | Request::Adjust { key, .. } => {
                let cleared = modify(client.map, &text(key), request, store)?;
                outputs.extend(cleared.map(Output::Clear));
                ipc::ack(id)
            }
            Request::Get { key, capacity } => client.get(&text(key), capacity, store, stats)?,
            Request::IterInit { prefix } => HandleReply(client.iter_init(text(prefix))?).encode(id),
            Request::IterNext { handle } => client.iter_next(handle, store, stats)?.encode(),
            Request::IterFinalize { handle } => {
                client.iterations.remove(&handle).ok_or(Status::BadHandle)?;
                ipc::ack(id)
            }
            Request::TrackAdd { key, flags, instance } => {
                let handle = self.subscribe(conn, key.map(text), flags, instance, store, stats)?;
                HandleReply(handle).encode(id)
            }
            Request::TrackDelete { handle } => {
                let subscription = client.subscriptions.remove(&handle).ok_or(Status::BadHandle)?;
                self.unsubscribe(&subscription, store);
                HandleReply(subscription.instance()).encode(id)
            }
            Request::SetMap { map } => {
                client.select_map(map)?;
                ipc::ack(id)
            }
        })
    }

    /// Returns the new tracker's handle.
    fn subscribe(
        &mut self,
        conn: Conn,
        key: Option<String>,
        flags: TrackFlags,
        instance: u64,
        store: &mut Store,
        stats: &dyn Stats,
    ) -> Result<u64, Status> {
        let client = self.clients.get_mut(&conn).ok_or(Status::BadHandle)?;
        if client.subscriptions.len() >= MAX_OPEN {
            return Err(Status::NoResources);
        }
        let subscription = match client.map {
            Map::Icmap => {
                let tracker = store.track(key.as_deref(), flags)?;
                self.owners.insert(tracker, (conn, instance));
                Subscription::Icmap { tracker, instance }
            }
            Map::Stats => {
                stats::check_track_flags(flags)?;
                let last = key.as_deref().and_then(|key| stats.value(key));
                Subscription::Stats { key, flags, instance, last }
            }
        };
        let handle = client.new_handle();
        client.subscriptions.insert(handle, subscription);
        Ok(handle)
    }

    fn unsubscribe(&mut self, subscription: &Subscription, store: &mut Store) {
        if let Subscription::Icmap { tracker, .. } = subscription {
            let owner = self.owners.remove(tracker);
            debug_assert!(owner.is_some(), "every tracker of a client has an owner");
            // This cannot fail, because only the client's list refers to the tracker.
            let _ = store.untrack(*tracker);
        }
    }

    /// Addresses a notice to the client that owns its tracker, or to the daemon if no client does.
    fn route(&self, notice: Notice) -> Output {
        let Some(&(conn, instance)) = self.owners.get(&notice.tracker) else {
            return Output::Notify(notice);
        };
        let Notice { event, key, new, old, .. } = notice;
        Output::Send {
            conn,
            frame: notification(instance, event, &key, new.as_ref(), old.as_ref()),
        }
    }
}

impl Client {
    fn get(
        &self,
        key: &str,
        capacity: u64,
        store: &Store,
        stats: &dyn Stats,
    ) -> Result<Frame, Status> {
        let capacity = usize::try_from(capacity).ok().filter(|it| *it <= MAX_CAPACITY);
        let capacity = capacity.ok_or(Status::NoMemory)?;
        let value = match self.map {
            Map::Icmap => store.value(key).cloned(),
            Map::Stats => stats.value(key),
        };
        let value = value.ok_or(Status::NotExist)?;
        let mut buffer = value.to_bytes();
        let len = buffer.len();
        if capacity != 0 && capacity < len {
            return Err(Status::InvalidParam);
        }
        // The reply always has the size of the client's buffer.
        buffer.resize(capacity, 0);
        let value_type = Some(value.value_type());
        Ok(GetReply { value_type, len: len as u64, buffer: &buffer }.encode())
    }

    fn iter_init(&mut self, prefix: String) -> Result<u64, Status> {
        if self.iterations.len() >= MAX_OPEN {
            return Err(Status::NoResources);
        }
        let handle = self.new_handle();
        self.iterations.insert(handle, Iteration { prefix, last_key: None });
        Ok(handle)
    }

    fn iter_next(
        &mut self,
        handle: u64,
        store: &Store,
        stats: &dyn Stats,
    ) -> Result<Entry, Status> {
        let iteration = self.iterations.get_mut(&handle).ok_or(Status::BadHandle)?;
        let (prefix, after) = (iteration.prefix.as_str(), iteration.last_key.as_deref());
        let next = match self.map {
            Map::Icmap => {
                let next = store.next(prefix, after);
                next.map(|(key, value)| (key.to_owned(), value.wire_len(), value.value_type()))
            }
            // An iteration does not compute the statistics, so a string's length is reported as 0.
            Map::Stats => {
                let next = stats.next(prefix, after);
                next.map(|(key, it)| (key, it.fixed_len().unwrap_or(0), it))
            }
        };
        let (key, len, value_type) = next.ok_or(Status::NoSections)?;
        iteration.last_key = Some(key.clone());
        Ok(Entry { key: key.into_bytes(), value_len: len as u64, value_type: Some(value_type) })
    }

    /// Switches the client to another map. Open iterators and trackers belong to the current map,
    /// so they prevent a switch.
    fn select_map(&mut self, code: i32) -> Result<(), Status> {
        if !self.iterations.is_empty() || !self.subscriptions.is_empty() {
            return Err(Status::Busy);
        }
        self.map = Map::from_code(code).ok_or(Status::NotExist)?;
        Ok(())
    }

    fn new_handle(&mut self) -> u64 {
        self.last_handle += 1;
        self.last_handle
    }
}

impl Subscription {
    fn instance(&self) -> u64 {
        match self {
            Self::Icmap { instance, .. } | Self::Stats { instance, .. } => *instance,
        }
    }

    /// Returns the event for a single statistic that has changed since the last poll.
    fn poll(&mut self, stats: &dyn Stats) -> Option<Frame> {
        let Self::Stats { key: Some(key), flags, instance, last } = self else { return None };
        if flags.contains(TrackFlags::PREFIX) {
            return None;
        }
        let value = stats.value(key)?;
        if last.as_ref() == Some(&value) {
            return None;
        }
        *last = Some(value.clone());
        Some(stats_notification(*instance, Event::Modify, key, &value))
    }

    fn on_stats_key(&self, event: Event, changed: &str, value: &Value) -> Option<Frame> {
        let Self::Stats { key, flags, instance, .. } = self else { return None };
        let is_tracked = flags.matches(key.as_deref(), event, changed);
        is_tracked.then(|| stats_notification(*instance, event, changed, value))
    }
}

/// Executes a set, delete or adjust request for `key`. Returns the statistics to reset, if any.
fn modify(
    map: Map,
    key: &str,
    request: Request<'_>,
    store: &mut Store,
) -> Result<Option<StatsGroup>, Status> {
    let is_read_only = match map {
        Map::Icmap => store.is_read_only(key),
        Map::Stats => stats::is_read_only(key),
    };
    if is_read_only {
        return Err(Status::Access);
    }
    match (map, request) {
        (Map::Icmap, Request::Set { len, value, .. }) => {
            let value = value.value_type.and_then(|it| Value::from_client(it, len, &value.bytes));
            store.set(key, value.ok_or(Status::InvalidParam)?).map(|()| None)
        }
        (Map::Icmap, Request::Delete { .. }) => store.delete(key).map(|()| None),
        (Map::Icmap, Request::Adjust { step, .. }) => store.adjust(key, step).map(|()| None),
        (Map::Stats, Request::Set { .. }) => stats::cleared_by(key).map(Some),
        _ => Err(Status::NotSupported),
    }
}

/// Like upstream, sends a statistic's new value as the old one too.
fn stats_notification(instance: u64, event: Event, key: &str, value: &Value) -> Frame {
    notification(instance, event, key, Some(value), Some(value))
}

fn notification(
    instance: u64,
    event: Event,
    key: &str,
    new: Option<&Value>,
    old: Option<&Value>,
) -> Frame {
    let [new, old] = [new, old].map(|value| value.map(RawValue::from).unwrap_or_default());
    Notification { instance, key: key.as_bytes(), event, new, old }.encode()
}

#[cfg(test)]
mod tests;
