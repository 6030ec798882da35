//! A builder for XML that is only written: the output of tools, and message headers.
//!
//! Use a [`Document`](crate::Document) for XML that is also searched or edited.

use std::borrow::Cow;

use crate::chars::first_bad_char;
use crate::write::push_value;
use crate::{Escape, Escaping, NodeRef};

/// An element with its attributes in order, and either children or text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Element {
    name: Cow<'static, str>,
    attributes: Vec<(Cow<'static, str>, String)>,
    children: Vec<Element>,
    text: String,
    is_cdata: bool,
}

impl Element {
    /// Creates an empty element. `name` must be a valid XML name.
    pub fn new(name: impl Into<Cow<'static, str>>) -> Self {
        Self {
            name: name.into(),
            attributes: Vec::new(),
            children: Vec::new(),
            text: String::new(),
            is_cdata: false,
        }
    }

    /// An element whose name comes from a user. Each character that a name cannot have becomes `_`.
    pub fn named(name: &str) -> Self {
        let fits = |c: char| c.is_alphanumeric() || matches!(c, '_' | '-' | '.');
        let mut name: String = name.chars().map(|c| if fits(c) { c } else { '_' }).collect();
        if !name.starts_with(|c: char| c.is_alphabetic() || c == '_') {
            name.insert(0, '_');
        }
        Self::new(name)
    }

    /// Sets an attribute. An attribute that exists keeps its position.
    #[must_use]
    pub fn with(mut self, name: impl Into<Cow<'static, str>>, value: impl Into<String>) -> Self {
        let name = name.into();
        match self.attributes.iter_mut().find(|(known, _)| *known == name) {
            Some((_, old)) => *old = value.into(),
            None => self.attributes.push((name, value.into())),
        }
        self
    }

    /// Sets an attribute if there is a value.
    #[must_use]
    pub fn with_opt(self, name: &'static str, value: Option<impl Into<String>>) -> Self {
        match value {
            Some(value) => self.with(name, value),
            None => self,
        }
    }

    /// Sets an attribute to `true` or `false`.
    #[must_use]
    pub fn flag(self, name: &'static str, value: bool) -> Self {
        self.with(name, if value { "true" } else { "false" })
    }

    #[must_use]
    pub fn with_number(self, name: &'static str, value: impl Into<i64>) -> Self {
        self.with(name, value.into().to_string())
    }

    #[must_use]
    pub fn with_attrs_of(self, source: NodeRef<'_>) -> Self {
        source.attrs().fold(self, |element, attr| element.with(attr.name.to_owned(), attr.value))
    }

    /// Appends a child.
    #[must_use]
    pub fn child(mut self, child: Self) -> Self {
        self.children.push(child);
        self
    }

    #[must_use]
    pub fn with_children(mut self, children: impl IntoIterator<Item = Self>) -> Self {
        self.children.extend(children);
        self
    }

    /// Sets the text. An element with text is written without its children.
    #[must_use]
    pub fn text(mut self, text: &str) -> Self {
        self.text = text.to_owned();
        self
    }

    /// Like [`Self::text`], but the text is written as a CDATA section.
    #[must_use]
    pub fn cdata(self, text: &str) -> Self {
        Self { is_cdata: true, ..self.text(text) }
    }

