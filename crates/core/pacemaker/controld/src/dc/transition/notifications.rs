//! [CLAIM-10] Whether a transition has left instances waiting for post-notifications.

use std::collections::BTreeSet;

use pcmk_types::Task;
use pcmk_types::boolean::is_true;
use pcmk_types::key::clone_strip;
use transition::{ActionKind, GraphExecution};

/// Whether a notification was not executed, or an announced action had no post-notification.
pub(super) fn are_incomplete(execution: &GraphExecution) -> bool {
    let (mut announced, mut concluded) = (BTreeSet::new(), BTreeSet::new());
    for (at, action) in execution.actions().filter(|(_, it)| it.header.kind == ActionKind::Resource)
    {
        let Some(rsc) = action.resource.as_ref().map(|it| clone_strip(&it.id)) else { continue };
        let task = action.meta("notify_operation").map_or(Task::Start, Task::from);
        match action.header.operation {
            Task::Notify if !execution.is_confirmed(at) || execution.is_failed(at) => return true,
            Task::Notify if action.meta("notify_type") == Some("post") => {
                concluded.insert((rsc, task))
            }
            Task::Notify => announced.insert((rsc, task)),
            Task::Start if action.meta("notify").is_some_and(is_true) => {
                announced.insert((rsc, task))
            }
            _ => continue,
        };
    }
    !announced.is_subset(&concluded)
}
