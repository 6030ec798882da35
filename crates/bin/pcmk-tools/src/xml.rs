//! Small XML documents, in the layout that tools print: two blanks a level.

use std::borrow::Cow;

/// An element.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Element {
    name: Cow<'static, str>,
    attributes: Vec<(Cow<'static, str>, String)>,
    children: Vec<Element>,
    text: String,
    /// The text is a CDATA section.
    is_cdata: bool,
}

impl Element {
    /// Whether this element or one below it has one of these attributes.
    pub(crate) fn has_anywhere(&self, names: &[&str]) -> bool {
        self.attributes.iter().any(|(name, _)| names.contains(&&**name))
            || self.children.iter().any(|child| child.has_anywhere(names))
    }

    /// Changes the value of an attribute that exists.
    pub(crate) fn replace_attribute(&mut self, name: &str, value: &str) {
        if let Some((_, old)) = self.attributes.iter_mut().find(|(known, _)| known == name) {
            value.clone_into(old);
        }
    }

    /// Without anything in it.
    pub(crate) fn new(name: impl Into<Cow<'static, str>>) -> Self {
        Self {
            name: name.into(),
            attributes: Vec::new(),
            children: Vec::new(),
            text: String::new(),
            is_cdata: false,
        }
    }

    /// With another attribute behind those that it has.
    #[must_use]
    pub(crate) fn with(
        mut self,
        name: impl Into<Cow<'static, str>>,
        value: impl Into<String>,
    ) -> Self {
        self.attributes.push((name.into(), value.into()));
        self
    }

    /// With another child behind those that it has.
    #[must_use]
    pub(crate) fn child(mut self, child: Self) -> Self {
        self.children.push(child);
        self
    }

    /// With a name that somebody else chose: what cannot stand in one is `_`.
    pub(crate) fn named(name: &str) -> Self {
        let fits = |c: char| c.is_alphanumeric() || matches!(c, '_' | '-' | '.');
        let mut name: String = name.chars().map(|c| if fits(c) { c } else { '_' }).collect();
        if !name.starts_with(|c: char| c.is_alphabetic() || c == '_') {
            name.insert(0, '_');
        }
        Self::new(name)
    }

    /// With another attribute, where there is a value.
    #[must_use]
    pub(crate) fn given(self, name: &'static str, value: Option<&str>) -> Self {
        match value {
            Some(value) => self.with(name, value),
            None => self,
        }
    }

    /// With another attribute, `true` or `false`.
    #[must_use]
    pub(crate) fn flag(self, name: &'static str, value: bool) -> Self {
        self.with(name, if value { "true" } else { "false" })
    }

    /// With more children.
    #[must_use]
    pub(crate) fn containing(mut self, children: impl IntoIterator<Item = Self>) -> Self {
        self.children.extend(children);
        self
    }

    /// With this text in it, and no children.
    #[must_use]
    pub(crate) fn text(mut self, text: &str) -> Self {
        self.text = text.to_string();
        self
    }

    /// With this text in it as it is, and no children.
    #[must_use]
    pub(crate) fn cdata(self, text: &str) -> Self {
        Self { is_cdata: true, ..self.text(text) }
    }

    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// The names and values of the attributes, in order.
    pub(crate) fn attrs(&self) -> impl Iterator<Item = (&str, &str)> {
        self.attributes.iter().map(|(name, value)| (&**name, value.as_str()))
    }

    pub(crate) fn attr(&self, name: &str) -> Option<&str> {
        self.attrs().find(|(known, _)| *known == name).map(|(_, value)| value)
    }

    pub(crate) fn children(&self) -> &[Self] {
        &self.children
    }

    /// The element's own text, without that of its children.
    pub(crate) fn content(&self) -> &str {
        &self.text
    }

    /// As text, each line with its newline.
    pub(crate) fn print(&self, level: usize) -> String {
        let indent = "  ".repeat(level);
        let name = &self.name;
        let attributes: String =
            self.attributes.iter().map(|(name, value)| attribute(name, value)).collect();
        if !self.text.is_empty() {
            let text = match self.is_cdata {
                true => cdata(&self.text),
                false => escaped_text(&self.text),
            };
            return format!("{indent}<{name}{attributes}>{text}</{name}>\n");
        }
        if self.children.is_empty() {
            return format!("{indent}<{name}{attributes}/>\n");
        }
        let children: String = self.children.iter().map(|child| child.print(level + 1)).collect();
        format!("{indent}<{name}{attributes}>\n{children}{indent}</{name}>\n")
    }
}

impl From<status::Element> for Element {
    fn from(section: status::Element) -> Self {
        Self {
            name: section.name.into(),
            attributes: section.attributes,
            children: section.children.into_iter().map(Self::from).collect(),
            text: String::new(),
            is_cdata: false,
        }
    }
}

/// A value from the command line in a form that XML can hold. Like Pacemaker, this writes a
/// control character as an octal escape such as `\033`.
pub(crate) fn storable(value: &str) -> String {
    let mut out = String::with_capacity(value.len());
    for c in value.chars() {
        if c < ' ' && !matches!(c, '\t' | '\n' | '\r') {
            out.push_str(&format!("\\{:03o}", u32::from(c)));
        } else {
            out.push(c);
        }
    }
    out
}

fn attribute(name: &str, value: &str) -> String {
    format!(" {name}=\"{}\"", escaped(value))
}

/// The end of a section cannot stand in one: there it is divided.
fn cdata(text: &str) -> String {
    format!("<![CDATA[{}]]>", text.replace("]]>", "]]]]><![CDATA[>"))
}

/// As libxml2 escapes character data.
fn escaped_text(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '\r' => out.push_str("&#13;"),
            c => out.push(c),
        }
    }
    out
}

/// As libxml2 escapes an attribute's value.
fn escaped(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '"' => out.push_str("&quot;"),
            '\n' => out.push_str("&#10;"),
            '\t' => out.push_str("&#9;"),
            '\r' => out.push_str("&#13;"),
            c => out.push(c),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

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
}
