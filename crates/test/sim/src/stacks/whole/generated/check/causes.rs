//! Checks that the cluster fences, stops and exits only for a cause.

use pcmk_types::options::cluster::PLACEMENT_STRATEGY;
use sansio::observe::Node;

use super::{Checker, Violation, bounds};
use crate::stacks::whole::generated::config::{Constraint, Member, Role, SECOND, Verb};
use crate::stacks::whole::generated::replica::primitive_of;
use crate::stacks::whole::generated::service::Call;
use crate::stacks::whole::generated::truth::Truth;
use crate::stacks::whole::generated::xml::CONNECTION_TIMES_S;
use crate::stacks::whole::remotes::is_remote;

/// A client on `origin` has requested the fencing of `target`. A remote node has a `host`.
pub(in crate::stacks::whole::generated) fn fencing_cause(
    truth: &Truth,
    origin: Node,
    target: Node,
    host: Option<Node>,
) -> Option<Violation> {
    let node = &truth.nodes[&target];
    let is_unreachable = match is_remote(target) {
        // The connection's monitor may detect a power loss only after the node has booted again.
        true => {
            let [interval_s, timeout_s, _] = CONNECTION_TIMES_S;
            let detection_ns = (interval_s + timeout_s) * SECOND + bounds::quiet_ns(truth);
            !node.is_up()
                || node.unfenced_power_loss_at.is_some_and(|at| truth.now <= at + detection_ns)
        }
        // A node that has stopped cleanly is unknown again after the others have restarted, or
        // after the administrator has restored an older status.
        false => {
            (!truth.nodes[&origin].ring.contains(&target)
                || truth.episode.departures.contains(&(origin, target))
                || node.controller_state.is_empty())
                && (truth.nodes[&origin].is_suspect
                    || truth.episode.affects_all
                    || truth.episode.has_replaced_cib)
                || truth.episode.forgotten.contains(&target)
                    && !truth.nodes[&origin].ring.contains(&target)
        }
    };
    // A remote node shares the fate of its host if no other node may take the connection.
    let is_concerned = |node| node == target || host == Some(node);
    let has_failed_stop =
        truth.failures.iter().any(|it| is_concerned(it.node) && it.verb == Verb::Stop);
    let text = format!("{origin} requests the fencing of {target}, which has had no fault");
    (!node.is_suspect && !is_unreachable && !has_failed_stop)
        .then(|| Violation::new(Checker::NeedlessFencing, text))
}

pub(super) fn needless_stop(truth: &Truth, member: Member<'_>, call: &Call) -> Option<String> {
    truth.instances.get(&call.id).filter(|it| it.serves(call.verb.role()))?;
    let (episode, node) = (&truth.episode, &truth.nodes[&call.id.node]);
    let related = member.related();
    if truth.keeps_guest && interrupts_migrating_guest(member, call) {
        return Some("the guest was to migrate live".into());
    }
    if truth.expects_no_stop {
        return Some("only routine work has followed a settled cluster".into());
    }
    if call.verb == Verb::Stop && has_only_switchover(truth, member) {
        return Some("only the promoted role was to move".into());
    }
    let is_affected = |it: &Member<'_>| {
        episode.affected.contains(it.id())
            || episode.switched.contains(it.id())
            || truth.doubled.contains(it.id())
            || truth.failures_of(it.id()).next().is_some()
    };
    // Without stickiness, or with preferences, any change may make another node the best one.
    let is_pinned = related.iter().all(|it| it.resource.id == member.resource.id)
        && related.iter().all(|it| it.score("resource-stickiness").is_some_and(|it| it > 0))
        && member.locations().next().is_none()
        && !member.resource.is_clone
        && !is_remote(call.id.node)
        && !member.config.properties.contains_key("node-health-strategy")
        && member.config.property(&PLACEMENT_STRATEGY) == "default";
    let has_anything_changed = episode.has_node_change
        || !episode.affected.is_empty()
        || !episode.switched.is_empty()
        || !truth.failures.is_empty()
        || episode.has_failed_connection
        || episode.has_expiring_lock
        || truth.nodes.values().any(|node| node.is_suspect);
    let has_cause = episode.affects_all
        || node.is_suspect
        || !node.is_up()
        || related.iter().any(is_affected)
        || truth.failures.iter().any(|it| it.node == call.id.node && it.verb == Verb::Stop)
        || member.resource.is_container() && episode.has_node_change
        // A new node changes the device's host list, so every node is unfenced again. One resource
        // that requires unfencing makes that the default for all.
        || episode.has_node_change
            && episode.configs.len() > 1
            && member.config.members().any(|it| it.has_meta("requires", "unfencing"))
            && member.meta("requires").is_none_or(|it| it == "unfencing")
        || (!is_pinned || member.resource.is_container()) && has_anything_changed;
    (!has_cause).then(|| "the service is healthy, and nothing that concerns it has changed".into())
}

