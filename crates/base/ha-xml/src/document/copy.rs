//! Copying subtrees from one document into another.

use triomphe::Arc;

use super::{Document, Kind, NodeId, NodeRef};
use crate::error::EditError;
use crate::names::Name;

/// A cache from the source document's interned names to the destination's.
#[derive(Debug, Default)]
struct NameMap(Vec<Option<Name>>);

impl NameMap {
    fn map(
        &mut self,
        into: &mut Document,
        from: NodeRef<'_>,
        name: Name,
    ) -> Result<Name, EditError> {
        if name.is_common() {
            if !into.names.has_common(name) {
                Arc::make_mut(&mut into.names).add_common(name);
            }
            return Ok(name);
        }
        let index = usize::from(name.0);
        if let Some(Some(cached)) = self.0.get(index) {
            return Ok(*cached);
        }
        let mapped = into.intern(from.document().name_text(name))?;
        if self.0.len() <= index {
            self.0.resize(index + 64, None);
        }
        self.0[index] = Some(mapped);
        Ok(mapped)
    }
}

impl Document {
    /// A new document with a copy of this element and its descendants.
    ///
    /// # Panics
    /// If the node is not an element.
    pub fn from_node(source: NodeRef<'_>) -> Self {
        let mut new = Self::new(source.name()).expect("the name of an element");
        let root = new.root().id();
        new.depth_limit = source.document().depth_limit;
        new.copy_contents(root, source, &mut NameMap::default())
            .expect("the source is within the same limits");
        new
    }

    /// Like [`Document::from_node`], but shares the pages of the element's document. That is much
    /// faster for a large element, but keeps the memory of the whole document in use.
    pub fn sharing_node(source: NodeRef<'_>) -> Self {
        debug_assert!(source.is_element());
        let mut new = source.document().snapshot();
        let record = new.record_mut(source.id());
        (record.parent, record.prev, record.next) = (None, None, None);
        (new.root, new.ids) = (source.id(), None);
        new.count = source.count_by_subtraction();
        new
    }

    /// Copies a subtree into `parent`, before the child `before` or else at the end. To copy within
    /// one document, copy from a snapshot.
    ///
    /// # Errors
    /// If `parent` is not an element, `before` is not its child, or a limit is exceeded. The
    /// document is then unchanged.
    pub fn insert_copy(
        &mut self,
        parent: NodeId,
        before: Option<NodeId>,
        source: NodeRef<'_>,
    ) -> Result<NodeId, EditError> {
        self.check_insertion_point(parent, before)?;
        let depth = self.node(parent).ancestors().count() + 1;
        if depth + height(source) > self.depth_limit as usize {
            return Err(EditError::TooDeep);
        }
        let mut names = NameMap::default();
        let top = self.copy_node(source, &mut names)?;
        self.link(top, parent, before);
        self.log_created(top);
        if let Err(error) = self.copy_descendants(top, source, &mut names) {
            self.remove(top)?;
            return Err(error);
        }
        Ok(top)
    }

    /// Appends a copy of an element without its children.
    ///
    /// # Errors
    /// As [`Document::add_element`].
    pub fn add_shallow_copy(
        &mut self,
        parent: NodeId,
        source: NodeRef<'_>,
    ) -> Result<NodeId, EditError> {
        let node = self.add_element(parent, source.name())?;
        self.copy_attrs(node, source, &mut NameMap::default())?;
        Ok(node)
    }

    /// Copies the attributes and children of `source` into an empty element.
    fn copy_contents(
        &mut self,
        node: NodeId,
        source: NodeRef<'_>,
        names: &mut NameMap,
    ) -> Result<(), EditError> {
        self.copy_attrs(node, source, names)?;
        self.copy_descendants(node, source, names)
    }

    fn copy_descendants(
        &mut self,
        top: NodeId,
        source: NodeRef<'_>,
        names: &mut NameMap,
    ) -> Result<(), EditError> {
        // `from` walks the source in document order, and `to` is its copy.
        let (mut from, mut to) = (source, top);
        loop {
            let next = match from.first_child() {
                Some(child) => child,
                None => {
                    while from != source && from.next_sibling().is_none() {
                        from = from.parent().expect("below the top");
                        to = self.record(to).parent.expect("below the top");
                    }
                    if from == source {
                        return Ok(());
                    }
                    to = self.record(to).parent.expect("below the top");
                    from.next_sibling().expect("checked above")
                }
            };
            let copy = self.copy_node(next, names)?;
            self.link(copy, to, None);
            (from, to) = (next, copy);
        }
    }

    fn copy_node(&mut self, source: NodeRef<'_>, names: &mut NameMap) -> Result<NodeId, EditError> {
        let name = names.map(self, source, source.name_number())?;
        let node = self.new_node(name)?;
        if source.kind() == Kind::Element {
            self.copy_attrs(node, source, names)?;
        } else {
            self.put_content(node, source.content())?;
        }
        Ok(node)
    }

    fn copy_attrs(
        &mut self,
        node: NodeId,
        source: NodeRef<'_>,
        names: &mut NameMap,
    ) -> Result<(), EditError> {
        let from = source.document();
        let records = from.attr_records(from.record(source.id()));
        if records.is_empty() {
            return Ok(());
        }
        self.allocate_run(node, records.len())?;
        for attr in records {
            let name = names.map(self, source, attr.name)?;
            let value = self.add_text(from.value(*attr), attr.value().is_plain());
            let record = self.record_mut(node);
            let at = usize::from(record.attrs_len);
            record.attrs_len += 1;
            self.attrs_mut(node)[at] = super::AttrRecord::new(name, value);
        }
        self.index_id(node);
        Ok(())
    }
}

/// The number of element levels in a subtree.
fn height(source: NodeRef<'_>) -> usize {
    let top = source.ancestors().count();
    let elements = std::iter::once(source).chain(source.descendants()).filter(|n| n.is_element());
    // The deepest element is a leaf, so only leaves need measuring.
    let leaves = elements.filter(|node| node.elements().next().is_none());
    leaves.map(|node| node.ancestors().count() + 1 - top).max().unwrap_or(0)
}
