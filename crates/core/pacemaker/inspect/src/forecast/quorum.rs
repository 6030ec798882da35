//! Counts the votes that remain when nodes leave.

use sched_model::Cluster;
use sched_model::node::{Node, NodeKind};

use crate::facts::CorosyncFacts;

/// Whether the other nodes keep quorum if the nodes named in `leaving` leave at once. The votes are
/// counted as votequorum does, and a quorum device is assumed to vote for the survivors.
pub(super) fn is_kept(conf: Option<&CorosyncFacts>, cluster: &Cluster, leaving: &[&str]) -> bool {
    let is_member = |node: &&Node| {
        node.kind == NodeKind::Cluster && !conf.is_some_and(|it| it.excludes(&node.id, &node.name))
    };
    let members = || cluster.nodes.iter().filter(is_member);
    // A node votes while its Corosync runs, even without Pacemaker.
    let is_voting = |node: &&Node| {
        cib_status::nodes(cluster.document.root()).any(|it| *it.id() == *node.id && it.is_member())
    };
    let voters = || members().filter(is_voting);
    let survivors = || voters().filter(|node| !leaving.contains(&&*node.name));
    if survivors().count() == voters().count() {
        return true;
    }
    let Some(conf) = conf else {
        return 2 * survivors().count() > members().count()
            || (members().count(), survivors().count()) == (2, 1);
    };
    let entries = conf.nodes();
    let votes =
        |entry: &&str| u64::from(conf.number(&format!("{entry}.quorum_votes")).unwrap_or(1));
    let votes_of = |id: &str| {
        let is_it = |entry: &&&str| {
            conf.settings.get(&format!("{entry}.nodeid")).is_some_and(|it| it == id)
        };
        entries.iter().find(is_it).map_or(1, votes)
    };
    let listed_votes = entries.iter().map(votes).sum::<u64>();
    let is_lms = conf.settings.get("quorum.device.net.algorithm").is_some_and(|it| it == "lms");
    let device = match conf.number("quorum.device.votes") {
        _ if !conf.has_device() => 0,
        Some(votes) => votes.into(),
        None if is_lms => listed_votes.saturating_sub(1),
        None => 1,
    };
    let remaining_votes: u64 = survivors().map(|node| votes_of(&node.id)).sum();
    // votequorum raises the expected votes to at least the votes that are present.
    let present = voters().map(|node| votes_of(&node.id)).sum::<u64>() + device;
    let configured = conf.number("quorum.expected_votes").map_or(listed_votes + device, u64::from);
    let expected =
        if conf.is_on("quorum.last_man_standing") { present } else { configured.max(present) };
    // [VQ-4] The tie breaker is one of the current members.
    let ids = || voters().filter_map(|node| node.id.parse::<u32>().ok());
    let tie_breaker = match conf.settings.get("quorum.auto_tie_breaker_node").map(String::as_str) {
        None | Some("lowest") => ids().min(),
        Some("highest") => ids().max(),
        Some(listed) => {
            let mut listed = listed.split_whitespace().filter_map(|id| id.parse().ok());
            listed.find(|id| ids().any(|it| it == *id))
        }
    };
    let wins_ties = conf.is_two_node()
        || (conf.is_on("quorum.auto_tie_breaker")
            && tie_breaker.is_some_and(|id| survivors().any(|node| node.id.parse() == Ok(id))));
    remaining_votes > 0 && 2 * (remaining_votes + device) + u64::from(wins_ties) > expected
}
