//! Executes the steps of scenario files in a world. A stack wraps [`ScenarioWorld`] to add the steps that
//! only it supports.

use std::collections::BTreeSet;

use sansio::observe::{Node, Observation, PowerCause};
use scenario::checkers::{Settings, Violation};
use scenario::{Action, Cluster, Failure, NodeSet, Report};

use crate::World;

/// A world that is driven by a scenario.
pub struct ScenarioWorld {
    world: World,
    /// The number of observations already returned to the scenario.
    seen: usize,
}

impl ScenarioWorld {
    pub fn new(world: World) -> Self {
        Self { world, seen: 0 }
    }

    pub fn world(&self) -> &World {
        &self.world
    }

    /// The world, for steps that a stack executes in its own way.
    pub fn world_mut(&mut self) -> &mut World {
        &mut self.world
    }

    /// Runs the checkers on a finished run, and compares their findings with the planted ones.
    pub fn judge(&self, settings: &Settings, report: Report) -> Outcome {
        let violations = scenario::checkers::check(settings, &report.trace);
        let caught: BTreeSet<&'static str> = violations.iter().map(|found| found.checker).collect();
        let expected = &report.must_catch;
        let missed =
            expected.iter().filter(|name| !caught.contains(name.as_str())).cloned().collect();
        let unexpected =
            caught.iter().filter(|name| !expected.iter().any(|w| w == *name)).copied().collect();
        Outcome {
            failure: report.failure,
            violations,
            missed,
            unexpected,
            trace: report.trace,
            lines: self.world.trace().lines().map(String::from).collect(),
            hash: self.world.trace().hash(),
        }
    }

    /// The error for a step that the stack does not support.
    fn unsupported(&self, feature: &str) -> String {
        format!("the {} has no {feature}", self.world.stack().name())
    }

    fn each(&mut self, nodes: &NodeSet, mut action: impl FnMut(&mut World, Node)) {
        for node in nodes {
            action(&mut self.world, *node);
        }
    }
}

impl Cluster for ScenarioWorld {
    fn now(&self) -> u64 {
        self.world.now()
    }

    fn apply(&mut self, action: &Action<NodeSet>) -> Result<(), String> {
        let mut result = Ok(());
        match action {
            Action::Start(n) => self.each(n, World::start_after_stop),
            Action::Stop(n) => self.each(n, World::stop),
            Action::Kill(n) => self.each(n, |world, node| world.power_off(node, PowerCause::Fault)),
            Action::Boot(n) => {
                self.each(n, |world, node| world.power_on(node, PowerCause::Operator));
            }
            Action::Freeze(n) => self.each(n, World::freeze),
            Action::Thaw(n) => self.each(n, World::thaw),
            Action::Reload(_) => return Err(self.unsupported("nodelist to reload")),
            Action::Write(_) => return Err(self.unsupported("configuration to change")),
            Action::Ambush(..) => return Err("simulated nodes have no logs".into()),
            Action::Upgrade(_) | Action::Downgrade(_) => {
                return Err("simulated nodes have no other programs".into());
            }
            Action::Run(..) => return Err(self.unsupported("administrator's commands")),
            Action::KillDaemon(n, daemon) => {
                self.each(n, |world, node| {
                    let killed = world.kill_daemon(node, daemon);
                    result = std::mem::replace(&mut result, Ok(())).and(killed);
                });
            }
            Action::Cut(sides) => self.world.network.partition(sides.clone()),
            Action::OneWay(from, to) => {
                for (from, to) in pairs(from, to) {
                    self.world.network.cut(from, to, None);
                }
            }
            Action::Heal => self.world.network.heal(),
            Action::Loss(share) => self.world.network.weather.loss = *share,
            Action::Slow(ms) => {
                let delay = ms * 1_000_000;
                self.world.network.weather.delay_ns = (delay, delay + delay / 4);
            }
            Action::Power(mode, n) => {
                let mode = *mode;
                self.each(n, |world, node| {
                    world.agents.switch.insert(node, mode);
                });
            }
            Action::Plant(plant, n) => {
                self.each(n, |world, node| {
                    let planted = world.plant(*plant, node);
                    result = std::mem::replace(&mut result, Ok(())).and(planted);
                });
            }
        }
        result
    }

    fn advance(&mut self, deadline: u64) -> Result<Vec<Observation>, String> {
        if self.seen == self.world.observations().len() {
            self.world.run_until_observed(deadline);
        }
        let new = self.world.observations()[self.seen..].to_vec();
        self.seen += new.len();
        Ok(new)
    }
}

fn pairs(from: &NodeSet, to: &NodeSet) -> Vec<(Node, Node)> {
    let others = |a: Node| to.iter().map(move |b| (a, *b));
    from.iter().flat_map(|a| others(*a)).filter(|(a, b)| a != b).collect()
}

/// The result of running a scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outcome {
    /// The step that failed, if one did.
    pub failure: Option<Failure>,
    /// What the checkers found.
    pub violations: Vec<Violation>,
    /// Checkers that missed a planted violation.
    pub missed: Vec<String>,
    /// Checkers that reported a violation that was not planted.
    pub unexpected: Vec<&'static str>,
    /// Every observation, with the marks of the steps.
    pub trace: Vec<Observation>,
    /// The world's own trace, as far as it was kept.
    pub lines: Vec<String>,
    /// The hash of the world's own trace.
    pub hash: u64,
}

impl Outcome {
    /// Whether every step succeeded and exactly the planted violations were found.
    pub fn passed(&self) -> bool {
        self.failure.is_none() && self.missed.is_empty() && self.unexpected.is_empty()
    }
}
