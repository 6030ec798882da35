//! A room of nodes with fencers and power, a ring in one order, agents that switch the power
//! or say so, and clients that want nodes fenced.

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
use crate::{Keep, Trace};

/// From a sender to all.
const LATENCY: Duration = Duration::from_millis(1);
/// Until others notice that a node is gone, or back.
pub(super) const NOTICE: Duration = Duration::from_secs(1);
/// From power to a fencer that serves.
const BOOT: Duration = Duration::from_secs(8);

/// How a fence device does what it is told.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Manner {
    /// It does.
    Works,
    /// It fails, and says so.
    Fails,
    /// It fails the first time.
    FailsOnce,
    /// It never ends.
    Hangs,
    /// It does nothing, and says that it did.
    Lies,
    /// It prints what nobody can read, and dies.
    Rants,
}

impl Manner {
    pub(crate) const ALL: [Self; 6] =
        [Self::Works, Self::Fails, Self::FailsOnce, Self::Hangs, Self::Lies, Self::Rants];

    /// As plans have it.
    pub(crate) fn word(self) -> &'static str {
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

/// What a client was told.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Told {
    pub(super) at: Mono,
    pub(super) node: String,
    pub(super) call: String,
    pub(super) ok: bool,
    pub(super) status: String,
    pub(super) reason: String,
    /// Who is said to have done it.
    pub(super) delegate: String,
    /// How each node was by then.
    pub(super) truth: BTreeMap<String, Truth>,
    /// What the switches had done by then.
    pub(super) deeds: usize,
    /// Operations in it, if it is a history.
    pub(super) entries: usize,
}

/// How a node is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Truth {
    /// How often it has lost its power.
    pub(super) boots: u32,
    pub(super) powered: bool,
    /// It has booted and has not been one of the majority since: it runs nothing.
    pub(super) idle: bool,
}

/// An operation as the wire shows it.
#[derive(Clone, Debug, Default)]
pub(super) struct Overheard {
    pub(super) id: String,
    pub(super) origin: String,
    pub(super) target: String,
    /// Who was told to carry it out.
    pub(super) asked: BTreeSet<String>,
}

/// What happens later.
#[derive(Clone, Debug)]
enum Event {
    Deliver {
        to: String,
        life: u32,
        from: String,
        text: String,
    },
    Child {
        node: String,
        life: u32,
        child: Child,
        event: ChildEvent,
    },
    /// A device cuts a node's power, or gives it back.
    Switch {
        target: String,
        on: bool,
        reboot: bool,
        by: String,
    },
    Boot {
        node: String,
        life: u32,
    },
    /// A fencer has the configuration.
    Configure {
        node: String,
        life: u32,
    },
    /// The members that a node knows of.
    Members,
    Watchdog {
        node: String,
        boots: u32,
    },
}

impl Node {
    pub(super) fn end_fencer(&mut self) {
        let known = self.engine.take().and_then(|engine| engine.known_watchdogs().cloned());
        self.watchdogs.extend(known.into_iter().flatten());
    }
}

/// A node.
pub(super) struct Node {
    pub(super) engine: Option<Engine>,
    /// What the fencer has stored about the nodes' watchdogs.
    watchdogs: BTreeMap<String, bool>,
    /// Its fencer's.
    life: u32,
    /// Counts times without power.
    pub(super) boots: u32,
    pub(super) powered: bool,
    /// It has booted: the others see it, also while its fencer is started anew.
    pub(super) up: bool,
    /// In which part of the network it is.
    part: u32,
    /// How often devices have cut its power, and when.
    pub(super) cuts: Vec<Mono>,
    /// The switches that feed it: it has power while one of them is on. None: any switch
    /// takes all.
    pub(super) feeds: Vec<String>,
    off: BTreeSet<String>,
    /// It runs a watchdog that ends it when it is without the majority.
    pub(super) watchdog: Option<Duration>,
    alone_since: Option<Mono>,
    /// Whether it has been one of the majority since it booted.
    pub(super) met: bool,
    /// When its fencer began.
    begun: Mono,
}

