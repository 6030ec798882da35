//! Validates single elements: their attributes, and the names and order of their children.

use ha_xml::{Kind, NodeRef};

use super::{MAX_VIOLATIONS, Violation, ViolationKind};
use crate::grammar::{AttributeError, ElementId, Expected, Grammar, State};

/// An element as messages name it, such as `primitive vip`.
fn element_label(node: NodeRef<'_>) -> String {
    match node.xml_id() {
        Some(id) => format!("{} {id}", node.name()),
        None => node.name().into(),
    }
}

pub(super) struct ElementChecker<'c> {
    pub(super) grammar: &'c mut Grammar,
    pub(super) violations: Vec<Violation>,
}

impl ElementChecker<'_> {
    fn is_full(&self) -> bool {
        self.violations.len() >= MAX_VIOLATIONS
    }

    fn report(&mut self, node: NodeRef<'_>, attribute: Option<&str>, message: impl Into<String>) {
        if !self.is_full() {
            self.violations.push(Violation::new(node, ViolationKind::Grammar, attribute, message));
        }
    }
}

impl<'c> ElementChecker<'c> {
    /// Validates a subtree, and calls `visit` for each element that has a definition.
    pub(super) fn check_subtree<'d>(
        &mut self,
        top: NodeRef<'d>,
        element: ElementId,
        mut visit: impl FnMut(&mut ElementChecker<'c>, NodeRef<'d>, ElementId),
    ) {
        let mut pending = vec![(top, element)];
        while let Some((node, element)) = pending.pop() {
            if self.is_full() {
                return;
            }
            self.check_element(node, element);
            visit(self, node, element);
            if self.grammar.is_open(element) {
                continue;
            }
            let from = pending.len();
            for child in node.elements() {
                // An unknown child has already been reported with its parent.
                if let Some(element) = self.grammar.child(element, child.name()) {
                    pending.push((child, element));
                }
            }
            pending[from..].reverse();
        }
    }

    /// Validates an element's attributes and its sequence of children, but not their content.
    pub(super) fn check_element(&mut self, node: NodeRef<'_>, element: ElementId) {
        if self.grammar.is_open(element) {
            return;
        }
        let Some(state) = self.attributes(node, element) else { return };
        let Some(state) = self.children(node, element, state) else { return };
        if !self.grammar.may_end(state) {
            let missing = join_names(&self.grammar.missing_children(state), "");
            self.report(
                node,
                None,
                format!("{} lacks child element {missing}", element_label(node)),
            );
        }
    }

    fn attributes(&mut self, node: NodeRef<'_>, element: ElementId) -> Option<State> {
        let mut state = self.grammar.begin(element);
        for attr in node.attrs() {
            match self.grammar.attribute(element, state, attr.name, attr.value) {
                Ok(next) => state = next,
                Err(error) => {
                    let message =
                        self.attribute_message(node, element, (attr.name, attr.value), error);
                    self.report(node, Some(attr.name), message);
                    return None;
                }
            }
        }
        let closed = self.grammar.close(state);
        if closed.is_none() {
            let missing = join_names(&self.grammar.missing_attributes(state), "attribute ");
            self.report(node, None, format!("{} lacks {missing}", element_label(node)));
        }
        closed
    }

    fn attribute_message(
        &self,
        node: NodeRef<'_>,
        element: ElementId,
        (name, value): (&str, &str),
        error: AttributeError,
    ) -> String {
        let owner = element_label(node);
        match error {
            AttributeError::Unknown => {
                let known: Vec<_> = self.grammar.attributes_of(element).collect();
                let known = if known.is_empty() { "none".into() } else { known.join(", ") };
                format!("Invalid attribute {name} for element {owner} (allowed: {known})")
            }
            AttributeError::Value => {
                let allowed = self.grammar.values_of(element, name);
                format!(
                    "Invalid value \"{value}\" of attribute {name} of {owner}: it must be {allowed}"
                )
            }
            AttributeError::Combination => {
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
        // Cache the last transition, because a long list of siblings repeats it.
        let mut last: Option<(ha_xml::Name, State, State)> = None;
        for child in node.children() {
            match child.kind() {
                Kind::Comment => continue,
                Kind::Text | Kind::CData => {
                    if !child.content().trim_matches([' ', '\t', '\r', '\n']).is_empty() {
                        self.report(
                            node,
                            None,
                            format!("{} must not contain text", element_label(node)),
                        );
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
                let message = self.misplaced_message(node, element, child);
                self.report(child, None, message);
                return None;
            };
            last = Some((child.name_number(), state, next));
            state = next;
        }
        Some(state)
    }

    fn misplaced_message(
        &self,
        node: NodeRef<'_>,
        element: ElementId,
        child: NodeRef<'_>,
    ) -> String {
        let (owner, child_label) = (element_label(node), element_label(child));
        if self.grammar.child(element, child.name()).is_some() {
            return format!(
                "{child_label} is not allowed at this position in {owner}: it occurs too often, \
                 is out of order, or conflicts with the attributes of {}",
                node.name()
            );
        }
        let known: Vec<_> = self.grammar.children_of(element).collect();
        let known = if known.is_empty() { "no elements".into() } else { known.join(", ") };
        format!("Did not expect element {child_label} there: {owner} may contain {known}")
    }
}

/// Joins the names with `and` or `or`, after the prefix `kind`.
fn join_names(expected: &Expected, kind: &str) -> String {
    let names: Vec<_> = expected.names.iter().map(String::as_str).collect();
    match (names.as_slice(), expected.all) {
        ([one], _) => format!("{kind}{one}"),
        (several, true) => format!("{kind}{}", several.join(" and ")),
        (several, false) => format!("{kind}{}", several.join(" or ")),
    }
}
