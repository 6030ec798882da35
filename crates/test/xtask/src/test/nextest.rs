//! Runs an exact set of tests with cargo-nextest and reads its JUnit report.

use std::collections::BTreeMap;
use std::ffi::OsString;

use super::catalog::TestCase;
use super::report::Results;
use crate::run::Failure;
use crate::workspace::Workspace;

/// What is built. Every cargo invocation of a run names the same targets, so only the first
/// one compiles.
pub(super) const TARGETS: [&str; 5] = ["--locked", "--workspace", "--lib", "--bins", "--tests"];

/// Runs the tests with a profile of `.config/nextest.toml` and records each result.
pub(super) fn run(
    workspace: &Workspace,
    profile: &str,
    tests: &[&TestCase],
    environment: &[(&str, OsString)],
    results: &mut Results,
) -> Result<(), Failure> {
    if tests.is_empty() {
        return Ok(());
    }
    // nextest keeps its reports here even if CARGO_TARGET_DIR is set.
    let junit = workspace.root.join("target/nextest").join(profile).join("junit.xml");
    if junit.exists() {
        std::fs::remove_file(&junit)?;
    }
    let mut command = workspace.cargo();
    command.args(["nextest", "run", "--cargo-quiet", "--profile", profile]).args(TARGETS);
    // The options override a developer's NEXTEST_RETRIES and similar settings.
    command.args(["--retries=0", "--no-fail-fast", "--run-ignored=all"]);
    for filter in filters(tests) {
        command.arg("--filterset").arg(filter);
    }
    let status = command.envs(environment.iter().cloned()).status()?;
    let report = std::fs::read_to_string(&junit)
        .map_err(|error| Failure(format!("nextest ({status}) left no report: {error}")))?;
    let (outcomes, failed_before) = (outcomes(&report), results.totals().failed);
    for test in tests {
        let result = match outcomes.get(&(test.binary_id.as_str(), test.path.as_str())) {
            Some(true) => Ok(()),
            Some(false) => Err(Failure::already_reported()),
            None => Err(Failure::new("nextest did not run it")),
        };
        results.record(&test.name(), result);
    }
    if !status.success() && results.totals().failed == failed_before {
        return Err(Failure(format!("nextest failed ({status}) although every test passed")));
    }
    Ok(())
}

/// One filterset for each binary, because the kernel limits the length of an argument.
fn filters(tests: &[&TestCase]) -> Vec<String> {
    let mut by_binary = BTreeMap::<&str, Vec<&str>>::new();
    for test in tests {
        by_binary.entry(&test.binary_id).or_default().push(&test.path);
    }
    let filter = |(binary, paths): (&str, Vec<&str>)| {
        format!("binary_id(={binary}) & test(/^({})$/)", paths.join("|"))
    };
    by_binary.into_iter().map(filter).collect()
}

/// Whether each test of a JUnit report passed, by binary and name. The output of tests is
/// escaped in the report, so a `<` always starts an element.
fn outcomes(report: &str) -> BTreeMap<(&str, &str), bool> {
    let mut outcomes = BTreeMap::new();
    for case in report.split("<testcase").skip(1) {
        let attribute = |start: &str| Some(case.split_once(start)?.1.split_once('"')?.0);
        if let Some(key) = attribute(" classname=\"").zip(attribute(" name=\"")) {
            let is_bad = ["<failure", "<error", "<skipped"].iter().any(|tag| case.contains(tag));
            outcomes.insert(key, !is_bad);
        }
    }
    outcomes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_report_says_which_tests_passed() {
        let report = r#"<testsuites name="run"><testsuite name="lab::it">
            <testcase name="a::good" classname="lab::it" time="1"/>
            <testcase name="a::bad" classname="lab::it"><failure type="test failure"/></testcase>
            </testsuite></testsuites>"#;
        let expected = [(("lab::it", "a::bad"), false), (("lab::it", "a::good"), true)];
        assert_eq!(outcomes(report), BTreeMap::from(expected));
    }
}
