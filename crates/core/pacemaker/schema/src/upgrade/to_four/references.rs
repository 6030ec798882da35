//! Replaces each `id-ref` with a copy for the conversion, and restores the references afterwards.
//!
//! If the conversion removes a definition, its first remaining copy takes its place.

use std::collections::{BTreeMap, BTreeSet};

use ha_xml::{Document, NodeRef};

use super::tree::Tree;
use super::{PREFIX, TransformError};

/// The nesting limit of the expansion, which also stops a cycle of references.
const MAX_DEPTH: usize = 200;
/// The limit on the total size of the copies.
const MAX_COPIED_NODES: usize = 1_000_000;

/// An XPath that matches nothing.
const NOTHING: &str = "/*[false()]";

pub(super) fn expand(document: &Document) -> Result<Tree, TransformError> {
    let mut expander = Expander { by_id: BTreeMap::new(), copied: 0 };
    for node in document.root().descendants() {
        if let Some(id) = node.attr("id") {
            expander.by_id.entry(id).or_default().push(node);
        }
    }
    expander.element(document.root(), true, 0)
}

struct Expander<'d> {
    by_id: BTreeMap<&'d str, Vec<NodeRef<'d>>>,
    copied: usize,
}

impl<'d> Expander<'d> {
    fn element(
        &mut self,
        node: NodeRef<'d>,
        is_original: bool,
        depth: usize,
    ) -> Result<Tree, TransformError> {
        self.copied += usize::from(!is_original);
        if depth > MAX_DEPTH || self.copied > MAX_COPIED_NODES {
            return Err(TransformError::ExpansionTooLarge {
                path: node.path(),
                max_depth: MAX_DEPTH,
                max_nodes: MAX_COPIED_NODES,
            });
        }
        let mut tree = Tree::shallow(node, is_original);
        for child in node.children() {
            let Some(id) = child.attr("id-ref") else {
                tree.children.push(self.element(child, is_original, depth + 1)?);
                continue;
            };
            for target in self.by_id.get(id).cloned().unwrap_or_default() {
                let mut copy = self.element(target, false, depth + 1)?;
                // A pair that gives another pair's value a new name becomes a pair of its own.
                if let Some(name) = child.attr("name").filter(|_| child.is("nvpair")) {
                    copy.set_attr("id", &format!("{PREFIX}{id}-{name}"));
                    copy.set_attr("name", name);
                }
                tree.children.push(copy);
            }
        }
        Ok(tree)
    }
}

pub(super) fn restore(cib: &mut Tree) {
    let ids = |only_originals: bool| -> BTreeSet<String> {
        let elements = cib.all().filter(|element| element.is_original || !only_originals);
        elements.filter_map(|element| element.attr("id").map(str::to_owned)).collect()
    };
    let (existing, mut defined) = (ids(false), ids(true));
    cib.visit(&mut |element| {
        let reference = element.attr("reference").filter(|_| element.is("acl_permission"));
        // Make a permission whose target was removed match nothing. Removing the permission instead
        // could break another permission that refers to it.
        if reference.is_some_and(|id| !existing.contains(id)) {
            element.rename_attr("reference", "xpath");
            element.set_attr("xpath", NOTHING);
        }
        let Some(id) = element.attr("id").filter(|_| !element.is_original) else { return };
        if !defined.insert(id.to_owned()) {
            *element = Tree::new(element.name(), &[("id-ref", id)], Vec::new());
        }
    });
}
