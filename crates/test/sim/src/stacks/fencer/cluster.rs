//! A minimal simulated cluster: nodes with a fencer and a power supply, totally ordered messaging,
//! fence agents that can misbehave, and clients that request fencing.

mod membership;
mod outputs;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use agents::fence::DeviceDefinition;
use fenced::engine::{CibNodes, Client, Settings};
use fenced::{Engine, FencingConfig};
use pcmk_proto::fencer::Message;
use sansio::edge::{Child, ChildEvent};
use sansio::{Mono, Now, Wall};

use crate::Counters;
use crate::{Trace, TraceRetention};

/// The delivery time of a message between nodes.
const LATENCY: Duration = Duration::from_millis(1);
/// The time until the other nodes notice that a node has left or joined.
pub(super) const DETECTION_TIME: Duration = Duration::from_secs(1);
/// The default of [`FencerCluster::boot_time`].
const BOOT_TIME: Duration = Duration::from_secs(8);

/// How a fence device responds to an action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DeviceBehaviour {
    Works,
    /// The agent exits with an error.
    Fails,
    /// The first action on each target fails.
    FailsOnce,
    /// The agent runs until it times out.
    Hangs,
    /// The agent reports success without switching the power.
    Lies,
    /// The agent prints garbage and crashes.
    Rants,
}

impl DeviceBehaviour {
    pub(crate) const ALL: [Self; 6] =
        [Self::Works, Self::Fails, Self::FailsOnce, Self::Hangs, Self::Lies, Self::Rants];

    /// The name in a plan's commands.
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Works => "works",
            Self::Fails => "fails",
            Self::FailsOnce => "fails-once",
            Self::Hangs => "hangs",
            Self::Lies => "lies",
            Self::Rants => "rants",
        }
    }
}

/// A fencer's reply to a client, with the cluster's real state at that moment. Failure messages
/// print it with `Debug`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ClientReply {
    pub(super) at: Mono,
    pub(super) node: String,
    pub(super) call: String,
    pub(super) ok: bool,
    pub(super) status: String,
    pub(super) reason: String,
    /// The node that reportedly executed the action.
    pub(super) delegate: String,
    pub(super) truth: BTreeMap<String, PowerState>,
    /// The length of the power log.
    pub(super) deeds: usize,
    /// The number of operations, if this is a reply to a history request.
    pub(super) entries: usize,
}

/// A node's real power state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct PowerState {
    /// The number of power losses.
    pub(super) boots: u32,
    pub(super) powered: bool,
    /// The node has rebooted and has not had quorum since, so it runs no resources.
    pub(super) idle: bool,
}

/// A fencing operation, reconstructed from the messages between the nodes.
#[derive(Clone, Debug, Default)]
pub(super) struct ObservedOperation {
    pub(super) id: String,
    pub(super) origin: String,
    pub(super) target: String,
    /// The nodes that were asked to execute it.
    pub(super) delegates: BTreeSet<String>,
}

/// A scheduled event. One with an `incarnation` is dropped if that fencer has exited.
#[derive(Clone, Debug)]
enum Event {
    Deliver {
        to: String,
        incarnation: u32,
        from: String,
        text: String,
    },
    Child {
        node: String,
        incarnation: u32,
        child: Child,
        event: ChildEvent,
    },
    /// A device switches a node's power off or on.
    Switch {
        target: String,
        on: bool,
        reboot: bool,
        by: String,
    },
    Boot {
        node: String,
        incarnation: u32,
    },
    /// A fencer receives its first configuration.
    Configure {
        node: String,
        incarnation: u32,
    },
    /// The nodes learn the current membership.
    Members,
    Watchdog {
        node: String,
        boots: u32,
    },
}

impl Node {
    pub(super) fn drop_engine(&mut self) {
        let known =
            self.engine.take().and_then(|engine| Some(engine.known_watchdogs()?.into_owned()));
        self.watchdogs.extend(known.into_iter().flatten());
    }
}

