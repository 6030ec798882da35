//! Dependencies point down: bin, io, core, base. The test tier may use all of them.
//!
//! Within base and within test the order is free, and [`super::layers`] checks the order within
//! core and within io. A dev-dependency may be in the test tier, because it is not shipped.

use super::tree::{Dependency, Package};
use super::{Finding, Tree};

const RULE: &str = "tiers";

/// The tiers that ship, lowest first. `test` is outside this order.
const ORDER: &[&str] = &["base", "core", "io", "bin"];

/// The subdirectories of `crates/core`.
const CORE_GROUPS: &[&str] = &["corosync", "pacemaker", "example"];

/// The directory that may contain crates of any tier.
const MIXED_TIER_DIR: &str = "corosync-compat";

pub(super) fn check(tree: &Tree) -> Vec<Finding> {
    let mut findings: Vec<Finding> = tree.packages.iter().filter_map(misplaced).collect();
    for package in &tree.packages {
        let internal = package.dependencies.iter().filter(|dependency| dependency.is_internal);
        findings.extend(internal.filter_map(|dependency| check_edge(tree, package, dependency)));
    }
    findings
}

/// The group of a core crate, or `io` for a crate of that tier. Other crates have no group.
pub(super) fn group_of(package: &Package) -> Option<&str> {
    match (package.tier.as_deref()?, directories(package).as_slice()) {
        ("io", _) => Some("io"),
        ("core", [MIXED_TIER_DIR, _]) => Some("corosync"),
        ("core", ["crates", "core", group, _]) if CORE_GROUPS.contains(group) => Some(group),
        _ => None,
    }
}

/// A package that is not in the directory of its declared tier, or a core crate without a group.
fn misplaced(package: &Package) -> Option<Finding> {
    let directory = match directories(package).as_slice() {
        ["crates", directory, ..] | [directory, ..] => *directory,
        [] => "",
    };
    let tier = package.tier.as_deref().unwrap_or("none");
    let is_known = tier == "test" || ORDER.contains(&tier);
    if !is_known || (directory != tier && directory != MIXED_TIER_DIR) {
        return Some(Finding::new(
            &package.manifest,
            RULE,
            format!("declares the tier {tier:?} but is in the directory {directory:?}"),
            "[package.metadata.systole] tier must match the directory: base, core, io, bin or test",
        ));
    }
    (tier == "core" && group_of(package).is_none()).then(|| {
        let remedy = format!("move it to crates/core/{{{}}}/NAME", CORE_GROUPS.join(","));
        Finding::new(&package.manifest, RULE, "is in no group of the core tier", remedy)
    })
}

/// Reports a dependency that violates the order of the tiers.
fn check_edge(tree: &Tree, from: &Package, to: &Dependency) -> Option<Finding> {
    let from_tier = from.tier.as_deref()?;
    let to_tier = tree.package(&to.name)?.tier.as_deref()?;
    let is_allowed = match (from_tier, to_tier) {
        ("test", _) => true,
        (_, "test") => to.dev_only,
        ("bin", "bin") => false,
        _ => height(from_tier) >= height(to_tier),
    };
    (!is_allowed).then(|| {
        Finding::new(
            &from.manifest,
            RULE,
            format!("{} ({from_tier}) depends on {} ({to_tier})", from.name, to.name),
            "dependencies point down (bin, io, core, base); move what it needs to a lower tier",
        )
    })
}

fn directories(package: &Package) -> Vec<&str> {
    package.directory().split_terminator('/').collect()
}

fn height(tier: &str) -> Option<usize> {
    ORDER.iter().position(|known| *known == tier)
}

#[cfg(test)]
mod tests;
