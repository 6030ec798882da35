//! Messages of clients and peers: read wherever their data stands, and written.

use ha_xml::{Document, Form, NodeId, NodeRef, ParseError, ParseOptions};

use crate::xml::{set_lossy, subtree};

/// Elements of messages are not nested deeper.
const DEPTH_MAX: u32 = 64;
/// Names and ids in messages of peers are not longer; bytes.
const NAME_MAX: usize = 4096;

/// A message.
#[derive(Clone, Debug)]
pub struct Message {
    doc: Document,
}

impl Message {
    /// Reads a text.
    ///
    /// # Errors
    /// It is no XML, or beyond the bounds of a message.
    pub fn parse(text: &[u8]) -> Result<Self, ParseError> {
        let options = ParseOptions { max_depth: DEPTH_MAX, ..ParseOptions::default() };
        let doc = Document::parse_with(text, options)?;
        Ok(Self { doc })
    }

    /// An empty one; names are the program's own.
    pub fn new(name: &str) -> Self {
        Self { doc: Document::new(name).expect("names of elements are ours") }
    }

    /// Its element.
    pub fn root(&self) -> NodeId {
        self.doc.root().id()
    }

    /// One of its elements.
    pub fn node(&self, node: NodeId) -> NodeRef<'_> {
        self.doc.node(node)
    }

    /// An attribute of the message itself.
    pub fn attr(&self, name: &str) -> Option<&str> {
        self.doc.root().attr(name)
    }

    /// A number of the message itself; 0 where there is none.
    pub fn number(&self, name: &str) -> i32 {
        self.attr(name).and_then(integer).unwrap_or(0)
    }

    fn all(&self) -> impl Iterator<Item = NodeRef<'_>> {
        subtree(self.doc.root())
    }

    /// Whether all names, ids and numbers in it are of a sensible length; what agents have said
    /// may be longer.
    pub fn is_sensible(&self) -> bool {
        let said = |name: &str| matches!(name, "exit-reason" | "st_output");
        let mut attrs = self.all().flat_map(NodeRef::attrs);
        attrs.all(|attr| attr.value.len() <= NAME_MAX || said(attr.name))
    }

    /// The first element that has an attribute.
    pub fn with(&self, attribute: &str) -> Option<NodeRef<'_>> {
        self.all().find(|node| node.attr(attribute).is_some())
    }

    /// The first element of a name.
    pub fn element(&self, name: &str) -> Option<NodeRef<'_>> {
        self.all().find(|node| node.is(name))
    }

    /// Sets an attribute of the message itself.
    pub fn set(&mut self, name: &str, value: &str) -> &mut Self {
        self.set_of(self.root(), name, value);
        self
    }

    /// Sets one that there may be no value for.
    pub fn set_some(&mut self, name: &str, value: Option<&str>) -> &mut Self {
        if let Some(value) = value {
            self.set(name, value);
        }
        self
    }

    /// Sets a number.
    pub fn set_number(&mut self, name: &str, value: impl Into<i64>) -> &mut Self {
        self.set(name, &value.into().to_string())
    }

    /// Sets an attribute of one of its elements. What XML cannot hold is left out.
    pub fn set_of(&mut self, node: NodeId, name: &str, value: &str) {
        set_lossy(&mut self.doc, node, name, value);
    }

    /// Adds an element.
    pub fn add(&mut self, parent: NodeId, name: &str) -> NodeId {
        self.doc.add_element(parent, name).unwrap_or(parent)
    }

    /// Copies an element of another message; one that is nested too deeply is left out.
    pub fn copy(&mut self, parent: NodeId, node: NodeRef<'_>) {
        let _ = self.doc.insert_copy(parent, None, node);
    }

    /// As it is sent.
    pub fn text(&self) -> String {
        self.doc.to_text(Form::UNFORMATTED)
    }
}

/// A number as the reference reads it: what follows its digits is not looked at.
pub fn integer(text: &str) -> Option<i32> {
    pcmk_types::number::integer(text).and_then(|number| i32::try_from(number).ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_is_found_where_it_stands() {
        let text = "<stonith_command st_op='st_fence' st_timeout='20s'><st_calldata>\
                    <x st_target='n1'/></st_calldata></stonith_command>";
        let message = Message::parse(text.as_bytes()).expect("XML");
        assert_eq!((message.attr("st_op"), message.number("st_timeout")), (Some("st_fence"), 20));
        assert_eq!(message.with("st_target").and_then(|node| node.attr("st_target")), Some("n1"));
        assert!(message.element("st_calldata").is_some() && message.with("st_delay").is_none());
        assert!(Message::parse(b"<a").is_err());
        let deep = "<a>".repeat(100) + &"</a>".repeat(100);
        assert!(Message::parse(deep.as_bytes()).is_err());
    }

    #[test]
    fn what_xml_cannot_hold_is_left_out() {
        let mut message = Message::new("a");
        message.set("b", "x\u{1}y").set_number("c", -3).set_some("d", None);
        assert_eq!(message.text(), "<a b=\"xy\" c=\"-3\"/>");
    }
}
