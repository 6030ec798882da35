//! Messages as they are written.

use ha_xml::{Document, Form, NodeRef};

/// An element with attributes in their order; what is in it comes last, as text.
pub(crate) struct Element {
    doc: Document,
}

impl Element {
    /// `name` is one of ours.
    pub(crate) fn new(name: &str) -> Self {
        Self { doc: Document::new(name).expect("names of elements are ours") }
    }

    /// With an attribute, if it has a value.
    pub(crate) fn with<'a>(mut self, name: &str, value: impl Into<Option<&'a str>>) -> Self {
        if let Some(value) = value.into() {
            let root = self.doc.root().id();
            // A value that comes from a message can stand in one.
            let _ = self.doc.set_attr(root, name, value);
        }
        self
    }

    /// With a number.
    pub(crate) fn with_number(self, name: &str, value: impl Into<i64>) -> Self {
        self.with(name, value.into().to_string().as_str())
    }

    /// With all attributes of another element.
    pub(crate) fn with_all(mut self, source: NodeRef<'_>) -> Self {
        for attr in source.attrs() {
            self = self.with(attr.name, attr.value);
        }
        self
    }

    /// Nothing is in it.
    pub(crate) fn empty(&self) -> String {
        self.doc.to_text(Form::UNFORMATTED)
    }

    /// With what is in it.
    pub(crate) fn around(&self, inner: &str) -> String {
        let mut text = self.empty();
        text.truncate(text.len() - "/>".len());
        text.reserve(inner.len() + 64);
        text.push('>');
        text.push_str(inner);
        text.push_str("</");
        text.push_str(self.doc.root().name());
        text.push('>');
        text
    }
}

/// An element with what is in it, in a wrapper.
pub(crate) fn wrapped(wrapper: &str, node: NodeRef<'_>) -> String {
    let mut text = String::with_capacity(2048);
    text.extend(["<", wrapper, ">"]);
    node.write(Form::UNFORMATTED.with_text(), &mut text);
    text.push_str("</");
    text.push_str(wrapper);
    text.push('>');
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn elements_are_written_in_order() {
        let ping = Element::new("ping").with("t", "cib").with("x", None).with_number("n", 7);
        assert_eq!(ping.empty(), r#"<ping t="cib" n="7"/>"#);
        assert_eq!(ping.around("<a/>"), r#"<ping t="cib" n="7"><a/></ping>"#);
        let doc = Document::parse(b"<cib epoch='1' name='&lt;'><status/></cib>").expect("XML");
        let tuple = Element::new("generation_tuple").with_all(doc.root());
        assert_eq!(tuple.empty(), r#"<generation_tuple epoch="1" name="&lt;"/>"#);
        let inner = r#"<w><cib epoch="1" name="&lt;"><status/></cib></w>"#;
        assert_eq!(wrapped("w", doc.root()), inner);
    }
}