pub(super) struct Node {
    pub(super) engine: Option<Engine>,
    /// What the fencer has stored about the nodes' watchdogs.
    watchdogs: BTreeMap<String, bool>,
    /// Increases whenever the node's fencer exits.
    incarnation: u32,
    /// The number of power losses.
    pub(super) boots: u32,
    pub(super) powered: bool,
    /// The node has booted and is a Corosync member, even while its fencer restarts.
    pub(super) up: bool,
    /// The index of the node's network partition.
    partition: u32,
    /// The times at which devices have cut the node's power.
    pub(super) power_cuts: Vec<Mono>,
    /// The switches that feed the node, which has power while any of them is on. If this is empty,
    /// any switch cuts the power.
    pub(super) feeds: Vec<String>,
    switched_off: BTreeSet<String>,
    /// The timeout after which the node's watchdog, if any, resets a node without quorum.
    pub(super) watchdog: Option<Duration>,
    inquorate_since: Option<Mono>,
    /// Whether the node has had quorum since it booted.
    pub(super) had_quorum: bool,
    /// When the node's fencer started.
    fencer_started_at: Mono,
}

/// The nodes, their power switches and the event queue.
pub(super) struct FencerCluster {
    pub(super) now: Mono,
    pub(super) nodes: BTreeMap<String, Node>,
    pub(super) configs: BTreeMap<String, FencingConfig>,
    pub(super) behaviours: BTreeMap<String, DeviceBehaviour>,
    /// The run time of an agent.
    pub(super) agent_time: Duration,
    /// The time from power-on until the fencer runs.
    pub(super) boot_time: Duration,
    /// How long a fencer waits for its first configuration.
    pub(super) config_delay: Duration,
    pub(super) replies: Vec<ClientReply>,
    /// The timeout that the fencer has reported for each call ID, in seconds.
    pub(super) timeouts: BTreeMap<String, u64>,
    /// Each action on a node's power, as `DEVICE on|off|lie TARGET`. For self-fencing, the device
    /// is `panic` or `watchdog`.
    pub(super) power_log: Vec<String>,
    pub(super) notifications: Vec<String>,
    /// The number of `list` actions that agents have run.
    pub(super) list_count: usize,
    failed_once: BTreeSet<String>,
    events: BTreeMap<(Mono, u64), Event>,
    sequence: u64,
    calls: u32,
    seed: u64,
    /// The most recently started operation.
    pub(super) last_operation: ObservedOperation,
    /// The call ID of each relayed request that a peer has begun and not ended, by relay ID.
    relayed_calls: BTreeMap<String, String>,
    /// When the peer sent the final result of each relayed request, by call ID.
    pub(super) relay_ends: BTreeMap<String, Mono>,
    pub(super) trace: Trace,
    pub(super) counters: Counters,
}

impl FencerCluster {
    /// A cluster of `count` running nodes, all of which have these devices.
    #[cfg(test)]
    pub(super) fn new(count: usize, seed: u64, devices: &[DeviceDefinition]) -> Self {
        Self::with_config_delay(count, seed, devices, Duration::ZERO, TraceRetention::Hash)
    }

    /// A cluster of `count` running nodes, all of which have these devices. Each fencer receives
    /// its first configuration after `config_delay`.
    pub(super) fn with_config_delay(
        count: usize,
        seed: u64,
        devices: &[DeviceDefinition],
        config_delay: Duration,
        keep: TraceRetention,
    ) -> Self {
        let names: Vec<String> = (1..=count).map(|number| format!("n{number}")).collect();
        let configured = FencingConfig {
            devices: devices.to_vec(),
            nodes: CibNodes {
                names: (1..).zip(names.iter().cloned()).collect(),
                attributes: BTreeMap::new(),
            },
            ..FencingConfig::default()
        };
        let node = || Node {
            engine: None,
            watchdogs: BTreeMap::new(),
            incarnation: 0,
            boots: 0,
            powered: true,
            up: false,
            had_quorum: false,
            partition: 0,
            power_cuts: Vec::new(),
            feeds: Vec::new(),
            switched_off: BTreeSet::new(),
            watchdog: None,
            inquorate_since: None,
            fencer_started_at: Mono(0),
        };
        let mut cluster = Self {
            now: Mono(1_000_000_000),
            nodes: names.iter().map(|name| (name.clone(), node())).collect(),
            configs: names.iter().map(|name| (name.clone(), configured.clone())).collect(),
            behaviours: BTreeMap::new(),
            agent_time: Duration::from_millis(500),
            boot_time: BOOT_TIME,
            config_delay,
            replies: Vec::new(),
            timeouts: BTreeMap::new(),
            power_log: Vec::new(),
            notifications: Vec::new(),
            list_count: 0,
            failed_once: BTreeSet::new(),
            events: BTreeMap::new(),
            sequence: 0,
            calls: 0,
            seed,
            last_operation: ObservedOperation::default(),
            relayed_calls: BTreeMap::new(),
            relay_ends: BTreeMap::new(),
            trace: Trace::new(keep),
            counters: Counters::default(),
        };
        for name in &names {
            cluster.start(name);
        }
        cluster.update_membership();
        cluster
    }

