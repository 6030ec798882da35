//! Computes a patchset by comparing two documents with Pacemaker's rules [XML-21].
//!
//! An element matches the sibling on the other side that has the same name and `id` or, if it has
//! no `id`, the first one with that name. A comment matches one with the same position and text. To
//! decide which siblings moved, positions are counted without the nodes that are already known to
//! be created, deleted or moved.

use std::collections::BTreeMap;

use super::delta::{AttrChange, Deletion, Delta, has_position};
use super::emit;
use crate::document::{Attr, Document, Kind, NodeRef};

/// Whether reordering an element's attributes counts as a difference.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AttrOrder {
    /// Used for CIBs (`crm_diff --cib`, `cib_replace`).
    Ignored,
    /// Used for other XML.
    Significant,
}

/// The patchset that turns `old` into `new`. Returns `None` if they do not differ, or if their
/// roots have different names or IDs and so cannot be compared.
pub fn diff(old: &Document, new: &Document, order: AttrOrder) -> Option<Document> {
    let (old, root) = (old.root(), new.root());
    if old.name() != root.name() || old.xml_id() != root.xml_id() {
        return None;
    }
    let mut differ = Differ { delta: Delta::default(), order };
    differ.node(old, root);
    let delta = differ.delta;
    if delta.is_empty() {
        return None;
    }
    Some(emit::patchset(&delta, old, new).expect("names and values of a document"))
}

struct Differ<'a> {
    delta: Delta<'a>,
    order: AttrOrder,
}

impl<'a> Differ<'a> {
    /// Compares two matching elements. The documents' nesting limit bounds the recursion.
    fn node(&mut self, old: NodeRef<'a>, new: NodeRef<'a>) {
        let changes = attr_changes(old, new, self.order);
        if !changes.is_empty() {
            self.delta.attrs.insert(new.id(), changes);
        }
        let (mut before, mut after) = (Siblings::of(old), Siblings::of(new));
        let mut compared = vec![false; after.nodes.len()];
        for at in 0..before.nodes.len() {
            let child = before.nodes[at];
            match after.matching(child, before.position(at)) {
                Some(other) if compared[other] => {}
                Some(other) => {
                    compared[other] = true;
                    if child.kind() == Kind::Element {
                        self.node(child, after.nodes[other]);
                    }
                }
                None => {
                    self.deleted(child, new, before.position(at));
                    before.skip(at);
                }
            }
        }
        for at in 0..after.nodes.len() {
            let child = after.nodes[at];
            let (new_position, other) =
                (after.position(at), before.matching(child, after.position(at)));
            let Some(other) = other else {
                after.skip(at);
                self.delta.created.insert(child.id());
                continue;
            };
            let old_position = before.position(other);
            if old_position != new_position {
                self.delta.moved.insert(child.id());
                if old_position > new_position { before.skip(other) } else { after.skip(at) }
            }
        }
    }

    fn deleted(&mut self, child: NodeRef<'_>, parent: NodeRef<'_>, position: usize) {
        let mut path = parent.path();
        path.push('/');
        match child.kind() {
            Kind::Comment => path.push_str("comment"),
            _ => path.push_str(child.name()),
        }
        if let Some(id) = child.xml_id() {
            path.extend(["[@id='", id, "']"]);
        }
        let position = (child.kind() == Kind::Comment).then_some(position);
        self.delta.deleted.push(Deletion { path, position });
    }
}

/// The children of an element. A child can be "skipped", so that positions do not count it.
struct Siblings<'a> {
    nodes: Vec<NodeRef<'a>>,
    /// The index of the first child with each name, and with each name and `id`.
    by_name: BTreeMap<(&'a str, Option<&'a str>), usize>,
    skipped: Vec<bool>,
    /// Prefix sums of `skipped`, as a Fenwick tree.
    sums: Vec<usize>,
}

impl<'a> Siblings<'a> {
    fn of(parent: NodeRef<'a>) -> Self {
        let nodes: Vec<_> = parent.children().filter(has_position).collect();
        let mut by_name = BTreeMap::new();
        for (at, node) in nodes.iter().enumerate().filter(|(_, node)| node.is_element()) {
            by_name.entry((node.name(), None)).or_insert(at);
            if let Some(id) = node.xml_id() {
                by_name.entry((node.name(), Some(id))).or_insert(at);
            }
        }
        let len = nodes.len();
        Self { nodes, by_name, skipped: vec![false; len], sums: vec![0; len + 1] }
    }

    /// The index of the child that matches `node`, which has `position` in the other document.
    fn matching(&self, node: NodeRef<'_>, position: usize) -> Option<usize> {
        if node.kind() == Kind::Element {
            return self.by_name.get(&(node.name(), node.xml_id())).copied();
        }
        let at = self.at_position(position)?;
        let is_same = self.nodes[at].kind() == Kind::Comment
            && self.nodes[at].content().eq_ignore_ascii_case(node.content());
        is_same.then_some(at)
    }

    fn skip(&mut self, at: usize) {
        if std::mem::replace(&mut self.skipped[at], true) {
            return;
        }
        let mut index = at + 1;
        while index < self.sums.len() {
            self.sums[index] += 1;
            index += index.isolate_lowest_one();
        }
    }

    /// The number of children before index `at` that are not skipped.
    fn position(&self, at: usize) -> usize {
        let mut index = at;
        let mut skipped = 0;
        while index > 0 {
            skipped += self.sums[index];
            index -= index.isolate_lowest_one();
        }
        at - skipped
    }

    /// The inverse of [`Self::position`].
    fn at_position(&self, position: usize) -> Option<usize> {
        let (mut low, mut high) = (0, self.nodes.len());
        while low < high {
            let middle = low.midpoint(high);
            if self.position(middle + 1) > position { high = middle } else { low = middle + 1 }
        }
        (low < self.nodes.len()).then_some(low)
    }
}

/// The changed attributes in the new element's order, followed by the removed ones.
fn attr_changes<'a>(old: NodeRef<'a>, new: NodeRef<'a>, order: AttrOrder) -> Vec<AttrChange<'a>> {
    if old.attrs().eq(new.attrs()) {
        return Vec::new();
    }
    let (old, new): (Vec<Attr<'a>>, Vec<Attr<'a>>) = (old.attrs().collect(), new.attrs().collect());
    let (mut old_skipped, mut new_skipped) = (vec![false; old.len()], vec![false; new.len()]);
    // An attribute counts as set until a matching old one is found.
    let mut set = vec![true; new.len()];
    let mut unset = Vec::new();
    let counted = |skipped: &[bool], at: usize| skipped[..at].iter().filter(|s| !**s).count();
    for (at, attr) in old.iter().enumerate() {
        let Some(other) = new.iter().position(|new| new.name == attr.name) else {
            unset.push(AttrChange { name: attr.name, value: None });
            continue;
        };
        set[other] = new[other].value != attr.value;
        let (new_position, old_position) =
            (counted(&new_skipped, other), counted(&old_skipped, at));
        if !set[other] && new_position != old_position && order == AttrOrder::Significant {
            set[other] = true;
            if old_position > new_position {
                old_skipped[at] = true;
            } else {
                new_skipped[other] = true;
            }
        }
    }
    let set = new.iter().zip(set).filter(|(_, set)| *set);
    set.map(|(attr, _)| AttrChange { name: attr.name, value: Some(attr.value) })
        .chain(unset)
        .collect()
}
