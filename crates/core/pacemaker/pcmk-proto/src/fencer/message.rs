//! Parses and builds the XML messages of the fencer's clients and peers.

use ha_xml::{Document, Form, NodeId, NodeRef, ParseError, ParseOptions};

use crate::xml::{set_lossy, subtree};

/// The deepest nesting of elements that a message may have.
const MAX_DEPTH: u32 = 64;
/// The longest name, ID or number that a peer's message may contain, in bytes.
const MAX_VALUE_BYTES: usize = 4096;

/// A message to or from the fencer. Its payload can be at any depth, so lookups search all of it.
#[derive(Clone, Debug)]
pub struct Message {
    doc: Document,
}

impl Message {
    /// Parses a received message.
    ///
    /// # Errors
    /// The text is not well-formed XML, or exceeds a limit such as the nesting depth.
    pub fn parse(text: &[u8]) -> Result<Self, ParseError> {
        let options = ParseOptions { max_depth: MAX_DEPTH, ..ParseOptions::default() };
        let doc = Document::parse_with(text, options)?;
        Ok(Self { doc })
    }

    /// Creates a message with only a root element. `name` must be a valid XML name.
    pub fn new(name: &str) -> Self {
        Self { doc: Document::new(name).expect("element names are constants") }
    }

    pub fn root(&self) -> NodeId {
        self.doc.root().id()
    }

    pub fn node(&self, node: NodeId) -> NodeRef<'_> {
        self.doc.node(node)
    }

    /// An attribute of the root element.
    pub fn attr(&self, name: &str) -> Option<&str> {
        self.doc.root().attr(name)
    }

    /// An attribute of the root element as an integer, or 0 if it is missing or invalid.
    pub fn number(&self, name: &str) -> i32 {
        self.attr(name).and_then(parse_int).unwrap_or(0)
    }

    fn all_elements(&self) -> impl Iterator<Item = NodeRef<'_>> {
        subtree(self.doc.root())
    }

    /// Whether no attribute is longer than `MAX_VALUE_BYTES`. A fence agent's output and exit
    /// reason are exempt.
    pub fn has_bounded_values(&self) -> bool {
        let is_agent_text = |name: &str| matches!(name, "exit-reason" | "st_output");
        let mut attrs = self.all_elements().flat_map(NodeRef::attrs);
        attrs.all(|attr| attr.value.len() <= MAX_VALUE_BYTES || is_agent_text(attr.name))
    }

    /// The first element, in document order, that has this attribute.
    pub fn find_with_attr(&self, attribute: &str) -> Option<NodeRef<'_>> {
        self.all_elements().find(|node| node.attr(attribute).is_some())
    }

    /// The first element, in document order, that has this name.
    pub fn find_element(&self, name: &str) -> Option<NodeRef<'_>> {
        self.all_elements().find(|node| node.is(name))
    }

    /// Sets an attribute of the root element.
    pub fn set(&mut self, name: &str, value: &str) -> &mut Self {
        self.set_on(self.root(), name, value);
        self
    }

    /// Sets an attribute of the root element, unless `value` is `None`.
    pub fn set_opt(&mut self, name: &str, value: Option<&str>) -> &mut Self {
        if let Some(value) = value {
            self.set(name, value);
        }
        self
    }

    /// Sets an integer attribute of the root element.
    pub fn set_number(&mut self, name: &str, value: impl Into<i64>) -> &mut Self {
        self.set(name, &value.into().to_string())
    }

    /// Sets an attribute of `node`. Characters that XML cannot hold are dropped from the value.
    pub fn set_on(&mut self, node: NodeId, name: &str, value: &str) {
        set_lossy(&mut self.doc, node, name, value);
    }

    /// Appends an element. If that fails, it returns `parent`.
    pub fn add_element(&mut self, parent: NodeId, name: &str) -> NodeId {
        self.doc.add_element(parent, name).unwrap_or(parent)
    }

    /// Appends a copy of an element, unless the copy would be nested too deeply.
    pub fn append_copy(&mut self, parent: NodeId, node: NodeRef<'_>) {
        let _ = self.doc.insert_copy(parent, None, node);
    }

    /// The unformatted XML.
    pub fn to_xml(&self) -> String {
        self.doc.to_text(Form::UNFORMATTED)
    }
}

/// Parses an integer as upstream does, ignoring any text after the digits.
pub fn parse_int(text: &str) -> Option<i32> {
    pcmk_types::number::integer(text).and_then(|number| i32::try_from(number).ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_is_found_at_any_depth() {
        let text = "<stonith_command st_op='st_fence' st_timeout='20s'><st_calldata>\
                    <x st_target='n1'/></st_calldata></stonith_command>";
        let message = Message::parse(text.as_bytes()).expect("XML");
        assert_eq!((message.attr("st_op"), message.number("st_timeout")), (Some("st_fence"), 20));
        assert_eq!(
            message.find_with_attr("st_target").and_then(|node| node.attr("st_target")),
            Some("n1")
        );
        assert!(
            message.find_element("st_calldata").is_some()
                && message.find_with_attr("st_delay").is_none()
        );
        assert!(Message::parse(b"<a").is_err());
        let deep = "<a>".repeat(100) + &"</a>".repeat(100);
        assert!(Message::parse(deep.as_bytes()).is_err());
    }

    #[test]
    fn what_xml_cannot_hold_is_left_out() {
        let mut message = Message::new("a");
        message.set("b", "x\u{1}y").set_number("c", -3).set_opt("d", None);
        assert_eq!(message.to_xml(), "<a b=\"xy\" c=\"-3\"/>");
    }
}
