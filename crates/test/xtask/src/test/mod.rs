//! `cargo xtask test`: the one command that runs the tests.
//!
//! It installs what is missing, builds the workspace once, and runs the tiers in sequence, so that
//! nothing compiles during a timing-sensitive test. Only the simulations overlap with other tiers.
//! [`selection`] decides which tests belong to the
//! run. Each test runs once, without retries.

mod areas;
mod catalog;
pub(crate) mod groups;
mod lab_inputs;
mod nextest;
mod options;
mod packaging;
mod released;
pub(crate) mod report;
pub(crate) mod selection;
mod simulation;
mod skips;
mod suites;

use std::cell::{Cell, OnceCell};
use std::time::Instant;

use crate::run::{Failure, is_ci};
use crate::workspace::Workspace;
use crate::{beside, cases, check, golden, setup};
use catalog::Catalog;
use options::Options;
use report::{Report, Results};
use selection::Selection;
use skips::AllowedSkips;

pub(crate) const ARGUMENTS: &str =
    "[--long [AREA] | --group NAME] [--only TIER[,TIER]] [--strict] [--list] [--no-setup]";

/// The tests that CI may skip, with their reasons.
pub(crate) const ALLOWED_SKIPS: &str = "tests/allowed-skips";

/// What a tier needs to run.
struct Context<'a> {
    workspace: &'a Workspace,
    selection: Selection,
    catalog: OnceCell<Catalog>,
    /// The runs of the tier `simulation`, if they were started early.
    simulations: Cell<Option<simulation::Simulations>>,
}

/// A tier of tests.
struct Tier {
    name: &'static str,
    description: &'static str,
    /// Whether it runs programs or tests of the workspace build.
    needs_build: bool,
    run: fn(&Context<'_>, &mut Results) -> Result<(), Failure>,
}

const TIERS: &[Tier] = &[
    Tier {
        name: "check",
        description: "formatting, lints, structure, licences",
        needs_build: false,
        run: |context, results| {
            check::tier(context.workspace, &context.selection, results);
            Ok(())
        },
    },
    Tier {
        name: "unit",
        description: "tests inside the crates",
        needs_build: true,
        run: suites::unit,
    },
    Tier {
        name: "interop",
        description: "integration tests, most of them against Debian's programs",
        needs_build: true,
        run: suites::interop,
    },
    Tier {
        name: "golden",
        description: "the scheduler on upstream's cases",
        needs_build: true,
        run: |context, results| {
            golden::COMPARISON.tier(context.workspace, &context.selection, results)
        },
    },
    Tier {
        name: "beside",
        description: "crm_mon and crm_resource compared with Debian's, on the same cases",
        needs_build: true,
        run: |context, results| {
            beside::COMPARISON.tier(context.workspace, &context.selection, results)
        },
    },
    Tier {
        name: "dist",
        description: "the installation tree, man pages and completions",
        needs_build: true,
        run: packaging::tier,
    },
    Tier {
        name: "lab",
        description: "clusters of real nodes",
        needs_build: true,
        run: suites::lab,
    },
    Tier {
        name: "simulation",
        description: "seeds, scenario files, mutants",
        needs_build: true,
        run: simulation::tier,
    },
];

/// `cargo xtask test`, with [`ARGUMENTS`].
///
/// # Errors
/// When a test fails, no test runs, or something that tests need cannot be installed.
pub(crate) fn run(workspace: &Workspace, args: &[String]) -> Result<(), Failure> {
    let options = Options::parse(args, &TIERS.iter().map(|tier| tier.name).collect::<Vec<_>>())?;
    if options.list {
        TIERS
            .iter()
            .for_each(|Tier { name, description, .. }| println!("{name:<11} {description}"));
        println!("\nAreas for --long: {}", areas::names().join(", "));
        println!("\nGroups: {}", groups::names().collect::<Vec<_>>().join(", "));
        return Ok(());
    }
    if ["unit", "interop", "lab"].iter().any(|tier| options.wants(tier)) && !options.no_setup {
        setup::require_root("many tests create namespaces", "cargo xtask test")?;
    }
    if !options.no_setup {
        println!("=== setup");
        setup::for_tests(workspace, options.scope.is_long())?;
    }
    let selection = Selection {
        scope: options.scope.clone(),
        missing_cases: cases::directory(workspace).err().map(|failure| failure.0),
        allowed: AllowedSkips::read(&workspace.root.join(ALLOWED_SKIPS))?,
        is_ci: is_ci() || options.strict,
    };
    let context = Context::new(workspace, selection);
    let mut report = Report::default();
    for tier in TIERS.iter().filter(|tier| options.wants(tier.name)) {
        if tier.needs_build && context.catalog.get().is_none() {
            println!("\n=== build: all programs and tests");
            let start = Instant::now();
            let catalog = Catalog::build(workspace)?;
            context.catalog.get_or_init(|| catalog);
            report.add("build", Results::default(), start.elapsed());
            if options.wants("simulation") && !options.scope.is_long() {
                context.simulations.set(Some(simulation::start_in_background(&context)?));
            }
        }
        println!("\n=== {}: {}", tier.name, tier.description);
        let start = Instant::now();
        let results = run_tier(tier, &context);
        println!("=== {}: {} in {} s", tier.name, results.totals(), start.elapsed().as_secs());
        report.add(tier.name, results, start.elapsed());
    }
    println!("\n{report}");
    match report.totals() {
        totals if totals.failed > 0 => Err(Failure::already_reported()),
        totals if totals.count() == 0 => {
            Err(Failure::new("no test matches; `cargo xtask test --list` shows tiers and areas"))
        }
        _ => Ok(()),
    }
}

/// Runs a tier. Records a failure if it returns an error, or if it has no tests in the default run.
fn run_tier(tier: &Tier, context: &Context<'_>) -> Results {
    let mut results = Results::default();
    if let Err(failure) = (tier.run)(context, &mut results) {
        results.record(tier.name, Err(failure));
    } else if results.totals().count() == 0 && !context.selection.scope.is_long() {
        results.record(tier.name, Err(Failure::new("the tier has no tests")));
    }
    results
}

impl<'a> Context<'a> {
    fn new(workspace: &'a Workspace, selection: Selection) -> Self {
        Self { workspace, selection, catalog: OnceCell::new(), simulations: Cell::new(None) }
    }

    fn catalog(&self) -> Result<&Catalog, Failure> {
        self.catalog.get().ok_or_else(|| Failure::new("the tests have not been built"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tier_that_is_empty_or_breaks_off_has_failed() {
        let workspace = Workspace::at(".");
        let selection = Selection::default();
        let context = Context::new(&workspace, selection);
        let failed = |run| {
            let tier = Tier { name: "empty", description: "", needs_build: false, run };
            run_tier(&tier, &context).totals().failed
        };
        assert_eq!(failed(|_, _| Ok(())), 1);
        assert_eq!(failed(|_, _| Err(Failure::new("no compiler"))), 1);
    }
}
