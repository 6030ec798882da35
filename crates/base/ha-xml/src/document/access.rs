//! Read access to the document as a whole.

use super::{Document, NodeId, NodeRef};
use crate::names::Name;

impl Document {
    pub fn root(&self) -> NodeRef<'_> {
        NodeRef::new(self, self.root)
    }

    /// The node with this handle.
    ///
    /// # Panics
    /// May panic, or return a different node, if the handle belongs to another document or to a
    /// node that has been removed.
    pub fn node(&self, id: NodeId) -> NodeRef<'_> {
        NodeRef::new(self, id)
    }

    /// The interned form of a name, if the document has or has had that name. Code that scans many
    /// nodes looks the name up once and then compares numbers.
    pub fn find_name(&self, name: &str) -> Option<Name> {
        self.names.find(name)
    }

    /// The text of an interned name.
    pub fn name_text(&self, name: Name) -> &str {
        self.names.text(name)
    }

    /// Every element and attribute name that the document has or has had, once each.
    pub fn all_names(&self) -> impl Iterator<Item = &str> {
        self.names.iter()
    }

    /// The number of nodes.
    pub fn count(&self) -> usize {
        self.count as usize
    }

    /// The approximate memory use in bytes, including pages shared with snapshots.
    pub fn memory(&self) -> usize {
        let ids = self.ids.as_ref().map_or(0, super::ids::IdIndex::bytes);
        self.nodes.bytes() + self.attrs.bytes() + self.texts.bytes() + ids + self.names.len() * 64
    }

    /// Whether both documents have the same tree: names, contents, and attributes in the same
    /// order.
    pub fn same_as(&self, other: &Self) -> bool {
        subtrees_equal(self.root(), other.root())
    }
}

fn subtrees_equal(left: NodeRef<'_>, right: NodeRef<'_>) -> bool {
    let nodes_equal = |a: NodeRef<'_>, b: NodeRef<'_>| {
        a.name() == b.name() && a.content() == b.content() && a.attrs().eq(b.attrs())
    };
    let shape = |node: NodeRef<'_>| (node.first_child().is_some(), node.next_sibling().is_some());
    let (mut left_nodes, mut right_nodes) = (left.descendants(), right.descendants());
    if !nodes_equal(left, right) {
        return false;
    }
    loop {
        match (left_nodes.next(), right_nodes.next()) {
            (None, None) => return true,
            (Some(a), Some(b)) if shape(a) == shape(b) && nodes_equal(a, b) => {}
            _ => return false,
        }
    }
}
