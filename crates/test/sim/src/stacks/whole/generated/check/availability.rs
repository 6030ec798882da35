//! Checks that a resource runs if it safely can.
//!
//! The checker does not compute a placement. It leaves every other service where it really is,
//! and looks for a node on which nothing forbids one more instance or promotion.

use pcmk_types::ocf;
use pcmk_types::options::cluster::{PLACEMENT_STRATEGY, SHUTDOWN_LOCK, SYMMETRIC_CLUSTER};
use sansio::observe::Node;

use super::{Checker, Partition, Violation, placement};
use crate::stacks::whole::generated::config::{Member, Order, Role, Verb};
use crate::stacks::whole::generated::replica::Replica;
use crate::stacks::whole::remotes::is_remote;

pub(super) fn check(partition: &Partition<'_>, member: Member<'_>) -> Option<Violation> {
    let (truth, id) = (partition.truth, member.id());
    let siblings = || member.config.members_of(&member.resource.id);
    // "Not configured" forbids the resource on every node.
    let is_fatal =
        |it: Member<'_>| truth.failures_of(it.id()).any(|it| it.code == ocf::NOT_CONFIGURED);
    let has_ticket =
        partition.status.has_ticket() && truth.lease_ends_at.is_none_or(|end| truth.now < end);
    if siblings().any(is_fatal) || member.ticket().is_some() && !has_ticket {
        return None;
    }
    // A remote node needs a cluster node that is not shutting down for its connection.
    if partition.online.iter().all(|node| is_remote(*node)) {
        return None;
    }
    [Role::Started, Role::Promoted].into_iter().find_map(|role| {
        let count = truth.instances_of(id).filter(|(_, it)| it.serves(role)).count();
        if count >= member.limit(role) {
            return None;
        }
        let serving = truth.serving(id, role);
        let node = partition.online.difference(&serving).copied().find(|node| {
            siblings()
                .all(|it| is_allowed(it, *node, role) && !has_failed_out(partition, it, *node))
                && !is_locked_elsewhere(partition, member, *node)
                && has_prerequisites(partition, member, *node, role)
                && match role {
                    Role::Promoted => can_promote(partition, member, *node),
                    _ => has_capacity(partition, member, *node),
                }
        })?;
        Some(Violation::of(
            Checker::Availability,
            id,
            format!("{id} could be {role:?} on {node} but is not"),
        ))
    })
}

pub(super) fn is_allowed(member: Member<'_>, node: Node, role: Role) -> bool {
    let config = member.config;
    let here = || member.locations().filter(|it| it.node == node && it.role <= role);
    let is_exclusive = |discovery| discovery == Some("exclusive");
    let is_excluded = member.locations().any(|it| is_exclusive(it.discovery))
        && !here().any(|it| is_exclusive(it.discovery));
    let is_opted_in = config.is_on(&SYMMETRIC_CLUSTER) || here().any(|it| it.role == Role::Started);
    let obstacles = [
        placement::ban(member, node, role).is_some(),
        member.has_meta("target-role", "Stopped"),
        here().any(|it| it.score < 0),
        is_excluded || !is_opted_in,
        config.node_attribute(node, "maintenance").is_some(),
        config.node_attribute(node, "#health-disk").is_some_and(|it| it != "green"),
        member.resource.is_container() && is_remote(node),
    ];
    !obstacles.contains(&true)
}

/// `shutdown-lock` lasts until the resource has started on its node again.
fn is_locked_elsewhere(partition: &Partition<'_>, member: Member<'_>, node: Node) -> bool {
    let lock = partition.truth.stopped_by_shutdown.get(member.id());
    member.config.is_on(&SHUTDOWN_LOCK)
        && !member.resource.is_clone
        && lock.is_some_and(|it| *it != node)
}

