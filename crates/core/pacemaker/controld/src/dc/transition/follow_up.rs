//! Finds the completed transitions that another one must follow, although no abort asks for it.

use std::cell::LazyCell;
use std::collections::BTreeSet;

use cib_status::Entry;
use pcmk_types::Task;
use sansio::mutant;
use transition::{Action, ActionKind};

use super::Transition;
use super::action::{is_unfencing, target};
use crate::nodes::Nodes;

impl Transition {
    /// Why the scheduler must run again after the transition that has just completed.
    pub(crate) fn take_follow_up(&mut self, nodes: &Nodes) -> Option<&'static str> {
        let removes_node = |action: &Action| match action.header.operation {
            Task::Stonith => !is_unfencing(action) && !nodes.is_remote(target(action)),
            Task::Stop => action.header.kind == ActionKind::Resource && action.is_connection(),
            _ => false,
        };
        let has_monitor_result = std::mem::take(&mut self.delayed_monitors.has_new_result);
        // [PLAN-22] The claim on a migration's target is probed only after the `migrate_from`.
        let concerns_claim =
            |it: &Action| it.is_probe() || it.header.operation == Task::MigrateFrom;
        if self.has_recovered_role_change() && !mutant::active("CTRL-66/remove") {
            // [CTRL-66] The recovery has left the instance below its role.
            Some("Instance recovered")
        } else if self.has_claims && self.has_succeeded(concerns_claim) {
            // [CLAIM-6] Only the probe's result shows whether the parameters are current.
            Some("Claims verified")
        } else if has_monitor_result {
            // [CTRL-87] If the transition has changed the role, the entry must be deleted.
            Some("First result of a delayed monitor")
        } else if self.has_migrated_guest() {
            // [CTRL-74] A guest is not probed while its virtual machine moves.
            Some("Guest migrated")
        } else {
            // [CTRL-74] The graph was calculated from a history that no longer counts.
            self.has_succeeded(removes_node).then_some("Node fenced or disconnected")
        }
    }

    /// Whether the transition has acted on an instance whose last failure in the input is a promotion
    /// or demotion. Another DC may have seen that failure.
    fn has_recovered_role_change(&self) -> bool {
        let failed = LazyCell::new(|| {
            let histories = self.cib.iter().flat_map(|cib| cib_status::histories(cib.root()));
            let failed = histories.filter(|it| it.last_failure().is_some_and(is_role_change));
            BTreeSet::from_iter(failed.filter_map(|it| Some((it.node()?.name(), it.id()))))
        });
        self.has_succeeded(|action| {
            matches!(action.header.operation, Task::Demote | Task::Stop | Task::Start)
                && action.meta("promoted_max").is_some()
                && action
                    .resource
                    .as_ref()
                    .is_some_and(|it| failed.contains(&(target(action), &it.id)))
        })
    }

    fn has_migrated_guest(&self) -> bool {
        let guests =
            LazyCell::new(|| self.cib.as_ref().map(|it| planner::guest_containers(it.root())));
        let is_machine = |id: &str| guests.iter().flatten().any(|(_, machine)| machine == id);
        self.has_succeeded(|action| {
            action.header.operation == Task::MigrateFrom
                && action.resource.as_ref().is_some_and(|it| is_machine(&it.id))
        })
    }

    fn has_succeeded(&self, matches: impl Fn(&Action) -> bool) -> bool {
        self.execution().is_some_and(|exec| {
            exec.actions()
                .any(|(at, it)| matches(it) && exec.is_confirmed(at) && !exec.is_failed(at))
        })
    }
}

fn is_role_change(entry: Entry<'_>) -> bool {
    entry.task() == Task::Promote
        || entry.task() == Task::Demote && !mutant::active("CTRL-66/weaken")
}