/// Whether the episode has only moved the promoted role of a clone that may run on every node, and
/// depends on no other resource. A failure from an earlier episode is then no reason for a stop.
fn has_only_switchover(truth: &Truth, member: Member<'_>) -> bool {
    let (episode, config) = (&truth.episode, member.config);
    let is_undisturbed = episode.affected.is_empty()
        && !(episode.affects_all || episode.has_node_change || config.has_remotes())
        && truth.nodes.values().all(|node| !node.is_suspect && !node.may_have_lost_results)
        && truth.instances_of(member.id()).all(|(_, it)| it.serves(Role::Started));
    let is_dependent = config.constraints.iter().any(|constraint| match constraint {
        Constraint::Colocation(it) => it.role < Role::Promoted && member.is_in(&it.rsc),
        Constraint::Order(it) => it.then.0 != Verb::Promote && member.is_in(&it.then.1),
        Constraint::Set(_, ids) => ids.iter().any(|id| member.is_in(id)),
        _ => false,
    });
    episode.switched.contains(member.id())
        && is_undisturbed
        && !is_dependent
        && ["clone-max", "globally-unique"].iter().all(|name| member.meta(name).is_none())
        && config.property(&PLACEMENT_STRATEGY) == "default"
}

/// Whether a stop or demotion hits a guest that can migrate, or an independent service in it.
fn interrupts_migrating_guest(member: Member<'_>, call: &Call) -> bool {
    let has = |name, value| member.config.members().any(|it| it.has_meta(name, value));
    // Only a connection that migrates keeps the guest's promotion scores.
    let may_lose_score = call.verb == Verb::Demote && has("remote-allow-migrate", "false");
    let is_service = is_remote(call.id.node) && member.related().len() == 1 && !may_lose_score;
    has("allow-migrate", "true") && (is_service || member.resource.is_container())
}

/// A controller that exits without a fault must have stopped its node's resources.
pub(in crate::stacks::whole::generated) fn controller_exit(
    truth: &Truth,
    node: Node,
    status: Option<u8>,
) -> Vec<Violation> {
    let is_clean = matches!(status, Some(0 | 100)) && !truth.nodes[&node].is_suspect;
    let left = truth
        .instances
        .iter()
        .filter(|(id, it)| is_clean && id.node == node && it.serves(Role::Started));
    left.map(|(_, it)| {
        let text = format!("Pacemaker has exited on {node}, but {} still runs", it.rsc);
        Violation::of(Checker::Shutdown, &primitive_of(&it.rsc), text)
    })
    .collect()
}

/// A daemon has exited with the status that keeps Pacemaker down.
pub(in crate::stacks::whole::generated) fn fatal_exit(
    truth: &Truth,
    node: Node,
    daemon: &str,
) -> Option<Violation> {
    let text = format!("{daemon} exits with status 100, so {node} stays down");
    truth.nodes[&node].is_up().then(|| Violation::new(Checker::Membership, text))
}
