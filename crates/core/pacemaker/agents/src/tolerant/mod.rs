//! The XML reader for agent metadata, which repairs what is not well-formed.
//!
//! Agents print their metadata from shell scripts, and Pacemaker parses it in libxml2's recovery
//! mode, so agents with malformed metadata are in use. This reader accepts their metadata too.
//! It uses the known structure of metadata to decide where an unclosed element ends, so an error
//! in a description does not hide the parameters and actions that follow it.
//!
//! It never expands a declared entity or loads a DTD, and it runs in linear time. Use it for agent
//! metadata only: IPC and network input is parsed strictly by `ha-xml`.

mod scan;
#[cfg(test)]
mod tests;

use ha_xml::{Document, Kind, NodeId};

use scan::{Scanner, Tag, Token};

/// The largest metadata that is read, in bytes.
const MAX_BYTES: usize = 4 << 20;
/// Elements below this depth are added as siblings. Real metadata has about six levels.
const MAX_DEPTH: usize = 32;

const ROOT: &str = "resource-agent";
/// Elements that hold prose, in which `<name>` is more likely a placeholder than a tag.
const DESCRIPTIONS: [&str; 3] = ["longdesc", "shortdesc", "desc"];
/// Other elements that never have child elements.
const LEAVES: [&str; 3] = ["version", "vendor-url", "getopt"];
/// Elements that a misspelled end tag does not close.
const CONTAINERS: [&str; 4] = [ROOT, "parameters", "parameter", "actions"];

/// Why an agent's output cannot be used as metadata at all.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MetadataError {
    #[error("Metadata is larger than the limit of {MAX_BYTES} bytes")]
    TooLarge,
    #[error("Metadata is not valid XML: it contains no element")]
    NoElement,
    #[error("Metadata begins with <{name}>, not <resource-agent>")]
    WrongRoot { name: String },
}

/// Agent metadata as a well-formed document.
#[derive(Clone, Debug)]
pub struct Recovered {
    /// The elements, attributes and text. Comments and processing instructions are dropped.
    pub document: Document,
    /// The first irregularity that was repaired, for the log.
    pub repair: Option<&'static str>,
}

/// Parses what an agent printed as its metadata.
///
/// # Errors
/// The output contains no element or is larger than 4 MiB.
pub fn recover(output: &[u8]) -> Result<Recovered, MetadataError> {
    if output.len() > MAX_BYTES {
        return Err(MetadataError::TooLarge);
    }
    let text = scan::decode(output);
    let mut scanner = Scanner::new(&text);
    let root = scanner.root().ok_or(MetadataError::NoElement)?;
    let mut tree = Tree::new(&root).ok_or(MetadataError::NoElement)?;
    while let Some(&(_, current)) = tree.open.last() {
        match scanner.next(DESCRIPTIONS.contains(&current)) {
            Some(Token::Start(tag)) => tree.start(&tag),
            Some(Token::End(name)) => tree.end(name),
            Some(Token::Text(text)) => tree.text.push_str(&text),
            None => {
                tree.note_repair("it ends inside an element");
                tree.close_to(0);
            }
        }
    }
    Ok(Recovered { document: tree.document, repair: scanner.repair.or(tree.repair) })
}

