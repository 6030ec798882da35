//! What must hold after every operation.

use std::collections::{BTreeMap, BTreeSet};

use super::cluster::{Cluster, NODES};

/// The primitives of `resources.xml`, with the number of their instances.
const EXPECTED: [(&str, usize); 6] =
    [("address", 1), ("app", 1), ("mail", 1), ("web", 1), ("cache", 5), ("db", 5)];

/// By resource and node: the inode of the agent's state file, which each start creates, and
/// whether the instance is promoted.
pub(super) struct Services(BTreeMap<(String, u32), (String, bool)>);

impl Services {
    pub(super) fn read(cluster: &Cluster) -> Self {
        let list = "find /run -maxdepth 2 -name '*-*.state' -printf '%f %i ' -exec cat {} ';' -printf '\\n'";
        let mut services = BTreeMap::new();
        for node in NODES {
            for line in cluster.sh(node, list).lines().filter(|line| !line.is_empty()) {
                let words = Vec::from_iter(line.split(' '));
                let rsc = words[0].split(['-', '.']).nth(1).unwrap().to_owned();
                let is_promoted = ["Promoted", "master"].contains(&words[2]);
                services.insert((rsc, node), (words[1].to_owned(), is_promoted));
            }
        }
        let count = |rsc: &str| services.keys().filter(|(id, _)| id.starts_with(rsc)).count();
        assert_eq!(EXPECTED.map(|(rsc, _)| (rsc, count(rsc))), EXPECTED, "{services:?}");
        assert_eq!(count("extra"), 10 * usize::from(cluster.has_extras), "{services:?}");
        assert_eq!(services.values().filter(|(_, is_promoted)| *is_promoted).count(), 1);
        Self(services)
    }

    /// No service on another node has been restarted, moved or demoted.
    pub(super) fn assert_kept(self, cluster: &Cluster, evacuated: &[u32]) -> Self {
        let now = Self::read(cluster);
        for (key @ (rsc, node), (inode, was_promoted)) in &self.0 {
            let is_deleted = rsc.starts_with("extra") && !cluster.has_extras;
            let is_kept = now.0.get(key).is_some_and(|it| it.0 == *inode && it.1 >= *was_promoted);
            assert!(
                is_kept || is_deleted || evacuated.contains(node),
                "{rsc} on n{node}: {:?}",
                now.0
            );
        }
        now
    }
}

pub(super) fn assert_no_fencing_or_failure(cluster: &Cluster) {
    for node in NODES {
        let logs = cluster.logs(node);
        let fencing = logs.lines().find(|line| line.contains("Requesting peer fencing"));
        assert_eq!(fencing, None, "n{node}");
    }
    let status = cluster.sh(1, "cibadmin -Q -o status");
    assert_eq!(status.lines().find(|line| line.contains("fail-count-")), None);
}

fn errors(cluster: &Cluster, node: u32) -> Vec<String> {
    let is_error = |line: &&str| {
        let mut head = line.split_whitespace().take(9);
        head.any(|word| ["error", "error:", "crit", "crit:"].contains(&word))
    };
    cluster.logs(node).lines().filter(is_error).map(str::to_owned).collect()
}

pub(super) fn assert_no_errors(cluster: &Cluster, upstream: &[u32]) {
    let ours = NODES.into_iter().filter(|node| !upstream.contains(node));
    let found = Vec::from_iter(ours.flat_map(|node| errors(cluster, node)));
    assert!(found.is_empty(), "{}", found.join("\n"));
}

/// Prints each kind of error once.
pub(super) fn print_errors(cluster: &Cluster, nodes: &[u32]) {
    let all = nodes.iter().flat_map(|node| errors(cluster, *node));
    let kinds = BTreeSet::from_iter(all.map(|line| line.replace(|c: char| c.is_ascii_digit(), "")));
    kinds.iter().for_each(|kind| eprintln!("upstream: {kind}"));
}
