//! One plan of a room from its first event to the verdict.
//!
//! What must be true is looked at whenever somebody is told something: each answer knows what
//! the switches had done by then.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use pcmk_proto::fencer::{Message, options};
use sansio::Mono;
use sansio::observe::Node;

use super::room::{Manner, NOTICE, Room, Told, Truth};
use super::shape::{Profile, Shape, Topology, WAIT_MS};
use super::{level, name};
use crate::Keep;
use crate::campaign::{Failure, Fault, Plan, Run, panic_text};

/// How long an agent may be at work that nobody waits for any more.
const AGENT: Duration = Duration::from_secs(30);
/// How often the controllers look around.
const LOOK: Duration = Duration::from_millis(500);
/// Everything that was begun has ended this long after the last fault.
const CALM: Duration = Duration::from_secs(400);
/// A fencer that serves again answers whom nobody else would.
const BACK: Duration = Duration::from_secs(60);
/// Longer than any limit that clients are told in a healthy room.
const BOUND: Duration = Duration::from_secs(120);

/// Lives a plan.
pub(crate) fn live(plan: &Plan, shape: &Shape, keep: Keep) -> Run {
    let mut life = Life::new(plan, shape, keep);
    let lived = catch_unwind(AssertUnwindSafe(|| life.live(plan)));
    let fault = lived.err().map(|panic| Failure::Panic(panic_text(panic.as_ref())));
    let room = life.room;
    Run {
        fault,
        hash: room.trace.hash(),
        counters: room.counters,
        node_seconds: (room.now - Mono(0)).as_secs_f64() * f64::from(plan.nodes),
        lines: room.trace.lines().map(String::from).collect(),
        converged_ns: life.converged_ns,
        observations: Vec::new(),
    }
}

/// Somebody wants something done to a node.
#[derive(Clone, Debug)]
struct Wish {
    at: Mono,
    by: String,
    target: String,
    action: &'static str,
    /// How often the target had lost its power by then, and whether it had any.
    boots: u32,
    powered: bool,
    /// What the switches had done by then.
    deeds: usize,
}

/// Where the service runs, and how often that node had lost its power when it was started.
#[derive(Clone, Debug)]
struct Service {
    node: String,
    boots: u32,
}

struct Life<'a> {
    shape: &'a Shape,
    room: Room,
    names: Vec<String>,
    /// By call.
    wishes: BTreeMap<String, Wish>,
    service: Service,
    /// What controllers wait for before they start the service: call, by their names.
    claims: BTreeMap<String, String>,
    /// Answers and deeds that have been judged.
    judged: (usize, usize),
    converged_ns: u64,
}

impl<'a> Life<'a> {
    fn new(plan: &Plan, shape: &'a Shape, keep: Keep) -> Self {
        let count = usize::try_from(plan.nodes).unwrap_or(2);
        let reads = Duration::from_millis(shape.reads_ms);
        let mut room = Room::with(count, plan.seed, &shape.devices, reads, keep);
        let names: Vec<String> = room.nodes.keys().cloned().collect();
        let ids: Vec<&str> = shape.devices.iter().map(|def| def.id.as_str()).collect();
        room.configure(|_, configured| {
            for name in &names {
                match (shape.topology, &ids[..]) {
                    (Topology::Fallback, [a, b, ..]) => {
                        configured.levels.push(level(name, 1, &[a]));
                        configured.levels.push(level(name, 2, &[b]));
                    }
                    (Topology::TwoFeeds, [a, b, ..]) => {
                        configured.levels.push(level(name, 1, &[a, b]));
                    }
                    _ => {}
                }
            }
            if shape.profile.is_watched() {
                configured.watchdog_ms = WAIT_MS;
            }
        });
        for (number, node) in (1..).zip(room.nodes.values_mut()) {
            if shape.topology == Topology::TwoFeeds {
                node.feeds = ids[..2].iter().map(|id| (*id).to_owned()).collect();
            }
            if shape.is_watched(number) {
                node.watchdog = Some(Duration::from_millis(shape.watchdog_ms));
            }
        }
        if shape.profile.is_watched() {
            // Who is back before the others have waited for its watchdog has perhaps never been
            // away: that is what `SBD_DELAY_START` is for.
            room.boots_in = Duration::from_millis(WAIT_MS + 2_000);
        }
        room.takes = Duration::from_millis(shape.takes_ms);
        let service = Service { node: names[names.len() - 1].clone(), boots: 0 };
        let (wishes, claims) = (BTreeMap::new(), BTreeMap::new());
        Self { shape, room, names, wishes, service, claims, judged: (0, 0), converged_ns: 0 }
    }

