//! Info-level lines that explain a calculation in the detail log [SCHED-12].
//!
//! The texts are those of Pacemaker 2.1.9, because administrators search for them. No text is built
//! unless the caller set `UnpackOptions::with_info`.

use pcmk_types::Task;
use pcmk_types::interval::readable_interval;
use pcmk_types::score::{INFINITY, readable_score};
use sched_model::{Cluster, NodeIdx, RscFlags, RscIdx};

use crate::changes::ResourceChange;
use crate::common::unfencing::is_unfenced;
use crate::constraints::Colocation;

/// Logs a fail count, and how far it is from the migration threshold.
pub(crate) fn log_fail_count(cluster: &Cluster, rsc: RscIdx, node: NodeIdx, failures: i32) {
    let plural = |count: i32| if count == 1 { "" } else { "s" };
    let (resource, node) = (&cluster[rsc], &cluster[node].name);
    let (id, threshold) = (&resource.id, resource.migration_threshold);
    cluster.reports.info("pe_get_failcount", || {
        let count = readable_score(failures);
        format!("{id} has failed {count} time{} on {node}", plural(failures))
    });
    if threshold > failures {
        let left = threshold - failures;
        cluster.reports.info("pcmk__threshold_reached", || {
            format!(
                "{id} can fail {left} more time{} on {node} before reaching migration \
                 threshold ({threshold})",
                plural(left)
            )
        });
    }
}

/// Logs a primitive that is unmanaged or that no node can run.
pub(crate) fn log_assignment(cluster: &Cluster, rsc: RscIdx, is_final: bool) {
    const LOG_FUNCTION: &str = "pcmk__primitive_assign";
    let resource = &cluster[rsc];
    let (id, node) = (&resource.id, resource.assigned_node());
    if !resource.is(RscFlags::MANAGED) {
        cluster.reports.info(LOG_FUNCTION, || {
            let state = match node {
                None => "inactive",
                Some(_) if resource.role == sched_model::Role::Promoted => "promoted",
                Some(_) if resource.is(RscFlags::FAILED) => "failed",
                Some(_) => "active",
            };
            let node = node.map_or("no node", |node| &cluster[node].name);
            format!("Unmanaged resource {id} assigned to {node}: {state}")
        });
    } else if node.is_some() || !is_final {
        // Nothing is logged for a trial assignment, in which a clone tries an instance on its
        // current node.
    } else if !resource.is(RscFlags::REMOVED) {
        cluster.reports.info(LOG_FUNCTION, || format!("Resource {id} cannot run anywhere"));
    } else if !resource.running_on.is_empty() {
        cluster.reports.info(LOG_FUNCTION, || format!("Stopping removed resource {id}"));
    }
}

/// Logs that an optional colocation was dropped because it left no node.
pub(crate) fn log_rollback(cluster: &Cluster, dependent: RscIdx, primary: RscIdx) {
    cluster.reports.info("pcmk__apply_coloc_to_scores", || {
        let (dependent, primary) = (&cluster[dependent].id, &cluster[primary].id);
        format!("{dependent}: Rolling back scores from {primary} (no available nodes)")
    });
}

/// Logs that a recurring operation is cancelled.
pub(crate) fn log_cancel(
    cluster: &Cluster,
    rsc: RscIdx,
    node: NodeIdx,
    task: &Task,
    interval_ms: u32,
) {
    cluster.reports.info("pcmk__schedule_cancel", || {
        let in_maintenance = cluster[rsc].is(RscFlags::MAINTENANCE) || cluster[node].maintenance;
        format!(
            "Recurring {}-interval {task} for {} will be stopped on {}: {}",
            readable_interval(interval_ms),
            cluster[rsc].id,
            cluster[node].name,
            if in_maintenance { "maintenance mode" } else { "orphan" }
        )
    });
}

/// Logs that a resource waits for the return of a node that was shut down.
pub(crate) fn log_shutdown_lock(cluster: &Cluster, rsc: RscIdx, node: NodeIdx) {
    cluster.reports.info("pcmk__primitive_shutdown_lock", || {
        let expiry = match cluster.options.shutdown_lock_limit {
            0 => String::new(),
            limit => format!(" (expires @{})", cluster[rsc].lock_time.saturating_add(limit)),
        };
        format!("Locking {} to {} due to shutdown{expiry}", cluster[rsc].id, cluster[node].name)
    });
}

