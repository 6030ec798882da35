//! [CONF-22] The content of this node's ballot: what its new files would change.
//!
//! Members of different releases compare the fingerprints, so the lines that are hashed and the
//! hash function must never change.

use std::collections::BTreeSet;

use corosync_conf::Config;
use corosync_conf::link::Link;
use corosync_conf::reload::Change;
use sansio::Elided;
use sansio::cluster::Node;
use services::cfg::ballot::{Answer, Proposal};

use super::prepare::PreparedReload;
use crate::kronosnet::KnetTransport;

/// The sections that affect the other members.
const CLUSTER_SECTIONS: [&str; 3] = ["totem.", "nodelist.", "quorum."];

/// This node's answer for valid files. The caller fills in `is_requester`.
pub(super) fn answer(
    old: &Config,
    new: &PreparedReload,
    members: &BTreeSet<Node>,
    knet: Option<&KnetTransport>,
) -> Answer {
    // That member refuses the files too, but its vote is ignored because they do not list its ID.
    if let Some((Node(id), Node(new_id))) =
        renumbered_member(&old.links, &new.config.links, members)
    {
        return Answer::Refused(format!(
            "they give the address of the running node {id} to node {new_id}. Stop that node first"
        ));
    }
    match knet.and_then(|knet| unreachable_node(old, &new.config, knet)) {
        Some(Node(id)) => Answer::Refused(format!(
            "they remove the only working link to node {id}. Repair another link first"
        )),
        None => Answer::Ready(proposal(old, new)),
    }
}

/// A member of the ring whose address the new links give to another node, and that other node.
fn renumbered_member(old: &[Link], new: &[Link], members: &BTreeSet<Node>) -> Option<(Node, Node)> {
    let entries = || new.iter().flat_map(|link| &link.members);
    let running = old.iter().flat_map(|link| &link.members).filter(|it| members.contains(&it.node));
    running.filter(|it| !entries().any(|new| new.node == it.node)).find_map(|removed| {
        Some((removed.node, entries().find(|it| it.address == removed.address)?.node))
    })
}

/// A listed node whose working links the new files all remove. `None` if the files add a link,
/// because the new link may work.
fn unreachable_node(old: &Config, new: &Config, knet: &KnetTransport) -> Option<Node> {
    let has_link = |config: &Config, number: u8| config.links.iter().any(|it| it.number == number);
    if !new.links.iter().all(|link| has_link(old, link.number)) {
        return None;
    }
    new.nodes.iter().map(|entry| entry.node).find(|node| {
        let working = knet.working_links(*node);
        !working.is_empty() && !working.iter().any(|number| has_link(new, *number))
    })
}

fn proposal(old: &Config, prepared: &PreparedReload) -> Proposal {
    let (new, plan) = (&prepared.config, &prepared.plan);
    let topology = |config: &Config| {
        let links = config.links.iter().fold(0, |bits, link| bits | 1 << (link.number % 8));
        (BTreeSet::from_iter(config.nodes.iter().map(|entry| entry.node)), links)
    };
    let affects_cluster = |(Change::Delete(key) | Change::Set(key, _)): &Change| {
        CLUSTER_SECTIONS.iter().any(|section| key.starts_with(section))
    };
    let (nodes, links) = topology(new);
    let protection = &new.totem.protection;
    let algorithms = (protection.cipher as u64) << 8 | protection.hash as u64;
    Proposal {
        changes_cluster: plan.changes_protection || plan.changes.iter().any(affects_cluster),
        changes_topology: topology(old) != topology(new),
        changes_protection: plan.changes_protection,
        nodes,
        links,
        protection: prepared.key_fingerprint ^ algorithms,
        settings: [addresses, votes, token_timeouts]
            .map(|lines_of| (lines_of(old) != lines_of(new), fingerprint(&lines_of(new)))),
        is_requester: false,
    }
}

fn addresses(config: &Config) -> BTreeSet<String> {
    let lines_of = |link: &Link| {
        let number = link.number;
        Vec::from_iter(
            link.members.iter().map(|it| format!("{number} {} {}", it.node.0, it.address)),
        )
    };
    config.links.iter().flat_map(lines_of).collect()
}

fn votes(config: &Config) -> BTreeSet<String> {
    let weighted = config.nodes.iter().filter(|entry| entry.votes != 1);
    let mut votes = numbers(config, &["quorum.expected_votes", "quorum.two_node"]);
    votes.extend(weighted.map(|entry| format!("{} {}", entry.node.0, entry.votes)));
    votes
}

fn token_timeouts(config: &Config) -> BTreeSet<String> {
    numbers(
        config,
        &["totem.token", "totem.token_coefficient", "totem.consensus", "totem.max_pause"],
    )
}

/// A line for each of the keys that is set.
fn numbers(config: &Config, keys: &[&str]) -> BTreeSet<String> {
    let number = |key: &str| config.keys.u32(key).or(config.keys.u8(key).map(u32::from));
    keys.iter().filter_map(|key| Some(format!("{key} {}", number(key)?))).collect()
}

/// The 64-bit FNV-1a hash of the lines, each with a newline.
fn fingerprint(lines: &BTreeSet<String>) -> u64 {
    let text: String = lines.iter().flat_map(|line| [line.as_str(), "\n"]).collect();
    Elided::of(text.as_bytes()).hash
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fingerprint_is_that_of_earlier_releases() {
        let lines = ["0 1 10.0.0.1", "0 2 10.0.0.2"].map(str::to_owned);
        assert_eq!(fingerprint(&lines.into()), 0xa3ef_9262_c2bd_3a69);
    }
}
