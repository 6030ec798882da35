//! The commands that show tickets and their constraints.

use ha_xml::{Document, Element, Form, NodeRef};
use pcmk_types::codes::ReturnCode;

use super::error::TicketError;
use super::options::{CrmTicketArgs, ListStyle};
use super::tickets::{Ticket, Tickets};
use crate::cib_source::{CibSource, query_xpath};
use crate::errno::ENXIO;
use crate::output::Output;

/// Lists one ticket, or all.
pub(super) fn list(
    id: Option<&str>,
    style: ListStyle,
    tickets: &Tickets,
    output: &mut Output,
) -> Result<(), TicketError> {
    let selected: Vec<(&str, &Ticket)> = match id {
        Some(id) => vec![(id, tickets.require(id)?)],
        None => tickets.iter().collect(),
    };
    for (id, ticket) in &selected {
        match style {
            ListStyle::Raw => output.line(id),
            ListStyle::Info => output.line(&ticket.to_line(id, false)),
            ListStyle::Details => output.line(&ticket.to_line(id, true)),
        }
    }
    if !selected.is_empty() {
        let elements = selected.into_iter().map(|(id, ticket)| ticket.to_element(id));
        output.element(Element::new("tickets").with_children(elements));
    }
    Ok(())
}

pub(super) fn print_attribute(
    args: &CrmTicketArgs,
    name: &str,
    tickets: &Tickets,
    output: &mut Output,
) -> Result<(), TicketError> {
    let ticket = args.ticket.as_deref().ok_or(TicketError::NoTicketIdForGet)?;
    let value = tickets.get(ticket).and_then(|ticket| ticket.attributes.get(name));
    let value = value.or(args.default.as_ref()).ok_or(TicketError::Silent(ENXIO.exit()))?;
    output.line(value);
    let attribute = Element::new("attribute").with("name", name).with("value", value);
    let ticket = Element::new("ticket").with("id", ticket).child(attribute);
    output.element(Element::new("tickets").child(ticket));
    Ok(())
}

pub(super) fn print_state_xml(
    ticket: Option<&str>,
    cib: &mut CibSource,
    output: &mut Output,
) -> Result<(), TicketError> {
    let found = find_state(ticket, cib, output).map_err(TicketError::QueryState)?;
    output.text(&format!("State XML:\n\n{}", found.to_text(Form::FORMATTED)));
    let elements = matches(&found, "ticket_state").map(|state| shallow_copy("ticket", state));
    output.element(Element::new("tickets").with_children(elements));
    Ok(())
}

pub(super) fn print_constraints(
    ticket: Option<&str>,
    cib: &mut CibSource,
    output: &mut Output,
) -> Result<(), TicketError> {
    let predicate = ticket.map(|id| format!("[@ticket=\"{id}\"]")).unwrap_or_default();
    let found = query_xpath(cib, &format!("//cib/configuration/constraints/rsc_ticket{predicate}"));
    let found = found.map_err(TicketError::QueryConstraints)?;
    output.text(&format!("Constraints XML:\n\n{}", found.to_text(Form::FORMATTED)));
    let attr = |node: NodeRef<'_>, name| node.attr(name).unwrap_or_default().to_owned();
    let tickets = matches(&found, "rsc_ticket").map(|constraint| {
        let constraints = Element::new("constraints").child(deep_copy(constraint));
        Element::new("ticket").with("id", attr(constraint, "ticket")).child(constraints)
    });
    output.element(Element::new("tickets").with_children(tickets));
    // The API schema requires the resources that the constraints refer to in the same document.
    let resources = matches(&found, "rsc_ticket")
        .map(|constraint| Element::new("resource").with("id", attr(constraint, "rsc")));
    output.element(Element::new("resources").with_children(resources));
    Ok(())
}

/// Queries one ticket's `ticket_state`, or the whole `tickets` element. Prints a note if a ticket
/// has several states.
pub(super) fn find_state(
    ticket: Option<&str>,
    cib: &mut CibSource,
    output: &mut Output,
) -> Result<Document, ReturnCode> {
    let step = ticket.map(|id| {
        let quote = if id.contains('"') { '\'' } else { '"' };
        format!("/ticket_state[@id={quote}{id}{quote}]")
    });
    let step = step.unwrap_or_default();
    let found = query_xpath(cib, &format!("/cib/status/tickets{step}"))?;
    if let Some(id) = ticket.filter(|_| found.root().first_child().is_some()) {
        output.line(&format!("Multiple ticket_states match ticket_id={id}"));
    }
    Ok(found)
}

/// The elements with this name in the result of a query: its root, or the root's children.
pub(super) fn matches<'a>(
    found: &'a Document,
    name: &'static str,
) -> impl Iterator<Item = NodeRef<'a>> {
    let root = found.root();
    let single = root.is(name).then_some(root);
    single.into_iter().chain(root.elements().filter(move |node| node.is(name)))
}

/// An element with a new name and the attributes of `node`.
fn shallow_copy(name: &str, node: NodeRef<'_>) -> Element {
    node.attrs().fold(Element::new(name.to_owned()), |element, attr| {
        element.with(attr.name.to_owned(), attr.value)
    })
}

fn deep_copy(node: NodeRef<'_>) -> Element {
    shallow_copy(node.name(), node).with_children(node.elements().map(deep_copy))
}