    /// Changes the configuration of all nodes.
    pub(super) fn configure(&mut self, change: impl Fn(&str, &mut FencingConfig)) {
        let now = self.current_time();
        for (name, configured) in &mut self.configs {
            change(name, configured);
            let engine = self.nodes.get_mut(name).and_then(|node| node.engine.as_mut());
            if let Some(engine) = engine {
                engine.apply_config(now, Some(configured.clone()));
            }
        }
        self.drain_all();
    }

    fn current_time(&self) -> Now {
        let wall = i64::try_from(self.now.0).expect("short") + 1_700_000_000_000_000_000;
        Now { mono: self.now, wall: Wall(wall), utc_offset_s: 0 }
    }

    fn start(&mut self, name: &str) {
        let Some(node) = self.nodes.get_mut(name) else { return };
        self.sequence += 1;
        let settings = Settings {
            node_name: name.into(),
            pid: 100 + node.incarnation,
            stand_alone: false,
            environment: Vec::new(),
            seed: self.seed.wrapping_mul(1_000_003).wrapping_add(self.sequence),
            pattern_matcher: |pattern, text| Some(text.contains(pattern)),
            sbd_timeout_ms: None,
        };
        let mut engine = Engine::new(settings);
        engine.restore_watchdogs(node.watchdogs.clone());
        node.fencer_started_at = self.now;
        node.up = true;
        let incarnation = node.incarnation;
        let now = self.current_time();
        engine.await_first_config(now);
        if let Some(node) = self.nodes.get_mut(name) {
            node.engine = Some(engine);
        }
        if self.config_delay.is_zero() {
            self.load_config(name);
        } else {
            self.schedule(self.config_delay, Event::Configure { node: name.into(), incarnation });
        }
    }

    fn load_config(&mut self, name: &str) {
        let configured = self.configs.get(name).cloned();
        let now = self.current_time();
        if let Some(engine) = self.nodes.get_mut(name).and_then(|node| node.engine.as_mut()) {
            engine.apply_config(now, configured);
        }
        self.drain(name);
    }

    fn schedule(&mut self, after: Duration, event: Event) {
        self.sequence += 1;
        self.events.insert((self.now + after, self.sequence), event);
    }

    /// Partitions the network. Nodes that are not listed are in the first partition.
    pub(super) fn partition(&mut self, parts: &[&[&str]]) {
        for (name, node) in &mut self.nodes {
            let part = parts.iter().position(|part| part.contains(&name.as_str()));
            node.partition = u32::try_from(part.unwrap_or(0)).expect("few");
        }
        self.schedule(DETECTION_TIME, Event::Members);
    }

    /// Cuts a node's power without a fence device.
    pub(super) fn kill(&mut self, name: &str) {
        self.power_off(name);
        self.schedule(DETECTION_TIME, Event::Members);
    }

    fn power_off(&mut self, name: &str) {
        if let Some(node) = self.nodes.get_mut(name) {
            node.boots += u32::from(std::mem::replace(&mut node.powered, false));
            node.incarnation += 1;
            node.drop_engine();
            node.up = false;
            node.inquorate_since = None;
            node.had_quorum = false;
        }
    }

