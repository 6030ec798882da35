//! Runs a [`Case`]: steps the world, plays the agents and the administrator, and calls the
//! checkers.

mod administrator;
mod agents;
mod containers;
mod edits;
mod faults;
mod fence_devices;
mod forecast;
mod nodes;
mod settling;
mod timeline;
#[cfg(test)]
mod uptime;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use sansio::Rng;
use sansio::edge::{Child, ChildEvent, ChildOutput, Input, Spawn};
use sansio::observe::Node;

use super::case::{Action, Case, Site, Software, Trait, Trigger};
use super::check::{self, Checker, Violation};
use super::config::{Config, MILLI, Verb};
use super::forecasts::Prediction;
use super::incidents::History;
use super::replica::Replica;
use super::service::{Call, InstanceId};
use super::stack::{GeneratedStack, Shared};
use super::tap::{Process, Tapped};
use super::truth::Truth;
use crate::{TraceRetention, World};

/// The time that a tool needs for an edit.
const EDIT_NS: u64 = 100 * MILLI;

pub(super) struct Driver {
    pub world: World,
    pub truth: Truth,
    /// The steps, actions and fencings, for a reader.
    pub story: Vec<String>,
    /// The number of actions between each step and the previous one.
    pub actions_before_step: Vec<u32>,
    site: Site,
    shared: Rc<RefCell<Shared>>,
    rng: Rng,
    /// The key is the deadline and a serial number.
    timers: BTreeMap<(u64, u64), Timer>,
    children: BTreeMap<u64, ChildProcess>,
    serial: u64,
    observed: usize,
    agents: agents::Agents,
    devices: fence_devices::Devices,
    /// Since when sbd has not fed each node's watchdog.
    starving: BTreeMap<Node, u64>,
    /// The DC's CIB when the cluster last settled.
    saved_cib: Option<ha_xml::Document>,
    edited_at: u64,
    wait: Wait,
    violation: Option<Violation>,
    /// A setting has allowed a replica's container to run twice. The world has only one node for the
    /// replica, so the run ends.
    has_doubled_replica: bool,
    history: Option<History>,
    prediction: Option<Prediction>,
}

/// The wait for the next step.
#[derive(Default)]
struct Wait {
    trigger: Option<Trigger>,
    began_at: u64,
    due_at: Option<u64>,
    actions: u32,
    /// How often a controller has changed its state.
    state_changes: u64,
    /// The transitions since the last action that was not a notification.
    empty_transitions: u64,
    /// When an agent last worked, or a fault began or ended.
    progress_at: u64,
    /// When an action that a transition may wait for was last seen in flight.
    acted_at: u64,
    /// When a controller last changed its state.
    busy_at: u64,
    check_at: u64,
    /// When the driver last triggered a transition in order to test a prediction.
    prompted_at: u64,
    prompts: u32,
    /// How often each working instance was stopped or demoted.
    interruptions: BTreeMap<InstanceId, u32>,
}

