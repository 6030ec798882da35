//! Campaigns, which run many seeds with random faults.
//!
//! A seed determines a [`Plan`], and [`run()`] executes it. During the fault phase only safety is
//! checked. Then all faults are healed, and the cluster must recover within a time limit.
//! [`campaign`] runs many seeds, repeats them to check determinism, and sums their coverage.
//! [`shrink()`] removes faults from a failing plan as long as it still fails.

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
pub use draw::{DrawFault, FaultGenerator};
#[cfg(debug_assertions)]
pub use mutants::{MutantResult, search_mutants};
pub use plan::{CLIENT, CrashKind, Fault, HostFault, LinkFault, Plan, TimedFault};
pub use run::{Failure, RSC, Run, panic_text, run, run_twice};
pub use shape::AnyShape;
pub use shrink::shrink;

use sansio::observe::{Node, Observation};
use scenario::{ObservedState, Scenario};

use crate::{Counters, Outcome, Stack, TraceRetention, World};

/// What a campaign tests: a stack, its faults, and its criteria for recovery.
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

    /// Runs a plan for display, after shrinking it if requested, and describes the plan that ran.
    fn explain(&self, plan: &Plan, keep: TraceRetention, shrinks: bool) -> Explanation {
        let fault = shrinks.then(|| run(plan, TraceRetention::Hash).fault).flatten();
        let plan = fault.map_or_else(|| plan.clone(), |it| shrink(plan, it.name(), SHRINK_RUNS));
        let mut description = format!(
            "    {} nodes, {}, local queues of {}, healed at {} s\n",
            plan.nodes,
            self.shape(&plan),
            plan.local_bound,
            plan.heal_at / 1_000_000_000
        );
        description.extend(plan.faults.iter().map(|timed| format!("    {timed}\n")));
        Explanation {
            run: run(&plan, keep),
            second_hash: run(&plan, TraceRetention::Hash).hash,
            description,
        }
    }

    /// The stack of a plan.
    fn stack(&self, plan: &Plan) -> Box<dyn Stack>;

    /// Describes the configuration of the plan's cluster.
    fn shape(&self, plan: &Plan) -> String {
        format!("{:?}", plan.shape)
    }

    /// Whether this seed is run twice, to check that both runs give the same trace.
    fn runs_twice(&self, _: u64) -> bool {
        true
    }

    /// Whether a long campaign must reach every state and timer, and not only every fault.
    fn covers_daemons(&self) -> bool {
        true
    }

    /// The counter names of all faults that the plans can contain. A long campaign must reach each
    /// of them.
    fn faults(&self) -> &'static [&'static str];

    /// States and timers of daemons that no plan can reach, by daemon and name.
    fn unreachable(&self) -> &'static [(&'static str, &'static str)] {
        &[]
    }

    /// Runs a scenario file on this stack.
    ///
    /// # Errors
    /// If the stack cannot simulate the scenario.
    fn run_scenario(&self, _: &Scenario, _seed: u64, _: TraceRetention) -> Result<Outcome, String> {
        Err(format!("the stack {} cannot run scenarios; use whole or miniature", self.name()))
    }

    /// The names of the mutants that the campaign must detect.
    fn mutants(&self) -> Vec<&'static str>;

    /// The seed at which the search for a mutant starts, unless the caller names a later one.
    fn first_mutant_seed(&self, _mutant: &str) -> u64 {
        0
    }

    /// A plan that is likely to expose the named mutant.
    fn mutant_plan(&self, _: &str, seed: u64) -> Plan {
        self.plan(seed, None)
    }
}

/// What executes and judges the plans of a [`Subject`].
#[derive(Clone, Copy)]
pub enum Runner<'a> {
    /// The common runner injects the plan's faults, heals the cluster and waits for it to recover.
    Common(&'a dyn Recovery),
    /// The subject has its own driver and checkers.
    Own(fn(&Plan, TraceRetention) -> Run),
}

/// How the common runner heals and judges a subject's cluster.
pub trait Recovery {
    /// Adjusts the checkers' settings, which initially give each node one vote.
    fn settings(&self, plan: &Plan, settings: &mut scenario::checkers::Settings);

    /// Checks the stack's own rules after the common checkers, and describes any violation.
    fn judge(
        &self,
        _: &Plan,
        _: &[Observation],
        _: &scenario::checkers::Settings,
    ) -> Option<String> {
        None
    }

