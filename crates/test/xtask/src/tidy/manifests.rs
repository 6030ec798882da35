//! Checks that each manifest has the licence, a description and the workspace's lints, and that
//! each third-party crate has a row in docs/dependencies.md.

use std::collections::{BTreeMap, BTreeSet};

use super::lists::cells;
use super::{Finding, Tree};

const RULE: &str = "manifests";

/// The page that gives the purpose, cost and alternatives of each third-party crate.
const DEPENDENCIES: &str = "docs/dependencies.md";

pub(super) fn check(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for package in &tree.packages {
        let mut report = |problem: String, remedy: &str| {
            findings.push(Finding::new(&package.manifest, RULE, problem, remedy));
        };
        if package.license.as_deref() != Some("GPL-2.0-or-later") {
            let license = package.license.as_deref().unwrap_or("none");
            report(format!("the licence is {license:?}"), "license.workspace = true");
        }
        if package.description.as_deref().is_none_or(|text| text.trim().is_empty()) {
            report("there is no description".to_owned(), "description = \"what the crate is for\"");
        }
        let manifest = tree.files.get(&package.manifest).map_or("", String::as_str);
        if !inherits_lints(manifest) {
            report(
                "the workspace's lints are not inherited".to_owned(),
                "[lints]\nworkspace = true",
            );
        }
    }
    findings.extend(documented_dependencies(tree));
    findings
}

fn inherits_lints(manifest: &str) -> bool {
    let mut lines = manifest.lines().map(str::trim).filter(|line| !line.is_empty());
    lines.any(|line| line == "[lints]") && lines.next() == Some("workspace = true")
}

/// Third-party crates without a row, and rows without a crate.
fn documented_dependencies(tree: &Tree) -> Vec<Finding> {
    let mut users: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for package in &tree.packages {
        for dep in package.dependencies.iter().filter(|dep| !dep.is_internal) {
            users.entry(&dep.name).or_default().push(&package.name);
        }
    }
    let text = tree.files.get(DEPENDENCIES).map_or("", String::as_str);
    let rows = crate_rows(text);
    let mut findings = Vec::new();
    for (name, users) in users.iter().filter(|(name, _)| !rows.contains(**name)) {
        findings.push(Finding::new(
            DEPENDENCIES,
            RULE,
            format!("{name}, which {} uses, has no row", users.join(", ")),
            "add one: why it is needed, what it costs to build, what else was considered",
        ));
    }
    for row in rows.iter().filter(|row| !users.contains_key(row.as_str())) {
        let problem = format!("{row} is not a dependency of any crate");
        findings.push(Finding::new(DEPENDENCIES, RULE, problem, "delete its row"));
    }
    findings
}

/// The first cells of the tables whose first column is headed `crate`.
fn crate_rows(markdown: &str) -> BTreeSet<String> {
    let mut rows = BTreeSet::new();
    let mut is_crate_table = None;
    for line in markdown.lines() {
        if !line.starts_with('|') {
            is_crate_table = None;
            continue;
        }
        let first = cells(line).into_iter().next().unwrap_or_default();
        match is_crate_table {
            None => is_crate_table = Some(first == "crate"),
            Some(true) if !first.starts_with(['-', ':']) => {
                rows.insert(first);
            }
            Some(_) => {}
        }
    }
    rows
}

#[cfg(test)]
mod tests;
