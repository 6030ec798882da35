//! Renders output items as HTML, with the line breaks of libxml2's serializer.

use crate::OutputItem;

/// The content of a page's `body`. Top-level lists get an `h2` heading, and nested ones `h3`.
pub fn html(entries: &[OutputItem]) -> String {
    let body: Vec<HtmlNode> = entries.iter().flat_map(|entry| nodes(entry, 0)).collect();
    let mut text = String::new();
    for node in &body {
        node.write(&mut text);
        text.push('\n');
    }
    text
}

enum HtmlNode {
    Element { name: &'static str, class: Option<&'static str>, children: Vec<HtmlNode> },
    Text(String),
}

fn element(name: &'static str, children: Vec<HtmlNode>) -> HtmlNode {
    HtmlNode::Element { name, class: None, children }
}

fn span(class: Option<&'static str>, text: &str) -> HtmlNode {
    HtmlNode::Element { name: "span", class, children: vec![HtmlNode::Text(text.to_string())] }
}

fn nodes(entry: &OutputItem, depth: usize) -> Vec<HtmlNode> {
    match entry {
        OutputItem::Blank | OutputItem::TextOnly(_) => Vec::new(),
        OutputItem::Item { text, class: None } => {
            vec![element("li", vec![HtmlNode::Text(text.clone())])]
        }
        // A fencing event has its class on the list item instead of a span.
        OutputItem::Item { text, class: Some(class) } if class.ends_with("-stonith-event") => {
            vec![HtmlNode::Element {
                name: "li",
                class: Some(class),
                children: vec![HtmlNode::Text(text.clone())],
            }]
        }
        OutputItem::Item { text, class } => vec![element("li", vec![span(*class, text)])],
        OutputItem::Spans { spans, entries } => {
            let spans = spans.iter().map(|(class, text)| span(*class, text));
            let inside = entries.iter().flat_map(|entry| nodes(entry, depth + 1));
            vec![element("li", spans.chain(inside).collect())]
        }
        OutputItem::Sublist { title: None, entries } => {
            entries.iter().flat_map(|entry| nodes(entry, depth)).collect()
        }
        OutputItem::Sublist { title: Some(title), entries }
        | OutputItem::List { title, entries } => {
            let heading = if depth > 0 { "h3" } else { "h2" };
            let title = element(heading, vec![HtmlNode::Text(title.clone())]);
            let inside = entries.iter().flat_map(|entry| nodes(entry, depth + 1)).collect();
            let list = vec![title, element("ul", inside)];
            if depth > 0 { vec![element("li", list)] } else { list }
        }
    }
}

impl HtmlNode {
    fn is_text(&self) -> bool {
        matches!(self, Self::Text(_))
    }

    /// Writes the node. Block elements go on their own lines, except that an only child stays on
    /// its parent's line.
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
        let is_multiline = name != "span" && children.len() > 1;
        if is_multiline && children.first().is_some_and(|child| !child.is_text()) {
            into.push('\n');
        }
        for (index, child) in children.iter().enumerate() {
            child.write(into);
            let is_inline = child.is_text() || matches!(child, Self::Element { name: "span", .. });
            let next = children.get(index + 1);
            if !is_inline && next.is_some_and(|next| !next.is_text()) {
                into.push('\n');
            }
        }
        if is_multiline && children.last().is_some_and(|child| !child.is_text()) {
            into.push('\n');
        }
        into.push_str(&format!("</{name}>"));
    }
}
