//! Messages of attribute managers, to each other and to clients.

use ha_xml::{Document, Form, NodeId, NodeRef};
use pcmk_types::boolean::is_true;

use crate::update::Update;

/// The protocol that is spoken: 6 of 2.1.9.
pub(crate) const PROTOCOL: u32 = 6;

/// From which protocol on a message may hold several updates.
pub(crate) const SEVERAL: u32 = 4;
/// From which protocol on a peer says that it has done what it was told.
pub(crate) const CONFIRMS: u32 = 5;

/// A message.
#[derive(Clone, Debug)]
pub(crate) struct Message {
    doc: Document,
}

impl Message {
    /// An empty one; the name of its element says nothing.
    pub(crate) fn new(task: &str) -> Self {
        let doc = Document::new("attrd").expect("a name of XML");
        let mut message = Self { doc };
        message.set("task", task);
        message
    }

    /// Reads a text.
    pub(crate) fn read(text: &[u8]) -> Result<Self, String> {
        Document::parse(text).map(|doc| Self { doc }).map_err(|why| why.to_string())
    }

    pub(crate) fn root(&self) -> NodeRef<'_> {
        self.doc.root()
    }

    pub(crate) fn attr(&self, name: &str) -> Option<&str> {
        self.root().attr(name)
    }

    /// What is wanted.
    pub(crate) fn task(&self) -> Option<&str> {
        self.attr("task")
    }

    pub(crate) fn set(&mut self, name: &str, value: &str) {
        let root = self.root().id();
        self.set_of(root, name, value);
    }

    /// Names are ours, and values have come in messages, so they can stand in one.
    pub(crate) fn set_of(&mut self, node: NodeId, name: &str, value: &str) {
        let _ = self.doc.set_attr(node, name, value);
    }

    pub(crate) fn remove(&mut self, name: &str) {
        let root = self.root().id();
        self.doc.remove_attr(root, name);
    }

    /// A new element in the root.
    pub(crate) fn add(&mut self, name: &str) -> NodeId {
        let root = self.root().id();
        self.doc.add_element(root, name).unwrap_or(root)
    }

    /// The updates in it, where it holds several.
    pub(crate) fn parts(&self) -> Vec<NodeId> {
        self.root().elements().filter(|part| part.is("op")).map(NodeRef::id).collect()
    }

    /// The message as one update, or its parts as one update each.
    pub(crate) fn updates(&self) -> Vec<Result<Update, &'static str>> {
        if self.root().elements().next().is_none() {
            return vec![Update::read(self.root(), None)];
        }
        let read = |part| Update::read(self.part(part), Some(self.root()));
        self.parts().into_iter().map(read).collect()
    }

    pub(crate) fn part(&self, part: NodeId) -> NodeRef<'_> {
        self.doc.node(part)
    }

    /// A part as a message of its own, with what all parts share.
    pub(crate) fn alone(&self, part: NodeId) -> Self {
        let mut alone = Self { doc: Document::from_node(self.part(part)) };
        for attr in self.root().attrs() {
            if alone.attr(attr.name).is_none() {
                alone.set(attr.name, attr.value);
            }
        }
        alone
    }

    pub(crate) fn to_text(&self) -> String {
        self.doc.to_text(Form::UNFORMATTED)
    }
}

/// A number; None where there is none.
pub(crate) fn number(text: Option<&str>) -> Option<i32> {
    text.and_then(|text| text.trim().parse().ok())
}

/// Whether an attribute is there and is a number other than 0, or a word for yes.
pub(crate) fn is_on(text: Option<&str>) -> bool {
    is_true(text) || number(text).is_some_and(|n| n != 0)
}
