//! Compares the corosync.conf files of the nodes.

use std::collections::{BTreeMap, BTreeSet};

use crate::audit::report::list;
use crate::audit::{CorosyncFacts, Evidence, Report};

/// The fields that identify an entry of the node list, the most reliable first.
const IDENTITY: [&str; 3] = ["nodeid", "name", "ring0_addr"];

type Identity<'a> = [Option<&'a String>; IDENTITY.len()];

pub(super) fn check(evidence: &Evidence, report: &mut Report) {
    let mut known = Vec::new();
    let files = evidence.nodes.iter().filter_map(|(node, facts)| {
        Some((node.as_str(), aligned_settings(facts.corosync.as_ref()?, &mut known)))
    });
    let files = Vec::from_iter(files);
    let keys = BTreeSet::from_iter(files.iter().flat_map(|(_, settings)| settings.keys()));
    // A bind address may be the node's own.
    for key in keys.into_iter().filter(|key| !key.ends_with(".bindnetaddr")) {
        let mut groups: BTreeMap<Option<&str>, Vec<&str>> = BTreeMap::new();
        for (node, settings) in &files {
            groups.entry(settings.get(key).copied()).or_default().push(node);
        }
        if groups.len() > 1 {
            let values = Vec::from_iter(groups.iter().map(|(value, nodes)| {
                format!("{} on {}", value.unwrap_or("not set"), list(nodes))
            }));
            let add = if key.starts_with("logging.") { Report::warn } else { Report::error };
            let message =
                format!("corosync.conf differs between the nodes: {key} is {}.", values.join("; "));
            let step = "Copy the correct file to all nodes, then run `corosync-cfgtool -R`.";
            add(report, "corosync-conf-differs", key, message, step);
        }
    }
}

/// The settings of a file, in which each entry of the node list has its position in `known`. An
/// entry that no earlier file has is appended there. Corosync ignores the order of the entries.
fn aligned_settings<'a>(
    conf: &'a CorosyncFacts,
    known: &mut Vec<Identity<'a>>,
) -> BTreeMap<String, &'a str> {
    let mut entries = Vec::from_iter(conf.nodes());
    entries.sort_by_key(|entry| entry.len());
    let identity = |entry| IDENTITY.map(|field| conf.settings.get(&format!("{entry}.{field}")));
    let mut positions: BTreeMap<&str, usize> = BTreeMap::new();
    for field in 0..IDENTITY.len() {
        for &entry in &entries {
            let value = identity(entry)[field].filter(|_| !positions.contains_key(entry));
            let mut free = (0..known.len()).filter(|at| !positions.values().any(|it| it == at));
            if let Some(position) = free.find(|at| value.is_some() && known[*at][field] == value) {
                positions.insert(entry, position);
            }
        }
    }
    for entry in entries {
        positions.entry(entry).or_insert_with(|| {
            known.push(identity(entry));
            known.len() - 1
        });
    }
    let aligned = |key: &str| {
        let (entry, field) = key.rsplit_once('.')?;
        Some(format!("nodelist.node.{}.{field}", positions.get(entry)?))
    };
    let settings = conf.settings.iter();
    settings.map(|(key, value)| (aligned(key).unwrap_or_else(|| key.clone()), &**value)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The settings in which a node list differs from one with the nodes 1 to 3.
    fn differences(nodes: &[(u32, &str)]) -> Vec<String> {
        let conf = |nodes: &[(u32, &str)]| {
            let mut conf = CorosyncFacts::default();
            for (at, (id, name)) in nodes.iter().enumerate() {
                conf.settings.insert(format!("nodelist.node.{at}.nodeid"), id.to_string());
                conf.settings.insert(format!("nodelist.node.{at}.name"), (*name).to_owned());
            }
            conf
        };
        let (one, other, mut known) = (conf(&[(1, "a"), (2, "b"), (3, "c")]), conf(nodes), vec![]);
        let (one, other) =
            (aligned_settings(&one, &mut known), aligned_settings(&other, &mut known));
        let keys = BTreeSet::from_iter(one.keys().chain(other.keys()));
        keys.into_iter().filter(|key| one.get(*key) != other.get(*key)).cloned().collect()
    }

    #[test]
    fn the_entries_of_a_node_list_are_compared_by_node() {
        assert_eq!(differences(&[(3, "c"), (1, "a"), (2, "b")]), [""; 0]);
        assert_eq!(differences(&[(1, "a"), (7, "b"), (3, "c")]), ["nodelist.node.1.nodeid"]);
        assert_eq!(differences(&[(1, "a"), (3, "x"), (2, "b")]), ["nodelist.node.2.name"]);
        assert_eq!(
            differences(&[(4, "d"), (1, "a"), (2, "b"), (3, "c")]),
            ["nodelist.node.3.name", "nodelist.node.3.nodeid"]
        );
    }
}
