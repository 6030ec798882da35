//! Tickets: what runs only where one is granted.

use ha_xml::NodeRef;
use pcmk_types::score::INFINITY;
use sched_model::report::{Kind, Once};
use sched_model::{Role, RscFlags, RscIdx};

use super::ConstraintUnpacker;
use super::sets::Named;
use crate::constraints::tickets::ticket_cause;
use crate::constraints::{TicketLoss, TicketNeed};

impl ConstraintUnpacker<'_> {
    pub(super) fn unpack_ticket(&mut self, xml: NodeRef<'_>) {
        let id = xml.attr("id").unwrap_or_default();
        let Some(ticket) = xml.attr("ticket").filter(|ticket| !ticket.is_empty()) else {
            let text = format!("Ignoring constraint '{id}' without ticket");
            self.cluster.reports.config_error("pcmk__unpack_rsc_ticket", text);
            return;
        };
        if xml.attr("rsc-instance").is_some() {
            self.cluster.reports.once(Once::ColocationInstance, "unpack_simple_rsc_ticket", || {
                "Support for rsc-instance is deprecated and will be removed in a future release"
                    .into()
            });
        }
        self.cluster.tickets.entry(ticket.into()).or_default();
        let policy = xml.attr("loss-policy");
        let named = if xml.child("resource_set").is_some() {
            self.read_sets(xml).map_or(Named::Nothing, Named::Sets)
        } else {
            match xml.attr("rsc") {
                None => {
                    let text = format!("Ignoring constraint '{id}' without resource");
                    self.cluster.reports.config_error("unpack_simple_rsc_ticket", text);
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
        let role = match self.cluster.role_named(role) {
            Role::Started => Role::Unknown,
            role => role,
        };
        if policy.is_some_and(|word| word.eq_ignore_ascii_case("fence"))
            && !self.cluster.options.fencing
        {
            let text = format!(
                "Resetting 'loss-policy' for ticket '{ticket}' to 'stop' because fencing is not \
                 configured"
            );
            self.cluster.reports.config_error("rsc_ticket_new", text);
        }
        let loss = match policy.map(str::to_ascii_lowercase).as_deref() {
            Some("fence") if self.cluster.options.fencing => TicketLoss::Fence,
            Some("freeze") => TicketLoss::Freeze,
            Some("demote") => TicketLoss::Demote,
            Some("stop" | "fence") => TicketLoss::Stop,
            _ if role == Role::Promoted => TicketLoss::Demote,
            _ => TicketLoss::Stop,
        };
        let need = TicketNeed { ticket: ticket.into(), source: xml.id(), role, loss };
        self.constraints.ticket_needs.add(rsc, need.clone());
        self.apply_ticket(rsc, &need);
    }

    fn apply_ticket(&mut self, rsc: RscIdx, need: &TicketNeed) {
        let ticket = self.cluster.tickets.get(&need.ticket).cloned().unwrap_or_default();
        if ticket.granted && !ticket.standby {
            return;
        }
        self.cluster.because(|cluster| ticket_cause(cluster, need));
        if !self.cluster[rsc].children.is_empty() {
            for child in self.cluster[rsc].children.clone() {
                self.apply_ticket(child, need);
            }
            return;
        }
        if !ticket.granted && !self.cluster[rsc].running_on.is_empty() {
            self.lose_ticket(rsc, need);
        } else if need.role != Role::Promoted || need.loss == TicketLoss::Stop {
            self.cluster.add_score_everywhere(rsc, -INFINITY);
        }
    }

    fn lose_ticket(&mut self, rsc: RscIdx, need: &TicketNeed) {
        let role_matches = need.role == Role::Unknown || need.role == self.cluster[rsc].role;
        match need.loss {
            TicketLoss::Stop => self.cluster.add_score_everywhere(rsc, -INFINITY),
            TicketLoss::Demote => {
                if need.role != Role::Promoted {
                    self.cluster.add_score_everywhere(rsc, -INFINITY);
                }
            }
            TicketLoss::Fence if role_matches => {
                self.cluster.add_score_everywhere(rsc, -INFINITY);
                for node in self.cluster[rsc].running_on.clone() {
                    self.cluster.fence_node(node, "deadman ticket was lost", false);
                }
            }
            TicketLoss::Freeze if role_matches => {
                self.cluster[rsc].flags.clear(RscFlags::MANAGED);
                self.cluster[rsc].flags.set(RscFlags::BLOCKED);
            }
            TicketLoss::Fence | TicketLoss::Freeze => {}
        }
    }
}
