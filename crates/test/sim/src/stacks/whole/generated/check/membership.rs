//! Checks that the nodes of a settled cluster have joined or stopped, and share one CIB.

use super::{Checker, Partition, Status, Violation};
use crate::World;
use crate::stacks::whole::generated::truth::Truth;
use crate::stacks::whole::remotes::is_remote;

pub(super) fn nodes(truth: &Truth) -> Vec<Violation> {
    let mut found = Vec::new();
    for (id, node) in &truth.nodes {
        let state = node.controller_state;
        if node.is_stopping {
            found.push(Violation::new(
                Checker::Shutdown,
                format!("{id} has not completed its shutdown"),
            ));
        }
        if is_remote(*id) || !node.is_up() && state.is_empty() {
            continue;
        }
        let dcs = node.ring.iter().filter(|peer| truth.nodes[peer].is_dc()).count();
        if dcs != 1 || !["S_IDLE", "S_NOT_DC"].contains(&state) {
            let text = format!("the controller of {id} is in [{state}] with {dcs} DCs in its ring");
            found.push(Violation::new(Checker::Membership, text));
        }
    }
    found
}

pub(super) fn partition(partition: &Partition<'_>, world: &World) -> Vec<Violation> {
    let Partition { truth, config, status, dc, .. } = *partition;
    let version = |it: Status<'_>| {
        ["epoch", "num_updates"].map(|name| it.root().attr(name).map(str::to_owned))
    };
    let mut found = Vec::new();
    for id in config.nodes.keys().copied() {
        let (node, is_online) = (&truth.nodes[&id], partition.online.contains(&id));
        // Only a quorate partition can find out what has become of a remote node.
        let is_judged = !node.is_stopping && (partition.is_quorate || !is_remote(id));
        if is_judged && status.is_online(id) != is_online {
            let shown = if is_online { "offline" } else { "online" };
            found.push(Violation::new(
                Checker::Status,
                format!("the CIB of {dc} wrongly shows {id} as {shown}"),
            ));
        }
        if is_online && Status::on(world, id).is_some_and(|copy| version(copy) != version(status)) {
            found.push(Violation::new(
                Checker::Membership,
                format!("the CIBs of {id} and {dc} differ"),
            ));
        }
    }
    let is_calm = truth.nodes.values().all(|node| !node.is_suspect && !node.is_stopping);
    if is_calm
        && !truth.episode.has_node_change
        && !truth.episode.has_replaced_cib
        && partition.is_quorate
        && *config != **truth.config()
    {
        found.push(Violation::new(
            Checker::Membership,
            format!("the CIB of {dc} lacks the last edit"),
        ));
    }
    found
}
