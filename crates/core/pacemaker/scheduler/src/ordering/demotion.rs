//! Handles demotions that an ordering has caused, or that have already happened.

use pcmk_types::Task;
use sansio::mutant;
use sched_model::{ActionFlags, ActionIdx, Cluster, ResourceKind, Role, RscFlags, RscIdx};

use super::flags::task_of_instance;
use super::roles::{gains_role, resource_and_role, stays_active};
use crate::constraints::Orderings;

const OPTIONAL: ActionFlags = ActionFlags::OPTIONAL;

/// [SCHED-16] Requires the promotion of each restarting promoted instance that a dependent needs,
/// or of each one at all in an input from the planner. Returns whether a promotion has become required.
///
/// An ordering that restarts a promoted instance requires its demotion but not its promotion, and
/// only a required promotion restarts the dependents of the promoted role.
pub(super) fn require_promotions_after_restarts(
    cluster: &mut Cluster,
    orderings: &Orderings,
) -> bool {
    let mut has_changed = false;
    for demote in cluster.actions.latest_first() {
        let Some(promote) = omitted_promotion(cluster, demote) else { continue };
        let lineage: Vec<RscIdx> =
            std::iter::successors(cluster.actions[demote].rsc, |rsc| cluster[*rsc].parent)
                .collect();
        if cluster.verdict.is_planned
            || lineage.iter().any(|rsc| is_promotion_needed(cluster, orderings, *rsc))
        {
            cluster.actions.set_flag(promote, OPTIONAL, false);
            require_role_events(cluster, lineage[0]);
            has_changed = true;
        }
    }
    has_changed
}

/// Requires the `demote`, `demoted`, `promote` and `promoted` pseudo-actions of all ancestors of
/// `rsc`.
pub(super) fn require_role_events(cluster: &mut Cluster, rsc: RscIdx) {
    let Some(parent) = cluster[rsc].parent else { return };
    for task in [Task::Demote, Task::Demoted, Task::Promote, Task::Promoted] {
        if let Some(event) = cluster.latest_action(parent, &task, None) {
            cluster.actions.set_flag(event, OPTIONAL, false);
        }
    }
    require_role_events(cluster, parent);
}

/// The optional promotion of a primitive, if this action is its required demotion.
fn omitted_promotion(cluster: &Cluster, demote: ActionIdx) -> Option<ActionIdx> {
    let action = &cluster.actions[demote];
    let runs = action.is(ActionFlags::RUNNABLE) && !action.is(OPTIONAL);
    let rsc = action.rsc.filter(|_| runs && action.task == Task::Demote)?;
    let is_missed = mutant::active("SCHED-16/remove")
        || (mutant::active("SCHED-16/weaken") && cluster[rsc].is(RscFlags::NOTIFY));
    if cluster[rsc].kind() != ResourceKind::Primitive
        || cluster[rsc].next_role != Role::Promoted
        || is_missed
    {
        return None;
    }
    cluster
        .latest_action(rsc, &Task::Promote, action.node)
        .filter(|idx| cluster.actions[*idx].is(OPTIONAL))
}

/// Whether a resource that depends on this one's promoted role stays active or is activated.
fn is_promotion_needed(cluster: &Cluster, orderings: &Orderings, rsc: RscIdx) -> bool {
    orderings
        .iter()
        .filter(|it| it.is_dependency && resource_and_role(&it.then) == Some((rsc, Role::Promoted)))
        .filter_map(|order| resource_and_role(&order.first))
        .any(|(dependent, role)| {
            stays_active(cluster, dependent) || gains_role(cluster, dependent, role)
        })
}

/// [SCHED-17] Whether `then` is a stop or demotion, and `first` is a stop or demotion whose
/// resource is already stopped or demoted. Such a `first` does not block `then` even if it is
/// unrunnable.
pub(super) fn is_already_satisfied(cluster: &Cluster, first: ActionIdx, then: ActionIdx) -> bool {
    let role = match task_of_instance(cluster, first) {
        Task::Demote | Task::Demoted => Role::Promoted,
        Task::Stop | Task::Stopped if !mutant::active("SCHED-17/weaken") => Role::Started,
        _ => return false,
    };
    matches!(cluster.actions[then].task, Task::Stop | Task::Demote)
        && cluster.actions[first].rsc.is_some_and(|rsc| is_below(cluster, rsc, role))
        && !mutant::active("SCHED-17/remove")
}

/// Whether the current roles of a resource and all its members are lower than `role`.
fn is_below(cluster: &Cluster, rsc: RscIdx, role: Role) -> bool {
    cluster[rsc].role < role
        && cluster[rsc].children.iter().all(|child| is_below(cluster, *child, role))
}
