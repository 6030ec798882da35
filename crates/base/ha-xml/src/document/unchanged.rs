//! Finds the subtrees that two snapshots share, without reading their contents.

use super::{Document, NodeId, NodeRef};
use crate::names::Name;

/// The subtrees of a document that are known to equal those with the same handles in another.
///
/// It compares pages, so it omits the neighbours of a changed node too. It also omits every subtree
/// with character data, and everything if the documents are not snapshots of the same one.
#[derive(Debug)]
pub struct Unchanged {
    may_differ: Vec<bool>,
}

impl Unchanged {
    pub fn between(old: &Document, new: &Document) -> Self {
        let mut may_differ = vec![false; new.nodes.len()];
        for index in 1..new.nodes.len() {
            let record = new.nodes.at(index);
            // Texts and names are only appended, so a shared page means the same in both.
            let is_shared = new.nodes.shares(&old.nodes, index)
                && (record.attrs_len == 0 || new.attrs.shares(&old.attrs, record.attrs as usize));
            if is_shared && !matches!(record.name, Name::TEXT | Name::CDATA) {
                continue;
            }
            let mut next = Some(NodeId::from_index(index));
            while let Some(node) = next.filter(|node| !may_differ[node.index()]) {
                may_differ[node.index()] = true;
                next = new.record(node).parent;
            }
        }
        Self { may_differ }
    }

    /// Whether this node of the new document and all its descendants are unchanged.
    pub fn contains(&self, node: NodeRef<'_>) -> bool {
        !self.may_differ[node.id().index()]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_edited_branches_may_differ() {
        let text = format!("<a>{}</a>", format!("<b>{}</b>", "<c x='1'/>".repeat(3000)).repeat(4));
        let old = Document::parse(text.as_bytes()).unwrap();
        let leaf = |at| old.root().elements().nth(at).unwrap().elements().nth(1500).unwrap().id();
        let branches = |new: &Document| {
            let unchanged = Unchanged::between(&old, new);
            Vec::from_iter(new.root().elements().map(|it| unchanged.contains(it)))
        };
        let mut new = old.snapshot();
        new.set_attr(leaf(1), "x", "2").unwrap();
        new.remove(leaf(3)).unwrap();
        assert_eq!(branches(&new), [true, false, true, false]);
        assert_eq!(branches(&Document::parse(text.as_bytes()).unwrap()), [false; 4]);
    }
}
