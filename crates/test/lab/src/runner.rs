//! Runs scenarios on real nodes, and then applies all checkers to the trace.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use sansio::observe::{Node, Observation};
use scenario::checkers::{Losses, Settings};
use scenario::{Action, Failure, Fencing, Nodes, Scenario, StepKind};

use crate::client::Lab;
use crate::cluster::{LabCluster, Observer};
use crate::layout::MachineLock;
use crate::mix::{self, Mix};
use crate::spec::{Kind, Spec};
use crate::{diagnosis, requirements, suite};

#[derive(Clone, Debug)]
pub struct RunOptions {
    /// The binary `lab`.
    pub program: PathBuf,
    pub kind: Kind,
    /// Which stack runs where.
    pub mix: Mix,
    /// The mix for nodes that the scenario upgrades. With `None`, an upgrade replaces nothing.
    pub upgrade: Option<Mix>,
    /// The tree with Systole's programs, from `cargo xtask dist`.
    pub dist: Option<PathBuf>,
    /// See [`Spec::packages`].
    pub packages: Option<PathBuf>,
    /// See [`Spec::selinux`].
    pub selinux: bool,
    /// See [`Spec::initial_trees`].
    pub initial_trees: BTreeMap<u32, PathBuf>,
    /// The Debian suites of full nodes, such as `trixie` or `n3=trixie`.
    pub suites: String,
    /// Overrides the scenario's transport.
    pub transport: Option<String>,
    /// See [`Spec::files`].
    pub files: Vec<(String, String)>,
    /// Print each observation as it comes.
    pub verbose: bool,
    /// Leave the lab running afterwards, under this name.
    pub keep: Option<String>,
}

impl RunOptions {
    /// The defaults: upstream on light nodes.
    pub fn new(program: impl Into<PathBuf>) -> Self {
        RunOptions {
            program: program.into(),
            kind: Kind::Light,
            mix: Mix::default(),
            upgrade: None,
            dist: None,
            packages: None,
            selinux: false,
            initial_trees: BTreeMap::new(),
            suites: String::new(),
            transport: None,
            files: Vec::new(),
            verbose: false,
            keep: None,
        }
    }
}

/// The result of a scenario run.
#[derive(Debug)]
pub struct Outcome {
    pub title: String,
    /// The step that failed.
    pub failure: Option<Failure>,
    /// Unexpected violations, and plants that a checker missed.
    pub violations: Vec<String>,
    /// The planted violations that the checkers detected.
    pub caught: Vec<String>,
    /// Statistics of the CIB changes that the scenario's writers made.
    pub writes: Losses,
    /// Checkers that the scenario switched off, each with its reason.
    pub disabled_checkers: Vec<String>,
    /// All observations.
    pub trace: Vec<Observation>,
    /// The table of executables from the last audit.
    pub audit_table: String,
    /// After a failure, the processes and the end of the logs of each node.
    pub diagnosis: String,
    /// The run time, excluding the wait for the [`MachineLock`].
    pub duration: Duration,
}

impl Outcome {
    /// Whether all steps succeeded without an unexpected violation.
    pub fn passed(&self) -> bool {
        self.failure.is_none() && self.violations.is_empty()
    }
}

/// Runs one scenario file.
pub fn run_file(path: &Path, options: &RunOptions) -> Result<Outcome, String> {
    let text = std::fs::read_to_string(path).map_err(|e| format!("{}: {e}", path.display()))?;
    run_text(&text, options).map_err(|why| format!("{}: {why}", path.display()))
}

/// Runs one scenario.
pub fn run_text(text: &str, options: &RunOptions) -> Result<Outcome, String> {
    let scenario = scenario::parse(text).map_err(|e| e.to_string())?;
    let stack = if options.mix == Mix::default() { "reference" } else { "ours" };
    if !scenario.stacks.is_empty() && !scenario.stacks.iter().any(|s| s == stack) {
        return Err(format!(
            "this scenario is for {}, not for real nodes of the {stack} stack",
            scenario.stacks.join(", ")
        ));
    }
    let observer: Option<Observer> = options
        .verbose
        .then(|| Box::new(|observation: &Observation| println!("    {observation}")) as Observer);
    run_scenario(&scenario, options, observer, |_| Ok(()), |_| {})
}

/// Runs a parsed scenario with hooks. `ready` is called after the nodes have booted and before the
/// stack starts. `finish` is called after the checks, while the lab is still up.
pub(crate) fn run_scenario(
    scenario: &Scenario,
    options: &RunOptions,
    observer: Option<Observer>,
    ready: impl FnOnce(&Lab) -> Result<(), String>,
    finish: impl FnOnce(&Lab),
) -> Result<Outcome, String> {
    for mix in [Some(&options.mix), options.upgrade.as_ref()].into_iter().flatten() {
        requirements::check_for(options.kind, mix)?;
    }
    let spec = spec(scenario, options)?;
    let _machine = MachineLock::acquire()?;
    let started = Instant::now();
    let lab = Lab::start(&options.program, options.keep.as_deref(), spec)?;
    ready(&lab)?;
    let mut cluster = LabCluster::new(lab, scenario.resources.clone());
    cluster.observer = observer;
    let report = scenario::run(scenario, &mut cluster);
    let mut outcome = evaluate(scenario, report, &mut cluster);
    outcome.duration = started.elapsed();
    if !outcome.passed() {
        outcome.diagnosis = diagnosis::collect(&cluster.lab);
    }
    finish(&cluster.lab);
    if options.keep.is_some() {
        cluster.lab.detach()?;
    }
    Ok(outcome)
}

