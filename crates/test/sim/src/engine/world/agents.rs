//! Child processes: resource agents, the fence agent, and the power switch
//! behind it.

use std::collections::BTreeMap;

use sansio::edge::{Child, ChildEvent, ChildOutput, Input, Spawn};
use sansio::observe::{Event, Node, PowerCause, Step};

use super::{World, WorldEvent};
use crate::engine::local::Pid;
use crate::engine::stack::{AgentCall, ResourceAction};

use scenario::PowerMode;

const ENOENT: i32 = 2;
const SIGKILL: i32 = 9;
const NOT_RUNNING: i32 = 7;
const PROMOTED: i32 = 8;
/// The duration of an informational action such as `meta-data`.
const INFO_ACTION_NS: u64 = 10_000_000;

/// The delays and fault rates of agents and the power switch. Rates are per mille.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AgentWeather {
    /// The minimum and maximum duration of a resource action.
    pub call_ns: (u64, u64),
    /// The rate of failed starts and promotions. Some of them take effect nevertheless.
    pub start_fails: u32,
    /// The rate of failed stops and demotions.
    pub stop_fails: u32,
    /// The rate of failed monitors and probes.
    pub monitor_fails: u32,
    /// The rate of actions that never return.
    pub hangs: u32,
    /// The minimum and maximum time until a request reaches the power switch.
    pub switch_ns: (u64, u64),
    /// The minimum and maximum time for which a rebooted node has no power.
    pub reboot_ns: (u64, u64),
    /// Simulates a cluster without fencing. The fence agent switches nothing and reports success
    /// after this delay, by which a node without quorum has stopped its resources itself.
    pub fake_fencing_ns: Option<u64>,
    /// The power switch's mode for each target. The default is `Ok`.
    pub switch: BTreeMap<Node, PowerMode>,
}

impl Default for AgentWeather {
    fn default() -> Self {
        Self {
            call_ns: (5_000_000, 200_000_000),
            start_fails: 0,
            stop_fails: 0,
            monitor_fails: 0,
            hangs: 0,
            switch_ns: (20_000_000, 500_000_000),
            reboot_ns: (1_000_000_000, 4_000_000_000),
            fake_fencing_ns: None,
            switch: BTreeMap::new(),
        }
    }
}

/// A running child process. It outlives the daemon that started it.
#[derive(Debug)]
pub(super) struct Agent {
    parent: Pid,
    child: Child,
    call: AgentCall,
    /// The planned exit status, which is drawn when the action begins.
    outcome: Option<i32>,
    /// Whether the agent is in its daemon's child registry, so that the daemon's next incarnation
    /// kills it at startup.
    is_registered: bool,
}

impl World {
    pub(super) fn spawn(&mut self, pid: Pid, spawn: &Spawn) {
        let child = spawn.child;
        let location = self.location(pid);
        let Some(call) = self.stack.agent(spawn) else {
            self.trace_line(location, format_args!("finds no program {}", spawn.program));
            let event = ChildEvent::SpawnFailed { errno: ENOENT, found: false };
            return self
                .schedule(0, WorldEvent::Input { pid, input: Input::Child { child, event } });
        };
        self.trace_line(location, format_args!("starts child {}: {call:?}", child.0));
        let state = self.node(pid.node);
        state.last_process_id += 1;
        let key = state.last_process_id;
        let is_registered = spawn.options.registry_name.is_some();
        let agent = Agent { parent: pid, child, call: call.clone(), outcome: None, is_registered };
        state.agents.insert(key, agent);
        let timeout = spawn.timeout_ms.saturating_mul(1_000_000);
        self.schedule(timeout, WorldEvent::AgentTimeout { node: pid.node, key });
        match call {
            AgentCall::Resource { rsc, .. } => {
                let calls = self.node(pid.node).calls.entry(rsc).or_default();
                calls.push_back(key);
                if calls.len() == 1 {
                    self.begin_call(pid.node, key);
                } else {
                    self.counters.count("agent: waits for an earlier call");
                }
            }
            AgentCall::Fence { target, reboot } => {
                self.begin_fencing(pid.node, key, target, reboot);
            }
            AgentCall::Says { .. } => {
                self.schedule(INFO_ACTION_NS, WorldEvent::AgentDone { node: pid.node, key });
            }
        }
    }

