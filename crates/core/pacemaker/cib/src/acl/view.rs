//! The part of a document that a user sees.

use ha_xml::{Document, NodeId, NodeRef};
use sansio::mutant;

use crate::acl::marks::{Line, Marks, Own, TooCostly};
use crate::acl::rules::Acl;

/// What is left of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Left {
    /// Nothing, nor of what is in it.
    Nothing,
    /// The element and its id, for what can be read inside.
    Bones,
    /// The node with its attributes.
    All,
}

struct Seen {
    node: NodeId,
    /// The place of the parent in the list; the root is its own.
    parent: usize,
    readable: bool,
    left: Left,
}

impl Acl {
    /// The document as this user sees it, nothing when he sees nothing of it.
    ///
    /// An element is readable by the nearest permission on the way up to the
    /// root, on itself first; of several on one element one that denies counts.
    /// What is not readable is not there; an element with something readable
    /// inside stands there with its `id` alone.
    ///
    /// A document in which nothing is hidden shares its pages with the view.
    pub fn readable(&self, doc: &Document) -> Option<Document> {
        let marks = Marks::of(self, doc).ok()?;
        let mut seen = look(&marks).ok()?;
        weigh(&mut seen);
        if seen.first()?.left == Left::Nothing {
            return None;
        }
        let mut view = doc.snapshot();
        for one in seen.iter().filter(|one| one.left != Left::All) {
            match one.left {
                Left::Nothing if seen[one.parent].left != Left::Nothing => {
                    view.remove(one.node).expect("not the root");
                }
                Left::Bones => strip(&mut view, one.node),
                Left::Nothing | Left::All => {}
            }
        }
        Some(view)
    }

    /// Whether this user may read all of these elements of a document, by the
    /// rule of [`Acl::readable`]. It costs their depth.
    pub fn reads(&self, doc: &Document, elements: impl IntoIterator<Item = NodeId>) -> bool {
        let Ok(marks) = Marks::of(self, doc) else { return false };
        elements.into_iter().all(|element| reads(&marks, doc.node(element)).unwrap_or(false))
    }
}

fn reads<'a>(marks: &Marks<'a>, element: NodeRef<'a>) -> Result<bool, TooCostly> {
    let mut way: Vec<NodeRef<'a>> = std::iter::once(element).chain(element.ancestors()).collect();
    let mut readable = false;
    while let Some(element) = way.pop() {
        readable = is_readable(marks.own(element)?, readable);
    }
    Ok(readable)
}

/// All nodes, each behind its parent, and which of them are readable.
fn look(marks: &Marks<'_>) -> Result<Vec<Seen>, TooCostly> {
    let mut seen: Vec<Seen> = Vec::with_capacity(marks.doc.count());
    // The elements around the node, with their places.
    let mut around: Vec<(NodeId, usize, Line)> = Vec::new();
    let root = marks.doc.root();
    for node in std::iter::once(root).chain(root.descendants()) {
        let up = node.parent().map(NodeRef::id);
        while around.last().is_some_and(|(above, ..)| Some(*above) != up) {
            around.pop();
        }
        let parent = around.last().map_or(0, |(_, at, _)| *at);
        let inherited = !around.is_empty() && seen[parent].readable;
        let mut readable = inherited;
        if node.is_element() {
            let (line, own) = match around.last() {
                Some((_, _, line)) => marks.enter(line, node)?,
                None => marks.enter(&marks.start(), node)?,
            };
            readable = is_readable(own, inherited);
            if node.first_child().is_some() {
                around.push((node.id(), seen.len(), line));
            }
        }
        seen.push(Seen { node: node.id(), parent, readable, left: Left::Nothing });
    }
    Ok(seen)
}

/// [ACL-2] Whether an element is readable, from what is said of it and whether
/// its parent is.
pub(crate) fn is_readable(own: Own, parent: bool) -> bool {
    let denied = own.deny.is_some() && !mutant::active("ACL-2/remove");
    let allowed = own.read || own.write;
    if mutant::active("ACL-2/weaken") && allowed {
        return true;
    }
    !denied && (allowed || parent)
}

/// What is left of each, from the last to the first: an element stands when
/// something in it does.
fn weigh(seen: &mut [Seen]) {
    for at in (0..seen.len()).rev() {
        if seen[at].readable {
            seen[at].left = Left::All;
        }
        let parent = seen[at].parent;
        if seen[at].left != Left::Nothing && seen[parent].left == Left::Nothing {
            seen[parent].left = Left::Bones;
        }
    }
}

/// Takes all attributes but the id away.
fn strip(view: &mut Document, node: NodeId) {
    let names: Vec<String> = view
        .node(node)
        .attrs()
        .filter(|attr| attr.name != "id")
        .map(|attr| attr.name.to_owned())
        .collect();
    for name in names {
        view.remove_attr(node, &name);
    }
}
