//! An owned XML tree, in which a conversion can move and duplicate elements freely.

use ha_xml::{Document, EditError, Kind, NodeId, NodeRef};

/// An element, or another node such as a comment.
#[derive(Clone, Debug)]
pub(super) struct Tree {
    kind: Kind,
    /// The name of an element, or the content of another node.
    text: String,
    attrs: Vec<(String, String)>,
    pub(super) children: Vec<Tree>,
    /// False for a copy and for a generated element.
    pub(super) is_original: bool,
}

impl Tree {
    /// A generated element.
    pub(super) fn new(name: &str, attrs: &[(&str, &str)], children: Vec<Tree>) -> Self {
        let attrs = attrs.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect();
        Self { kind: Kind::Element, text: name.into(), attrs, children, is_original: false }
    }

    /// A node of a document, without its children.
    pub(super) fn shallow(node: NodeRef<'_>, is_original: bool) -> Self {
        let text = if node.is_element() { node.name() } else { node.content() };
        let attrs = node.attrs().map(|attr| (attr.name.into(), attr.value.into())).collect();
        Self { kind: node.kind(), text: text.into(), attrs, children: Vec::new(), is_original }
    }

    /// A copy in which no element is original.
    pub(super) fn duplicate(&self) -> Self {
        let mut copy = self.clone();
        copy.visit(&mut |element| element.is_original = false);
        copy
    }

    pub(super) fn name(&self) -> &str {
        if self.kind == Kind::Element { &self.text } else { "" }
    }

    pub(super) fn is(&self, name: &str) -> bool {
        self.name() == name
    }

    pub(super) fn rename(&mut self, name: &str) {
        name.clone_into(&mut self.text);
    }

    pub(super) fn attr(&self, name: &str) -> Option<&str> {
        self.attrs.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }

    pub(super) fn id(&self) -> &str {
        self.attr("id").unwrap_or_default()
    }

    /// Sets an attribute. An existing attribute keeps its position.
    pub(super) fn set_attr(&mut self, name: &str, value: &str) {
        match self.attrs.iter_mut().find(|(known, _)| known == name) {
            Some((_, old)) => value.clone_into(old),
            None => self.attrs.push((name.into(), value.into())),
        }
    }

    /// Renames an attribute, if it exists, without changing its position.
    pub(super) fn rename_attr(&mut self, from: &str, to: &str) {
        if let Some((name, _)) = self.attrs.iter_mut().find(|(name, _)| name == from) {
            to.clone_into(name);
        }
    }

    /// Removes an attribute, and returns whether it existed.
    pub(super) fn remove_attr(&mut self, name: &str) -> bool {
        let count = self.attrs.len();
        self.attrs.retain(|(known, _)| known != name);
        self.attrs.len() < count
    }

    pub(super) fn children_named<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a Tree> {
        self.children.iter().filter(move |child| child.is(name))
    }

    /// This node and its descendants, in document order.
    pub(super) fn all(&self) -> impl Iterator<Item = &Tree> {
        let mut pending = vec![self];
        std::iter::from_fn(move || {
            let next = pending.pop()?;
            pending.extend(next.children.iter().rev());
            Some(next)
        })
    }

    /// Applies `change` to this node and then, recursively, to the children that remain.
    pub(super) fn visit(&mut self, change: &mut impl FnMut(&mut Tree)) {
        change(self);
        self.children.iter_mut().for_each(|child| child.visit(change));
    }

    pub(super) fn to_document(&self) -> Result<Document, EditError> {
        let mut document = Document::new(&self.text)?;
        let root = document.root().id();
        self.write_into(&mut document, root)?;
        Ok(document)
    }

    fn write_into(&self, document: &mut Document, element: NodeId) -> Result<(), EditError> {
        for (name, value) in &self.attrs {
            document.set_attr(element, name, value)?;
        }
        for child in &self.children {
            if child.kind == Kind::Element {
                let new = document.add_element(element, &child.text)?;
                child.write_into(document, new)?;
            } else {
                document.insert_content(element, None, child.kind, &child.text)?;
            }
        }
        Ok(())
    }
}