    /// Begins a resource action once no earlier action holds the resource's lock.
    fn begin_call(&mut self, node: Node, key: u64) {
        let Some(agent) = self.node(node).agents.get(&key) else { return };
        let AgentCall::Resource { rsc, verb } = agent.call.clone() else { return };
        let weather = &self.agents;
        let (share, failed) = match verb {
            ResourceAction::Promote => (weather.start_fails, "fault: promotion failed"),
            ResourceAction::Demote => (weather.stop_fails, "fault: demotion failed"),
            ResourceAction::Start => (weather.start_fails, "fault: start failed"),
            ResourceAction::Stop => (weather.stop_fails, "fault: stop failed"),
            ResourceAction::Monitor => (weather.monitor_fails, "fault: monitor failed"),
        };
        let (min, max) = weather.call_ns;
        let hangs = self.rng.agents.chance(weather.hangs);
        let fails = self.rng.agents.chance(share);
        let time = self.rng.agents.range(min, max);
        if !(verb == ResourceAction::Stop && self.node(node).plants.ignores_stops) {
            self.observe_call(node, &rsc, verb, Step::Begin);
        }
        match verb {
            ResourceAction::Promote => _ = self.node(node).promoting.insert(rsc),
            ResourceAction::Start => _ = self.node(node).starting.insert(rsc),
            _ => {}
        }
        if hangs {
            return self.counters.count("fault: agent hangs");
        }
        if fails {
            self.counters.count(failed);
        }
        if let Some(agent) = self.node(node).agents.get_mut(&key) {
            agent.outcome = Some(i32::from(fails));
        }
        self.schedule(time, WorldEvent::AgentDone { node, key });
    }

    /// Reports an action as observations. The layout's resource may represent a group, whose
    /// members start in order and stop in reverse. The promoted role is observed as a separate
    /// resource.
    pub(super) fn observe_call(&mut self, node: Node, rsc: &str, verb: ResourceAction, step: Step) {
        let mut members = match rsc == self.layout.rsc {
            true => self.layout.members.clone(),
            false => vec![self.stack.observed_name(node, rsc)],
        };
        match verb {
            ResourceAction::Promote => {
                self.observe(node, Event::Start { rsc: promoted(rsc), step });
            }
            ResourceAction::Demote => self.observe(node, Event::Stop { rsc: promoted(rsc), step }),
            ResourceAction::Start => {
                members.into_iter().for_each(|rsc| self.observe(node, Event::Start { rsc, step }));
            }
            ResourceAction::Stop => {
                members.reverse();
                members.into_iter().for_each(|rsc| self.observe(node, Event::Stop { rsc, step }));
            }
            ResourceAction::Monitor => {}
        }
    }

    pub(super) fn agent_done(&mut self, node: Node, key: u64) {
        if self.node(node).frozen {
            return self.node(node).stalled.push(WorldEvent::AgentDone { node, key });
        }
        let Some(agent) = self.node(node).agents.remove(&key) else { return };
        let planned = agent.outcome.unwrap_or(1);
        let mut output = ChildOutput::default();
        let code = match &agent.call {
            AgentCall::Says { text } => {
                output.stdout = text.clone().into_bytes();
                0
            }
            AgentCall::Resource { rsc, verb } => self.end_call(node, key, rsc, *verb, planned),
            AgentCall::Fence { target, .. } => {
                self.observe_fenced(node, *target, planned == 0);
                planned
            }
        };
        let event = ChildEvent::Exited { code, output };
        self.deliver_input(agent.parent, Input::Child { child: agent.child, event });
    }

