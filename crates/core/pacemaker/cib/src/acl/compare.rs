//! Which element of a document is which of the one before.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use ha_xml::{Changes, Document, NodeId, NodeRef};

/// Nodes before and after that are the same one.
pub(crate) type Same<'a> = Vec<(NodeRef<'a>, NodeRef<'a>)>;

/// What tells a child from its siblings: the name and the id of an element, the
/// content of others.
type Key<'a> = (&'a str, Option<&'a str>);

fn key(node: NodeRef<'_>) -> Key<'_> {
    if node.is_element() {
        (node.name(), node.xml_id())
    } else {
        (node.name(), Some(node.content()))
    }
}

/// Pairs the children of an element with those that it had: those without a
/// partner before and after, and the pairs in the order before.
pub(crate) fn pair<'a>(
    before: impl IntoIterator<Item = NodeRef<'a>>,
    after: impl IntoIterator<Item = NodeRef<'a>>,
) -> (Vec<NodeRef<'a>>, Vec<NodeRef<'a>>, Same<'a>) {
    let mut waiting: BTreeMap<Key<'a>, VecDeque<NodeRef<'a>>> = BTreeMap::new();
    let mut order = Vec::new();
    for node in after {
        waiting.entry(key(node)).or_default().push_back(node);
        order.push(node);
    }
    let (mut gone, mut same, mut taken) = (Vec::new(), Vec::new(), BTreeSet::new());
    for node in before {
        match waiting.get_mut(&key(node)).and_then(VecDeque::pop_front) {
            Some(partner) => {
                taken.insert(partner.id());
                same.push((node, partner));
            }
            None => gone.push(node),
        }
    }
    order.retain(|node| !taken.contains(&node.id()));
    (gone, order, same)
}

/// The first attribute that one has and the other has not, or with another
/// value. Their order means nothing.
pub(crate) fn attr_that_differs<'a>(old: NodeRef<'a>, new: NodeRef<'a>) -> Option<&'a str> {
    let changed = new.attrs().find(|attr| old.attr(attr.name) != Some(attr.value));
    let gone = || old.attrs().find(|attr| new.attr(attr.name).is_none());
    changed.or_else(gone).map(|attr| attr.name)
}

/// What the log of a change has as gone and new, where one element that is
/// gone and a new one in the same place are one that was replaced.
pub(crate) struct Pairs<'a> {
    pub(crate) gone: Vec<NodeRef<'a>>,
    pub(crate) new: Vec<NodeRef<'a>>,
    pub(crate) replaced: Same<'a>,
}

impl<'a> Pairs<'a> {
    pub(crate) fn of(changes: &'a Changes, after: &'a Document) -> Self {
        let removed: BTreeSet<NodeId> = changes.deleted().map(NodeRef::id).collect();
        let mut by_parent: BTreeMap<NodeId, (Vec<NodeRef<'a>>, Vec<NodeRef<'a>>)> = BTreeMap::new();
        for old in changes.deleted() {
            let Some(parent) = old.parent() else { continue };
            // What went with the element around it is not looked at.
            if !old.ancestors().any(|above| removed.contains(&above.id())) {
                by_parent.entry(parent.id()).or_default().0.push(old);
            }
        }
        for new in changes.created(after) {
            if let Some(parent) = new.parent() {
                by_parent.entry(parent.id()).or_default().1.push(new);
            }
        }
        let mut pairs = Self { gone: Vec::new(), new: Vec::new(), replaced: Vec::new() };
        for (old, new) in by_parent.into_values() {
            let (gone, new, same) = pair(old, new);
            pairs.gone.extend(gone);
            pairs.new.extend(new);
            pairs.replaced.extend(same);
        }
        pairs
    }

    /// The children of a surviving element that are in both, by the order
    /// before.
    pub(crate) fn children(&self, old: NodeRef<'a>, new: NodeRef<'a>) -> Same<'a> {
        let replaced: BTreeMap<NodeId, NodeRef<'a>> =
            self.replaced.iter().map(|(old, new)| (old.id(), *new)).collect();
        let left: BTreeMap<NodeId, NodeRef<'a>> =
            new.children().map(|child| (child.id(), child)).collect();
        let of = |child: NodeRef<'a>| {
            replaced.get(&child.id()).or_else(|| left.get(&child.id())).copied()
        };
        old.children().filter_map(|child| Some((child, of(child)?))).collect()
    }
}
