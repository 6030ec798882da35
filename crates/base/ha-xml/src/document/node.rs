//! Read access to a node, and iterators over its attributes and relatives.

use super::{AttrRecord, Document, NodeId, NodeRecord};
use crate::names::Name;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// `<name .../>`
    Element,
    /// Character data.
    Text,
    /// `<![CDATA[...]]>`
    CData,
    /// `<!--...-->`
    Comment,
}

/// A read-only reference to a node. It is two words and `Copy`.
#[derive(Debug, Clone, Copy)]
pub struct NodeRef<'a> {
    doc: &'a Document,
    id: NodeId,
}

/// An attribute's name and value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Attr<'a> {
    pub name: &'a str,
    /// The value, with references resolved.
    pub value: &'a str,
}

impl PartialEq for NodeRef<'_> {
    /// Compares identity: the same node of the same `Document` value.
    fn eq(&self, other: &Self) -> bool {
        self.id == other.id && std::ptr::eq(self.doc, other.doc)
    }
}

impl<'a> NodeRef<'a> {
    #[inline]
    pub(crate) fn new(doc: &'a Document, id: NodeId) -> Self {
        Self { doc, id }
    }

    #[inline]
    fn record(self) -> &'a NodeRecord {
        self.doc.record(self.id)
    }

    #[inline]
    fn at(self, id: Option<NodeId>) -> Option<Self> {
        id.map(|id| Self { doc: self.doc, id })
    }

    /// The handle that edits take. For the `id` attribute, see [`NodeRef::xml_id`].
    pub fn id(self) -> NodeId {
        self.id
    }

    /// The document or snapshot that the node is read from.
    pub fn document(self) -> &'a Document {
        self.doc
    }

    pub fn kind(self) -> Kind {
        match self.record().name {
            Name::TEXT => Kind::Text,
            Name::CDATA => Kind::CData,
            Name::COMMENT => Kind::Comment,
            _ => Kind::Element,
        }
    }

    #[inline]
    pub fn is_element(self) -> bool {
        self.record().name > Name::COMMENT
    }

    /// The element's name, or `#text`, `#cdata` or `#comment` for another kind of node.
    pub fn name(self) -> &'a str {
        self.doc.names().text(self.record().name)
    }

    /// The interned name; see [`Document::find_name`].
    pub fn name_number(self) -> Name {
        self.record().name
    }

    /// Whether this is an element with this name.
    #[inline]
    pub fn is(self, name: &str) -> bool {
        self.is_element() && self.doc.names.is(self.record().name, name)
    }

    #[inline]
    pub fn attr(self, name: &str) -> Option<&'a str> {
        self.attr_by(self.doc.find_name(name)?)
    }

    /// Like [`NodeRef::attr`], with an interned name.
    #[inline]
    pub fn attr_by(self, name: Name) -> Option<&'a str> {
        let attrs = self.doc.attr_records(self.record());
        let found = attrs.iter().find(|attr| attr.name == name && name != Name::NONE);
        found.map(|attr| self.doc.value(*attr))
    }

    /// The value of the `id` attribute.
    pub fn xml_id(self) -> Option<&'a str> {
        self.attr_by(Name::ID)
    }

    /// The attributes in order. Only elements have any.
    pub fn attrs(self) -> Attrs<'a> {
        let records: &[AttrRecord] =
            if self.is_element() { self.doc.attr_records(self.record()) } else { &[] };
        Attrs { doc: self.doc, records: records.iter() }
    }

    /// The content of a text, CDATA section or comment. For an element, the concatenation of all
    /// texts and CDATA sections among its descendants.
    pub fn text(self) -> String {
        match self.kind() {
            Kind::Element => {
                let texts =
                    self.descendants().filter(|n| matches!(n.kind(), Kind::Text | Kind::CData));
                texts.map(Self::content).collect()
            }
            Kind::Text | Kind::CData | Kind::Comment => self.content().to_owned(),
        }
    }

    /// The content of a text, CDATA section or comment. It is empty for an element.
    pub fn content(self) -> &'a str {
        match self.doc.attr_records(self.record()) {
            [content] if !self.is_element() => self.doc.value(*content),
            _ => "",
        }
    }

    pub fn parent(self) -> Option<Self> {
        self.at(self.record().parent)
    }

    /// The first child of any kind.
    #[inline]
    pub fn first_child(self) -> Option<Self> {
        self.at(self.record().first)
    }

    /// The last child of any kind.
    pub fn last_child(self) -> Option<Self> {
        self.at(self.record().last)
    }

    #[inline]
    pub fn next_sibling(self) -> Option<Self> {
        self.at(self.record().next)
    }

    pub fn prev_sibling(self) -> Option<Self> {
        self.at(self.record().prev)
    }

    /// The children of every kind.
    pub fn children(self) -> Children<'a> {
        Children { next: self.first_child() }
    }

    pub fn elements(self) -> impl Iterator<Item = NodeRef<'a>> {
        self.children().filter(|child| child.is_element())
    }

    /// The first child element with this name.
    pub fn child(self, name: &str) -> Option<Self> {
        let name = self.doc.find_name(name)?;
        self.elements().find(|child| child.name_number() == name)
    }

    /// The first child element with this name and `id`.
    pub fn child_with_id(self, name: &str, id: &str) -> Option<Self> {
        let name = self.doc.find_name(name)?;
        self.elements().find(|child| child.name_number() == name && child.xml_id() == Some(id))
    }

    /// The descendants in document order, excluding the node itself.
    pub fn descendants(self) -> Descendants<'a> {
        Descendants { top: self.id, next: self.first_child() }
    }

    /// The number of nodes in this subtree, in time proportional to the rest of the document.
    pub(crate) fn count_by_subtraction(self) -> u32 {
        let (mut count, mut inner) = (self.doc.count, self);
        for outer in self.ancestors() {
            for other in outer.children().filter(|child| *child != inner) {
                count -= other.descendants().fold(1, |count, _| count + 1);
            }
            (count, inner) = (count - 1, outer);
        }
        count
    }

    /// The ancestors, from the parent to the root.
    pub fn ancestors(self) -> impl Iterator<Item = NodeRef<'a>> {
        std::iter::successors(self.parent(), |node| node.parent())
    }

    /// The number of preceding siblings that are elements or comments. Patchsets use this as
    /// `position`.
    pub fn position(self) -> usize {
        let before = std::iter::successors(self.prev_sibling(), |node| node.prev_sibling());
        before.filter(|node| matches!(node.kind(), Kind::Element | Kind::Comment)).count()
    }

    /// The source line on which the start tag ends, as libxml2 counts it. `None` if the node was
    /// not parsed from text.
    pub fn line(self) -> Option<u32> {
        let at = self.record().source as usize;
        let source = self.doc.source().filter(|_| at > 0)?;
        let lines = source.as_bytes()[..at].iter().filter(|&&b| b == b'\n').count();
        u32::try_from(lines + 1).ok()
    }

    /// The node's path as patchsets write it, such as `/cib/configuration/nodes/node[@id='1']`.
    pub fn path(self) -> String {
        let mut steps = Vec::with_capacity(8);
        steps.extend(std::iter::once(self).chain(self.ancestors()));
        let mut path = String::with_capacity(steps.len() * 24);
        for step in steps.into_iter().rev() {
            path.push('/');
            path.push_str(match step.kind() {
                Kind::Comment => "comment",
                Kind::Text | Kind::CData | Kind::Element => step.name(),
            });
            if let Some(id) = step.xml_id() {
                path.extend(["[@id='", id, "']"]);
            }
        }
        path
    }
}

