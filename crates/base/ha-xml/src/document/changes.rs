//! Transactions on a document: the change log, commit, rollback and savepoints.
//!
//! A "change" is open from [`Document::begin`] until [`Document::commit`] or
//! [`Document::rollback`].

use std::collections::BTreeMap;

use super::{Document, NodeId, NodeRef};

/// How a node that still exists was changed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct NodeChanges {
    created: bool,
    attrs: bool,
    moved: bool,
}

/// The log of an open change, which [`Document::commit`] returns.
///
/// It records nodes, not values. Read the values from the old document ([`Changes::before`]) and
/// the new one; a node has the same handle in both.
#[derive(Debug, Clone)]
pub struct Changes {
    before: Document,
    marks: BTreeMap<NodeId, NodeChanges>,
    deleted: Vec<NodeId>,
    /// Removed records, which may be reused only after the commit.
    freed: Vec<NodeId>,
}

impl Changes {
    /// The document as it was when the change began.
    pub fn before(&self) -> &Document {
        &self.before
    }

    /// Whether nothing was touched. An edit that a later edit reverted still counts, although its
    /// patchset would be empty.
    pub fn is_empty(&self) -> bool {
        self.marks.is_empty() && self.deleted.is_empty()
    }

    /// The removed nodes of the old document, in order of removal. Nodes that were removed together
    /// with an ancestor are not listed.
    pub fn deleted(&self) -> impl Iterator<Item = NodeRef<'_>> {
        self.deleted.iter().map(|node| self.before.node(*node))
    }

    /// The new nodes of `after`, which must be the document that this log belongs to. The
    /// descendants of a new node are not listed.
    pub fn created<'a>(&'a self, after: &'a Document) -> impl Iterator<Item = NodeRef<'a>> {
        self.marked(after, |marks| marks.created)
    }

    /// The existing elements whose attributes were touched.
    pub fn with_attrs_changed<'a>(
        &'a self,
        after: &'a Document,
    ) -> impl Iterator<Item = NodeRef<'a>> {
        self.marked(after, |marks| marks.attrs)
    }

    /// The existing nodes that were moved within their parent.
    pub fn moved<'a>(&'a self, after: &'a Document) -> impl Iterator<Item = NodeRef<'a>> {
        self.marked(after, |marks| marks.moved)
    }

    /// Whether this node of the new document, or one of its ancestors, was created.
    pub fn is_new(&self, node: NodeRef<'_>) -> bool {
        let mut self_and_ancestors = std::iter::once(node).chain(node.ancestors());
        self_and_ancestors.any(|node| self.marks.get(&node.id()).is_some_and(|marks| marks.created))
    }

    /// Merges the log of a later change, which produced `after`, into this one.
    fn merge(&mut self, later: &Self, after: &Document) {
        for removed in later.deleted() {
            let was_new = self.is_new(removed);
            for node in std::iter::once(removed).chain(removed.descendants()) {
                self.marks.remove(&node.id());
            }
            if !was_new {
                self.deleted.push(removed.id());
            }
        }
        for (node, marks) in &later.marks {
            if !self.is_new(after.node(*node)) {
                let old = self.marks.entry(*node).or_default();
                old.created |= marks.created;
                old.attrs |= marks.attrs;
                old.moved |= marks.moved;
            }
        }
    }

    fn marked<'a>(
        &'a self,
        after: &'a Document,
        is_selected: impl Fn(&NodeChanges) -> bool + 'a,
    ) -> impl Iterator<Item = NodeRef<'a>> {
        let marked = self.marks.iter().filter(move |(_, marks)| is_selected(marks));
        marked.map(|(node, _)| after.node(*node))
    }
}

/// An open change that is suspended while a nested one runs; see [`Document::begin_inner`].
#[derive(Debug)]
pub struct OuterChange(Changes);

/// A state inside an open change that can be restored; see [`Document::savepoint`].
#[derive(Debug, Clone)]
pub struct Savepoint(Document);

impl Document {
    /// Opens a change, so that all further edits are logged. Does nothing if one is already open.
    pub fn begin(&mut self) {
        if self.log.is_none() {
            let before = self.snapshot();
            let (marks, deleted, freed) = (BTreeMap::new(), Vec::new(), Vec::new());
            self.log = Some(Box::new(Changes { before, marks, deleted, freed }));
        }
    }

