//! Every exemption from a checker. Each is a setting by which the administrator gives up a
//! property. A fault of the product is never one.

use pcmk_types::options::cluster::{
    MAINTENANCE_MODE, NO_QUORUM_POLICY, NODE_HEALTH_STRATEGY, NODE_PENDING_TIMEOUT,
    SHUTDOWN_ESCALATION, SHUTDOWN_LOCK, START_FAILURE_IS_FATAL, STARTUP_FENCING, STONITH_ENABLED,
    STOP_ALL_RESOURCES, STOP_ORPHAN_RESOURCES,
};
use sansio::observe::Node;

use super::Checker::{
    Availability, Ban, Colocation, Convergence, InstanceCount, Membership, Monitor,
    NeedlessFencing, NeedlessStop, Notification, Order, Orphan, Prediction, PromotionCount,
    QuorumLoss, Shutdown, Status, Ticket,
};
use super::{Checker, Violation};
use crate::stacks::whole::generated::case::Software;
use crate::stacks::whole::generated::config::{Fencing, Member, NodeKind, Resource, Role, Verb};
use crate::stacks::whole::generated::truth::{NodeTruth, Truth};
use crate::stacks::whole::remotes::is_remote;

struct Exemption {
    gives_up: &'static [Checker],
    scope: Scope,
    applies: fn(&Truth, Member<'_>) -> bool,
}

/// The resources for which a primitive's setting gives up the property.
#[derive(PartialEq)]
enum Scope {
    Itself,
    /// Also those that groups and constraints connect to it.
    Related,
    /// All resources on a node where its stop has failed.
    FailedNode,
    Cluster,
}

const COUNTS: &[Checker] = &[InstanceCount, PromotionCount];

/// What the cluster cannot enforce for a resource that it must leave alone.
const CONTROL: &[Checker] = &[
    Availability,
    Ban,
    Colocation,
    Monitor,
    Notification,
    Order,
    Orphan,
    QuorumLoss,
    Shutdown,
    Ticket,
];

const EXEMPTIONS: &[Exemption] = &[
    // With these settings, the cluster recovers a resource from a lost node without fencing it.
    Exemption {
        gives_up: COUNTS,
        scope: Scope::Itself,
        applies: |truth, it| skips_fencing(it) && truth.nodes.values().any(|node| node.is_suspect),
    },
    // Nor does a resource that does not require fencing wait for it after a failed stop on its
    // node.
    Exemption {
        gives_up: COUNTS,
        scope: Scope::Itself,
        applies: |truth, it| {
            matches!(it.meta("requires"), Some("nothing" | "quorum"))
                && it.config.is_on(&STONITH_ENABLED)
                && truth.failures.iter().any(|failure| {
                    failure.verb == Verb::Stop
                        && truth.has_run.contains(&(it.id().to_owned(), failure.node))
                })
        },
    },
    // A one-way order makes a stop wait for a lost node, which only a quorate partition can fence.
    Exemption {
        gives_up: &[Ban, Colocation, Monitor, QuorumLoss, Shutdown],
        scope: Scope::Related,
        applies: |truth, it| {
            truth.has_inquorate_dc()
                && truth.nodes.values().any(|node| node.is_suspect)
                && it
                    .config
                    .orders()
                    .iter()
                    .any(|order| order.then.0 == Verb::Stop && it.is_in(&order.then.1))
        },
    },
    // multiple-active=block in the defaults also blocks a fence device that a split has doubled.
    Exemption {
        gives_up: &[Shutdown],
        scope: Scope::Cluster,
        applies: |truth, it| {
            has_default(it, "multiple-active", "block") && !truth.left_behind.is_empty()
        },
    },
    // An unmanaged resource is neither started nor stopped.
    Exemption { gives_up: CONTROL, scope: Scope::Related, applies: is_unmanaged },
    // In maintenance mode it is not monitored either, and otherwise its monitors are not renewed.
    Exemption { gives_up: &[Status], scope: Scope::Itself, applies: is_unmanaged },
    // It keeps running when Pacemaker stops on its node, and that node is not fenced for it.
    Exemption {
        gives_up: COUNTS,
        scope: Scope::Related,
        applies: |truth, it| {
            (is_unmanaged(truth, it) || is_blocked(truth, it))
                && truth.left_behind.contains(it.id())
        },
    },
    // A blocked resource waits for the administrator.
    Exemption { gives_up: CONTROL, scope: Scope::Related, applies: is_blocked },
    Exemption { gives_up: &[Status], scope: Scope::Itself, applies: is_blocked },
    // No action runs on a node that waits for its fencing, not even another resource's monitor.
    Exemption {
        gives_up: &[Monitor],
        scope: Scope::FailedNode,
        applies: |truth, it| it.config.is_on(&STONITH_ENABLED) && cannot_fence(truth, it),
    },
    // The cluster cannot recover a remote node without fencing, or if its connection is unmanaged
    // or inherits an on-fail that prevents it.
    Exemption { gives_up: CONTROL, scope: Scope::Cluster, applies: abandons_remote_node },
    Exemption {
        gives_up: &[Convergence, Status],
        scope: Scope::Cluster,
        applies: abandons_remote_node,
    },
    // A watchdog cannot fence a node that is not known to have one.
    Exemption { gives_up: CONTROL, scope: Scope::Cluster, applies: relies_on_unknown_watchdog },
    Exemption {
        gives_up: &[Convergence, Membership, Prediction, Status],
        scope: Scope::Cluster,
        applies: relies_on_unknown_watchdog,
    },
    // no-quorum-policy=fence retries until the partition has fenced itself.
    Exemption {
        gives_up: &[Convergence],
        scope: Scope::Cluster,
        applies: |truth, it| fences_without_quorum(it) && truth.has_inquorate_dc(),
    },
    // on-fail=ignore treats a failed action as a success, even a stop.
    Exemption { gives_up: CONTROL, scope: Scope::Related, applies: ignores_failure },
    Exemption {
        gives_up: &[InstanceCount, PromotionCount, Status],
        scope: Scope::Itself,
        applies: ignores_failure,
    },
    // on-fail=stop keeps a failed resource stopped, as does on-fail=fence without fencing.
    Exemption {
        gives_up: &[Availability],
        scope: Scope::Related,
        applies: |truth, it| {
            fails_with(truth, it, "stop")
                || fails_with(truth, it, "fence") && !it.config.is_on(&STONITH_ENABLED)
        },
    },
    // on-fail=standby evacuates the node.
    Exemption {
        gives_up: &[Availability, NeedlessStop],
        scope: Scope::Cluster,
        applies: |truth, it| fails_with(truth, it, "standby"),
    },
    // These settings ask for the fencing of a node that works.
    Exemption {
        gives_up: &[NeedlessFencing, NeedlessStop],
        scope: Scope::Cluster,
        applies: asks_for_fencing,
    },
    // startup-fencing fences a remote node whose connection may not start.
    Exemption {
        gives_up: &[NeedlessFencing],
        scope: Scope::Cluster,
        applies: |truth, it| {
            let is_stopped = has_default(it, "target-role", "Stopped")
                || it.config.is_on(&STOP_ALL_RESOURCES)
                || it
                    .config
                    .cluster_nodes()
                    .all(|node| !truth.nodes[&node].is_up() || is_banned_by_health(it, node));
            is_stopped && it.config.has_remotes()
        },
    },
    // A node that boots without Pacemaker is fenced after each node-pending-timeout.
    Exemption { gives_up: &[Convergence], scope: Scope::Cluster, applies: fences_pending_node },
    // reconnect_interval, failure-timeout, migration-threshold=0 and start-failure-is-fatal=false
    // retry an unreachable remote node forever. So does on-fail=fence, because a fencing clears the
    // host's failures.
    Exemption {
        gives_up: &[Convergence],
        scope: Scope::Cluster,
        applies: |truth, it| {
            let expires = it.config.rsc_defaults.contains_key("failure-timeout")
                || has_default(it, "migration-threshold", "0")
                || !it.config.is_on(&START_FAILURE_IS_FATAL)
                || it.config.op_defaults.get("on-fail").is_some_and(|it| it == "fence");
            it.config.nodes.iter().any(|(id, node)| {
                (expires && node.kind != NodeKind::Cluster
                    || matches!(node.kind, NodeKind::Remote { reconnect_s: 1.. }))
                    && (truth.isolated.is_some() || !truth.nodes[id].is_up())
            })
        },
    },
    // multiple-active=stop_only does not start the resource again.
    Exemption {
        gives_up: &[Availability],
        scope: Scope::Related,
        applies: |truth, it| {
            it.meta("multiple-active") == Some("stop_only") && seems_doubled(truth, it)
        },
    },
    // Without a monitor for its role, the cluster cannot notice that a service has failed.
    Exemption {
        gives_up: &[Availability, Colocation, Order, Status],
        scope: Scope::Related,
        applies: |truth, it| {
            truth.instances_of(it.id()).any(|(_, instance)| {
                instance.role > Role::Stopped
                    && !instance.serves(Role::Started)
                    && it.monitors(instance.role).next().is_none()
            })
        },
    },
    // Without probes and claims, the cluster considers the resource stopped after a refresh or a
    // restart of all cluster nodes.
    Exemption { gives_up: CONTROL, scope: Scope::Related, applies: is_refreshed_blindly },
    Exemption {
        gives_up: &[InstanceCount, PromotionCount, NeedlessStop, Status],
        scope: Scope::Related,
        applies: is_refreshed_blindly,
    },
    // shutdown-lock keeps a resource stopped until its node returns.
    Exemption {
        gives_up: &[Availability],
        scope: Scope::Related,
        applies: |truth, it| {
            let is_away = |node| !truth.nodes[node].is_up() || truth.nodes[node].is_suspect;
            it.config.is_on(&SHUTDOWN_LOCK)
                && truth.has_run.iter().any(|(rsc, node)| rsc == it.id() && is_away(node))
        },
    },
    // stop-orphan-resources=false leaves a deleted resource running.
    Exemption {
        gives_up: &[Orphan, Shutdown],
        scope: Scope::Cluster,
        applies: |_, it| !it.config.is_on(&STOP_ORPHAN_RESOURCES),
    },
    // It also leaves a surplus instance of a unique clone unmanaged.
    Exemption {
        gives_up: &[Notification],
        scope: Scope::Itself,
        applies: |truth, it| {
            let own = truth.instances.iter().filter(|(_, instance)| instance.rsc == it.id());
            let mut numbers = own.filter_map(|(id, _)| id.number);
            // The default `clone-max` is lower by one while a node is being renamed.
            let is_lowered = truth.episode.has_purged_node && it.meta("clone-max").is_none();
            let limit = it.limit(Role::Started) - usize::from(is_lowered);
            !it.config.is_on(&STOP_ORPHAN_RESOURCES) && numbers.any(|it| it as usize >= limit)
        },
    },
    // A resource that requires unfencing cannot be probed or started without a device. Nor can a
    // connection that inherits the setting.
    Exemption {
        gives_up: &[Availability, Monitor, Prediction],
        scope: Scope::Cluster,
        applies: |truth, it| {
            let is_alone = it.config.cluster_nodes().filter(|it| truth.nodes[it].is_up()).count()
                < 2
                || lone_dcs(truth).any(|dc| dc.is_quorate);
            let fencing = it.config.fencing;
            let is_inherited = has_default(it, "requires", "unfencing") && it.config.has_remotes();
            (it.has_meta("requires", "unfencing") || is_inherited)
                && (fencing == Fencing::Watchdog || fencing == Fencing::PerNode && is_alone)
        },
    },
    // container-attribute-target=host makes a guest count as its host, so the members of a group
    // instance may run on both.
    Exemption {
        gives_up: &[Availability, Colocation],
        scope: Scope::Related,
        applies: |_, it| {
            it.has_meta("container-attribute-target", "host")
                && it.config.resources.iter().any(Resource::is_container)
        },
    },
    // After shutdown-escalation, the controller exits whatever is still running.
    Exemption {
        gives_up: &[Notification, Shutdown],
        scope: Scope::Cluster,
        applies: has_escalated,
    },
    // That node then counts as lost, so its resources are recovered even if it is not fenced.
    Exemption {
        gives_up: COUNTS,
        scope: Scope::Itself,
        applies: |truth, it| {
            skips_fencing(it) && has_escalated(truth, it) && truth.left_behind.contains(it.id())
        },
    },
    // The instances of a deleted clone count as one resource, to which only the defaults apply.
    Exemption {
        gives_up: &[Orphan, Shutdown],
        scope: Scope::Itself,
        applies: |truth, it| {
            let blocks = has_default(it, "multiple-active", "block");
            blocks && it.resource.is_clone && truth.config().member(it.id()).is_none()
        },
    },
    // These resources may run without quorum.
    Exemption {
        gives_up: &[QuorumLoss],
        scope: Scope::Related,
        applies: |_, it| it.has_meta("requires", "nothing"),
    },
];

pub(in crate::stacks::whole::generated) fn is_exempt(truth: &Truth, violation: &Violation) -> bool {
    // A service that an earlier configuration has left running may still be there.
    let is_lasting =
        violation.checker.counts_instances() || matches!(violation.checker, Orphan | Shutdown);
    // Only an earlier configuration has the settings of a resource that has been deleted.
    let mut members = truth.episode.configs.iter().flat_map(|config| config.members());
    let is_lasting =
        is_lasting || !members.any(|it| violation.rsc.as_ref().is_none_or(|id| id == it.id()));
    let configs = if is_lasting { &truth.versions } else { &truth.episode.configs };
    let has_failed_there = |member: &Member<'_>| {
        let mut failures = truth.failures_of(member.id());
        failures.any(|it| it.verb == Verb::Stop && Some(it.node) == violation.node)
    };
    let mut relevant = EXEMPTIONS.iter().filter(|it| it.gives_up.contains(&violation.checker));
    relevant.any(|exemption| {
        configs.iter().any(|config| {
            let members =
                match (violation.rsc.as_ref().and_then(|id| config.member(id)), &exemption.scope) {
                    (_, Scope::FailedNode) => config.members().filter(has_failed_there).collect(),
                    (Some(member), Scope::Itself) => vec![member],
                    (Some(member), Scope::Related) => member.related(),
                    (None, _) | (_, Scope::Cluster) => config.members().collect(),
                };
            members.into_iter().any(|member| (exemption.applies)(truth, member))
        })
    })
}