    /// Changes an attribute's value. It does nothing if the attribute is not set.
    pub fn replace_attribute(&mut self, name: &str, value: &str) {
        if let Some((_, old)) = self.attributes.iter_mut().find(|(known, _)| known == name) {
            value.clone_into(old);
        }
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    /// The names and values of the attributes, in order.
    pub fn attrs(&self) -> impl Iterator<Item = (&str, &str)> {
        self.attributes.iter().map(|(name, value)| (&**name, value.as_str()))
    }

    pub fn attr(&self, name: &str) -> Option<&str> {
        self.attrs().find(|(known, _)| *known == name).map(|(_, value)| value)
    }

    pub fn children(&self) -> &[Self] {
        &self.children
    }

    /// The element's own text, without that of its children.
    pub fn content(&self) -> &str {
        &self.text
    }

    /// Whether this element or a descendant has one of these attributes.
    pub fn has_anywhere(&self, names: &[&str]) -> bool {
        self.attrs().any(|(name, _)| names.contains(&name))
            || self.children.iter().any(|child| child.has_anywhere(names))
    }

    /// The element as tools print it through libxml2: one element on each line, indented by two
    /// spaces for each level, starting at `level`.
    pub fn print(&self, level: usize) -> String {
        let indent = "  ".repeat(level);
        let name = &self.name;
        let attribute = |(name, value)| format!(" {name}=\"{}\"", Escape::Attribute.apply(value));
        let attributes: String = self.attrs().map(attribute).collect();
        if !self.text.is_empty() {
            let text = match self.is_cdata {
                // A section cannot contain its own terminator, so it is split there.
                true => format!("<![CDATA[{}]]>", self.text.replace("]]>", "]]]]><![CDATA[>")),
                false => Escape::Text.apply(&self.text),
            };
            return format!("{indent}<{name}{attributes}>{text}</{name}>\n");
        }
        if self.children.is_empty() {
            return format!("{indent}<{name}{attributes}/>\n");
        }
        let children: String = self.children.iter().map(|child| child.print(level + 1)).collect();
        format!("{indent}<{name}{attributes}>\n{children}{indent}</{name}>\n")
    }

    /// Serializes an element without content on one line, escaped as daemons send it. An attribute
    /// whose value XML cannot hold is omitted, so that the receiver can parse the rest.
    pub fn to_message(&self) -> String {
        let mut message = self.open_tag(0);
        message.push_str("/>");
        message
    }

    /// Like [`Self::to_message`], with `inner` as the content. `inner` must be well-formed XML.
    pub fn to_message_around(&self, inner: &str) -> String {
        let mut message = self.open_tag(inner.len());
        message.extend([">", inner, "</", &self.name, ">"]);
        message
    }

    /// The start tag without its closing bracket, with room for `reserve` more bytes.
    fn open_tag(&self, reserve: usize) -> String {
        debug_assert!(self.children.is_empty() && self.text.is_empty());
        let mut tag = String::with_capacity(512 + reserve);
        tag.extend(["<", &self.name]);
        for (name, value) in self.attrs().filter(|(_, value)| first_bad_char(value).is_none()) {
            tag.extend([" ", name, "=\""]);
            push_value(&mut tag, value, Escaping::Current);
            tag.push('"');
        }
        tag
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Document;

    #[test]
    fn elements_are_printed_level_by_level() {
        let text = Element::new("e").text("a \"<\" b\n").print(0);
        assert_eq!(text, "<e>a \"&lt;\" b\n</e>\n");
        let text = Element::new("e").cdata("<a>]]></a>").print(0);
        assert_eq!(text, "<e><![CDATA[<a>]]]]><![CDATA[></a>]]></e>\n");
        let inner = Element::new("b").with("x", "<\"&\n");
        let printed = Element::new("a").child(inner).child(Element::new("c")).print(1);
        let lines = "  <a>\n    <b x=\"&lt;&quot;&amp;&#10;\"/>\n    <c/>\n  </a>\n";
        assert_eq!(printed, lines);
    }

    #[test]
    fn a_message_has_each_valid_attribute_once_and_in_order() {
        let ping = Element::new("ping").with("t", "old").with_opt("x", None::<&str>);
        let ping = ping.with("bad", "\u{1}").with_number("n", 7).with("t", "a\nb");
        assert_eq!(ping.to_message(), r#"<ping t="a&#x0A;b" n="7"/>"#);
        assert_eq!(ping.to_message_around("<a/>"), r#"<ping t="a&#x0A;b" n="7"><a/></ping>"#);
        let doc = Document::parse(b"<cib epoch='1' name='&lt;'><status/></cib>").unwrap();
        let tuple = Element::new("generation_tuple").with_attrs_of(doc.root());
        assert_eq!(tuple.to_message(), r#"<generation_tuple epoch="1" name="&lt;"/>"#);
    }
}
