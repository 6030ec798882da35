//! Edits the document for an operation, and tracks how the edits affect the version.

use std::collections::{BTreeMap, VecDeque};

use ha_xml::{Document, EditError, Kind, NodeId, NodeRef};
use pcmk_types::FeatureSet;

/// The document while an operation edits it.
pub(crate) struct Editor<'d> {
    pub(crate) document: &'d mut Document,
    pub(crate) feature_set: FeatureSet,
    /// Whether an edit raises the epoch, by the rules of the feature set. Some configuration
    /// changes do not.
    pub(crate) raises_epoch: bool,
    /// Whether an edit increments the version at all. Adding an element without attributes does so
    /// only from Pacemaker 2.1.9 on, as does replacing a section with identical content.
    pub(crate) dirty: bool,
    /// The restricted user's view, if the operation must search there instead of the document
    /// [CIB-10].
    pub(crate) view: Option<Document>,
    /// The elements for which the request gave attribute values without changing them, so that its
    /// success could confirm a guess of hidden values [CIB-13]. `None` for an unrestricted user.
    pub(crate) stated: Option<Vec<NodeId>>,
}

impl<'d> Editor<'d> {
    pub(crate) fn new(
        document: &'d mut Document,
        feature_set: FeatureSet,
        view: Option<Document>,
    ) -> Self {
        let (raises_epoch, dirty, stated) = (false, false, None);
        Self { document, feature_set, raises_epoch, dirty, view, stated }
    }

    /// Adds an element to `stated`, unless this request has created it and so knows its values
    /// anyway.
    pub(crate) fn mark_stated(&mut self, node: NodeId) {
        let is_new = |document: &Document| {
            document.changes().is_some_and(|log| log.is_new(document.node(node)))
        };
        if let Some(stated) = self.stated.as_mut().filter(|_| !is_new(self.document)) {
            stated.push(node);
        }
    }

    pub(crate) fn node(&self, node: NodeId) -> NodeRef<'_> {
        self.document.node(node)
    }

    fn mark_changed(&mut self, node: NodeId) {
        self.dirty = true;
        if !self.raises_epoch {
            self.raises_epoch = is_configuration(self.node(node));
        }
    }

    pub(crate) fn set_attr(
        &mut self,
        node: NodeId,
        name: &str,
        value: &str,
    ) -> Result<(), EditError> {
        if self.document.set_attr(node, name, value)? {
            self.mark_changed(node);
        } else if name != "id" {
            self.mark_stated(node);
        }
        Ok(())
    }

    /// Removes a node with its descendants.
    pub(crate) fn remove(&mut self, node: NodeId) -> Result<(), EditError> {
        let is_new = self.document.changes().is_some_and(|log| log.is_new(self.node(node)));
        if !is_new {
            self.mark_changed(node);
        }
        self.document.remove(node)
    }

    /// Appends a new element to `parent`. Before Pacemaker 2.1.9, the version is incremented only
    /// once the element gets an attribute.
    pub(crate) fn add_element(&mut self, parent: NodeId, name: &str) -> Result<NodeId, EditError> {
        let node = self.document.add_element(parent, name)?;
        if self.feature_set.counts_copies() {
            self.mark_changed(node);
        }
        Ok(node)
    }

    /// Like [`Editor::add_element`], with the name and the attributes of `source`.
    pub(crate) fn add_shallow_copy(
        &mut self,
        parent: NodeId,
        source: NodeRef<'_>,
    ) -> Result<NodeId, EditError> {
        let node = self.document.add_shallow_copy(parent, source)?;
        if self.feature_set.counts_copies() || source.attrs().len() > 0 {
            self.mark_changed(node);
        }
        Ok(node)
    }

    /// Appends a copy of `source` to `parent`.
    pub(crate) fn add_copy(
        &mut self,
        parent: NodeId,
        source: NodeRef<'_>,
    ) -> Result<NodeId, EditError> {
        let node = self.document.insert_copy(parent, None, source)?;
        self.dirty = true;
        if self.feature_set.counts_copies() {
            self.mark_changed(node);
        }
        Ok(node)
    }

    /// Makes an element equal to `source`, which has the same name, including its children and the
    /// order of its attributes. Only the differences are edited. Children are matched by name and
    /// ID.
    pub(crate) fn make_equal(
        &mut self,
        node: NodeId,
        source: NodeRef<'_>,
    ) -> Result<(), EditError> {
        let attrs = source.attrs().map(|attr| (attr.name, attr.value));
        if self.document.replace_attrs(node, attrs)? {
            self.mark_changed(node);
        } else if has_values(source) {
            self.mark_stated(node);
        }
        let matches = match_children(self.node(node), source);
        // Go in document order, because a patchset lists deletions in the order in which they
        // happen.
        let kept: BTreeMap<NodeId, NodeRef<'_>> =
            matches.iter().filter_map(|(child, source)| Some(((*child)?, *source))).collect();
        let children: Vec<NodeId> = self.node(node).children().map(NodeRef::id).collect();
        for child in children {
            match kept.get(&child) {
                Some(source) if source.is_element() => self.make_equal(child, *source)?,
                Some(_) => {}
                None => self.remove(child)?,
            }
        }
        let mut cursor = self.node(node).first_child().map(NodeRef::id);
        for (child, source) in matches {
            match child {
                Some(child) if cursor == Some(child) => {
                    cursor = self.node(child).next_sibling().map(NodeRef::id);
                }
                Some(child) => {
                    if self.document.reorder(child, cursor)? {
                        self.mark_changed(node);
                    }
                }
                None => {
                    let new = self.document.insert_copy(node, cursor, source)?;
                    self.mark_changed(new);
                }
            }
        }
        Ok(())
    }
}