fn skips_fencing(member: Member<'_>) -> bool {
    !member.config.is_on(&STONITH_ENABLED)
        || !member.config.is_on(&STARTUP_FENCING)
        || member.config.property(&NO_QUORUM_POLICY) == "ignore"
        || matches!(member.meta("requires"), Some("nothing" | "quorum"))
}

pub(super) fn is_unmanaged(truth: &Truth, member: Member<'_>) -> bool {
    is_in_maintenance(truth, member)
        || member.has_meta("is-managed", "false")
        || member.ticket() == Some("freeze") && truth.has_lost_ticket
}

/// Unlike other unmanaged resources, one in maintenance is not monitored.
pub(in super::super) fn is_in_maintenance(truth: &Truth, member: Member<'_>) -> bool {
    let config = member.config;
    let in_maintenance = |node| config.node_attribute(node, "maintenance").is_some();
    config.is_on(&MAINTENANCE_MODE)
        || member.has_meta("maintenance", "true")
        || truth.has_run.iter().any(|(rsc, node)| rsc == member.id() && in_maintenance(*node))
}

fn cannot_fence(truth: &Truth, member: Member<'_>) -> bool {
    // No node can use its own device, and a partition without quorum may not be allowed to fence.
    !member.config.is_on(&STONITH_ENABLED)
        || member.config.fencing == Fencing::PerNode && lone_dcs(truth).next().is_some()
        || truth.has_inquorate_dc()
}

