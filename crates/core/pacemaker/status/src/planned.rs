//! The summary of a transition: what happens to each resource.

use sched_model::Role;

use crate::Element;
use crate::entry::Entry;

/// What happens to a resource, in one line. One of `from` and `to` is there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Planned<'a> {
    /// `Start`, `Stop`, `Move`, `Restart`, `Recover`, `Migrate`, `Reload`,
    /// `Promote`, `Demote`, `Re-promote`.
    pub change: &'static str,
    /// The resource.
    pub resource: &'a str,
    /// Its role.
    pub role: Role,
    /// The role that it gets.
    pub next_role: Role,
    /// The node that it is on.
    pub from: Option<&'a str>,
    /// The node that it will be on.
    pub to: Option<&'a str>,
    /// Why.
    pub reason: Option<&'a str>,
    /// The action cannot be carried out.
    pub blocked: bool,
}

/// The lines, in the order in which they are given. Columns grow with what is longer
/// than they are, by two more for a name, as in the reference, which logs all lines before
/// it prints them.
pub fn planned(plan: &[Planned<'_>]) -> Vec<Entry> {
    let (mut name_width, mut detail_width) = (5, 5);
    for planned in plan {
        if planned.resource.len() > name_width {
            name_width = planned.resource.len() + 2;
        }
        detail_width = detail_width.max(planned.details().len());
    }
    let line = |planned: &Planned<'_>| {
        let details = planned.details();
        let reason = match (planned.reason, planned.blocked) {
            (Some(reason), true) => format!("  due to {reason} (blocked)"),
            (Some(reason), false) => format!("  due to {reason}"),
            (None, true) => "  blocked".to_string(),
            (None, false) => String::new(),
        };
        let (change, name) = (planned.change, planned.resource);
        let text =
            format!("{change:<8}   {name:<name_width$}   ( {details:>detail_width$} ){reason}");
        Entry::item(text)
    };
    plan.iter().map(line).collect()
}

/// The same as XML.
pub fn planned_xml(planned: &Planned<'_>) -> Element {
    let element = Element::new("rsc_action")
        .with("action", planned.change.to_ascii_lowercase())
        .with("resource", planned.resource);
    let (role, next) = (planned.role.text(), planned.next_role.text());
    let with_role = planned.shows_roles();
    let same_role = planned.role == planned.next_role;
    let element = match (planned.from, planned.to) {
        (None, to) if with_role => {
            element.with("role", role).with("next-role", next).with_opt("dest", to)
        }
        (None, to) => element.with_opt("node", to),
        (Some(from), None) if with_role => element.with("role", role).with("node", from),
        (Some(from), None) => element.with("node", from),
        (Some(from), Some(to)) => match (same_role, from == to) {
            (true, true) if with_role => element.with("role", role).with("source", from),
            (true, true) => element.with("source", from),
            (true, false) if with_role => {
                element.with("source", from).with("dest", to).with("role", role)
            }
            (true, false) => element.with("source", from).with("dest", to),
            (false, true) => {
                element.with("role", role).with("next-role", next).with("source", from)
            }
            (false, false) => element
                .with("role", role)
                .with("source", from)
                .with("next-role", next)
                .with("dest", to),
        },
    };
    let element = element.with_opt("reason", planned.reason);
    if planned.blocked { element.flag("blocked", true) } else { element }
}

impl Planned<'_> {
    /// Roles are told where a promotable instance is concerned.
    fn shows_roles(&self) -> bool {
        self.role > Role::Started || self.next_role > Role::Unpromoted
    }

    fn details(&self) -> String {
        let (role, next) = (self.role.text(), self.next_role.text());
        let with_role = self.shows_roles();
        let same_role = self.role == self.next_role;
        match (self.from, self.to) {
            (None, None) => String::new(),
            (None, Some(to)) if with_role => format!("{role} -> {next} {to}"),
            (None, Some(to)) => to.to_string(),
            (Some(from), None) if with_role => format!("{role} {from}"),
            (Some(from), None) => from.to_string(),
            (Some(from), Some(to)) => match (same_role, from == to) {
                (true, true) if with_role => format!("{role} {from}"),
                (true, true) => from.to_string(),
                (true, false) if with_role => format!("{from} -> {to} {role}"),
                (true, false) => format!("{from} -> {to}"),
                (false, true) => format!("{role} -> {next} {from}"),
                (false, false) => format!("{role} {from} -> {next} {to}"),
            },
        }
    }
}

#[cfg(test)]
mod tests;