/// Whether an element has an attribute other than `id`.
pub(crate) fn has_values(node: NodeRef<'_>) -> bool {
    node.attrs().any(|attr| attr.name != "id")
}

/// Removes the text nodes from everything that the uncommitted edits have created. A CIB has no
/// text.
pub(crate) fn strip_text(document: &mut Document) -> Result<(), EditError> {
    let Some(log) = document.changes() else { return Ok(()) };
    let new = log.created(document);
    let subtrees = new.flat_map(|top| std::iter::once(top).chain(top.descendants()));
    let texts: Vec<_> = subtrees.filter(|n| n.kind() == Kind::Text).map(NodeRef::id).collect();
    texts.into_iter().try_for_each(|text| document.remove(text))
}

/// Pairs each child of `source` with the existing child that it matches, if any.
fn match_children<'w>(old: NodeRef<'_>, source: NodeRef<'w>) -> Vec<(Option<NodeId>, NodeRef<'w>)> {
    let source: Vec<NodeRef<'w>> = source.children().filter(|n| n.kind() != Kind::Text).collect();
    let existing: Vec<NodeRef<'_>> = old.children().collect();
    let is_same = |(old, new): (&NodeRef<'_>, &NodeRef<'_>)| key(*old) == key(*new);
    if existing.len() == source.len() && existing.iter().zip(&source).all(is_same) {
        return existing.iter().zip(source).map(|(old, new)| (Some(old.id()), new)).collect();
    }
    let mut by_key: BTreeMap<_, VecDeque<NodeId>> = BTreeMap::new();
    for child in &existing {
        by_key.entry(key(*child)).or_default().push_back(child.id());
    }
    let mut take_match = |new| by_key.get_mut(&key(new)).and_then(VecDeque::pop_front);
    source.into_iter().map(|new| (take_match(new), new)).collect()
}

/// Identifies a node among its siblings.
fn key<'a>(node: NodeRef<'a>) -> (&'a str, Option<&'a str>, &'a str) {
    (node.name(), node.xml_id(), node.content())
}

/// Whether a node is the configuration section or inside it. A second `configuration` element does
/// not count.
pub(crate) fn is_configuration(node: NodeRef<'_>) -> bool {
    top_section(node).is_some_and(|top| {
        top.is("configuration")
            && top.parent().and_then(|cib| cib.child("configuration")) == Some(top)
    })
}

/// The child of the root that is, or contains, this node.
pub(crate) fn top_section(node: NodeRef<'_>) -> Option<NodeRef<'_>> {
    let path = std::iter::successors(Some(node), |node| node.parent());
    let mut path =
        path.skip_while(|node| node.parent().is_some_and(|parent| parent.parent().is_some()));
    path.next().filter(|node| node.parent().is_some())
}
