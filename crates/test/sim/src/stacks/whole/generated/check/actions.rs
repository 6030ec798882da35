//! The safety checks that run when an action begins and when a fencing is reported.

use pcmk_types::options::cluster::STONITH_ENABLED;
use sansio::observe::Node;

use super::{Checker, Violation, causes, containers};
use crate::stacks::whole::generated::config::{
    Fencing, MILLI, Member, NodeConfig, NodeKind, Order, Role, Verb,
};
use crate::stacks::whole::generated::replica::Replica;
use crate::stacks::whole::generated::service::{Call, Instance};
use crate::stacks::whole::generated::truth::Truth;

type Check = fn(&Truth, Member<'_>, &Call) -> Option<String>;

/// An action is wrong only if it is wrong in every configuration that may have planned it.
pub(in crate::stacks::whole::generated) fn before_action(
    truth: &Truth,
    call: &Call,
) -> Vec<Violation> {
    if let Some(replica) = Replica::of_container(&call.rsc) {
        return containers::before_action(truth, replica, call);
    }
    let checks: &[(Checker, Check)] = match call.verb {
        Verb::Start => &[
            (Checker::InstanceCount, count),
            (Checker::Unfencing, unfencing),
            (Checker::Ticket, lease),
        ],
        Verb::Promote => &[(Checker::PromotionCount, count), (Checker::Ticket, lease)],
        Verb::Stop | Verb::Demote => &[(Checker::NeedlessStop, causes::needless_stop)],
        _ => return Vec::new(),
    };
    let common: [(Checker, Check); 2] =
        [(Checker::Order, order), (Checker::Notification, announcement)];
    let violated = |(checker, check): &(Checker, Check)| {
        let members = truth.episode.configs.iter().map(|config| config.member(&call.rsc));
        let reasons = members.skip_while(Option::is_none).map(|member| check(truth, member?, call));
        let reason = reasons.collect::<Option<Vec<_>>>()?.pop()?;
        Some(Violation::of(*checker, &call.rsc, format!("the {call} begins although {reason}")))
    };
    checks.iter().chain(&common).filter_map(violated).collect()
}

fn count(truth: &Truth, member: Member<'_>, call: &Call) -> Option<String> {
    let role = call.verb.role();
    let held = truth.instances.iter().map(|(id, it)| (id, &it.held)).chain(&truth.unconfirmed);
    let others = held
        .filter(|(id, held)| id.service == call.id.service && **id != call.id && **held >= role);
    let others: Vec<_> = others.map(|(id, _)| id).collect();
    let has_twin = call.id.number.is_some() && others.iter().any(|id| id.number == call.id.number);
    let per_node = if role == Role::Promoted { "promoted-node-max" } else { "clone-node-max" };
    let per_node = member.meta(per_node).and_then(|it| it.parse().ok()).unwrap_or(1);
    let is_node_full = others.iter().filter(|id| id.node == call.id.node).count() >= per_node;
    // After an edit, an instance that is now surplus may stop while its successor starts.
    let is_node_full = is_node_full && truth.episode.configs.len() == 1;
    (has_twin || is_node_full || others.len() >= member.limit(role)).then(|| {
        let nodes: Vec<String> = others.iter().map(|id| id.node.to_string()).collect();
        format!("the service may be {role:?} on [{}]", nodes.join(", "))
    })
}

/// The DC reads the end of a lease in whole seconds, and aborts within another one.
fn lease(truth: &Truth, member: Member<'_>, _: &Call) -> Option<String> {
    let has_expired = truth.lease_ends_at.is_some_and(|end| truth.now > end + 2000 * MILLI);
    (has_expired && member.ticket().is_some()).then(|| "the ticket's lease has expired".into())
}

fn unfencing(truth: &Truth, member: Member<'_>, call: &Call) -> Option<String> {
    let is_needed = member.config.fencing == Fencing::Unfencing
        && member.config.is_on(&STONITH_ENABLED)
        && member.meta("requires").is_none_or(|it| it == "unfencing")
        && crate::stacks::whole::remotes::container(call.id.node).is_none();
    (is_needed && !truth.nodes[&call.id.node].is_unfenced)
        .then(|| "the node is not unfenced".into())
}

fn order(truth: &Truth, member: Member<'_>, call: &Call) -> Option<String> {
    let lacks = |id: &String| {
        let mut firsts = member.config.members_of(id).map(Member::id);
        firsts.any(|first| {
            !truth.episode.lost.contains(first)
                && truth.instances_of(first).all(|(_, it)| it.role < Role::Started)
        })
    };
    let mut alternatives = member.alternatives().filter(|_| call.verb == Verb::Start);
    if let Some(ids) = alternatives.find(|ids| ids.iter().all(lacks)) {
        return Some(format!("none of {} has completed its start", ids.join(", ")));
    }
    member.config.orders().iter().find_map(|order| {
        let is_then = member.is_in(&order.then.1) && call.verb == order.then.0;
        let is_reverse = order.is_symmetrical && member.is_in(&order.first.1);
        match call.verb {
            Verb::Start | Verb::Promote if is_then => {
                missing_prerequisite(truth, member, call, order)
            }
            Verb::Stop if is_then => unfinished_predecessor(truth, member, call, order),
            Verb::Stop | Verb::Demote if is_reverse && call.verb.role() == order.first.0.role() => {
                running_dependent(truth, member, call, order)
            }
            _ => None,
        }
    })
}

/// The instances of `other` that an order relates to this call. Within a cloned group, and
/// between interleaved clones, those are the ones on the same node.
fn partners<'a>(
    truth: &'a Truth,
    other: Member<'a>,
    call: &Call,
    order: &Order,
) -> impl Iterator<Item = (Node, &'a Instance)> + use<'a> {
    let (node, is_local) = (call.id.node, is_per_node(other, order));
    truth.instances_of(other.id()).filter(move |(at, _)| !is_local || *at == node)
}

fn is_per_node(member: Member<'_>, order: &Order) -> bool {
    let [first, then] =
        [&order.first.1, &order.then.1].map(|id| member.config.members_of(id).next());
    first.zip(then).is_some_and(|(first, then)| {
        first.resource.is_clone
            && (first.resource.id == then.resource.id || then.is_clone_with("interleave"))
    })
}

/// With `clone-min`, the instances on any nodes satisfy an order, also for an interleaved clone.
/// `leaving` of them do not count.
fn has_minimum(
    truth: &Truth,
    first: Member<'_>,
    then: Member<'_>,
    role: Role,
    leaving: usize,
) -> bool {
    let least = first.meta("clone-min").and_then(|it| it.parse::<usize>().ok());
    let active = truth.instances_of(first.id()).filter(|(_, it)| it.role >= role).count();
    first.resource.id != then.resource.id
        && least.is_some_and(|it| it > 0 && active >= it + leaving)
}

fn missing_prerequisite(
    truth: &Truth,
    member: Member<'_>,
    call: &Call,
    order: &Order,
) -> Option<String> {
    let role = order.first.0.role();
    let first = member.config.members_of(&order.first.1).find(|first| {
        // A one-way order between interleaved clones applies only to nodes that have both.
        let is_unpaired = !order.is_symmetrical
            && is_per_node(*first, order)
            && partners(truth, *first, call, order).next().is_none();
        // The cluster may not have noticed a failure yet, unless it is already recovering from it.
        let seems_met = truth.episode.lost.contains(first.id())
            && partners(truth, *first, call, order)
                .all(|(_, it)| it.pending != Some(order.first.0));
        !seems_met
            && !is_unpaired
            && !has_minimum(truth, *first, member, role, 0)
            && !is_met_through_guest(truth, [*first, member], call, role)
            && partners(truth, *first, call, order).all(|(_, it)| it.role < role)
    })?;
    Some(format!("{} has not completed its {}", first.id(), order.first.0.name()))
}

/// With `container-attribute-target=host`, a guest and its host count as one node.
fn is_met_through_guest(truth: &Truth, pair: [Member<'_>; 2], call: &Call, role: Role) -> bool {
    let first = pair[0];
    let is_host_of = |host: Node, guest: Node| match first.config.nodes.get(&guest) {
        Some(NodeConfig { kind: NodeKind::Guest { container }, .. }) => {
            truth.instances_of(container).any(|(node, _)| node == host)
        }
        _ => false,
    };
    pair.iter().any(|it| it.has_meta("container-attribute-target", "host"))
        && truth.instances_of(first.id()).any(|(node, it)| {
            it.role >= role && (is_host_of(node, call.id.node) || is_host_of(call.id.node, node))
        })
}

fn unfinished_predecessor(
    truth: &Truth,
    member: Member<'_>,
    call: &Call,
    order: &Order,
) -> Option<String> {
    let first = member.config.members_of(&order.first.1).find(|first| {
        partners(truth, *first, call, order).any(|(node, it)| {
            it.pending == Some(order.first.0) && are_in_touch(truth, node, call.id.node)
        })
    })?;
    Some(format!("the {} of {} is pending", order.first.0.name(), first.id()))
}

fn running_dependent(
    truth: &Truth,
    member: Member<'_>,
    call: &Call,
    order: &Order,
) -> Option<String> {
    let role = order.first.0.role();
    truth.instances.get(&call.id).filter(|it| it.serves(role))?;
    // A dependent may keep running while another instance of a clone remains.
    let remaining = partners(truth, member, call, order).filter(|(_, it)| it.role >= role);
    if remaining.count() > 1 || member.resource.is_clone && truth.episode.lost.contains(member.id())
    {
        return None;
    }
    let mut dependents = member.config.members_of(&order.then.1);
    dependents.find_map(|then| {
        if has_minimum(truth, member, then, role, 1) {
            return None;
        }
        let (node, _) = partners(truth, then, call, order).find(|(node, it)| {
            it.held >= order.then.0.role() && are_in_touch(truth, *node, call.id.node)
        })?;
        Some(format!("{} depends on it and is active on {node}", then.id()))
    })
}

/// Whether one DC has managed both nodes throughout the episode.
fn are_in_touch(truth: &Truth, one: Node, other: Node) -> bool {
    one == other || [one, other].iter().all(|node| !truth.nodes[node].is_suspect)
}

fn announcement(truth: &Truth, member: Member<'_>, call: &Call) -> Option<String> {
    let (node, _) = truth.instances_of(member.id()).find(|(node, it)| {
        member.is_clone_with("notify")
            && call.is_notified()
            && it.serves(Role::Started)
            && it.started_at < truth.episode.began_at
            && !it.announced.contains(&call.verb)
            && [node, &call.id.node].iter().all(|node| !truth.nodes[node].is_suspect)
    })?;
    Some(format!("the instance on {node} has received no pre-notification"))
}

/// The fencer has reported a successful fencing. The target must have been without power since
/// the request (FENCE-7), or be unable to have started anything since its boot (FENCE-26).
pub(in crate::stacks::whole::generated) fn fencing_result(
    truth: &Truth,
    target: Node,
    requested_at: Option<u64>,
) -> Option<Violation> {
    let node = &truth.nodes[&target];
    let has_rebooted = node.booted_at? >= requested_at.unwrap_or(truth.now);
    // Such a resource starts without quorum, and nothing waits for the fencing of its node.
    let needs_nothing =
        |rsc| truth.config().member(rsc).is_some_and(|it| it.meta("requires") == Some("nothing"));
    let mut here = truth.instances.iter().filter(|(id, _)| id.node == target);
    let is_empty = here.all(|(_, it)| it.held == Role::Stopped || needs_nothing(&it.rsc));
    let has_watchdog = truth.config().fencing.has_watchdog();
    let is_inert =
        has_watchdog && is_empty && (!node.had_quorum_since_boot || !node.has_pacemaker());
    let text = format!("the fencer reports {target} as fenced, but the node has kept running");
    (!has_rebooted && !is_inert).then(|| Violation::new(Checker::FencingResult, text))
}
