//! Base and core crates stay pure: no system calls, clock, environment or unordered maps.
//!
//! They also depend on no proc-macro crate, because those dominate the build on two cores. The
//! derives of serde and thiserror are allowed: those crates re-export them, and share one syn.
//!
//! There are three checks:
//! - Direct dependencies, by name and kind.
//! - Clippy's disallowed lists. Both tiers must have the same configuration, and an override needs
//!   an exception.
//! - Uses of the modules of std that access the system, by text search.

use super::lists::{self, EXCEPTIONS};
use super::scan::{line_of, words};
use super::tree::{Dependency, Package};
use super::{Finding, Tree};

const RULE: &str = "purity";

/// Crates that make system calls.
const SYSTEM_CRATES: &[&str] = &[
    "async-io",
    "async-std",
    "getrandom",
    "libc",
    "mio",
    "nix",
    "polling",
    "rand",
    "rustix",
    "signal-hook",
    "smol",
    "socket2",
    "tempfile",
    "tokio",
    "tokio-util",
    "zbus",
];

/// Modules of std that make system calls.
const SYSTEM_MODULES: &[&str] = &["env", "fs", "os", "process", "thread"];

/// The clippy configurations, which must be identical.
const CLIPPY: [&str; 2] = ["crates/base/clippy.toml", "crates/core/clippy.toml"];

/// The entries that each clippy configuration must contain.
const DISALLOWED: &[&str] = &[
    "disallowed-methods",
    "disallowed-types",
    "std::time::Instant::now",
    "std::time::SystemTime::now",
    "std::env::var",
    "std::collections::HashMap",
    "std::collections::HashSet",
];

pub(super) fn check(tree: &Tree) -> Vec<Finding> {
    let mut findings = dependencies(tree);
    findings.extend(clippy_configuration(tree));
    findings.extend(lint_overrides(tree));
    findings.extend(std_modules(tree));
    findings
}

fn is_pure(tier: Option<&str>) -> bool {
    matches!(tier, Some("base" | "core"))
}

/// Direct dependencies that a pure crate must not have.
fn dependencies(tree: &Tree) -> Vec<Finding> {
    let entries = lists::exceptions(tree, "dependency");
    let pure = || tree.packages.iter().filter(|package| is_pure(package.tier.as_deref()));
    let subject = |package: &Package, dep: &Dependency| format!("{} -> {}", package.name, dep.name);
    let mut findings = Vec::new();
    let mut needed = Vec::new();
    for package in pure() {
        for dep in package.dependencies.iter().filter(|dep| !dep.is_internal) {
            let kind = match dep {
                dep if dep.proc_macro => "a proc-macro crate",
                dep if SYSTEM_CRATES.contains(&dep.name.as_str()) => {
                    "a crate that makes system calls"
                }
                _ => continue,
            };
            needed.push(subject(package, dep));
            if entries.iter().all(|entry| entry.subject != subject(package, dep)) {
                findings.push(Finding::new(
                    &package.manifest,
                    RULE,
                    format!("depends on {}, {kind}", dep.name),
                    format!(
                        "move what needs it to the io tier, or add `dependency | {} | reason` to {EXCEPTIONS}",
                        subject(package, dep)
                    ),
                ));
            }
        }
    }
    findings
        .extend(lists::check_exceptions(RULE, &entries, |entry| needed.contains(&entry.subject)));
    findings
}

/// Checks that both tiers have the same complete configuration, and that no other one hides it.
fn clippy_configuration(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    let texts = CLIPPY.map(|path| tree.files.get(path));
    for (path, text) in CLIPPY.iter().zip(texts) {
        let is_missing = |name: &&&str| text.is_none_or(|text| !text.contains(**name));
        let missing: Vec<&str> = DISALLOWED.iter().filter(is_missing).copied().collect();
        if !missing.is_empty() {
            findings.push(Finding::new(
                *path,
                RULE,
                format!("clippy's lists do not name {}", missing.join(", ")),
                "restore them: they keep clock, environment and unordered iteration out",
            ));
        }
    }
    if texts[0] != texts[1] {
        let problem = format!("differs from {}", CLIPPY[0]);
        findings.push(Finding::new(CLIPPY[1], RULE, problem, "copy one over the other"));
    }
    // Clippy takes the nearest file, so one in a group's directory would also hide the tier's.
    let is_below_core = |path: &str| path.starts_with("crates/core/") && !CLIPPY.contains(&path);
    for path in tree.files.keys().filter(|path| is_pure(tree.tier_of(path)) || is_below_core(path))
    {
        if path.ends_with("/clippy.toml") || path.ends_with("/.clippy.toml") {
            let problem = "hides the tier's own clippy configuration";
            findings.push(Finding::new(path, RULE, problem, "delete it"));
        }
    }
    findings
}

/// Finds overrides of clippy's disallowed lists in pure crates.
fn lint_overrides(tree: &Tree) -> Vec<Finding> {
    let entries = lists::exceptions(tree, "clippy");
    let mut findings = Vec::new();
    let mut needed = Vec::new();
    for (path, source) in tree.sources.iter().filter(|(path, _)| is_pure(tree.tier_of(path))) {
        for (at, _) in source.code.match_indices("clippy::disallowed_") {
            needed.push(path.clone());
            if entries.iter().all(|entry| entry.subject != *path) {
                findings.push(Finding::new(
                    format!("{path}:{}", line_of(&source.code, at)),
                    RULE,
                    "switches one of clippy's disallowed lists off",
                    format!("take the value as an input, or add `clippy | {path} | reason` to {EXCEPTIONS}"),
                ));
            }
        }
    }
    findings
        .extend(lists::check_exceptions(RULE, &entries, |entry| needed.contains(&entry.subject)));
    findings
}

/// Uses of std's system modules outside tests.
fn std_modules(tree: &Tree) -> Vec<Finding> {
    let entries = lists::exceptions(tree, "std");
    let mut findings = Vec::new();
    let mut needed = Vec::new();
    for (path, source) in tree.sources.iter().filter(|(path, _)| is_pure(tree.tier_of(path))) {
        if path.contains("/tests/") || path.ends_with("/tests.rs") {
            continue;
        }
        let end = source.code.find("#[cfg(test)]\nmod tests {").unwrap_or(source.code.len());
        for (at, module) in system_modules(&source.code[..end]) {
            needed.push(path.clone());
            if entries.iter().all(|entry| entry.subject != *path) {
                findings.push(Finding::new(
                    format!("{path}:{}", line_of(&source.code, at)),
                    RULE,
                    format!("uses std::{module}"),
                    format!("move the call to the io tier, or add `std | {path} | reason` to {EXCEPTIONS}"),
                ));
            }
        }
    }
    findings
        .extend(lists::check_exceptions(RULE, &entries, |entry| needed.contains(&entry.subject)));
    findings
}

/// The offset and module name of each `std::MODULE` or `std::{.. MODULE ..}` with a system module.
fn system_modules(code: &str) -> Vec<(usize, &str)> {
    let mut found = Vec::new();
    for (at, _) in code.match_indices("std::") {
        let rest = &code[at + 5..];
        let inside = match rest.strip_prefix('{') {
            Some(group) => &group[..group.find(';').unwrap_or(group.len())],
            None => &rest[..rest.find(|c| !super::scan::is_word(c)).unwrap_or(rest.len())],
        };
        let modules = words(inside).filter(|(_, word)| SYSTEM_MODULES.contains(word));
        found.extend(modules.map(|(_, module)| (at, module)));
    }
    found
}

#[cfg(test)]
mod tests;
