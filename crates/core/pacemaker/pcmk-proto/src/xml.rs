//! Builds the XML of messages.

use ha_xml::{Document, EditError, Form, NodeId, NodeRef};

/// An attribute's name, and its value if it is to be set.
pub(crate) type Attribute<'a> = (&'a str, Option<&'a str>);

/// An XML message under construction. Its methods cannot fail: they drop what XML cannot hold.
#[derive(Debug)]
pub struct XmlBuilder {
    doc: Document,
}

impl XmlBuilder {
    /// Creates a document with only a root element. An invalid name is replaced with `invalid`.
    pub fn new(root: &str) -> Self {
        let doc = Document::new(root).or_else(|_| Document::new("invalid"));
        Self { doc: doc.expect("a name of XML") }
    }

    pub fn root(&self) -> NodeId {
        self.doc.root().id()
    }

    /// Sets an attribute of the root.
    pub fn set(&mut self, name: &str, value: &str) -> &mut Self {
        let root = self.root();
        self.set_on(root, name, value);
        self
    }

    /// Sets an attribute of the root, unless `value` is `None`.
    pub fn set_opt(&mut self, name: &str, value: Option<&str>) -> &mut Self {
        if let Some(value) = value {
            self.set(name, value);
        }
        self
    }

    /// Sets an integer attribute of the root.
    pub fn set_number(&mut self, name: &str, value: impl Into<i64>) -> &mut Self {
        self.set(name, &value.into().to_string())
    }

    /// Sets an attribute of `node`. Characters that XML cannot hold are dropped from the value,
    /// because the recipient could not parse a message that contained them.
    pub fn set_on(&mut self, node: NodeId, name: &str, value: &str) {
        set_lossy(&mut self.doc, node, name, value);
    }

    /// Sets the attributes that have a value, in this order.
    pub(crate) fn set_all(&mut self, node: NodeId, attributes: &[Attribute<'_>]) {
        for (name, value) in attributes {
            if let Some(value) = value {
                self.set_on(node, name, value);
            }
        }
    }

    /// A message whose root has the attributes that have a value.
    pub(crate) fn with_attrs(root: &str, attributes: &[Attribute<'_>]) -> Self {
        let mut xml = Self::new(root);
        xml.set_all(xml.root(), attributes);
        xml
    }

    /// Appends a copy of an element, unless it is nested too deeply.
    pub(crate) fn append_copy(&mut self, parent: NodeId, node: NodeRef<'_>) {
        let _ = self.doc.insert_copy(parent, None, node);
    }

    /// The unformatted XML.
    pub(crate) fn to_xml(&self) -> String {
        self.doc.to_text(Form::UNFORMATTED)
    }

    /// Appends an element. If that fails, it returns `parent`.
    pub fn add_element(&mut self, parent: NodeId, name: &str) -> NodeId {
        self.doc.add_element(parent, name).unwrap_or(parent)
    }

    /// Appends an `<attributes>` element with agent parameters. A parameter whose name is not a
    /// valid attribute name becomes a `<param>` child.
    pub fn add_parameters(&mut self, parent: NodeId, parameters: &[(String, String)]) {
        let list = self.add_element(parent, "attributes");
        for (name, value) in parameters {
            let starts_like_name = name.starts_with(|c: char| !c.is_ascii_digit());
            let set = |doc: &mut Document| doc.set_attr(list, name, value);
            if starts_like_name && !matches!(set(&mut self.doc), Err(EditError::InvalidName(_))) {
                self.set_on(list, name, value);
                continue;
            }
            let param = self.add_element(list, "param");
            self.set_on(param, "name", name);
            self.set_on(param, "value", value);
        }
    }

    pub fn document(&self) -> &Document {
        &self.doc
    }

    /// For edits that this type does not offer.
    pub fn document_mut(&mut self) -> &mut Document {
        &mut self.doc
    }

    pub fn into_document(self) -> Document {
        self.doc
    }

    /// The unformatted XML, for sending.
    pub fn to_bytes(&self) -> Vec<u8> {
        self.to_xml().into_bytes()
    }
}

/// Whether XML can hold every character of a value.
pub fn is_storable(value: &str) -> bool {
    value.chars().all(is_xml_char)
}

/// Sets an attribute, without the characters that XML cannot hold.
pub(crate) fn set_lossy(doc: &mut Document, node: NodeId, name: &str, value: &str) {
    if let Err(EditError::InvalidCharacter(_)) = doc.set_attr(node, name, value) {
        let clean: String = value.chars().filter(|c| is_xml_char(*c)).collect();
        let _ = doc.set_attr(node, name, &clean);
    }
}

/// An attribute as a number.
pub(crate) fn number<T: std::str::FromStr>(node: NodeRef<'_>, name: &str) -> Option<T> {
    node.attr(name)?.trim().parse().ok()
}

/// An element followed by all elements below it.
pub(crate) fn subtree(node: NodeRef<'_>) -> impl Iterator<Item = NodeRef<'_>> {
    std::iter::once(node).chain(node.descendants()).filter(|node| node.is_element())
}

fn is_xml_char(c: char) -> bool {
    matches!(c, '\t' | '\n' | '\r') || (c >= ' ' && !matches!(c, '\u{fffe}' | '\u{ffff}'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_xml_cannot_hold_is_left_out() {
        let mut xml = XmlBuilder::new("a");
        xml.set("b", "x\u{1}y").set_number("c", 4);
        let root = xml.root();
        xml.add_parameters(root, &[("1st".into(), "2".into()), ("n".into(), "<".into())]);
        let expected = "<a b=\"xy\" c=\"4\"><attributes n=\"&lt;\"><param name=\"1st\" value=\"2\"/>\
                      </attributes></a>";
        assert_eq!(String::from_utf8(xml.to_bytes()).as_deref(), Ok(expected));
    }
}