    fn live(&mut self, plan: &Plan) {
        if self.shape.profile == Profile::Race {
            self.race();
        }
        let begun = self.room.now;
        for timed in &plan.faults {
            self.run_until(begun + Duration::from_nanos(timed.at));
            self.apply(&timed.fault);
        }
        self.run_until(begun + Duration::from_nanos(plan.heal_at));
        self.converge();
    }

    fn run_until(&mut self, end: Mono) {
        while self.room.now < end {
            self.room.run((end - self.room.now).min(LOOK));
            self.judge();
            self.govern();
        }
    }

    fn run(&mut self, span: Duration) {
        self.run_until(self.room.now + span);
    }

    fn apply(&mut self, fault: &Fault) {
        let room = &mut self.room;
        room.trace.line(format_args!("{} * {fault:?}", room.now));
        match fault {
            Fault::Kill(node) => {
                room.counters.count("fault: node killed");
                room.kill(&name(*node));
            }
            Fault::KillDaemon(node, _) => {
                room.counters.count("fault: daemon killed");
                room.crash(&name(*node));
            }
            Fault::Cut(sides) => {
                room.counters.count("fault: cut");
                self.part(sides);
            }
            Fault::HealNetwork => {
                room.counters.count("fault: network healed");
                room.cut(&[]);
            }
            Fault::Order(node, order) => self.order(&name(*node), order),
            other => unreachable!("no plan of fencers has {other:?}"),
        }
    }

    fn part(&mut self, sides: &[BTreeSet<Node>]) {
        let parts: Vec<Vec<String>> =
            sides.iter().map(|side| side.iter().copied().map(name).collect()).collect();
        let parts: Vec<Vec<&str>> =
            parts.iter().map(|part| part.iter().map(String::as_str).collect()).collect();
        let parts: Vec<&[&str]> = parts.iter().map(Vec::as_slice).collect();
        self.room.cut(&parts);
    }

    /// `VERB WHAT`: what somebody does at a node, or to a device.
    fn order(&mut self, at: &str, order: &str) {
        let (verb, what) = order.split_once(' ').unwrap_or((order, ""));
        let is_up = self.room.nodes.get(at).is_some_and(|node| node.engine.is_some());
        match verb {
            "reboot" if is_up => self.wish(at, what, "reboot"),
            "off" if is_up => self.wish(at, what, "off"),
            "on" if is_up => self.wish(at, what, "on"),
            "confirm" if is_up => self.confirm(at, what),
            "forge" if is_up => self.forge(at, what),
            "device" => self.spoil(what),
            _ => {}
        }
    }

    fn wish(&mut self, by: &str, target: &str, action: &'static str) {
        let Some(node) = self.room.nodes.get(target) else { return };
        let (boots, powered) = (node.boots, node.powered);
        let (at, deeds) = (self.room.now, self.room.deeds.len());
        self.room.counters.count(match action {
            "on" => "wish: on",
            "off" => "wish: off",
            _ => "wish: reboot",
        });
        let call = self.room.fence(by, target, action);
        let (by, target) = (by.to_owned(), target.to_owned());
        self.wishes.insert(call, Wish { at, by, target, action, boots, powered, deeds });
    }

    /// Somebody without the right to says that a node is off.
    fn confirm(&mut self, by: &str, target: &str) {
        self.room.counters.count("order: somebody confirms");
        let data = format!("<f st_target='{target}' st_device_action='off'/>");
        let confirmed = options::MANUAL_ACK;
        let call = self.room.ask_as(by, "st_fence", confirmed, &data, "somebody", false);
        self.room.run(Duration::from_millis(20));
        let told = self.room.answer(&call);
        assert!(told.is_none_or(|told| !told.ok), "words: somebody's word is enough: {told:?}");
    }

