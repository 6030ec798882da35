//! Texts that nothing refers to any more are given up together.

use super::{AttrRecord, Document, NodeId, NodeRef};
use crate::text::Texts;

/// So much may have been added before compacting is thought of.
const LITTLE: usize = 1 << 20;

impl Document {
    /// Compacts when more was added since the last time than the document
    /// holds: so a change pays for it, on average, in proportion to what it adds.
    pub(super) fn compact_texts_if_wasteful(&mut self) {
        let added = self.texts.added;
        if added > LITTLE && added > self.texts.bytes() / 2 {
            self.compact_texts();
        }
    }

    /// Writes all texts into new pages. Handles stay; lines of the source are
    /// forgotten.
    pub(super) fn compact_texts(&mut self) {
        let old = std::mem::replace(&mut self.texts, Texts::empty());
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
