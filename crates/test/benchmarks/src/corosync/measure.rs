//! Measures a ring's throughput, latency, formation, membership changes and idle cost.

use std::collections::BTreeMap;
use std::time::Duration;

use lab::Stack;

use super::clock;
use super::options::Options;
use super::ring::{ALL, NODES, Ring};

/// The message sizes whose latency is measured.
pub(super) const PING_SIZES: [usize; 3] = [64, 1 << 10, 40_000];

/// The node that is killed or leaves. It is not the ring's representative.
const VICTIM: u32 = NODES;
const SIGKILL: i32 = 9;
const SIGTERM: i32 = 15;
/// The delay before a membership change, so that the previous joins have completed.
const SETTLE: Duration = Duration::from_millis(300);
/// Between the last load and the measurement of memory.
const REST: Duration = Duration::from_secs(3);
/// A tenth of the token's rotation time in an idle ring.
const PHASE: Duration = Duration::from_micros(18_200);

/// Deliveries of one load, per node and second.
#[derive(Clone, Copy, Debug)]
pub(super) struct Rate {
    pub(super) messages: f64,
    pub(super) megabytes: f64,
    /// The CPU time of all three daemons for each delivered message, in µs.
    pub(super) daemons_us: f64,
    /// The same for the three clients.
    pub(super) clients_us: f64,
    /// Longest time without a delivery on any node.
    pub(super) gap: Duration,
}

/// All results of one stack.
pub(super) struct Measured {
    pub(super) stack: Stack,
    /// By size and number of writers.
    pub(super) rates: BTreeMap<(usize, u32), Vec<Rate>>,
    /// Median and 99th percentile, by size.
    pub(super) pings: BTreeMap<usize, Vec<(Duration, Duration)>>,
    /// From the start of all daemons to the complete ring.
    pub(super) cold_starts: Vec<Duration>,
    /// The times from a kill or leave until clients are notified, by the row's label.
    pub(super) changes: BTreeMap<&'static str, Vec<Duration>>,
    /// Each node's CPU use, as a fraction of one core.
    pub(super) idle: Vec<f64>,
    /// Each node's PSS in bytes while idle. `pss_loaded` is the same after the loads.
    pub(super) pss_idle: Vec<u64>,
    pub(super) pss_loaded: Vec<u64>,
}

impl Measured {
    pub(super) fn new(stack: Stack) -> Self {
        Self {
            stack,
            rates: BTreeMap::new(),
            pings: BTreeMap::new(),
            cold_starts: Vec::new(),
            changes: BTreeMap::new(),
            idle: Vec::new(),
            pss_idle: Vec::new(),
            pss_loaded: Vec::new(),
        }
    }

    /// The stack's name in the report.
    pub(super) fn name(&self) -> &'static str {
        match self.stack {
            Stack::Reference => "corosync",
            Stack::Ours => "ours",
        }
    }
}

/// Throughput and latency.
pub(super) fn load(options: &Options, ring: &Ring, results: &mut Measured) -> Result<(), String> {
    for size in PING_SIZES.into_iter().filter(|_| options.pings > 0) {
        let took = ring.ping(size, options.pings)?;
        results.pings.entry(size).or_default().push(took);
    }
    for size in &options.sizes {
        for writers in &options.writers {
            let rate = rate(options, ring, *size, *writers)?;
            eprintln!(
                "  {size} B, {writers} senders: {:.0} messages/s, daemons {:.2} µs, clients {:.2} µs",
                rate.messages, rate.daemons_us, rate.clients_us
            );
            results.rates.entry((*size, *writers)).or_default().push(rate);
        }
    }
    std::thread::sleep(REST);
    for node in ALL {
        results.pss_loaded.push(ring.pss(node)?);
    }
    Ok(())
}

