//! The table of ticket constraints.

use std::collections::BTreeMap;
use std::sync::Arc;

use ha_xml::NodeId;
use sched_model::reasons::Cause;
use sched_model::{Cluster, Role, RscIdx};

/// The ticket constraints of each resource that has any.
#[derive(Debug, Default)]
pub(crate) struct TicketNeeds {
    by_resource: BTreeMap<RscIdx, Vec<TicketNeed>>,
}

impl TicketNeeds {
    pub(super) fn add(&mut self, rsc: RscIdx, need: TicketNeed) {
        self.by_resource.entry(rsc).or_default().push(need);
    }

    pub(crate) fn of(&self, rsc: RscIdx) -> &[TicketNeed] {
        self.by_resource.get(&rsc).map_or(&[], Vec::as_slice)
    }
}

/// What it means that a ticket is missing.
pub(crate) fn ticket_cause(cluster: &Cluster, need: &TicketNeed) -> Cause {
    let id = cluster.document.node(need.source).attr("id").unwrap_or_default();
    let ticket = &need.ticket;
    let is_granted = cluster.tickets.get(ticket).is_some_and(|ticket| ticket.granted);
    let (state, remedy) = if is_granted {
        ("in standby", format!("To use the ticket, run `crm_ticket --activate -t {ticket}`."))
    } else {
        ("not granted", format!("Grant ticket {ticket} to this site if no other site holds it."))
    };
    let text = format!("it needs ticket {ticket}, which is {state}");
    Cause::new("ticket", text).from(id).with_remedy(remedy)
}

/// What happens to a resource that has lost its ticket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TicketLoss {
    /// It is stopped.
    Stop,
    /// It is demoted.
    Demote,
    /// Its nodes are fenced.
    Fence,
    /// Nothing.
    Freeze,
}

/// A resource that depends on a ticket.
#[derive(Debug, Clone)]
pub(crate) struct TicketNeed {
    /// The ticket.
    pub(crate) ticket: Arc<str>,
    /// The constraint that says so.
    pub(crate) source: NodeId,
    /// The role that needs it.
    pub(crate) role: Role,
    /// What its loss leads to.
    pub(crate) loss: TicketLoss,
}
