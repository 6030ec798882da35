//! Runs a scenario on a [`Cluster`].

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use sansio::observe::{Event, Node, Observation, Step as Call};

use crate::{Action, Condition, Nodes, ObservedState, Scenario, Step, StepKind};

/// The delay before a failed action is retried.
const RETRY_MS: u64 = 200;

pub type NodeSet = BTreeSet<Node>;

/// Something that can run a scenario: the simulator, or real nodes.
pub trait Cluster {
    /// Nanoseconds on the clock of the observations.
    fn now(&self) -> u64;

    /// Nanoseconds on the clock of the deadlines, which never jumps. A cluster whose observations
    /// use the wall clock must provide another one.
    fn monotonic_now(&self) -> u64 {
        self.now()
    }

    /// Applies an action. An error fails the scenario, unless the step retries the action.
    fn apply(&mut self, action: &Action<NodeSet>) -> Result<(), String>;

    /// Waits for new observations until `deadline` at the latest, and returns them in time order.
    fn advance(&mut self, deadline: u64) -> Result<Vec<Observation>, String>;

    /// Verifies that the nodes run the requested programs, which the lab checks against its table
    /// of executables. The scenario runner calls this after each action that it does not retry.
    fn verify(&mut self) -> Result<(), String> {
        Ok(())
    }

    /// Whether the nodes' copies of the status must converge. If not, `agree` compares only the
    /// versions of their configurations.
    fn status_converges(&self) -> bool {
        true
    }
}

/// Why a scenario failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// The step's line in the file.
    pub line: usize,
    /// The step as written.
    pub step: String,
    /// What was expected and what was seen.
    pub why: String,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {} ({}): {}", self.line, self.step, self.why)
    }
}

/// The result of a run, with the complete trace for the checkers and the timeline.
#[derive(Clone, Debug)]
pub struct Report {
    /// All observations in time order, including a mark for each step.
    pub trace: Vec<Observation>,
    /// The step that failed, if one did.
    pub failure: Option<Failure>,
    /// Checkers that must report a violation, from `caught` steps.
    pub must_catch: Vec<String>,
}

/// Runs all steps, stopping at the first that fails.
pub fn run(scenario: &Scenario, cluster: &mut dyn Cluster) -> Report {
    let mut run = Run {
        scenario,
        state: ObservedState::default(),
        names: BTreeMap::new(),
        kept: NodeSet::new(),
        compares_status: true,
        report: Report { trace: Vec::new(), failure: None, must_catch: Vec::new() },
    };
    for step in &scenario.steps {
        if let Err(why) = run.step(cluster, step) {
            let failure = Failure { line: step.line, step: step.text.clone(), why };
            run.report.failure = Some(failure);
            break;
        }
    }
    run.report.trace.sort_by_key(|observation| observation.at);
    run.report
}

struct Run<'a> {
    scenario: &'a Scenario,
    state: ObservedState,
    names: BTreeMap<String, NodeSet>,
    /// The nodes of the last `keep` step, whose active resources must keep running.
    kept: NodeSet,
    compares_status: bool,
    report: Report,
}

