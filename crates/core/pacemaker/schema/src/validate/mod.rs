//! Validates a whole document, or only a change to one.

mod check;
mod ids;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::fmt;

use ha_xml::{Changes, Document, NodeId, NodeRef};

use crate::Version;
use crate::grammar::{ElementId, Grammar};
use check::ElementChecker;

pub use ids::{IdCounts, IdCountsChange};

/// Validation stops after this many violations.
pub const MAX_VIOLATIONS: usize = 50;

/// The kind of requirement that is violated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ViolationKind {
    /// The grammar: elements, attributes, their values and their order.
    Grammar,
    /// IDs must be unique.
    UniqueId,
    /// A reference must name an existing ID.
    Reference,
}

/// A validation error.
///
/// Its text begins like libxml2's, because crmsh parses that [SCHEMA-5]. The rest names the
/// element, the error, and what is allowed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The invalid element.
    pub node: NodeId,
    pub kind: ViolationKind,
    /// The element's line in the source, if it was parsed from text.
    pub line: Option<u32>,
    /// The element's name.
    pub element: String,
    /// The element's `id`.
    pub id: Option<String>,
    /// The attribute, if the error concerns one.
    pub attribute: Option<String>,
    /// The error and what is allowed, without libxml2's prefix.
    pub message: String,
}

impl Violation {
    fn new(
        node: NodeRef<'_>,
        kind: ViolationKind,
        attribute: Option<&str>,
        message: impl Into<String>,
    ) -> Self {
        Self {
            node: node.id(),
            kind,
            line: node.line(),
            element: node.name().into(),
            id: node.xml_id().map(Into::into),
            attribute: attribute.map(Into::into),
            message: message.into(),
        }
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(line) = self.line {
            write!(f, "Entity: line {line}: ")?;
        }
        let kind = match self.kind {
            ViolationKind::Grammar | ViolationKind::UniqueId => "Relax-NG validity error",
            ViolationKind::Reference => "validity error",
        };
        write!(f, "element {}: {kind} : {}", self.element, self.message)
    }
}

/// Validates documents against one schema version.
///
/// Reuse a validator where possible, because it caches the grammar's transitions.
#[derive(Clone, Debug)]
pub struct Validator {
    version: Version,
    grammar: Grammar,
}

impl Validator {
    /// Creates a validator for `version`, which should be one of [`crate::VERSIONS`].
    pub fn new(version: Version) -> Self {
        Self { version, grammar: Grammar::new(version) }
    }

    pub fn version(&self) -> Version {
        self.version
    }

    /// Validates a whole document, and returns the ID counts that [`Self::validate_changes`] needs.
    ///
    /// # Errors
    /// The violations in document order, up to [`MAX_VIOLATIONS`]. As in libxml2, broken references
    /// are reported only if there is no other error.
    pub fn validate(&mut self, document: &Document) -> Result<IdCounts, Vec<Violation>> {
        let root = document.root();
        let element = self.grammar.root();
        if !root.is(self.grammar.name(element)) {
            let message = format!("The root element is {}, not cib", root.name());
            return Err(vec![Violation::new(root, ViolationKind::Grammar, None, message)]);
        }
        let mut checker = ElementChecker { grammar: &mut self.grammar, violations: Vec::new() };
        let mut change = IdCountsChange::default();
        checker.check_subtree(root, element, |checker, node, element| {
            change.add(checker.grammar, node, element);
        });
        let violations = checker.violations;
        let ids = IdCounts::default();
        self.check_ids(violations, &ids, change, document).map(|change| {
            let mut ids = ids;
            ids.apply(change);
            ids
        })
    }