    /// Applies a completed action to the resource, and returns the exit status. A failed action
    /// takes effect in half of the cases.
    fn end_call(
        &mut self,
        node: Node,
        key: u64,
        rsc: &str,
        verb: ResourceAction,
        planned: i32,
    ) -> i32 {
        let takes_effect_anyway = self.rng.agents.chance(500);
        let state = self.node(node);
        let ignores_stops = state.plants.ignores_stops;
        let ok = planned == 0;
        let code = match verb {
            ResourceAction::Start => {
                state.active.extend((ok || takes_effect_anyway).then(|| rsc.to_string()));
                if !ok && takes_effect_anyway {
                    state.running_unreported.insert(rsc.to_string());
                }
                planned
            }
            ResourceAction::Promote if !state.active.contains(rsc) => NOT_RUNNING,
            ResourceAction::Promote => {
                if ok || takes_effect_anyway {
                    state.active.insert(promoted(rsc));
                }
                if !ok && takes_effect_anyway {
                    state.running_unreported.insert(promoted(rsc));
                }
                planned
            }
            ResourceAction::Stop | ResourceAction::Demote if ignores_stops => 0,
            ResourceAction::Demote => {
                if ok || takes_effect_anyway {
                    state.active.remove(&promoted(rsc));
                }
                if ok {
                    state.promoting.remove(rsc);
                }
                planned
            }
            ResourceAction::Stop => {
                if ok || takes_effect_anyway {
                    state.active.remove(rsc);
                    state.active.remove(&promoted(rsc));
                }
                if ok {
                    state.starting.remove(rsc);
                }
                if ok && state.promoting.remove(rsc) {
                    self.observe_call(node, rsc, ResourceAction::Demote, Step::Ok);
                }
                planned
            }
            ResourceAction::Monitor if !ok => planned,
            ResourceAction::Monitor if state.active.contains(&promoted(rsc)) => {
                if state.running_unreported.remove(&promoted(rsc)) {
                    self.observe_call(node, rsc, ResourceAction::Promote, Step::Ok);
                }
                PROMOTED
            }
            ResourceAction::Monitor => self.monitor_unpromoted(node, rsc),
        };
        self.follow_container(node, rsc, code == 0);
        if !(ignores_stops && verb == ResourceAction::Stop) {
            let step = if code == 0 { Step::Ok } else { Step::Failed };
            self.observe_call(node, rsc, verb, step);
        }
        self.next_call(node, rsc, key);
        code
    }

    /// Returns the exit status of a monitor of a resource that is not promoted. If the stack trusts
    /// probes, this also reports the real effect of an earlier failed start, stop or demotion.
    fn monitor_unpromoted(&mut self, node: Node, rsc: &str) -> i32 {
        let trusted = self.stack.trusts_probes();
        let state = self.node(node);
        let runs = state.active.contains(rsc);
        if !trusted {
            return if runs { 0 } else { NOT_RUNNING };
        }
        let stopped = !runs && state.starting.remove(rsc);
        let started = state.running_unreported.remove(rsc) && runs;
        if state.promoting.remove(rsc) {
            self.observe_call(node, rsc, ResourceAction::Demote, Step::Ok);
        }
        if stopped {
            self.observe_call(node, rsc, ResourceAction::Stop, Step::Ok);
        }
        if started {
            self.observe_call(node, rsc, ResourceAction::Start, Step::Ok);
        }
        if runs { 0 } else { NOT_RUNNING }
    }

    fn next_call(&mut self, node: Node, rsc: &str, key: u64) {
        let Some(calls) = self.node(node).calls.get_mut(rsc) else { return };
        let ran = calls.front() == Some(&key);
        calls.retain(|waiting| *waiting != key);
        if let Some(next) = calls.front().copied().filter(|_| ran) {
            self.begin_call(node, next);
        }
    }

    pub(super) fn agent_timeout(&mut self, node: Node, key: u64) {
        if self.node(node).frozen {
            return self.node(node).stalled.push(WorldEvent::AgentTimeout { node, key });
        }
        let Some(agent) = self.node(node).agents.get(&key) else { return };
        let parent = agent.parent;
        if self.slot(parent).is_none() {
            return; // The daemon that would have killed the agent has exited.
        }
        self.counters.count("agent: timed out");
        self.kill_agent(node, key, ChildEvent::TimedOut { output: ChildOutput::default() });
    }

    pub(super) fn kill_child(&mut self, pid: Pid, child: Child) {
        let agents = self.node(pid.node).agents.iter();
        let mut children = agents.filter(|(_, agent)| agent.parent == pid && agent.child == child);
        if let Some(key) = children.next().map(|(key, _)| *key) {
            let event = ChildEvent::Signalled { signal: SIGKILL, output: ChildOutput::default() };
            self.kill_agent(pid.node, key, event);
        }
    }