enum Timer {
    ChildExits(u64),
    ChildTimesOut(u64),
    Switch(fence_devices::Command),
    Boot(Node),
    Thaw(Node),
    Resume(Node, &'static str),
    RepairFencing,
    EndContainer(Replica),
    /// The monitor of its connection has had the time to notice the loss of a remote node.
    RemoteMissed,
    /// The node list has been reloaded, and the administrator can continue with this node.
    Purge(Node, Option<String>),
    Start(Node),
}

struct ChildProcess {
    parent: Process,
    child: Child,
    work: Work,
}

enum Work {
    Agent(Box<agents::Run>),
    /// The process exits with this status and output.
    Reply(i32, String),
}

impl Driver {
    /// The cluster gets `installed`, which differs from the case's configuration only in tests
    /// of the checkers.
    pub(super) fn new(case: &Case, installed: &Config, keep: TraceRetention) -> Self {
        let stack = GeneratedStack::new(case, installed);
        let shared = Rc::clone(&stack.shared);
        let added = case.steps.iter().filter_map(|step| match step.1 {
            Action::AddNode(node) => Some(node),
            _ => None,
        });
        let last = installed.cluster_nodes().chain(added).max().map_or(0, |node| node.0);
        let unlisted = (1..=last).map(Node).filter(|node| !installed.nodes.contains_key(node));
        shared.borrow_mut().ring.shape.unlisted = unlisted.collect();
        let config =
            crate::Config { keep, local_bound: 4096, ..crate::Config::new(case.seed, last, "") };
        let mut truth = Truth { versions: vec![Rc::new(case.config.clone())], ..Truth::default() };
        truth.episode.configs.clone_from(&truth.versions);
        truth.episode.affects_all = true;
        Self {
            world: World::new(config, Box::new(stack)),
            truth,
            story: Vec::new(),
            actions_before_step: Vec::new(),
            site: case.site.clone(),
            shared,
            rng: Rng::new(case.seed).fork(100),
            timers: BTreeMap::new(),
            children: BTreeMap::new(),
            serial: 0,
            observed: 0,
            agents: agents::Agents::default(),
            devices: fence_devices::Devices::default(),
            starving: BTreeMap::new(),
            saved_cib: None,
            edited_at: 0,
            wait: Wait::default(),
            violation: None,
            has_doubled_replica: false,
            history: case.site.has(Trait::Timeline).then(History::default),
            prediction: None,
        }
    }

    /// Runs the case up to its first violation.
    pub(super) fn run(&mut self, case: &Case) -> Result<(), Violation> {
        self.set_up_site();
        for step in &case.steps {
            self.wait_for(step.0)?;
            if self.has_doubled_replica {
                self.world.counters.count("exempt: the steps after a doubled replica");
                return Ok(());
            }
            if step.0 == Trigger::Settled {
                self.check_prediction()?;
                self.check_incidents(false)?;
            }
            if matches!(step.1, Action::Edit(_)) {
                self.await_previous_edit()?;
            }
            self.narrate(Node(0), format!("step: {step}"));
            self.note_step(&step.1);
            self.apply(&step.1);
        }
        self.wait_for(Trigger::Settled)?;
        self.check_prediction()?;
        self.check_incidents(true)
    }

    /// Each edit replaces the configuration, so two in flight could be applied in either order.
    fn await_previous_edit(&mut self) -> Result<(), Violation> {
        let left_ns = (self.edited_at + EDIT_NS).saturating_sub(self.world.now());
        if left_ns > 0 {
            self.wait_for(Trigger::AfterMs(left_ns.div_ceil(MILLI)))?;
            self.actions_before_step.pop();
        }
        Ok(())
    }

    fn set_up_site(&mut self) {
        self.truth.keeps_guest = self.site.has(Trait::KeepsGuest);
        if self.site.has(Trait::SlowRespawn) {
            self.world.processes.respawn_ns = (500 * MILLI, 3_000 * MILLI);
        }
        if self.site.has(Trait::SlowScheduler) {
            self.world.processes.job_ns = (MILLI, 800 * MILLI);
        }
        if self.site.has(Trait::SlowMessages) {
            self.world.processes.local_ns = (5_000, 20 * MILLI);
        }
        for node in self.world.all_nodes() {
            if Replica::of_node(node).is_some() {
                self.world.start_after_stop(node);
                continue;
            }
            self.truth.node(node).booted_at = self.world.has_power(node).then_some(0);
            if self.truth.config().nodes.contains_key(&node) {
                let software = self.site.initially.get(&node).copied();
                self.truth.node(node).is_suspect = software == Some(Software::Nothing);
                self.set_software(node, software.unwrap_or(Software::Everything));
            }
        }
    }