    /// A peer says what no fencer would: that the operation that was begun last has
    /// succeeded, or that somebody else's watchdog is to end the node that hears it.
    fn forge(&mut self, from: &str, what: &str) {
        let heard = self.room.overheard.clone();
        let no_part = |name: &str| {
            name != heard.origin && heard.target != heard.origin && !heard.asked.contains(name)
        };
        let (id, origin, target) = (&heard.id, &heard.origin, &heard.target);
        let result = format!(
            "st_remote_op='{id}' st_origin='{origin}' st_target='{target}' st_delegate='{from}' \
             st_device_action='reboot' st_device_id='a' rc-code='0' op-status='0'"
        );
        let text = match what {
            "end" if no_part(from) && !id.is_empty() => format!(
                "<st-reply t='st_notify' subt='broadcast' st_op='st_notify' count='1' {result}>\
                 <st_calldata><st_notify_fence state='2' {result}/></st_calldata></st-reply>"
            ),
            "result" if no_part(from) && !id.is_empty() => {
                format!("<st-reply t='stonith-ng' st_op='st_fence' {result}/>")
            }
            "watchdog" => "<stonith_command t='stonith-ng' st_op='st_fence' st_callid='1' \
                 st_clientid='x' st_remote_op='x' st_device_id='watchdog' \
                 st_device_action='off' st_target='nobody'/>"
                .to_owned(),
            _ => return,
        };
        self.room.counters.count(match what {
            "end" => "forged: an end",
            "result" => "forged: a result",
            _ => "forged: an order",
        });
        if what == "watchdog" {
            // Nor does a node end itself for a client that names nobody.
            let data = "<d st_device_id='watchdog' st_device_action='off'/>";
            self.room.ask(from, "st_execute", 0, data);
        }
        for to in self.names.iter().filter(|to| *to != from) {
            let message = Message::parse(text.as_bytes()).expect("XML");
            self.room.peer_says(to, from, message);
        }
    }

    /// `DEVICE MANNER`.
    fn spoil(&mut self, what: &str) {
        let (device, manner) = what.split_once(' ').unwrap_or((what, ""));
        let Some(manner) = Manner::ALL.into_iter().find(|known| known.word() == manner) else {
            return;
        };
        self.room.counters.count(match manner {
            Manner::Works => "device: works",
            Manner::Fails => "device: fails",
            Manner::FailsOnce => "device: fails once",
            Manner::Hangs => "device: hangs",
            Manner::Lies => "device: lies",
            Manner::Rants => "device: rants",
        });
        self.room.manners.insert(device.to_owned(), manner);
    }

    /// Judges what clients have been told, and what nodes have done to themselves.
    fn judge(&mut self) {
        let (told, deeds) = self.judged;
        for told in self.room.told[told..].iter().filter(|told| told.ok) {
            let Some(wish) = self.wishes.get(&told.call) else { continue };
            self.judge_success(told, wish);
        }
        for deed in &self.room.deeds[deeds..] {
            let Some(node) = deed.strip_prefix("panic off ") else { continue };
            let is_wanted = |wish: &Wish| wish.target == node && wish.action != "on";
            let wanted = self.wishes.values().any(is_wanted);
            assert!(wanted, "watchdog: {node} has ended itself, and nobody wanted it to");
        }
        self.judged = (self.room.told.len(), self.room.deeds.len());
    }

    /// Wishes that a wish may have been merged with, itself among them: also one whose
    /// client was told that its time is over, as the agent goes on.
    fn open(&self, wish: &Wish) -> impl Iterator<Item = &Wish> {
        let ended = |call: &str| {
            self.room.answer(call).map(|told| {
                let is_late = told.reason.contains("did not complete");
                if is_late { told.at + AGENT } else { told.at }
            })
        };
        let wish = wish.clone();
        self.wishes.iter().filter_map(move |(call, other)| {
            let same = other.target == wish.target && other.at <= wish.at;
            (same && ended(call).is_none_or(|at| at >= wish.at)).then_some(other)
        })
    }

