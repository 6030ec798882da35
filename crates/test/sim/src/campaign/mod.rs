//! Many seeds with random faults.
//!
//! A seed stands for a [`Plan`]; [`run()`] lives it: a phase with faults in which
//! only safety counts, then everything heals and the cluster must be whole in
//! bounded time. [`campaign`] runs many seeds, each twice, and counts what they
//! reached; [`shrink()`] drops faults from a plan that fails while it still fails.

mod coverage;
pub(crate) mod draw;
#[cfg(debug_assertions)]
mod mutants;
mod plan;
mod run;
mod shape;
mod shrink;

use std::collections::BTreeSet;
use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc;
use std::time::{Duration, Instant};

pub use coverage::never_reached;
pub use draw::{Draw, Maker};
#[cfg(debug_assertions)]
pub use mutants::{Hunt, hunt};
pub use plan::{CLIENT, Fault, HostFault, LinkFault, Loss, Plan, Timed};
pub use run::{Fault as Failure, RSC, Run, panic_text, run, run_twice};
pub use shape::AnyShape;
pub use shrink::shrink;

use sansio::observe::{Node, Observation};
use scenario::{Picture, Scenario};

use crate::{Counters, Keep, Outcome, Stack, World};

/// What a campaign is about: a stack, what can happen to it, and when it is well.
pub trait Subject: Sync {
    /// The stack's name.
    fn name(&self) -> &'static str;

    /// The plan of a seed; `nodes` overrides the number of nodes.
    fn plan(&self, seed: u64, nodes: Option<u32>) -> Plan;

    /// What executes and judges a plan.
    fn runner(&self) -> Runner<'_>;

    /// The names of the stacks whose campaigns a campaign of this one includes.
    fn includes(&self) -> &'static [&'static str] {
        &[]
    }

    /// The number of seeds that cover everything, if the subject enumerates its cases.
    fn seed_count(&self) -> Option<u64> {
        None
    }

    /// Runs a plan for a reader, after shrinking it on request, and describes what ran.
    fn explain(&self, plan: &Plan, keep: Keep, shrinks: bool) -> Explanation {
        let fault = shrinks.then(|| run(plan, Keep::Hash).fault).flatten();
        let plan = fault.map_or_else(|| plan.clone(), |it| shrink(plan, it.name(), SHRINK_RUNS));
        let mut description = format!(
            "    {} nodes, {}, local queues of {}, healed at {} s\n",
            plan.nodes,
            self.shape(&plan),
            plan.local_bound,
            plan.heal_at / 1_000_000_000
        );
        description.extend(plan.faults.iter().map(|timed| format!("    {timed}\n")));
        Explanation { run: run(&plan, keep), second_hash: run(&plan, Keep::Hash).hash, description }
    }

    /// The stack of a plan.
    fn stack(&self, plan: &Plan) -> Box<dyn Stack>;

    /// The shape of a plan's cluster, in words.
    fn shape(&self, plan: &Plan) -> String {
        format!("{:?}", plan.shape)
    }

    /// Whether a seed lives twice, which shows that it gives one trace.
    fn lives_twice(&self, _: u64) -> bool {
        true
    }

    /// Whether a long campaign must reach every state and timer, and not only every fault.
    fn covers_daemons(&self) -> bool {
        true
    }

    /// Every fault that plans can draw, as the world counts it when it takes
    /// effect.
    fn faults(&self) -> &'static [&'static str];

    /// States and timers of daemons that no plan can reach, by daemon and name.
    fn unreachable(&self) -> &'static [(&'static str, &'static str)] {
        &[]
    }

    /// Runs a scenario file on this stack.
    ///
    /// # Errors
    /// If the stack cannot simulate the scenario.
    fn run_scenario(&self, _: &Scenario, _seed: u64, _: Keep) -> Result<Outcome, String> {
        Err(format!("the stack {} cannot run scenarios; use whole or miniature", self.name()))
    }

    /// The mistakes that can be planted.
    fn mutants(&self) -> Vec<&'static str>;

    /// The seed at which the hunt for a mutant starts, unless the caller names a later one.
    fn first_hunting_seed(&self, _mutant: &str) -> u64 {
        0
    }

    /// A plan in which a mistake matters.
    fn hunting_plan(&self, _: &str, seed: u64) -> Plan {
        self.plan(seed, None)
    }
}

/// What executes and judges the plans of a [`Subject`].
#[derive(Clone, Copy)]
pub enum Runner<'a> {
    /// The common runner injects the plan's faults, heals the cluster and waits for it to recover.
    Common(&'a dyn Recovery),
    /// The subject has its own driver and checkers.
    Own(fn(&Plan, Keep) -> Run),
}

/// How the common runner heals and judges a subject's cluster.
pub trait Recovery {
    /// What the checkers are told, beyond votes of one for each node.
    fn settings(&self, plan: &Plan, settings: &mut scenario::checkers::Settings);

    /// What the stack's own rule finds in a run, beyond all checkers.
    fn judge(
        &self,
        _: &Plan,
        _: &[Observation],
        _: &scenario::checkers::Settings,
    ) -> Option<String> {
        None
    }

