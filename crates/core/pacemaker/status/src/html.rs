//! Lists as HTML, laid out as libxml2 lays it out.

use crate::Entry;

/// The content of a page's body: the outermost lists with `h2`, those in them
/// with `h3`. Blank lines are for text alone.
pub fn html(entries: &[Entry]) -> String {
    let body: Vec<Node> = entries.iter().flat_map(|entry| nodes(entry, 0)).collect();
    let mut text = String::new();
    for node in &body {
        node.write(&mut text);
        text.push('\n');
    }
    text
}

enum Node {
    Element { name: &'static str, class: Option<&'static str>, children: Vec<Node> },
    Text(String),
}

fn element(name: &'static str, children: Vec<Node>) -> Node {
    Node::Element { name, class: None, children }
}

fn span(class: Option<&'static str>, text: &str) -> Node {
    Node::Element { name: "span", class, children: vec![Node::Text(text.to_string())] }
}

fn nodes(entry: &Entry, depth: usize) -> Vec<Node> {
    match entry {
        Entry::Blank | Entry::Aside(_) => Vec::new(),
        Entry::Item { text, class: None } => {
            vec![element("li", vec![Node::Text(text.clone())])]
        }
        // What is told of fencing has its class for the whole line.
        Entry::Item { text, class: Some(class) } if class.ends_with("-stonith-event") => {
            vec![Node::Element {
                name: "li",
                class: Some(class),
                children: vec![Node::Text(text.clone())],
            }]
        }
        Entry::Item { text, class } => vec![element("li", vec![span(*class, text)])],
        Entry::Spans { spans, entries } => {
            let spans = spans.iter().map(|(class, text)| span(*class, text));
            let inside = entries.iter().flat_map(|entry| nodes(entry, depth + 1));
            vec![element("li", spans.chain(inside).collect())]
        }
        Entry::Part { title: None, entries } => {
            entries.iter().flat_map(|entry| nodes(entry, depth)).collect()
        }
        Entry::Part { title: Some(title), entries } | Entry::List { title, entries } => {
            let heading = if depth > 0 { "h3" } else { "h2" };
            let title = element(heading, vec![Node::Text(title.clone())]);
            let inside = entries.iter().flat_map(|entry| nodes(entry, depth + 1)).collect();
            let list = vec![title, element("ul", inside)];
            if depth > 0 { vec![element("li", list)] } else { list }
        }
    }
}

impl Node {
    fn is_text(&self) -> bool {
        matches!(self, Self::Text(_))
    }

    /// Elements that are no part of a line stand on lines of their own; what is
    /// the only child stays with its parent.
    fn write(&self, into: &mut String) {
        let (name, class, children) = match self {
            Self::Text(text) => return ha_xml::Escape::Text.push(text, into),
            Self::Element { name, class, children } => (*name, class, children),
        };
        into.push('<');
        into.push_str(name);
        if let Some(class) = class {
            into.push_str(&format!(" class=\"{class}\""));
        }
        into.push('>');
        let spread = name != "span" && children.len() > 1;
        if spread && children.first().is_some_and(|child| !child.is_text()) {
            into.push('\n');
        }
        for (index, child) in children.iter().enumerate() {
            child.write(into);
            let in_line = child.is_text() || matches!(child, Self::Element { name: "span", .. });
            let next = children.get(index + 1);
            if !in_line && next.is_some_and(|next| !next.is_text()) {
                into.push('\n');
            }
        }
        if spread && children.last().is_some_and(|child| !child.is_text()) {
            into.push('\n');
        }
        into.push_str(&format!("</{name}>"));
    }
}
