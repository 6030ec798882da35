//! Actions: what brings each resource to where it is to be.

mod collective;
mod config_changes;
mod fencing;
mod migration;
mod primitive;
mod probes;
pub(crate) mod recurring;
pub(crate) mod remote;

use pcmk_types::Task;
use pcmk_types::key::op_key;
use sched_model::cluster::ParamCheck;
use sched_model::digest::Verdict;
use sched_model::failcount::Counting;
use sched_model::history::EntryId;
use sched_model::{ActionIdx, NodeIdx, Relation, RscFlags, RscIdx};

use crate::plan::{End, Plan};

/// Failures that count, those of what is inside left out.
const OWN_FAILURES: Counting = Counting { effective: true, fillers: false };

impl Plan {
    /// Makes the actions of all resources.
    pub(crate) fn schedule_resource_actions(&mut self) {
        // The last noted is checked first, as the reference does.
        for check in std::mem::take(&mut self.param_checks).into_iter().rev() {
            self.check_parameters(check);
        }
        if self.options.probe || self.has_claims() {
            self.schedule_probes();
        }
        if self.options.stop_removed {
            for rsc in self.top.clone() {
                self.clear_failures_of_removed(rsc);
            }
        }
        for rsc in self.top.clone() {
            self.create_actions(rsc);
        }
    }

    fn check_parameters(&mut self, check: ParamCheck) {
        let ParamCheck { rsc, node, entry, last_failure } = check;
        if !last_failure {
            self.forget_if_changed(rsc, node, entry);
        } else if !matches!(
            self.compare_digest(rsc, entry, node).verdict,
            Verdict::Unknown | Verdict::Match
        ) {
            self.clear_failcount(rsc, node, "resource parameters have changed");
        }
    }

    /// Failures of an operation that was defined otherwise count no longer.
    fn forget_if_changed(&mut self, rsc: RscIdx, node: NodeIdx, entry: EntryId) {
        if self.operation_changed(rsc, node, entry)
            && self.failures(node, rsc, OWN_FAILURES, None).count != 0
        {
            self.clear_failcount(rsc, node, "action definition changed");
        }
    }

    fn clear_failures_of_removed(&mut self, rsc: RscIdx) {
        if !self[rsc].is(RscFlags::REMOVED) {
            return;
        }
        for node in self.node_order.clone() {
            if self[node].online && self.failures(node, rsc, OWN_FAILURES, None).count != 0 {
                let clear = self.clear_failcount(rsc, node, "it is orphaned");
                let stop = End::of_task(rsc, Task::Stop);
                self.add_order(End::of(clear), stop, Relation::ORDERED);
            }
        }
    }

    /// Orders one task of a resource before another.
    pub(crate) fn order_own(&mut self, rsc: RscIdx, first: Task, then: Task, how: Relation) {
        self.order_tasks(rsc, first, rsc, then, how);
    }

    /// Orders an action before a task.
    pub(crate) fn order_action(
        &mut self,
        first: ActionIdx,
        then: RscIdx,
        task: Task,
        how: Relation,
    ) {
        let then = End::of_task(then, task);
        self.add_order(End::of(first), then, how);
    }

    /// Orders a task before an action.
    pub(crate) fn order_before(
        &mut self,
        first: RscIdx,
        task: Task,
        then: ActionIdx,
        how: Relation,
    ) {
        let first = End::of_task(first, task);
        self.add_order(first, End::of(then), how);
    }

    /// The key of a resource's task.
    pub(crate) fn key_of(&self, rsc: RscIdx, task: &Task) -> String {
        op_key(&self[rsc].id, task, 0)
    }

    /// Nodes that a resource has a score for, in the order of their names.
    pub(crate) fn allowed_by_name(&self, rsc: RscIdx) -> Vec<NodeIdx> {
        let allowed = |node: &NodeIdx| self[rsc].allowed.has(*node);
        self.node_order.iter().copied().filter(allowed).collect()
    }
}

/// The task of a member that corresponds to a task of its group or clone. A primitive has no
/// completion events, so the action itself takes their place.
pub(crate) fn atomic_task(task: &Task, primitive: bool) -> Task {
    match task {
        Task::Stopped if primitive => Task::Stop,
        Task::Running if primitive => Task::Start,
        Task::Promoted if primitive => Task::Promote,
        Task::Demoted if primitive => Task::Demote,
        Task::Stop
        | Task::Stopped
        | Task::Start
        | Task::Running
        | Task::Promote
        | Task::Promoted
        | Task::Demote
        | Task::Demoted
        | Task::Notify
        | Task::Notified
        | Task::Monitor
        | Task::DoShutdown
        | Task::Stonith => task.clone(),
        _ => Task::NoAction,
    }
}