/// The DCs that have the only fencer in their partition.
fn lone_dcs(truth: &Truth) -> impl Iterator<Item = &NodeTruth> {
    let has_fencer = |id: &&Node| truth.nodes[*id].has_pacemaker();
    let dcs = truth.nodes.values().filter(|it| it.is_dc());
    dcs.filter(move |it| it.ring.iter().filter(has_fencer).count() == 1)
}

fn is_blocked(truth: &Truth, member: Member<'_>) -> bool {
    fails_with(truth, member, "block")
        || has_failed_stop(truth, member) && cannot_fence(truth, member)
        || member.meta("multiple-active") == Some("block") && seems_doubled(truth, member)
}

/// A failed probe or migration also makes a resource count as active on a second node.
fn seems_doubled(truth: &Truth, member: Member<'_>) -> bool {
    truth.doubled.contains(member.id())
        || truth.instances_of(member.id()).any(|(_, it)| it.is_arriving)
        || truth.may_have_failed(member)
}

fn has_failed_stop(truth: &Truth, member: Member<'_>) -> bool {
    truth.failures_of(member.id()).any(|it| it.verb == Verb::Stop)
}

fn fails_with(truth: &Truth, member: Member<'_>, policy: &str) -> bool {
    member.has_on_fail(policy) && truth.may_have_failed(member)
}

