//! The changes of a patchset as lines of text, in the format of Pacemaker's logs and of
//! `crm_shadow --diff`.

use crate::write::{Escaping, push_value};
use crate::{Kind, NodeRef};

const MASK: &str = "*****";

/// Formats the changes of a format 2 patchset as log lines.
#[derive(Clone, Copy)]
pub struct Describer<'a> {
    /// The content of a new element is cut short once there are more lines than this.
    pub max_lines: usize,
    /// Whether an attribute value or a comment is replaced by `*****`. The first argument is the
    /// parameter's name if the text is the `value` of a name-value pair.
    pub is_secret: &'a dyn Fn(Option<&str>, &str) -> bool,
}

impl Describer<'_> {
    /// A describer without a line limit that masks nothing.
    pub const COMPLETE: Self = Self { max_lines: usize::MAX, is_secret: &|_, _| false };

    /// The two lines with the old and the new version. There are none if the patchset has no
    /// versions.
    pub fn header(patch: NodeRef<'_>) -> Vec<String> {
        let Ok(versions) = super::versions(patch) else { return Vec::new() };
        let format = patch.attr("format").unwrap_or("(null)");
        let digest = patch.attr("digest").unwrap_or("(null)");
        vec![
            format!("Diff: --- {} {format}", versions.source),
            format!("Diff: +++ {} {digest}", versions.target),
        ]
    }

    /// Appends the lines for one `change` element.
    pub fn change(&self, change: NodeRef<'_>, lines: &mut Vec<String>) {
        let path = change.attr("path").unwrap_or_default();
        match (change.attr("operation"), change.attr("position")) {
            (Some("create"), _) => {
                for element in change.elements() {
                    self.created(path, element, lines);
                }
            }
            (Some("modify"), _) => self.modified(path, change, lines),
            (Some("move"), Some(to)) => lines.push(format!("+~ {path} moved to offset {to}")),
            (Some("delete"), Some(at)) => lines.push(format!("-- {path} ({at})")),
            (Some("delete"), None) => lines.push(format!("-- {path}")),
            _ => {}
        }
    }

    fn modified(&self, path: &str, change: NodeRef<'_>, lines: &mut Vec<String>) {
        // Only the resulting element says which parameter a changed value belongs to.
        let element = change.child("change-result").and_then(|result| result.elements().next());
        let (mut set, mut unset) = (Vec::new(), Vec::new());
        for attr in change.child("change-list").into_iter().flat_map(NodeRef::elements) {
            let name = attr.attr("name").unwrap_or_default();
            if attr.attr("operation") == Some("unset") {
                unset.push(format!("@{name}"));
            } else {
                let value = self.masked(element, name, attr.attr("value").unwrap_or_default());
                set.push(format!("@{name}={value}"));
            }
        }
        for (sign, attrs) in [("+ ", set), ("--", unset)] {
            if !attrs.is_empty() {
                lines.push(format!("{sign} {path}:  {}", attrs.join(", ")));
            }
        }
    }

    /// Adds a new element, with its content indented under the end of its path.
    fn created(&self, path: &str, element: NodeRef<'_>, lines: &mut Vec<String>) {
        // Pacemaker always prints the first line as an empty element.
        lines.push(format!("++ {path}:  {}/>", self.open_tag(element)));
        let margin = " ".repeat(path.chars().count() + 4);
        // The elements that are still open, each with its remaining children.
        let mut open = Vec::new();
        if element.first_child().is_some() {
            open.push((element, element.children()));
        }
        while lines.len() <= self.max_lines
            && let Some((parent, children)) = open.last_mut()
        {
            let (parent, child) = (*parent, children.next());
            let (depth, text) = match child {
                Some(child) if child.is_element() && child.first_child().is_some() => {
                    open.push((child, child.children()));
                    (open.len() - 1, format!("{}>", self.open_tag(child)))
                }
                Some(child) if child.is_element() => {
                    (open.len(), format!("{}/>", self.open_tag(child)))
                }
                Some(child) if child.kind() == Kind::Comment => {
                    (open.len(), format!("<!--{}-->", self.masked(None, "", child.content())))
                }
                Some(_) => continue,
                None => {
                    open.pop();
                    (open.len(), format!("</{}>", parent.name()))
                }
            };
            // A comment can have several lines.
            let text = " ".repeat(2 * depth) + &text;
            lines.extend(text.lines().map(|line| format!("++{margin}{line}")));
        }
    }

    fn open_tag(&self, element: NodeRef<'_>) -> String {
        let mut tag = format!("<{}", element.name());
        for attr in element.attrs() {
            tag.extend([" ", attr.name, "=\""]);
            let value = self.masked(Some(element), attr.name, attr.value);
            push_value(&mut tag, value, Escaping::Current);
            tag.push('"');
        }
        tag
    }

    fn masked<'a>(&self, element: Option<NodeRef<'_>>, name: &str, value: &'a str) -> &'a str {
        let parameter = element.filter(|_| name == "value").and_then(|pair| pair.attr("name"));
        if (self.is_secret)(parameter, value) { MASK } else { value }
    }
}
