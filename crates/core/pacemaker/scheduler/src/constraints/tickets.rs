//! The table of ticket constraints.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ha_xml::NodeId;
use sched_model::reasons::Cause;
use sched_model::{Cluster, Role, RscIdx};

/// The ticket constraints of each resource that has any.
#[derive(Debug, Default)]
pub(crate) struct TicketConstraints {
    by_resource: BTreeMap<RscIdx, Vec<TicketConstraint>>,
    /// [SCHED-83] The primitives in bundles that a missing ticket bans.
    bans: BTreeMap<RscIdx, TicketConstraint>,
    /// The active primitives that must stop or be demoted because a ticket is not granted.
    pub(super) losers: BTreeSet<RscIdx>,
    /// [SCHED-147] The frozen primitives that are blocked for no other reason.
    pub(super) only_frozen: BTreeSet<RscIdx>,
}

impl TicketConstraints {
    pub(super) fn add(&mut self, rsc: RscIdx, constraint: TicketConstraint) {
        self.by_resource.entry(rsc).or_default().push(constraint);
    }

    pub(super) fn add_ban(&mut self, rsc: RscIdx, constraint: TicketConstraint) {
        self.bans.insert(rsc, constraint);
    }

    pub(crate) fn is_lost_by(&self, rsc: RscIdx) -> bool {
        self.losers.contains(&rsc)
    }

    pub(crate) fn is_only_frozen(&self, rsc: RscIdx) -> bool {
        self.only_frozen.contains(&rsc)
    }

    pub(crate) fn ban_of(&self, rsc: RscIdx) -> Option<&TicketConstraint> {
        self.bans.get(&rsc)
    }

    pub(crate) fn of(&self, rsc: RscIdx) -> &[TicketConstraint] {
        self.by_resource.get(&rsc).map_or(&[], Vec::as_slice)
    }
}

/// The cause of a ban because a ticket is not granted or is in standby.
pub(crate) fn ticket_cause(cluster: &Cluster, constraint: &TicketConstraint) -> Cause {
    let id = cluster.document.node(constraint.source).attr("id").unwrap_or_default();
    let ticket = &constraint.ticket;
    let is_granted = cluster.tickets.get(ticket).is_some_and(|ticket| ticket.granted);
    let (state, remedy) = if is_granted {
        ("in standby", format!("To use the ticket, run `crm_ticket --activate -t {ticket}`."))
    } else {
        ("not granted", format!("Grant ticket {ticket} to this site if no other site holds it."))
    };
    let text = format!("it needs ticket {ticket}, which is {state}");
    Cause::new("ticket", text).with_config_origin(id).with_remedy(remedy)
}

/// The `loss-policy`: what happens to an active resource when its ticket is revoked.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LossPolicy {
    Stop,
    Demote,
    /// The nodes on which the resource is active are fenced.
    Fence,
    /// The resource stays as it is, and is no longer managed.
    Freeze,
}

/// A resource's dependency on a ticket.
#[derive(Debug, Clone)]
pub(crate) struct TicketConstraint {
    pub(crate) ticket: Arc<str>,
    /// The `rsc_ticket` element.
    pub(crate) source: NodeId,
    /// The role that needs the ticket. `Role::Unknown` matches any role.
    pub(crate) role: Role,
    pub(crate) loss_policy: LossPolicy,
}
