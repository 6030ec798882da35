//! Orders around a demotion that another order has caused, or that has already happened.

use pcmk_types::Task;
use sansio::mutant;
use sched_model::{ActionFlags, ActionIdx, Kind, Role, RscFlags, RscIdx};

use crate::plan::Plan;

const OPTIONAL: ActionFlags = ActionFlags::OPTIONAL;

impl Plan {
    /// [SCHED-16] An order that restarts a promoted instance requires its demotion but not its
    /// promotion, and only a required promotion restarts the dependents of the promoted role.
    /// Returns whether a promotion has become required.
    pub(super) fn require_promotions_after_restarts(&mut self) -> bool {
        let mut has_changed = false;
        for demote in self.actions.latest_first() {
            let Some(promote) = self.omitted_promotion(demote) else { continue };
            let lineage: Vec<RscIdx> =
                std::iter::successors(self.actions[demote].rsc, |rsc| self[*rsc].parent).collect();
            if lineage.iter().any(|rsc| self.is_promotion_needed(*rsc)) {
                self.actions.set_flag(promote, OPTIONAL, false);
                self.require_role_events(lineage[0]);
                has_changed = true;
            }
        }
        has_changed
    }

    /// Requires the events of an instance's parents that surround its demotion and promotion.
    pub(super) fn require_role_events(&mut self, rsc: RscIdx) {
        let Some(parent) = self[rsc].parent else { return };
        for task in [Task::Demote, Task::Demoted, Task::Promote, Task::Promoted] {
            if let Some(event) = self.latest_action(parent, &task, None) {
                self.actions.set_flag(event, OPTIONAL, false);
            }
        }
        self.require_role_events(parent);
    }

    /// The optional promotion of a primitive, if this action is its required demotion.
    fn omitted_promotion(&self, demote: ActionIdx) -> Option<ActionIdx> {
        let action = &self.actions[demote];
        let runs = action.is(ActionFlags::RUNNABLE) && !action.is(OPTIONAL);
        let rsc = action.rsc.filter(|_| runs && action.task == Task::Demote)?;
        let is_missed = mutant::active("SCHED-16/remove")
            || (mutant::active("SCHED-16/weaken") && self[rsc].is(RscFlags::NOTIFY));
        if self[rsc].kind() != Kind::Primitive || self[rsc].next_role != Role::Promoted || is_missed
        {
            return None;
        }
        self.latest_action(rsc, &Task::Promote, action.node)
            .filter(|at| self.actions[*at].is(OPTIONAL))
    }

    pub(super) fn stays_active(&self, rsc: RscIdx) -> bool {
        if self[rsc].kind() != Kind::Primitive {
            return self[rsc].children.iter().any(|child| self.stays_active(*child));
        }
        let stop = self.latest_action(rsc, &Task::Stop, None);
        !self[rsc].running_on.is_empty() && stop.is_some_and(|at| self.actions[at].is(OPTIONAL))
    }

    /// [SCHED-17] Whether a stop or demotion is ordered after another that is unrunnable only
    /// because nothing is left to stop or demote.
    pub(super) fn is_already_satisfied(&self, first: ActionIdx, then: ActionIdx) -> bool {
        let role = match self.task_of_instance(first) {
            Task::Demote | Task::Demoted => Role::Promoted,
            Task::Stop | Task::Stopped if !mutant::active("SCHED-17/weaken") => Role::Started,
            _ => return false,
        };
        matches!(self.actions[then].task, Task::Stop | Task::Demote)
            && self.actions[first].rsc.is_some_and(|rsc| self.is_below(rsc, role))
            && !mutant::active("SCHED-17/remove")
    }

    /// Whether a resource and all its members currently have a lower role than this.
    fn is_below(&self, rsc: RscIdx, role: Role) -> bool {
        self[rsc].role < role && self[rsc].children.iter().all(|child| self.is_below(*child, role))
    }
}
