//! Builders of in-memory trees for the tests of the rules.

use super::tree::{Dependency, Package, Tree};
use super::*;

/// A tree of these files.
pub(super) fn tree(files: &[(&str, &str)]) -> Tree {
    let mut tree = Tree::default();
    for (path, text) in files {
        tree.add(path, (*text).to_owned());
    }
    tree
}

/// A package that breaks no rule, without dependencies.
pub(super) fn package(tier: &str, name: &str) -> Package {
    Package {
        name: name.to_owned(),
        manifest: format!("crates/{tier}/{name}/Cargo.toml"),
        tier: Some(tier.to_owned()),
        license: Some("GPL-2.0-or-later".to_owned()),
        description: Some("What it is for".to_owned()),
        dependencies: Vec::new(),
    }
}

/// A package in a group of the core tier.
pub(super) fn core_package(group: &str, name: &str) -> Package {
    Package { manifest: format!("crates/core/{group}/{name}/Cargo.toml"), ..package("core", name) }
}

/// A dependency on a third-party crate.
pub(super) fn third_party(name: &str) -> Dependency {
    Dependency { name: name.to_owned(), ..Dependency::default() }
}

/// A dependency on a crate of the workspace.
pub(super) fn internal(name: &str) -> Dependency {
    Dependency { is_internal: true, ..third_party(name) }
}

/// Formats findings as `location: problem`.
pub(super) fn messages(findings: &[Finding]) -> Vec<String> {
    findings.iter().map(|finding| format!("{}: {}", finding.location, finding.problem)).collect()
}

#[test]
fn a_finding_names_place_rule_and_remedy() {
    let finding =
        Finding::new("crates/base/sansio/src/wire/mod.rs:7", "length", "too long", "split it");
    assert_eq!(
        finding.to_string(),
        "crates/base/sansio/src/wire/mod.rs:7: length: too long\n    remedy: split it"
    );
}

#[test]
fn every_rule_is_asked() {
    let mut tree =
        tree(&[("docs/a.md", "[gone](gone.md)"), ("crates/bin/x/src/main.rs", "unsafe {}")]);
    tree.packages =
        vec![Package { license: None, tier: Some("core".into()), ..package("bin", "x") }];
    let rules: Vec<&str> = check(&tree).iter().map(|finding| finding.rule).collect();
    for rule in ["tiers", "layers", "purity", "unsafe", "manifests", "skips", "texts"] {
        assert!(rules.contains(&rule), "{rule} is not among {rules:?}");
    }
}
