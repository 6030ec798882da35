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

use crate::kronosnet::{KnetStats, KnetTransport};

/// How many scheduling pauses are kept.
const MAX_PAUSES: usize = 10;
const NS_PER_MS: i64 = 1_000_000;

/// The counters that the daemon keeps itself. Totem and knet have their own.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Statistics {
    connections: BTreeMap<Conn, ConnectionStats>,
    closed_connections: u64,
    /// The newest first.
    pauses: VecDeque<SchedulingPause>,
    /// The driver's counters, as it has last reported them.
    driver_counters: Vec<(String, u64)>,
    /// The number of datagrams that were addressed to another node. `None` hides the key.
    misdirected: Option<u64>,
}

/// The statistics of one local client.
#[derive(Clone, Debug, PartialEq, Eq)]
struct ConnectionStats {
    service: Service,
    pid: u32,
    process: String,
    /// Whether the clients that track statistics have been notified of the connection.
    is_announced: bool,
    requests: u64,
    responses: u64,
    events: u64,
    /// Whether flow control is holding the client's requests back.
    is_throttled: bool,
    flow_control_changes: u64,
    /// Whether the driver is queueing output, because the client's buffer is full.
    is_blocked: bool,
    times_blocked: u64,
}

/// A period in which the process did not run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct SchedulingPause {
    /// The wall-clock time at which the pause was noticed.
    at_ms: u64,
    ms: u64,
}

impl Statistics {
    /// With protected udp or udpu, `stats.crypto.misdirected` exists from the start. With knet it
    /// appears with the first such datagram.
    pub(crate) fn new(shows_misdirected: bool) -> Self {
        Self { misdirected: shows_misdirected.then_some(0), ..Self::default() }
    }

    pub(crate) fn add_connection(&mut self, conn: Conn, service: Service, pid: u32) {
        let connection = ConnectionStats {
            service,
            pid,
            process: String::new(),
            is_announced: false,
            requests: 0,
            responses: 0,
            events: 0,
            is_throttled: false,
            flow_control_changes: 0,
            is_blocked: false,
            times_blocked: 0,
        };
        self.connections.insert(conn, connection);
    }

    pub(crate) fn set_process_name(&mut self, conn: Conn, process: String) {
        if let Some(connection) = self.connections.get_mut(&conn) {
            connection.process = process;
        }
    }

    /// Returns true the first time that it is called for a connection.
    pub(crate) fn mark_announced(&mut self, conn: Conn) -> bool {
        let connection = self.connections.get_mut(&conn);
        connection.is_some_and(|connection| !std::mem::replace(&mut connection.is_announced, true))
    }

    pub(crate) fn remove_connection(&mut self, conn: Conn) {
        if self.connections.remove(&conn).is_some() {
            self.closed_connections += 1;
        }
    }

    pub(crate) fn count_frame(&mut self, conn: Conn, frame: &Frame) {
        let Some(connection) = self.connections.get_mut(&conn) else { return };
        match frame.channel {
            Channel::Request => connection.requests += 1,
            Channel::Response => connection.responses += 1,
            Channel::Event => connection.events += 1,
        }
    }

    pub(crate) fn set_flow_control(&mut self, conn: Conn, level: u8) {
        if let Some(connection) = self.connections.get_mut(&conn) {
            connection.is_throttled = level > 0;
            connection.flow_control_changes += 1;
        }
    }

    pub(crate) fn set_blocked(&mut self, conn: Conn, blocked: bool) {
        if let Some(connection) = self.connections.get_mut(&conn) {
            connection.is_blocked = blocked;
            connection.times_blocked += u64::from(blocked);
        }
    }

    pub(crate) fn count_misdirected(&mut self) {
        *self.misdirected.get_or_insert(0) += 1;
    }

    pub(crate) fn set_driver_counters(&mut self, counters: Vec<(String, u64)>) {
        self.driver_counters = counters;
    }

    pub(crate) fn record_pause(&mut self, now: Now, ms: u64) {
        self.pauses.truncate(MAX_PAUSES - 1);
        let at_ms = u64::try_from(now.wall.0 / NS_PER_MS).unwrap_or(0);
        self.pauses.push_front(SchedulingPause { at_ms, ms });
    }

    pub(crate) fn clear_connections(&mut self) {
        self.closed_connections = 0;
        for connection in self.connections.values_mut() {
            connection.requests = 0;
            connection.responses = 0;
            connection.events = 0;
            connection.flow_control_changes = 0;
            connection.times_blocked = 0;
        }
    }

    pub(crate) fn clear_pauses(&mut self) {
        self.pauses.clear();
    }

    /// The keys of one connection, for the clients that track them.
    pub(crate) fn connection_keys(&self, conn: Conn) -> Vec<(String, Value)> {
        self.connections.get(&conn).map_or_else(Vec::new, |connection| connection.keys(conn))
    }

