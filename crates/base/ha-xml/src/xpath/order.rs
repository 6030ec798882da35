//! Document order.

use super::raw_value::Item;
use crate::document::Document;

/// Each node's rank in document order, indexed by its handle.
#[derive(Debug)]
pub(super) struct DocumentOrder(Vec<u32>);

impl DocumentOrder {
    pub(super) fn of(doc: &Document) -> Self {
        let mut ranks = Vec::new();
        let all = std::iter::once(doc.root()).chain(doc.root().descendants());
        for (node, rank) in all.zip(1..) {
            let index = node.id().index();
            if index >= ranks.len() {
                ranks.resize(index + 1, 0);
            }
            ranks[index] = rank;
        }
        Self(ranks)
    }

    /// The sort key of an item. Attributes come directly after their element.
    pub(super) fn key(&self, item: Item) -> (u32, u32) {
        match item {
            Item::Document => (0, 0),
            Item::Node(node) => (self.0[node.index()], 0),
            Item::Attr(node, at) => (self.0[node.index()], u32::from(at) + 1),
        }
    }
}
