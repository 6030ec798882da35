//! Trees from one document into another.

use triomphe::Arc;

use super::{Document, Kind, NodeId, NodeRef};
use crate::error::EditError;
use crate::names::Name;

/// Numbers of names of one document in another, as they come up.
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
        if let Some(Some(known)) = self.0.get(index) {
            return Ok(*known);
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
    /// A document of its own of an element and all that is in it.
    ///
    /// # Panics
    /// When the node is no element.
    pub fn from_node(source: NodeRef<'_>) -> Self {
        let mut new = Self::new(source.name()).expect("the name of an element");
        let root = new.root().id();
        new.depth_limit = source.document().depth_limit;
        new.fill(root, source, &mut NameMap::default()).expect("within the limits it came from");
        new
    }

    /// Copies a node with all that is in it into `parent`, before the child
    /// given or as the last. To copy within one document, copy from a snapshot.
    ///
    /// # Errors
    /// When `parent` is no element, `before` no child of it, or a limit is
    /// reached; the document is as before then.
    pub fn insert_copy(
        &mut self,
        parent: NodeId,
        before: Option<NodeId>,
        source: NodeRef<'_>,
    ) -> Result<NodeId, EditError> {
        self.check_place(parent, before)?;
        let depth = self.node(parent).ancestors().count() + 1;
        if depth + height(source) > self.depth_limit as usize {
            return Err(EditError::TooDeep);
        }
        let mut names = NameMap::default();
        let top = self.copy_node(source, &mut names)?;
        self.link(top, parent, before);
        self.note_created(top);
        if let Err(error) = self.copy_inside(top, source, &mut names) {
            self.remove(top)?;
            return Err(error);
        }
        Ok(top)
    }

    /// Appends a copy of an element without its children.
    pub(crate) fn add_shallow_copy(
        &mut self,
        parent: NodeId,
        source: NodeRef<'_>,
    ) -> Result<(), EditError> {
        let node = self.add_element(parent, source.name())?;
        self.copy_attrs(node, source, &mut NameMap::default())
    }

    /// Attributes and children of `source` for an element that has none.
    fn fill(
        &mut self,
        node: NodeId,
        source: NodeRef<'_>,
        names: &mut NameMap,
    ) -> Result<(), EditError> {
        self.copy_attrs(node, source, names)?;
        self.copy_inside(node, source, names)
    }

    fn copy_inside(
        &mut self,
        top: NodeId,
        source: NodeRef<'_>,
        names: &mut NameMap,
    ) -> Result<(), EditError> {
        // Where the walk through the source is, and the copy of that node.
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
                    from.next_sibling().expect("seen above")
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
        self.take_run(node, records.len())?;
        for attr in records {
            let name = names.map(self, source, attr.name)?;
            let value = self.add_text(from.value(*attr), attr.value().is_plain());
            let record = self.record_mut(node);
            let at = usize::from(record.attrs_len);
            record.attrs_len += 1;
            self.attrs_mut(node)[at] = super::AttrRecord::new(name, value);
        }
        self.learn_id(node);
        Ok(())
    }
}

/// How many levels of elements a node is.
fn height(source: NodeRef<'_>) -> usize {
    let top = source.ancestors().count();
    let elements = std::iter::once(source).chain(source.descendants()).filter(|n| n.is_element());
    // Leaves are as deep as anything: ask those alone.
    let leaves = elements.filter(|node| node.elements().next().is_none());
    leaves.map(|node| node.ancestors().count() + 1 - top).max().unwrap_or(0)
}
