//! Generates random location, colocation, ordering and ticket constraints.

use compare::xml::random::Rng;

use crate::config::node_name;
use crate::tree::Element;

const SCORES: &[&str] =
    &["INFINITY", "-INFINITY", "INFINITY", "100", "-100", "1", "0", "50", "1000000"];
const ROLES: &[&str] = &["Started", "Promoted", "Unpromoted", "Stopped", "Master", "Slave"];

/// Generates the `constraints` section for the resources in `ids`.
pub(crate) fn constraints(
    rng: &mut Rng,
    size: usize,
    ids: &[String],
    resources: &Element,
) -> Element {
    let mut section = Element::new("constraints");
    if ids.is_empty() {
        return section;
    }
    let mut ids = ids.to_vec();
    // Shuffle, so that the order in resource sets is independent of the order of definition.
    for at in (1..ids.len()).rev() {
        ids.swap(at, rng.below(at + 1));
    }
    if resources.children.iter().any(|rsc| rsc.name == "template") && rng.once_in(3) {
        ids.push("template0".to_owned());
    }
    if rng.once_in(5) {
        ids.push("tagged".to_owned());
    }
    let count = if ids.len() > 1 { rng.below(size + 1) } else { rng.below(2) };
    for at in 0..count {
        let id = format!("constraint{at}");
        section.children.push(one(rng, &id, &ids));
    }
    section
}

/// Generates one constraint of a random kind on some of `ids`.
pub(crate) fn one(rng: &mut Rng, id: &str, ids: &[String]) -> Element {
    match rng.below(10) {
        0..=2 => location(rng, id, ids),
        3..=5 => colocation(rng, id, ids),
        6..=8 => order(rng, id, ids),
        _ => ticket(rng, id, ids),
    }
}

fn any<'a>(rng: &mut Rng, ids: &'a [String]) -> &'a str {
    &ids[rng.below(ids.len())]
}

/// Picks two IDs, which are rarely the same.
fn pair<'a>(rng: &mut Rng, ids: &'a [String]) -> (&'a str, &'a str) {
    let (one, mut other) = (rng.below(ids.len()), rng.below(ids.len()));
    if one == other && !rng.once_in(12) {
        other = (one + 1) % ids.len();
    }
    (&ids[one], &ids[other])
}

fn location(rng: &mut Rng, id: &str, ids: &[String]) -> Element {
    let mut location = Element::id("rsc_location", id);
    match rng.below(8) {
        0 => location.set("rsc-pattern", rng.one(&["^rsc", "(clone|group).*", "!rsc1"])),
        1 => location.children.push(set(rng, id, 0, ids, SetKind::Location)),
        _ => location.set("rsc", any(rng, ids)),
    }
    if location.get("rsc").is_some() && rng.once_in(6) {
        location.set("role", rng.one(ROLES));
    }
    if rng.once_in(3) {
        location.children.push(rule(rng, id));
    } else {
        location.set("node", &node_name(rng.below(4)));
        location.set("score", rng.one(SCORES));
    }
    if rng.once_in(6) {
        location.set("resource-discovery", rng.one(&["never", "exclusive", "always"]));
    }
    location
}

fn rule(rng: &mut Rng, id: &str) -> Element {
    let mut rule = Element::id("rule", &format!("{id}-rule"));
    if rng.once_in(6) {
        rule.set("score-attribute", rng.one(&["load", "rack", "absent"]));
    } else {
        rule.set("score", rng.one(SCORES));
    }
    if rng.once_in(2) {
        rule.set("boolean-op", rng.one(&["and", "or"]));
    }
    if rng.once_in(5) {
        rule.set("role", rng.one(&["Promoted", "Started", "Unpromoted"]));
    }
    for at in 0..1 + rng.below(2) {
        let id = format!("{id}-expression-{at}");
        rule.children.push(if rng.once_in(4) { date(rng, &id) } else { expression(rng, &id) });
    }
    rule
}

fn expression(rng: &mut Rng, id: &str) -> Element {
    let mut expression = Element::id("expression", id);
    expression.set("attribute", rng.one(&["#uname", "site", "rack", "load", "#kind", "pingd"]));
    let operation = rng.one(&["eq", "ne", "lt", "gt", "lte", "gte", "defined", "not_defined"]);
    expression.set("operation", operation);
    if !operation.ends_with("defined") {
        expression.set("value", rng.one(&["node1", "node2", "a", "1", "10", "cluster", "remote"]));
        if rng.once_in(4) {
            expression.set("type", rng.one(&["string", "number", "integer", "version"]));
        }
    }
    expression
}