    /// Nobody is told of a success that was none, unless a device has said so.
    fn judge_success(&self, told: &Told, wish: &Wish) {
        let since = self.open(wish).map(|wish| wish.deeds).min().unwrap_or(wish.deeds);
        let deeds = &self.room.deeds[since..told.deeds];
        let lie = format!(" lie {}", wish.target);
        if deeds.iter().any(|deed| deed.ends_with(&lie)) {
            assert!(!told.delegate.is_empty(), "truth: nobody is named for a lie: {told:?}");
            return;
        }
        let is_true = if wish.action == "on" {
            let asks = |id: &&str| id.starts_with("scsi");
            let mut ids = self.shape.devices.iter().map(|def| def.id.as_str()).filter(asks);
            ids.all(|id| deeds.contains(&format!("{id} on {}", wish.target)))
        } else {
            let Truth { boots, powered, idle } = told.truth[&wish.target];
            let by_watchdog = self.shape.profile.is_watched() && idle;
            let lost = |wish: &Wish| !wish.powered || boots > wish.boots;
            !powered || by_watchdog || self.open(wish).any(lost)
        };
        assert!(is_true, "truth: {told:?} of {wish:?}, and the switches have done {deeds:?}");
    }

    /// The controllers' part: where the majority is, its lowest node sees to the service.
    fn govern(&mut self) {
        // A controller does not survive the loss of power.
        self.claims.retain(|node, _| self.room.nodes[node].up);
        let (quorate, minorities): (Vec<_>, Vec<_>) =
            self.room.parts().into_iter().partition(|part| self.is_quorate(part));
        // The loss of quorum aborts a transition, and its fencing result is not used later.
        for node in minorities.iter().flatten() {
            self.claims.remove(node);
        }
        for part in quorate {
            let (chief, holder) = (part[0].clone(), self.service.node.clone());
            let boots = self.room.nodes[&holder].boots;
            let has_rebooted = boots != self.service.boots;
            if !part.contains(&holder) {
                if let Some(call) = self.fence_for_start(&chief, &holder) {
                    self.take_over(&chief, &call);
                }
            } else if has_rebooted && part.len() == 1 && !self.room.nodes[&holder].met {
                self.restart_alone(&holder);
            } else {
                // What was asked for and goes on may still take its power.
                let is_over = |call: &String| self.room.answer(call).is_some();
                if self.claims.get(&chief).is_some_and(is_over) {
                    self.claims.remove(&chief);
                }
                if has_rebooted && self.room.nodes[&holder].met {
                    self.service = Service { node: holder, boots };
                }
            }
        }
    }

    fn is_quorate(&self, part: &[String]) -> bool {
        match part {
            [node] if self.names.len() == 2 => {
                !self.shape.waits_for_all || self.room.nodes[node].met
            }
            _ => part.len() > self.names.len() / 2,
        }
    }

    /// Requests the fencing that a start waits for, and retries it. Returns the call that
    /// succeeded.
    fn fence_for_start(&mut self, dc: &str, target: &str) -> Option<String> {
        let Some(call) = self.claims.get(dc) else {
            self.wish(dc, target, "reboot");
            self.claims.insert(dc.to_owned(), self.room.last_call());
            return None;
        };
        let result = self.room.answer(call).map(|told| told.ok);
        if result.is_none() && self.room.is_same_fencer(dc, self.wishes[call].at) {
            return None;
        }
        self.claims.remove(dc).filter(|_| result == Some(true))
    }

    /// With `wait_for_all: 0`, the service's node has quorum alone after a reboot. It fences the
    /// peer that it has not seen, which may be about to start the service too.
    fn restart_alone(&mut self, node: &str) {
        let peer = self.names.iter().find(|name| *name != node).expect("two nodes").clone();
        let Some(call) = self.fence_for_start(node, &peer) else { return };
        if self.was_lied_to(&call) {
            // The peer survives, so its own start would be the device's fault.
            self.claims.remove(&peer);
        }
        self.room.counters.count("service: restarted after startup fencing");
        self.service.boots = self.room.nodes[node].boots;
    }