    /// Kills the registered agents that an earlier incarnation of this daemon left running.
    pub(super) fn kill_orphaned_agents(&mut self, node: Node, slot: usize) {
        let agents = self.node(node).agents.iter();
        let left = agents.filter(|(_, agent)| agent.is_registered && agent.parent.slot == slot);
        for key in left.map(|(key, _)| *key).collect::<Vec<_>>() {
            self.counters.count("agent: left by a daemon that was killed");
            let event = ChildEvent::Signalled { signal: SIGKILL, output: ChildOutput::default() };
            self.kill_agent(node, key, event);
        }
    }

    /// A killed agent may or may not have done its work.
    fn kill_agent(&mut self, node: Node, key: u64, event: ChildEvent) {
        let Some(agent) = self.node(node).agents.remove(&key) else { return };
        match &agent.call {
            AgentCall::Resource { rsc, verb } => {
                let ran = self.node(node).calls.get(rsc).is_some_and(|q| q.front() == Some(&key));
                if ran {
                    self.end_call(node, key, rsc, *verb, 1);
                } else {
                    self.next_call(node, rsc, key);
                }
            }
            AgentCall::Fence { target, .. } => {
                self.observe_fenced(node, *target, false);
            }
            AgentCall::Says { .. } => {}
        }
        let input = Input::Child { child: agent.child, event };
        self.schedule(0, WorldEvent::Input { pid: agent.parent, input });
    }

    fn observe_fenced(&mut self, node: Node, target: Node, ok: bool) {
        if self.agents.fake_fencing_ns.is_none() {
            self.observe(node, Event::Fenced { target, ok });
        }
    }

    fn begin_fencing(&mut self, node: Node, key: u64, target: Node, reboot: bool) {
        let (min, max) = self.agents.switch_ns;
        let (there, back) =
            (self.rng.agents.range(min, max), self.rng.agents.range(min / 2, max / 2));
        if let Some(time) = self.agents.fake_fencing_ns {
            if let Some(agent) = self.node(node).agents.get_mut(&key) {
                agent.outcome = Some(0);
            }
            return self.schedule(time, WorldEvent::AgentDone { node, key });
        }
        let mode = self.agents.switch.get(&target).copied().unwrap_or(PowerMode::Ok);
        let known = self.nodes.contains_key(&target);
        let outcome = match mode {
            _ if !known => Some(1),
            PowerMode::Ok => {
                self.schedule(there, WorldEvent::Switch { target, reboot });
                Some(0)
            }
            PowerMode::Fail => {
                self.counters.count("fault: power switch fails");
                Some(1)
            }
            PowerMode::Hang => {
                self.counters.count("fault: power switch hangs");
                None
            }
            PowerMode::Lie => {
                self.counters.count("fault: power switch lies");
                Some(0)
            }
        };
        if let Some(agent) = self.node(node).agents.get_mut(&key) {
            agent.outcome = outcome;
        }
        if outcome.is_some() {
            self.schedule(there + back, WorldEvent::AgentDone { node, key });
        }
    }

    /// Executes a request that has reached the power switch.
    pub(super) fn switch(&mut self, target: Node, reboot: bool) {
        self.counters.count("power: fenced");
        if self.is_remote(target) {
            self.counters.count("power: remote node fenced");
        }
        self.power_off(target, PowerCause::Fence);
        if reboot {
            let (min, max) = self.agents.reboot_ns;
            let delay = self.rng.agents.range(min, max);
            let boot = self.node(target).boot;
            self.schedule(
                delay,
                WorldEvent::PowerOn { node: target, boot, cause: PowerCause::Fence },
            );
        }
    }

    pub(super) fn power_back(&mut self, node: Node, boot: u64, cause: PowerCause) {
        let state = self.node(node);
        if !state.power && state.boot == boot {
            self.power_on(node, cause);
        }
    }
}

/// The promoted role of a resource, as observations name it.
fn promoted(rsc: &str) -> String {
    format!("{rsc}@promoted")
}
