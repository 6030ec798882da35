//! The routine work that must interrupt no service, whatever failures the history holds.

use pcmk_types::ocf;
use pcmk_types::options::cluster::{MAINTENANCE_MODE, PLACEMENT_STRATEGY};
use pcmk_types::score::INFINITY;

use super::exemptions::is_unmanaged;
use crate::stacks::whole::generated::case::{Action, Edit, Which};
use crate::stacks::whole::generated::config::{Config, Constraint, Role, Verb};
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
        Action::Edit(Edit::Meta(Which::Id(id), name, _)) => {
            ["is-managed", "maintenance"].contains(name) && !may_move_primary(truth.config(), id)
        }
        Action::Run(..) | Action::StopCluster | Action::Repair => {
            truth.episode.configs.iter().all(|it| it.is_on(&MAINTENANCE_MODE))
                && truth.nodes.values().all(|node| !node.is_suspect)
        }
        // These clear failures.
        Action::Cleanup | Action::Edit(Edit::ChangeInterval(_) | Edit::ChangeReloadable(_)) => {
            !has_lasting_failure(truth)
        }
        _ => false,
    }
}

/// An unmanaged dependent is bound to its node, which can give an optional colocation more weight.
fn may_move_primary(config: &Config, id: &str) -> bool {
    let colocations = config.constraints.iter().filter_map(|constraint| match constraint {
        Constraint::Colocation(it) => Some(it),
        _ => None,
    });
    let member = config.member(id);
    colocations.clone().any(|it| member.is_some_and(|member| member.is_in(&it.rsc)))
        && colocations.into_iter().any(|it| it.score.abs() < INFINITY)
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
