//! Replaces live migrations with a stop and a start where orderings make them impossible.

use pcmk_types::Task;
use sansio::mutant;
use sched_model::{ActionFlags, ActionIdx, Cluster, NodeIdx, OrderingFlags, RscIdx};

use super::{inputs_through, order_unless_loop};
use crate::common::graph_filter::{belongs_in_graph, has_loop};
use crate::common::resources::primitives;

/// [MIGRATE-12] Makes the recovery from a migration, including the stops of the dependents, wait for
/// the probe on its target. If that probe finds the resource, it aborts the transition.
pub(super) fn order_recoveries_after_targets(cluster: &mut Cluster) {
    for rsc in primitives(cluster) {
        let Some(target) = cluster[rsc].unprobed_target else { continue };
        let is_probe = |idx: ActionIdx| {
            cluster.actions[idx].task == Task::Monitor && !cluster.actions[idx].is_recurring()
        };
        // Any instance of an anonymous clone may get the probe.
        let probe = cluster.actions.latest_first().find(|idx| {
            let action = &cluster.actions[*idx];
            let is_related = |it: RscIdx| {
                it == rsc
                    || cluster.is_anonymous_clone(cluster.uber_parent(it))
                        && cluster[it].def.id == cluster[rsc].def.id
            };
            is_probe(*idx) && action.node == Some(target) && action.rsc.is_some_and(is_related)
        });
        let (Some(probe), Some(stop)) = (probe, cluster.latest_action(rsc, &Task::Stop, None))
        else {
            continue;
        };
        let mut recovery = inputs_through(cluster, stop, |it| belongs_in_graph(cluster, it));
        recovery.insert(stop);
        recovery.retain(|it| cluster.actions[*it].rsc.is_some() && !is_probe(*it));
        recovery.into_iter().for_each(|then| order_unless_loop(cluster, probe, then));
    }
}

/// [SCHED-27] Replaces the first migration that would wait for itself with a stop and a start.
/// Returns whether a migration was replaced, in which case the orderings must be evaluated again.
pub(super) fn cancel_looping_migration(cluster: &mut Cluster) -> bool {
    for idx in cluster.actions.latest_first() {
        let action = &cluster.actions[idx];
        let Some(rsc) = action.rsc.filter(|_| action.task == Task::MigrateTo) else { continue };
        let is_missed = mutant::active("SCHED-27/remove")
            || mutant::active("SCHED-27/weaken") && cluster[rsc].parent.is_none();
        if !is_missed
            && belongs_in_graph(cluster, idx)
            && (0..cluster.actions[idx].before.len())
                .any(|input| has_loop(cluster, idx, idx, input))
            && cancel_migration(cluster, rsc)
        {
            start_after_connection(cluster, rsc);
            return true;
        }
    }
    false
}

/// [SCHED-59] Replaces the first migration into a guest that is about to restart, and returns whether
/// there was one.
pub(super) fn cancel_migration_to_restarting_guest(cluster: &mut Cluster) -> bool {
    let is_doomed = |cluster: &Cluster, rsc: RscIdx| {
        let container = cluster[rsc].assigned_node().and_then(|node| cluster.guest_container(node));
        let mut actions = container.iter().flat_map(|it| &cluster[*it].actions);
        actions.any(|idx| {
            let action = &cluster.actions[*idx];
            action.task == Task::Stop
                && action.is(ActionFlags::RUNNABLE)
                && !action.flags.intersects(ActionFlags::OPTIONAL | ActionFlags::MIGRATABLE)
        })
    };
    cluster.verdict.is_planned
        && cluster.actions.latest_first().any(|idx| {
            let action = &cluster.actions[idx];
            let migrating = action.rsc.filter(|_| action.task == Task::MigrateTo);
            migrating.is_some_and(|rsc| is_doomed(cluster, rsc) && cancel_migration(cluster, rsc))
        })
}

