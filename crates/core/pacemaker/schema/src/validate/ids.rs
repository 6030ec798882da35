//! Tracks IDs and references, so that duplicates and broken references are found without scanning
//! the document [SCHEMA-3].

use std::collections::BTreeMap;

use ha_xml::{Document, NodeRef};

use super::{Violation, ViolationKind, definition};
use crate::grammar::{ElementId, Grammar};

/// How often each ID is defined and referred to in a document.
///
/// Only attributes of the types `xs:ID` and `xs:IDREF` count. Node IDs, for example, are arbitrary
/// text, and the status section is not validated.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IdCounts {
    counts: BTreeMap<Box<str>, Count<u32>>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Count<T> {
    defined: T,
    referred: T,
}

/// The effect of a change on [`IdCounts`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IdCountsChange {
    counts: BTreeMap<Box<str>, Count<i32>>,
}

impl IdCounts {
    /// Updates the counts for a committed change.
    pub fn apply(&mut self, change: IdCountsChange) {
        for (id, delta) in change.counts {
            let count = self.count_with(&id, delta);
            if count == Count::default() {
                self.counts.remove(&id);
            } else {
                self.counts.insert(id, count);
            }
        }
    }

    fn count_with(&self, id: &str, delta: Count<i32>) -> Count<u32> {
        let current = self.counts.get(id).copied().unwrap_or_default();
        Count {
            defined: current.defined.saturating_add_signed(delta.defined),
            referred: current.referred.saturating_add_signed(delta.referred),
        }
    }

    /// The violations for IDs that the change defines a second time. The document is scanned only
    /// if there are any.
    pub(super) fn duplicates(
        &self,
        change: &IdCountsChange,
        grammar: &Grammar,
        document: &Document,
    ) -> Vec<Violation> {
        let ids =
            change.ids(|id, delta| delta.defined > 0 && self.count_with(id, delta).defined > 1);
        if ids.is_empty() {
            return Vec::new();
        }
        let mut first: BTreeMap<&str, NodeRef<'_>> = BTreeMap::new();
        let mut found = Vec::new();
        for (node, element) in known_elements(grammar, document) {
            let Some(id) = own_id(grammar, node, element) else { continue };
            let Some(id) = ids.iter().find(|duplicate| **duplicate == id) else { continue };
            if let Some(other) = first.get(id) {
                let message = format!("ID {id} already defined by {}", other.path());
                found.push(Violation::new(node, ViolationKind::UniqueId, Some("id"), message));
            } else {
                first.insert(id, node);
            }
        }
        found
    }

    /// The violations for references whose target is missing after the change.
    pub(super) fn dangling(
        &self,
        change: &IdCountsChange,
        grammar: &Grammar,
        document: &Document,
    ) -> Vec<Violation> {
        let dangles = |id: &str, delta| {
            let count = self.count_with(id, delta);
            count.defined == 0 && count.referred > 0
        };
        let ids = change.ids(dangles);
        if ids.is_empty() {
            return Vec::new();
        }
        let mut found = Vec::new();
        for (node, element) in known_elements(grammar, document) {
            for (attribute, id) in references(grammar, node, element) {
                if ids.contains(&id) {
                    let message =
                        format!("IDREF attribute {attribute} references an unknown ID \"{id}\"");
                    found.push(Violation::new(
                        node,
                        ViolationKind::Reference,
                        Some(attribute),
                        message,
                    ));
                }
            }
        }
        found
    }
}

impl IdCountsChange {
    /// The change that undoes this one.
    #[must_use]
    pub fn inverted(mut self) -> Self {
        for count in self.counts.values_mut() {
            (count.defined, count.referred) = (-count.defined, -count.referred);
        }
        self
    }

    fn ids(&self, is_selected: impl Fn(&str, Count<i32>) -> bool) -> Vec<&str> {
        let ids = self.counts.iter().filter(|(id, delta)| is_selected(id, **delta));
        ids.map(|(id, _)| &**id).collect()
    }

    /// Counts a new element, without its descendants.
    pub(super) fn add(&mut self, grammar: &Grammar, node: NodeRef<'_>, element: ElementId) {
        self.count(grammar, node, element, 1);
    }

    /// Subtracts a removed subtree of the old document.
    pub(super) fn remove_all(&mut self, grammar: &Grammar, top: NodeRef<'_>) {
        let Some(element) = definition(grammar, top) else { return };
        for (node, element) in known_subtree(grammar, top, element) {
            self.count(grammar, node, element, -1);
        }
    }

    /// Recounts an element whose attributes changed.
    pub(super) fn replace(&mut self, grammar: &Grammar, before: NodeRef<'_>, after: NodeRef<'_>) {
        if let Some(element) = definition(grammar, after) {
            self.count(grammar, before, element, -1);
            self.count(grammar, after, element, 1);
        }
    }

    fn count(&mut self, grammar: &Grammar, node: NodeRef<'_>, element: ElementId, delta: i32) {
        if grammar.is_open(element) {
            return;
        }
        if let Some(id) = own_id(grammar, node, element) {
            self.counts.entry(id.into()).or_default().defined += delta;
        }
        for (_, id) in references(grammar, node, element) {
            self.counts.entry(id.into()).or_default().referred += delta;
        }
    }
}

fn own_id<'d>(grammar: &Grammar, node: NodeRef<'d>, element: ElementId) -> Option<&'d str> {
    node.xml_id().filter(|_| grammar.is_id(element, "id")).map(trimmed)
}

fn references<'d>(
    grammar: &Grammar,
    node: NodeRef<'d>,
    element: ElementId,
) -> impl Iterator<Item = (&'d str, &'d str)> {
    let referring = node.attrs().filter(move |attr| grammar.is_reference(element, attr.name));
    referring.map(|attr| (attr.name, trimmed(attr.value)))
}

fn trimmed(value: &str) -> &str {
    value.trim_matches([' ', '\t', '\r', '\n'])
}

/// All elements that have a definition, in document order.
fn known_elements<'d>(
    grammar: &Grammar,
    document: &'d Document,
) -> impl Iterator<Item = (NodeRef<'d>, ElementId)> {
    known_subtree(grammar, document.root(), grammar.root())
}

fn known_subtree<'d>(
    grammar: &Grammar,
    top: NodeRef<'d>,
    element: ElementId,
) -> impl Iterator<Item = (NodeRef<'d>, ElementId)> {
    let mut pending = vec![(top, element)];
    std::iter::from_fn(move || {
        let (node, element) = pending.pop()?;
        let from = pending.len();
        if !grammar.is_open(element) {
            let child = |child: NodeRef<'d>| Some((child, grammar.child(element, child.name())?));
            pending.extend(node.elements().filter_map(child));
            pending[from..].reverse();
        }
        Some((node, element))
    })
}