    /// The names of counters to increment for notable outcomes that are not failures.
    fn outcomes(&self, _: &Plan, _: &[Observation]) -> Vec<&'static str> {
        Vec::new()
    }

    /// How long a healed cluster may take to recover, in nanoseconds.
    fn converge_ns(&self, plan: &Plan) -> u64;

    /// How long after the last fault every partition must have a stable membership. `None` disables
    /// this check during the fault phase.
    fn settle_ns(&self, _: &Plan) -> Option<u64> {
        None
    }

    /// Repairs the faults that are specific to this stack.
    fn heal(&self, _: &mut World) {}

    /// Why the healed cluster has not recovered yet, or `None` if it has. `healed` is the index of
    /// the first observation after the healing.
    fn obstacle(
        &self,
        plan: &Plan,
        world: &World,
        picture: &ObservedState,
        healed: usize,
    ) -> Option<String>;

    /// Called periodically while the runner waits for recovery, for example to prompt clients.
    fn nudge(&self, _: &mut World) {}
}

/// The maximum number of runs that shrinking may use.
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
pub(crate) fn ring_obstacle(picture: &ObservedState, nodes: &[Node]) -> Option<String> {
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

/// Activates a mutant for this thread. Returns false if the stack has no mutant of that name, or if
/// this is a release build.
pub fn activate_mutant(subject: &dyn Subject, name: &str) -> bool {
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
pub enum CampaignExtent {
    /// This many seeds, unless too many fail.
    Seeds(u64),
    /// This many seeds, regardless of failures.
    AllOf(u64),
    /// As many seeds as start within this time, unless too many fail.
    For(Duration),
    /// As many seeds as start within this time, regardless of failures.
    AllFor(Duration),
}

/// The result of a campaign.
#[derive(Debug, Default)]
pub struct Summary {
    /// The number of seeds that ran.
    pub seeds: u64,
    /// The failed seeds in ascending order.
    pub failed: Vec<(u64, Failure)>,
    /// The sum of the counters of all seeds.
    pub counters: Counters,
    /// Simulated seconds times nodes.
    pub node_seconds: f64,
    /// The elapsed real time.
    pub elapsed: Duration,
    /// The longest recovery after healing in virtual nanoseconds, and its seed.
    pub slowest: (u64, u64),
}

/// The number of failures after which a campaign stops early.
const MAX_FAILURES: usize = 10;

/// Runs the seeds from `first` on, using all processors, and calls `progress` about every ten
/// seconds.
pub fn campaign(
    subject: &dyn Subject,
    first: u64,
    extent: CampaignExtent,
    nodes: Option<u32>,
    mut progress: impl FnMut(&Summary),
) -> Summary {
    let started = Instant::now();
    let next = AtomicU64::new(first);
    let should_stop = AtomicBool::new(false);
    let (sender, receiver) = mpsc::channel();
    let mut summary = Summary::default();
    let is_in_extent = |seed: u64| match extent {
        CampaignExtent::Seeds(count) | CampaignExtent::AllOf(count) => {
            seed < first.saturating_add(count)
        }
        CampaignExtent::For(time) | CampaignExtent::AllFor(time) => started.elapsed() < time,
    };
    let work = || {
        let sender = sender.clone();
        loop {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if should_stop.load(Ordering::Relaxed) || !is_in_extent(seed) {
                return;
            }
            let run = {
                let plan = subject.plan(seed, nodes);
                if subject.runs_twice(seed) {
                    run_twice(&plan)
                } else {
                    run(&plan, TraceRetention::Hash)
                }
            };
            if sender.send((seed, run)).is_err() {
                return;
            }
        }
    };
    std::thread::scope(|scope| {
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        let workers: Vec<_> = (0..processors).map(|_| scope.spawn(work)).collect();
        let mut last_progress = Instant::now();
        while workers.iter().any(|worker| !worker.is_finished()) {
            while let Ok((seed, run)) = receiver.recv_timeout(Duration::from_millis(50)) {
                add_run(&mut summary, seed, run);
                let may_stop =
                    !matches!(extent, CampaignExtent::AllOf(_) | CampaignExtent::AllFor(_));
                should_stop
                    .store(may_stop && summary.failed.len() >= MAX_FAILURES, Ordering::Relaxed);
                if last_progress.elapsed() > Duration::from_secs(10) {
                    last_progress = Instant::now();
                    summary.elapsed = started.elapsed();
                    progress(&summary);
                }
            }
        }
    });
    while let Ok((seed, run)) = receiver.try_recv() {
        add_run(&mut summary, seed, run);
    }
    summary.failed.sort_by_key(|(seed, _)| *seed);
    summary.elapsed = started.elapsed();
    summary
}

fn add_run(summary: &mut Summary, seed: u64, run: Run) {
    summary.seeds += 1;
    summary.counters.merge(&run.counters);
    summary.node_seconds += run.node_seconds;
    summary.slowest = summary.slowest.max((run.converged_ns, seed));
    summary.failed.extend(run.fault.map(|fault| (seed, fault)));
}
