//! Checks the answer of `crm_simulate --live-check`: while the DC is idle, it must predict no
//! action. The scheduler is the subject of this check, and no other checker uses it.

use pcmk_types::Task;
use sched_model::{Cluster, UnpackOptions};
use scheduler::{Plan, ScoreLogOptions};

use super::{Checker, Partition, Violation};
use crate::World;

pub(super) fn check(partition: &Partition<'_>, world: &World) -> Option<Violation> {
    let clock = world.clock(partition.dc);
    let view = UnpackOptions {
        now: clock.wall.0 / 1_000_000_000,
        utc_offset_s: clock.utc_offset_s,
        patterns: Some(&system_libs::regex::PosixMatcher),
        ..UnpackOptions::default()
    };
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
