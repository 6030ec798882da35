//! Finds the permissions that apply to an element.
//!
//! Most XPath expressions only descend the tree. These are called patterns, and are matched step by
//! step on the path from the root to the element. Any other expression needs a search of the whole
//! document.

use std::cell::RefCell;
use std::collections::BTreeMap;

use ha_xml::xpath::{
    DEFAULT_STEP_BUDGET, Evaluation, Pattern, PatternState, Value, XPathError, XPathNode,
};
use ha_xml::{Document, NodeId, NodeRef};

use crate::acl::permissions::{Acl, PermissionKind, Selector};

/// The limit on cached pattern states, which take about eight bytes each.
const MAX_CACHED_STATES: usize = 1 << 22;

/// The permissions that select an element itself, without those that it inherits.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct DirectPermissions {
    pub(crate) read: bool,
    pub(crate) write: bool,
    /// The index of the first `deny` permission. It overrides `read` and `write`.
    pub(crate) deny: Option<usize>,
}

/// Whether an element may be written, according to the nearest `write` or `deny` permission on it
/// or its ancestors.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WriteAccess {
    /// No such permission applies, so writing is not allowed.
    Unspecified,
    Writable,
    /// Denied by the permission with this index.
    Denied(usize),
}

/// The permissions exceed a limit on their number, their size or their evaluation steps.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct TooCostly;

/// The matching state of each of the user's patterns at one element.
pub(crate) type MatchState = Vec<Vec<PatternState>>;

/// Evaluates a user's permissions on one document, within one step budget.
pub(crate) struct Evaluator<'a> {
    pub(crate) doc: &'a Document,
    /// The permissions that are patterns, with their index in the ACL.
    patterns: Vec<(usize, PermissionKind, &'a Pattern)>,
    evaluation: Evaluation<'a>,
    /// The results of the permissions that needed a search.
    search_results: BTreeMap<NodeId, DirectPermissions>,
    /// The states at the ancestors of the elements that have been evaluated.
    cache: RefCell<BTreeMap<NodeId, MatchState>>,
}

impl DirectPermissions {
    fn add(&mut self, kind: PermissionKind, permission: usize) {
        match kind {
            PermissionKind::Read => self.read = true,
            PermissionKind::Write => self.write = true,
            PermissionKind::Deny => self.deny = self.deny.or(Some(permission)),
        }
    }

    pub(crate) fn union(self, other: Self) -> Self {
        Self {
            read: self.read || other.read,
            write: self.write || other.write,
            deny: self.deny.or(other.deny),
        }
    }

    /// The write access that these permissions give. A `read` permission does not affect it.
    pub(crate) fn write_access(self) -> WriteAccess {
        match self {
            Self { deny: Some(permission), .. } => WriteAccess::Denied(permission),
            Self { write: true, .. } => WriteAccess::Writable,
            Self { .. } => WriteAccess::Unspecified,
        }
    }
}

impl WriteAccess {
    /// The access to a child that has the permissions `direct`, where `self` is the access to its
    /// parent.
    pub(crate) fn for_child(self, direct: DirectPermissions) -> Self {
        match direct.write_access() {
            Self::Unspecified => self,
            access => access,
        }
    }
}

impl<'a> Evaluator<'a> {
    /// Runs the searches of all permissions that are not patterns.
    pub(crate) fn new(acl: &'a Acl, doc: &'a Document) -> Result<Self, TooCostly> {
        if acl.exceeds_limit {
            return Err(TooCostly);
        }
        let mut evaluator = Self {
            doc,
            patterns: Vec::new(),
            evaluation: Evaluation::new(doc, budget(acl, doc)),
            search_results: BTreeMap::new(),
            cache: RefCell::default(),
        };
        for (index, permission) in acl.permissions.iter().enumerate() {
            match &permission.selector {
                Selector::Pattern(pattern) => {
                    evaluator.patterns.push((index, permission.kind, pattern));
                }
                Selector::Search(xpath) => match evaluator.evaluation.value(xpath) {
                    Ok(Value::Nodes(found)) => {
                        for found in found {
                            let node = element_of(doc, found);
                            evaluator
                                .search_results
                                .entry(node.id())
                                .or_default()
                                .add(permission.kind, index);
                        }
                    }
                    Err(XPathError::TooCostly) => return Err(TooCostly),
                    // As in Pacemaker, an expression that fails or yields no nodes selects nothing.
                    Ok(_) | Err(_) => {}
                },
            }
        }
        Ok(evaluator)
    }

