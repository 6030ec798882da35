//! Builds the workspace and lists its tests, each with the reason of its `#[ignore]`.

use std::collections::BTreeMap;
use std::process::Command;

use serde_json::Value;

use crate::run::{Failure, capture, run as run_program};
use crate::workspace::Workspace;

/// All tests of the workspace.
#[derive(Debug)]
pub(super) struct Catalog {
    pub(super) tests: Vec<TestCase>,
}

/// One `#[test]` function.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct TestCase {
    pub(super) package: String,
    /// nextest's name for the test binary.
    pub(super) binary_id: String,
    /// Whether the binary is built from the package's `tests` directory.
    pub(super) is_integration: bool,
    /// The module path and the function.
    pub(super) path: String,
    /// The reason of its `#[ignore]` attribute, if it has one.
    pub(super) ignored: Option<String>,
}

impl TestCase {
    /// The name in reports and in `tests/allowed-skips`.
    pub(super) fn name(&self) -> String {
        format!("{} {}", self.package, self.path)
    }
}

impl Catalog {
    /// Builds every program and test in one cargo invocation.
    pub(super) fn build(workspace: &Workspace) -> Result<Self, Failure> {
        run_program(workspace.cargo_for_tests().arg("build").args(super::nextest::TARGETS))?;
        let mut list = workspace.cargo();
        list.args(["nextest", "list", "--cargo-quiet", "--message-format=json"]);
        let listed = capture(list.args(super::nextest::TARGETS))?;
        let listed: Value = serde_json::from_str(&listed).map_err(|error| {
            Failure(format!("cargo nextest list printed invalid JSON: {error}"))
        })?;
        let mut tests = Vec::new();
        for suite in listed["rust-suites"].as_object().into_iter().flat_map(|all| all.values()) {
            tests.extend(tests_of(suite)?);
        }
        Ok(Self { tests })
    }
}

fn tests_of(suite: &Value) -> Result<Vec<TestCase>, Failure> {
    let text = |key: &str| suite[key].as_str().unwrap_or_default().to_owned();
    let cases = suite["testcases"].as_object().into_iter().flatten();
    let ignored = cases.clone().filter(|(_, case)| case["ignored"] == true).map(|(path, _)| path);
    let reasons = ignore_reasons(&text("binary-path"), &ignored.collect::<Vec<_>>())?;
    let test = |(path, case): (&String, &Value)| TestCase {
        package: text("package-name"),
        binary_id: text("binary-id"),
        is_integration: suite["kind"] == "test",
        path: path.clone(),
        ignored: (case["ignored"] == true).then(|| reasons.get(path).cloned().unwrap_or_default()),
    };
    Ok(cases.map(test).collect())
}

/// Returns the `#[ignore]` reason of each test. No listing includes the reasons, but the test
/// harness prints them when it is given ignored tests without `--ignored`. It runs none of them.
fn ignore_reasons(binary: &str, ignored: &[&String]) -> Result<BTreeMap<String, String>, Failure> {
    if ignored.is_empty() {
        return Ok(BTreeMap::new());
    }
    let mut harness = Command::new(binary);
    harness.args(["--format=pretty", "--color=never", "--exact"]).args(ignored);
    Ok(parse_reasons(&capture(&mut harness)?))
}

fn parse_reasons(output: &str) -> BTreeMap<String, String> {
    let reason = |line: &str| {
        let (path, reason) = line.strip_prefix("test ")?.split_once(" ... ignored, ")?;
        Some((path.to_owned(), reason.to_owned()))
    };
    output.lines().filter_map(reason).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reasons_are_read_from_the_harness_output() {
        let output =
            "running 2 tests\ntest a::b ... ignored, long: slow, too\ntest c ... ignored\n";
        let expected = BTreeMap::from([("a::b".to_owned(), "long: slow, too".to_owned())]);
        assert_eq!(parse_reasons(output), expected);
    }
}