    fn power_on(&mut self, name: &str) {
        let after = self.boot_time;
        let Some(node) = self.nodes.get_mut(name) else { return };
        if !node.powered {
            node.powered = true;
            let event = Event::Boot { node: name.into(), incarnation: node.incarnation };
            self.schedule(after, event);
        }
    }

    /// Kills a node's fencer. The node stays up, and pacemakerd respawns the fencer.
    pub(super) fn crash(&mut self, name: &str) {
        let Some(node) = self.nodes.get_mut(name).filter(|node| node.engine.is_some()) else {
            return;
        };
        let event = Event::Boot { node: name.into(), incarnation: node.incarnation + 1 };
        self.schedule(Duration::from_millis(100), event);
        self.stop_fencer(name);
    }

    /// Sends a request as the node's controller. Returns the call ID for [`Self::reply`].
    pub(super) fn request(&mut self, node: &str, op: &str, options: i32, data: &str) -> String {
        self.request_as(node, op, options, data, "controller", true)
    }

    pub(super) fn request_as(
        &mut self,
        node: &str,
        op: &str,
        options: i32,
        data: &str,
        client_name: &str,
        privileged: bool,
    ) -> String {
        self.calls += 1;
        let call = self.calls.to_string();
        let text = format!(
            "<stonith_command t='stonith-ng' st_op='{op}' st_callid='{call}' st_callopt='{options}' \
             st_timeout='20'><st_calldata>{data}</st_calldata></stonith_command>"
        );
        let message = Message::parse(text.as_bytes()).expect("XML");
        let client = Client {
            id: format!("{client_name}-on-{node}"),
            name: format!("{client_name}.{node}"),
            privileged,
        };
        let now = self.current_time();
        if let Some(engine) = self.nodes.get_mut(node).and_then(|node| node.engine.as_mut()) {
            engine.handle_client_message(now, &client, &message);
        }
        self.drain(node);
        call
    }

    /// Delivers a peer's message immediately, for tests of messages that Systole never sends.
    pub(super) fn inject_message(&mut self, to: &str, from: &str, message: Message) {
        let now = self.current_time();
        if let Some(engine) = self.nodes.get_mut(to).and_then(|node| node.engine.as_mut()) {
            engine.handle_peer_message(now, from, message);
        }
        self.drain(to);
    }

    /// Requests fencing, and returns the call ID.
    pub(super) fn fence(&mut self, node: &str, target: &str, action: &str) -> String {
        let data = format!("<f st_target='{target}' st_device_action='{action}' st_timeout='20'/>");
        self.request(node, "st_fence", pcmk_proto::fencer::options::SELF_FENCING, &data)
    }

    /// The call ID of the last request.
    pub(super) fn last_call(&self) -> String {
        self.calls.to_string()
    }

    /// The nodes with a running fencer, by partition.
    pub(super) fn partitions(&self) -> Vec<Vec<String>> {
        let mut parts: BTreeMap<u32, Vec<String>> = BTreeMap::new();
        for (name, node) in self.nodes.iter().filter(|(_, node)| node.engine.is_some()) {
            parts.entry(node.partition).or_default().push(name.clone());
        }
        parts.into_values().collect()
    }

    /// The reply to a call, if it has arrived.
    pub(super) fn reply(&self, call: &str) -> Option<&ClientReply> {
        self.replies.iter().find(|reply| reply.call == call)
    }

    /// Restores a node's power, as an operator would.
    pub(super) fn restore(&mut self, name: &str) {
        if let Some(node) = self.nodes.get_mut(name) {
            node.switched_off.clear();
        }
        self.power_on(name);
    }

    /// Whether the node's fencer has been running since `since`. A request to an earlier
    /// incarnation never gets a reply.
    pub(super) fn is_same_fencer(&self, name: &str, since: Mono) -> bool {
        self.nodes
            .get(name)
            .is_some_and(|node| node.engine.is_some() && node.fencer_started_at <= since)
    }

    /// Advances the simulation by `span`.
    pub(super) fn run(&mut self, span: Duration) {
        let end = self.now + span;
        while let Some(at) = self.next_event_time().filter(|at| *at <= end) {
            self.now = self.now.max(at);
            self.step();
        }
        self.now = end;
    }

