//! Load throttling. Every node reports its load, and the DC limits pending actions by it.

use std::collections::BTreeMap;
use std::time::Duration;

use ha_xml::NodeRef;
use sansio::edge::Level;
use sansio::{Mono, Now};

use crate::config::Machine;
use crate::fsm::Fsm;
use crate::message::{CrmMessage, Header};
use crate::nodes::Nodes;
use crate::options::Options;
use crate::runtime::{Runtime, Timer};

/// How often the load is measured.
const INTERVAL: Duration = Duration::from_secs(30);

/// The load of a node. The values are those of `crm-limit-mode`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Mode {
    Negligible = 0,
    #[default]
    Low = 0x1,
    Medium = 0x10,
    High = 0x100,
    Extreme = 0x1000,
}

impl Mode {
    const ALL: [Self; 5] = [Self::Negligible, Self::Low, Self::Medium, Self::High, Self::Extreme];

    fn from_number(number: i64) -> Self {
        Self::ALL.into_iter().find(|mode| *mode as i64 == number).unwrap_or_default()
    }

    fn name(self) -> &'static str {
        match self {
            Self::Negligible => "negligible",
            Self::Low => "low",
            Self::Medium => "medium",
            Self::High => "high",
            Self::Extreme => "extreme",
        }
    }

    /// The mode for a load. `thresholds` are the loads above which each higher mode begins, in
    /// ascending order.
    fn of(load: f64, thresholds: [f64; 4]) -> Self {
        let above = thresholds.iter().filter(|threshold| load > **threshold).count();
        Self::ALL[above]
    }
}

/// The local load, and which measure decided it.
struct Reading {
    mode: Mode,
    metric: &'static str,
    load: f64,
}

/// What a node has reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct NodeLoad {
    mode: Mode,
    max: u32,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Throttle {
    nodes: BTreeMap<String, NodeLoad>,
    /// `PCMK_node_action_limit`, which overrides the cluster option.
    configured_max: Option<u32>,
    /// The local job limit, which is also assumed for a node that has reported none.
    default_max: u32,
    reported: Option<Mode>,
    /// The CIB manager's CPU time at the last measurement.
    cib_cpu_time: Option<(Duration, Mono)>,
}

impl Throttle {
    pub(crate) fn new(configured_max: Option<u32>) -> Self {
        Self { configured_max, ..Self::default() }
    }

    /// How many actions may be pending on a node.
    pub(crate) fn job_limit(&self, node: &str) -> u32 {
        let unknown = NodeLoad { mode: Mode::Low, max: self.default_max };
        let node = self.nodes.get(&node.to_ascii_lowercase()).copied().unwrap_or(unknown);
        let limit = match node.mode {
            Mode::Extreme | Mode::High => 1,
            Mode::Medium => node.max / 4,
            Mode::Low => node.max / 2,
            Mode::Negligible => node.max,
        };
        limit.max(1)
    }

    /// How many actions may be pending in the cluster. A value of 0 or less is no limit.
    pub(crate) fn batch_limit(&self, configured: i32, nodes: usize) -> i32 {
        let nodes = i32::try_from(nodes).unwrap_or(i32::MAX);
        let share = |mode: Mode| match mode {
            Mode::Extreme => Some((nodes / 4).max(1)),
            Mode::High => Some((nodes / 2).max(1)),
            Mode::Medium | Mode::Low | Mode::Negligible => None,
        };
        let shares = self.nodes.values().filter_map(|node| share(node.mode));
        shares.fold(configured, |limit, share| if limit == 0 { share } else { limit.min(share) })
    }

    /// Caps the recorded load of a node whose controller has left, so that it does not throttle the
    /// recovery of that node's resources.
    pub(crate) fn clear_overload(&mut self, node: &str) {
        if let Some(node) = self.nodes.get_mut(&node.to_ascii_lowercase()) {
            node.mode = node.mode.min(Mode::Low);
        }
    }

    fn measure(&mut self, now: Now, machine: &dyn Machine, target: f64) -> Reading {
        let processors = machine.processors();
        let used = machine.time_of("pacemaker-based");
        let last = std::mem::replace(&mut self.cib_cpu_time, used.map(|used| (used, now.mono)));
        let mut reading = Reading { mode: Mode::Negligible, metric: "CIB load", load: 0.0 };
        if let (Some(used), Some((before, at))) = (used, last)
            && now.mono > at
        {
            let share = used.saturating_sub(before).as_secs_f64() / (now.mono - at).as_secs_f64();
            let max_share = if processors == 1 { 0.4 } else { 0.95 };
            let max_share = if target > 0.0 && target < max_share { target } else { max_share };
            reading.mode =
                Mode::of(share, [0.8 * max_share, 0.9 * max_share, max_share, 1.5 * max_share]);
            reading.load = share;
        }
        if target > 0.0
            && let Some(load) = machine.load()
        {
            let scale = target * if processors == 1 { 0.6 } else { f64::from(processors) };
            let mode = Mode::of(load, [1.2 * scale, 1.6 * scale, 2.0 * scale, f64::MAX]);
            if mode >= reading.mode {
                reading = Reading { mode, metric: "CPU load", load };
            }
        }
        reading
    }
}

