//! Checks the answer of `crm_simulate --live-check`: while the DC is idle, it must predict no
//! action. The scheduler is the subject of this check.

use pcmk_types::Task;
use sched_model::Cluster;
use scheduler::{Plan, ScoreLogOptions};

use super::{Checker, Partition, Violation};
use crate::World;

pub(super) fn check(partition: &Partition<'_>, world: &World) -> Option<Violation> {
    let view = partition.unpack_options(world);
    let input = planner::predicted(partition.status.root().document(), view);
    let cluster = Cluster::unpack_with_options(&input, view);
    let plan =
        Plan::make(cluster.expect("the DC supports its feature set"), ScoreLogOptions::default());
    let ready = plan.graph().synapses.iter().flat_map(|synapse| &synapse.actions);
    let (action, resource) =
        ready.filter_map(|it| Some((it, it.resource.as_ref()?))).find(|(it, _)| {
            it.header.kind != transition::ActionKind::Pseudo
                && matches!(
                    it.header.operation,
                    Task::Start | Task::Stop | Task::Promote | Task::Demote
                )
        })?;
    let text = format!("the tools predict {} while the DC is idle", action.header.key);
    Some(Violation::of(Checker::Prediction, resource.id.split(':').next()?, text))
}
