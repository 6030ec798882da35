//! Reads the tickets from a CIB, and formats them.

use ha_xml::{Document, Element, NodeRef};
use pcmk_types::boolean::is_true;
use pcmk_types::number::integer;
use status::tables::GlibHashTable;

use super::error::TicketError;
use crate::times::format_ctime;

#[derive(Clone, Debug, Default)]
pub(super) struct Ticket {
    pub(super) granted: bool,
    standby: bool,
    /// In seconds since the Unix epoch.
    pub(super) last_granted: Option<i64>,
    /// All attributes of its `ticket_state` except the ID.
    pub(super) attributes: GlibHashTable<String>,
}

/// Tickets by ID.
#[derive(Clone, Debug, Default)]
pub(super) struct Tickets(GlibHashTable<Ticket>);

impl Tickets {
    /// The tickets that have a state or that a constraint names.
    pub(super) fn from_cib(cib: &Document) -> Self {
        let root = cib.root();
        let mut tickets = Self::default();
        let sections = root.child("status").into_iter().flat_map(NodeRef::elements);
        let states = sections.filter(|node| node.is("tickets")).flat_map(NodeRef::elements);
        for state in states.filter(|node| node.is("ticket_state")) {
            if let Some(id) = state.xml_id().filter(|id| !id.is_empty()) {
                tickets.0.get_or_insert_with(id, Ticket::default).merge_state(state);
            }
        }
        let constraints = root.child("configuration").and_then(|c| c.child("constraints"));
        let constraints = constraints.into_iter().flat_map(NodeRef::elements);
        for constraint in constraints.filter(|node| node.is("rsc_ticket")) {
            let ticket = constraint.attr("ticket").filter(|name| !name.is_empty());
            if let (Some(ticket), Some(_)) = (ticket, constraint.xml_id()) {
                tickets.0.get_or_insert_with(ticket, Ticket::default);
            }
        }
        tickets
    }

    pub(super) fn get(&self, name: &str) -> Option<&Ticket> {
        self.0.get(name)
    }

    pub(super) fn require(&self, id: &str) -> Result<&Ticket, TicketError> {
        self.get(id).ok_or_else(|| TicketError::NoSuchTicket(id.to_owned()))
    }

    /// Iterates in the order in which Pacemaker lists tickets.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&str, &Ticket)> {
        self.0.iter()
    }
}

impl Ticket {
    /// If a ticket has several states, the attributes of later ones take precedence.
    fn merge_state(&mut self, state: NodeRef<'_>) {
        for attr in state.attrs().filter(|attr| attr.name != "id") {
            self.attributes.insert(attr.name, attr.value.to_owned());
        }
        let is_set = |name| self.attributes.get(name).is_some_and(|value| is_true(value.as_str()));
        (self.granted, self.standby) = (is_set("granted"), is_set("standby"));
        if let Some(value) = self.attributes.get("last-granted") {
            self.last_granted = Some(number_or_zero(value));
        }
    }

    /// The ticket's line in text output. With `details`, it has all attributes.
    pub(super) fn to_line(&self, id: &str, details: bool) -> String {
        let standby = if self.standby { "[standby]" } else { "         " };
        let mut line = format!("{id}\t{} {standby}", self.status());
        if details && !self.attributes.is_empty() {
            let format_attribute = |(name, value): (&str, &String)| match name {
                "last-granted" | "expires" => {
                    format!("{name}='{}'", format_ctime(number_or_zero(value)))
                }
                cib_status::LEASE_END if value != "0" => {
                    format!("{name}='{}'", format_ctime(number_or_zero(value)))
                }
                _ => format!("{name}={value}"),
            };
            let attributes: Vec<String> = self.attributes.iter().map(format_attribute).collect();
            line.push_str(&format!(" ({})", attributes.join(", ")));
        } else if let Some(time) = self.last_granted_text() {
            line.push_str(&format!(" last-granted='{time}'"));
        }
        line
    }

    /// The ticket in XML output, which is the same with and without `--details`.
    pub(super) fn to_element(&self, id: &str) -> Element {
        let element = Element::new("ticket")
            .with("id", id)
            .with("status", self.status())
            .flag("standby", self.standby)
            .with_opt("last-granted", self.last_granted_text());
        let reserved = ["status", "standby", "last-granted", "expires"];
        let others = self.attributes.iter().filter(|(name, _)| !reserved.contains(name));
        others.fold(element, |element, (name, value)| element.with(name.to_owned(), value))
    }

    fn status(&self) -> &'static str {
        if self.granted { "granted" } else { "revoked" }
    }

    /// A negative time means that the ticket has never been granted.
    fn last_granted_text(&self) -> Option<String> {
        self.last_granted.filter(|time| *time > -1).map(format_ctime)
    }
}

/// Parses the leading digits of an attribute's value.
fn number_or_zero(text: &str) -> i64 {
    integer(text).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_leading_integer_is_parsed() {
        for (text, expected) in
            [("12", 12), (" -3x", -3), ("", 0), ("x", 0), ("99999999999999999999", 0)]
        {
            assert_eq!(number_or_zero(text), expected, "{text}");
        }
    }
}