/// Whether the primitive's failures may keep it off this node.
fn has_failed_out(partition: &Partition<'_>, member: Member<'_>, node: Node) -> bool {
    let truth = partition.truth;
    let has_threshold =
        member.score("migration-threshold").is_some_and(|it| (1..1000).contains(&it));
    // A replica takes its fail counts to any host.
    let is_bundle = member.resource.is_bundle();
    let mut failures = truth.failures_of(member.id()).filter(|it| it.node == node || is_bundle);
    let is_soft =
        |code| matches!(code, ocf::UNKNOWN_ERROR | ocf::NOT_RUNNING | ocf::FAILED_PROMOTED);
    let is_recorded =
        || partition.status.failed(node).any(|id| id.split(':').next() == Some(member.id()));
    failures.any(|it| {
        has_threshold || !is_soft(it.code) || !matches!(it.verb, Verb::Monitor | Verb::Notify)
    }) || truth.nodes[&node].may_have_lost_results && is_recorded()
        || member.resource.is_container() && partition.status.failed(node).next().is_some()
        || has_failed_part(partition, member)
}

/// Whether the CIB shows a failure that can keep a replica down: of its primitive or its container.
fn has_failed_part(partition: &Partition<'_>, member: Member<'_>) -> bool {
    let status = partition.status;
    Replica::of_resource(member.resource).any(|replica| {
        let mut on_hosts = member.config.cluster_nodes().flat_map(|host| status.failed(host));
        partition.truth.nodes.values().any(|node| node.may_have_lost_results)
            && (status.failed(replica.node()).next().is_some()
                || on_hosts.any(|id| id == replica.container()))
    })
}

fn has_prerequisites(
    partition: &Partition<'_>,
    member: Member<'_>,
    node: Node,
    role: Role,
) -> bool {
    let (truth, config) = (partition.truth, member.config);
    let serving = |it: Member<'_>, role| &truth.serving(it.id(), role) & &partition.online;
    let orders = config.orders();
    let mut orders = orders.iter().filter(|it| {
        member.is_in(&it.then.1) && it.then.0 != Verb::Stop && it.then.0.role() <= role
    });
    let is_ordered = orders.all(|order| {
        config.members_of(&order.first.1).all(|first| {
            let nodes = serving(first, order.first.0.role());
            let least = first.meta("clone-min").and_then(|it| it.parse().ok()).unwrap_or(1);
            let is_per_node = first.resource.is_clone && member.is_clone_with("interleave");
            nodes.len() >= least && (!is_per_node || nodes.contains(&node))
        })
    });
    // An instance of an interleaved clone runs only beside an instance of each earlier clone, unless
    // only its promotion is ordered.
    let needs_partner = |order: &&Order| {
        member.is_in(&order.then.1)
            && (order.then.0 != Verb::Promote || member.resource.is_bundle())
    };
    let is_paired = !member.is_clone_with("interleave")
        || config.orders().iter().filter(needs_partner).all(|order| {
            let mut firsts = config.members_of(&order.first.1);
            firsts.all(|it| !it.resource.is_clone || serving(it, Role::Started).contains(&node))
        });
    let has_alternative = member.alternatives().all(|ids| {
        ids.iter().any(|id| config.members_of(id).all(|it| !serving(it, Role::Started).is_empty()))
    });
    let colocations = config.colocations();
    let mut colocations = colocations.iter().filter(|it| member.is_in(&it.rsc) && it.role <= role);
    is_ordered
        && is_paired
        && has_alternative
        && colocations.all(|it| {
            let is_here = |primary| placement::has_primary(partition, it, primary, node);
            config.members_of(&it.with).all(|primary| is_here(primary) == (it.score > 0))
        })
}

fn has_capacity(partition: &Partition<'_>, member: Member<'_>, node: Node) -> bool {
    let config = member.config;
    let here = partition.truth.instances.iter().filter(|(id, _)| id.node == node);
    let used: u64 =
        here.filter_map(|(_, it)| config.member(&it.rsc)).map(|it| it.primitive.load).sum();
    let needed: u64 = member.resource.members.iter().map(|it| it.load).sum();
    config.property(&PLACEMENT_STRATEGY) == "default"
        || used + needed <= config.nodes[&node].capacity
}

/// The agent sets its score in each action, so a monitored instance always has one.
fn can_promote(partition: &Partition<'_>, member: Member<'_>, node: Node) -> bool {
    let has_score = partition.status.attribute(node, &format!("master-{}", member.id())).is_some();
    partition.truth.serving(member.id(), Role::Started).contains(&node)
        && (has_score || member.monitors(Role::Started).next().is_some())
}
