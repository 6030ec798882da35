//! Simulates the failure of each node, and compares the result with the present plan.

use std::collections::{BTreeMap, BTreeSet};

use ha_xml::Document;
use pcmk_types::Task;
use planner::simulation::{with_failed_monitor, with_lost_node};
use sched_model::node::{Node, NodeKind};
use sched_model::{Cluster, FeatureSetTooNew, NodeIdx, Role, RscFlags, RscIdx};
use scheduler::Plan;

use crate::audit::report::list;
use crate::audit::{CorosyncFacts, Evidence, FailureImpact, Report, schedule};

type Services = BTreeMap<String, BTreeSet<NodeIdx>>;

/// Simulates the failure of each online node, and warns about resources that would stop.
pub(crate) fn check(
    evidence: &Evidence,
    plan: &Plan,
    unfenceable: &BTreeSet<NodeIdx>,
    report: &mut Report,
) -> Result<(), FeatureSetTooNew> {
    let before = services(plan, None);
    // A bundle's replica is a resource to the administrator, not a node.
    let can_fail = |node: &&NodeIdx| plan[**node].online && !plan.is_bundle_node(**node);
    for &node in plan.node_order.iter().filter(can_fail) {
        let name = &plan[node].name;
        let keeps_quorum = plan.quorate
            && (plan[node].is_remote() || keeps_quorum(evidence.corosync(), plan, node));
        let cib = match plan.guest_container(node) {
            Some(container) => with_failed_guest(plan, node, container),
            None => Some(with_lost_node(plan, node, keeps_quorum)),
        };
        let Some(cib) = cib else {
            report.not_checked.push(format!("the failure of {name}: it has no known host"));
            continue;
        };
        let mut cluster = Cluster::unpack_with_options(
            &planner::predicted(&cib, evidence.unpack_options),
            evidence.unpack_options,
        )?;
        // The scheduler would plan to reconnect a failed remote node and use it again.
        cluster[node].standby |= plan.is_remote_node(node);
        let is_blocked = unfenceable.contains(&node);
        let impact = FailureImpact {
            keeps_quorum,
            ..compare(plan, &before, &mut schedule(cluster), node, is_blocked)
        };
        if !impact.stops.is_empty() {
            let (reason, next_step) = obstacle(plan, &impact, is_blocked);
            report.warn(
                "node-failure",
                name,
                format!("If {name} failed, {} would stop: {reason}.", list(&impact.stops)),
                next_step,
            );
        }
        report.node_failures.push(impact);
    }
    Ok(())
}

/// Compares the placement `before` the failure of `node` with the `recovery` plan. `is_blocked`
/// means that the node cannot be fenced, so its resources cannot be recovered.
fn compare(
    plan: &Plan,
    before: &Services,
    recovery: &mut Plan,
    node: NodeIdx,
    is_blocked: bool,
) -> FailureImpact {
    let container = plan.guest_container(node);
    // The cluster restarts a failed guest itself, so its resources can return to it.
    let after = services(recovery, container.is_none().then_some(node));
    let mut impact = FailureImpact { node: plan[node].name.to_string(), ..Default::default() };
    let changes = recovery.changes().into_iter();
    let restarts =
        changes.filter(|it| it.kind == scheduler::ChangeKind::Restart && it.from != Some(node));
    let mut restarts: BTreeSet<String> =
        restarts.map(|it| recovery[it.rsc].display_id().to_owned()).collect();
    let is_lost = |location: &NodeIdx| *location == node || host_of(plan, *location) == Some(node);
    for (service, locations) in before {
        // A resource that is about to move is still exposed to the node that it is on.
        let single = plan.find(service).filter(|rsc| plan[*rsc].is(RscFlags::UNIQUE));
        let active = single.map_or(&[][..], |rsc| &plan[rsc].running_on);
        let from = if active.is_empty() { locations } else { &active.iter().copied().collect() };
        let is_affected = from.iter().all(is_lost) || (single.is_some() && single == container);
        let is_new = |location| !locations.contains(location) && !active.contains(location);
        // A bundle's replica keeps its node name when it moves to another host.
        let is_same =
            |location: &NodeIdx| from.contains(location) && !plan.is_bundle_node(*location);
        match after.get(service) {
            None => impact.stops.push(service.clone()),
            Some(_) if is_blocked => impact.stops.extend(is_affected.then(|| service.clone())),
            Some(new) if is_affected && new.iter().all(is_same) => {
                _ = restarts.insert(service.clone());
            }
            Some(new) if is_affected || new.iter().any(is_new) => {
                impact.moves.push(service.clone());
            }
            Some(_) => {}
        }
    }
    impact.stops.iter().chain(&impact.moves).for_each(|service| _ = restarts.remove(service));
    impact.restarts = restarts.into_iter().collect();
    impact
}

