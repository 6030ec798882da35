//! One plan from its first event to the verdict.

use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};

use sansio::observe::{Observation, PowerCause};
use scenario::Picture;
use scenario::checkers::{Settings, Violation};

use super::plan::{Fault as Injected, Plan};
use super::{Recovery, Runner};
use crate::{Config, Counters, Keep, World};

const SECOND: u64 = 1_000_000_000;
/// How long a healed cluster must stay whole.
const QUIET_NS: u64 = 3 * SECOND;
/// How often a stack may do something to a cluster that is waited for.
const NUDGE_NS: u64 = SECOND;
/// The resource of every campaign.
pub const RSC: &str = "rsc";

/// Rules that a simulated client panics with when they do not hold.
const ORACLES: &[&str] = &[
    "answers",
    "bound",
    "content",
    "copies",
    "durable",
    "groups",
    "lost",
    "quorum",
    "race",
    "self-delivery",
    "start",
    "stays-down",
    "truth",
    "versions",
    "views",
    "watchdog",
    "words",
];

/// What is wrong with a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fault {
    /// A checker found something.
    Violation(Vec<Violation>),
    /// A rule of the stack's own is broken.
    Rule(String),
    /// The subject's own checker with this name found a violation.
    Named(String, String),
    /// The healed cluster did not become whole, for this reason.
    Stuck(String),
    /// A core or the world panicked.
    Panic(String),
    /// The same seed gave two traces.
    TwoTraces(u64, u64),
}

impl Fault {
    /// The name by which a table lists it.
    pub fn name(&self) -> &str {
        match self {
            Fault::Violation(found) => found.first().map_or("violation", |v| v.checker),
            Fault::Named(name, _) => name,
            Fault::Rule(_) => "rule",
            Fault::Stuck(_) => "liveness",
            Fault::Panic(why) => ORACLES
                .iter()
                .find(|name| why.strip_prefix(**name).is_some_and(|rest| rest.starts_with(": ")))
                .unwrap_or(&"panic"),
            Fault::TwoTraces(..) => "determinism",
        }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Fault::Violation(found) => {
                let texts: Vec<String> = found.iter().map(ToString::to_string).collect();
                f.write_str(&texts.join("\n"))
            }
            Fault::Named(name, why) => write!(f, "{name}: {why}"),
            Fault::Rule(why) => write!(f, "rule: {why}"),
            Fault::Stuck(why) => {
                write!(f, "liveness: not whole in time after healing: {why}")
            }
            Fault::Panic(why) => write!(f, "panic: {why}"),
            Fault::TwoTraces(one, two) => {
                write!(f, "determinism: the same seed gave traces {one:016x} and {two:016x}")
            }
        }
    }
}

/// What a run gave.
#[derive(Debug)]
pub struct Run {
    /// What is wrong, if something is.
    pub fault: Option<Fault>,
    /// The hash of the trace.
    pub hash: u64,
    /// What happened how often.
    pub counters: Counters,
    /// How much virtual time passed, times the number of nodes.
    pub node_seconds: f64,
    /// The lines of the trace that were kept.
    pub lines: Vec<String>,
    /// How long after healing the cluster was whole, in virtual nanoseconds.
    pub converged_ns: u64,
    /// Every observation.
    pub observations: Vec<Observation>,
}

/// Runs a plan once.
pub fn run(plan: &Plan, keep: Keep) -> Run {
    let subject = match plan.subject.runner() {
        Runner::Common(subject) => subject,
        Runner::Own(run) => return run(plan, keep),
    };
    let mut world = make_world(plan, keep);
    let result = catch_unwind(AssertUnwindSafe(|| live(&mut world, plan, subject)));
    let life = result.unwrap_or_else(|panic| {
        let fault = Some(Fault::Panic(panic_text(panic.as_ref())));
        Life { fault, ..Life::default() }
    });
    for (what, more) in world.stack().tally() {
        world.counters.add(what, more);
    }
    for what in subject.outcomes(plan, world.observations()) {
        world.counters.count(what);
    }
    Run {
        fault: life.fault,
        converged_ns: life.converged_ns,
        hash: world.trace().hash(),
        counters: world.counters.clone(),
        node_seconds: world.now() as f64 / SECOND as f64 * f64::from(plan.nodes),
        lines: world.trace().lines().map(String::from).collect(),
        observations: world.observations().to_vec(),
    }
}

/// Runs a plan twice; two traces are a fault too.
pub fn run_twice(plan: &Plan) -> Run {
    let mut first = run(plan, Keep::Hash);
    let second = run(plan, Keep::Hash);
    if first.hash != second.hash {
        first.fault = Some(Fault::TwoTraces(first.hash, second.hash));
    }
    first.node_seconds += second.node_seconds;
    first
}

