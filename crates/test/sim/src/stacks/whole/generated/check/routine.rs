//! The routine work that must interrupt no service, whatever failures the history holds.

use pcmk_types::ocf;
use pcmk_types::options::cluster::{MAINTENANCE_MODE, PLACEMENT_STRATEGY};
use pcmk_types::score::INFINITY;

use super::exemptions::is_unmanaged;
use crate::stacks::whole::generated::case::{Action, Edit};
use crate::stacks::whole::generated::config::{Constraint, Role, Verb};
use crate::stacks::whole::generated::truth::Truth;

/// Whether a settled cluster has no reason to move or recover a service later. The recovery of an
/// unmanaged or ignored resource is only postponed, and an expiring failure can make a node available.
pub(in crate::stacks::whole::generated) fn is_stable(truth: &Truth) -> bool {
    let config = truth.config();
    let expires = config.members().any(|it| it.meta("failure-timeout").is_some());
    truth.instances.values().all(|it| it.serves(Role::Started))
        && config.members().all(|it| !is_unmanaged(truth, it))
        && config.nodes.values().all(|node| !node.attributes.contains_key("maintenance"))
        && config.property(&PLACEMENT_STRATEGY) == "default"
        && !(expires && has_lasting_failure(truth))
}

pub(in crate::stacks::whole::generated) fn is_routine(truth: &Truth, action: &Action) -> bool {
    match action {
        Action::SetAttribute | Action::ExpectNoStop => true,
        Action::Edit(Edit::Property(name, _)) => *name == MAINTENANCE_MODE.name(),
        // An unmanaged resource is bound to its node, which changes the weight of a preference.
        Action::Edit(Edit::Meta(_, name, _)) => {
            let is_optional = |it: &Constraint| matches!(it, Constraint::Colocation(it) if it.score.abs() < INFINITY);
            ["is-managed", "maintenance"].contains(name)
                && !truth.config().constraints.iter().any(is_optional)
        }
        // These clear failures.
        Action::Cleanup | Action::Edit(Edit::ChangeInterval(_) | Edit::ChangeReloadable(_)) => {
            !has_lasting_failure(truth)
        }
        _ => false,
    }
}

/// Whether a failure may keep a resource off a node or out of a role until it is cleared.
fn has_lasting_failure(truth: &Truth) -> bool {
    let mut failures = truth.failures.iter();
    truth.nodes.values().any(|node| node.may_have_lost_results)
        || failures.any(|failure| {
            truth.config().member(&failure.rsc).is_none_or(|member| {
                failure.verb != Verb::Monitor
                    || ![ocf::UNKNOWN_ERROR, ocf::NOT_RUNNING].contains(&failure.code)
                    || member.meta("migration-threshold").is_some()
                    || member.op_values("on-fail").any(|it| !["restart", "ignore"].contains(&it))
            })
        })
}
