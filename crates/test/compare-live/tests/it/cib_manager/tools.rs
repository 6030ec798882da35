//! Compares the command-line tools, one command at a time.

use compare::based::Mode;

use super::lines::{CIB, CIB_OF_VALUES, CIBADMIN, VALUES};
use super::pairs::{Pair, Pairs, assert_no_differences};
use crate::beside::{RunResult, normalize_loosely, normalize_strictly, words};

/// Runs a line with this pair's tool.
fn run(pair: &Pair, line: &str) -> RunResult {
    let mut line = words(line);
    let tool = line.remove(0);
    let result = pair.sandbox.run(&tool, &line, "");
    match tool.as_str() {
        "cibadmin" | "crm_shadow" => normalize_loosely(&tool, result),
        _ => normalize_strictly(result),
    }
}

#[test]
fn cibadmin_and_crm_shadow() {
    let mut pairs = Pairs::new(Mode::Cluster);
    pairs.put("cib.xml", CIB);
    pairs.put(
        "in.xml",
        "<primitive id=\"p9\" class=\"ocf\" provider=\"heartbeat\" type=\"Dummy\"/>",
    );
    pairs.set("CIB_shadow_dir", ".");
    assert_no_differences(&pairs.differences(CIBADMIN, run));
}

#[test]
fn single_values_and_tickets() {
    let pairs = Pairs::new(Mode::Cluster);
    pairs.put("cib.xml", CIB_OF_VALUES);
    assert_no_differences(&pairs.differences(VALUES, run));
}
