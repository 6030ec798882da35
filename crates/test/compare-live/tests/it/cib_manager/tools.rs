//! The tools, line by line.

use compare::based::Mode;

use super::lines::{CIB, CIB_OF_VALUES, CIBADMIN, VALUES};
use super::pairs::{Pair, Pairs, none};
use crate::beside::{RunResult, normalize_loosely, normalize_strictly, words};

/// Runs a line with this pair's tool.
fn run(pair: &Pair, line: &str) -> RunResult {
    let mut line = words(line);
    let tool = line.remove(0);
    let did = pair.place.run(&tool, &line, "");
    match tool.as_str() {
        "cibadmin" | "crm_shadow" => normalize_loosely(&tool, did),
        _ => normalize_strictly(did),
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
    none(&pairs.differences(CIBADMIN, run));
}

#[test]
fn single_values_and_tickets() {
    let pairs = Pairs::new(Mode::Cluster);
    pairs.put("cib.xml", CIB_OF_VALUES);
    none(&pairs.differences(VALUES, run));
}
