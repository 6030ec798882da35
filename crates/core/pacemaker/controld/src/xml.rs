//! Small helpers to build and parse XML.

pub(crate) use cib_status::{add, set};
use ha_xml::{Document, NodeRef, ParseError, ParseOptions};

/// A message may hold a whole CIB, so it is nested a little deeper than one.
const DEPTH_MAX: u32 = 256;

/// Parses a message of a daemon, a client or a peer.
pub(crate) fn parse(text: &[u8]) -> Result<Document, ParseError> {
    Document::parse_with(text, ParseOptions { max_depth: DEPTH_MAX, ..ParseOptions::default() })
}

/// A document of one element. `name` must be a valid XML name.
pub(crate) fn element(name: &str, attributes: &[(&str, &str)]) -> Document {
    let mut doc = Document::new(name).expect("element names are constants");
    for (name, value) in attributes {
        set_root(&mut doc, name, value);
    }
    doc
}

/// Sets an attribute of the root element.
pub(crate) fn set_root(doc: &mut Document, name: &str, value: &str) {
    let root = doc.root().id();
    set(doc, root, name, value);
}

/// An attribute as a number.
pub(crate) fn number<T: std::str::FromStr>(node: NodeRef<'_>, name: &str) -> Option<T> {
    node.attr(name)?.trim().parse().ok()
}
