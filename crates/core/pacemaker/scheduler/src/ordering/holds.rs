//! Blocks the actions that the planner holds.

use std::collections::BTreeMap;

use cib_status::{Held, Hold, Selection, Subject};
use pcmk_types::Task;
use sched_model::{ActionFlags, ActionIdx, Cluster, RscFlags};

use super::inputs_through;

/// The held actions, each with the index of its hold in the planner's verdict.
pub(crate) type HeldActions = BTreeMap<ActionIdx, usize>;

/// Makes the required actions that a hold covers unrunnable.
pub(super) fn apply_holds(cluster: &mut Cluster, held_actions: &mut HeldActions) {
    for (index, hold) in cluster.verdict.holds.clone().iter().enumerate() {
        let needed = hold.node().map(|node| needed_to_connect(cluster, node)).unwrap_or_default();
        for idx in cluster.actions.latest_first().filter(|idx| !needed.contains(idx)) {
            let action = &cluster.actions[idx];
            let would_run = action.is(ActionFlags::RUNNABLE)
                && !action.flags.intersects(ActionFlags::OPTIONAL | ActionFlags::PSEUDO);
            let rsc = action.rsc.filter(|rsc| would_run && cluster[*rsc].is(RscFlags::MANAGED));
            let Some(rsc) = rsc.filter(|rsc| hold.covers(&action.task, &cluster[*rsc].id)) else {
                continue;
            };
            let Hold { reason, remedy, .. } = hold;
            let text = format!(
                "Holding {} of {} because {reason}. {remedy}",
                action.task, cluster[rsc].id
            );
            cluster.reports.log_only_warning("apply_holds", text);
            cluster.actions[idx].flags.remove(ActionFlags::RUNNABLE);
            let doubt = match &hold.subject {
                Subject::Node(name) => format!("unknown state of {name}"),
                Subject::Ticket(id) => format!("expired ticket {id}"),
            };
            cluster.actions[idx].set_reason(Some(&doubt), true);
            held_actions.insert(idx, index);
        }
    }
}

/// [PLAN-1] Adds a hold for each cluster member whose controller has not joined, and records under
/// it the starts that wait for a probe on that node. These starts are already unrunnable.
pub(super) fn name_missing_probes(cluster: &mut Cluster, held_actions: &mut HeldActions) {
    let is_blocked = |cluster: &Cluster, idx: ActionIdx| {
        !cluster.actions[idx].flags.intersects(ActionFlags::RUNNABLE | ActionFlags::OPTIONAL)
    };
    for node in cluster.node_order.clone() {
        let is_missing = |idx: &ActionIdx| {
            let action = &cluster.actions[*idx];
            action.node == Some(node) && action.task == Task::Monitor && is_blocked(cluster, *idx)
        };
        let is_idle = cluster.verdict.idle_nodes.contains(&*cluster[node].name);
        if !cluster.verdict.is_planned || !cluster[node].pending || cluster[node].unclean || is_idle
        {
            continue;
        }
        let probed = cluster.actions.latest_first().filter(is_missing);
        let probed = probed.filter_map(|idx| cluster.actions[idx].rsc);
        let probed = Selection::Only(probed.map(|it| cluster[it].def.id.to_string()).collect());
        let Some(state) = cluster.node_state(node) else { continue };
        let hold = Hold::for_unknown_member(Held::Start, probed, state);
        let is_held = |idx: &ActionIdx| {
            let action = &cluster.actions[*idx];
            let rsc = action.rsc.filter(|rsc| cluster[*rsc].running_on.is_empty());
            is_blocked(cluster, *idx)
                && rsc.is_some_and(|rsc| {
                    cluster[rsc].assigned.is_some() && hold.covers(&action.task, &cluster[rsc].id)
                })
        };
        for idx in cluster.actions.latest_first().filter(is_held).collect::<Vec<_>>() {
            let index = cluster.verdict.holds.len();
            held_actions.entry(idx).or_insert(index);
        }
        cluster.verdict.holds.push(hold);
    }
}

/// The start of the connection to remote node `node`, and all actions that precede it. Holding any
/// of them would be a deadlock, because the hold lasts until the node's state is known.
fn needed_to_connect(cluster: &Cluster, node: &str) -> std::collections::BTreeSet<ActionIdx> {
    let connection = cluster.node_named(node).and_then(|node| cluster[node].connection);
    let start = connection.and_then(|rsc| cluster.latest_action(rsc, &Task::Start, None));
    let inputs = start.map(|start| inputs_through(cluster, start, |_| true));
    inputs.into_iter().flatten().chain(start).collect()
}
