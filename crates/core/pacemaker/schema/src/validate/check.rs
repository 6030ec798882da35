//! One element at a time: its attributes, its children and their order.

use ha_xml::{Kind, NodeRef};

use super::{MOST_VIOLATIONS, Rule, Violation};
use crate::grammar::{ElementId, Expected, Grammar, Refused, State};

/// An element as messages name it: `primitive vip`.
fn named(node: NodeRef<'_>) -> String {
    match node.xml_id() {
        Some(id) => format!("{} {id}", node.name()),
        None => node.name().into(),
    }
}

pub(super) struct Check<'c> {
    pub(super) grammar: &'c mut Grammar,
    pub(super) found: Vec<Violation>,
}

impl Check<'_> {
    fn is_full(&self) -> bool {
        self.found.len() >= MOST_VIOLATIONS
    }

    fn tell(&mut self, node: NodeRef<'_>, attribute: Option<&str>, what: impl Into<String>) {
        if !self.is_full() {
            self.found.push(Violation::new(node, Rule::Language, attribute, what));
        }
    }
}

impl<'c> Check<'c> {
    /// Checks an element and all in it.
    pub(super) fn all<'d>(
        &mut self,
        top: NodeRef<'d>,
        element: ElementId,
        mut also: impl FnMut(&mut Check<'c>, NodeRef<'d>, ElementId),
    ) {
        let mut open = vec![(top, element)];
        while let Some((node, element)) = open.pop() {
            if self.is_full() {
                return;
            }
            self.one(node, element);
            also(self, node, element);
            if self.grammar.is_open(element) {
                continue;
            }
            let from = open.len();
            for child in node.elements() {
                // One that is not known here was told of with its parent.
                if let Some(element) = self.grammar.child(element, child.name()) {
                    open.push((child, element));
                }
            }
            open[from..].reverse();
        }
    }

    /// Checks an element's attributes, and which children it has in which order.
    pub(super) fn one(&mut self, node: NodeRef<'_>, element: ElementId) {
        if self.grammar.is_open(element) {
            return;
        }
        let Some(state) = self.attributes(node, element) else { return };
        let Some(state) = self.children(node, element, state) else { return };
        if !self.grammar.may_end(state) {
            let missing = listed(&self.grammar.missing_children(state), "");
            self.tell(node, None, format!("{} lacks child element {missing}", named(node)));
        }
    }

    fn attributes(&mut self, node: NodeRef<'_>, element: ElementId) -> Option<State> {
        let mut state = self.grammar.begin(element);
        for attr in node.attrs() {
            match self.grammar.attribute(element, state, attr.name, attr.value) {
                Ok(next) => state = next,
                Err(refused) => {
                    let what = self.refused(node, element, (attr.name, attr.value), refused);
                    self.tell(node, Some(attr.name), what);
                    return None;
                }
            }
        }
        let closed = self.grammar.close(state);
        if closed.is_none() {
            let missing = listed(&self.grammar.missing_attributes(state), "attribute ");
            self.tell(node, None, format!("{} lacks {missing}", named(node)));
        }
        closed
    }

    fn refused(
        &self,
        node: NodeRef<'_>,
        element: ElementId,
        (name, value): (&str, &str),
        refused: Refused,
    ) -> String {
        let owner = named(node);
        match refused {
            Refused::Unknown => {
                let known: Vec<_> = self.grammar.attributes_of(element).collect();
                let known = if known.is_empty() { "none".into() } else { known.join(", ") };
                format!("Invalid attribute {name} for element {owner} (allowed: {known})")
            }
            Refused::Value => {
                let right = self.grammar.values_of(element, name);
                format!(
                    "Invalid value \"{value}\" of attribute {name} of {owner}: it must be {right}"
                )
            }
            Refused::Combination => {
                let others: Vec<_> = node.attrs().take_while(|a| a.name != name).collect();
                let others = others.iter().map(|a| format!("{}=\"{}\"", a.name, a.value));
                let others = others.collect::<Vec<_>>().join(" ");
                format!("{owner} cannot have {name}=\"{value}\" together with {others}")
            }
        }
    }

    fn children(
        &mut self,
        node: NodeRef<'_>,
        element: ElementId,
        mut state: State,
    ) -> Option<State> {
        // Lists of hundreds of equal children take the same step again and again.
        let mut last: Option<(ha_xml::Name, State, State)> = None;
        for child in node.children() {
            match child.kind() {
                Kind::Comment => continue,
                Kind::Text | Kind::CData => {
                    if !child.content().trim_matches([' ', '\t', '\r', '\n']).is_empty() {
                        self.tell(node, None, format!("{} must not contain text", named(node)));
                        return None;
                    }
                    continue;
                }
                Kind::Element => {}
            }
            if let Some((name, before, after)) = last
                && (name, before) == (child.name_number(), state)
            {
                state = after;
                continue;
            }
            let next = self.grammar.child(element, child.name());
            let next = next.and_then(|child| self.grammar.after(state, child));
            let Some(next) = next else {
                let what = self.misplaced(node, element, child);
                self.tell(child, None, what);
                return None;
            };
            last = Some((child.name_number(), state, next));
            state = next;
        }
        Some(state)
    }

    fn misplaced(&self, node: NodeRef<'_>, element: ElementId, child: NodeRef<'_>) -> String {
        let (owner, child_named) = (named(node), named(child));
        if self.grammar.child(element, child.name()).is_some() {
            return format!(
                "{child_named} is not allowed at this position in {owner}: it occurs too often, \
                 is out of order, or conflicts with the attributes of {}",
                node.name()
            );
        }
        let known: Vec<_> = self.grammar.children_of(element).collect();
        let known = if known.is_empty() { "no elements".into() } else { known.join(", ") };
        format!("Did not expect element {child_named} there: {owner} may contain {known}")
    }
}

/// `attribute a`, `attributes a, b`, or `one of a, b`.
fn listed(expected: &Expected, kind: &str) -> String {
    let names: Vec<_> = expected.names.iter().map(String::as_str).collect();
    match (names.as_slice(), expected.all) {
        ([one], _) => format!("{kind}{one}"),
        (several, true) => format!("{kind}{}", several.join(" and ")),
        (several, false) => format!("{kind}{}", several.join(" or ")),
    }
}
