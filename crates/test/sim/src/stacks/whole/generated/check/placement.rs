//! Checks that a settled cluster runs nothing that the configuration forbids.

use pcmk_types::options::cluster::{NO_QUORUM_POLICY, STOP_ALL_RESOURCES, SYMMETRIC_CLUSTER};
use pcmk_types::score::INFINITY;
use sansio::observe::Node;

use super::{Checker, Partition, Violation};
use crate::stacks::whole::generated::config::{Colocation, Member, Role, SITE, Verb};
use crate::stacks::whole::generated::replica::Replica;

pub(super) fn check(partition: &Partition<'_>, member: Member<'_>) -> Vec<Violation> {
    let id = member.id();
    let mut found = Vec::new();
    for (node, instance) in partition.truth.instances_of(id) {
        if !partition.online.contains(&node) || !instance.serves(Role::Started) {
            continue;
        }
        let role = instance.role;
        let forbids = |policy| {
            policy == "stop" || policy == "fence" || policy == "demote" && role == Role::Promoted
        };
        let lacks_ticket = !partition.status.has_ticket() && member.ticket().is_some_and(forbids);
        let lacks_quorum =
            !partition.is_quorate && forbids(member.config.property(&NO_QUORUM_POLICY));
        let is_stale = instance.tuning != member.primitive.tuning;
        let lacks_alternative = member.alternatives().any(|ids| {
            let mut firsts = ids.iter().flat_map(|id| member.config.members_of(id));
            firsts.all(|it| partition.truth.serving(it.id(), Role::Started).is_empty())
        });
        for (checker, reason) in [
            (Checker::Ban, ban(member, node, role).map(str::to_owned)),
            (Checker::Ban, is_stale.then(|| "with an outdated parameter".into())),
            (Checker::Colocation, colocation(partition, member, node, role)),
            (Checker::Order, lacks_alternative.then(|| "without any of its set".into())),
            (
                Checker::Order,
                promoted_without(partition, member).filter(|_| role == Role::Promoted),
            ),
            (Checker::Ticket, lacks_ticket.then(|| "without its ticket".into())),
            (Checker::QuorumLoss, lacks_quorum.then(|| "without quorum".into())),
        ] {
            found.extend(
                reason.map(|it| {
                    Violation::of(checker, id, format!("{id} is {role:?} on {node} {it}"))
                }),
            );
        }
    }
    found
}

/// Why the configuration forbids this role on this node.
pub(super) fn ban(member: Member<'_>, node: Node, role: Role) -> Option<&'static str> {
    let config = member.config;
    let here = || member.locations().filter(|it| it.node == node);
    let highest = match member.meta("target-role") {
        Some("Stopped") => Role::Stopped,
        Some("Unpromoted") => Role::Started,
        _ => Role::Promoted,
    };
    let is_allowed = config.is_on(&SYMMETRIC_CLUSTER)
        || here().next().is_some()
        || config.properties.contains_key("node-health-strategy")
        || member.related().len() > member.resource.members.len();
    let reasons = [
        (here().any(|it| it.score == -INFINITY && it.role <= role), "despite a ban"),
        (!is_allowed, "although the cluster is opt-in"),
        (config.node_attribute(node, "standby").is_some(), "although the node is in standby"),
        (role > highest, "despite its target-role"),
        (config.is_on(&STOP_ALL_RESOURCES), "despite stop-all-resources"),
    ];
    reasons.into_iter().find(|(holds, _)| *holds).map(|(_, reason)| reason)
}

/// A prerequisite of the promoted role that has no instance in the required role.
fn promoted_without(partition: &Partition<'_>, member: Member<'_>) -> Option<String> {
    let orders = member.config.orders();
    let mut orders = orders
        .iter()
        .filter(|it| it.is_symmetrical && it.then.0 == Verb::Promote && member.is_in(&it.then.1));
    orders.find_map(|order| {
        let role = order.first.0.role();
        let mut firsts = member.config.members_of(&order.first.1);
        let first = firsts.find(|it| partition.truth.serving(it.id(), role).is_empty())?;
        Some(format!("without its prerequisite {}:{role:?}", first.id()))
    })
}

fn colocation(
    partition: &Partition<'_>,
    member: Member<'_>,
    node: Node,
    role: Role,
) -> Option<String> {
    let colocations = member.config.colocations();
    colocations.iter().filter(|it| member.is_in(&it.rsc) && it.role <= role).find_map(|it| {
        let primary = member.config.members_of(&it.with).next()?;
        let is_here = has_primary(partition, it, primary, node);
        let word = if is_here { "with" } else { "without" };
        (is_here != (it.score > 0))
            .then(|| format!("{word} {}:{}", primary.id(), it.with_role_name()))
    })
}

/// Whether a node has `primary` in the role that a colocation names.
pub(super) fn has_primary(
    partition: &Partition<'_>,
    colocation: &Colocation,
    primary: Member<'_>,
    node: Node,
) -> bool {
    let site = |node| primary.config.node_attribute(node, SITE);
    partition.truth.instances_of(primary.id()).any(|(at, it)| {
        (at == node || colocation.is_by_site && site(at) == site(node))
            && it.serves(colocation.with_role)
            && !(colocation.is_with_unpromoted && it.role == Role::Promoted)
    })
}

/// Services that no resource describes any more.
pub(super) fn orphans(partition: &Partition<'_>) -> Vec<Violation> {
    let orphans = partition.truth.instances.iter().filter(|(id, it)| {
        let member = partition.config.member(&it.rsc);
        partition.online.contains(&id.node)
            && it.serves(Role::Started)
            && Replica::of_container(&it.rsc).is_none()
            && member.is_none_or(|member| member.primitive.service != id.service)
    });
    orphans
        .map(|(id, it)| {
            let text =
                format!("the service {} runs on {} but is not configured", id.service, id.node);
            Violation::of(Checker::Orphan, &it.rsc, text)
        })
        .collect()
}