fn date(rng: &mut Rng, id: &str) -> Element {
    let expression = Element::id("date_expression", id);
    match rng.below(4) {
        0 => expression.with("operation", "gt").with("start", "2020-01-01"),
        1 => expression.with("operation", "lt").with("end", rng.one(&["2020-01-01", "2030-01-01"])),
        2 => expression
            .with("operation", "in_range")
            .with("start", "2023-01-01")
            .with("end", rng.one(&["2023-12-31", "2023-02-01"])),
        _ => {
            let (name, value) = rng.one(&[
                ("hours", "9-23"),
                ("weekdays", "1-5"),
                ("years", "2023"),
                ("months", "1"),
            ]);
            let spec = Element::id("date_spec", &format!("{id}-spec")).with(name, value);
            expression.with("operation", "date_spec").with_child(spec)
        }
    }
}

fn colocation(rng: &mut Rng, id: &str, ids: &[String]) -> Element {
    let mut colocation = Element::id("rsc_colocation", id).with("score", rng.one(SCORES));
    if rng.once_in(6) {
        colocation.set("influence", rng.one(&["false", "true"]));
    }
    if rng.once_in(5) {
        for at in 0..1 + rng.below(2) {
            colocation.children.push(set(rng, id, at, ids, SetKind::Colocation));
        }
        return colocation;
    }
    let (rsc, with) = pair(rng, ids);
    colocation.set("rsc", rsc);
    colocation.set("with-rsc", with);
    if rng.once_in(8) {
        colocation.set("node-attribute", rng.one(&["site", "rack"]));
    }
    if rng.once_in(4) {
        colocation.set("rsc-role", rng.one(ROLES));
    }
    if rng.once_in(4) {
        colocation.set("with-rsc-role", rng.one(ROLES));
    }
    colocation
}

const ACTIONS: &[&str] = &["start", "stop", "promote", "demote"];

fn order(rng: &mut Rng, id: &str, ids: &[String]) -> Element {
    let mut order = Element::id("rsc_order", id);
    if rng.once_in(2) {
        order.set("kind", rng.one(&["Mandatory", "Optional", "Serialize"]));
    } else if rng.once_in(4) {
        order.set("score", rng.one(&["INFINITY", "0", "100"]));
    }
    if rng.once_in(4) {
        order.set("symmetrical", rng.one(&["true", "false"]));
    }
    // The reference crashes if a resource is ordered before itself, which the tag could cause.
    let ids: Vec<String> = ids.iter().filter(|id| *id != "tagged").cloned().collect();
    if rng.once_in(5) {
        let count = (1 + rng.below(3)).min(ids.len());
        let size = ids.len() / count;
        for at in 0..count {
            let some = &ids[at * size..(at + 1) * size];
            order.children.push(set(rng, id, at, some, SetKind::Order));
        }
        return order;
    }
    let (first, then) = pair(rng, &ids);
    if first == then {
        order.set("first-action", "start");
        order.set("then-action", "promote");
    }
    order.set("first", first);
    order.set("then", then);
    if rng.once_in(4) && first != then {
        order.set("first-action", rng.one(ACTIONS));
    }
    if rng.once_in(4) && first != then {
        order.set("then-action", rng.one(ACTIONS));
    }
    if rng.once_in(8) {
        order.set("require-all", rng.one(&["false", "true"]));
    }
    order
}

fn ticket(rng: &mut Rng, id: &str, ids: &[String]) -> Element {
    let mut ticket = Element::id("rsc_ticket", id).with("ticket", rng.one(&["ticketA", "ticketB"]));
    if rng.once_in(6) {
        ticket.children.push(set(rng, id, 0, ids, SetKind::Ticket));
    } else {
        ticket.set("rsc", any(rng, ids));
        if rng.once_in(3) {
            ticket.set("rsc-role", rng.one(&["Promoted", "Started", "Unpromoted"]));
        }
    }
    if rng.once_in(2) {
        ticket.set("loss-policy", rng.one(&["stop", "demote", "fence", "freeze"]));
    }
    ticket
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum SetKind {
    Location,
    Colocation,
    Order,
    Ticket,
}

fn set(rng: &mut Rng, id: &str, at: usize, ids: &[String], of: SetKind) -> Element {
    let mut set = Element::id("resource_set", &format!("{id}-set-{at}"));
    if rng.once_in(3) {
        set.set("sequential", rng.one(&["true", "false"]));
    }
    if of == SetKind::Order {
        if rng.once_in(4) {
            set.set("require-all", rng.one(&["true", "false"]));
        }
        if rng.once_in(4) {
            set.set("action", rng.one(ACTIONS));
        }
    } else if rng.once_in(4) {
        set.set("role", rng.one(&["Promoted", "Started", "Unpromoted"]));
    }
    for id in ids {
        if rng.once_in(2) {
            set.children.push(Element::id("resource_ref", id));
        }
    }
    if set.children.is_empty() {
        set.children.push(Element::id("resource_ref", any(rng, ids)));
    }
    set
}
