//! Keeps a resource monitored if the orderings block the change that was planned for it.

use pcmk_types::Task;
use sansio::mutant;
use sched_model::{ActionFlags, ActionIdx, Cluster, NodeIdx, Role, RscFlags, RscIdx};

use super::recurring::{AFTER, RecurringOp};
use crate::common::graph_filter::belongs_in_graph;

/// The recurring operations whose need is known only after the orderings have been applied.
#[derive(Debug, Default)]
pub(crate) struct FallbackOps {
    pub(super) unpromoted: Vec<UnpromotedOp>,
    pub(super) missing: Vec<MissingOp>,
    /// The cancellations that precede a demotion, each with its instance.
    pub(super) before_demotions: Vec<(RscIdx, ActionIdx)>,
}

/// A recurring operation that an instance needs only if its promotion turns out to be blocked.
#[derive(Debug)]
pub(super) struct UnpromotedOp {
    pub(super) rsc: RscIdx,
    pub(super) start: ActionIdx,
    pub(super) op: RecurringOp,
    /// The operation is already running, and nothing else requires it to be restarted.
    pub(super) is_active: bool,
}

/// A recurring operation of an active resource that is not running on the resource's node.
#[derive(Debug)]
pub(super) struct MissingOp {
    pub(super) rsc: RscIdx,
    pub(super) node: NodeIdx,
    pub(super) op: RecurringOp,
}

impl FallbackOps {
    pub(crate) fn schedule(self, cluster: &mut Cluster) {
        monitor_blocked_promotions(cluster, self.unpromoted);
        monitor_blocked_stops(cluster, self.missing);
        // [SCHED-66] An instance that stays promoted keeps the operations of that role.
        for (rsc, cancel) in self.before_demotions {
            if is_kept_from(cluster, rsc, &Task::Demote) {
                cluster.actions.set_flag(cancel, ActionFlags::OPTIONAL, true);
            }
        }
    }
}

/// [SCHED-21] Keeps or starts the unpromoted role's recurring operations where a promotion is
/// blocked, which is known only after the orderings have been applied. An instance that has yet to
/// start gets them only in an input from the planner, because SCHED-3 requires any other graph to
/// equal upstream's.
fn monitor_blocked_promotions(cluster: &mut Cluster, unpromoted_ops: Vec<UnpromotedOp>) {
    for UnpromotedOp { rsc, start, op, is_active } in unpromoted_ops {
        let node = cluster[rsc].assigned_node();
        let demote = cluster
            .latest_action(rsc, &Task::Demote, None)
            .filter(|idx| belongs_in_graph(cluster, *idx));
        let is_unrunnable = |idx: ActionIdx| !cluster.actions[idx].is(ActionFlags::RUNNABLE);
        let runs_unpromoted = (is_active && stays_as_it_is(cluster, rsc))
            || (cluster.latest_action(rsc, &Task::Promote, node).is_some_and(is_unrunnable)
                && (!is_unrunnable(start)
                    || (is_active && is_kept_from(cluster, rsc, &Task::Stop))));
        if !runs_unpromoted
            || (cluster[rsc].running_on.is_empty()
                && !(cluster.verdict.is_planned && belongs_in_graph(cluster, start)))
            || !cluster[rsc].is(RscFlags::MANAGED)
            || (cluster[rsc].role == Role::Promoted && demote.is_none())
            || mutant::active("SCHED-21/remove")
            || (is_active && mutant::active("SCHED-21/weaken"))
        {
            continue;
        }
        let monitor = cluster.rsc_action(rsc, &op.key, op.name.clone(), node, true);
        let action = &mut cluster.actions[monitor];
        if let Some(task) = action.cancel_task.take() {
            action.task = task;
            std::sync::Arc::make_mut(&mut action.meta).remove("operation");
            // The cancellation may precede the demotion, but the operation follows it.
            for then in std::mem::take(&mut action.after) {
                cluster.actions[then.action].before.retain(|input| input.action != monitor);
            }
        }
        let reload = cluster.latest_action(rsc, &Task::ReloadAgent, node);
        let mut continues = is_active;
        for first in [Some(start), demote, reload].into_iter().flatten() {
            if belongs_in_graph(cluster, first) {
                cluster.actions.order(first, monitor, AFTER);
                continues = false;
            }
        }
        cluster.actions.set_flag(monitor, ActionFlags::OPTIONAL, continues);
        order_after_connection(cluster, monitor);
    }
}

