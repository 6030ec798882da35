//! Tickets: what runs only where one is granted.

use std::sync::Arc;

use ha_xml::NodeRef;
use pcmk_types::score::INFINITY;
use sched_model::report::{Kind, Once};
use sched_model::{Role, RscFlags, RscIdx};

use super::sets::Named;
use crate::plan::{Plan, TicketLoss, TicketNeed};
use sched_model::Cluster;
use sched_model::reasons::Cause;

impl Plan {
    pub(super) fn unpack_ticket(&mut self, xml: NodeRef<'_>) {
        let id = xml.attr("id").unwrap_or_default();
        let Some(ticket) = xml.attr("ticket").filter(|ticket| !ticket.is_empty()) else {
            let text = format!("Ignoring constraint '{id}' without ticket");
            self.reports.config_error("pcmk__unpack_rsc_ticket", text);
            return;
        };
        if xml.attr("rsc-instance").is_some() {
            self.reports.once(Once::ColocationInstance, "unpack_simple_rsc_ticket", || {
                "Support for rsc-instance is deprecated and will be removed in a future release"
                    .into()
            });
        }
        self.tickets.entry(ticket.into()).or_default();
        let policy = xml.attr("loss-policy");
        let named = if xml.child("resource_set").is_some() {
            self.read_sets(xml).map_or(Named::Nothing, Named::Sets)
        } else {
            match xml.attr("rsc") {
                None => {
                    let text = format!("Ignoring constraint '{id}' without resource");
                    self.reports.config_error("unpack_simple_rsc_ticket", text);
                    Named::Nothing
                }
                Some(name) if self.constrained(name).is_some() => Named::Simple,
                Some(name) => {
                    let set = self.side_as_set(name, xml.attr("rsc-role"), false);
                    if set.is_none() {
                        self.no_such("unpack_rsc_ticket_tags", xml, name);
                    }
                    set.map_or(Named::Nothing, |set| Named::Sets(vec![set]))
                }
            }
        };
        match named {
            Named::Nothing => {}
            Named::Simple => {
                const PLACE: &str = "unpack_simple_rsc_ticket";
                let names = ("rsc", "rsc-instance");
                let Some(rsc) = self.side(xml, PLACE, names, Kind::ConfigError) else { return };
                self.need_ticket(rsc, ticket, xml, (xml.attr("rsc-role"), policy));
            }
            Named::Sets(sets) => {
                for set in sets {
                    for member in &set.members {
                        let Some(rsc) = self.member(&set, member, "unpack_rsc_ticket_set") else {
                            return;
                        };
                        self.need_ticket(rsc, ticket, xml, (set.role.as_deref(), policy));
                    }
                }
            }
        }
    }

    fn need_ticket(
        &mut self,
        rsc: RscIdx,
        ticket: &str,
        xml: NodeRef<'_>,
        (role, policy): (Option<&str>, Option<&str>),
    ) {
        if self.rejects_values(xml, None, &[role]) {
            return;
        }
        let role = match self.role_named(role) {
            Role::Started => Role::Unknown,
            role => role,
        };
        if policy.is_some_and(|word| word.eq_ignore_ascii_case("fence")) && !self.options.fencing {
            let text = format!(
                "Resetting 'loss-policy' for ticket '{ticket}' to 'stop' because fencing is not \
                 configured"
            );
            self.reports.config_error("rsc_ticket_new", text);
        }
        let loss = match policy.map(str::to_ascii_lowercase).as_deref() {
            Some("fence") if self.options.fencing => TicketLoss::Fence,
            Some("freeze") => TicketLoss::Freeze,
            Some("demote") => TicketLoss::Demote,
            Some("stop" | "fence") => TicketLoss::Stop,
            _ if role == Role::Promoted => TicketLoss::Demote,
            _ => TicketLoss::Stop,
        };
        let need = TicketNeed { ticket: ticket.into(), source: xml.id(), role, loss };
        self.of[rsc.at()].tickets.push(need.clone());
        self.apply_ticket(rsc, &need);
    }

    fn apply_ticket(&mut self, rsc: RscIdx, need: &TicketNeed) {
        let ticket = self.tickets.get(&need.ticket).cloned().unwrap_or_default();
        if ticket.granted && !ticket.standby {
            return;
        }
        self.because(|cluster| ticket_cause(cluster, need));
        if !self[rsc].children.is_empty() {
            for child in self[rsc].children.clone() {
                self.apply_ticket(child, need);
            }
            return;
        }
        if !ticket.granted && !self[rsc].running_on.is_empty() {
            self.lose_ticket(rsc, need);
        } else if need.role != Role::Promoted || need.loss == TicketLoss::Stop {
            self.add_score_everywhere(rsc, -INFINITY);
        }
    }

    fn lose_ticket(&mut self, rsc: RscIdx, need: &TicketNeed) {
        let role_matches = need.role == Role::Unknown || need.role == self[rsc].role;
        match need.loss {
            TicketLoss::Stop => self.add_score_everywhere(rsc, -INFINITY),
            TicketLoss::Demote => {
                if need.role != Role::Promoted {
                    self.add_score_everywhere(rsc, -INFINITY);
                }
            }
            TicketLoss::Fence if role_matches => {
                self.add_score_everywhere(rsc, -INFINITY);
                for node in self[rsc].running_on.clone() {
                    self.fence_node(node, "deadman ticket was lost", false);
                }
            }
            TicketLoss::Freeze if role_matches => {
                self[rsc].flags.clear(RscFlags::MANAGED);
                self[rsc].flags.set(RscFlags::BLOCKED);
            }
            TicketLoss::Fence | TicketLoss::Freeze => {}
        }
    }

    /// Without its ticket, nothing of a clone is promoted.
    pub(crate) fn require_promotion_tickets(&mut self, clone: RscIdx) {
        let needs = self.of[clone.at()].tickets.clone();
        for need in needs.iter().filter(|need| need.role == Role::Promoted) {
            let ticket = self.tickets.get(&Arc::clone(&need.ticket));
            if ticket.is_none_or(|ticket| !ticket.granted || ticket.standby) {
                self.because(|cluster| ticket_cause(cluster, need));
                self.add_score_everywhere(clone, -INFINITY);
            }
        }
    }
}

/// What it means that a ticket is missing.
fn ticket_cause(cluster: &Cluster, need: &TicketNeed) -> Cause {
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
