//! The index from an `id` attribute to the elements that have it [XML-14].
//!
//! IDs are not unique in a CIB: a node, its state and its history share one. Each hash bucket
//! therefore heads a doubly linked list through the node records, so that an update takes constant
//! time even if many IDs collide.

use super::{BUCKETS_PAGE, Document, NodeId, NodeRef};
use crate::names::hash;
use crate::paged::Paged;

/// The number of IDs that the smallest index is sized for.
const MIN_CAPACITY: usize = 64;

#[derive(Debug, Clone)]
pub(super) struct IdIndex {
    /// The head of each bucket's list. The number of buckets is a power of two.
    buckets: Paged<Option<NodeId>, BUCKETS_PAGE>,
    count: usize,
    seed: u64,
}

impl IdIndex {
    fn with_capacity(count: usize, seed: u64) -> Self {
        let buckets = count.max(MIN_CAPACITY).next_power_of_two() * 2;
        Self { buckets: Paged::filled(buckets), count: 0, seed }
    }

    fn bucket(&self, id: &str) -> usize {
        hash(id.as_bytes(), self.seed) & (self.buckets.len() - 1)
    }

    pub(super) fn bytes(&self) -> usize {
        self.buckets.bytes()
    }
}

impl Document {
    /// Builds the index that [`Document::by_id`] uses. Later edits keep it up to date.
    ///
    /// `seed` must be unknown to clients, so that they cannot choose IDs that collide.
    pub fn index_ids(&mut self, seed: u64) {
        let all: Vec<NodeId> = std::iter::once(self.root())
            .chain(self.root().descendants())
            .filter(|node| node.xml_id().is_some())
            .map(NodeRef::id)
            .collect();
        for node in &all {
            self.record_mut(*node).is_indexed = false;
        }
        self.ids = Some(IdIndex::with_capacity(all.len(), seed));
        for node in all.into_iter().rev() {
            self.index_id(node);
        }
    }

    /// The elements with this `id`, in no particular order. Without an index
    /// ([`Document::index_ids`]), this scans the whole document.
    pub fn by_id<'a>(&'a self, id: &'a str) -> impl Iterator<Item = NodeRef<'a>> {
        self.candidates(id).filter(move |node| node.xml_id() == Some(id))
    }

    /// The children of `parent` among [`Document::by_id`]. It does not read the other elements' IDs.
    pub fn children_by_id<'a>(
        &'a self,
        parent: NodeId,
        id: &'a str,
    ) -> impl Iterator<Item = NodeRef<'a>> {
        let is_child = move |node: &NodeRef<'_>| self.record(node.id()).parent == Some(parent);
        self.candidates(id).filter(is_child).filter(move |node| node.xml_id() == Some(id))
    }

    fn candidates(&self, id: &str) -> impl Iterator<Item = NodeRef<'_>> {
        let chain = self.ids.as_ref().map(|ids| {
            let head = *ids.buckets.at(ids.bucket(id));
            std::iter::successors(head, |node| self.record(*node).id_next)
                .map(|node| self.node(node))
        });
        let full_scan =
            chain.is_none().then(|| std::iter::once(self.root()).chain(self.root().descendants()));
        chain.into_iter().flatten().chain(full_scan.into_iter().flatten())
    }

    pub fn has_id_index(&self) -> bool {
        self.ids.is_some()
    }

    /// Doubles the index. It rehashes the buckets instead of walking the tree, because a copied
    /// element is indexed before it is linked into the tree.
    fn grow_ids(&mut self) {
        let Some(ids) = self.ids.take() else { return };
        let mut all = Vec::with_capacity(ids.count);
        for bucket in 0..ids.buckets.len() {
            let head = *ids.buckets.at(bucket);
            all.extend(std::iter::successors(head, |node| self.record(*node).id_next));
        }
        self.ids = Some(IdIndex::with_capacity(2 * all.len(), ids.seed));
        for node in all.into_iter().rev() {
            self.index_id(node);
        }
    }

    /// Adds a node to the index if it has an `id`.
    pub(super) fn index_id(&mut self, node: NodeId) {
        if self.ids.as_ref().is_some_and(|ids| ids.count >= ids.buckets.len()) {
            self.grow_ids();
        }
        let Some(ids) = &self.ids else { return };
        let Some(id) = self.node(node).xml_id() else { return };
        let bucket = ids.bucket(id);
        let head = *ids.buckets.at(bucket);
        let ids = self.ids.as_mut().expect("checked above");
        *ids.buckets.at_mut(bucket) = Some(node);
        ids.count += 1;
        let record = self.record_mut(node);
        (record.is_indexed, record.id_prev, record.id_next) = (true, None, head);
        if let Some(head) = head {
            self.record_mut(head).id_prev = Some(node);
        }
    }

    /// Removes a node from the index. Call it before the node's `id` changes.
    pub(super) fn unindex_id(&mut self, node: NodeId) {
        let record = *self.record(node);
        if !record.is_indexed {
            return;
        }
        let (Some(ids), Some(id)) = (&self.ids, self.node(node).xml_id()) else { return };
        let bucket = ids.bucket(id);
        let ids = self.ids.as_mut().expect("checked above");
        ids.count -= 1;
        if record.id_prev.is_none() {
            *ids.buckets.at_mut(bucket) = record.id_next;
        }
        if let Some(prev) = record.id_prev {
            self.record_mut(prev).id_next = record.id_next;
        }
        if let Some(next) = record.id_next {
            self.record_mut(next).id_prev = record.id_prev;
        }
        let record = self.record_mut(node);
        (record.is_indexed, record.id_prev, record.id_next) = (false, None, None);
    }
}
