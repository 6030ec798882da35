//! The document as a whole.

use super::{Document, NodeId, NodeRef};
use crate::names::Name;

impl Document {
    /// Its root element.
    pub fn root(&self) -> NodeRef<'_> {
        NodeRef::new(self, self.root)
    }

    /// A node by its handle.
    ///
    /// # Panics
    /// May panic, or give another node, for the handle of another document or
    /// of a node that is gone: handles are for whoever follows the changes.
    pub fn node(&self, id: NodeId) -> NodeRef<'_> {
        NodeRef::new(self, id)
    }

    /// The number of a name that occurs in the document or occurred in it; what
    /// compares many nodes compares numbers.
    pub fn find_name(&self, name: &str) -> Option<Name> {
        self.names.find(name)
    }

    /// The text of a name's number.
    pub fn name_text(&self, name: Name) -> &str {
        self.names.text(name)
    }

    /// Each name that an element or attribute has or has had, once.
    pub fn all_names(&self) -> impl Iterator<Item = &str> {
        self.names.iter()
    }

    /// How many nodes it has.
    pub fn count(&self) -> usize {
        self.count as usize
    }

    /// Bytes that the document occupies, pages shared with snapshots included.
    pub fn memory(&self) -> usize {
        let ids = self.ids.as_ref().map_or(0, super::ids::Ids::bytes);
        self.nodes.bytes() + self.attrs.bytes() + self.texts.bytes() + ids + self.names.len() * 64
    }

    /// Whether both hold the same tree: names, attributes in order, contents.
    pub fn same_as(&self, other: &Self) -> bool {
        same(self.root(), other.root())
    }
}

/// Whether two nodes and all that is in them are alike.
fn same(one: NodeRef<'_>, two: NodeRef<'_>) -> bool {
    let alike = |a: NodeRef<'_>, b: NodeRef<'_>| {
        a.name() == b.name() && a.content() == b.content() && a.attrs().eq(b.attrs())
    };
    let shape = |node: NodeRef<'_>| (node.first_child().is_some(), node.next_sibling().is_some());
    let (mut these, mut those) = (one.descendants(), two.descendants());
    if !alike(one, two) {
        return false;
    }
    loop {
        match (these.next(), those.next()) {
            (None, None) => return true,
            (Some(a), Some(b)) if shape(a) == shape(b) && alike(a, b) => {}
            _ => return false,
        }
    }
}
