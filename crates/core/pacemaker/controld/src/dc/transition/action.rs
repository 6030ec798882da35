//! The properties of a graph's action that do not depend on the transition's state.

use pcmk_types::Task;
use pcmk_types::boolean::is_true;
use pcmk_types::key::clone_strip;
use sansio::mutant;
use transition::{Action, ActionResource};

/// The node that an action concerns, or an empty string.
pub(crate) fn target(action: &Action) -> &str {
    action.header.node.as_ref().map_or("", |node| &node.name)
}

/// The cluster node whose controller gets an action.
pub(crate) fn router(action: &Action) -> &str {
    action.header.router.as_deref().unwrap_or(target(action))
}

pub(crate) fn is_unfencing(action: &Action) -> bool {
    action.meta("stonith_action").is_some_and(|kind| kind.eq_ignore_ascii_case("on"))
}

pub(crate) fn is_no_wait(action: &Action) -> bool {
    action.meta("op_no_wait").is_some_and(is_true)
}

pub(crate) fn ignores_failure(action: &Action) -> bool {
    action.meta("on_fail").is_some_and(|policy| policy.eq_ignore_ascii_case("ignore"))
}

/// The remote node that an action tries to connect to, if it is a connection's start.
pub(super) fn started_connection(action: &Action) -> Option<&str> {
    let is_start = action.is_connection() && action.header.operation == Task::Start;
    action.resource.as_ref().filter(|_| is_start).map(|resource| &*resource.id)
}

/// The remote node whose connection an action migrates, if it is a connection's `migrate_from`.
pub(super) fn moved_connection(action: &Action) -> Option<&str> {
    let is_move = action.is_connection() && action.header.operation == Task::MigrateFrom;
    action.resource.as_ref().filter(|_| is_move).map(|resource| &*resource.id)
}

/// The name that all instances of a clone share.
pub(super) fn clone_name(resource: &ActionResource) -> String {
    if mutant::active("CTRL-37/weaken") {
        return resource.long_id.as_ref().unwrap_or(&resource.id).to_string();
    }
    clone_strip(&resource.id).to_owned()
}
