//! How busy the nodes are, and how much may be done on them at once.

use std::collections::BTreeMap;
use std::time::Duration;

use sansio::edge::Level;
use sansio::{Mono, Now};

use crate::Controller;
use crate::config::Machine;
use crate::daemon::Timer;
use crate::note::{Heading, system};

/// How often a node tells the others.
const INTERVAL: Duration = Duration::from_secs(30);

/// How busy a node is, by the numbers of the messages.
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

    /// By four thresholds that grow.
    fn of(load: f64, thresholds: [f64; 4]) -> Self {
        let above = thresholds.iter().filter(|threshold| load > **threshold).count();
        Self::ALL[above]
    }
}

/// How busy this node is, and by what.
struct Reading {
    mode: Mode,
    what: &'static str,
    load: f64,
}

/// What is known of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Node {
    mode: Mode,
    max: u32,
}

/// What is known of all nodes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Load {
    nodes: BTreeMap<String, Node>,
    /// How many actions a node takes that has not said it.
    default_max: u32,
    told: Option<Mode>,
    /// The CIB manager's time of the processor, and when that was.
    manager: Option<(Duration, Mono)>,
}

impl Load {
    /// How many actions a node takes at once.
    pub(crate) fn job_limit(&self, node: &str) -> u32 {
        let unknown = Node { mode: Mode::Low, max: self.default_max };
        let node = self.nodes.get(&node.to_ascii_lowercase()).copied().unwrap_or(unknown);
        let limit = match node.mode {
            Mode::Extreme | Mode::High => 1,
            Mode::Medium => node.max / 4,
            Mode::Low => node.max / 2,
            Mode::Negligible => node.max,
        };
        limit.max(1)
    }

    /// How much is done at once in the whole cluster; 0 and below is no limit.
    pub(crate) fn batch_limit(&self, wanted: i32, nodes: usize) -> i32 {
        let nodes = i32::try_from(nodes).unwrap_or(i32::MAX);
        let share = |mode: Mode| match mode {
            Mode::Extreme => Some((nodes / 4).max(1)),
            Mode::High => Some((nodes / 2).max(1)),
            Mode::Medium | Mode::Low | Mode::Negligible => None,
        };
        let shares = self.nodes.values().filter_map(|node| share(node.mode));
        shares.fold(wanted, |limit, share| if limit == 0 { share } else { limit.min(share) })
    }

    /// A node whose controller has left must not throttle the recovery of its resources.
    pub(crate) fn clear_overload(&mut self, node: &str) {
        if let Some(node) = self.nodes.get_mut(&node.to_ascii_lowercase()) {
            node.mode = node.mode.min(Mode::Low);
        }
    }

    /// How busy this node is.
    fn measure(&mut self, now: Now, machine: &dyn Machine, target: f64) -> Reading {
        let processors = machine.processors();
        let used = machine.time_of("pacemaker-based");
        let last = std::mem::replace(&mut self.manager, used.map(|used| (used, now.mono)));
        let mut reading = Reading { mode: Mode::Negligible, what: "CIB load", load: 0.0 };
        if let (Some(used), Some((before, at))) = (used, last)
            && now.mono > at
        {
            let share = used.saturating_sub(before).as_secs_f64() / (now.mono - at).as_secs_f64();
            let most = if processors == 1 { 0.4 } else { 0.95 };
            let most = if target > 0.0 && target < most { target } else { most };
            reading.mode = Mode::of(share, [0.8 * most, 0.9 * most, most, 1.5 * most]);
            reading.load = share;
        }
        if target > 0.0
            && let Some(load) = machine.load()
        {
            let scale = target * if processors == 1 { 0.6 } else { f64::from(processors) };
            let mode = Mode::of(load, [1.2 * scale, 1.6 * scale, 2.0 * scale, f64::MAX]);
            if mode >= reading.mode {
                reading = Reading { mode, what: "CPU load", load };
            }
        }
        reading
    }
}

