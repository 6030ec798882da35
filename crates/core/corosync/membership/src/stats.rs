//! The statistics that `corosync-cmapctl -m stats` shows.

use std::cell::OnceCell;
use std::collections::{BTreeMap, VecDeque};
use std::ops::{Bound, RangeBounds};

use corosync_proto::Service;
use sansio::edge::{Channel, Conn, Frame};
use sansio::{Mono, Now};
use services::cmap::stats::Stats;
use services::cmap::{Type, Value};
use totem::Totem;

use crate::kronosnet::{KnetStats, Kronosnet};

/// Pauses of the process that are remembered.
const MISSES: usize = 10;
const NS_PER_MS: i64 = 1_000_000;

/// A local connection, as far as statistics go.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Connection {
    service: Service,
    pid: u32,
    process: String,
    /// Whether trackers have been notified of it.
    is_announced: bool,
    requests: u64,
    responses: u64,
    events: u64,
    /// Requests are held back.
    held: bool,
    holds: u64,
    /// More waits for the client than its channel takes.
    blocked: bool,
    blocks: u64,
}

/// A time that the process stood still.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Miss {
    at_ms: u64,
    ms: u64,
}

/// What the daemon counts itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Counts {
    connections: BTreeMap<Conn, Connection>,
    closed: u64,
    /// The newest first.
    misses: VecDeque<Miss>,
    /// What the driver counts, as it was told last.
    of_driver: Vec<(String, u64)>,
    /// Protected datagrams that were sent to another node, and came here; None:
    /// nothing is protected.
    misdirected: Option<u64>,
}

impl Counts {
    pub(crate) fn accepted(&mut self, conn: Conn, service: Service, pid: u32) {
        let connection = Connection {
            service,
            pid,
            process: String::new(),
            is_announced: false,
            requests: 0,
            responses: 0,
            events: 0,
            held: false,
            holds: 0,
            blocked: false,
            blocks: 0,
        };
        self.connections.insert(conn, connection);
    }

    pub(crate) fn named(&mut self, conn: Conn, process: String) {
        if let Some(connection) = self.connections.get_mut(&conn) {
            connection.process = process;
        }
    }

    /// Returns true the first time that it is called for a connection.
    pub(crate) fn mark_announced(&mut self, conn: Conn) -> bool {
        let connection = self.connections.get_mut(&conn);
        connection.is_some_and(|connection| !std::mem::replace(&mut connection.is_announced, true))
    }

    pub(crate) fn closed(&mut self, conn: Conn) {
        if self.connections.remove(&conn).is_some() {
            self.closed += 1;
        }
    }

    pub(crate) fn frame(&mut self, conn: Conn, frame: &Frame) {
        let Some(connection) = self.connections.get_mut(&conn) else { return };
        match frame.channel {
            Channel::Request => connection.requests += 1,
            Channel::Response => connection.responses += 1,
            Channel::Event => connection.events += 1,
        }
    }

    pub(crate) fn flow_control(&mut self, conn: Conn, level: u8) {
        if let Some(connection) = self.connections.get_mut(&conn) {
            connection.held = level > 0;
            connection.holds += 1;
        }
    }

    pub(crate) fn blocked(&mut self, conn: Conn, blocked: bool) {
        if let Some(connection) = self.connections.get_mut(&conn) {
            connection.blocked = blocked;
            connection.blocks += u64::from(blocked);
        }
    }

    /// Datagrams are protected from now on.
    pub(crate) fn protect(&mut self) {
        self.misdirected = Some(0);
    }

    pub(crate) fn misdirected(&mut self) {
        *self.misdirected.get_or_insert(0) += 1;
    }

    pub(crate) fn of_driver(&mut self, counters: Vec<(String, u64)>) {
        self.of_driver = counters;
    }

    pub(crate) fn stood_still(&mut self, now: Now, ms: u64) {
        self.misses.truncate(MISSES - 1);
        let at_ms = u64::try_from(now.wall.0 / NS_PER_MS).unwrap_or(0);
        self.misses.push_front(Miss { at_ms, ms });
    }

    pub(crate) fn clear_connections(&mut self) {
        self.closed = 0;
        for connection in self.connections.values_mut() {
            connection.requests = 0;
            connection.responses = 0;
            connection.events = 0;
            connection.holds = 0;
            connection.blocks = 0;
        }
    }

    pub(crate) fn clear_misses(&mut self) {
        self.misses.clear();
    }

    /// The keys of one connection, for those who track them.
    pub(crate) fn keys_of(&self, conn: Conn) -> Vec<(String, Value)> {
        self.connections.get(&conn).map_or_else(Vec::new, |connection| connection.shown(conn))
    }

    fn shown(&self) -> impl Iterator<Item = (String, Value)> + '_ {
        let active = u64::try_from(self.connections.len()).unwrap_or(u64::MAX);
        let global = [("active", active), ("closed", self.closed)];
        let global = global.map(|(name, n)| (format!("stats.ipcs.global.{name}"), Value::U64(n)));
        let misses = self.misses.iter().enumerate().flat_map(|(i, miss)| {
            let key = |name: &str| format!("stats.schedmiss.{i}.{name}");
            let at = (key("timestamp"), Value::U64(miss.at_ms));
            // No pause is so long that a float cannot tell it.
            #[allow(clippy::cast_precision_loss)]
            let delay = miss.ms as f32;
            [at, (key("delay"), Value::Float(delay))]
        });
        let connections = self.connections.iter().flat_map(|(conn, c)| c.shown(*conn));
        let of_driver = self.of_driver.iter();
        let of_driver = of_driver.map(|(name, n)| (format!("stats.{name}"), Value::U64(*n)));
        let misdirected = self.misdirected;
        let misdirected =
            misdirected.map(|n| ("stats.crypto.misdirected".to_string(), Value::U64(n)));
        of_driver.chain(misdirected).chain(global).chain(misses).chain(connections)
    }
}