/// See the module's header.
pub(super) struct Room {
    pub(super) now: Mono,
    pub(super) nodes: BTreeMap<String, Node>,
    pub(super) configured: BTreeMap<String, FencingConfig>,
    pub(super) manners: BTreeMap<String, Manner>,
    /// How long an agent takes.
    pub(super) takes: Duration,
    /// From power to a fencer that serves.
    pub(super) boots_in: Duration,
    /// How long a fencer waits for its first configuration.
    pub(super) reads: Duration,
    pub(super) told: Vec<Told>,
    /// By call: how long the client was told to wait, in seconds.
    pub(super) limits: BTreeMap<String, u64>,
    /// Which device did what to whom.
    pub(super) deeds: Vec<String>,
    pub(super) notes: Vec<String>,
    /// How often devices were asked for their targets.
    pub(super) lists: usize,
    failed_once: BTreeSet<String>,
    events: BTreeMap<(Mono, u64), Event>,
    last: u64,
    calls: u32,
    seed: u64,
    /// The operation that was begun last.
    pub(super) overheard: Overheard,
    pub(super) trace: Trace,
    pub(super) counters: Counters,
}

impl Room {
    /// So many nodes, all up, with these devices on all of them.
    #[cfg(test)]
    pub(super) fn new(count: usize, seed: u64, devices: &[DeviceDefinition]) -> Self {
        Self::with(count, seed, devices, Duration::ZERO, Keep::Hash)
    }

