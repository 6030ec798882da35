//! Builds the XML of messages.

use ha_xml::{Document, EditError, Form, NodeId, NodeRef};

/// An attribute's name, and its value if it is to be set.
pub(crate) type Attribute<'a> = (&'a str, Option<&'a str>);

/// An XML document under construction.
#[derive(Debug)]
pub struct Text {
    doc: Document,
}

impl Text {
    /// With this root; names are the program's own, so they are XML's.
    pub fn new(root: &str) -> Self {
        let doc = Document::new(root).or_else(|_| Document::new("invalid"));
        Self { doc: doc.expect("a name of XML") }
    }

    /// The root.
    pub fn root(&self) -> NodeId {
        self.doc.root().id()
    }

    /// Sets an attribute of the root.
    pub fn set(&mut self, name: &str, value: &str) -> &mut Self {
        let root = self.root();
        self.set_of(root, name, value);
        self
    }

    /// Sets one that may be missing.
    pub fn set_some(&mut self, name: &str, value: Option<&str>) -> &mut Self {
        if let Some(value) = value {
            self.set(name, value);
        }
        self
    }

    /// Sets a number.
    pub fn number(&mut self, name: &str, value: impl Into<i64>) -> &mut Self {
        self.set(name, &value.into().to_string())
    }

    /// Sets an attribute of an element. What XML cannot hold is left out of the
    /// value: a client could not read the rest either.
    pub fn set_of(&mut self, node: NodeId, name: &str, value: &str) {
        set_lossy(&mut self.doc, node, name, value);
    }

    /// Sets the attributes that have a value, in this order.
    pub(crate) fn set_all(&mut self, node: NodeId, attributes: &[Attribute<'_>]) {
        for (name, value) in attributes {
            if let Some(value) = value {
                self.set_of(node, name, value);
            }
        }
    }

    /// A message whose root has the attributes that have a value.
    pub(crate) fn with(root: &str, attributes: &[Attribute<'_>]) -> Self {
        let mut text = Self::new(root);
        text.set_all(text.root(), attributes);
        text
    }

    /// Appends a copy of an element, unless it is nested too deeply.
    pub(crate) fn copy(&mut self, parent: NodeId, node: NodeRef<'_>) {
        let _ = self.doc.insert_copy(parent, None, node);
    }

    /// The unformatted XML.
    pub(crate) fn to_xml(&self) -> String {
        self.doc.to_text(Form::UNFORMATTED)
    }

    /// A new element.
    pub fn add(&mut self, parent: NodeId, name: &str) -> NodeId {
        self.doc.add_element(parent, name).unwrap_or(parent)
    }

    /// Parameters as `attributes`, in elements where XML has no room for a name.
    pub fn parameters(&mut self, parent: NodeId, parameters: &[(String, String)]) {
        let list = self.add(parent, "attributes");
        for (name, value) in parameters {
            let is_plain = name.starts_with(|c: char| !c.is_ascii_digit());
            let set = |doc: &mut Document| doc.set_attr(list, name, value);
            if is_plain && !matches!(set(&mut self.doc), Err(EditError::InvalidName(_))) {
                self.set_of(list, name, value);
                continue;
            }
            let param = self.add(list, "param");
            self.set_of(param, "name", name);
            self.set_of(param, "value", value);
        }
    }

    /// What it is so far.
    pub fn document(&self) -> &Document {
        &self.doc
    }

    /// For edits that this type does not offer.
    pub fn document_mut(&mut self) -> &mut Document {
        &mut self.doc
    }

    /// As a document, to go on with.
    pub fn into_document(self) -> Document {
        self.doc
    }

    /// As it is sent.
    pub fn bytes(&self) -> Vec<u8> {
        self.to_xml().into_bytes()
    }
}

/// Whether XML can hold every character of a value.
pub fn is_storable(value: &str) -> bool {
    value.chars().all(is_xml)
}

/// Sets an attribute, without the characters that XML cannot hold.
pub(crate) fn set_lossy(doc: &mut Document, node: NodeId, name: &str, value: &str) {
    if let Err(EditError::InvalidCharacter(_)) = doc.set_attr(node, name, value) {
        let clean: String = value.chars().filter(|c| is_xml(*c)).collect();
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

fn is_xml(c: char) -> bool {
    matches!(c, '\t' | '\n' | '\r') || (c >= ' ' && !matches!(c, '\u{fffe}' | '\u{ffff}'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_xml_cannot_hold_is_left_out() {
        let mut text = Text::new("a");
        text.set("b", "x\u{1}y").number("c", 4);
        let root = text.root();
        text.parameters(root, &[("1st".into(), "2".into()), ("n".into(), "<".into())]);
        let wanted = "<a b=\"xy\" c=\"4\"><attributes n=\"&lt;\"><param name=\"1st\" value=\"2\"/>\
                      </attributes></a>";
        assert_eq!(String::from_utf8(text.bytes()).as_deref(), Ok(wanted));
    }
}
