//! The "Tickets" section, for multi-site clusters.

use ha_xml::NodeRef;
use sched_model::Cluster;

use crate::Element;
use crate::output_item::OutputItem;
use crate::report::StatusReport;
use crate::tables::GlibHashTable;

/// The attributes of a `ticket_state` element, in upstream's order.
struct TicketState {
    attributes: GlibHashTable<String>,
}

/// All tickets in upstream's order. Those that only constraints name are inserted last.
fn all_tickets(cluster: &Cluster) -> GlibHashTable<TicketState> {
    let root = cluster.document.root();
    let mut tickets = GlibHashTable::<TicketState>::default();
    let sections = root.child("status").into_iter().flat_map(NodeRef::elements);
    let states = sections.filter(|section| section.is("tickets")).flat_map(NodeRef::elements);
    for state in states.filter(|state| state.is("ticket_state")) {
        let Some(id) = state.attr("id").filter(|id| !id.is_empty()) else { continue };
        let ticket_state =
            tickets.get_or_insert_with(id, || TicketState { attributes: GlibHashTable::default() });
        for attribute in state.attrs().filter(|attribute| attribute.name != "id") {
            ticket_state.attributes.insert(attribute.name, attribute.value.to_owned());
        }
    }
    let constraints = root.child("configuration").and_then(|config| config.child("constraints"));
    let constraints = constraints.into_iter().flat_map(NodeRef::elements);
    for constraint in constraints.filter(|constraint| constraint.is("rsc_ticket")) {
        let name = constraint.attr("ticket").filter(|name| cluster.tickets.contains_key(*name));
        if let Some(name) = name {
            tickets
                .get_or_insert_with(name, || TicketState { attributes: GlibHashTable::default() });
        }
    }
    tickets
}

impl StatusReport<'_> {
    /// The section, or nothing if there are no tickets.
    pub(crate) fn tickets(&self, cluster: &Cluster) -> Vec<OutputItem> {
        let tickets = all_tickets(cluster);
        let lines = tickets.iter().map(|(name, _)| {
            let ticket = cluster.tickets.get(name).cloned().unwrap_or_default();
            let state = if ticket.granted { "granted" } else { "revoked" };
            let standby = if ticket.standby { " [standby]" } else { "" };
            let granted = ticket.last_granted.map_or(String::new(), |when| {
                format!(" last-granted=\"{}\"", (self.formatters.ctime)(when))
            });
            OutputItem::item(format!("{name}\t{state}{standby}{granted}"))
        });
        let lines: Vec<OutputItem> = lines.collect();
        if lines.is_empty() { lines } else { vec![OutputItem::list("Tickets", lines)] }
    }

    /// As [`Self::tickets`], in XML.
    pub(crate) fn tickets_xml(&self, cluster: &Cluster) -> Option<Element> {
        let tickets = all_tickets(cluster);
        let element = |(name, ticket_state): (&str, &TicketState)| {
            let ticket = cluster.tickets.get(name).cloned().unwrap_or_default();
            let granted = ticket.last_granted.map(|when| (self.formatters.ctime)(when));
            let mut element = Element::new("ticket")
                .with("id", name)
                .with("status", if ticket.granted { "granted" } else { "revoked" })
                .flag("standby", ticket.standby)
                .with_opt("last-granted", granted);
            let reserved = ["last-granted", "expires", "standby", "id", "status"];
            if self.show.has_newer_api(cluster) {
                let more =
                    ticket_state.attributes.iter().filter(|(name, _)| !reserved.contains(name));
                element = more
                    .fold(element, |element, (name, value)| element.with(name.to_owned(), value));
            }
            element
        };
        let elements: Vec<Element> = tickets.iter().map(element).collect();
        (!elements.is_empty()).then(|| Element::new("tickets").with_children(elements))
    }
}
