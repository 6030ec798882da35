//! Garbage collection of the text pages, which are append-only [XML-15].

use super::{AttrRecord, Document, NodeId, NodeRef};
use crate::text::TextStore;

/// Compaction is not considered until this many bytes have been added.
const MIN_ADDED_BYTES: usize = 1 << 20;

impl Document {
    /// Compacts if the text added since the last compaction is more than half of all text pages.
    /// The amortized cost of a change is then proportional to what it adds.
    pub(super) fn compact_texts_if_wasteful(&mut self) {
        let added = self.texts.added;
        if added > MIN_ADDED_BYTES && added > self.texts.bytes() / 2 {
            self.compact_texts();
        }
    }

    /// Copies all live text into new pages. Node handles stay valid, but source line numbers are
    /// lost.
    pub(super) fn compact_texts(&mut self) {
        let old = std::mem::replace(&mut self.texts, TextStore::empty());
        let mut all: Vec<NodeId> = vec![self.root];
        all.extend(self.root().descendants().map(NodeRef::id));
        for node in all {
            let texts = &mut self.texts;
            let record = self.nodes.at(node.index());
            let run = self.attrs.run_mut(record.attrs as usize, usize::from(record.attrs_len));
            for attr in run {
                let value = attr.value();
                *attr = AttrRecord::new(attr.name, texts.add(old.text(value), value.is_plain()));
            }
        }
        self.texts.added = 0;
    }
}
