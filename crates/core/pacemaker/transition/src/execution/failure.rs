//! [TRANS-11] What may still run after a failure or an abort.
//!
//! The scheduler gives infinite priority to a clone's post-notifications and the pseudo-events
//! before them, so that instances are notified even if an action fails. It also copies a resource's
//! `priority` to its synapses, so the number alone does not show that a synapse is harmless.

use pcmk_types::Task;
use pcmk_types::score::INFINITY;
use sansio::mutant;

use crate::graph::{Action, ActionKind, Synapse};

/// The priority that is compared with an abort's.
pub(super) fn effective_priority(synapse: &Synapse) -> i32 {
    if synapse.priority < INFINITY || is_harmless(synapse) {
        synapse.priority
    } else {
        INFINITY - 1
    }
}

/// Whether a failed action satisfies an input of this synapse.
pub(super) fn satisfies_input(failed: &Action, synapse: &Synapse) -> bool {
    // The notification after a fencing informs a clone that the target's instance has stopped,
    // which is not true if the fencing failed.
    effective_priority(synapse) >= INFINITY
        && (!is_fencing(failed) || mutant::active("TRANS-11/remove"))
}

/// Whether a synapse may fire although a failed action precedes it, directly or not.
pub(super) fn may_follow(synapse: &Synapse) -> bool {
    is_harmless(synapse) || mutant::active("TRANS-11/weaken")
}

/// Whether a synapse changes no resource or node. A guest node's fencing is a pseudo-event, but
/// the controller records the guest as down.
fn is_harmless(synapse: &Synapse) -> bool {
    let changes_nothing = |action: &Action| match action.header.kind {
        ActionKind::Pseudo => !is_fencing(action),
        ActionKind::Resource => {
            action.header.operation == Task::Notify && action.meta("notify_type") != Some("pre")
        }
        ActionKind::Cluster => false,
    };
    synapse.actions.iter().all(changes_nothing) || mutant::active("TRANS-11/remove")
}

fn is_fencing(action: &Action) -> bool {
    action.header.operation.eq_ignore_case(&Task::Stonith)
}
