//! Runs the tiers of `xtask test` that consist of Rust tests: unit (tests inside the crates), lab
//! (tests that each run a real cluster, called labs) and interop (all other integration tests).

use std::collections::BTreeSet;
use std::ffi::OsString;

use super::catalog::TestCase;
use super::report::Results;
use super::{Context, lab_inputs, nextest};
use crate::dist::{self, Profile};
use crate::lab::DIST_VARIABLE;
use crate::run::{Failure, run as run_program};

/// The file that lists the lab tests of the default run. The others count as long (`--long`).
const QUICK_LABS: &str = "crates/test/xtask/quick-labs.txt";

/// The reason that is reported for skipping a lab test that the list does not have.
const LONG_LAB: &str = "long: runs real clusters";

/// The environment variable that lets labs run concurrently. The nextest profile limits how many.
const LABS_SHARE: &str = "SYSTOLE_LABS_SHARE";

pub(super) fn unit(context: &Context<'_>, results: &mut Results) -> Result<(), Failure> {
    run_matching(context, results, |test| !test.is_integration)?;
    // nextest cannot run the examples in doc comments.
    let (name, condition) = ("rustdoc examples", Some("long: runs rustdoc on every crate"));
    if context.selection.should_run(name, condition, results) {
        let mut cargo = context.workspace.cargo();
        cargo.args(["test", "--quiet", "--locked", "--workspace", "--doc", "--no-fail-fast"]);
        results.record(name, run_program(&mut cargo));
    }
    Ok(())
}

pub(super) fn interop(context: &Context<'_>, results: &mut Results) -> Result<(), Failure> {
    run_matching(context, results, |test| test.is_integration && !is_lab(test))
}

fn run_matching(
    context: &Context<'_>,
    results: &mut Results,
    is_in_tier: fn(&TestCase) -> bool,
) -> Result<(), Failure> {
    let tests: Vec<&TestCase> = (context.catalog()?.tests.iter())
        .filter(|test| is_in_tier(test))
        .filter(|test| context.selection.should_run(&test.name(), test.ignored.as_deref(), results))
        .collect();
    nextest::run(context.workspace, "xtask", &tests, &[], results)
}

/// Everything that labs need is built before the first one starts.
pub(super) fn lab(context: &Context<'_>, results: &mut Results) -> Result<(), Failure> {
    let workspace = context.workspace;
    let mut tests: Vec<&TestCase> = context.catalog()?.tests.iter().filter(|t| is_lab(t)).collect();
    let list = std::fs::read_to_string(workspace.root.join(QUICK_LABS))
        .map_err(|error| Failure(format!("{QUICK_LABS}: {error}")))?;
    let quick = quick_labs(&list, &tests)?;
    tests.retain(|test| {
        let long = (!quick.contains(test.path.as_str())).then_some(LONG_LAB);
        context.selection.should_run(&test.name(), test.ignored.as_deref().or(long), results)
    });
    if tests.is_empty() {
        return Ok(());
    }
    let mut environment = lab_inputs::build(workspace, &mut tests, results);
    let tree = dist::build_and_lay_out(workspace, Profile::Dev, &[])?;
    environment.extend([(LABS_SHARE, OsString::from("1")), (DIST_VARIABLE, tree.into())]);
    if tests.iter().any(|test| test.path.contains("::full_")) {
        let lab = Profile::Dev.directory(workspace).join("lab");
        run_program(workspace.program(&lab).arg("image"))?;
    }
    nextest::run(workspace, "lab", &tests, &environment, results)
}

fn is_lab(test: &TestCase) -> bool {
    test.package == "lab" && test.is_integration
}

/// The names in the list. Each must exist, or a renamed test would silently become long.
fn quick_labs<'a>(list: &'a str, tests: &[&TestCase]) -> Result<BTreeSet<&'a str>, Failure> {
    let lines = list.lines().map(str::trim);
    let names: BTreeSet<&str> = lines.filter(|l| !l.is_empty() && !l.starts_with('#')).collect();
    match names.iter().find(|name| tests.iter().all(|test| test.path != **name)) {
        Some(name) => Err(Failure(format!("{QUICK_LABS} lists {name}, which is not a lab test"))),
        None => Ok(names),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quick_lab_that_does_not_exist_is_an_error() {
        let test = TestCase {
            package: "lab".into(),
            binary_id: "lab::it".into(),
            is_integration: true,
            path: "a::b".into(),
            ignored: None,
        };
        assert_eq!(quick_labs("# text\n\na::b\n", &[&test]), Ok(BTreeSet::from(["a::b"])));
        assert!(quick_labs("a::renamed\n", &[&test]).unwrap_err().0.contains("a::renamed"));
    }
}
