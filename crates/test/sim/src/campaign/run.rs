//! Executes one plan and checks the result.

use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};

use sansio::observe::{Observation, PowerCause};
use scenario::ObservedState;
use scenario::checkers::{Settings, Violation};

use super::plan::{Fault, Plan};
use super::{Recovery, Runner};
use crate::{Config, Counters, TraceRetention, World};

const SECOND: u64 = 1_000_000_000;
/// How long a cluster must stay recovered before the run ends.
const QUIET_NS: u64 = 3 * SECOND;
/// The interval between calls of [`Recovery::nudge`].
const NUDGE_NS: u64 = SECOND;
/// The resource of every campaign.
pub const RSC: &str = "rsc";

/// The rules that the stacks' oracles check. An oracle reports a violation with a panic whose
/// message starts with the rule's name.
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

/// Why a run failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Failure {
    /// The common checkers found violations.
    Violation(Vec<Violation>),
    /// [`Recovery::judge`] found a violation.
    Rule(String),
    /// The subject's own checker with this name found a violation.
    Named(String, String),
    /// The healed cluster did not recover in time, for this reason.
    NoRecovery(String),
    /// A core or the world panicked.
    Panic(String),
    /// The same seed gave two traces.
    Nondeterministic(u64, u64),
}

impl Failure {
    /// The name of the checker or rule that failed. Shrinking and the search for mutants compare
    /// failures by this name.
    pub fn name(&self) -> &str {
        match self {
            Failure::Violation(found) => found.first().map_or("violation", |v| v.checker),
            Failure::Named(name, _) => name,
            Failure::Rule(_) => "rule",
            Failure::NoRecovery(_) => "liveness",
            Failure::Panic(why) => ORACLES
                .iter()
                .find(|name| why.strip_prefix(**name).is_some_and(|rest| rest.starts_with(": ")))
                .unwrap_or(&"panic"),
            Failure::Nondeterministic(..) => "determinism",
        }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Failure::Violation(found) => {
                let texts: Vec<String> = found.iter().map(ToString::to_string).collect();
                f.write_str(&texts.join("\n"))
            }
            Failure::Named(name, why) => write!(f, "{name}: {why}"),
            Failure::Rule(why) => write!(f, "rule: {why}"),
            Failure::NoRecovery(why) => {
                write!(f, "liveness: not whole in time after healing: {why}")
            }
            Failure::Panic(why) => write!(f, "panic: {why}"),
            Failure::Nondeterministic(one, two) => {
                write!(f, "determinism: the same seed gave traces {one:016x} and {two:016x}")
            }
        }
    }
}

/// The result of one run.
#[derive(Debug)]
pub struct Run {
    pub fault: Option<Failure>,
    /// The hash of the trace.
    pub hash: u64,
    pub counters: Counters,
    /// How much virtual time passed, times the number of nodes.
    pub node_seconds: f64,
    /// The lines of the trace that were kept.
    pub lines: Vec<String>,
    /// How long the cluster took to recover after healing, in virtual nanoseconds.
    pub converged_ns: u64,
    pub observations: Vec<Observation>,
}

/// Runs a plan once.
pub fn run(plan: &Plan, keep: TraceRetention) -> Run {
    let subject = match plan.subject.runner() {
        Runner::Common(subject) => subject,
        Runner::Own(run) => return run(plan, keep),
    };
    let mut world = make_world(plan, keep);
    let result = catch_unwind(AssertUnwindSafe(|| execute(&mut world, plan, subject)));
    let verdict = result.unwrap_or_else(|panic| {
        let fault = Some(Failure::Panic(panic_text(panic.as_ref())));
        Verdict { fault, ..Verdict::default() }
    });
    for (name, amount) in world.stack().tally() {
        world.counters.add(name, amount);
    }
    for name in subject.outcomes(plan, world.observations()) {
        world.counters.count(name);
    }
    Run {
        fault: verdict.fault,
        converged_ns: verdict.converged_ns,
        hash: world.trace().hash(),
        counters: world.counters.clone(),
        node_seconds: world.now() as f64 / SECOND as f64 * f64::from(plan.nodes),
        lines: world.trace().lines().map(String::from).collect(),
        observations: world.observations().to_vec(),
    }
}