impl Connection {
    /// By the reference's names; where it has an address in its memory, there
    /// is the connection's number.
    fn shown(&self, conn: Conn) -> Vec<(String, Value)> {
        let Service(service) = self.service;
        let (pid, number) = (self.pid, conn.0);
        let values = [
            ("dispatched", Value::U64(self.events)),
            ("flow_control", Value::U32(self.held.into())),
            ("flow_control_count", Value::U64(self.holds)),
            ("invalid_request", Value::U64(0)),
            ("overload", Value::U64(self.blocks)),
            ("procname", Value::text(&self.process)),
            ("queued", Value::U32(self.blocked.into())),
            ("queueing", Value::I32(self.blocked.into())),
            ("recv_retries", Value::U64(0)),
            ("requests", Value::U64(self.requests)),
            ("responses", Value::U64(self.responses)),
            ("send_retries", Value::U64(0)),
            ("sent", Value::U32(0)),
        ];
        let key = |name: &str| format!("stats.ipcs.service{service}.{pid}.{number:#x}.{name}");
        values.into_iter().map(|(name, value)| (key(name), value)).collect()
    }
}

/// All statistics at one moment; put together when somebody asks for one.
pub(crate) struct Seen<'a> {
    totem: &'a Totem,
    counts: &'a Counts,
    knet: Option<&'a Kronosnet>,
    now: Mono,
    values: OnceCell<BTreeMap<String, Value>>,
    of_knet: OnceCell<KnetStats>,
}

impl<'a> Seen<'a> {
    pub(crate) fn of(
        totem: &'a Totem,
        counts: &'a Counts,
        knet: Option<&'a Kronosnet>,
        now: Mono,
    ) -> Self {
        Self { totem, counts, knet, now, values: OnceCell::new(), of_knet: OnceCell::new() }
    }

    fn of_knet(&self) -> &KnetStats {
        self.of_knet.get_or_init(|| self.knet.map(KnetStats::of).unwrap_or_default())
    }

    fn values(&self) -> &BTreeMap<String, Value> {
        self.values.get_or_init(|| {
            let mut values = of_ring(self.totem, self.now);
            values.extend(self.counts.shown().chain(self.of_knet().handle()));
            values
        })
    }
}

fn of_ring(totem: &Totem, now: Mono) -> BTreeMap<String, Value> {
    let stats = totem.stats();
    let counters = stats.counters().into_iter();
    let mut values: BTreeMap<String, Value> =
        counters.map(|(name, value)| (format!("stats.srp.{name}"), Value::U64(value))).collect();
    let mut put = |key: &str, value: Value| values.insert(format!("stats.{key}"), value);
    let short = |value: u64| Value::U32(u32::try_from(value).unwrap_or(u32::MAX));
    let since = stats.token_received_at().map_or(0, |at| (now - at).as_millis());
    let averages = stats.averages();
    put("srp.time_since_token_last_received", Value::U64(u64::try_from(since).unwrap_or(u64::MAX)));
    put("srp.continuous_gather", Value::U32(stats.continuous_gather));
    put("srp.continuous_sendmsg_failures", Value::U32(0));
    put("srp.firewall_enabled_or_nic_failure", Value::U8(stats.is_firewall_likely().into()));
    put("srp.mtt_rx_token", short(averages.mtt_rx_token_ms));
    put("srp.avg_token_workload", short(averages.avg_token_workload_ms));
    put("srp.avg_backlog_calc", short(averages.avg_backlog_calc));
    put("pg.msg_queue_avail", Value::U32(0));
    put("pg.msg_reserved", Value::U32(0));
    values
}

impl Stats for Seen<'_> {
    fn value(&self, key: &str) -> Option<Value> {
        self.values().get(key).cloned().or_else(|| {
            let first = self.of_knet().links_from(key).find(|(own, _)| own.as_str() >= key);
            first.filter(|(own, _)| own == key).map(|(_, value)| value)
        })
    }

    fn next(&self, prefix: &str, after: Option<&str>) -> Option<(String, Type)> {
        let from = match after {
            Some(after) if after >= prefix => Bound::Excluded(after),
            Some(_) | None => Bound::Included(prefix),
        };
        let range = (from, Bound::Unbounded);
        let general = self.values().range::<str, _>(range).next();
        let general = general.map(|(key, value)| (key.clone(), value.value_type()));
        let mut links = self.of_knet().links_from(after.unwrap_or(prefix).max(prefix));
        let of_link = links.find(|(key, _)| RangeBounds::<str>::contains(&range, key.as_str()));
        let of_link = of_link.map(|(key, value)| (key, value.value_type()));
        let first = general.into_iter().chain(of_link).min_by(|a, b| a.0.cmp(&b.0));
        first.filter(|(key, _)| key.starts_with(prefix))
    }
}