impl Run<'_> {
    fn step(&mut self, cluster: &mut dyn Cluster, step: &Step) -> Result<(), String> {
        self.drain(cluster)?;
        self.compares_status = cluster.status_converges();
        let text = step.text.clone();
        let mark = Observation { at: cluster.now(), node: Node(0), event: Event::Mark { text } };
        self.report.trace.push(mark);
        match &step.kind {
            StepKind::Do(action) => {
                cluster.apply(&self.resolve_action(action)?)?;
                self.drain(cluster)?;
                cluster.verify()
            }
            StepKind::Try(ms, action) => {
                let action = self.resolve_action(action)?;
                self.try_until(cluster, *ms, &action)
            }
            StepKind::Name(name, nodes) => {
                let nodes = self.resolve(nodes)?;
                if nodes.is_empty() {
                    return Err("names no node now".into());
                }
                self.names.insert(name.clone(), nodes);
                Ok(())
            }
            StepKind::Within(ms, condition) => self.wait(cluster, *ms, condition),
            StepKind::Hold(ms, condition) => self.hold(cluster, *ms, condition),
            StepKind::Pass(ms) => self.pass(cluster, *ms),
            StepKind::Keep(nodes) => {
                self.kept = self.resolve(nodes)?;
                Ok(())
            }
            StepKind::Caught(checker) => {
                self.report.must_catch.push(checker.clone());
                Ok(())
            }
        }
    }

    /// Processes the pending observations without advancing time.
    fn drain(&mut self, cluster: &mut dyn Cluster) -> Result<(), String> {
        let now = cluster.monotonic_now();
        self.advance(cluster, now)
    }

    fn advance(&mut self, cluster: &mut dyn Cluster, deadline: u64) -> Result<(), String> {
        let mut outcome = Ok(());
        for observation in cluster.advance(deadline)? {
            if let Some(why) = self.check_kept(&observation) {
                outcome = outcome.and(Err(why));
            }
            self.state.apply(&observation);
            self.report.trace.push(observation);
        }
        outcome
    }

    /// Returns an error message if the observation stops or restarts a resource on a kept node.
    fn check_kept(&self, observation: &Observation) -> Option<String> {
        let (word, rsc) = match &observation.event {
            Event::Start { rsc, step: Call::Begin } => ("started once more", rsc),
            Event::Stop { rsc, step: Call::Begin } => ("stopped", rsc),
            _ => return None,
        };
        let node = observation.node;
        let runs = self.kept.contains(&node) && self.state.holders(rsc).contains(&node);
        runs.then(|| format!("{rsc} was to go on running on {node} and is {word}"))
    }

    fn wait(
        &mut self,
        cluster: &mut dyn Cluster,
        ms: u64,
        condition: &Condition,
    ) -> Result<(), String> {
        let deadline = cluster.monotonic_now() + ms * 1_000_000;
        loop {
            let Some(why) = self.why_not(condition)? else { return Ok(()) };
            if cluster.monotonic_now() >= deadline {
                return Err(format!("not true within {ms} ms: {why}"));
            }
            self.advance(cluster, deadline)?;
        }
    }

    fn try_until(
        &mut self,
        cluster: &mut dyn Cluster,
        ms: u64,
        action: &Action<NodeSet>,
    ) -> Result<(), String> {
        let deadline = cluster.monotonic_now() + ms * 1_000_000;
        while let Err(why) = cluster.apply(action) {
            if cluster.monotonic_now() >= deadline {
                return Err(format!("does not succeed within {ms} ms: {why}"));
            }
            self.pass(cluster, RETRY_MS)?;
        }
        self.drain(cluster)
    }

    fn hold(
        &mut self,
        cluster: &mut dyn Cluster,
        ms: u64,
        condition: &Condition,
    ) -> Result<(), String> {
        let deadline = cluster.monotonic_now() + ms * 1_000_000;
        loop {
            if let Some(why) = self.why_not(condition)? {
                return Err(format!("not true: {why}"));
            }
            if cluster.monotonic_now() >= deadline {
                return Ok(());
            }
            self.advance(cluster, deadline)?;
        }
    }

    fn pass(&mut self, cluster: &mut dyn Cluster, ms: u64) -> Result<(), String> {
        let deadline = cluster.monotonic_now() + ms * 1_000_000;
        while cluster.monotonic_now() < deadline {
            self.advance(cluster, deadline)?;
        }
        Ok(())
    }

    fn all(&self) -> NodeSet {
        (1..=self.scenario.nodes).map(Node).collect()
    }

    fn resolve(&self, nodes: &Nodes) -> Result<NodeSet, String> {
        Ok(match nodes {
            Nodes::All => self.all(),
            Nodes::List(list) => list.iter().copied().map(Node).collect(),
            Nodes::Named(name) => {
                let named = self.names.get(name);
                named.cloned().ok_or_else(|| format!("${name} has not been named"))?
            }
            Nodes::Holder(id) => {
                let members = self.scenario.members(id);
                members.iter().flat_map(|rsc| self.state.holders(rsc)).collect()
            }
            Nodes::Rest(excluded) => {
                self.all().difference(&self.resolve(excluded)?).copied().collect()
            }
        })
    }

    fn resolve_action(&self, action: &Action<Nodes>) -> Result<Action<NodeSet>, String> {
        Ok(match action {
            Action::Start(n) => Action::Start(self.resolve(n)?),
            Action::Stop(n) => Action::Stop(self.resolve(n)?),
            Action::Kill(n) => Action::Kill(self.resolve(n)?),
            Action::Boot(n) => Action::Boot(self.resolve(n)?),
            Action::Freeze(n) => Action::Freeze(self.resolve(n)?),
            Action::Thaw(n) => Action::Thaw(self.resolve(n)?),
            Action::Reload(n) => Action::Reload(self.resolve(n)?),
            Action::KillDaemon(n, daemon) => Action::KillDaemon(self.resolve(n)?, daemon.clone()),
            Action::Ambush(n, victim, text) => {
                Action::Ambush(self.resolve(n)?, victim.clone(), text.clone())
            }
            Action::Cut(sides) => {
                let sides = sides.iter().map(|side| self.resolve(side));
                Action::Cut(sides.collect::<Result<_, _>>()?)
            }
            Action::OneWay(from, to) => Action::OneWay(self.resolve(from)?, self.resolve(to)?),
            Action::Heal => Action::Heal,
            Action::Loss(share) => Action::Loss(*share),
            Action::Slow(ms) => Action::Slow(*ms),
            Action::Power(mode, n) => Action::Power(*mode, self.resolve(n)?),
            Action::Write(n) => Action::Write(self.resolve(n)?),
            Action::Upgrade(n) => Action::Upgrade(self.resolve(n)?),
            Action::Downgrade(n) => Action::Downgrade(self.resolve(n)?),
            Action::Run(n, words) => {
                let words = words.iter().map(|word| self.resolve_argument(word));
                Action::Run(self.resolve(n)?, words.collect::<Result<_, _>>()?)
            }
            Action::Plant(plant, n) => Action::Plant(*plant, self.resolve(n)?),
        })
    }

    /// Expands a command argument `$name` to the comma-separated names of its nodes.
    fn resolve_argument(&self, word: &str) -> Result<String, String> {
        match word.strip_prefix('$') {
            Some(name) => Ok(format_nodes(&self.resolve(&Nodes::Named(name.to_string()))?)),
            None => Ok(word.to_string()),
        }
    }

    /// Returns the reason why the condition is false, or `None` if it is true.
    fn why_not(&self, condition: &Condition) -> Result<Option<String>, String> {
        let state = &self.state;
        let first = |nodes: &Nodes, bad: &dyn Fn(Node) -> Option<String>| {
            Ok::<_, String>(self.resolve(nodes)?.into_iter().find_map(bad))
        };
        match condition {
            Condition::Quorate(nodes) => {
                first(nodes, &|n| (!state.is_quorate(n)).then(|| format!("{n} is not quorate")))
            }
            Condition::Inquorate(nodes) => {
                first(nodes, &|n| state.is_quorate(n).then(|| format!("{n} is quorate")))
            }
            Condition::View(nodes) => {
                let wanted = self.resolve(nodes)?;
                let differs = |n| match state.members(n) {
                    Some(members) if members == wanted => None,
                    Some(members) => Some(format!("{n} has members {}", format_nodes(&members))),
                    None => Some(format!("{n} is in no membership")),
                };
                first(nodes, &differs)
            }
            Condition::Active(id, location) => self.why_not_active(id, location.as_ref()),
            Condition::Inactive(id, nodes) => {
                let location = self.resolve(nodes)?;
                let members = self.scenario.members(id);
                Ok(members.into_iter().find_map(|rsc| {
                    let holder = state.holders(&rsc).intersection(&location).next().copied()?;
                    Some(format!("{rsc} is active on {holder}"))
                }))
            }
            Condition::Fenced(nodes) => {
                first(nodes, &|n| (!state.is_fenced(n)).then(|| format!("{n} has not been fenced")))
            }
            Condition::Up(nodes) => {
                first(nodes, &|n| (!state.has_power(n)).then(|| format!("{n} has no power")))
            }
            Condition::Down(nodes) => {
                first(nodes, &|n| state.has_power(n).then(|| format!("{n} has power")))
            }
            Condition::Agree(nodes) => {
                let nodes = self.resolve(nodes)?;
                let states: Vec<_> = nodes.iter().map(|n| state.state(*n)).collect();
                let epochs = states.iter().flatten().map(|((admin, epoch, _), _)| (admin, epoch));
                let same = if self.compares_status {
                    states.windows(2).all(|pair| pair[0] == pair[1])
                } else {
                    epochs.collect::<BTreeSet<_>>().len() <= 1
                };
                let known = states.iter().all(Option::is_some);
                Ok((!same || !known).then(|| format!("states differ or are unknown: {states:?}")))
            }
        }
    }

    fn why_not_active(&self, id: &str, location: Option<&Nodes>) -> Result<Option<String>, String> {
        let location = location.map(|nodes| self.resolve(nodes)).transpose()?;
        for rsc in self.scenario.members(id) {
            let holders = self.state.holders(&rsc);
            if holders.len() != 1 {
                return Ok(Some(format!("{rsc} is active on {}", format_nodes(&holders))));
            }
            if location.as_ref().is_some_and(|location| !holders.is_subset(location)) {
                return Ok(Some(format!("{rsc} is active on {}", format_nodes(&holders))));
            }
        }
        Ok(None)
    }
}

fn format_nodes(nodes: &NodeSet) -> String {
    let names: Vec<String> = nodes.iter().map(Node::to_string).collect();
    if names.is_empty() { "no node".into() } else { names.join(",") }
}