    fn wait_for(&mut self, trigger: Trigger) -> Result<(), Violation> {
        let now = self.world.now();
        let due_at = if let Trigger::AfterMs(ms) = trigger { Some(now + ms * MILLI) } else { None };
        let trigger = Some(trigger);
        self.wait = Wait { trigger, began_at: now, due_at, progress_at: now, ..Wait::default() };
        let mut poll_at = now;
        loop {
            self.take_events();
            if let Some(history) = &mut self.history {
                history.sample(&self.truth, &self.world);
            }
            if let Some(prediction) = &mut self.prediction {
                prediction.sample(&self.truth);
            }
            if let Some(violation) = self.violation.take() {
                return Err(violation);
            }
            let now = self.world.now();
            let timer_at = self.timers.keys().next().map_or(u64::MAX, |(at, _)| *at);
            let due_at = self.wait.due_at.unwrap_or(u64::MAX);
            if now >= due_at || self.has_doubled_replica {
                break;
            } else if now >= timer_at {
                let (_, timer) = self.timers.pop_first().expect("a timer is due");
                self.on_timer(timer);
            } else if now >= poll_at {
                poll_at = now + settling::POLL_NS;
                self.poll_watchdogs();
                if self.has_settled() {
                    break;
                }
            } else {
                self.world.step_until(timer_at.min(due_at).min(poll_at));
            }
        }
        self.actions_before_step.push(self.wait.actions);
        Ok(())
    }

    fn take_events(&mut self) {
        self.truth.now = self.world.now();
        loop {
            while let Some(seen) = self.world.observations().get(self.observed).cloned() {
                self.observed += 1;
                self.on_observation(seen);
            }
            let Some((process, event)) = self.shared.borrow_mut().events.pop_front() else {
                return;
            };
            match (&event, &mut self.history) {
                (Tapped::Started, Some(it)) => it.on_start(&mut self.world, &self.truth, process),
                (Tapped::Exited(status), Some(it)) => it.on_exit(&mut self.world, process, *status),
                _ => {}
            }
            let is_replica = Replica::of_node(process.node).is_some();
            match event {
                Tapped::Started | Tapped::Exited(_) if is_replica => {}
                Tapped::Started => self.on_daemon_start(process),
                Tapped::Exited(status) => self.on_daemon_exit(process, status),
                Tapped::ControllerState(state) => self.on_controller_state(process.node, state),
                Tapped::Refusal(text) => self.report([Violation::new(Checker::Guard, text)]),
                Tapped::AttributeAbort => self.note_abort(),
                Tapped::Panic => self.reset(process.node, "panics"),
                Tapped::Spawn(spawn) => self.spawn(process, &spawn),
                Tapped::Kill(child) => {
                    self.kill_children(|it| it.parent == process && it.child == child);
                }
                Tapped::FencingRequested(target) => self.on_fencing_request(process.node, &target),
                Tapped::FencingReported { target, operation, is_ok } => {
                    self.on_fencing_result(&target, operation, is_ok);
                }
            }
        }
    }

    fn on_timer(&mut self, timer: Timer) {
        match timer {
            Timer::ChildExits(key) | Timer::ChildTimesOut(key) => {
                let Some(child) = self.children.get(&key) else { return };
                if self.world.is_frozen(child.parent.node) {
                    return self.after(100 * MILLI, timer);
                }
                let timeout = ChildEvent::TimedOut { output: ChildOutput::default() };
                return self
                    .end_child(key, matches!(timer, Timer::ChildTimesOut(_)).then_some(timeout));
            }
            Timer::Switch(command) => self.switch(&command),
            Timer::Boot(node) => self.boot_after_reset(node),
            Timer::Thaw(node) => self.world.thaw(node),
            Timer::Resume(node, daemon) => self.resume(node, daemon),
            Timer::RepairFencing => self.repair_fencing(),
            Timer::EndContainer(replica) => self.end_container(replica),
            Timer::RemoteMissed => {}
            Timer::Purge(node, new_name) => self.purge_node(node, new_name),
            Timer::Start(node) => self.set_software(node, Software::Everything),
        }
        self.wait.progress_at = self.truth.now;
    }

