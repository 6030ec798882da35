//! Tickets of clusters on several sites.

use ha_xml::NodeRef;
use sched_model::Cluster;

use crate::Element;
use crate::entry::Entry;
use crate::report::Report;
use crate::tables::Table;

/// A ticket: what the status says of it, in the reference's order.
struct Told {
    attributes: Table<String>,
}

/// All tickets, those that only constraints name behind the others, in the
/// reference's order.
fn all(cluster: &Cluster) -> Table<Told> {
    let root = cluster.document.root();
    let mut tickets = Table::<Told>::default();
    let sections = root.child("status").into_iter().flat_map(NodeRef::elements);
    let states = sections.filter(|section| section.is("tickets")).flat_map(NodeRef::elements);
    for state in states.filter(|state| state.is("ticket_state")) {
        let Some(id) = state.attr("id").filter(|id| !id.is_empty()) else { continue };
        let told = tickets.get_or_insert_with(id, || Told { attributes: Table::default() });
        for attribute in state.attrs().filter(|attribute| attribute.name != "id") {
            told.attributes.insert(attribute.name, attribute.value.to_owned());
        }
    }
    let constraints = root.child("configuration").and_then(|config| config.child("constraints"));
    let constraints = constraints.into_iter().flat_map(NodeRef::elements);
    for needed in constraints.filter(|constraint| constraint.is("rsc_ticket")) {
        let name = needed.attr("ticket").filter(|name| cluster.tickets.contains_key(*name));
        if let Some(name) = name {
            tickets.get_or_insert_with(name, || Told { attributes: Table::default() });
        }
    }
    tickets
}

impl Report<'_> {
    /// The tickets; nothing where there are none.
    pub(crate) fn tickets(&self, cluster: &Cluster) -> Vec<Entry> {
        let tickets = all(cluster);
        let lines = tickets.iter().map(|(name, _)| {
            let ticket = cluster.tickets.get(name).cloned().unwrap_or_default();
            let state = if ticket.granted { "granted" } else { "revoked" };
            let standby = if ticket.standby { " [standby]" } else { "" };
            let granted = ticket.last_granted.map_or(String::new(), |when| {
                format!(" last-granted=\"{}\"", (self.clock.ctime)(when))
            });
            Entry::item(format!("{name}\t{state}{standby}{granted}"))
        });
        let lines: Vec<Entry> = lines.collect();
        if lines.is_empty() { lines } else { vec![Entry::list("Tickets", lines)] }
    }

    /// The same as XML.
    pub(crate) fn tickets_xml(&self, cluster: &Cluster) -> Option<Element> {
        let tickets = all(cluster);
        let element = |(name, told): (&str, &Told)| {
            let ticket = cluster.tickets.get(name).cloned().unwrap_or_default();
            let granted = ticket.last_granted.map(|when| (self.clock.ctime)(when));
            let mut element = Element::new("ticket")
                .with("id", name)
                .with("status", if ticket.granted { "granted" } else { "revoked" })
                .flag("standby", ticket.standby)
                .with_opt("last-granted", granted);
            let known = ["last-granted", "expires", "standby", "id", "status"];
            if self.show.has_newer_api(cluster) {
                let more = told.attributes.iter().filter(|(name, _)| !known.contains(name));
                element = more
                    .fold(element, |element, (name, value)| element.with(name.to_owned(), value));
            }
            element
        };
        let elements: Vec<Element> = tickets.iter().map(element).collect();
        (!elements.is_empty()).then(|| Element::new("tickets").with_children(elements))
    }
}
