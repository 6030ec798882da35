//! Runs pcs and crmsh with either stack's tools installed.

use std::process::Stdio;

use compare::based::Mode;

use super::lines::{ALL_SHELLS, SHELLS};
use super::pairs::{Pair, Pairs, assert_no_differences};
use crate::OURS;
use crate::beside::{RunResult, Side, normalize_loosely, words};

/// The tools that pcs and crmsh call.
const TOOLS: &[&str] = &["cibadmin", "crm_diff", "crm_shadow", "crm_verify"];

/// Runs an installed program in the manager's namespaces and the pair's directory.
fn shell(pair: &Pair, line: &str) -> RunResult {
    let (sandbox, line) = (&pair.sandbox, words(line));
    let mut command = sandbox.based().command("env");
    command.arg("-C").arg(sandbox.path()).args(line).env("HOME", sandbox.path());
    command.env("LC_ALL", "C.UTF-8").env("TERM", "dumb");
    let output = command.stdin(Stdio::null()).output().expect("it runs");
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let (out, err) = (text(&output.stdout), text(&output.stderr));
    RunResult { code: output.status.code(), out, err, files: Default::default() }
}

/// If the pair uses Systole's tools, mounts them over Debian's in the manager's namespace.
fn install_tools(pair: &Pair) {
    for tool in TOOLS.iter().filter(|_| pair.tools == Side::Ours) {
        let result = shell(pair, &format!("mount --bind {OURS} /usr/sbin/{tool}"));
        assert_eq!(result.code, Some(0), "{result:?}");
    }
}

/// Removes the output that varies between calls or stacks.
fn normalize(result: RunResult) -> RunResult {
    let mut result = normalize_loosely("none", result);
    // Only Debian's tools print these scheduler messages and libxml2's validation errors.
    let upstream_only = ["validity error", "(unpack_config)", "(cluster_status)"];
    let filter_lines = |text: &str| -> String {
        let lines = text.lines().filter(|line| !upstream_only.iter().any(|it| line.contains(it)));
        lines.map(|line| format!("{line}\n")).collect()
    };
    (result.out, result.err) = (filter_lines(&result.out), filter_lines(&result.err));
    result
}

#[test]
fn pcs_and_crmsh() {
    compare(SHELLS);
}

#[test]
#[ignore = "long: runs Debian's programs hundreds of times"]
fn all_lines_of_pcs_and_crmsh() {
    compare(ALL_SHELLS);
}

fn compare(lines: &[&str]) {
    let pairs = Pairs::new(Mode::Cluster);
    pairs.each(install_tools);
    assert_no_differences(&pairs.differences(lines, |pair, line| normalize(shell(pair, line))));
}
