//! Finds out why a resource moves with a stop and a start, and not by live migration.

use pcmk_types::Task;
use pcmk_types::boolean::is_true;
use sched_model::{ActionFlags, NodeIdx, RscFlags, RscIdx};

use crate::common::resources::lineage;
use crate::plan::Plan;

impl Plan {
    /// Why a primitive's move is not a live migration. `None` if it does not move, if it migrates,
    /// or if no administrator would expect it to.
    pub fn migration_obstacle(&self, rsc: RscIdx) -> Option<String> {
        let (resource, to) = (&self[rsc], self.final_node(rsc)?);
        let from = *resource.running_on.iter().find(|node| **node != to)?;
        let migrates = resource.actions.iter().map(|idx| &self.actions[*idx]).any(|action| {
            action.task == Task::MigrateFrom && action.is(ActionFlags::ADDED_TO_GRAPH)
        });
        if migrates || resource.is(RscFlags::FENCE_DEVICE) || !resource.is(RscFlags::MANAGED) {
            return None;
        }
        let is_lost = self[from].unclean || !self[from].online;
        if !resource.is(RscFlags::MIGRATABLE) && !is_true(resource.meta("allow-migrate")) {
            let is_planned =
                !is_lost && !resource.is(RscFlags::FAILED) && resource.running_on.len() == 1;
            return is_planned.then(|| "allow-migrate is not set to true".to_owned());
        }
        Some(if is_lost {
            format!("{} is lost or must be fenced", self[from].name)
        } else if resource.is(RscFlags::FAILED) {
            self.latest_failure(rsc).map_or_else(|| "it has failed".to_owned(), |cause| cause.text)
        } else if resource.running_on.len() > 1 {
            "it may be active on more than one node".to_owned()
        } else if resource.is(RscFlags::START_PENDING) {
            "its start is pending, or its agent changed".to_owned()
        } else {
            self.forced_stop(rsc, from).unwrap_or_else(|| "the reason is unknown".to_owned())
        })
    }

    /// The source and target of a live migration that has begun, and that the transition completes.
    pub(super) fn continued_migration(&self, rsc: RscIdx) -> Option<(NodeIdx, NodeIdx)> {
        let arrival = self.required(rsc, &Task::MigrateFrom)?;
        let ends = self[rsc].partial_source.zip(self[rsc].partial_target);
        ends.filter(|_| self.actions[arrival].is(ActionFlags::ADDED_TO_GRAPH))
    }

    /// What requires a real stop of a healthy resource that may migrate.
    fn forced_stop(&self, rsc: RscIdx, from: NodeIdx) -> Option<String> {
        let actions =
            || lineage(self, rsc).flat_map(|it| &self[it].actions).map(|it| &self.actions[*it]);
        let is_foreign = |other: &RscIdx| *other != rsc && !self.is_inside(rsc, *other);
        let stated = actions().filter_map(|action| {
            self.find(action.reason.as_deref()?.strip_prefix("unmigrateable ")?.split(' ').next()?)
        });
        // An action keeps only its first reason, so the orderings of the stop are searched too.
        let later = actions().filter(|it| matches!(it.task, Task::Stop | Task::Stopped));
        let later = later.flat_map(|it| &it.after).map(|it| &self.actions[it.action]);
        let stopped = later.filter(|it| {
            matches!(it.task, Task::Stop | Task::Demote)
                && !it.flags.intersects(ActionFlags::OPTIONAL | ActionFlags::MIGRATABLE)
        });
        match stated.chain(stopped.filter_map(|it| it.rsc)).find(is_foreign) {
            Some(other) => {
                Some(format!("it is ordered with {}, which does not migrate live", self[other].id))
            }
            None => self.has_new_parameters(rsc, from).then(|| "its parameters changed".to_owned()),
        }
    }
}