    /// The state above the root element.
    pub(crate) fn initial_state(&self) -> MatchState {
        self.patterns.iter().map(|(_, _, pattern)| pattern.start()).collect()
    }

    /// Advances the patterns from a parent's state to its child element `node`. Returns the new
    /// state and the permissions that select `node`.
    pub(crate) fn enter(
        &self,
        parent: &MatchState,
        node: NodeRef<'a>,
    ) -> Result<(MatchState, DirectPermissions), TooCostly> {
        let mut direct = self.search_results.get(&node.id()).copied().unwrap_or_default();
        let mut state = MatchState::with_capacity(parent.len());
        for ((permission, kind, pattern), reached) in self.patterns.iter().zip(parent) {
            let reached = match pattern.enter(&self.evaluation, reached, node) {
                Ok(reached) => reached,
                Err(XPathError::TooCostly) => return Err(TooCostly),
                // A predicate that cannot be evaluated selects nothing.
                Err(_) => vec![PatternState::default(); reached.len()],
            };
            if pattern.selects(&reached) {
                direct.add(*kind, *permission);
            }
            state.push(reached);
        }
        Ok((state, direct))
    }

    /// The permissions that select `node` itself. Matching resumes at the nearest cached ancestor.
    pub(crate) fn direct_permissions(
        &self,
        node: NodeRef<'a>,
    ) -> Result<DirectPermissions, TooCostly> {
        if !node.is_element() {
            return Ok(DirectPermissions::default());
        }
        let mut uncached: Vec<NodeRef<'a>> = Vec::new();
        let mut state = None;
        for ancestor in node.ancestors() {
            state = self.cache.borrow().get(&ancestor.id()).cloned();
            if state.is_some() {
                break;
            }
            uncached.push(ancestor);
        }
        let mut state = state.unwrap_or_else(|| self.initial_state());
        while let Some(ancestor) = uncached.pop() {
            state = self.enter(&state, ancestor)?.0;
            self.cache_state(ancestor.id(), &state);
        }
        Ok(self.enter(&state, node)?.1)
    }

    pub(crate) fn write_access(&self, node: NodeRef<'a>) -> Result<WriteAccess, TooCostly> {
        for node in std::iter::once(node).chain(node.ancestors()) {
            match self.direct_permissions(node)?.write_access() {
                WriteAccess::Unspecified => {}
                access => return Ok(access),
            }
        }
        Ok(WriteAccess::Unspecified)
    }

    /// The evaluation steps that have been used so far.
    #[cfg(test)]
    pub(crate) fn steps_used(&self, acl: &Acl) -> u64 {
        budget(acl, self.doc) - self.evaluation.steps_left()
    }

    fn cache_state(&self, node: NodeId, state: &MatchState) {
        let mut cache = self.cache.borrow_mut();
        if cache.len() * (self.patterns.len() + 1) > MAX_CACHED_STATES {
            cache.clear();
        }
        cache.insert(node, state.clone());
    }
}

/// The steps that all of a user's permissions may take on a document. It is enough for any number
/// of expressions, of any length, that pass over the document once.
fn budget(acl: &Acl, doc: &Document) -> u64 {
    DEFAULT_STEP_BUDGET / 4 + (256 + acl.expression_bytes as u64 / 2) * doc.count() as u64
}

/// The element that an XPath match applies to: the owner of an attribute, text or comment, or the
/// root for the document node.
fn element_of<'a>(doc: &'a Document, found: XPathNode<'a>) -> NodeRef<'a> {
    match found {
        XPathNode::Document => doc.root(),
        XPathNode::Node(node) if !node.is_element() => node.parent().unwrap_or_else(|| doc.root()),
        XPathNode::Node(node) | XPathNode::Attr(node, _) => node,
    }
}