/// The message of a caught panic.
pub fn panic_text(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<&str>().map(ToString::to_string);
    text.or_else(|| panic.downcast_ref::<String>().cloned()).unwrap_or_else(|| "?".into())
}

fn make_world(plan: &Plan, keep: Keep) -> World {
    let mut config = Config::new(plan.seed, plan.nodes, RSC);
    config.keep = keep;
    config.shadow = plan.shadow;
    config.local_bound = plan.local_bound;
    config.tape = plan.faults.iter().any(|timed| matches!(timed.fault, Injected::Inject(..)));
    World::new(config, plan.subject.stack(plan))
}

/// How a life went.
#[derive(Default)]
struct Life {
    fault: Option<Fault>,
    converged_ns: u64,
}

/// Safety under faults, then healing and a deadline to be whole again.
fn live(world: &mut World, plan: &Plan, subject: &dyn Recovery) -> Life {
    for node in world.all_nodes() {
        world.start(node);
    }
    let rests = suffer(world, plan, subject.settle_ns(plan));
    heal(world);
    world.stack().healed();
    subject.heal(world);
    let healed_at = world.now();
    let stuck = converge(world, plan, subject);
    let quiet_from = stuck.is_none().then(|| world.now() - QUIET_NS);
    let mut settings = Settings::majority(plan.nodes);
    settings.unable = world.unable();
    settings.paused = world.paused().to_vec();
    settings.quiet_from = quiet_from;
    settings.rests = rests;
    settings.rests.extend(quiet_from);
    subject.settings(plan, &mut settings);
    let violations = scenario::checkers::check(&settings, world.observations());
    let fault = match violations.is_empty() {
        true => {
            let broken = subject.judge(plan, world.observations(), &settings).map(Fault::Rule);
            broken.or(stuck.map(Fault::Stuck))
        }
        false => Some(Fault::Violation(violations)),
    };
    Life { fault, converged_ns: quiet_from.map_or(0, |quiet| quiet.saturating_sub(healed_at)) }
}

/// Lives through the faults; gives the times before which nothing had happened
/// for so long that every partition has found itself.
fn suffer(world: &mut World, plan: &Plan, settle_ns: Option<u64>) -> Vec<u64> {
    let mut rests = Vec::new();
    let mut last = 0;
    for timed in plan.faults.iter().filter(|timed| timed.at < plan.heal_at) {
        world.run_until(timed.at);
        let calm_for = if world.is_calm() { timed.at - last } else { 0 };
        if settle_ns.is_some_and(|settle_ns| calm_for >= settle_ns) {
            rests.push(timed.at.saturating_sub(1));
        }
        timed.fault.apply(world);
        last = timed.at;
    }
    world.run_until(plan.heal_at);
    rests
}

/// Everything is repaired: network, disks, agents, switch, power, processes.
fn heal(world: &mut World) {
    world.heal();
    let daemons: Vec<&'static str> = world.stack().daemons().iter().map(|spec| spec.name).collect();
    for node in world.all_nodes() {
        world.thaw(node);
        for daemon in &daemons {
            world.resume_daemon(node, daemon).expect("it is a daemon of the stack");
        }
        if !world.has_power(node) {
            world.power_on(node, PowerCause::Operator);
        }
        world.start(node);
    }
}

/// None once the cluster has been whole for a while, else what stands against
/// it at the deadline. A fencing that was under way may break it once more.
fn converge(world: &mut World, plan: &Plan, subject: &dyn Recovery) -> Option<String> {
    let deadline = world.now() + subject.converge_ns(plan);
    let mut picture = Picture::default();
    let healed = world.observations().len();
    let mut seen = 0;
    let mut whole_since = None;
    let mut nudged = world.now();
    loop {
        for observation in &world.observations()[seen..] {
            picture.apply(observation);
        }
        seen = world.observations().len();
        let why = subject.obstacle(plan, world, &picture, healed);
        let since = match why {
            None => *whole_since.get_or_insert(world.now()),
            Some(why) if world.now() >= deadline => return Some(why),
            Some(_) => {
                whole_since = None;
                world.now()
            }
        };
        if whole_since.is_some() && world.now() >= since + QUIET_NS {
            return None;
        }
        // A node that was leaving when the others were told to start.
        for node in world.all_nodes() {
            if !world.is_enabled(node) {
                world.start(node);
            }
        }
        if world.now() >= nudged + NUDGE_NS {
            nudged = world.now();
            subject.nudge(world);
        }
        let until = if whole_since.is_some() { since + QUIET_NS } else { deadline };
        world.run_until_observed(until.min(nudged + NUDGE_NS));
    }
}
