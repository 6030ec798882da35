//! Samples what the nodes use with `usage.sh`, and compares it with caps and tolerances.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use lab::NODE_SHARE;
use lab::mix::{DAEMONS, REMOTED};

use super::REMOTE;
use super::growth::{Floors, rates_per_minute};
use super::setup::SERIES_MAX;
use crate::databases::fixture::DatabaseLab;

/// In a shorter period, steps still occur for the first time after the first quarter. Their buffers
/// and threads would look like leaks, so only the descriptors are judged.
const MIN_PERIOD: Duration = Duration::from_secs(30 * 60);

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Gauge {
    metric: String,
    node: u32,
    /// A directory, or a daemon with its PID.
    subject: String,
}

pub(super) struct UsageHistory {
    protected: Vec<u32>,
    series: BTreeMap<Gauge, Vec<u64>>,
    /// The time of each sample.
    seconds: Vec<u64>,
    samples_with_protected_dc: usize,
    started: Instant,
}

impl UsageHistory {
    pub(super) fn new(protected: Vec<u32>) -> Self {
        Self {
            protected,
            series: BTreeMap::new(),
            seconds: Vec::new(),
            samples_with_protected_dc: 0,
            started: Instant::now(),
        }
    }

    /// State files survive a restart, so they are measured on unprotected nodes too.
    pub(super) fn sample(&mut self, lab: &DatabaseLab, dc: u32) {
        self.seconds.push(self.started.elapsed().as_secs());
        self.samples_with_protected_dc += usize::from(self.protected.contains(&dc));
        let daemons = Vec::from_iter(DAEMONS.iter().map(|daemon| daemon.name)).join(" ");
        let mut readings = Vec::from_iter((1..=REMOTE).flat_map(|node| read(lab, node, "state")));
        for &node in &self.protected {
            let names = if node == REMOTE { REMOTED.name } else { daemons.as_str() };
            readings.extend(read(lab, node, &format!("running {names}")));
        }
        for (gauge, value) in readings {
            let is_known = self.seconds.len() == 1 || self.series.contains_key(&gauge);
            assert!(is_known, "{} on n{} was restarted", gauge.subject, gauge.node);
            self.series.entry(gauge).or_default().push(value);
        }
    }

    /// Prints a table, and returns the problems.
    pub(super) fn report(&self) -> Vec<String> {
        let (period, count) = (self.started.elapsed(), self.seconds.len());
        let as_dc = self.samples_with_protected_dc;
        let mut problems = Vec::new();
        if as_dc * 2 < count {
            problems.push(format!("the DC was measured in only {as_dc} of {count} samples"));
        }
        eprintln!("{count} samples in {period:.0?}, of which {as_dc} include the DC");
        eprintln!("{:44} {:36} tolerance", "sizes in KiB, logs in KiB/min", "minimum by quarter");
        for (gauge, samples) in &self.series {
            let floors = match gauge.metric.as_str() {
                "log" => Floors::of(&rates_per_minute(samples, &self.seconds)),
                _ => Floors::of(samples),
            };
            let floors = floors.expect("every run has more than four steps");
            let tolerance = gauge.tolerance(floors.baseline());
            let row = format!("{} {:7?} {tolerance:9}", gauge.label(), floors.0);
            if period < MIN_PERIOD && gauge.metric != "descriptors" {
                eprintln!("{row} not judged");
            } else if floors.is_flat(tolerance) {
                eprintln!("{row} flat");
            } else {
                eprintln!("{row} GROWS");
                problems.push(format!("{} grows: {samples:?}", gauge.label()));
            }
        }
        problems
    }
}

/// Fails if files exceed their documented cap. Returns a table of all values.
pub(super) fn check_caps(lab: &DatabaseLab) -> String {
    let mut rows = Vec::new();
    for (gauge, value) in (1..=REMOTE).flat_map(|node| read(lab, node, "capped")) {
        let row = format!("{} {value:7} of at most {}", gauge.label(), gauge.cap());
        assert!(value <= gauge.cap(), "{row}");
        rows.push(row);
    }
    rows.join("\n")
}

impl Gauge {
    fn label(&self) -> String {
        format!("{:11} n{} {:29}", self.metric, self.node, self.subject)
    }

    fn tolerance(&self, baseline: u64) -> u64 {
        match self.metric.as_str() {
            "memory" => 2048,
            "descriptors" => 4,
            "threads" => 2,
            "space" => 256,
            "files" => 12,
            // Only logrotate limits a log's size. Its rate varies with the steps, and may double.
            "log" => baseline + 64,
            other => panic!("{other} has no tolerance"),
        }
    }

    /// The caps are from OPERATIONS.md and INSPECTING.md.
    fn cap(&self) -> u64 {
        match self.metric.as_str() {
            "recording" => 32 * 1024,
            "events" => 28 * 1024,
            "archives" => 100,
            "inputs" => SERIES_MAX,
            other => panic!("{other} has no cap"),
        }
    }
}

fn read(lab: &DatabaseLab, node: u32, arguments: &str) -> Vec<(Gauge, u64)> {
    let parse = |line: &str| {
        let [metric, subject, value] = line.split_whitespace().collect::<Vec<_>>()[..] else {
            panic!("usage.sh printed {line:?}");
        };
        let gauge = Gauge { metric: metric.to_owned(), node, subject: subject.to_owned() };
        (gauge, value.parse::<u64>().unwrap())
    };
    lab.ok(node, &format!("{NODE_SHARE}/usage.sh {arguments}")).lines().map(parse).collect()
}