/// Runs a plan twice, and fails if the two traces differ.
pub fn run_twice(plan: &Plan) -> Run {
    let mut first = run(plan, TraceRetention::Hash);
    let second = run(plan, TraceRetention::Hash);
    if first.hash != second.hash {
        first.fault = Some(Failure::Nondeterministic(first.hash, second.hash));
    }
    first.node_seconds += second.node_seconds;
    first
}

/// The message of a caught panic.
pub fn panic_text(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<&str>().map(ToString::to_string);
    text.or_else(|| panic.downcast_ref::<String>().cloned()).unwrap_or_else(|| "?".into())
}

fn make_world(plan: &Plan, keep: TraceRetention) -> World {
    let mut config = Config::new(plan.seed, plan.nodes, RSC);
    config.keep = keep;
    config.shadow = plan.shadow;
    config.local_bound = plan.local_bound;
    config.archive_datagrams =
        plan.faults.iter().any(|timed| matches!(timed.fault, Fault::Inject(..)));
    World::new(config, plan.subject.stack(plan))
}

/// The result of [`execute`].
#[derive(Default)]
struct Verdict {
    fault: Option<Failure>,
    converged_ns: u64,
}

/// Injects the faults, heals them, waits for recovery, and then runs the checkers.
fn execute(world: &mut World, plan: &Plan, subject: &dyn Recovery) -> Verdict {
    for node in world.all_nodes() {
        world.start(node);
    }
    let rests = inject_faults(world, plan, subject.settle_ns(plan));
    heal(world);
    world.stack().healed();
    subject.heal(world);
    let healed_at = world.now();
    let stuck = converge(world, plan, subject);
    let quiet_from = stuck.is_none().then(|| world.now() - QUIET_NS);
    let mut settings = Settings::majority(plan.nodes);
    settings.unavailable = world.unable();
    settings.paused = world.paused().to_vec();
    settings.quiet_from = quiet_from;
    settings.settled_at = rests;
    settings.settled_at.extend(quiet_from);
    subject.settings(plan, &mut settings);
    let violations = scenario::checkers::check(&settings, world.observations());
    let fault = match violations.is_empty() {
        true => {
            let broken = subject.judge(plan, world.observations(), &settings).map(Failure::Rule);
            broken.or(stuck.map(Failure::NoRecovery))
        }
        false => Some(Failure::Violation(violations)),
    };
    Verdict { fault, converged_ns: quiet_from.map_or(0, |quiet| quiet.saturating_sub(healed_at)) }
}

/// Runs the fault phase. Returns the times at which no fault had occurred for `settle_ns`, so that
/// every partition must have had a stable membership.
fn inject_faults(world: &mut World, plan: &Plan, settle_ns: Option<u64>) -> Vec<u64> {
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

/// Repairs all faults, and resumes, powers on and starts every node.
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

/// Waits until the cluster has stayed recovered for `QUIET_NS`. Returns the obstacle if there is
/// one at the deadline. A pending fencing may disturb a cluster that had already recovered.
fn converge(world: &mut World, plan: &Plan, subject: &dyn Recovery) -> Option<String> {
    let deadline = world.now() + subject.converge_ns(plan);
    let mut picture = ObservedState::default();
    let healed = world.observations().len();
    let mut seen = 0;
    let mut recovered_since = None;
    let mut nudged = world.now();
    loop {
        for observation in &world.observations()[seen..] {
            picture.apply(observation);
        }
        seen = world.observations().len();
        let why = subject.obstacle(plan, world, &picture, healed);
        let since = match why {
            None => *recovered_since.get_or_insert(world.now()),
            Some(why) if world.now() >= deadline => return Some(why),
            Some(_) => {
                recovered_since = None;
                world.now()
            }
        };
        if recovered_since.is_some() && world.now() >= since + QUIET_NS {
            return None;
        }
        // Restart any node that was still leaving when the cluster was healed.
        for node in world.all_nodes() {
            if !world.is_enabled(node) {
                world.start(node);
            }
        }
        if world.now() >= nudged + NUDGE_NS {
            nudged = world.now();
            subject.nudge(world);
        }
        let until = if recovered_since.is_some() { since + QUIET_NS } else { deadline };
        world.run_until_observed(until.min(nudged + NUDGE_NS));
    }
}
