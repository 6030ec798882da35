//! Matches the nodes of a changed document with those of the document before the change.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use ha_xml::{Changes, Document, NodeId, NodeRef};

/// Pairs of an old node and the new node that corresponds to it.
pub(crate) type MatchedPairs<'a> = Vec<(NodeRef<'a>, NodeRef<'a>)>;

/// Identifies a node among its siblings: an element by its name and ID, and any other node by its
/// content.
type Key<'a> = (&'a str, Option<&'a str>);

fn key(node: NodeRef<'_>) -> Key<'_> {
    if node.is_element() {
        (node.name(), node.xml_id())
    } else {
        (node.name(), Some(node.content()))
    }
}

/// Matches an element's old children with its new ones. Siblings with the same key are matched in
/// order.
///
/// Returns the deleted children, the created children, and the matched pairs in their old order.
pub(crate) fn match_children<'a>(
    before: impl IntoIterator<Item = NodeRef<'a>>,
    after: impl IntoIterator<Item = NodeRef<'a>>,
) -> (Vec<NodeRef<'a>>, Vec<NodeRef<'a>>, MatchedPairs<'a>) {
    let mut unmatched: BTreeMap<Key<'a>, VecDeque<NodeRef<'a>>> = BTreeMap::new();
    let mut created = Vec::new();
    for node in after {
        unmatched.entry(key(node)).or_default().push_back(node);
        created.push(node);
    }
    let (mut deleted, mut matched, mut matched_ids) = (Vec::new(), Vec::new(), BTreeSet::new());
    for node in before {
        match unmatched.get_mut(&key(node)).and_then(VecDeque::pop_front) {
            Some(partner) => {
                matched_ids.insert(partner.id());
                matched.push((node, partner));
            }
            None => deleted.push(node),
        }
    }
    created.retain(|node| !matched_ids.contains(&node.id()));
    (deleted, created, matched)
}

/// The name of the first attribute that was added, changed or removed. The order of attributes is
/// ignored.
pub(crate) fn first_changed_attr<'a>(old: NodeRef<'a>, new: NodeRef<'a>) -> Option<&'a str> {
    let changed = new.attrs().find(|attr| old.attr(attr.name) != Some(attr.value));
    let deleted = || old.attrs().find(|attr| new.attr(attr.name).is_none());
    changed.or_else(deleted).map(|attr| attr.name)
}

/// The deletions and creations of a change log. A deleted node and a created node with the same
/// parent and key count as one replaced node.
pub(crate) struct NetChanges<'a> {
    pub(crate) deleted: Vec<NodeRef<'a>>,
    pub(crate) created: Vec<NodeRef<'a>>,
    pub(crate) replaced: MatchedPairs<'a>,
}

impl<'a> NetChanges<'a> {
    pub(crate) fn new(changes: &'a Changes, after: &'a Document) -> Self {
        let removed: BTreeSet<NodeId> = changes.deleted().map(NodeRef::id).collect();
        let mut by_parent: BTreeMap<NodeId, (Vec<NodeRef<'a>>, Vec<NodeRef<'a>>)> = BTreeMap::new();
        for old in changes.deleted() {
            let Some(parent) = old.parent() else { continue };
            // A node that was deleted together with an ancestor is not checked [ACL-3].
            if !old.ancestors().any(|ancestor| removed.contains(&ancestor.id())) {
                by_parent.entry(parent.id()).or_default().0.push(old);
            }
        }
        for new in changes.created(after) {
            if let Some(parent) = new.parent() {
                by_parent.entry(parent.id()).or_default().1.push(new);
            }
        }
        let mut net_changes =
            Self { deleted: Vec::new(), created: Vec::new(), replaced: Vec::new() };
        for (old, new) in by_parent.into_values() {
            let (deleted, new, matched) = match_children(old, new);
            net_changes.deleted.extend(deleted);
            net_changes.created.extend(new);
            net_changes.replaced.extend(matched);
        }
        net_changes
    }

    /// The children that an element has both before and after the change, in their old order.
    pub(crate) fn surviving_children(
        &self,
        old: NodeRef<'a>,
        new: NodeRef<'a>,
    ) -> MatchedPairs<'a> {
        let replaced: BTreeMap<NodeId, NodeRef<'a>> =
            self.replaced.iter().map(|(old, new)| (old.id(), *new)).collect();
        let remaining: BTreeMap<NodeId, NodeRef<'a>> =
            new.children().map(|child| (child.id(), child)).collect();
        let counterpart = |child: NodeRef<'a>| {
            replaced.get(&child.id()).or_else(|| remaining.get(&child.id())).copied()
        };
        old.children().filter_map(|child| Some((child, counterpart(child)?))).collect()
    }
}