impl Controller {
    fn job_max(&self) -> u32 {
        let option = Some(self.options.node_action_limit).filter(|limit| *limit > 0);
        let limit = self.config.action_limit.filter(|limit| *limit > 0).or(option);
        limit.unwrap_or_else(|| 2 * self.machine.processors())
    }

    /// The load is looked at from now on.
    pub(crate) fn watch_load(&mut self, now: Now) {
        self.load.default_max = self.job_max();
        self.timers.arm(Timer::Load, now.mono + INTERVAL);
    }

    /// The others hear when this node is busier than it was, or no longer.
    pub(crate) fn tell_load(&mut self, now: Now) {
        self.watch_load(now);
        self.recheck_if_clock_stepped(now, INTERVAL);
        let machine = self.machine.clone();
        let reading = self.load.measure(now, &*machine, self.options.load_threshold);
        let mode = reading.mode;
        let before = self.load.told.replace(mode);
        if before == Some(mode) {
            return;
        }
        if mode >= Mode::High {
            let Reading { what, load, .. } = reading;
            let text = format!(
                "High {what} detected: {load:.2}; limiting this node to one action at a time"
            );
            self.log(Level::Notice, text);
        }
        let was = before.map_or("undetermined", Mode::name);
        self.log(Level::Info, format!("New throttle mode: {} load (was {was})", mode.name()));
        self.broadcast_load(now);
    }

    /// Applies `node-action-limit` after the options were read.
    pub(crate) fn update_job_max(&mut self, now: Now) {
        let max = self.job_max();
        // Once the DC has a limit from this node, it no longer uses its own default for it.
        if std::mem::replace(&mut self.load.default_max, max) != max && self.load.told.is_some() {
            self.broadcast_load(now);
        }
    }

    /// A new DC assumes low load and its own limit. This corrects it if either is unsafe here.
    pub(crate) fn repeat_load_at_join(&mut self, now: Now) {
        if self.config.action_limit.is_some() || self.load.told > Some(Mode::Low) {
            self.broadcast_load(now);
        }
    }

    fn broadcast_load(&mut self, now: Now) {
        let mode = self.load.told.unwrap_or_default();
        let (to, from) = (system::CONTROLLER, system::CONTROLLER);
        let heading = Heading { task: "throttle", to, from, host: None };
        let (mode, max) = ((mode as i32).to_string(), self.load.default_max.to_string());
        let note = self.request(now, heading);
        let note = note.with("crm-limit-mode", &mode).with("crm-limit-max", &max);
        self.tell_all(now, &note);
    }

    /// A node says how busy it is.
    pub(crate) fn load_told(&mut self, message: ha_xml::NodeRef<'_>) {
        let Some(from) = message.attr("src") else { return };
        let number = |name: &str| message.attr(name).and_then(|text| text.parse::<i64>().ok());
        let mode = Mode::from_number(number("crm-limit-mode").unwrap_or(0));
        let max = number("crm-limit-max").and_then(|max| u32::try_from(max).ok()).unwrap_or(0);
        self.load.nodes.insert(from.to_ascii_lowercase(), Node { mode, max });
        self.course.wanted = true;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn busy_nodes_get_less_to_do() {
        let mut load = Load { default_max: 8, ..Load::default() };
        assert_eq!(load.job_limit("n1"), 4);
        for (mode, limit) in [(0, 16), (1, 8), (0x10, 4), (0x100, 1), (0x1000, 1), (7, 8)] {
            let node = Node { mode: Mode::from_number(mode), max: 16 };
            load.nodes.insert("n1".into(), node);
            assert_eq!(load.job_limit("N1"), limit, "{mode}");
        }
        assert_eq!((load.batch_limit(0, 8), load.batch_limit(30, 8)), (0, 30));
        load.nodes.insert("n2".into(), Node { mode: Mode::High, max: 16 });
        assert_eq!((load.batch_limit(0, 8), load.batch_limit(2, 8)), (4, 2));
    }
}