fn ignores_failure(truth: &Truth, member: Member<'_>) -> bool {
    fails_with(truth, member, "ignore")
}

fn asks_for_fencing(truth: &Truth, member: Member<'_>) -> bool {
    fails_with(truth, member, "fence")
        || member.ticket() == Some("fence") && truth.has_lost_ticket
        || fences_without_quorum(member) && truth.episode.affects_all
        || has_escalated(truth, member)
        || fences_pending_node(truth, member)
}

fn relies_on_unknown_watchdog(truth: &Truth, member: Member<'_>) -> bool {
    let is_guest =
        |id| matches!(member.config.nodes.get(id).map(|it| &it.kind), Some(NodeKind::Guest { .. }));
    let mut nodes = truth.nodes.iter().filter(|(id, _)| !is_guest(*id));
    member.config.fencing == Fencing::Watchdog
        && nodes.any(|(_, node)| node.is_suspect && !node.has_shown_watchdog)
}

fn fences_without_quorum(member: Member<'_>) -> bool {
    ["fence", "suicide"].contains(&member.config.property(&NO_QUORUM_POLICY))
}

fn abandons_remote_node(truth: &Truth, member: Member<'_>) -> bool {
    let config = member.config;
    let skips_recovery = config
        .op_defaults
        .get("on-fail")
        .is_some_and(|it| ["ignore", "block", "standby"].contains(&it.as_str()));
    let is_unmanaged =
        config.nodes.values().any(|node| node.attributes.contains_key("maintenance"))
            || has_default(member, "is-managed", "false")
            || has_default(member, "maintenance", "true")
            || config.members().any(|it| {
                it.resource.is_container() && (is_unmanaged(truth, it) || is_blocked(truth, it))
            });
    let has_lost_remote = truth.has_disturbed_remote
        || truth.nodes.iter().any(|(id, it)| is_remote(*id) && !it.is_up());
    truth.has_suspect_remote() && !config.is_on(&STONITH_ENABLED)
        || skips_recovery && has_lost_remote
        || is_unmanaged && config.has_remotes()
}