#[derive(Debug, Clone)]
pub struct Attrs<'a> {
    doc: &'a Document,
    records: std::slice::Iter<'a, AttrRecord>,
}

impl<'a> Iterator for Attrs<'a> {
    type Item = Attr<'a>;

    fn next(&mut self) -> Option<Self::Item> {
        let attr = self.records.next()?;
        Some(Attr { name: self.doc.names().text(attr.name), value: self.doc.value(*attr) })
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        self.records.size_hint()
    }
}

impl DoubleEndedIterator for Attrs<'_> {
    fn next_back(&mut self) -> Option<Self::Item> {
        let attr = self.records.next_back()?;
        Some(Attr { name: self.doc.names().text(attr.name), value: self.doc.value(*attr) })
    }
}

impl ExactSizeIterator for Attrs<'_> {}

#[derive(Debug, Clone)]
pub struct Children<'a> {
    next: Option<NodeRef<'a>>,
}

impl<'a> Iterator for Children<'a> {
    type Item = NodeRef<'a>;

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        let node = self.next?;
        self.next = node.next_sibling();
        Some(node)
    }
}

/// The descendants of a node, in document order.
#[derive(Debug, Clone)]
pub struct Descendants<'a> {
    top: NodeId,
    next: Option<NodeRef<'a>>,
}

impl<'a> Iterator for Descendants<'a> {
    type Item = NodeRef<'a>;

    fn next(&mut self) -> Option<Self::Item> {
        let node = self.next?;
        self.next = node.first_child().or_else(|| {
            let up = std::iter::successors(Some(node), |node| node.parent());
            let mut up = up.take_while(|node| node.id != self.top);
            up.find_map(NodeRef::next_sibling)
        });
        Some(node)
    }
}
