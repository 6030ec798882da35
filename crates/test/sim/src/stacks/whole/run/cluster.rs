//! Executes a scenario's steps on a simulated cluster, with the meaning that they have in the lab.

use std::cell::RefCell;
use std::rc::Rc;

use sansio::observe::{Node, Observation};
use scenario::checkers::Settings;
use scenario::{Action, Cluster, Fencing, NodeSet, Report, Scenario, StepKind};

use super::corosync::CorosyncConf;
use super::stack::{CIB_MANAGER, ScenarioStack};
use super::support::planted_resource;
use crate::stacks::corosync::{CLIENT, DAEMON as COROSYNC};
use crate::{Config, Outcome, ScenarioWorld, TraceRetention, World};

const SECOND_NS: u64 = 1_000_000_000;
/// The world kills a daemon that has not stopped after a minute, which would hide a hung shutdown.
const STOP_TIMEOUT_S: u64 = 59;
/// A joining node keeps its own copy of the CIB until a DC synchronizes it, which can take
/// `dc-deadtime` and an election. The lab allows 10 s.
const JOIN_NS: u64 = 3 * SECOND_NS;
const NEVER_NS: u64 = u64::MAX / 2;

pub(super) struct ScenarioCluster {
    sim: ScenarioWorld,
    settings: Settings,
    corosync: Rc<CorosyncConf>,
    writers: Rc<RefCell<NodeSet>>,
}

impl ScenarioCluster {
    pub(super) fn new(
        scenario: &Scenario,
        seed: u64,
        keep: TraceRetention,
    ) -> Result<Self, String> {
        let stack = ScenarioStack::new(scenario)?;
        let (corosync, writers) = (Rc::clone(&stack.corosync), Rc::clone(&stack.writers));
        let resource = planted_resource(scenario).unwrap_or_default();
        let config = Config { keep, ..Config::new(seed, scenario.nodes, resource) };
        let sim = ScenarioWorld::new(World::new(config, Box::new(stack)));
        Ok(Self { sim, settings: settings(scenario, &corosync), corosync, writers })
    }

    pub(super) fn judge(mut self, report: Report) -> Outcome {
        self.settings.unavailable = self.sim.world().unable();
        self.sim.judge(&self.settings, report)
    }

    /// Waits until the daemons have exited. Otherwise the next condition could be met by the state
    /// from before the stop.
    fn stop(&mut self, nodes: &NodeSet) -> Result<(), String> {
        let world = self.sim.world_mut();
        nodes.iter().for_each(|node| world.stop(*node));
        let deadline = world.now() + STOP_TIMEOUT_S * SECOND_NS;
        while let Some(node) = nodes.iter().find(|node| runs_a_daemon(world, **node)) {
            if world.now() >= deadline {
                return Err(format!("{node} did not stop within {STOP_TIMEOUT_S} s"));
            }
            world.run_until(world.now() + SECOND_NS / 100);
        }
        Ok(())
    }

    /// Replaces the nodelist, and sends the request of `corosync-cfgtool -R` on one node.
    fn reload(&mut self, nodelist: &NodeSet) -> Result<(), String> {
        self.corosync.nodelist.replace(nodelist.clone());
        self.settings.quorum_changes.push((self.now(), self.corosync.quorum()));
        let world = self.sim.world_mut();
        let mut started = world.nodes();
        started.retain(|node| world.is_enabled(*node));
        started.iter().try_for_each(|node| self.corosync.read(*node).map(drop))?;
        // A client that has only just started needs time to connect.
        world.run_until(world.now() + SECOND_NS);
        let responds =
            |node: &Node| world.daemon_state(*node, COROSYNC).is_some() && !world.is_frozen(*node);
        let node = started.into_iter().find(responds).ok_or("Corosync runs on no node")?;
        world.order(node, CLIENT, "reload")
    }

    /// Nothing respawns Corosync, so it stays down until the node is started or rebooted.
    fn kill_corosync(&mut self, nodes: &NodeSet) -> Result<(), String> {
        let world = self.sim.world_mut();
        let usual = std::mem::replace(&mut world.processes.respawn_ns, (NEVER_NS, NEVER_NS));
        let killed = nodes.iter().try_for_each(|node| world.kill_daemon(*node, COROSYNC));
        world.processes.respawn_ns = usual;
        killed
    }
}

impl Cluster for ScenarioCluster {
    fn now(&self) -> u64 {
        self.sim.now()
    }

    fn apply(&mut self, action: &Action<NodeSet>) -> Result<(), String> {
        match action {
            Action::Start(nodes) => {
                nodes.iter().try_for_each(|node| self.corosync.read(*node).map(drop))?;
                self.sim.apply(action)
            }
            Action::Stop(nodes) => self.stop(nodes),
            Action::Reload(nodelist) => self.reload(nodelist),
            Action::Write(nodes) => {
                self.writers.replace(nodes.clone());
                Ok(())
            }
            Action::KillDaemon(nodes, daemon) if daemon == COROSYNC => self.kill_corosync(nodes),
            Action::KillDaemon(nodes, daemon) if daemon == CIB_MANAGER => {
                let now = self.now();
                self.settings.state_restarts.extend(nodes.iter().map(|node| (now, *node)));
                self.sim.apply(action)
            }
            _ => self.sim.apply(action),
        }
    }

    fn advance(&mut self, deadline: u64) -> Result<Vec<Observation>, String> {
        self.sim.advance(deadline)
    }
}

fn runs_a_daemon(world: &World, node: Node) -> bool {
    world.stack().daemons().iter().any(|daemon| world.daemon_state(node, daemon.name).is_some())
}

fn settings(scenario: &Scenario, corosync: &CorosyncConf) -> Settings {
    let mut settings = Settings::majority(scenario.nodes);
    settings.quorum = corosync.quorum();
    settings.separate_observers = true;
    settings.may_restart_lower = settings.votes.keys().copied().collect();
    // As in the lab, a planted violation must not be excused as part of a join.
    if !scenario.steps.iter().any(|step| matches!(step.kind, StepKind::Do(Action::Plant(..)))) {
        settings.join_ns = JOIN_NS;
    }
    if let Fencing::Off { because } = &scenario.fencing {
        settings = settings.without_fencing(because);
        // The majority cannot wait for a stop in a partition that it does not see.
        settings.disabled.insert("single-active", because.clone());
    }
    settings
}