    fn keys(&self) -> impl Iterator<Item = (String, Value)> + '_ {
        let active = u64::try_from(self.connections.len()).unwrap_or(u64::MAX);
        let global = [("active", active), ("closed", self.closed_connections)];
        let global = global.map(|(name, n)| (format!("stats.ipcs.global.{name}"), Value::U64(n)));
        let pauses = self.pauses.iter().enumerate().flat_map(|(i, pause)| {
            let key = |name: &str| format!("stats.schedmiss.{i}.{name}");
            let at = (key("timestamp"), Value::U64(pause.at_ms));
            // Upstream shows the delay as a float, which is exact for pauses of up to four hours.
            #[allow(clippy::cast_precision_loss)]
            let delay = pause.ms as f32;
            [at, (key("delay"), Value::Float(delay))]
        });
        let connections = self.connections.iter().flat_map(|(conn, stats)| stats.keys(*conn));
        let driver = self.driver_counters.iter();
        let driver = driver.map(|(name, n)| (format!("stats.{name}"), Value::U64(*n)));
        let misdirected = self.misdirected;
        let misdirected =
            misdirected.map(|n| ("stats.crypto.misdirected".to_string(), Value::U64(n)));
        driver.chain(misdirected).chain(global).chain(pauses).chain(connections)
    }
}

impl ConnectionStats {
    /// The keys of this connection, with upstream's names. The connection's number replaces the
    /// address of upstream's connection object in them.
    fn keys(&self, conn: Conn) -> Vec<(String, Value)> {
        let Service(service) = self.service;
        let (pid, number) = (self.pid, conn.0);
        let values = [
            ("dispatched", Value::U64(self.events)),
            ("flow_control", Value::U32(self.is_throttled.into())),
            ("flow_control_count", Value::U64(self.flow_control_changes)),
            ("invalid_request", Value::U64(0)),
            ("overload", Value::U64(self.times_blocked)),
            ("procname", Value::text(&self.process)),
            ("queued", Value::U32(self.is_blocked.into())),
            ("queueing", Value::I32(self.is_blocked.into())),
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

/// All statistics at one moment, as cmap keys. The keys are built only if a client reads one.
pub(crate) struct StatsView<'a> {
    totem: &'a Totem,
    statistics: &'a Statistics,
    knet: Option<&'a KnetTransport>,
    now: Mono,
    /// All keys except those of knet's links.
    values: OnceCell<BTreeMap<String, Value>>,
    knet_stats: OnceCell<KnetStats>,
}

impl<'a> StatsView<'a> {
    pub(crate) fn new(
        totem: &'a Totem,
        statistics: &'a Statistics,
        knet: Option<&'a KnetTransport>,
        now: Mono,
    ) -> Self {
        Self { totem, statistics, knet, now, values: OnceCell::new(), knet_stats: OnceCell::new() }
    }

    fn knet_stats(&self) -> &KnetStats {
        self.knet_stats.get_or_init(|| self.knet.map(KnetTransport::stats).unwrap_or_default())
    }

    fn values(&self) -> &BTreeMap<String, Value> {
        self.values.get_or_init(|| {
            let mut values = totem_keys(self.totem, self.now);
            values.extend(self.statistics.keys().chain(self.knet_stats().handle_keys()));
            values
        })
    }
}

fn totem_keys(totem: &Totem, now: Mono) -> BTreeMap<String, Value> {
    let stats = totem.stats();
    let counters = stats.counters().into_iter();
    let mut values: BTreeMap<String, Value> =
        counters.map(|(name, value)| (format!("stats.srp.{name}"), Value::U64(value))).collect();
    let mut put = |key: &str, value: Value| values.insert(format!("stats.{key}"), value);
    let saturated = |value: u64| Value::U32(u32::try_from(value).unwrap_or(u32::MAX));
    let since = stats.token_received_at().map_or(0, |at| (now - at).as_millis());
    let averages = stats.averages();
    put("srp.time_since_token_last_received", Value::U64(u64::try_from(since).unwrap_or(u64::MAX)));
    put("srp.continuous_gather", Value::U32(stats.continuous_gather));
    put("srp.continuous_sendmsg_failures", Value::U32(0));
    put("srp.firewall_enabled_or_nic_failure", Value::U8(stats.is_firewall_likely().into()));
    put("srp.mtt_rx_token", saturated(averages.mtt_rx_token_ms));
    put("srp.avg_token_workload", saturated(averages.avg_token_workload_ms));
    put("srp.avg_backlog_calc", saturated(averages.avg_backlog_calc));
    put("pg.msg_queue_avail", Value::U32(0));
    put("pg.msg_reserved", Value::U32(0));
    values
}

impl Stats for StatsView<'_> {
    fn value(&self, key: &str) -> Option<Value> {
        self.values().get(key).cloned().or_else(|| {
            let first =
                self.knet_stats().link_keys_from(key).find(|(found, _)| found.as_str() >= key);
            first.filter(|(found, _)| found == key).map(|(_, value)| value)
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
        let mut links = self.knet_stats().link_keys_from(after.unwrap_or(prefix).max(prefix));
        let of_link = links.find(|(key, _)| RangeBounds::<str>::contains(&range, key.as_str()));
        let of_link = of_link.map(|(key, value)| (key, value.value_type()));
        let first = general.into_iter().chain(of_link).min_by(|a, b| a.0.cmp(&b.0));
        first.filter(|(key, _)| key.starts_with(prefix))
    }
}
