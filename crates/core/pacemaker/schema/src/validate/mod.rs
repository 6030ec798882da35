//! Whether a document is of the language, and what is wrong if not.

mod check;
mod names;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::fmt;

use ha_xml::{Changes, Document, NodeId, NodeRef};

use crate::Version;
use crate::grammar::{ElementId, Grammar};
use check::Check;

pub use names::{Names, NamesChange};

/// How many violations are told; who has more has another problem.
pub const MOST_VIOLATIONS: usize = 50;

/// What a violation is against.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rule {
    /// The language: elements, attributes, values, their order.
    Language,
    /// No two elements have one id.
    UniqueId,
    /// What is referred to is there.
    Reference,
}

/// Something in a document that the schema does not allow.
///
/// Its text begins as libxml2's does, since crmsh reads that; what follows says
/// which element it is, what is wrong with it and what would be right.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The element.
    pub node: NodeId,
    /// What it violates.
    pub rule: Rule,
    /// Its line in the text that the document was parsed from.
    pub line: Option<u32>,
    /// The element's name.
    pub element: String,
    /// Its id.
    pub id: Option<String>,
    /// The attribute, when it is about one.
    pub attribute: Option<String>,
    /// What is wrong, and what would be right.
    pub what: String,
}

impl Violation {
    fn new(
        node: NodeRef<'_>,
        rule: Rule,
        attribute: Option<&str>,
        what: impl Into<String>,
    ) -> Self {
        Self {
            node: node.id(),
            rule,
            line: node.line(),
            element: node.name().into(),
            id: node.xml_id().map(Into::into),
            attribute: attribute.map(Into::into),
            what: what.into(),
        }
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(line) = self.line {
            write!(f, "Entity: line {line}: ")?;
        }
        let kind = match self.rule {
            Rule::Language | Rule::UniqueId => "Relax-NG validity error",
            Rule::Reference => "validity error",
        };
        write!(f, "element {}: {kind} : {}", self.element, self.what)
    }
}

/// Checks documents against one version of the schema.
///
/// It gets faster with use: each step from state to state is computed once.
#[derive(Clone, Debug)]
pub struct Validator {
    version: Version,
    grammar: Grammar,
}

impl Validator {
    /// For one of [`crate::VERSIONS`].
    pub fn new(version: Version) -> Self {
        Self { version, grammar: Grammar::new(version) }
    }

    /// The version that it checks.
    pub fn version(&self) -> Version {
        self.version
    }

    /// Checks a whole document. Its names are what [`Self::validate_changes`]
    /// wants to know of it.
    ///
    /// # Errors
    /// All that is wrong, in document order, up to [`MOST_VIOLATIONS`].
    /// References are looked at only when everything else is right, as
    /// libxml2 does.
    pub fn validate(&mut self, document: &Document) -> Result<Names, Vec<Violation>> {
        let root = document.root();
        let element = self.grammar.root();
        if !root.is(self.grammar.name(element)) {
            let what = format!("The root element is {}, not cib", root.name());
            return Err(vec![Violation::new(root, Rule::Language, None, what)]);
        }
        let mut check = Check { grammar: &mut self.grammar, found: Vec::new() };
        let mut change = NamesChange::default();
        check.all(root, element, |check, node, element| change.add(check.grammar, node, element));
        let found = check.found;
        let names = Names::default();
        self.judge(found, &names, change, document).map(|change| {
            let mut names = names;
            names.apply(change);
            names
        })
    }

    /// Checks what a change did to a document that was right before, at the
    /// cost of what the change touched and of the lists that it stands in.
    /// `names` are those of the document before; apply the result to them
    /// when the change stands.
    ///
    /// When the change gave the document another schema, the whole document
    /// must be validated instead.
    ///
    /// # Errors
    /// As [`Self::validate`].
    pub fn validate_changes(
        &mut self,
        names: &Names,
        after: &Document,
        changes: &Changes,
    ) -> Result<NamesChange, Vec<Violation>> {
        let touched = Touched::of(changes, after);
        let mut check = Check { grammar: &mut self.grammar, found: Vec::new() };
        let mut change = NamesChange::default();
        for node in &touched.created {
            if let Some(element) = definition(check.grammar, *node) {
                let add =
                    |check: &mut Check<'_>, node, element| change.add(check.grammar, node, element);
                check.all(*node, element, add);
            }
        }
        for node in &touched.again {
            if let Some(element) = definition(check.grammar, *node) {
                check.one(*node, element);
            }
        }
        let found = check.found;
        for node in &touched.deleted {
            change.remove_all(&self.grammar, *node);
        }
        for node in changes.with_attrs_changed(after) {
            change.replace(&self.grammar, changes.before().node(node.id()), node);
        }
        self.judge(found, names, change, after)
    }

    fn judge(
        &self,
        mut found: Vec<Violation>,
        names: &Names,
        change: NamesChange,
        document: &Document,
    ) -> Result<NamesChange, Vec<Violation>> {
        found.extend(names.twice(&change, &self.grammar, document));
        if found.is_empty() {
            found.extend(names.dangling(&change, &self.grammar, document));
        }
        found.truncate(MOST_VIOLATIONS);
        if found.is_empty() { Ok(change) } else { Err(found) }
    }
}

/// What the language says of an element where it stands. None: nothing, or it
/// is inside something that may hold anything.
fn definition(grammar: &Grammar, node: NodeRef<'_>) -> Option<ElementId> {
    let mut line: Vec<_> = node.ancestors().map(NodeRef::name).collect();
    line.reverse();
    line.push(node.name());
    let mut names = line.into_iter();
    let root = grammar.root();
    let is_root = names.next() == Some(grammar.name(root));
    is_root
        .then_some(root)
        .and_then(|root| names.try_fold(root, |at, name| grammar.child(at, name)))
}

/// The nodes that a change makes it necessary to look at.
struct Touched<'d> {
    /// New elements, with all in them, none inside another.
    created: Vec<NodeRef<'d>>,
    /// Old elements whose attributes or list of children is another one.
    again: Vec<NodeRef<'d>>,
    /// In the document before: what is gone, none inside another.
    deleted: Vec<NodeRef<'d>>,
}

impl<'d> Touched<'d> {
    fn of(changes: &'d Changes, after: &'d Document) -> Self {
        let is_new_inside = |node: NodeRef<'_>| node.parent().is_some_and(|p| changes.is_new(p));
        let created = changes.created(after).filter(|node| !is_new_inside(*node));
        let created: Vec<_> = created.collect();
        let gone: BTreeSet<NodeId> = changes.deleted().map(NodeRef::id).collect();
        let is_gone_inside = |node: NodeRef<'_>| node.ancestors().any(|n| gone.contains(&n.id()));
        let deleted: Vec<_> = changes.deleted().filter(|node| !is_gone_inside(*node)).collect();

        let mut again: BTreeSet<NodeId> =
            changes.with_attrs_changed(after).map(NodeRef::id).collect();
        let parent_of = |node: NodeRef<'_>| Some(node.parent()?.id());
        again.extend(changes.moved(after).filter_map(parent_of));
        again.extend(created.iter().copied().filter_map(parent_of));
        again.extend(deleted.iter().copied().filter_map(parent_of));
        let again = again.into_iter().map(|id| after.node(id));
        let again = again.filter(|node| !changes.is_new(*node)).collect();
        let created = created.into_iter().filter(|node| node.is_element()).collect();
        Self { created, again, deleted }
    }
}
