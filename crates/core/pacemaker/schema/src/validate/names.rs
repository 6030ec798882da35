//! Ids that elements have, and ids that they refer to.

use std::collections::BTreeMap;

use ha_xml::{Document, NodeRef};

use super::{Rule, Violation, definition};
use crate::grammar::{ElementId, Grammar};

/// How often each id is given and referred to in a document.
///
/// Only where the schema types an attribute as an id or a reference: numbers of
/// nodes, for one, are any text, and what stands in the status section is not
/// looked at.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Names {
    counts: BTreeMap<Box<str>, Count<u32>>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Count<T> {
    given: T,
    referred: T,
}

/// What a change does to [`Names`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NamesChange {
    counts: BTreeMap<Box<str>, Count<i32>>,
}

impl Names {
    /// Follows a change that stands.
    pub fn apply(&mut self, change: NamesChange) {
        for (id, by) in change.counts {
            let count = self.count_with(&id, by);
            if count == Count::default() {
                self.counts.remove(&id);
            } else {
                self.counts.insert(id, count);
            }
        }
    }

    fn count_with(&self, id: &str, by: Count<i32>) -> Count<u32> {
        let now = self.counts.get(id).copied().unwrap_or_default();
        Count {
            given: now.given.saturating_add_signed(by.given),
            referred: now.referred.saturating_add_signed(by.referred),
        }
    }

    /// Ids that the change gives to a second element.
    pub(super) fn twice(
        &self,
        change: &NamesChange,
        grammar: &Grammar,
        document: &Document,
    ) -> Vec<Violation> {
        let ids = change.ids(|id, by| by.given > 0 && self.count_with(id, by).given > 1);
        if ids.is_empty() {
            return Vec::new();
        }
        let mut first: BTreeMap<&str, NodeRef<'_>> = BTreeMap::new();
        let mut found = Vec::new();
        for (node, element) in known_elements(grammar, document) {
            let Some(id) = own_id(grammar, node, element) else { continue };
            let Some(id) = ids.iter().find(|twice| **twice == id) else { continue };
            if let Some(other) = first.get(id) {
                let what = format!("ID {id} already defined by {}", other.path());
                found.push(Violation::new(node, Rule::UniqueId, Some("id"), what));
            } else {
                first.insert(id, node);
            }
        }
        found
    }

    /// References that the change makes, or leaves, without what they refer to.
    pub(super) fn dangling(
        &self,
        change: &NamesChange,
        grammar: &Grammar,
        document: &Document,
    ) -> Vec<Violation> {
        let dangles = |id: &str, by| {
            let count = self.count_with(id, by);
            count.given == 0 && count.referred > 0
        };
        let ids = change.ids(dangles);
        if ids.is_empty() {
            return Vec::new();
        }
        let mut found = Vec::new();
        for (node, element) in known_elements(grammar, document) {
            for (attribute, id) in references(grammar, node, element) {
                if ids.contains(&id) {
                    let what =
                        format!("IDREF attribute {attribute} references an unknown ID \"{id}\"");
                    found.push(Violation::new(node, Rule::Reference, Some(attribute), what));
                }
            }
        }
        found
    }
}

impl NamesChange {
    /// What takes this change back.
    #[must_use]
    pub fn inverted(mut self) -> Self {
        for count in self.counts.values_mut() {
            (count.given, count.referred) = (-count.given, -count.referred);
        }
        self
    }

    fn ids(&self, which: impl Fn(&str, Count<i32>) -> bool) -> Vec<&str> {
        let ids = self.counts.iter().filter(|(id, by)| which(id, **by));
        ids.map(|(id, _)| &**id).collect()
    }

    /// An element, without what is in it.
    pub(super) fn add(&mut self, grammar: &Grammar, node: NodeRef<'_>, element: ElementId) {
        self.count(grammar, node, element, 1);
    }

    /// An element of the document before, with all that was in it.
    pub(super) fn remove_all(&mut self, grammar: &Grammar, top: NodeRef<'_>) {
        let Some(element) = definition(grammar, top) else { return };
        for (node, element) in below(grammar, top, element) {
            self.count(grammar, node, element, -1);
        }
    }

    /// An element whose attributes changed.
    pub(super) fn replace(&mut self, grammar: &Grammar, before: NodeRef<'_>, after: NodeRef<'_>) {
        if let Some(element) = definition(grammar, after) {
            self.count(grammar, before, element, -1);
            self.count(grammar, after, element, 1);
        }
    }

    fn count(&mut self, grammar: &Grammar, node: NodeRef<'_>, element: ElementId, by: i32) {
        if grammar.is_open(element) {
            return;
        }
        if let Some(id) = own_id(grammar, node, element) {
            self.counts.entry(id.into()).or_default().given += by;
        }
        for (_, id) in references(grammar, node, element) {
            self.counts.entry(id.into()).or_default().referred += by;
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

/// All elements that the language speaks of, in document order.
fn known_elements<'d>(
    grammar: &Grammar,
    document: &'d Document,
) -> impl Iterator<Item = (NodeRef<'d>, ElementId)> {
    below(grammar, document.root(), grammar.root())
}

fn below<'d>(
    grammar: &Grammar,
    top: NodeRef<'d>,
    element: ElementId,
) -> impl Iterator<Item = (NodeRef<'d>, ElementId)> {
    let mut open = vec![(top, element)];
    std::iter::from_fn(move || {
        let (node, element) = open.pop()?;
        let from = open.len();
        if !grammar.is_open(element) {
            let child = |child: NodeRef<'d>| Some((child, grammar.child(element, child.name())?));
            open.extend(node.elements().filter_map(child));
            open[from..].reverse();
        }
        Some((node, element))
    })
}
