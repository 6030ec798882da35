//! What the permissions say of each element.

use std::cell::RefCell;
use std::collections::BTreeMap;

use ha_xml::xpath::{Evaluation, Found, Pattern, Reached, STEPS, Value, XPathError};
use ha_xml::{Document, NodeId, NodeRef};

use crate::acl::rules::{Acl, Kind, Selection};

/// States of patterns that are kept at once, about eight bytes each.
const MOST_KEPT: usize = 1 << 22;

/// What permissions say of an element itself.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Own {
    pub(crate) read: bool,
    pub(crate) write: bool,
    /// The rule that denies, which beats the others.
    pub(crate) deny: Option<usize>,
}

/// What holds of an element by the nearest permission around it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Standing {
    /// Nothing was said.
    Unsaid,
    Writable,
    Denied(usize),
}

/// That the permissions cannot be worked out on this document.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct TooCostly;

/// Where all patterns of a user stand at an element.
pub(crate) type Line = Vec<Vec<Reached>>;

/// The permissions of a user on a document.
pub(crate) struct Marks<'a> {
    pub(crate) doc: &'a Document,
    patterns: Vec<(usize, Kind, &'a Pattern)>,
    evaluation: Evaluation<'a>,
    /// What had to be searched for.
    searched: BTreeMap<NodeId, Own>,
    /// The lines of elements that have had a question asked below them.
    lines: RefCell<BTreeMap<NodeId, Line>>,
}

impl Own {
    fn add(&mut self, kind: Kind, rule: usize) {
        match kind {
            Kind::Read => self.read = true,
            Kind::Write => self.write = true,
            Kind::Deny => self.deny = self.deny.or(Some(rule)),
        }
    }

    pub(crate) fn and(self, other: Self) -> Self {
        Self {
            read: self.read || other.read,
            write: self.write || other.write,
            deny: self.deny.or(other.deny),
        }
    }

    /// What this says about writing; reading has no say in it.
    pub(crate) fn standing(self) -> Standing {
        match self {
            Self { deny: Some(rule), .. } => Standing::Denied(rule),
            Self { write: true, .. } => Standing::Writable,
            Self { .. } => Standing::Unsaid,
        }
    }
}

impl Standing {
    /// What holds of an element of which `own` is said, below one of which this
    /// holds.
    pub(crate) fn below(self, own: Own) -> Self {
        match own.standing() {
            Self::Unsaid => self,
            said => said,
        }
    }
}

impl<'a> Marks<'a> {
    /// Of a user on a document; what has to be searched for is searched here.
    pub(crate) fn of(acl: &'a Acl, doc: &'a Document) -> Result<Self, TooCostly> {
        if acl.too_many {
            return Err(TooCostly);
        }
        let mut marks = Self {
            doc,
            patterns: Vec::new(),
            evaluation: Evaluation::new(doc, budget(acl, doc)),
            searched: BTreeMap::new(),
            lines: RefCell::default(),
        };
        for (at, rule) in acl.rules.iter().enumerate() {
            match &rule.selects {
                Selection::Pattern(pattern) => marks.patterns.push((at, rule.kind, pattern)),
                Selection::Search(xpath) => match marks.evaluation.value(xpath) {
                    Ok(Value::Nodes(found)) => {
                        for found in found {
                            let node = element_of(doc, found);
                            marks.searched.entry(node.id()).or_default().add(rule.kind, at);
                        }
                    }
                    Err(XPathError::TooCostly) => return Err(TooCostly),
                    // It selects nothing, as in the reference.
                    Ok(_) | Err(_) => {}
                },
            }
        }
        Ok(marks)
    }

    /// Above the root.
    pub(crate) fn start(&self) -> Line {
        self.patterns.iter().map(|(_, _, pattern)| pattern.start()).collect()
    }

    /// At an element, from where it is at its parent.
    pub(crate) fn enter(&self, parent: &Line, node: NodeRef<'a>) -> Result<(Line, Own), TooCostly> {
        let mut own = self.searched.get(&node.id()).copied().unwrap_or_default();
        let mut line = Line::with_capacity(parent.len());
        for ((rule, kind, pattern), reached) in self.patterns.iter().zip(parent) {
            let reached = match pattern.enter(&self.evaluation, reached, node) {
                Ok(reached) => reached,
                Err(XPathError::TooCostly) => return Err(TooCostly),
                // A predicate that cannot be worked out selects nothing.
                Err(_) => vec![Reached::default(); reached.len()],
            };
            if pattern.selects(&reached) {
                own.add(*kind, *rule);
            }
            line.push(reached);
        }
        Ok((line, own))
    }

    /// What is said of an element itself.
    pub(crate) fn own(&self, node: NodeRef<'a>) -> Result<Own, TooCostly> {
        if !node.is_element() {
            return Ok(Own::default());
        }
        let mut way: Vec<NodeRef<'a>> = Vec::new();
        let mut line = None;
        for above in node.ancestors() {
            line = self.lines.borrow().get(&above.id()).cloned();
            if line.is_some() {
                break;
            }
            way.push(above);
        }
        let mut line = line.unwrap_or_else(|| self.start());
        while let Some(above) = way.pop() {
            line = self.enter(&line, above)?.0;
            self.keep(above.id(), &line);
        }
        Ok(self.enter(&line, node)?.1)
    }

    /// What holds of an element for who wants to write.
    pub(crate) fn standing(&self, node: NodeRef<'a>) -> Result<Standing, TooCostly> {
        for node in std::iter::once(node).chain(node.ancestors()) {
            match self.own(node)?.standing() {
                Standing::Unsaid => {}
                said => return Ok(said),
            }
        }
        Ok(Standing::Unsaid)
    }

    /// Steps that were taken so far.
    #[cfg(test)]
    pub(crate) fn spent(&self, acl: &Acl) -> u64 {
        budget(acl, self.doc) - self.evaluation.left()
    }

    fn keep(&self, node: NodeId, line: &Line) {
        let mut lines = self.lines.borrow_mut();
        if lines.len() * (self.patterns.len() + 1) > MOST_KEPT {
            lines.clear();
        }
        lines.insert(node, line.clone());
    }
}

/// The steps that all permissions of a user may take on a document. Expressions
/// that pass over the document once fit, however many and long they are.
fn budget(acl: &Acl, doc: &Document) -> u64 {
    STEPS / 4 + (256 + acl.expression_bytes as u64 / 2) * doc.count() as u64
}

/// The element that a selection is about: the one that has an attribute or
/// text, the root for the document.
fn element_of<'a>(doc: &'a Document, found: Found<'a>) -> NodeRef<'a> {
    match found {
        Found::Document => doc.root(),
        Found::Node(node) if !node.is_element() => node.parent().unwrap_or_else(|| doc.root()),
        Found::Node(node) | Found::Attr(node, _) => node,
    }
}
