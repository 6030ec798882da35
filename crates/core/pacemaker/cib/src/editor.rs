//! Changes to the document, and whether they count as changes of the
//! configuration.

use std::collections::{BTreeMap, VecDeque};

use ha_xml::{Document, EditError, Kind, NodeId, NodeRef};
use pcmk_types::FeatureSet;

/// The document under an operation. Every change goes through here.
pub(crate) struct Editor<'d> {
    pub(crate) document: &'d mut Document,
    pub(crate) level: FeatureSet,
    /// Whether something was done that raises the epoch, by the rule of the
    /// level; it may be less than what changed in the configuration.
    pub(crate) counts_as_configuration: bool,
    /// Whether anything was done that counts as a change at all. A new element
    /// without attributes does not before 2.1.9, and replacing a section by the
    /// same does from then on.
    pub(crate) dirty: bool,
    /// What attributes are looked for in, where it is not the document.
    pub(crate) view: Option<Document>,
    /// Of a restricted user: the elements of which the request said a value that
    /// they had already, or may have had.
    pub(crate) said: Option<Vec<NodeId>>,
}

impl<'d> Editor<'d> {
    pub(crate) fn new(
        document: &'d mut Document,
        level: FeatureSet,
        view: Option<Document>,
    ) -> Self {
        let (counts_as_configuration, dirty, said) = (false, false, None);
        Self { document, level, counts_as_configuration, dirty, view, said }
    }

    /// The request says what an element is.
    pub(crate) fn say(&mut self, node: NodeId) {
        let is_new = |document: &Document| {
            document.changes().is_some_and(|log| log.is_new(document.node(node)))
        };
        if let Some(said) = self.said.as_mut().filter(|_| !is_new(self.document)) {
            said.push(node);
        }
    }

    pub(crate) fn node(&self, node: NodeId) -> NodeRef<'_> {
        self.document.node(node)
    }

    fn count(&mut self, node: NodeId) {
        self.dirty = true;
        if !self.counts_as_configuration {
            self.counts_as_configuration = is_configuration(self.node(node));
        }
    }

    /// Sets an attribute.
    pub(crate) fn set_attr(
        &mut self,
        node: NodeId,
        name: &str,
        value: &str,
    ) -> Result<(), EditError> {
        if self.document.set_attr(node, name, value)? {
            self.count(node);
        } else if name != "id" {
            self.say(node);
        }
        Ok(())
    }

    /// Removes a node with all that is in it.
    pub(crate) fn remove(&mut self, node: NodeId) -> Result<(), EditError> {
        let is_new = self.document.changes().is_some_and(|log| log.is_new(self.node(node)));
        if !is_new {
            self.count(node);
        }
        self.document.remove(node)
    }

    /// A new element at the end of `parent`. Before 2.1.9 it counts only when
    /// it gets an attribute.
    pub(crate) fn add_element(&mut self, parent: NodeId, name: &str) -> Result<NodeId, EditError> {
        let node = self.document.add_element(parent, name)?;
        if self.level.counts_copies() {
            self.count(node);
        }
        Ok(node)
    }

    /// A copy at the end of `parent`.
    pub(crate) fn add_copy(
        &mut self,
        parent: NodeId,
        source: NodeRef<'_>,
    ) -> Result<NodeId, EditError> {
        let node = self.document.insert_copy(parent, None, source)?;
        self.dirty = true;
        if self.level.counts_copies() {
            self.count(node);
        }
        Ok(node)
    }

    /// Makes an element what another one of its name is, attributes in order
    /// and children included, by changes of what differs. A match is a child
    /// of the same name and id.
    pub(crate) fn become_like(
        &mut self,
        node: NodeId,
        wanted: NodeRef<'_>,
    ) -> Result<(), EditError> {
        let attrs = wanted.attrs().map(|attr| (attr.name, attr.value));
        if self.document.replace_attrs(node, attrs)? {
            self.count(node);
        } else if has_values(wanted) {
            self.say(node);
        }
        let plan = plan(self.node(node), wanted);
        // As they stand: patchsets tell of deletions in the order in which they happen.
        let kept: BTreeMap<NodeId, NodeRef<'_>> =
            plan.iter().filter_map(|(child, wanted)| Some(((*child)?, *wanted))).collect();
        let children: Vec<NodeId> = self.node(node).children().map(NodeRef::id).collect();
        for child in children {
            match kept.get(&child) {
                Some(wanted) if wanted.is_element() => self.become_like(child, *wanted)?,
                Some(_) => {}
                None => self.remove(child)?,
            }
        }
        let mut cursor = self.node(node).first_child().map(NodeRef::id);
        for (child, wanted) in plan {
            match child {
                Some(child) if cursor == Some(child) => {
                    cursor = self.node(child).next_sibling().map(NodeRef::id);
                }
                Some(child) => {
                    if self.document.reorder(child, cursor)? {
                        self.count(node);
                    }
                }
                None => {
                    let new = self.document.insert_copy(node, cursor, wanted)?;
                    self.count(new);
                }
            }
        }
        Ok(())
    }
}

/// Whether an element has more than an id.
pub(crate) fn has_values(node: NodeRef<'_>) -> bool {
    node.attrs().any(|attr| attr.name != "id")
}

/// Takes character data out of what is new: a CIB has none.
pub(crate) fn strip_text(document: &mut Document) -> Result<(), EditError> {
    let Some(log) = document.changes() else { return Ok(()) };
    let new = log.created(document);
    let inside = new.flat_map(|top| std::iter::once(top).chain(top.descendants()));
    let texts: Vec<_> = inside.filter(|n| n.kind() == Kind::Text).map(NodeRef::id).collect();
    texts.into_iter().try_for_each(|text| document.remove(text))
}

/// For each wanted child the old one that it is made of.
fn plan<'w>(old: NodeRef<'_>, wanted: NodeRef<'w>) -> Vec<(Option<NodeId>, NodeRef<'w>)> {
    let wanted: Vec<NodeRef<'w>> = wanted.children().filter(|n| n.kind() != Kind::Text).collect();
    let now: Vec<NodeRef<'_>> = old.children().collect();
    let is_same = |(old, new): (&NodeRef<'_>, &NodeRef<'_>)| key(*old) == key(*new);
    if now.len() == wanted.len() && now.iter().zip(&wanted).all(is_same) {
        return now.iter().zip(wanted).map(|(old, new)| (Some(old.id()), new)).collect();
    }
    let mut by_key: BTreeMap<_, VecDeque<NodeId>> = BTreeMap::new();
    for child in &now {
        by_key.entry(key(*child)).or_default().push_back(child.id());
    }
    let mut old_of = |new| by_key.get_mut(&key(new)).and_then(VecDeque::pop_front);
    wanted.into_iter().map(|new| (old_of(new), new)).collect()
}

/// What makes two nodes the same one.
fn key<'a>(node: NodeRef<'a>) -> (&'a str, Option<&'a str>, &'a str) {
    (node.name(), node.xml_id(), node.content())
}

/// Whether an element is the configuration or in it; a second one is none.
pub(crate) fn is_configuration(node: NodeRef<'_>) -> bool {
    top_section(node).is_some_and(|top| {
        top.is("configuration")
            && top.parent().and_then(|cib| cib.child("configuration")) == Some(top)
    })
}

/// The child of the root that a node is or is in.
pub(crate) fn top_section(node: NodeRef<'_>) -> Option<NodeRef<'_>> {
    let line = std::iter::successors(Some(node), |node| node.parent());
    let mut line =
        line.skip_while(|node| node.parent().is_some_and(|parent| parent.parent().is_some()));
    line.next().filter(|node| node.parent().is_some())
}
