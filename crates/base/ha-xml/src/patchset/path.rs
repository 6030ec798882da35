//! The paths of patchsets: `/name[@id='id']/name/...`.

use crate::document::{Document, Kind, NodeRef};

/// The node at a patchset path. If several siblings match a step, the first is taken. The step
/// `comment` selects a comment, at `position` if that is given.
pub fn find<'a>(doc: &'a Document, path: &str, position: Option<usize>) -> Option<NodeRef<'a>> {
    let mut rest = path;
    let mut node: Option<NodeRef<'a>> = None;
    while !rest.is_empty() {
        let (name, id, after) = first_step(rest)?;
        let position = position.filter(|_| after.is_empty());
        let is_match = |candidate: &NodeRef<'a>| matches_step(*candidate, name, id, position);
        node = match node {
            None => Some(doc.root()).filter(is_match),
            Some(parent) => parent.children().find(is_match),
        };
        node?;
        rest = after;
    }
    node
}

fn matches_step(node: NodeRef<'_>, name: &str, id: Option<&str>, position: Option<usize>) -> bool {
    match node.kind() {
        Kind::Comment => {
            name == "comment" && id.is_none() && position.is_none_or(|at| node.position() == at)
        }
        Kind::Element => node.name() == name && id.is_none_or(|id| node.xml_id() == Some(id)),
        Kind::Text | Kind::CData => false,
    }
}

/// The name and `id` of the first step, and the rest of the path.
fn first_step(path: &str) -> Option<(&str, Option<&str>, &str)> {
    let path = path.strip_prefix('/')?;
    let end = path.find(['/', '[']).unwrap_or(path.len());
    let (name, rest) = path.split_at(end);
    if name.is_empty() {
        return None;
    }
    match rest.strip_prefix("[@id='") {
        Some(quoted) => {
            let (id, rest) = quoted.split_once("']")?;
            Some((name, Some(id), rest))
        }
        None if rest.starts_with('[') => None,
        None => Some((name, None, rest)),
    }
}
