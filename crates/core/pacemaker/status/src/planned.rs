//! [STATUS-7] The "Transition Summary" section: the planned change of each resource.

use sched_model::Role;

use crate::Element;
use crate::output_item::OutputItem;

/// The planned change of one resource. At least one of `from` and `to` is set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlannedChange<'a> {
    /// `Start`, `Stop`, `Move`, `Restart`, `Recover`, `Migrate`, `Reload`,
    /// `Promote`, `Demote`, `Re-promote`.
    pub change: &'static str,
    pub resource: &'a str,
    /// The current role.
    pub role: Role,
    /// The role after the transition.
    pub next_role: Role,
    /// The current node.
    pub from: Option<&'a str>,
    /// The node after the transition.
    pub to: Option<&'a str>,
    /// The text after "due to".
    pub reason: Option<&'a str>,
    /// Whether the action is unrunnable.
    pub blocked: bool,
}

/// One line for each change, in the given order. A column widens for a value that does not fit, and
/// the name column by two more. All lines use the final widths, because upstream logs them all
/// before it prints them.
pub fn planned_change_list(plan: &[PlannedChange<'_>]) -> Vec<OutputItem> {
    let (mut name_width, mut detail_width) = (5, 5);
    for planned in plan {
        if planned.resource.len() > name_width {
            name_width = planned.resource.len() + 2;
        }
        detail_width = detail_width.max(planned.details().len());
    }
    let line = |planned: &PlannedChange<'_>| {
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
        OutputItem::item(text)
    };
    plan.iter().map(line).collect()
}

/// One change as XML.
pub fn planned_change_xml(planned: &PlannedChange<'_>) -> Element {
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

impl PlannedChange<'_> {
    /// Roles are shown only for promotable instances.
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
