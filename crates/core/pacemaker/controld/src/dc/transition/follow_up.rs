//! Finds the completed transitions that another one must follow, although no abort asks for it.

use pcmk_types::Task;
use sansio::mutant;
use transition::{Action, ActionKind};

use super::Transition;
use super::action::{is_unfencing, target};
use crate::nodes::Nodes;

impl Transition {
    pub(super) fn note_failure(&mut self, task: &Task) {
        self.has_failed_role_change |=
            *task == Task::Promote || *task == Task::Demote && !mutant::active("CTRL-66/weaken");
    }

    /// Why the scheduler must run again after the transition that has just completed.
    pub(crate) fn take_follow_up(&mut self, nodes: &Nodes) -> Option<&'static str> {
        let removes_node = |action: &Action| match action.header.operation {
            Task::Stonith => !is_unfencing(action) && !nodes.is_remote(target(action)),
            Task::Stop => action.header.kind == ActionKind::Resource && action.is_connection(),
            _ => false,
        };
        let has_monitor_result = std::mem::take(&mut self.delayed_monitors.has_new_result);
        if std::mem::take(&mut self.has_failed_role_change) && !mutant::active("CTRL-66/remove") {
            // [CTRL-66] The recovery has left the instance below its role.
            Some("Instance recovered")
        } else if self.has_claims && self.has_succeeded(Action::is_probe) {
            // [CLAIM-6] Only the probe's result shows whether the parameters are current.
            Some("Claims verified")
        } else if has_monitor_result {
            // [CTRL-87] If the transition has changed the role, the entry must be deleted.
            Some("First result of a delayed monitor")
        } else {
            // [CTRL-74] The graph was calculated from a history that no longer counts.
            self.has_succeeded(removes_node).then_some("Node fenced or disconnected")
        }
    }

    fn has_succeeded(&self, matches: impl Fn(&Action) -> bool) -> bool {
        self.execution().is_some_and(|exec| {
            exec.actions()
                .any(|(at, it)| matches(it) && exec.is_confirmed(at) && !exec.is_failed(at))
        })
    }
}