/// [SCHED-136] Orders each start that has replaced a migration after its target's connection, and
/// returns whether an edge is new.
pub(super) fn order_replacing_starts(cluster: &mut Cluster) -> bool {
    let abandoned = cluster.actions.latest_first().filter_map(|idx| {
        let action = &cluster.actions[idx];
        action.rsc.filter(|_| action.task == Task::MigrateFrom && !action.is(ActionFlags::RUNNABLE))
    });
    let abandoned: Vec<RscIdx> = abandoned.collect();
    cluster.verdict.is_planned
        && abandoned.into_iter().filter(|rsc| start_after_connection(cluster, *rsc)).count() > 0
}

/// [MIGRATE-11] Whether `stop` only cleans up the source of a completed migration, so that no
/// dependent has to stop for it.
pub(super) fn is_cleanup_of_source(cluster: &Cluster, stop: ActionIdx) -> bool {
    let stop = &cluster.actions[stop];
    // The stop after a failed `migrate_to` has the flag too, but ends an active resource.
    let has_left = |(rsc, node): (RscIdx, NodeIdx)| !cluster[rsc].running_on.contains(&node);
    cluster.verdict.is_planned
        && stop.is(ActionFlags::MIGRATION_ABORT)
        && stop.rsc.zip(stop.node).is_some_and(has_left)
}

/// [MIGRATE-11] Moves the remaining stop of a completed migration before the resource's next
/// migration. It would otherwise follow the new `migrate_from`, and cancel it.
pub(super) fn order_cleanups_before_migrations(cluster: &mut Cluster) {
    for rsc in primitives(cluster) {
        // The stops of a clone must stay between its notifications.
        let is_instance = cluster[cluster.uber_parent(rsc)].as_clone().is_some();
        if cluster[rsc].dangling_migrations.is_empty() || is_instance {
            continue;
        }
        let Some(migrate_to) = cluster.latest_action(rsc, &Task::MigrateTo, None) else { continue };
        let mut cleanups = cluster.actions_for(rsc, &Task::Stop, None);
        cleanups.retain(|it| is_cleanup_of_source(cluster, *it));
        for cleanup in cleanups {
            for position in 0..cluster.actions[cleanup].before.len() {
                // The dependents' stops follow the new migration too, and need nothing on that node.
                let input = cluster.actions[cleanup].before[position].action;
                let task = &cluster.actions[input].task;
                if task.is_migration() || *task == Task::Stop {
                    cluster.actions[cleanup].before[position].relation = OrderingFlags::empty();
                }
            }
            let relation = OrderingFlags::ORDERED | OrderingFlags::UNRUNNABLE_FIRST_BLOCKS;
            cluster.actions.order(cleanup, migrate_to, relation);
        }
    }
}

/// Orders the start that replaces a migration after the target's connection, and returns whether that
/// edge is new. The start was a pseudo-action when the actions on remote nodes were ordered.
fn start_after_connection(cluster: &mut Cluster, rsc: RscIdx) -> bool {
    let target = cluster[rsc].assigned_node();
    let Some(connection) = target.and_then(|node| cluster[node].connection) else { return false };
    // The connection's stop must not wait for the `migrate_from`, which will never run.
    let abandoned = cluster.latest_action(rsc, &Task::MigrateFrom, target);
    for stop in cluster.actions_for(connection, &Task::Stop, None) {
        for input in &mut cluster.actions[stop].before {
            if Some(input.action) == abandoned {
                input.relation = OrderingFlags::empty();
            }
        }
    }
    let first = cluster.latest_action(connection, &Task::Start, None);
    let then = cluster.latest_action(rsc, &Task::Start, target);
    let relation = OrderingFlags::GUEST_ALLOWED | OrderingFlags::UNRUNNABLE_FIRST_BLOCKS;
    first.zip(then).is_some_and(|(first, then)| cluster.actions.order(first, then, relation))
}

/// Cancels a resource's migration, and returns whether it was to migrate. The next evaluation of
/// the orderings turns its start and stop from pseudo-actions into real ones.
pub(super) fn cancel_migration(cluster: &mut Cluster, rsc: RscIdx) -> bool {
    let start = cluster.latest_action(rsc, &Task::Start, cluster[rsc].assigned_node());
    let start = start.filter(|idx| cluster.actions[*idx].is(ActionFlags::MIGRATABLE));
    start.inspect(|idx| cluster.actions.set_flag(*idx, ActionFlags::MIGRATABLE, false)).is_some()
}