    /// The names of counters that the run increases, for outcomes that are no failures.
    fn outcomes(&self, _: &Plan, _: &[Observation]) -> Vec<&'static str> {
        Vec::new()
    }

    /// How long a healed cluster may take to be whole, in nanoseconds.
    fn converge_ns(&self, plan: &Plan) -> u64;

    /// How long after the last thing that happened every partition has found
    /// itself; None: rests are not judged.
    fn settle_ns(&self, _: &Plan) -> Option<u64> {
        None
    }

    /// Repairs what is this stack's own.
    fn heal(&self, _: &mut World) {}

    /// What keeps a cluster from being whole that was healed before the
    /// observation of this index.
    fn obstacle(
        &self,
        plan: &Plan,
        world: &World,
        picture: &Picture,
        healed: usize,
    ) -> Option<String>;

    /// Called now and then while a healed cluster is waited for.
    fn nudge(&self, _: &mut World) {}
}

/// The most runs that shrinking may use.
pub const SHRINK_RUNS: u32 = 400;

/// The result of [`Subject::explain`].
#[derive(Debug)]
pub struct Explanation {
    /// The run, with the requested part of its trace.
    pub run: Run,
    /// The trace hash of a repetition, which must equal that of `run`.
    pub second_hash: u64,
    /// The cluster and its faults, as indented lines.
    pub description: String,
}

impl fmt::Debug for dyn Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl PartialEq for dyn Subject {
    fn eq(&self, other: &Self) -> bool {
        self.name() == other.name()
    }
}

impl Eq for dyn Subject {}

/// Why these nodes are not one quorate ring, or `None` if they are.
pub(crate) fn whole_ring(picture: &Picture, nodes: &[Node]) -> Option<String> {
    let all: BTreeSet<Node> = nodes.iter().copied().collect();
    for node in nodes {
        if picture.members(*node).as_ref() != Some(&all) {
            return Some(format!("{node} has members {:?}", picture.members(*node)));
        }
        if !picture.is_quorate(*node) {
            return Some(format!("{node} is not quorate"));
        }
        if picture.ring(*node) != picture.ring(nodes[0]) {
            return Some(format!("{node} is in ring {:?}", picture.ring(*node)));
        }
    }
    None
}

/// Switches a planted mistake on for this thread; false when the stack has none
/// of that name, or none are compiled in.
pub fn plant_mutant(subject: &dyn Subject, name: &str) -> bool {
    #[cfg(debug_assertions)]
    if let Some(known) = subject.mutants().into_iter().find(|known| *known == name) {
        sansio::mutant::set(Some(known));
        return true;
    }
    let _ = (subject, name);
    false
}

/// How many seeds a campaign runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Extent {
    /// So many.
    Seeds(u64),
    /// So many, however many of them fail.
    AllOf(u64),
    /// As many as begin within this time.
    For(Duration),
    /// The same, however many of them fail.
    AllFor(Duration),
}

/// What a campaign gave.
#[derive(Debug, Default)]
pub struct Summary {
    /// Seeds run.
    pub seeds: u64,
    /// Seeds that failed, in order, with what is wrong.
    pub failed: Vec<(u64, Failure)>,
    /// What happened how often, over all seeds.
    pub counters: Counters,
    /// Simulated seconds times nodes.
    pub node_seconds: f64,
    /// How long it took.
    pub took: Duration,
    /// The longest time from healing to being whole, in virtual nanoseconds, and
    /// the seed that took it.
    pub slowest: (u64, u64),
}

/// After so many failures a campaign ends.
const ENOUGH: usize = 10;

/// Runs the seeds from `first` on, each twice, on all processors; `progress` is
/// told now and then.
pub fn campaign(
    subject: &dyn Subject,
    first: u64,
    extent: Extent,
    nodes: Option<u32>,
    mut progress: impl FnMut(&Summary),
) -> Summary {
    let begun = Instant::now();
    let next = AtomicU64::new(first);
    let enough = AtomicBool::new(false);
    let (results, arriving) = mpsc::channel();
    let mut summary = Summary::default();
    let goes_on = |seed: u64| match extent {
        Extent::Seeds(count) | Extent::AllOf(count) => seed < first.saturating_add(count),
        Extent::For(time) | Extent::AllFor(time) => begun.elapsed() < time,
    };
    let work = || {
        let results = results.clone();
        loop {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if enough.load(Ordering::Relaxed) || !goes_on(seed) {
                return;
            }
            let run = {
                let plan = subject.plan(seed, nodes);
                if subject.lives_twice(seed) { run_twice(&plan) } else { run(&plan, Keep::Hash) }
            };
            if results.send((seed, run)).is_err() {
                return;
            }
        }
    };
    std::thread::scope(|scope| {
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        let workers: Vec<_> = (0..processors).map(|_| scope.spawn(work)).collect();
        let mut told = Instant::now();
        while workers.iter().any(|worker| !worker.is_finished()) {
            while let Ok((seed, run)) = arriving.recv_timeout(Duration::from_millis(50)) {
                take(&mut summary, seed, run);
                let may_stop = !matches!(extent, Extent::AllOf(_) | Extent::AllFor(_));
                enough.store(may_stop && summary.failed.len() >= ENOUGH, Ordering::Relaxed);
                if told.elapsed() > Duration::from_secs(10) {
                    told = Instant::now();
                    summary.took = begun.elapsed();
                    progress(&summary);
                }
            }
        }
    });
    while let Ok((seed, run)) = arriving.try_recv() {
        take(&mut summary, seed, run);
    }
    summary.failed.sort_by_key(|(seed, _)| *seed);
    summary.took = begun.elapsed();
    summary
}

fn take(summary: &mut Summary, seed: u64, run: Run) {
    summary.seeds += 1;
    summary.counters.merge(&run.counters);
    summary.node_seconds += run.node_seconds;
    summary.slowest = summary.slowest.max((run.converged_ns, seed));
    summary.failed.extend(run.fault.map(|fault| (seed, fault)));
}