    /// So many nodes, all up, with these devices on all of them, whose fencers wait so long for
    /// their first configuration.
    pub(super) fn with(
        count: usize,
        seed: u64,
        devices: &[DeviceDefinition],
        reads: Duration,
        keep: Keep,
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
            life: 0,
            boots: 0,
            powered: true,
            up: false,
            met: false,
            part: 0,
            cuts: Vec::new(),
            feeds: Vec::new(),
            off: BTreeSet::new(),
            watchdog: None,
            alone_since: None,
            begun: Mono(0),
        };
        let mut world = Self {
            now: Mono(1_000_000_000),
            nodes: names.iter().map(|name| (name.clone(), node())).collect(),
            configured: names.iter().map(|name| (name.clone(), configured.clone())).collect(),
            manners: BTreeMap::new(),
            takes: Duration::from_millis(500),
            boots_in: BOOT,
            reads,
            told: Vec::new(),
            limits: BTreeMap::new(),
            deeds: Vec::new(),
            notes: Vec::new(),
            lists: 0,
            failed_once: BTreeSet::new(),
            events: BTreeMap::new(),
            last: 0,
            calls: 0,
            seed,
            overheard: Overheard::default(),
            trace: Trace::new(keep),
            counters: Counters::default(),
        };
        for name in &names {
            world.start(name);
        }
        world.members();
        world
    }

    /// Changes the configuration of all nodes.
    pub(super) fn configure(&mut self, change: impl Fn(&str, &mut FencingConfig)) {
        let now = self.time();
        for (name, configured) in &mut self.configured {
            change(name, configured);
            let engine = self.nodes.get_mut(name).and_then(|node| node.engine.as_mut());
            if let Some(engine) = engine {
                engine.apply_config(now, Some(configured.clone()));
            }
        }
        self.drain_all();
    }

    fn time(&self) -> Now {
        let wall = i64::try_from(self.now.0).expect("short") + 1_700_000_000_000_000_000;
        Now { mono: self.now, wall: Wall(wall), utc_offset_s: 0 }
    }

    fn start(&mut self, name: &str) {
        let Some(node) = self.nodes.get_mut(name) else { return };
        self.last += 1;
        let settings = Settings {
            node_name: name.into(),
            pid: 100 + node.life,
            stand_alone: false,
            environment: Vec::new(),
            seed: self.seed.wrapping_mul(1_000_003).wrapping_add(self.last),
            pattern_matcher: |pattern, text| Some(text.contains(pattern)),
            sbd_timeout_ms: None,
        };
        let mut engine = Engine::new(settings);
        engine.restore_watchdogs(node.watchdogs.clone());
        node.begun = self.now;
        node.up = true;
        let life = node.life;
        let now = self.time();
        engine.await_first_config(now);
        if let Some(node) = self.nodes.get_mut(name) {
            node.engine = Some(engine);
        }
        if self.reads.is_zero() {
            self.has_configuration(name);
        } else {
            self.at(self.reads, Event::Configure { node: name.into(), life });
        }
    }

    fn has_configuration(&mut self, name: &str) {
        let configured = self.configured.get(name).cloned();
        let now = self.time();
        if let Some(engine) = self.nodes.get_mut(name).and_then(|node| node.engine.as_mut()) {
            engine.apply_config(now, configured);
        }
        self.drain(name);
    }

    fn at(&mut self, after: Duration, event: Event) {
        self.last += 1;
        self.events.insert((self.now + after, self.last), event);
    }

    /// Cuts the network into parts; names that are not listed are in the first.
    pub(super) fn cut(&mut self, parts: &[&[&str]]) {
        for (name, node) in &mut self.nodes {
            let part = parts.iter().position(|part| part.contains(&name.as_str()));
            node.part = u32::try_from(part.unwrap_or(0)).expect("few");
        }
        self.at(NOTICE, Event::Members);
    }

    /// Takes a node's power as a broken cable does.
    pub(super) fn kill(&mut self, name: &str) {
        self.power_off(name);
        self.at(NOTICE, Event::Members);
    }

    fn power_off(&mut self, name: &str) {
        if let Some(node) = self.nodes.get_mut(name) {
            node.boots += u32::from(std::mem::replace(&mut node.powered, false));
            node.life += 1;
            node.end_fencer();
            node.up = false;
            node.alone_since = None;
            node.met = false;
        }
    }

    fn power_on(&mut self, name: &str) {
        let after = self.boots_in;
        let Some(node) = self.nodes.get_mut(name) else { return };
        if !node.powered {
            node.powered = true;
            let event = Event::Boot { node: name.into(), life: node.life };
            self.at(after, event);
        }
    }

    /// Ends a fencer; its node goes on, and pacemakerd starts another one.
    pub(super) fn crash(&mut self, name: &str) {
        let Some(node) = self.nodes.get_mut(name).filter(|node| node.engine.is_some()) else {
            return;
        };
        let event = Event::Boot { node: name.into(), life: node.life + 1 };
        self.at(Duration::from_millis(100), event);
        self.stop_fencer(name);
    }

    /// A client asks for something; the answer comes in `told` under the number.
    pub(super) fn ask(&mut self, node: &str, op: &str, options: i32, data: &str) -> String {
        self.ask_as(node, op, options, data, "controller", true)
    }

    pub(super) fn ask_as(
        &mut self,
        node: &str,
        op: &str,
        options: i32,
        data: &str,
        who: &str,
        privileged: bool,
    ) -> String {
        self.calls += 1;
        let call = self.calls.to_string();
        let text = format!(
            "<stonith_command t='stonith-ng' st_op='{op}' st_callid='{call}' st_callopt='{options}' \
             st_timeout='20'><st_calldata>{data}</st_calldata></stonith_command>"
        );
        let message = Message::parse(text.as_bytes()).expect("XML");
        let client =
            Client { id: format!("{who}-on-{node}"), name: format!("{who}.{node}"), privileged };
        let now = self.time();
        if let Some(engine) = self.nodes.get_mut(node).and_then(|node| node.engine.as_mut()) {
            engine.handle_client_message(now, &client, &message);
        }
        self.drain(node);
        call
    }

    /// A peer says something that no fencer of ours would.
    pub(super) fn peer_says(&mut self, to: &str, from: &str, message: Message) {
        let now = self.time();
        if let Some(engine) = self.nodes.get_mut(to).and_then(|node| node.engine.as_mut()) {
            engine.handle_peer_message(now, from, message);
        }
        self.drain(to);
    }

    /// Wants a node fenced.
    pub(super) fn fence(&mut self, node: &str, target: &str, action: &str) -> String {
        let data = format!("<f st_target='{target}' st_device_action='{action}' st_timeout='20'/>");
        self.ask(node, "st_fence", pcmk_proto::fencer::options::SELF_FENCING, &data)
    }

    /// The number of the last request.
    pub(super) fn last_call(&self) -> String {
        self.calls.to_string()
    }

    /// The nodes that serve, by the parts of the network that they are in.
    pub(super) fn parts(&self) -> Vec<Vec<String>> {
        let mut parts: BTreeMap<u32, Vec<String>> = BTreeMap::new();
        for (name, node) in self.nodes.iter().filter(|(_, node)| node.engine.is_some()) {
            parts.entry(node.part).or_default().push(name.clone());
        }
        parts.into_values().collect()
    }

    /// What a client was told of a call.
    pub(super) fn answer(&self, call: &str) -> Option<&Told> {
        self.told.iter().find(|told| told.call == call)
    }

    /// Somebody gives a node its power back.
    pub(super) fn restore(&mut self, name: &str) {
        if let Some(node) = self.nodes.get_mut(name) {
            node.off.clear();
        }
        self.power_on(name);
    }

    /// Whether a node's fencer has lived since then: who asked an earlier one waits in vain.
    pub(super) fn is_same_fencer(&self, name: &str, since: Mono) -> bool {
        self.nodes.get(name).is_some_and(|node| node.engine.is_some() && node.begun <= since)
    }

    /// Lets time pass.
    pub(super) fn run(&mut self, span: Duration) {
        let end = self.now + span;
        while let Some(at) = self.next().filter(|at| *at <= end) {
            self.now = self.now.max(at);
            self.step();
        }
        self.now = end;
    }

    /// Lets time pass until a call is answered; how long it took.
    pub(super) fn wait(&mut self, call: &str, most: Duration) -> Option<Duration> {
        let (begun, end) = (self.now, self.now + most);
        while self.answer(call).is_none() {
            let at = self.next().filter(|at| *at <= end)?;
            self.now = self.now.max(at);
            self.step();
        }
        Some(self.now - begun)
    }

    fn next(&self) -> Option<Mono> {
        let alarms = self.nodes.values().filter_map(|node| node.engine.as_ref()?.poll_timeout());
        self.events.keys().next().map(|(at, _)| *at).into_iter().chain(alarms).min()
    }

    fn step(&mut self) {
        let now = self.time();
        let due = |engine: &Engine| engine.poll_timeout().is_some_and(|at| at <= now.mono);
        let late = self.nodes.iter().find(|(_, node)| node.engine.as_ref().is_some_and(due));
        if let Some(name) = late.map(|(name, _)| name.clone()) {
            if let Some(engine) = self.nodes.get_mut(&name).and_then(|node| node.engine.as_mut()) {
                engine.handle_timeout(now);
                if let Some(timer) = engine.last_timer() {
                    self.counters.timer(super::NAME, timer);
                }
            }
            return self.drain(&name);
        }
        if let Some((_, event)) = self.events.pop_first() {
            self.happen(event);
        }
    }

    fn alive(&mut self, name: &str, life: u32) -> Option<&mut Engine> {
        let node = self.nodes.get_mut(name).filter(|node| node.life == life)?;
        node.engine.as_mut()
    }

    fn happen(&mut self, event: Event) {
        let now = self.time();
        match event {
            Event::Deliver { to, life, from, text } => {
                let message = Message::parse(text.as_bytes()).expect("peers write XML");
                if let Some(engine) = self.alive(&to, life) {
                    engine.handle_peer_message(now, &from, message);
                }
                self.drain(&to);
            }
            Event::Child { node, life, child, event } => {
                if let Some(engine) = self.alive(&node, life) {
                    engine.handle_child_event(now, child, &event);
                }
                self.drain(&node);
            }
            Event::Switch { target, on, reboot, by } => {
                self.done(format!("{by} {} {target}", if on { "on" } else { "off" }));
                let Some(node) = self.nodes.get_mut(&target) else { return };
                if on {
                    node.off.remove(&by);
                    return self.power_on(&target);
                }
                node.off.insert(by.clone());
                let fed = node.feeds.iter().any(|feed| !node.off.contains(feed));
                if reboot {
                    node.off.remove(&by);
                }
                if fed {
                    return;
                }
                node.cuts.push(now.mono);
                self.kill(&target);
                if reboot {
                    self.power_on(&target);
                }
            }
            Event::Boot { node, life } => {
                let is_up = |node: &&mut Node| node.life == life && node.powered;
                if self.nodes.get_mut(&node).filter(is_up).is_some() {
                    self.start(&node);
                    self.at(NOTICE, Event::Members);
                }
            }
            Event::Configure { node, life } => {
                if self.alive(&node, life).is_some() {
                    self.has_configuration(&node);
                }
            }
            Event::Members => self.members(),
            Event::Watchdog { node, boots } => {
                // It bites whatever has become of the fencer.
                let same = self.nodes.get(&node).filter(|node| node.boots == boots);
                let since = same.and_then(|node| node.alone_since);
                let timeout = self.nodes.get(&node).and_then(|n| n.watchdog).unwrap_or_default();
                if since.is_some_and(|since| since + timeout <= self.now) {
                    self.done(format!("watchdog off {node}"));
                    self.kill(&node);
                    self.power_on(&node);
                }
            }
        }
    }
}
