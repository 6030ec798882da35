//! The project's structural rules, checked from text and from `cargo metadata`.
//!
//! Each rule is a function from a [`Tree`] to findings, and is tested on small trees that violate
//! it. Exceptions are listed in `exceptions.txt` and `overlong.txt`. An unused entry is a finding
//! too, so the lists shrink.

mod layers;
mod length;
mod lists;
mod manifests;
mod purity;
mod scan;
mod skips;
mod spec;
mod texts;
mod tiers;
mod tree;
mod unsafety;

use std::fmt;

use crate::run::Failure;
use crate::workspace::Workspace;
use tree::Tree;

/// A violation of a rule.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Finding {
    /// The path relative to the repository's root, with a line number if there is one.
    location: String,
    rule: &'static str,
    problem: String,
    /// How to fix the problem.
    remedy: String,
}

impl Finding {
    fn new(
        location: impl Into<String>,
        rule: &'static str,
        problem: impl Into<String>,
        remedy: impl Into<String>,
    ) -> Self {
        Self { location: location.into(), rule, problem: problem.into(), remedy: remedy.into() }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { location, rule, problem, remedy } = self;
        write!(f, "{location}: {rule}: {problem}\n    remedy: {remedy}")
    }
}

const RULES: &[fn(&Tree) -> Vec<Finding>] = &[
    tiers::check,
    layers::check,
    purity::check,
    unsafety::check,
    length::check,
    manifests::check,
    spec::check,
    skips::check,
    texts::check,
];

/// `cargo xtask tidy [--update]`
///
/// # Errors
/// When a rule is violated. The findings are printed first.
pub(crate) fn run(workspace: &Workspace, args: &[String]) -> Result<(), Failure> {
    let update = match args {
        [] => false,
        [flag] if flag == "--update" => true,
        _ => return Err(Failure::new("usage: cargo xtask tidy [--update]")),
    };
    let metadata = workspace.metadata()?;
    let mut tree = Tree::read(&workspace.root, metadata)?;
    if update {
        length::shrink(&workspace.root, &tree)?;
        tree = Tree::read(&workspace.root, tree.metadata)?;
    }
    let findings = check(&tree);
    for finding in &findings {
        eprintln!("{finding}");
    }
    if findings.is_empty() {
        println!("tidy: {} files, no findings", tree.files.len());
        return Ok(());
    }
    Err(Failure(format!("{} findings", findings.len())))
}

/// The findings of all rules, sorted by location.
fn check(tree: &Tree) -> Vec<Finding> {
    let mut findings: Vec<Finding> = RULES.iter().flat_map(|rule| rule(tree)).collect();
    findings.sort();
    findings.dedup();
    findings
}

#[cfg(test)]
mod tests;