    /// The log of the open change.
    pub fn changes(&self) -> Option<&Changes> {
        self.log.as_deref()
    }

    /// Closes the open change and returns its log, or `None` if no change is open.
    pub fn commit(&mut self) -> Option<Changes> {
        let mut log = self.log.take()?;
        for node in std::mem::take(&mut log.freed) {
            self.release(node);
        }
        self.compact_texts_if_wasteful();
        Some(*log)
    }

    /// Closes the open change and restores the document to its state at [`Document::begin`].
    pub fn rollback(&mut self) {
        if let Some(log) = self.log.take() {
            *self = log.before;
        }
    }

    /// Suspends the open change and opens a nested one with its own log. Pass the result to
    /// [`Document::end_inner`] or [`Document::rollback_outer`]. Returns `None` if no change is
    /// open.
    pub fn begin_inner(&mut self) -> Option<OuterChange> {
        let outer = OuterChange(*self.log.take()?);
        self.begin();
        Some(outer)
    }

    /// Closes the nested change, merges it into the outer one, which resumes, and returns the
    /// nested log.
    ///
    /// # Panics
    /// If no change is open.
    pub fn end_inner(&mut self, outer: OuterChange) -> Changes {
        let mut inner = *self.log.take().expect("the inner change is open");
        let OuterChange(mut outer) = outer;
        outer.freed.append(&mut inner.freed);
        outer.merge(&inner, self);
        self.log = Some(Box::new(outer));
        inner
    }

    /// Closes both changes and restores the document to its state before the outer one.
    pub fn rollback_outer(&mut self, outer: OuterChange) {
        *self = outer.0.before;
    }

    /// Captures the document and the log of its open change.
    pub fn savepoint(&self) -> Savepoint {
        Savepoint(self.clone())
    }

    /// Restores the document and its open change to the savepoint.
    pub fn rollback_to(&mut self, savepoint: Savepoint) {
        *self = savepoint.0;
    }

    /// A copy-on-write copy without the change log, for readers and jobs.
    pub fn snapshot(&self) -> Document {
        Document {
            nodes: self.nodes.clone(),
            attrs: self.attrs.clone(),
            texts: self.texts.clone(),
            names: self.names.clone(),
            ids: self.ids.clone(),
            log: None,
            ..*self
        }
    }

    /// Updates a node's flags. Edits inside a new subtree are not logged, because the creation
    /// covers them.
    fn mark(&mut self, node: NodeId, set: impl Fn(&mut NodeChanges)) {
        let Some(log) = self.log.as_deref() else { return };
        if !log.is_new(self.node(node)) {
            let log = self.log.as_deref_mut().expect("checked above");
            set(log.marks.entry(node).or_default());
        }
    }

    pub(super) fn log_created(&mut self, node: NodeId) {
        self.mark(node, |marks| marks.created = true);
    }

    pub(super) fn log_attrs_changed(&mut self, node: NodeId) {
        self.mark(node, |marks| marks.attrs = true);
    }

    pub(super) fn log_moved(&mut self, node: NodeId) {
        self.mark(node, |marks| marks.moved = true);
    }

    /// Logs a removal, and drops the earlier log entries of the removed subtree.
    pub(super) fn log_removed(&mut self, node: NodeId) {
        let Some(log) = self.log.as_deref() else { return };
        let was_new = log.is_new(self.node(node));
        let mut removed = vec![node];
        if !log.marks.is_empty() {
            removed.extend(self.node(node).descendants().map(NodeRef::id));
        }
        let log = self.log.as_deref_mut().expect("checked above");
        for node in removed {
            log.marks.remove(&node);
        }
        if !was_new {
            log.deleted.push(node);
        }
    }

    /// Keeps a removed record from being reused until the commit [XML-13]. Returns `false` if no
    /// change is open.
    pub(super) fn defer_release(&mut self, node: NodeId) -> bool {
        let Some(log) = self.log.as_deref_mut() else { return false };
        log.freed.push(node);
        true
    }
}
