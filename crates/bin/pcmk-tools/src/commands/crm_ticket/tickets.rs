//! The tickets that a CIB knows.

use ha_xml::{Document, NodeRef};
use pcmk_types::boolean::is_true;
use pcmk_types::number::integer;

use crate::tables::GlibHashTable;
use crate::times::like_ctime;
use ha_xml::Element;

/// What is known of a ticket.
#[derive(Clone, Debug, Default)]
pub(super) struct Ticket {
    pub(super) granted: bool,
    standby: bool,
    /// Seconds since 1970.
    last_granted: Option<i64>,
    /// All attributes but the id.
    pub(super) state: GlibHashTable<String>,
}

/// Tickets by name.
#[derive(Clone, Debug, Default)]
pub(super) struct Tickets(GlibHashTable<Ticket>);

impl Tickets {
    /// Those that have a state, and those that constraints name.
    pub(super) fn of(cib: &Document) -> Self {
        let root = cib.root();
        let mut tickets = Self::default();
        let sections = root.child("status").into_iter().flat_map(NodeRef::elements);
        let states = sections.filter(|node| node.is("tickets")).flat_map(NodeRef::elements);
        for state in states.filter(|node| node.is("ticket_state")) {
            if let Some(id) = state.xml_id().filter(|id| !id.is_empty()) {
                tickets.0.get_or_insert_with(id, Ticket::default).learn(state);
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

    /// All, as the reference lists them.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&str, &Ticket)> {
        self.0.iter()
    }
}

impl Ticket {
    fn learn(&mut self, state: NodeRef<'_>) {
        for attr in state.attrs().filter(|attr| attr.name != "id") {
            self.state.insert(attr.name, attr.value.to_owned());
        }
        let is_set = |name: &str| self.state.get(name).is_some_and(|value| is_true(value.as_str()));
        (self.granted, self.standby) = (is_set("granted"), is_set("standby"));
        if let Some(value) = self.state.get("last-granted") {
            self.last_granted = Some(number(value));
        }
    }
}

/// A line about a ticket.
pub(super) fn line(name: &str, ticket: &Ticket, details: bool) -> String {
    let granted = if ticket.granted { "granted" } else { "revoked" };
    let standby = if ticket.standby { "[standby]" } else { "         " };
    let mut line = format!("{name}\t{granted} {standby}");
    if details && !ticket.state.is_empty() {
        let part = |(name, value): (&str, &String)| match name {
            "last-granted" | "expires" => format!("{name}='{}'", like_ctime(number(value))),
            _ => format!("{name}={value}"),
        };
        let parts: Vec<String> = ticket.state.iter().map(part).collect();
        line.push_str(&format!(" ({})", parts.join(", ")));
    } else if let Some(time) = ticket.last_granted.filter(|time| *time > -1) {
        line.push_str(&format!(" last-granted='{}'", like_ctime(time)));
    }
    line.push('\n');
    line
}

/// The same for programs: all that is known, whatever was asked.
pub(super) fn element(name: &str, ticket: &Ticket) -> Element {
    let granted_at = ticket.last_granted.filter(|time| *time > -1).map(like_ctime);
    let element = Element::new("ticket")
        .with("id", name)
        .with("status", if ticket.granted { "granted" } else { "revoked" })
        .flag("standby", ticket.standby)
        .with_opt("last-granted", granted_at.as_deref());
    let told = ["status", "standby", "last-granted", "expires"];
    let more = ticket.state.iter().filter(|(name, _)| !told.contains(name));
    more.fold(element, |element, (name, value)| element.with(name.to_owned(), value))
}

/// The number that a text is, 0 if it is none.
fn number(text: &str) -> i64 {
    integer(text).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_read_as_far_as_they_go() {
        for (text, expected) in
            [("12", 12), (" -3x", -3), ("", 0), ("x", 0), ("99999999999999999999", 0)]
        {
            assert_eq!(number(text), expected, "{text}");
        }
    }
}
