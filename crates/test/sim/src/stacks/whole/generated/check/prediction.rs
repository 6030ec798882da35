//! Checks the answer of `crm_simulate --live-check`: while the DC is idle, it must predict no
//! action. The scheduler is the subject of this check.

use pcmk_types::Task;
use scheduler::Plan;

use super::{Checker, Violation};

pub(super) fn check(plan: &Plan) -> Option<Violation> {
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
