//! Counts the votes that remain when nodes leave.

use sched_model::Cluster;
use sched_model::node::{Node, NodeKind};

use super::Environment;
use crate::facts::CorosyncFacts;

/// Whether the other nodes keep quorum if the nodes named in `leaving` leave at once. The votes are
/// counted as votequorum does. A quorum device is assumed to vote for the survivors, unless one of them
/// lacks its vote now. If all of them have `master_wins`, its vote for one is enough.
pub(super) fn is_kept(environment: &dyn Environment, cluster: &Cluster, leaving: &[&str]) -> bool {
    let (conf, running) = (environment.votes(), environment.votequorum());
    let conf = conf.as_ref();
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
    let votes_of = |node: &Node| {
        let is_it = |entry: &&&str| {
            conf.settings.get(&format!("{entry}.nodeid")).is_some_and(|it| **it == *node.id)
        };
        entries.iter().find(is_it).map_or(1, votes)
    };
    let id = |node: &Node| node.id.parse::<u32>().ok();
    let (listed, device) = (entries.iter().map(votes).sum::<u64>(), conf.device_votes());
    let (present, remaining) =
        (voters().map(votes_of).sum::<u64>(), survivors().map(votes_of).sum::<u64>());
    // votequorum raises the expected votes to at least the votes that are present.
    let configured = conf.number("quorum.expected_votes").map_or(listed + device, u64::from);
    let expected = match conf.is_on("quorum.last_man_standing") && running.is_none() {
        true => present,
        false => configured.max(present + device),
    };
    let majority = expected / 2 + 1;
    let quorum = match running {
        Some(state) => state.quorum.into(),
        None if conf.is_two_node() => expected.div_ceil(2),
        None => majority,
    };
    let lacks_vote = |node: &Node| {
        running.zip(id(node)).is_some_and(|(state, id)| state.without_device_vote.contains(&id))
    };
    let has_master_wins = |node: &Node| {
        running.zip(id(node)).is_some_and(|(state, id)| state.master_wins.contains(&id))
    };
    if survivors().all(has_master_wins) && !survivors().all(lacks_vote) {
        return true;
    }
    let lacks_device = survivors().any(lacks_vote);
    // [VQ-4]
    let wins_tie = remaining == expected / 2
        && present - remaining < quorum.min(majority)
        && tie_breaker(conf, listed, voters().filter_map(id))
            .is_some_and(|node| survivors().any(|it| id(it) == Some(node)));
    remaining > 0 && (wins_tie || remaining + if lacks_device { 0 } else { device } >= quorum)
}

/// The member whose partition wins a tie, if `auto_tie_breaker` is in effect [VQ-9].
fn tie_breaker(
    conf: &CorosyncFacts,
    votes: u64,
    members: impl Iterator<Item = u32>,
) -> Option<u32> {
    let is_allowed = votes.is_multiple_of(2) || conf.is_on("quorum.wait_for_all");
    if !conf.is_on("quorum.auto_tie_breaker") || !is_allowed {
        return None;
    }
    match conf.settings.get("quorum.auto_tie_breaker_node").map(String::as_str) {
        None | Some("lowest") => members.min(),
        Some("highest") => members.max(),
        Some(listed) => {
            let members = Vec::from_iter(members);
            listed
                .split_whitespace()
                .filter_map(|id| id.parse().ok())
                .find(|it| members.contains(it))
        }
    }
}