    /// Whether a device has falsely reported that it fenced the target of this call.
    fn was_lied_to(&self, call: &str) -> bool {
        let wish = &self.wishes[call];
        let lie = format!(" lie {}", wish.target);
        let since = self.open(wish).map(|wish| wish.deeds).min().unwrap_or(0);
        self.room.deeds[since..].iter().any(|deed| deed.ends_with(&lie))
    }

    /// The service starts elsewhere: its old node must have lost its power since.
    fn take_over(&mut self, chief: &str, call: &str) {
        let old = &self.room.nodes[&self.service.node];
        let lied = self.was_lied_to(call);
        let is_over = !old.powered || old.boots > self.service.boots;
        assert!(is_over || lied, "start: on {chief}, and it runs on {} still", self.service.node);
        self.room.counters.count("service: started elsewhere");
        let boots = self.room.nodes[chief].boots;
        self.service = Service { node: chief.to_owned(), boots };
        self.claims.clear();
    }

    /// Two nodes fence each other: never do both go on, and where one is put off for longer
    /// than the device takes, exactly one does.
    fn race(&mut self) {
        self.room.run(Duration::from_millis(self.shape.reads_ms) + NOTICE);
        self.room.cut(&[&["n1"], &["n2"]]);
        self.room.run(2 * NOTICE);
        self.wish("n1", "n2", "off");
        self.room.run(Duration::from_millis(self.shape.takes_ms % 800));
        self.wish("n2", "n1", "off");
        self.room.run(Duration::from_secs(60));
        self.judge();
        let left = self.room.nodes.values().filter(|node| node.powered).count();
        assert!(left <= 1, "race: both go on");
        assert!(self.shape.delay_s == 0 || left == 1, "race: none is left");
        self.room.counters.count(if left == 1 {
            "race: one is left"
        } else {
            "race: none is left"
        });
        self.restore();
    }

    fn restore(&mut self) {
        self.room.cut(&[]);
        for name in &self.names {
            self.room.restore(name);
        }
        self.run(BACK);
    }

    /// When all is well everybody has been answered, and a node is fenced within the time
    /// that was worked out.
    fn converge(&mut self) {
        self.room.manners.clear();
        self.room.cut(&[]);
        self.run(CALM);
        // A node that nothing can fence is wanted fenced again and again.
        let now = self.room.now;
        let is_old = |wish: &Wish| wish.at + BOUND < now;
        let late = self.wishes.iter().filter(|(_, wish)| is_old(wish)).find(|(call, wish)| {
            self.room.answer(call).is_none() && self.room.is_same_fencer(&wish.by, wish.at)
        });
        assert!(late.is_none(), "answers: none ever came to {late:?}");
        self.restore();
        // Of nodes with and without a watchdog only the former can be fenced.
        let (by, target) = if self.shape.unwatched == Some(2) { (2, 1) } else { (1, 2) };
        let (by, target) = (self.names[by - 1].clone(), self.names[target - 1].clone());
        let boots = self.room.nodes[&target].boots;
        self.wish(&by, &target, "reboot");
        let call = self.room.last_call();
        let took = self.room.wait(&call, BOUND);
        self.judge();
        let told = self.room.answer(&call);
        let fenced = told.is_some_and(|told| told.ok) && self.room.nodes[&target].boots > boots;
        assert!(fenced, "bound: all is well and {target} is not fenced: {took:?} {told:?}");
        let limit = self.room.limits.get(&call).map(|limit_s| Duration::from_secs(*limit_s));
        let in_time = limit.zip(took).is_none_or(|(limit, took)| took <= limit);
        assert!(in_time, "bound: it took {took:?}, and {limit:?} were worked out");
        let took = took.unwrap_or_default();
        self.converged_ns = u64::try_from(took.as_nanos()).unwrap_or(u64::MAX);
    }
}
