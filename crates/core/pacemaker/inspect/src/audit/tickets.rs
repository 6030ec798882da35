//! Recognizes the resources of a standby site, which are meant to wait for a ticket.

use std::collections::BTreeSet;

use sched_model::{Role, RscIdx};
use scheduler::Plan;

use crate::audit::dependencies::{Dependencies, references, resolve};
use crate::audit::report::list;
use crate::audit::section;

/// The top-level resources that need a ticket which this site does not hold.
#[derive(Default)]
pub(crate) struct AwaitingTicket {
    pub(crate) to_start: BTreeSet<RscIdx>,
    pub(crate) to_promote: BTreeSet<RscIdx>,
    /// For each ticket constraint, what the check cannot know at this site.
    pub(crate) not_checked: Vec<String>,
}

impl AwaitingTicket {
    pub(crate) fn find(plan: &Plan) -> Self {
        let (mut found, dependencies) = (Self::default(), Dependencies::mandatory(plan));
        let is_held =
            |name: &str| plan.tickets.get(name).is_some_and(|it| it.granted && !it.standby);
        for constraint in section(&plan.document, "constraints") {
            let Some(ticket) = constraint.attr("ticket").filter(|it| !is_held(it)) else {
                continue;
            };
            let is_promoted = |role| Role::parse(role) == Role::Promoted;
            let only_promotion = match constraint.attr("rsc") {
                Some(_) => is_promoted(constraint.attr("rsc-role")),
                None => constraint.elements().all(|set| is_promoted(set.attr("role"))),
            };
            // That policy also keeps the unpromoted instances from running.
            let only_promotion = only_promotion && constraint.attr("loss-policy") != Some("stop");
            let ids: Vec<&str> = references(constraint).collect();
            for rsc in ids.iter().flat_map(|id| resolve(plan, id)) {
                found.to_promote.insert(rsc);
                let affected = dependencies.closure(rsc).into_iter();
                found.to_start.extend(affected.filter(|it| *it != rsc || !only_promotion));
            }
            found.not_checked.push(format!(
                "whether {} could take over: the ticket {ticket} is not active at this site",
                list(&ids)
            ));
        }
        found
    }
}
