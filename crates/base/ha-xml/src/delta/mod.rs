//! [XML-26] Keeps a copy of a document current in another process, by sending only what differs.
//!
//! Unlike a patchset, a delta is exact, needs no IDs or versions, and only Systole reads it.
//! A document with character data is always sent whole.
//!
//! ```text
//! <systole_delta base="TAG" nodes="COUNT">
//!   <set at="1 0"><node_state id="1" join="down"/></set>
//!   <remove at="1 0 2"/>
//!   <insert at="1 3"><node_state id="4"/></insert>
//! </systole_delta>
//! ```
//!
//! `at` lists child positions from the root, after the earlier edits. `nodes` is the number of
//! descendants in the result.

use std::cell::LazyCell;
use std::collections::BTreeSet;

use crate::{Document, EditError, Kind, NodeId, NodeRef, Unchanged};

/// The name of a delta's root element.
pub const ELEMENT: &str = "systole_delta";

/// A document that both processes have.
#[derive(Clone, Debug)]
pub struct Baseline {
    /// Identifies the message that has produced the document.
    pub tag: String,
    pub document: Document,
}

/// Why a delta was not applied.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DeltaError {
    #[error("the delta was made for another document")]
    Mismatch,
    #[error(transparent)]
    Edit(#[from] EditError),
}

impl Baseline {
    /// The delta that leads to `new`, or `None` if the whole document should be sent instead.
    /// It is small only if both documents are snapshots of the same one.
    pub fn delta_to(&self, new: &Document) -> Option<Document> {
        let delta = Document::new(ELEMENT).ok()?;
        let unchanged = Unchanged::between(&self.document, new);
        let mut differ = Differ { delta, unchanged, path: Vec::new(), max_nodes: new.count() / 2 };
        differ.compare(self.document.root(), new.root())?;
        let (mut delta, count) = (differ.delta, count_nodes(new.root()));
        let root = delta.root().id();
        delta.replace_attrs(root, [("base", &*self.tag), ("nodes", &count)].into_iter()).ok()?;
        debug_assert_eq!(
            self.apply(self.document.root().id(), delta.root())
                .map(|it| it.to_text(crate::Form::UNFORMATTED)),
            Ok(new.to_text(crate::Form::UNFORMATTED))
        );
        Some(delta)
    }

    /// A copy of the document in which the element `top` has received a delta.
    ///
    /// # Errors
    /// The delta does not fit this baseline.
    pub fn apply(&self, top: NodeId, delta: NodeRef<'_>) -> Result<Document, DeltaError> {
        if delta.attr("base") != Some(&self.tag) {
            return Err(DeltaError::Mismatch);
        }
        let mut new = self.document.snapshot();
        // Only a commit frees the text that the edits have replaced.
        new.begin();
        delta.elements().try_for_each(|edit| apply_edit(&mut new, top, edit))?;
        new.commit();
        let is_complete = delta.attr("nodes") == Some(&count_nodes(new.node(top)));
        is_complete.then_some(new).ok_or(DeltaError::Mismatch)
    }
}

fn apply_edit(doc: &mut Document, top: NodeId, edit: NodeRef<'_>) -> Result<(), DeltaError> {
    let (mut parent, mut node) = (None, Some(top));
    for position in edit.attr("at").ok_or(DeltaError::Mismatch)?.split_whitespace() {
        let (above, position) = node.zip(position.parse().ok()).ok_or(DeltaError::Mismatch)?;
        (parent, node) = (node, doc.node(above).children().nth(position).map(NodeRef::id));
    }
    match (edit.name(), parent, node, edit.first_child()) {
        ("set", _, Some(node), Some(source)) => {
            doc.replace_attrs(node, source.attrs().map(|attr| (attr.name, attr.value)))?;
        }
        ("remove", Some(_), Some(node), _) => doc.remove(node)?,
        ("insert", Some(parent), before, Some(source)) => {
            doc.insert_copy(parent, before, source)?;
        }
        _ => return Err(DeltaError::Mismatch),
    }
    Ok(())
}

/// Its methods return `None` to give up.
struct Differ {
    delta: Document,
    unchanged: Unchanged,
    path: Vec<usize>,
    max_nodes: usize,
}

impl Differ {
    /// The recursion is bounded by the depth limit of a document.
    fn compare(&mut self, old: NodeRef<'_>, new: NodeRef<'_>) -> Option<()> {
        if old.name() != new.name() {
            return None;
        }
        if !old.attrs().eq(new.attrs()) {
            let edit = self.add_edit("set")?;
            self.delta.add_shallow_copy(edit, new).ok()?;
        }
        let kept = LazyCell::new(|| BTreeSet::from_iter(new.children().map(NodeRef::id)));
        let (mut old_node, mut new_node) = (old.first_child(), new.first_child());
        let mut position = 0;
        while old_node.is_some() || new_node.is_some() {
            // A parser may drop or merge these, so their positions are unreliable.
            if [old_node, new_node].into_iter().flatten().any(is_character_data) {
                return None;
            }
            self.path.push(position);
            match (old_node, new_node) {
                (Some(old), Some(new)) if is_same_node(old, new) => {
                    if !self.unchanged.contains(new) {
                        self.compare(old, new)?;
                    }
                    (old_node, new_node) = (old.next_sibling(), new.next_sibling());
                    position += 1;
                }
                (old, Some(new))
                    if old.is_none_or(|it| it.id() != new.id() && kept.contains(&it.id())) =>
                {
                    self.insert(new)?;
                    new_node = new.next_sibling();
                    position += 1;
                }
                _ => {
                    self.add_edit("remove")?;
                    old_node = old_node?.next_sibling();
                }
            }
            self.path.pop();
        }
        Some(())
    }

    fn insert(&mut self, node: NodeRef<'_>) -> Option<()> {
        if node.descendants().any(is_character_data) {
            return None;
        }
        let edit = self.add_edit("insert")?;
        self.delta.insert_copy(edit, None, node).ok().map(drop)
    }

    fn add_edit(&mut self, name: &str) -> Option<NodeId> {
        let at = Vec::from_iter(self.path.iter().map(usize::to_string)).join(" ");
        let edit = self.delta.add_element(self.delta.root().id(), name).ok()?;
        self.delta.set_attr(edit, "at", &at).ok()?;
        (self.delta.count() <= self.max_nodes).then_some(edit)
    }
}

/// Handles only pair the nodes. A handle that was reused makes the delta larger, but not wrong.
fn is_same_node(old: NodeRef<'_>, new: NodeRef<'_>) -> bool {
    old.id() == new.id() && old.name() == new.name() && old.content() == new.content()
}

fn is_character_data(node: NodeRef<'_>) -> bool {
    matches!(node.kind(), Kind::Text | Kind::CData)
}

fn count_nodes(top: NodeRef<'_>) -> String {
    (top.count_by_subtraction() - 1).to_string()
}

#[cfg(test)]
mod tests;