/// [SCHED-66] Starts the missing operations of a resource that keeps running although a change was
/// planned for it or for its clone.
fn monitor_blocked_stops(cluster: &mut Cluster, missing_ops: Vec<MissingOp>) {
    for MissingOp { rsc, node, op } in missing_ops {
        let is_kept =
            [Task::Stop, Task::Demote].iter().any(|task| is_kept_from(cluster, rsc, task));
        if !is_kept && !waits_in_vain(cluster, rsc, node, &op) {
            continue;
        }
        let demote = cluster.latest_action(rsc, &Task::Demote, None);
        let demote = demote.filter(|idx| belongs_in_graph(cluster, *idx));
        let role = if demote.is_some() { Role::Unpromoted } else { cluster[rsc].role };
        if !op.is_for(role) {
            continue;
        }
        let monitor = cluster.rsc_action(rsc, &op.key, op.name, Some(node), false);
        // In a restart, the operation exists already and waits for the start.
        let inputs = cluster.actions[monitor].before.iter().map(|input| input.action);
        for input in Vec::from_iter(inputs.filter(|idx| !belongs_in_graph(cluster, *idx))) {
            cluster.actions[input].after.retain(|then| then.action != monitor);
            cluster.actions[monitor].before.retain(|first| first.action != input);
        }
        if let Some(demote) = demote {
            cluster.actions.order(demote, monitor, AFTER);
        }
        if role == Role::Promoted {
            cluster.actions[monitor].expected_rc = Some("8");
        }
        order_after_connection(cluster, monitor);
    }
}

/// An operation on a remote node waits for a required start of the node's connection, and is then
/// sent again even if it was running. The other operations get this order before the orderings are
/// applied.
fn order_after_connection(cluster: &mut Cluster, monitor: ActionIdx) {
    let connection = cluster.actions[monitor].node.and_then(|node| cluster[node].connection);
    let start = connection
        .and_then(|rsc| cluster.latest_action(rsc, &Task::Start, cluster[rsc].assigned_node()))
        .filter(|idx| !cluster.actions[*idx].is(ActionFlags::OPTIONAL));
    let Some(start) = start else { return };
    let is_blocked = !cluster.actions[start].is(ActionFlags::RUNNABLE);
    cluster.actions.set_flag(monitor, ActionFlags::OPTIONAL, is_blocked);
    cluster.actions.order(start, monitor, AFTER);
}

/// Whether an operation of a resource that stays as it is waits for an action that cannot run, such
/// as a repeated promotion.
fn waits_in_vain(cluster: &Cluster, rsc: RscIdx, node: NodeIdx, op: &RecurringOp) -> bool {
    let found = cluster.actions.find_on_node(&cluster[rsc].actions, |key| key == op.key, node);
    found.into_iter().any(|idx| is_blocked(cluster, idx)) && stays_as_it_is(cluster, rsc)
}

/// Whether the graph changes neither the role nor the node of a resource that can be monitored. An
/// asymmetric order makes the actions that it prevents optional, so they do not count as blocked.
fn stays_as_it_is(cluster: &Cluster, rsc: RscIdx) -> bool {
    let changes = |idx: &ActionIdx| {
        let task = &cluster.actions[*idx].task;
        matches!(task, Task::Start | Task::Stop | Task::Promote | Task::Demote)
            && belongs_in_graph(cluster, *idx)
    };
    can_be_monitored(cluster, rsc) && !cluster[rsc].actions.iter().any(changes)
}

/// Whether a resource that can be monitored keeps running because `task`, its stop or demotion, is
/// blocked.
fn is_kept_from(cluster: &Cluster, rsc: RscIdx, task: &Task) -> bool {
    let action = cluster.latest_action(rsc, task, cluster[rsc].running_on.first().copied());
    can_be_monitored(cluster, rsc) && action.is_some_and(|idx| is_blocked(cluster, idx))
}

/// Whether an action is required and cannot run.
fn is_blocked(cluster: &Cluster, idx: ActionIdx) -> bool {
    !cluster.actions[idx].flags.intersects(ActionFlags::RUNNABLE | ActionFlags::OPTIONAL)
}

/// Whether a healthy resource is active on one node that can monitor it. This counts only in an input
/// from the planner.
fn can_be_monitored(cluster: &Cluster, rsc: RscIdx) -> bool {
    let resource = &cluster[rsc];
    let [node] = resource.running_on[..] else { return false };
    let migration = || cluster.latest_action(rsc, &Task::MigrateTo, None);
    let is_connected = cluster[node].connection.is_none_or(|connection| {
        let hosts = &cluster[connection].running_on;
        cluster[connection].assigned_node().is_some_and(|host| *hosts == [host])
    });
    cluster.verdict.is_planned
        && !migration().is_some_and(|idx| belongs_in_graph(cluster, idx))
        && resource.is(RscFlags::MANAGED)
        && !resource.flags.intersects(RscFlags::FAILED | RscFlags::REMOVED)
        && resource.pending_task.is_none()
        && !cluster.is_claimed_on(rsc, node)
        && cluster[node].online
        && !(cluster[node].unclean || cluster[node].shutdown || cluster[node].pending)
        && is_connected
}
