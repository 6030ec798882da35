//! The CPU time and memory of a lab's daemons, read from /proc.

use std::collections::BTreeMap;
use std::fs;

use lab::Lab;
use lab::procs::{self, Pid};

/// `USER_HZ`, which is the same on all supported architectures.
const TICKS_PER_S: f64 = 100.0;

/// Totals over all nodes, by the name of the daemon.
#[derive(Debug, Default)]
pub(super) struct Usage {
    pub(super) cpu_s: BTreeMap<String, f64>,
    /// Without the remote nodes.
    pub(super) pss_mib: BTreeMap<String, f64>,
    /// The CPU time of the executors' children.
    pub(super) agents_s: f64,
}

impl Usage {
    pub(super) fn of(lab: &Lab) -> Result<Self, String> {
        let (hub, mut usage) = (lab.hub_pid()?, Self::default());
        for pid in procs::all() {
            let name = procs::status_field(pid, "Name").unwrap_or_default();
            let is_daemon = name == "corosync" || name.starts_with("pacemaker");
            if is_daemon && procs::descends_from(pid, hub) {
                // A process that has exited meanwhile was a fork on its way to becoming an agent.
                let _ = usage.add(pid, name.trim_start_matches("pacemaker-"));
            }
        }
        Ok(usage)
    }

    /// The kernel has cut `name` short.
    fn add(&mut self, pid: Pid, name: &str) -> Option<()> {
        let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
        let fields = stat.rsplit_once(')')?.1.split_whitespace().skip(11).take(4);
        let ticks: Vec<f64> = fields.filter_map(|field| field.parse().ok()).collect();
        let [user, system, child_user, child_system] = ticks[..] else { return None };
        *self.cpu_s.entry(name.into()).or_default() += (user + system) / TICKS_PER_S;
        if matches!(name, "execd" | "remot") {
            self.agents_s += (child_user + child_system) / TICKS_PER_S;
        }
        if name != "remot" {
            let maps = fs::read_to_string(format!("/proc/{pid}/smaps_rollup")).ok()?;
            let kib: f64 = maps.split_once("\nPss:")?.1.split_whitespace().next()?.parse().ok()?;
            *self.pss_mib.entry(name.into()).or_default() += kib / 1024.0;
        }
        Some(())
    }

    pub(super) fn since(mut self, before: &Self) -> Self {
        for (name, time) in &mut self.cpu_s {
            *time -= before.cpu_s.get(name).unwrap_or(&0.0);
        }
        self.agents_s -= before.agents_s;
        self
    }
}

/// The sum and its parts, each divided by `count`.
pub(super) fn breakdown(values: &BTreeMap<String, f64>, count: u32) -> String {
    let count = f64::from(count);
    let parts = values.iter().map(|(name, value)| format!("{name} {:.1}", value / count));
    let sum = values.values().sum::<f64>() / count;
    format!("{sum:.1} ({})", parts.collect::<Vec<_>>().join(", "))
}