/// The document under construction.
struct Tree<'a> {
    document: Document,
    /// The open elements with their names, starting with the root.
    open: Vec<(NodeId, &'a str)>,
    /// The `parameters` and `actions` elements. There is at most one of each.
    lists: Vec<(NodeId, &'a str)>,
    /// Text that has not been added to the innermost open element yet.
    text: String,
    repair: Option<&'static str>,
}

impl<'a> Tree<'a> {
    fn new(root: &Tag<'a>) -> Option<Self> {
        let document = Document::new(root.name).ok()?;
        let id = document.root().id();
        let open = if root.is_empty { Vec::new() } else { vec![(id, root.name)] };
        let mut tree =
            Self { document, open, lists: Vec::new(), text: String::new(), repair: None };
        tree.set_attributes(id, root);
        Some(tree)
    }

    fn start(&mut self, tag: &Tag<'a>) {
        self.flush_text();
        match tag.name {
            "parameters" | "actions" => {
                self.close_unclosed_to(1);
                self.open_list(tag.name);
                if tag.is_empty {
                    self.close_to(1);
                }
                return;
            }
            "parameter" => self.enter_list("parameters"),
            "action" => self.enter_list("actions"),
            name => {
                let cannot_contain = |open: &str| {
                    DESCRIPTIONS.contains(&open)
                        || LEAVES.contains(&open)
                        || (open == "content" && name != "option")
                };
                let depth = self.open.len();
                if depth > 1 && cannot_contain(self.open[depth - 1].1) {
                    self.close_unclosed_to(depth - 1);
                }
            }
        }
        let Some(&(parent, _)) = self.open.last() else { return };
        let Ok(id) = self.document.add_element(parent, tag.name) else { return };
        self.set_attributes(id, tag);
        if !tag.is_empty && self.open.len() < MAX_DEPTH {
            self.open.push((id, tag.name));
        }
    }

    fn end(&mut self, name: &str) {
        let Some(&(_, current)) = self.open.last() else { return };
        if let Some(depth) = self.open.iter().rposition(|(_, open)| *open == name) {
            self.close_unclosed_to(depth + 1);
            return self.close_to(depth);
        }
        if DESCRIPTIONS.contains(&current) && !name.to_ascii_lowercase().contains("desc") {
            return self.text.push_str(&format!("</{name}>"));
        }
        self.note_repair("an end tag matches no start tag");
        if self.open.len() > 1 && !CONTAINERS.contains(&current) {
            self.close_to(self.open.len() - 1);
        }
    }

    /// Makes the list `name` (`parameters` or `actions`) the innermost open element, so that an
    /// item is added to its list even if it appears elsewhere.
    fn enter_list(&mut self, name: &'a str) {
        if self.open.get(1).is_some_and(|(_, open)| *open == name) {
            self.close_unclosed_to(2);
        } else {
            self.note_repair("a parameter or action is outside its list");
            self.close_to(1);
            self.open_list(name);
        }
    }

    /// Opens a list below the root. A second list of the same name continues the first.
    fn open_list(&mut self, name: &'a str) {
        let known = self.lists.iter().find(|(_, known)| *known == name).copied();
        let list = known.or_else(|| {
            let root = self.document.root().id();
            let list = (self.document.add_element(root, name).ok()?, name);
            self.lists.push(list);
            Some(list)
        });
        self.open.extend(list);
    }

    fn set_attributes(&mut self, id: NodeId, tag: &Tag<'_>) {
        for (name, value) in &tag.attributes {
            // libxml2 keeps the first of two attributes with the same name.
            if self.document.node(id).attr(name).is_some() {
                self.note_repair("an attribute is repeated");
            } else if self.document.set_attr(id, name, value).is_err() {
                self.note_repair("an attribute is invalid");
            }
        }
    }

    /// Closes elements whose end tags are missing, until `depth` elements are open.
    fn close_unclosed_to(&mut self, depth: usize) {
        if self.open.len() > depth {
            self.note_repair("an element is not closed");
            self.close_to(depth);
        }
    }

    fn close_to(&mut self, depth: usize) {
        self.flush_text();
        self.open.truncate(depth);
    }

    fn flush_text(&mut self) {
        let text = std::mem::take(&mut self.text);
        if let Some(&(parent, _)) = self.open.last().filter(|_| !text.trim().is_empty()) {
            // The scanner yields only characters that XML allows, so this cannot fail.
            let _ = self.document.insert_content(parent, None, Kind::Text, &text);
        }
    }

    fn note_repair(&mut self, defect: &'static str) {
        self.repair.get_or_insert(defect);
    }
}