    /// Validates a change to a document that was valid before it [SCHEMA-4]. The cost is
    /// proportional to the touched elements and their lists of siblings.
    ///
    /// `ids` are the counts of the old document. Apply the result to them if the change is
    /// committed. If the change selects another schema, validate the whole document instead.
    ///
    /// # Errors
    /// As [`Self::validate`].
    pub fn validate_changes(
        &mut self,
        ids: &IdCounts,
        after: &Document,
        changes: &Changes,
    ) -> Result<IdCountsChange, Vec<Violation>> {
        let touched = Touched::of(changes, after);
        let mut checker = ElementChecker { grammar: &mut self.grammar, violations: Vec::new() };
        let mut change = IdCountsChange::default();
        for node in &touched.created {
            if let Some(element) = definition(checker.grammar, *node) {
                let add = |checker: &mut ElementChecker<'_>, node, element| {
                    change.add(checker.grammar, node, element);
                };
                checker.check_subtree(*node, element, add);
            }
        }
        for node in &touched.modified {
            if let Some(element) = definition(checker.grammar, *node) {
                checker.check_element(*node, element);
            }
        }
        let violations = checker.violations;
        for node in &touched.deleted {
            change.remove_all(&self.grammar, *node);
        }
        for node in changes.with_attrs_changed(after) {
            change.replace(&self.grammar, changes.before().node(node.id()), node);
        }
        self.check_ids(violations, ids, change, after)
    }

    /// Adds the violations of duplicate IDs and broken references.
    fn check_ids(
        &self,
        mut violations: Vec<Violation>,
        ids: &IdCounts,
        change: IdCountsChange,
        document: &Document,
    ) -> Result<IdCountsChange, Vec<Violation>> {
        violations.extend(ids.duplicates(&change, &self.grammar, document));
        if violations.is_empty() {
            violations.extend(ids.dangling(&change, &self.grammar, document));
        }
        violations.truncate(MAX_VIOLATIONS);
        if violations.is_empty() { Ok(change) } else { Err(violations) }
    }
}

/// The definition of an element, found from the names of its ancestors. `None` if it has none,
/// which includes the content of an element that may contain anything.
fn definition(grammar: &Grammar, node: NodeRef<'_>) -> Option<ElementId> {
    let mut path: Vec<_> = node.ancestors().map(NodeRef::name).collect();
    path.reverse();
    path.push(node.name());
    let mut names = path.into_iter();
    let root = grammar.root();
    let is_root = names.next() == Some(grammar.name(root));
    is_root
        .then_some(root)
        .and_then(|root| names.try_fold(root, |at, name| grammar.child(at, name)))
}

/// The nodes that must be validated after a change.
struct Touched<'d> {
    /// The roots of the new subtrees.
    created: Vec<NodeRef<'d>>,
    /// Existing elements whose attributes or children changed.
    modified: Vec<NodeRef<'d>>,
    /// The roots of the removed subtrees, in the old document.
    deleted: Vec<NodeRef<'d>>,
}

impl<'d> Touched<'d> {
    fn of(changes: &'d Changes, after: &'d Document) -> Self {
        let has_new_parent = |node: NodeRef<'_>| node.parent().is_some_and(|p| changes.is_new(p));
        let created = changes.created(after).filter(|node| !has_new_parent(*node));
        let created: Vec<_> = created.collect();
        let deleted_ids: BTreeSet<NodeId> = changes.deleted().map(NodeRef::id).collect();
        let has_deleted_ancestor =
            |node: NodeRef<'_>| node.ancestors().any(|n| deleted_ids.contains(&n.id()));
        let deleted: Vec<_> =
            changes.deleted().filter(|node| !has_deleted_ancestor(*node)).collect();

        let mut modified: BTreeSet<NodeId> =
            changes.with_attrs_changed(after).map(NodeRef::id).collect();
        let parent_of = |node: NodeRef<'_>| Some(node.parent()?.id());
        modified.extend(changes.moved(after).filter_map(parent_of));
        modified.extend(created.iter().copied().filter_map(parent_of));
        modified.extend(deleted.iter().copied().filter_map(parent_of));
        let modified = modified.into_iter().map(|id| after.node(id));
        let modified = modified.filter(|node| !changes.is_new(*node)).collect();
        let created = created.into_iter().filter(|node| node.is_element()).collect();
        Self { created, modified, deleted }
    }
}
