//! Unpacks `rsc_ticket` constraints, and applies those whose ticket is missing.

use ha_xml::NodeRef;
use pcmk_types::score::INFINITY;
use sched_model::report::{ReportKind, WarnOnce};
use sched_model::{Role, RscFlags, RscIdx};

use super::ConstraintUnpacker;
use super::sets::Operands;
use crate::constraints::tickets::ticket_cause;
use crate::constraints::{LossPolicy, TicketConstraint};

impl ConstraintUnpacker<'_> {
    pub(super) fn unpack_ticket(&mut self, xml: NodeRef<'_>) {
        let id = xml.attr("id").unwrap_or_default();
        let Some(ticket) = xml.attr("ticket").filter(|ticket| !ticket.is_empty()) else {
            let text = format!("Ignoring constraint '{id}' without ticket");
            self.cluster.reports.config_error("pcmk__unpack_rsc_ticket", text);
            return;
        };
        if xml.attr("rsc-instance").is_some() {
            self.cluster.reports.warn_once(
                WarnOnce::ColocationInstance,
                "unpack_simple_rsc_ticket",
                || {
                    "Support for rsc-instance is deprecated and will be removed in a future release"
                        .into()
                },
            );
        }
        self.cluster.tickets.entry(ticket.into()).or_default();
        let policy = xml.attr("loss-policy");
        let operands = if xml.child("resource_set").is_some() {
            self.read_sets(xml).map_or(Operands::Invalid, Operands::Sets)
        } else {
            match xml.attr("rsc") {
                None => {
                    let text = format!("Ignoring constraint '{id}' without resource");
                    self.cluster.reports.config_error("unpack_simple_rsc_ticket", text);
                    Operands::Invalid
                }
                Some(name) if self.find_resource(name).is_some() => Operands::Simple,
                Some(name) => {
                    let set = self.side_as_set(name, xml.attr("rsc-role"), false);
                    if set.is_none() {
                        self.report_invalid_reference("unpack_rsc_ticket_tags", xml, name);
                    }
                    set.map_or(Operands::Invalid, |set| Operands::Sets(vec![set]))
                }
            }
        };
        match operands {
            Operands::Invalid => {}
            Operands::Simple => {
                const LOG_FUNCTION: &str = "unpack_simple_rsc_ticket";
                let names = ("rsc", "rsc-instance");
                let Some(rsc) =
                    self.resolve_side(xml, LOG_FUNCTION, names, ReportKind::ConfigError)
                else {
                    return;
                };
                self.add_ticket_constraint(rsc, ticket, xml, (xml.attr("rsc-role"), policy));
            }
            Operands::Sets(sets) => {
                for set in sets {
                    for member in &set.members {
                        let Some(rsc) = self.find_member(&set, member, "unpack_rsc_ticket_set")
                        else {
                            return;
                        };
                        self.add_ticket_constraint(rsc, ticket, xml, (set.role.as_deref(), policy));
                    }
                }
            }
        }
    }

    fn add_ticket_constraint(
        &mut self,
        rsc: RscIdx,
        ticket: &str,
        xml: NodeRef<'_>,
        (role, policy): (Option<&str>, Option<&str>),
    ) {
        if self.rejects_values(xml, None, &[role]) {
            return;
        }
        let role = match self.cluster.parse_role(role) {
            Role::Started => Role::Unknown,
            role => role,
        };
        if policy.is_some_and(|word| word.eq_ignore_ascii_case("fence"))
            && !self.cluster.options.fencing_enabled
        {
            let text = format!(
                "Resetting 'loss-policy' for ticket '{ticket}' to 'stop' because fencing is not \
                 configured"
            );
            self.cluster.reports.config_error("rsc_ticket_new", text);
        }
        let loss_policy = match policy.map(str::to_ascii_lowercase).as_deref() {
            Some("fence") if self.cluster.options.fencing_enabled => LossPolicy::Fence,
            Some("freeze") => LossPolicy::Freeze,
            Some("demote") => LossPolicy::Demote,
            Some("stop" | "fence") => LossPolicy::Stop,
            _ if role == Role::Promoted => LossPolicy::Demote,
            _ => LossPolicy::Stop,
        };
        let constraint =
            TicketConstraint { ticket: ticket.into(), source: xml.id(), role, loss_policy };
        // [SCHED-83] A bundle's promotions are those of its implicit clone.
        let inner = self.cluster.bundled_resource(rsc).filter(|_| self.cluster.verdict.is_planned);
        self.constraints.tickets.add(inner.unwrap_or(rsc), constraint.clone());
        self.apply_ticket(rsc, &constraint);
    }

    /// Bans a resource, or applies the loss policy, unless the ticket is granted and not in
    /// standby.
    fn apply_ticket(&mut self, rsc: RscIdx, constraint: &TicketConstraint) {
        let ticket = self.cluster.tickets.get(&constraint.ticket).cloned().unwrap_or_default();
        if ticket.granted && !ticket.standby {
            return;
        }
        self.cluster.set_cause(|cluster| ticket_cause(cluster, constraint));
        if !self.cluster[rsc].children.is_empty() {
            for child in self.cluster[rsc].children.clone() {
                self.apply_ticket(child, constraint);
            }
            return;
        }
        if !ticket.granted && !self.cluster[rsc].running_on.is_empty() {
            self.apply_loss_policy(rsc, constraint);
        } else if constraint.role != Role::Promoted || constraint.loss_policy == LossPolicy::Stop {
            self.ban_for_ticket(rsc, constraint);
        }
    }

    fn apply_loss_policy(&mut self, rsc: RscIdx, constraint: &TicketConstraint) {
        let role_matches =
            constraint.role == Role::Unknown || constraint.role == self.cluster[rsc].role;
        if let Some(ticket) = self.cluster.tickets.get_mut(&constraint.ticket) {
            ticket.is_missed |= role_matches;
        }
        let policy = constraint.loss_policy;
        if policy == LossPolicy::Stop || role_matches && policy != LossPolicy::Freeze {
            self.constraints.tickets.losers.insert(rsc);
        }
        match constraint.loss_policy {
            LossPolicy::Stop => self.ban_for_ticket(rsc, constraint),
            LossPolicy::Demote => {
                if constraint.role != Role::Promoted {
                    self.ban_for_ticket(rsc, constraint);
                }
            }
            LossPolicy::Fence if role_matches => {
                self.ban_for_ticket(rsc, constraint);
                for node in self.cluster[rsc].running_on.clone() {
                    if !self.cluster.has_only_failed_probe(rsc, node) {
                        self.cluster.fence_node(node, "deadman ticket was lost", false);
                    }
                }
            }
            LossPolicy::Freeze if role_matches && self.cluster.verdict.is_planned => {
                self.frozen.push((rsc, constraint.clone()));
            }
            LossPolicy::Freeze if role_matches => self.freeze(rsc),
            LossPolicy::Fence | LossPolicy::Freeze => {}
        }
    }

    /// [SCHED-133] Freezes the resources that no other lost ticket stops or demotes.
    pub(super) fn apply_freezes(&mut self) {
        for (rsc, constraint) in std::mem::take(&mut self.frozen) {
            self.cluster.set_cause(|cluster| ticket_cause(cluster, &constraint));
            if !self.constraints.tickets.is_lost_by(rsc) {
                if !self.cluster[rsc].is(RscFlags::BLOCKED)
                    && self.cluster[rsc].running_on.len() == 1
                {
                    self.constraints.tickets.only_frozen.insert(rsc);
                }
                self.freeze(rsc);
            } else if constraint.role != Role::Promoted {
                // A mere demotion would leave it managed, so it could restart without the ticket.
                self.ban_for_ticket(rsc, &constraint);
            }
        }
    }

    fn freeze(&mut self, rsc: RscIdx) {
        self.cluster.record_freeze(rsc);
        self.cluster[rsc].flags.remove(RscFlags::MANAGED);
        self.cluster[rsc].flags.insert(RscFlags::BLOCKED);
    }

    /// The assignment of a replica replaces its primitive's scores, so that ban is kept separately.
    fn ban_for_ticket(&mut self, rsc: RscIdx, constraint: &TicketConstraint) {
        self.cluster.add_score_everywhere(rsc, -INFINITY);
        if self.cluster.verdict.is_planned && self.cluster.is_bundled(rsc) {
            self.constraints.tickets.add_ban(rsc, constraint.clone());
        }
    }
}