impl Throttle {
    /// Arms the timer of the next measurement.
    pub(crate) fn start_interval(&mut self, rt: &mut Runtime, options: &Options) {
        self.default_max = self.job_max(rt, options);
        rt.arm(Timer::Throttle, INTERVAL);
    }

    /// Lets an idle node use its whole limit before the first interval has passed. A higher load is
    /// not reported yet, because it may be only that of the boot.
    pub(crate) fn measure_at_start(&mut self, rt: &Runtime, options: &Options) {
        let mode = self.measure(rt.now(), &**rt.machine(), options.load_threshold).mode;
        self.reported = Some(mode).filter(|mode| *mode == Mode::Negligible);
    }

    /// Measures the local load. Returns whether its mode has changed and must be reported.
    pub(crate) fn update_mode(&mut self, rt: &mut Runtime, options: &Options) -> bool {
        let Reading { mode, metric, load } =
            self.measure(rt.now(), &**rt.machine(), options.load_threshold);
        let previous = self.reported.replace(mode);
        if previous == Some(mode) {
            return false;
        }
        if mode >= Mode::High {
            let text = format!(
                "High {metric} detected: {load:.2}; limiting this node to one action at a time"
            );
            rt.log(Level::Notice, text);
        }
        let was = previous.map_or("undetermined", Mode::name);
        rt.log(Level::Info, format!("New throttle mode: {} load (was {was})", mode.name()));
        true
    }

    /// Applies `node-action-limit`. Returns whether the new limit must be reported: once the DC
    /// has a limit from this node, it no longer uses its own default for it.
    pub(crate) fn update_job_max(&mut self, rt: &Runtime, options: &Options) -> bool {
        let max = self.job_max(rt, options);
        std::mem::replace(&mut self.default_max, max) != max && self.reported.is_some()
    }

    /// Whether this node must report its load when it joins. A new DC assumes low load and its own
    /// job limit for a node that has not reported.
    pub(crate) fn must_report_at_join(&self) -> bool {
        self.configured_max.is_some() || self.reported.is_some_and(|mode| mode != Mode::Low)
    }

    pub(crate) fn report(&self, rt: &mut Runtime, fsm: &Fsm, nodes: &mut Nodes) {
        let message = CrmMessage::request(rt, fsm, Header::to_controllers("throttle"))
            .with("crm-limit-mode", &(self.reported.unwrap_or_default() as i32).to_string())
            .with("crm-limit-max", &self.default_max.to_string());
        nodes.broadcast(rt, &message);
    }

    /// Records the report of a node.
    pub(crate) fn on_report(&mut self, from: &str, message: NodeRef<'_>) {
        let number = |name: &str| message.attr(name).and_then(|text| text.parse::<i64>().ok());
        let mode = Mode::from_number(number("crm-limit-mode").unwrap_or(0));
        let max = number("crm-limit-max").and_then(|max| u32::try_from(max).ok()).unwrap_or(0);
        self.nodes.insert(from.to_ascii_lowercase(), NodeLoad { mode, max });
    }

    fn job_max(&self, rt: &Runtime, options: &Options) -> u32 {
        let option = Some(options.node_action_limit).filter(|limit| *limit > 0);
        let limit = self.configured_max.filter(|limit| *limit > 0).or(option);
        limit.unwrap_or_else(|| 2 * rt.machine().processors())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn busy_nodes_get_less_to_do() {
        let mut load = Throttle { default_max: 8, ..Throttle::default() };
        assert_eq!(load.job_limit("n1"), 4);
        for (mode, limit) in [(0, 16), (1, 8), (0x10, 4), (0x100, 1), (0x1000, 1), (7, 8)] {
            let node = NodeLoad { mode: Mode::from_number(mode), max: 16 };
            load.nodes.insert("n1".into(), node);
            assert_eq!(load.job_limit("N1"), limit, "{mode}");
        }
        assert_eq!((load.batch_limit(0, 8), load.batch_limit(30, 8)), (0, 30));
        load.nodes.insert("n2".into(), NodeLoad { mode: Mode::High, max: 16 });
        assert_eq!((load.batch_limit(0, 8), load.batch_limit(2, 8)), (4, 2));
    }
}
