//! The order of crates within the core and io tiers, from the table "Layers" in
//! docs/ARCHITECTURE.md.
//!
//! Each row is `| group | layer | crates |`, lowest layer first. The groups are those of the core
//! tier, and `io`. No crate depends on another group of its tier. Within its group it may depend on
//! lower rows, and on its own row unless that is named `daemons`. Tests may also use a daemon.

use std::cmp::Ordering;

use super::lists::{self, ARCHITECTURE};
use super::tiers::group_of;
use super::tree::{Dependency, Package};
use super::{Finding, Tree};

const RULE: &str = "layers";

const HEADING: &str = "Layers";

/// The name of a layer whose crates are independent of each other.
const DAEMONS: &str = "daemons";

/// The files in `src` of every daemon, so that a reader of one knows where to start in the others.
const DAEMON_FILES: [&str; 4] = ["lib.rs", "config.rs", "daemon.rs", "record.rs"];

/// A row of the table. A higher layer has a greater line number.
struct Layer {
    line: usize,
    group: String,
    name: String,
    crates: Vec<String>,
}

pub(super) fn check(tree: &Tree) -> Vec<Finding> {
    let Some(layers) = read_table(tree) else {
        let problem = format!("there is no section \"{HEADING}\"");
        let remedy = "add the heading and a table | group | layer | crates |";
        return vec![Finding::new(ARCHITECTURE, RULE, problem, remedy)];
    };
    let mut findings = wrong_entries(tree, &layers);
    for package in &tree.packages {
        let Some(group) = group_of(package) else { continue };
        match layer_of(&layers, &package.name) {
            None => findings.push(Finding::new(
                ARCHITECTURE,
                RULE,
                format!("{} is not in the table \"{HEADING}\"", package.name),
                format!("add it to a row of the group {group}"),
            )),
            Some(layer) if layer.name == DAEMONS => findings.extend(missing_files(tree, package)),
            Some(_) => {}
        }
        let internal = package.dependencies.iter().filter(|dependency| dependency.is_internal);
        findings.extend(internal.filter_map(|to| wrong_edge(tree, &layers, package, to)));
    }
    findings
}

/// Crates in a cell are separated by commas or spaces.
fn read_table(tree: &Tree) -> Option<Vec<Layer>> {
    let layer = |(line, cells): (usize, Vec<String>)| {
        let mut cells = cells.into_iter();
        let mut next = || cells.next().unwrap_or_default();
        let (group, name) = (next(), next());
        let crates = next().replace(',', " ").split_whitespace().map(str::to_owned).collect();
        Layer { line, group, name, crates }
    };
    let rows = lists::table(tree.files.get(ARCHITECTURE)?, HEADING)?;
    Some(rows.into_iter().map(layer).collect())
}

/// Names that are stale, repeated, or in a row of the wrong group.
fn wrong_entries(tree: &Tree, layers: &[Layer]) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut listed = Vec::new();
    for layer in layers {
        for name in &layer.crates {
            let is_repeated = listed.contains(&name);
            listed.push(name);
            let (problem, remedy) = match tree.package(name).and_then(group_of) {
                None => (format!("{name} is not a crate of the core or io tier"), "delete it"),
                Some(_) if is_repeated => (format!("{name} is listed twice"), "keep one entry"),
                Some(group) if group != layer.group => (
                    format!("{name} belongs to the group {group}, not {}", layer.group),
                    "move it to a row of its group",
                ),
                Some(_) => continue,
            };
            findings.push(Finding::new(
                format!("{ARCHITECTURE}:{}", layer.line),
                RULE,
                problem,
                remedy,
            ));
        }
    }
    findings
}

fn missing_files(tree: &Tree, daemon: &Package) -> Vec<Finding> {
    let paths = DAEMON_FILES.iter().map(|file| format!("{}src/{file}", daemon.directory()));
    let finding = |path| {
        let problem = format!("the daemon {} lacks this file", daemon.name);
        Finding::new(path, RULE, problem, format!("every daemon has {}", DAEMON_FILES.join(", ")))
    };
    paths.filter(|path| !tree.files.contains_key(path)).map(finding).collect()
}

/// Checks an edge within a tier. The rule `tiers` checks the edges between tiers.
fn wrong_edge(tree: &Tree, layers: &[Layer], from: &Package, to: &Dependency) -> Option<Finding> {
    let target = tree.package(&to.name).filter(|target| target.tier == from.tier)?;
    let finding = |own: &str, other: &str, remedy: String| {
        let problem = format!("{} ({own}) depends on {} ({other})", from.name, to.name);
        Finding::new(&from.manifest, RULE, problem, remedy)
    };
    let (own, other) = (group_of(from)?, group_of(target)?);
    if own != other {
        let remedy = "groups are independent; move what both need to the base tier";
        return Some(finding(own, other, remedy.to_owned()));
    }
    let (own, other) = (layer_of(layers, &from.name)?, layer_of(layers, &to.name)?);
    let is_daemon = other.name == DAEMONS;
    let is_allowed = match other.line.cmp(&own.line) {
        Ordering::Less => true,
        Ordering::Equal => !is_daemon || to.dev_only,
        Ordering::Greater => is_daemon && to.dev_only,
    };
    let remedy =
        format!("move what it needs to a lower layer; see \"{HEADING}\" in {ARCHITECTURE}");
    (!is_allowed).then(|| finding(&own.name, &other.name, remedy))
}

fn layer_of<'a>(layers: &'a [Layer], name: &str) -> Option<&'a Layer> {
    layers.iter().find(|layer| layer.crates.iter().any(|listed| listed == name))
}

#[cfg(test)]
mod tests;
