//! A minimal owned XML tree that is easy to generate, mutate and shrink.

use std::fmt::Write;

use ha_xml::{Document, NodeRef};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Element {
    pub name: String,
    pub attrs: Vec<(String, String)>,
    pub children: Vec<Element>,
}

impl Element {
    #[must_use]
    pub fn new(name: &str) -> Self {
        Self { name: name.to_owned(), attrs: Vec::new(), children: Vec::new() }
    }

    /// Creates an element with an `id` attribute.
    #[must_use]
    pub fn id(name: &str, id: &str) -> Self {
        Self::new(name).with("id", id)
    }

    /// Returns the element with this attribute set.
    #[must_use]
    pub fn with(mut self, name: &str, value: &str) -> Self {
        self.set(name, value);
        self
    }

    /// Returns the element with this child appended.
    #[must_use]
    pub fn with_child(mut self, child: Self) -> Self {
        self.children.push(child);
        self
    }

    pub fn set(&mut self, name: &str, value: &str) {
        match self.attrs.iter_mut().find(|(have, _)| have == name) {
            Some((_, have)) => value.clone_into(have),
            None => self.attrs.push((name.to_owned(), value.to_owned())),
        }
    }

    #[must_use]
    pub fn get(&self, name: &str) -> Option<&str> {
        self.attrs.iter().find(|(have, _)| have == name).map(|(_, value)| value.as_str())
    }

    /// Returns the first child called `name`, and creates it if it is missing.
    pub fn child(&mut self, name: &str) -> &mut Self {
        let at = self.children.iter().position(|child| child.name == name);
        let at = at.unwrap_or_else(|| {
            self.children.push(Self::new(name));
            self.children.len() - 1
        });
        &mut self.children[at]
    }

    /// Collects the descendants called `name` in document order, without searching inside a match.
    pub fn collect_named<'a>(&'a mut self, name: &str, found: &mut Vec<&'a mut Self>) {
        for child in &mut self.children {
            if child.name == name {
                found.push(child);
            } else {
                child.collect_named(name, found);
            }
        }
    }

    /// The number of elements in the tree, including this one.
    #[must_use]
    pub fn count(&self) -> usize {
        1 + self.children.iter().map(Self::count).sum::<usize>()
    }

    /// Parses a document.
    ///
    /// # Errors
    /// When the text is not well-formed XML.
    pub fn parse(text: &[u8]) -> Result<Self, String> {
        let document = Document::parse(text).map_err(|why| why.to_string())?;
        Ok(Self::of(document.root()))
    }

    fn of(node: NodeRef<'_>) -> Self {
        Self {
            name: node.name().to_owned(),
            attrs: node.attrs().map(|attr| (attr.name.to_owned(), attr.value.to_owned())).collect(),
            children: node.elements().map(Self::of).collect(),
        }
    }

    /// Serializes the tree with one tag on each line.
    #[must_use]
    pub fn text(&self) -> String {
        let mut text = String::new();
        self.write(0, &mut text);
        text
    }

    fn write(&self, depth: usize, text: &mut String) {
        let _ = write!(text, "{:1$}<{2}", "", depth * 2, self.name);
        for (name, value) in &self.attrs {
            let value = ha_xml::Escape::DoubleQuoted.apply(value);
            let _ = write!(text, " {name}=\"{value}\"");
        }
        if self.children.is_empty() {
            text.push_str("/>\n");
            return;
        }
        text.push_str(">\n");
        for child in &self.children {
            child.write(depth + 1, text);
        }
        let _ = writeln!(text, "{:1$}</{2}>", "", depth * 2, self.name);
    }
}
