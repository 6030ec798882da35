//! Reading: a node with its document, and walks from it.

use super::{AttrRecord, Document, NodeId, Record};
use crate::names::Name;

/// What a node is.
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

/// A node, to read from. It is two words and `Copy`.
#[derive(Debug, Clone, Copy)]
pub struct NodeRef<'a> {
    doc: &'a Document,
    id: NodeId,
}

/// An attribute's name and value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Attr<'a> {
    /// The name.
    pub name: &'a str,
    /// The value, decoded.
    pub value: &'a str,
}

impl PartialEq for NodeRef<'_> {
    /// The same node of the same document in memory.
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
    fn record(self) -> &'a Record {
        self.doc.record(self.id)
    }

    #[inline]
    fn at(self, id: Option<NodeId>) -> Option<Self> {
        id.map(|id| Self { doc: self.doc, id })
    }

    /// Its handle, with which it is changed.
    pub fn id(self) -> NodeId {
        self.id
    }

    /// The document or snapshot that it is read from.
    pub fn document(self) -> &'a Document {
        self.doc
    }

    /// What it is.
    pub fn kind(self) -> Kind {
        match self.record().name {
            Name::TEXT => Kind::Text,
            Name::CDATA => Kind::CData,
            Name::COMMENT => Kind::Comment,
            _ => Kind::Element,
        }
    }

    /// Whether it is an element.
    #[inline]
    pub fn is_element(self) -> bool {
        self.record().name > Name::COMMENT
    }

    /// The element's name; `#text`, `#cdata` or `#comment` of another node.
    pub fn name(self) -> &'a str {
        self.doc.names().text(self.record().name)
    }

    /// The name as a number, see [`Document::find_name`].
    pub fn name_number(self) -> Name {
        self.record().name
    }

    /// Whether it is an element of this name.
    #[inline]
    pub fn is(self, name: &str) -> bool {
        self.is_element() && self.doc.names.is(self.record().name, name)
    }

    /// An attribute's value.
    #[inline]
    pub fn attr(self, name: &str) -> Option<&'a str> {
        self.attr_by(self.doc.find_name(name)?)
    }

    /// An attribute's value by the number of its name.
    #[inline]
    pub fn attr_by(self, name: Name) -> Option<&'a str> {
        let attrs = self.doc.attr_records(self.record());
        let found = attrs.iter().find(|attr| attr.name == name && name != Name::NONE);
        found.map(|attr| self.doc.value(*attr))
    }

    /// The attribute `id`.
    pub fn xml_id(self) -> Option<&'a str> {
        self.attr_by(Name::ID)
    }

    /// Its attributes in order; none of a text or comment.
    pub fn attrs(self) -> Attrs<'a> {
        let records: &[AttrRecord] =
            if self.is_element() { self.doc.attr_records(self.record()) } else { &[] };
        Attrs { doc: self.doc, records: records.iter() }
    }

    /// The content of a text, section or comment; of an element, the texts and
    /// sections in it joined.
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

    /// The content of a text, section or comment; nothing of an element.
    pub fn content(self) -> &'a str {
        match self.doc.attr_records(self.record()) {
            [content] if !self.is_element() => self.doc.value(*content),
            _ => "",
        }
    }

    /// The element that it is in.
    pub fn parent(self) -> Option<Self> {
        self.at(self.record().parent)
    }

    /// Its first child of any kind.
    #[inline]
    pub fn first_child(self) -> Option<Self> {
        self.at(self.record().first)
    }

    /// Its last child of any kind.
    pub fn last_child(self) -> Option<Self> {
        self.at(self.record().last)
    }

    /// The node behind it in its parent.
    #[inline]
    pub fn next_sibling(self) -> Option<Self> {
        self.at(self.record().next)
    }

    /// The node before it in its parent.
    pub fn prev_sibling(self) -> Option<Self> {
        self.at(self.record().prev)
    }

    /// Its children of every kind.
    pub fn children(self) -> Children<'a> {
        Children { next: self.first_child() }
    }

    /// Its child elements.
    pub fn elements(self) -> impl Iterator<Item = NodeRef<'a>> {
        self.children().filter(|child| child.is_element())
    }

    /// The first child element of that name.
    pub fn child(self, name: &str) -> Option<Self> {
        let name = self.doc.find_name(name)?;
        self.elements().find(|child| child.name_number() == name)
    }

    /// The first child element of that name and `id`.
    pub fn child_with_id(self, name: &str, id: &str) -> Option<Self> {
        let name = self.doc.find_name(name)?;
        self.elements().find(|child| child.name_number() == name && child.xml_id() == Some(id))
    }

    /// All that is in it, in document order, without itself.
    pub fn descendants(self) -> Descendants<'a> {
        Descendants { top: self.id, next: self.first_child() }
    }

    /// From its parent to the root.
    pub fn ancestors(self) -> impl Iterator<Item = NodeRef<'a>> {
        std::iter::successors(self.parent(), |node| node.parent())
    }

    /// How many elements and comments stand before it in its parent: the
    /// `position` of patchsets.
    pub fn position(self) -> usize {
        let before = std::iter::successors(self.prev_sibling(), |node| node.prev_sibling());
        before.filter(|node| matches!(node.kind(), Kind::Element | Kind::Comment)).count()
    }

    /// The line of the source on which its start tag ends, as libxml2 counts;
    /// nothing for a node that was not parsed.
    pub fn line(self) -> Option<u32> {
        let at = self.record().source as usize;
        let source = self.doc.source().filter(|_| at > 0)?;
        let lines = source.as_bytes()[..at].iter().filter(|&&b| b == b'\n').count();
        u32::try_from(lines + 1).ok()
    }

    /// The path that patchsets carry: names from the root, each with its `id`
    /// where it has one, such as `/cib/configuration/nodes/node[@id='1']`.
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

/// Attributes of an element in order.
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

/// Children of a node in order.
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

/// All that is in a node, in document order.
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
