//! Elements that are made, changed and cut down.

use std::fmt::Write;

use ha_xml::{Document, NodeRef};

/// An element.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Element {
    /// Its name.
    pub name: String,
    /// Its attributes, in order.
    pub attrs: Vec<(String, String)>,
    /// The elements in it.
    pub children: Vec<Element>,
}

impl Element {
    /// Without attributes or children.
    #[must_use]
    pub fn new(name: &str) -> Self {
        Self { name: name.to_owned(), attrs: Vec::new(), children: Vec::new() }
    }

    /// With an id.
    #[must_use]
    pub fn id(name: &str, id: &str) -> Self {
        Self::new(name).with("id", id)
    }

    /// With an attribute more.
    #[must_use]
    pub fn with(mut self, name: &str, value: &str) -> Self {
        self.set(name, value);
        self
    }

    /// With a child more.
    #[must_use]
    pub fn holding(mut self, child: Self) -> Self {
        self.children.push(child);
        self
    }

    /// Sets an attribute.
    pub fn set(&mut self, name: &str, value: &str) {
        match self.attrs.iter_mut().find(|(have, _)| have == name) {
            Some((_, have)) => value.clone_into(have),
            None => self.attrs.push((name.to_owned(), value.to_owned())),
        }
    }

    /// An attribute.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&str> {
        self.attrs.iter().find(|(have, _)| have == name).map(|(_, value)| value.as_str())
    }

    /// The first child with a name, made where there is none.
    pub fn child(&mut self, name: &str) -> &mut Self {
        let at = self.children.iter().position(|child| child.name == name);
        let at = at.unwrap_or_else(|| {
            self.children.push(Self::new(name));
            self.children.len() - 1
        });
        &mut self.children[at]
    }

    /// All elements below with a name, outer ones first.
    pub fn each<'a>(&'a mut self, name: &str, found: &mut Vec<&'a mut Self>) {
        for child in &mut self.children {
            if child.name == name {
                found.push(child);
            } else {
                child.each(name, found);
            }
        }
    }

    /// How many elements there are, this one included.
    #[must_use]
    pub fn count(&self) -> usize {
        1 + self.children.iter().map(Self::count).sum::<usize>()
    }

    /// Parses a document.
    ///
    /// # Errors
    /// When it is none.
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

    /// As a document, an element a line.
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
