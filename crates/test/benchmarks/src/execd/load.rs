//! Applies the loads to one executor and collects the results.

use std::fmt::Write as _;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use compare::execd::sandbox;
use ha_xml::Document;

use super::runs::{self, Runs};
use crate::samples::{COMPARISON_HEAD, comparison_row};

const TIMEOUT: Duration = Duration::from_secs(60);
/// The number of resources that each have an action in flight during the throughput test.
const CONCURRENCY: u32 = 8;
const RESOURCES: u32 = 1000;
/// The start delay of recurring monitors, so that all are requested before the first one runs. Once
/// they run, Pacemaker's executor may be too busy to serve its clients.
const DELAY_MS: u32 = 5000;
/// The call option that reports a recurring action only when its result changes.
const CHANGES_ONLY: u32 = 4;

/// The results of one run.
#[derive(Clone, Debug, Default)]
pub(super) struct Measured {
    /// Name and value, in the order of the table.
    values: Vec<(String, f64)>,
}

impl Measured {
    fn add(&mut self, name: &str, value: f64) {
        self.values.push((name.to_owned(), value));
    }

    /// Serializes the results as one line.
    pub(super) fn line(&self) -> String {
        let pair = |(name, value): &(String, f64)| format!("{name}={value}");
        format!("measured: {}", self.values.iter().map(pair).collect::<Vec<_>>().join("; "))
    }

    /// Finds and parses the output of [`Self::line`] in `text`.
    pub(super) fn read(text: &str) -> Option<Self> {
        let line = text.lines().find_map(|line| line.strip_prefix("measured: "))?;
        let pairs = line.split("; ").map(|pair| {
            let (name, value) = pair.split_once('=')?;
            Some((name.to_owned(), value.parse().ok()?))
        });
        Some(Self { values: pairs.collect::<Option<_>>()? })
    }
}

/// Formats the rounds of both executors.
pub(super) fn table(reference: &[Measured], ours: &[Measured]) -> String {
    let mut text = format!("{COMPARISON_HEAD}\n");
    for (index, (name, _)) in ours.iter().take(1).flat_map(|first| &first.values).enumerate() {
        let samples = |rounds: &[Measured]| -> Vec<f64> {
            rounds.iter().filter_map(|round| Some(round.values.get(index)?.1)).collect()
        };
        let _ = writeln!(text, "{}", comparison_row(name, &samples(reference), &samples(ours)));
    }
    text
}

/// Runs all loads, each on a newly started executor.
pub(super) fn run(execd: &str, seconds: u64) -> Measured {
    let mut results = Measured::default();
    // Pacemaker's Dummy agent costs the same under either executor, so also measure each executor
    // with the Dummy that it ships with. Systole's is installed as `ocf:testing:Dummy`.
    let own = if execd == sandbox::REFERENCE { "ocf:pacemaker:Dummy" } else { "ocf:testing:Dummy" };
    for (agent, count, name) in [
        ("ocf:testing:noop", 4000, "actions a second, compiled agent"),
        (own, 400, "actions a second, each with its own Dummy"),
        ("ocf:pacemaker:Dummy", 400, "actions a second, Pacemaker's Dummy"),
    ] {
        let mut bench = Bench::start(execd);
        let rate = bench.throughput(agent, count);
        let own = bench.cpu().own * 1e6 / f64::from(count);
        results.add(name, rate);
        results.add(&format!("{name}: daemon's CPU, us an action"), own);
    }
    for interval_ms in [5000, 1000] {
        monitors(&mut results, execd, interval_ms, Duration::from_secs(seconds));
    }
    // Measure between monitors, because a forked child would share the daemon's pages and halve its
    // PSS.
    let mut bench = Bench::start(execd);
    bench.start_monitors(3_600_000);
    std::thread::sleep(Duration::from_secs(1));
    results.add("1,000 resources: PSS, kB", bench.pss_kb());
    results
}

/// Measures a thousand recurring monitors. The data comes from the start times that the agent
/// writes to a file and from /proc, because an overloaded executor does not answer requests.
fn monitors(results: &mut Measured, execd: &str, interval_ms: u32, time: Duration) {
    let name = format!("1,000 monitors every {} s", interval_ms / 1000);
    let mut bench = Bench::start(execd);
    bench.start_monitors(interval_ms);
    // Wait one interval, so that delayed first runs do not affect the result.
    std::thread::sleep(Duration::from_millis(interval_ms.into()));
    bench.drain_notifications();
    let time = time.max(2 * Duration::from_millis(interval_ms.into()));
    let (before, begun) = (bench.cpu(), Instant::now());
    runs::clear();
    std::thread::sleep(time);
    let (runs, after, time) = (Runs::read(), bench.cpu(), begun.elapsed().as_secs_f64());
    let done = f64::from(u32::try_from(runs.count()).unwrap_or(u32::MAX));
    let late = runs.late_ms(interval_ms);
    let at = |part: usize| late.get(late.len() * part / 1000).copied().unwrap_or(f64::NAN);
    results.add(&format!("{name}: done a second"), done / time);
    results.add(&format!("{name}: late by, p50, ms"), at(500));
    results.add(&format!("{name}: late by, p99, ms"), at(990));
    results
        .add(&format!("{name}: daemon's CPU, % of one"), (after.own - before.own) / time * 100.0);
    results
        .add(&format!("{name}: daemon's CPU, us a monitor"), (after.own - before.own) * 1e6 / done);
    let all = after.own + after.children - before.own - before.children;
    results.add(&format!("{name}: CPU with agents, us a monitor"), all * 1e6 / done);
}

/// CPU time in seconds.
struct Cpu {
    own: f64,
    children: f64,
}

/// An executor with a client.
struct Bench {
    execd: Child,
    client: pcmk_client::ipc::Client,
}