fn rate(options: &Options, ring: &Ring, size: usize, writers: u32) -> Result<Rate, String> {
    let window = options.window;
    let (counters, daemons) = ring.flood(size, writers, window, options.all_receive)?;
    let clients = counters.len() as f64;
    let per_node = |total: u64| total as f64 / clients / window.as_secs_f64();
    let messages = per_node(counters.iter().map(|c| c.messages).sum());
    let all = counters.iter().map(|c| c.all).sum::<u64>() as f64 / clients;
    let clients: Duration = counters.iter().map(|c| c.cpu).sum();
    let each = |cpu: Duration| cpu.as_secs_f64() * 1e6 / all;
    Ok(Rate {
        messages,
        daemons_us: each(daemons),
        clients_us: each(clients),
        megabytes: per_node(counters.iter().map(|c| c.bytes).sum()) / 1e6,
        gap: counters.iter().map(|c| c.gap).max().unwrap_or_default(),
    })
}

pub(super) fn formation(
    options: &Options,
    ring: &Ring,
    results: &mut Measured,
) -> Result<(), String> {
    eprintln!("cold starts: {}", results.name());
    results.cold_starts =
        (0..options.changes).map(|_| ring.cold_start()).collect::<Result<_, _>>()?;
    Ok(())
}

/// Measures how long a new ring takes to form after a node is killed or leaves.
pub(super) fn membership(
    options: &Options,
    ring: &Ring,
    results: &mut Measured,
) -> Result<(), String> {
    for change in 0..options.changes {
        eprintln!("membership change {} of {}: {}", change + 1, options.changes, results.name());
        for (how, signal, quorum, group) in [
            ("kill -9", SIGKILL, "kill -9: quorum", "kill -9: group"),
            ("clean leave", SIGTERM, "clean leave: quorum", "clean leave: group"),
        ] {
            let (quorum_time, group_time) =
                remove_victim(ring, signal, change).map_err(|why| format!("{how}: {why}"))?;
            results.changes.entry(quorum).or_default().push(quorum_time);
            results.changes.entry(group).or_default().push(group_time);
            ring.start_daemon(VICTIM)?;
            ring.wait_for_full_ring()?;
        }
    }
    Ok(())
}

/// Signals the victim. Returns the times until the last survivor received its quorum notification
/// and its CPG notification.
fn remove_victim(ring: &Ring, signal: i32, change: u32) -> Result<(Duration, Duration), String> {
    let watches = ALL.iter().map(|node| ring.watch(*node)).collect::<Result<Vec<_>, _>>()?;
    for watch in &watches {
        watch.wait_for_notifications(["quorum"], NODES, Duration::ZERO)?;
    }
    // Wait for the clients to join their group. The token of an idle ring is held most of the time,
    // so vary the delay to hit a different point of its rotation with each change.
    std::thread::sleep(SETTLE + PHASE * (change * 7 % 10));
    let at = ring.signal(VICTIM, signal)?;
    let (mut quorum, mut group) = (Duration::ZERO, Duration::ZERO);
    for watch in watches.iter().take(VICTIM as usize - 1) {
        let [quorum_time, group_time] =
            watch.wait_for_notifications(["quorum", "group"], NODES - 1, at)?;
        (quorum, group) = (quorum.max(quorum_time - at), group.max(group_time - at));
    }
    Ok((quorum, group))
}

/// Measures the idle cost of both rings at the same time.
pub(super) fn idle(
    options: &Options,
    rings: &[Ring; 2],
    results: &mut [Measured; 2],
) -> Result<(), String> {
    // Let the activity from forming the rings finish.
    std::thread::sleep(Duration::from_secs(2));
    eprintln!("idle for {} s", options.idle.as_secs());
    let cpu = |ring: &Ring| ALL.iter().map(|node| ring.cpu(*node)).collect::<Result<Vec<_>, _>>();
    let start = clock::now();
    let before = [cpu(&rings[0])?, cpu(&rings[1])?];
    std::thread::sleep(options.idle);
    let after = [cpu(&rings[0])?, cpu(&rings[1])?];
    let took = (clock::now() - start).as_secs_f64();
    for (index, measured) in results.iter_mut().enumerate() {
        let used = after[index].iter().zip(&before[index]);
        measured.idle = used.map(|(a, b)| (*a - *b).as_secs_f64() / took).collect();
        for node in ALL {
            measured.pss_idle.push(rings[index].pss(node)?);
        }
    }
    Ok(())
}
