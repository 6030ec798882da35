use super::super::tests::{core_package, internal, messages, package, tree};
use super::*;

const TABLE: &str = "## Layers

| group | layer | crates |
|---|---|---|
| corosync | protocols | `totem`, `conf` |
| pacemaker | documents | `cib`, `schema` |
| pacemaker | clients | `proto` |
| pacemaker | daemons | `based`, `attrd` |
| io | sockets | ipc |
| io | drivers | host files |
";

fn workspace(table: &str) -> Tree {
    let mut tree = tree(&[(ARCHITECTURE, table)]);
    let pacemaker = ["cib", "schema", "proto", "based", "attrd"];
    tree.packages.extend(pacemaker.map(|name| core_package("pacemaker", name)));
    tree.packages.extend(["ipc", "host", "files"].map(|name| package("io", name)));
    tree.packages.extend([
        core_package("corosync", "totem"),
        Package { manifest: "corosync-compat/conf/Cargo.toml".into(), ..package("core", "conf") },
        package("base", "wire"),
    ]);
    for daemon in ["based", "attrd"] {
        for file in DAEMON_FILES {
            tree.add(&format!("crates/core/pacemaker/{daemon}/src/{file}"), String::new());
        }
    }
    tree
}

/// The findings for the workspace with one edge, given as `FROM TO`.
fn with_edge(edge: &str, dev_only: bool) -> Vec<String> {
    let (from, to) = edge.split_once(' ').unwrap();
    let mut tree = workspace(TABLE);
    let package = tree.packages.iter_mut().find(|package| package.name == from).unwrap();
    package.dependencies.push(Dependency { dev_only, ..internal(to) });
    check(&tree).into_iter().map(|finding| finding.problem).collect()
}

fn with_table(old: &str, new: &str) -> Vec<String> {
    messages(&check(&workspace(&TABLE.replace(old, new))))
}

#[test]
fn a_crate_may_use_lower_rows_and_its_own() {
    for edge in ["based proto", "based cib", "cib schema", "totem conf", "host ipc", "files host"] {
        assert_eq!(with_edge(edge, false), [""; 0], "{edge}");
    }
}

#[test]
fn edges_between_tiers_are_left_to_the_other_rule() {
    for edge in ["ipc based", "ipc totem", "cib wire", "cib host"] {
        assert_eq!(with_edge(edge, false), [""; 0], "{edge}");
    }
}

#[test]
fn an_edge_to_a_higher_row_or_between_daemons_is_found() {
    assert_eq!(with_edge("cib proto", false), ["cib (documents) depends on proto (clients)"]);
    assert_eq!(with_edge("ipc host", false), ["ipc (sockets) depends on host (drivers)"]);
    assert_eq!(with_edge("proto based", false), ["proto (clients) depends on based (daemons)"]);
    assert_eq!(with_edge("attrd based", false), ["attrd (daemons) depends on based (daemons)"]);
}

#[test]
fn groups_are_independent_even_in_tests() {
    for dev_only in [false, true] {
        let expected = ["cib (pacemaker) depends on conf (corosync)"];
        assert_eq!(with_edge("cib conf", dev_only), expected);
        let expected = ["totem (corosync) depends on based (pacemaker)"];
        assert_eq!(with_edge("totem based", dev_only), expected);
    }
}

#[test]
fn tests_may_use_a_daemon_but_no_other_higher_row() {
    assert_eq!(with_edge("attrd based", true), [""; 0]);
    assert_eq!(with_edge("proto based", true), [""; 0]);
    assert_eq!(with_edge("cib proto", true).len(), 1);
}

#[test]
fn every_crate_is_listed_once_in_its_group() {
    assert_eq!(
        with_table(" files", ""),
        ["docs/ARCHITECTURE.md: files is not in the table \"Layers\""]
    );
    assert_eq!(
        with_table("`proto`", "proto, cib"),
        ["docs/ARCHITECTURE.md:7: cib is listed twice"]
    );
    assert_eq!(
        with_table("pacemaker | clients", "corosync | clients"),
        ["docs/ARCHITECTURE.md:7: proto belongs to the group pacemaker, not corosync"]
    );
}

#[test]
fn a_stale_name_is_found() {
    for name in ["gone", "wire"] {
        assert_eq!(
            with_table("ipc", &format!("ipc, {name}")),
            [format!("docs/ARCHITECTURE.md:9: {name} is not a crate of the core or io tier")]
        );
    }
}

#[test]
fn a_missing_table_is_found() {
    let expected = ["docs/ARCHITECTURE.md: there is no section \"Layers\""];
    assert_eq!(with_table("## Layers", "# Architecture"), expected);
}

#[test]
fn a_daemon_has_all_entry_files() {
    for file in ["lib.rs", "config.rs", "daemon.rs", "record.rs"] {
        let path = format!("crates/core/pacemaker/attrd/src/{file}");
        let mut tree = workspace(TABLE);
        tree.files.remove(&path);
        assert_eq!(messages(&check(&tree)), [format!("{path}: the daemon attrd lacks this file")]);
    }
}