impl Drop for Bench {
    fn drop(&mut self) {
        let _ = self.execd.kill();
        let _ = self.execd.wait();
    }
}

impl Bench {
    fn start(program: &str) -> Self {
        let start = || {
            let mut execd = Command::new(program);
            execd.env_clear().env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin");
            execd.env("PCMK_logfile", "/tmp/execd.log").env("PCMK_logfacility", "none");
            execd.stdin(Stdio::null()).spawn().expect("the executor starts")
        };
        let mut execd = start();
        let end = Instant::now() + TIMEOUT;
        let client = loop {
            match pcmk_client::ipc::Client::connect("lrmd") {
                Ok(client) => break client,
                Err(why) => assert!(Instant::now() < end, "no connection: {why}"),
            }
            std::thread::sleep(Duration::from_millis(20));
            // A child of the previous executor may briefly hold its socket, which makes this one
            // exit.
            if execd.try_wait().is_ok_and(|ended| ended.is_some()) {
                execd = start();
            }
        };
        let mut bench = Self { execd, client };
        bench.request(
            "<lrmd_command t='lrmd' lrmd_op='register' lrmd_clientname='bench' \
             lrmd_protocol_version='1.1'/>",
        );
        bench
    }

    fn request(&mut self, text: &str) {
        self.client.request(text.as_bytes(), Some(TIMEOUT)).expect("an answer");
    }

    /// Registers a resource and consumes the notification.
    fn register(&mut self, id: u32, agent: &str) {
        let parts: Vec<&str> = agent.split(':').collect();
        self.request(&format!(
            "<lrmd_command t='lrmd' lrmd_op='lrmd_rsc_register' lrmd_callopt='0'><lrmd_calldata>\
             <lrmd_rsc lrmd_rsc_id='r{id}' lrmd_class='{}' lrmd_provider='{}' lrmd_type='{}'/>\
             </lrmd_calldata></lrmd_command>",
            parts[0], parts[1], parts[2]
        ));
        self.next_notification();
    }

    fn monitor(&mut self, id: u32, interval_ms: u32, options: u32) {
        let delay = if interval_ms == 0 { 0 } else { DELAY_MS };
        self.request(&format!(
            "<lrmd_command t='lrmd' lrmd_op='lrmd_rsc_exec' lrmd_callopt='{options}'>\
             <lrmd_calldata><lrmd_rsc lrmd_rsc_id='r{id}' lrmd_rsc_action='monitor' \
             lrmd_rsc_interval='{interval_ms}' lrmd_timeout='20000' lrmd_rsc_start_delay='{delay}' \
             lrmd_rsc_userdata_str='x'><attributes CRM_meta_timeout='20000'/></lrmd_rsc>\
             </lrmd_calldata></lrmd_command>"
        ));
    }

    /// Waits for the next notification and returns the number of its resource.
    fn next_notification(&mut self) -> u32 {
        let event = self.client.next_event(Some(TIMEOUT)).expect("a notification");
        let doc = Document::parse(&event.text).expect("XML");
        let id = doc.root().attr("lrmd_rsc_id").and_then(|id| id.strip_prefix('r'));
        id.and_then(|id| id.parse().ok()).unwrap_or(u32::MAX)
    }

    /// Actions per second, with [`CONCURRENCY`] actions in flight.
    fn throughput(&mut self, agent: &str, count: u32) -> f64 {
        for id in 0..CONCURRENCY {
            self.register(id, agent);
        }
        let begun = Instant::now();
        for id in 0..CONCURRENCY {
            self.monitor(id, 0, 0);
        }
        for done in 0..count {
            let id = self.next_notification();
            if done + CONCURRENCY < count {
                self.monitor(id, 0, 0);
            }
        }
        f64::from(count) / begun.elapsed().as_secs_f64()
    }

    /// Starts a recurring monitor on each of a thousand resources. Returns when each has run once,
    /// or after a minute.
    fn start_monitors(&mut self, interval_ms: u32) {
        for id in 0..RESOURCES {
            self.register(id, "ocf:testing:noop");
        }
        runs::clear();
        for id in 0..RESOURCES {
            self.monitor(id, interval_ms, CHANGES_ONLY);
            self.drain_notifications();
        }
        let end = Instant::now() + TIMEOUT;
        while Runs::read().resources() < RESOURCES as usize && Instant::now() < end {
            std::thread::sleep(Duration::from_millis(20));
            self.drain_notifications();
        }
    }

    /// Discards the pending notifications. Pacemaker's executor disconnects a client that leaves
    /// 500 unread.
    fn drain_notifications(&mut self) {
        while self.client.next_event(Some(Duration::ZERO)).is_ok() {}
    }

    /// The CPU time of the daemon and of its exited agents.
    fn cpu(&self) -> Cpu {
        let stat = std::fs::read_to_string(format!("/proc/{}/stat", self.execd.id()));
        let stat = stat.expect("it runs");
        let fields: Vec<&str> = stat.rsplit(") ").next().unwrap_or_default().split(' ').collect();
        let ticks = |at: usize| fields.get(at).and_then(|f| f.parse::<f64>().ok()).unwrap_or(0.0);
        Cpu { own: (ticks(11) + ticks(12)) / 100.0, children: (ticks(13) + ticks(14)) / 100.0 }
    }

    fn pss_kb(&self) -> f64 {
        let path = format!("/proc/{}/smaps_rollup", self.execd.id());
        let text = std::fs::read_to_string(path).expect("it runs");
        let line = text.lines().find_map(|line| line.strip_prefix("Pss:"));
        let number = line.and_then(|line| line.trim().split(' ').next()?.parse().ok());
        number.unwrap_or_default()
    }
}