    fn spawn(&mut self, parent: Process, spawn: &Spawn) {
        if !self.world.has_power(parent.node) {
            return;
        }
        let machine = self.world.machine_of(parent.node);
        let (work, duration_ns) = match Call::read(parent.node, machine, spawn, self.truth.now) {
            // A container has only the agent of its own primitive.
            Some(call) if call.replica.is_some_and(|it| it.primitive() != call.rsc) => {
                (Work::Reply(pcmk_types::ocf::NOT_INSTALLED, String::new()), Some(MILLI))
            }
            Some(call) => self.begin_agent(call),
            None if spawn.program.contains("fence_") => self.begin_fence_agent(spawn),
            None => (Work::Reply(0, agents::METADATA.into()), Some(10 * MILLI)),
        };
        self.serial += 1;
        let (key, timeout_ns) = (self.serial, spawn.timeout_ms.saturating_mul(MILLI));
        self.children.insert(key, ChildProcess { parent, child: spawn.child, work });
        match duration_ns.filter(|ns| *ns < timeout_ns) {
            Some(ns) => self.after(ns, Timer::ChildExits(key)),
            None => self.after(timeout_ns, Timer::ChildTimesOut(key)),
        }
    }

    fn kill_children(&mut self, selects: impl Fn(&ChildProcess) -> bool) {
        let selected = self.children.iter().filter(|(_, it)| selects(it));
        for key in selected.map(|(key, _)| *key).collect::<Vec<_>>() {
            self.end_child(
                key,
                Some(ChildEvent::Signalled { signal: 9, output: ChildOutput::default() }),
            );
        }
    }

    fn end_child(&mut self, key: u64, killed: Option<ChildEvent>) {
        let Some(ChildProcess { parent, child, work }) = self.children.remove(&key) else { return };
        let probed = match &work {
            Work::Agent(run) if run.ends_refresh => Some(run.call.id.clone()),
            _ => None,
        };
        let (code, stdout) = match work {
            Work::Agent(run) => (self.end_agent(&run, killed.as_ref()), Vec::new()),
            Work::Reply(code, text) => (code, text.into_bytes()),
        };
        let printed = ChildOutput { stdout, ..ChildOutput::default() };
        let event = killed.unwrap_or(ChildEvent::Exited { code, output: printed });
        let is_received =
            self.world.deliver(parent.node, parent.epoch, Input::Child { child, event });
        // If the executor has died during the probe, the refresh applies to the next one.
        if let Some(instance) = probed.and_then(|id| self.truth.instances.get_mut(&id)) {
            instance.is_refreshed |= !is_received;
        }
    }

    /// The resource actions in flight, without recurring monitors.
    fn pending_calls(&self) -> impl Iterator<Item = &Call> {
        self.children.values().filter_map(|child| match &child.work {
            Work::Agent(run) if run.call.interval_ms == 0 => Some(&run.call),
            _ => None,
        })
    }

    /// Schedules the next step if it waits for this action, and returns whether it does.
    fn count_action(&mut self, verb: Verb, duration_ns: u64) -> bool {
        let index = self.wait.actions;
        self.wait.actions += 1;
        if verb != Verb::Notify {
            self.wait.empty_transitions = 0;
        }
        let delay = match self.wait.trigger {
            Some(Trigger::DuringAction(wanted)) if wanted == index => duration_ns / 4,
            Some(Trigger::DuringVerb(wanted)) if wanted == verb => duration_ns / 4,
            Some(Trigger::AfterAction(wanted)) if wanted == index => duration_ns + 1,
            _ => return false,
        };
        (self.wait.trigger, self.wait.due_at) = (None, Some(self.truth.now + delay));
        true
    }

    fn after(&mut self, delay_ns: u64, timer: Timer) {
        self.serial += 1;
        self.timers.insert((self.world.now().saturating_add(delay_ns), self.serial), timer);
    }

    fn narrate(&mut self, node: Node, text: impl std::fmt::Display) {
        self.world.annotate(node, format_args!("{text}"));
        self.story.push(format!("{:9.3} {text}", self.world.now() as f64 / 1e9));
    }

    /// Ends the run with the first violation that the configuration does not allow.
    fn report(&mut self, violations: impl IntoIterator<Item = Violation>) {
        for violation in violations {
            if !check::is_exempt(&self.truth, &violation) {
                self.violation.get_or_insert(violation);
            } else if violation.checker.counts_instances() {
                self.world.counters.count("exempt: too many instances");
                self.truth.doubled.extend(violation.rsc);
            }
        }
    }
}
