//! The differences between two documents, found either by comparing them or from a change log.

use std::collections::{BTreeMap, BTreeSet};

use crate::document::{NodeId, NodeRef};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct AttrChange<'a> {
    pub(super) name: &'a str,
    /// The new value, or `None` if the attribute was removed.
    pub(super) value: Option<&'a str>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Deletion {
    pub(super) path: String,
    /// The position among its siblings. It is set only for comments, which have no ID.
    pub(super) position: Option<usize>,
}

#[derive(Debug, Default)]
pub(super) struct Delta<'a> {
    pub(super) deleted: Vec<Deletion>,
    /// This field and the following ones refer to nodes of the new document.
    pub(super) created: BTreeSet<NodeId>,
    pub(super) moved: BTreeSet<NodeId>,
    pub(super) attrs: BTreeMap<NodeId, Vec<AttrChange<'a>>>,
}

impl Delta<'_> {
    pub(super) fn is_empty(&self) -> bool {
        self.deleted.is_empty()
            && self.created.is_empty()
            && self.moved.is_empty()
            && self.attrs.is_empty()
    }

    pub(super) fn touched(&self) -> impl Iterator<Item = NodeId> {
        let attrs = self.attrs.keys();
        self.created.iter().chain(&self.moved).chain(attrs).copied()
    }
}

/// Whether patchset positions count this node. They count elements and comments.
pub(super) fn has_position(node: &NodeRef<'_>) -> bool {
    matches!(node.kind(), crate::Kind::Element | crate::Kind::Comment)
}