/// Logs why a live migration that has begun ends in a restart.
pub(crate) fn log_broken_migration(cluster: &Cluster, rsc: RscIdx, active_nodes: usize) {
    cluster.reports.daemon_notice("pcmk__primitive_create_actions", || {
        let name =
            |node: Option<NodeIdx>| node.map_or("unspecified node", |node| &cluster[node].name);
        let (source, target) =
            (name(cluster[rsc].partial_source), name(cluster[rsc].partial_target));
        let cause = if active_nodes > 2 {
            format!("is migrating from {source} to {target} and possibly active elsewhere")
        } else {
            format!("can no longer migrate from {source} to {target}")
        };
        format!("Forcing recovery of {} because it {cause}", cluster[rsc].id)
    });
}

/// Logs that fencing implies a stop. `waits` is set if recovery has to wait for the fencing.
pub(crate) fn log_implicit_stop(cluster: &Cluster, rsc: RscIdx, node: NodeIdx, waits: bool) {
    const LOG_FUNCTION: &str = "order_stop_vs_fencing";
    let (id, node) = (&cluster[rsc].id, &cluster[node].name);
    let when = if waits { "after" } else { "because" };
    if cluster[rsc].is(RscFlags::FAILED) {
        cluster.reports.daemon_notice(LOG_FUNCTION, || {
            format!("Stop of failed resource {id} is implicit {when} {node} is fenced")
        });
    } else {
        cluster
            .reports
            .info(LOG_FUNCTION, || format!("{id}_stop_0 is implicit {when} {node} is fenced"));
    }
}

/// Logs a mandatory colocation that the assignments of its two resources do not satisfy.
pub(crate) fn log_if_violated(
    cluster: &Cluster,
    dependent: RscIdx,
    primary: RscIdx,
    colocation: &Colocation,
) {
    const LOG_FUNCTION: &str = "pcmk__colocation_affects";

    let Some(node) = cluster[dependent].assigned_node() else { return };
    // With a node attribute or a role, comparing the two nodes proves nothing.
    if cluster[primary].is(RscFlags::UNASSIGNED)
        || cluster[dependent].is(RscFlags::UNASSIGNED)
        || !colocation.is_by_node()
        || colocation.primary_role != sched_model::Role::Unknown
    {
        return;
    }
    let other = cluster[primary].assigned_node();
    let (id, with, name) = (&cluster[dependent].id, &cluster[primary].id, &cluster[node].name);
    if colocation.score >= INFINITY && other != Some(node) {
        cluster.reports.daemon_error(LOG_FUNCTION, || {
            let other = other.map_or("unspecified node", |other| &cluster[other].name);
            format!("{id} must be colocated with {with} but is not ({name} vs. {other})")
        });
    } else if colocation.score <= -INFINITY && other == Some(node) {
        cluster.reports.daemon_error(LOG_FUNCTION, || {
            format!(
                "{id} and {with} must be anti-colocated but are assigned to the same node \
                 ({name})"
            )
        });
    }
}

/// Logs the stop of a resource that requires unfencing, if its node has not been unfenced.
pub(crate) fn log_if_not_unfenced(cluster: &Cluster, rsc: RscIdx, node: NodeIdx) {
    if !is_unfenced(cluster, node) {
        cluster.reports.daemon_error("stop_resource", || {
            format!("Stopping {} until {} can be unfenced", cluster[rsc].id, cluster[node].name)
        });
    }
}

/// Logs a `Leave` line for each primitive that the transition does not change.
pub(crate) fn log_unchanged(cluster: &Cluster, changes: &[ResourceChange]) {
    if !cluster.reports.wants_info() {
        return;
    }
    let mut changed = vec![false; cluster.resources.len()];
    changes.iter().for_each(|change| changed[change.rsc.index()] = true);
    let mut waiting: Vec<RscIdx> = cluster.top_level.iter().rev().copied().collect();
    while let Some(rsc) = waiting.pop() {
        let resource = &cluster[rsc];
        waiting.extend(resource.children.iter().rev());
        let is_gone = resource.is(RscFlags::REMOVED) && resource.running_on.is_empty();
        if resource.kind() != sched_model::ResourceKind::Primitive
            || changed[rsc.index()]
            || is_gone
        {
            continue;
        }
        cluster.reports.info("rsc_action_default", || {
            let (id, role) = (&resource.id, resource.role.text());
            match resource.assigned_node() {
                _ if !resource.is(RscFlags::MANAGED) => {
                    format!("Leave   {id}\t({role} unmanaged)")
                }
                Some(node) => format!("Leave   {id}\t({role} {})", cluster[node].name),
                None => format!("Leave   {id}\t({role})"),
            }
        });
    }
}
