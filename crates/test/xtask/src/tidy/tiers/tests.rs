use super::super::tests::{core_package, internal, messages, package, tree};
use super::*;

/// A workspace of one crate per tier and a second program, with an edge.
fn with_edge(from: &str, to: Dependency) -> Tree {
    let mut tree = tree(&[]);
    tree.packages = vec![
        package("base", "wire"),
        core_package("corosync", "ring"),
        package("io", "host"),
        package("bin", "daemon"),
        package("bin", "tool"),
        package("test", "lab"),
    ];
    let package = tree.packages.iter_mut().find(|package| package.name == from);
    package.expect("a crate of the planted workspace").dependencies.push(to);
    tree
}

#[test]
fn dependencies_that_point_down_are_fine() {
    let down = ["daemon host", "daemon ring", "daemon wire", "host ring", "host wire", "ring wire"];
    for edge in down.into_iter().chain(["lab daemon", "lab host", "lab wire"]) {
        let (from, to) = edge.split_once(' ').unwrap();
        assert_eq!(messages(&check(&with_edge(from, internal(to)))), [""; 0], "{edge}");
    }
}

#[test]
fn dependencies_that_point_up_or_sideways_are_found() {
    let up = ["wire ring", "wire host", "ring host", "ring daemon", "host daemon", "daemon lab"];
    for edge in up.into_iter().chain(["daemon tool", "wire lab"]) {
        let (from, to) = edge.split_once(' ').unwrap();
        let findings = check(&with_edge(from, internal(to)));
        assert_eq!(findings.len(), 1, "{edge}");
        assert!(findings[0].problem.contains(" depends on "), "{}", findings[0]);
        assert!(findings[0].location.ends_with(&format!("{from}/Cargo.toml")), "{}", findings[0]);
    }
}

#[test]
fn tests_of_a_crate_may_use_the_test_tier_and_nothing_else_upwards() {
    let dev = |name| Dependency { dev_only: true, ..internal(name) };
    assert_eq!(check(&with_edge("wire", dev("lab"))), []);
    assert_eq!(check(&with_edge("wire", dev("host"))).len(), 1);
}

#[test]
fn a_core_crate_is_in_a_known_group() {
    for group in ["corosync", "pacemaker", "example"] {
        assert_eq!(misplaced(&core_package(group, "ring")), None);
    }
    for package in [package("core", "ring"), core_package("other", "ring")] {
        assert_eq!(misplaced(&package).unwrap().problem, "is in no group of the core tier");
    }
}

#[test]
fn the_folder_is_the_tier() {
    let mut tree = with_edge("ring", internal("wire"));
    tree.packages[0].tier = None;
    tree.packages[1].tier = Some("io".to_owned());
    assert_eq!(
        messages(&check(&tree)),
        [
            "crates/base/wire/Cargo.toml: declares the tier \"none\" but is in the directory \"base\"",
            "crates/core/corosync/ring/Cargo.toml: declares the tier \"io\" but is in the directory \"core\""
        ]
    );
}

#[test]
fn in_the_mixed_folder_a_crate_declares_any_known_tier() {
    let mut conf = package("core", "conf");
    conf.manifest = format!("{MIXED_TIER_DIR}/conf/Cargo.toml");
    assert_eq!(misplaced(&conf), None);
    conf.tier = Some("upper".into());
    assert!(misplaced(&conf).is_some());
    conf.tier = None;
    assert!(misplaced(&conf).is_some());
}