fn spec(scenario: &Scenario, options: &RunOptions) -> Result<Spec, String> {
    let mut spec = Spec::from_scenario(scenario)?;
    spec.kind = options.kind;
    spec.mix = options.mix.clone();
    spec.upgrade.clone_from(&options.upgrade);
    spec.dist.clone_from(&options.dist);
    spec.initial_trees.clone_from(&options.initial_trees);
    if let Some(transport) = &options.transport {
        spec.transport.clone_from(transport);
    }
    spec.files.clone_from(&options.files);
    spec.packages.clone_from(&options.packages);
    spec.selinux = options.selinux;
    spec.suites = suite::assign(&options.suites, spec.nodes)?;
    spec.provision()?;
    Ok(spec)
}

/// Runs the final audit and the checkers, and compares their findings with the plants.
fn evaluate(scenario: &Scenario, report: scenario::Report, cluster: &mut LabCluster) -> Outcome {
    let mut failure = report.failure;
    if failure.is_none()
        && let Err(why) = cluster.final_audit()
    {
        failure = Some(Failure { line: 0, step: "the audit at the end".into(), why });
    }
    let settings = settings(scenario, cluster);
    let mut violations = Vec::new();
    let mut caught = Vec::new();
    for violation in scenario::checkers::check(&settings, &report.trace) {
        if report.must_catch.iter().any(|name| name == violation.checker) {
            caught.push(violation.to_string());
        } else {
            violations.push(violation.to_string());
        }
    }
    for name in &report.must_catch {
        if failure.is_none() && !caught.iter().any(|text| text.starts_with(name.as_str())) {
            violations.push(format!("{name} did not catch what was planted for it"));
        }
    }
    Outcome {
        title: scenario.title.clone(),
        failure,
        violations,
        caught,
        writes: Losses::of(&settings, &report.trace),
        disabled_checkers: settings
            .disabled
            .iter()
            .map(|(name, why)| format!("{name}: {why}"))
            .collect(),
        trace: report.trace,
        audit_table: cluster.audit_table.clone(),
        diagnosis: String::new(),
        duration: Duration::ZERO,
    }
}

/// Derives the checkers' settings from the scenario and the faults that were injected.
fn settings(scenario: &Scenario, cluster: &LabCluster) -> Settings {
    let mut settings = Settings::majority(scenario.nodes);
    if scenario.nodes == 2 {
        // corosync.conf sets two_node.
        settings.quorum = 1;
    }
    if !scenario.members.is_empty() {
        settings.quorum = majority(scenario.members.len());
    }
    settings.quorum_changes =
        cluster.nodelists.iter().map(|(at, nodes)| (*at, majority(*nodes))).collect();
    if let Fencing::Off { because } = &scenario.fencing {
        settings = settings.without_fencing(because);
        // Without fencing, the majority cannot wait for an unreachable minority to stop its
        // resources.
        settings.disabled.insert("single-active", because.clone());
    }
    settings.unavailable.clone_from(&cluster.unable);
    let join = cluster.lab.spec().kind.scale(Duration::from_nanos(join_ns(scenario)));
    settings.join_ns = u64::try_from(join.as_nanos()).unwrap_or(u64::MAX);
    settings.state_restarts.clone_from(&cluster.cib_restarts);
    // The probe connects after corosync has started, so it can miss the first events.
    settings.late_observers = true;
    let spec = cluster.lab.spec();
    let runs_our_totem = |node: &Node| {
        let mut mixes = std::iter::once(&spec.mix).chain(&spec.upgrade);
        mixes.any(|mix| mix.stack_of(node.0, "corosync") == mix::Stack::Ours)
    };
    settings.may_restart_lower = settings.votes.keys().copied().filter(runs_our_totem).collect();
    settings
}

/// How long a joining node may take to receive the current CIB. Until a DC synchronizes it, the
/// node keeps updating the copy from its previous run. With upstream this takes longer while
/// clients write. Scenarios with plants get no grace period, so that the plant is detected at once.
fn join_ns(scenario: &Scenario) -> u64 {
    let has_action = |wanted: fn(&Action<Nodes>) -> bool| {
        scenario.steps.iter().any(|step| matches!(&step.kind, StepKind::Do(done) if wanted(done)))
    };
    match () {
        () if has_action(|action| matches!(action, Action::Plant(..))) => 0,
        () if has_action(|action| matches!(action, Action::Write(_))) => 30_000_000_000,
        () => 10_000_000_000,
    }
}

fn majority(nodes: usize) -> u32 {
    u32::try_from(nodes / 2 + 1).unwrap_or(u32::MAX)
}
