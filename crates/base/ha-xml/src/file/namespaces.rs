//! Removes the namespace declarations and schema hints that XML editors add.
//!
//! libxml2 does not count declarations as attributes, so Pacemaker neither validates nor stores
//! them. A [`Document`] treats them as ordinary attributes, so Systole would do both.

use std::collections::BTreeSet;

use crate::{Document, NodeRef};

const SCHEMA_HINTS: [&str; 2] = ["xsi:schemaLocation", "xsi:noNamespaceSchemaLocation"];

/// Removes schema hints, and every declaration whose prefix no other name uses.
pub(crate) fn remove_unused(document: &mut Document) {
    if !document.all_names().any(|name| name == "xmlns" || name.contains(':')) {
        return;
    }
    let mut candidates = Vec::new();
    let mut used = BTreeSet::new();
    let root = document.root();
    for element in std::iter::once(root).chain(root.descendants().filter(|node| node.is_element()))
    {
        used.extend(prefix(element.name()));
        for attr in element.attrs() {
            match prefix(attr.name) {
                None if attr.name != "xmlns" => {}
                Some(prefix) if prefix != "xmlns" && !SCHEMA_HINTS.contains(&attr.name) => {
                    used.insert(prefix);
                }
                None | Some(_) => candidates.push((element, attr.name)),
            }
        }
    }
    let is_used = |name: &str| name.strip_prefix("xmlns:").is_some_and(|it| used.contains(it));
    let unused: Vec<_> = candidates
        .into_iter()
        .filter(|(_, name)| !is_used(name))
        .map(|(element, name)| (NodeRef::id(element), name.to_owned()))
        .collect();
    for (element, name) in unused {
        document.remove_attr(element, &name);
    }
}

fn prefix(name: &str) -> Option<&str> {
    name.split_once(':').map(|(prefix, _)| prefix)
}