fn is_banned_by_health(member: Member<'_>, node: Node) -> bool {
    let config = member.config;
    let colour = config.node_attribute(node, "#health-disk").unwrap_or("green");
    let score = config.properties.get(&*format!("node-health-{colour}"));
    match config.property(&NODE_HEALTH_STRATEGY) {
        "none" => false,
        "migrate-on-red" => colour == "red",
        "only-green" => colour != "green",
        _ => score.map_or(colour == "red", |it| it.starts_with('-')),
    }
}

fn has_default(member: Member<'_>, name: &str, value: &str) -> bool {
    member.config.rsc_defaults.get(name).is_some_and(|it| it == value)
}

fn has_escalated(truth: &Truth, member: Member<'_>) -> bool {
    let limit_ns = member.config.time_ns(&SHUTDOWN_ESCALATION);
    let episode = &truth.episode;
    let since = episode.shutdown_since.or(episode.has_node_change.then_some(episode.began_at));
    since.is_some_and(|since| truth.now - since >= limit_ns * 99 / 100)
}

fn fences_pending_node(truth: &Truth, member: Member<'_>) -> bool {
    member.config.time_ns(&NODE_PENDING_TIMEOUT) > 0
        && truth.nodes.values().any(|node| node.software == Software::Corosync)
}

fn is_refreshed_blindly(truth: &Truth, member: Member<'_>) -> bool {
    let is_left_on_remote = truth.has_lost_status
        && truth.has_run.iter().any(|(rsc, node)| rsc == member.id() && is_remote(*node));
    truth.has_upstream_peer
        && member.limits_probes()
        && (truth.refreshed.contains(member.id()) || is_left_on_remote)
}