    /// Runs until the call has a reply. Returns the elapsed time, or `None` on a timeout.
    pub(super) fn wait(&mut self, call: &str, timeout: Duration) -> Option<Duration> {
        let (start, end) = (self.now, self.now + timeout);
        while self.reply(call).is_none() {
            let at = self.next_event_time().filter(|at| *at <= end)?;
            self.now = self.now.max(at);
            self.step();
        }
        Some(self.now - start)
    }

    fn next_event_time(&self) -> Option<Mono> {
        let timeouts = self.nodes.values().filter_map(|node| node.engine.as_ref()?.poll_timeout());
        self.events.keys().next().map(|(at, _)| *at).into_iter().chain(timeouts).min()
    }

    fn step(&mut self) {
        let now = self.current_time();
        let due = |engine: &Engine| engine.poll_timeout().is_some_and(|at| at <= now.mono);
        let due_node = self.nodes.iter().find(|(_, node)| node.engine.as_ref().is_some_and(due));
        if let Some(name) = due_node.map(|(name, _)| name.clone()) {
            if let Some(engine) = self.nodes.get_mut(&name).and_then(|node| node.engine.as_mut()) {
                engine.handle_timeout(now);
                if let Some(timer) = engine.last_timer() {
                    self.counters.timer(super::NAME, timer);
                }
            }
            return self.drain(&name);
        }
        if let Some((_, event)) = self.events.pop_first() {
            self.handle_event(event);
        }
    }

    fn engine_of(&mut self, name: &str, incarnation: u32) -> Option<&mut Engine> {
        let node = self.nodes.get_mut(name).filter(|node| node.incarnation == incarnation)?;
        node.engine.as_mut()
    }

    fn handle_event(&mut self, event: Event) {
        let now = self.current_time();
        match event {
            Event::Deliver { to, incarnation, from, text } => {
                let message = Message::parse(text.as_bytes()).expect("peers write XML");
                if let Some(engine) = self.engine_of(&to, incarnation) {
                    engine.handle_peer_message(now, &from, message);
                }
                self.drain(&to);
            }
            Event::Child { node, incarnation, child, event } => {
                if let Some(engine) = self.engine_of(&node, incarnation) {
                    engine.handle_child_event(now, child, &event);
                }
                self.drain(&node);
            }
            Event::Switch { target, on, reboot, by } => {
                self.log_power_action(format!("{by} {} {target}", if on { "on" } else { "off" }));
                let Some(node) = self.nodes.get_mut(&target) else { return };
                if on {
                    node.switched_off.remove(&by);
                    return self.power_on(&target);
                }
                node.switched_off.insert(by.clone());
                let fed = node.feeds.iter().any(|feed| !node.switched_off.contains(feed));
                if reboot {
                    node.switched_off.remove(&by);
                }
                if fed {
                    return;
                }
                node.power_cuts.push(now.mono);
                self.kill(&target);
                if reboot {
                    self.power_on(&target);
                }
            }
            Event::Boot { node, incarnation } => {
                let is_up = |node: &&mut Node| node.incarnation == incarnation && node.powered;
                if self.nodes.get_mut(&node).filter(is_up).is_some() {
                    self.start(&node);
                    self.schedule(DETECTION_TIME, Event::Members);
                }
            }
            Event::Configure { node, incarnation } => {
                if self.engine_of(&node, incarnation).is_some() {
                    self.load_config(&node);
                }
            }
            Event::Members => self.update_membership(),
            Event::Watchdog { node, boots } => {
                // The watchdog fires even if the fencer has exited.
                let same = self.nodes.get(&node).filter(|node| node.boots == boots);
                let since = same.and_then(|node| node.inquorate_since);
                let timeout = self.nodes.get(&node).and_then(|n| n.watchdog).unwrap_or_default();
                if since.is_some_and(|since| since + timeout <= self.now) {
                    self.log_power_action(format!("watchdog off {node}"));
                    self.kill(&node);
                    self.power_on(&node);
                }
            }
        }
    }
}