/// The node on which a guest runs, or else will start.
fn host_of(plan: &Plan, guest: NodeIdx) -> Option<NodeIdx> {
    let container = plan.guest_container(guest)?;
    plan[container].running_on.first().copied().or_else(|| plan.final_node(container))
}

/// Why the resources would not be recovered, and what to do about it.
fn obstacle(plan: &Plan, impact: &FailureImpact, is_blocked: bool) -> (&'static str, &'static str) {
    let is_unmanaged =
        |id: &String| plan.find(id).is_some_and(|rsc| !plan[rsc].is(RscFlags::MANAGED));
    if !impact.keeps_quorum {
        (
            "the other nodes would have no quorum",
            "Add a node or a quorum device, or start the nodes that are down.",
        )
    } else if impact.stops.iter().all(is_unmanaged)
        // The other resources may stop only because they depend on an unmanaged one.
        || (!is_blocked && impact.stops.iter().any(is_unmanaged))
    {
        (
            "the cluster recovers nothing that is unmanaged",
            "End the maintenance, or set is-managed=true.",
        )
    } else if is_blocked {
        ("recovery would wait for fencing that cannot succeed", "Add a fence device for the node.")
    } else {
        (
            "no other node could take over",
            "Run `systole why RESOURCE` to see what rules the other nodes out.",
        )
    }
}

/// The nodes of each service after the transition. The instances of an anonymous clone are one
/// service, and its promoted role is another.
fn services(plan: &Plan, failed: Option<NodeIdx>) -> Services {
    let mut found = Services::new();
    for rsc in (0..plan.resources.len()).map(RscIdx::new) {
        let resource = &plan[rsc];
        let bundle = resource.parent.filter(|parent| plan[*parent].as_bundle().is_some());
        // A fence device works without being started, and a guest's connection is implicit.
        let is_service = resource.children.is_empty()
            && !resource.is(RscFlags::FENCE_DEVICE)
            && !(resource.is_remote_connection && resource.container.is_some());
        let Some(node) = plan.final_node(rsc).filter(|node| is_service && Some(*node) != failed)
        else {
            continue;
        };
        let name = bundle.map_or(resource.display_id(), |bundle| &plan[bundle].id);
        found.entry(name.to_owned()).or_default().insert(node);
        if resource.next_role == Role::Promoted {
            found.entry(format!("{name} (promoted)")).or_default().insert(node);
        }
    }
    found
}

/// Returns the CIB with a failed monitor of a guest node's container, so that the container's
/// `on-fail` and `migration-threshold` apply. If the container has no recurring monitor, the
/// monitor of the connection fails instead.
fn with_failed_guest(plan: &Plan, guest: NodeIdx, container: RscIdx) -> Option<Document> {
    let monitored = |rsc: RscIdx| {
        let mut ops = plan[rsc].def.ops.iter().filter(|op| op.enabled && op.interval_ms > 0);
        Some((rsc, ops.find(|op| op.name == Some(Task::Monitor))?.interval_ms))
    };
    let (rsc, interval_ms) = monitored(container).or_else(|| monitored(plan[guest].connection?))?;
    with_failed_monitor(plan, rsc, interval_ms, host_of(plan, guest)?)
}

/// Whether the other nodes keep quorum without `failed`. The votes are counted as votequorum does,
/// and a quorum device is assumed to vote for the survivors.
fn keeps_quorum(conf: Option<&CorosyncFacts>, plan: &Plan, failed: NodeIdx) -> bool {
    let is_member = |node: &&Node| {
        node.kind == NodeKind::Cluster && !conf.is_some_and(|it| it.excludes(&node.id, &node.name))
    };
    let members = || plan.nodes.iter().filter(is_member);
    let survivors = || members().filter(|node| node.online && node.id != plan[failed].id);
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
    let present = remaining_votes + votes_of(&plan[failed].id) + device;
    let configured = conf.number("quorum.expected_votes").map_or(listed_votes + device, u64::from);
    let expected =
        if conf.is_on("quorum.last_man_standing") { present } else { configured.max(present) };
    let ids = || members().filter_map(|node| node.id.parse::<u32>().ok());
    let tie_breaker = match conf.settings.get("quorum.auto_tie_breaker_node").map(String::as_str) {
        None | Some("lowest") => ids().min(),
        Some("highest") => ids().max(),
        Some(ids) => ids.split_whitespace().next().and_then(|id| id.parse().ok()),
    };
    let wins_ties = conf.is_two_node()
        || (conf.is_on("quorum.auto_tie_breaker")
            && survivors().any(|node| node.id.parse().ok() == tie_breaker));
    remaining_votes > 0 && 2 * (remaining_votes + device) + u64::from(wins_ties) > expected
}
