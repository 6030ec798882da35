//! A user's view of a document: the part that the user may read.

use ha_xml::{Document, NodeId, NodeRef};
use sansio::mutant;

use crate::acl::evaluator::{DirectPermissions, Evaluator, MatchState, TooCostly};
use crate::acl::permissions::Acl;

/// How much of a node appears in the view.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Visibility {
    /// Neither the node nor its descendants.
    Hidden,
    /// The element with only its ID, because it has a readable descendant.
    IdOnly,
    /// The node with all its attributes.
    Full,
}

/// A node in the list of all nodes, which is in document order.
struct ViewNode {
    node: NodeId,
    /// The parent's index in the list. The root has its own index.
    parent: usize,
    readable: bool,
    visibility: Visibility,
}

impl Acl {
    /// Returns the document as this user sees it, or `None` if the user may read nothing.
    ///
    /// The nearest permission on an element or its ancestors decides whether it is readable. Among
    /// the permissions on one element, `deny` wins. Unreadable nodes are omitted, but an unreadable
    /// element with a readable descendant appears with only its `id`.
    ///
    /// If nothing is hidden, the view shares its memory with the document.
    pub fn readable_view(&self, doc: &Document) -> Option<Document> {
        let evaluator = Evaluator::new(self, doc).ok()?;
        let mut nodes = list_nodes(&evaluator).ok()?;
        set_visibility(&mut nodes);
        if nodes.first()?.visibility == Visibility::Hidden {
            return None;
        }
        let mut view = doc.snapshot();
        for entry in nodes.iter().filter(|entry| entry.visibility != Visibility::Full) {
            match entry.visibility {
                Visibility::Hidden if nodes[entry.parent].visibility != Visibility::Hidden => {
                    view.remove(entry.node).expect("not the root");
                }
                Visibility::IdOnly => keep_only_id(&mut view, entry.node),
                Visibility::Hidden | Visibility::Full => {}
            }
        }
        Some(view)
    }

    /// Whether the user may read all of these elements, by the rule of [`Acl::readable_view`]. The
    /// cost is proportional to their depth.
    pub fn can_read_all(&self, doc: &Document, elements: impl IntoIterator<Item = NodeId>) -> bool {
        let Ok(evaluator) = Evaluator::new(self, doc) else { return false };
        elements.into_iter().all(|element| can_read(&evaluator, doc.node(element)).unwrap_or(false))
    }
}

fn can_read<'a>(evaluator: &Evaluator<'a>, element: NodeRef<'a>) -> Result<bool, TooCostly> {
    let mut path: Vec<NodeRef<'a>> = std::iter::once(element).chain(element.ancestors()).collect();
    let mut readable = false;
    while let Some(element) = path.pop() {
        readable = is_readable(evaluator.direct_permissions(element)?, readable);
    }
    Ok(readable)
}

/// Lists all nodes in document order, and determines which are readable.
fn list_nodes(evaluator: &Evaluator<'_>) -> Result<Vec<ViewNode>, TooCostly> {
    let mut nodes: Vec<ViewNode> = Vec::with_capacity(evaluator.doc.count());
    // The ancestors of the current node, with their indices in `nodes`.
    let mut ancestors: Vec<(NodeId, usize, MatchState)> = Vec::new();
    let root = evaluator.doc.root();
    for node in std::iter::once(root).chain(root.descendants()) {
        let parent_id = node.parent().map(NodeRef::id);
        while ancestors.last().is_some_and(|(ancestor, ..)| Some(*ancestor) != parent_id) {
            ancestors.pop();
        }
        let parent = ancestors.last().map_or(0, |(_, index, _)| *index);
        let inherited = !ancestors.is_empty() && nodes[parent].readable;
        let mut readable = inherited;
        if node.is_element() {
            let (state, direct) = match ancestors.last() {
                Some((_, _, state)) => evaluator.enter(state, node)?,
                None => evaluator.enter(&evaluator.initial_state(), node)?,
            };
            readable = is_readable(direct, inherited);
            if node.first_child().is_some() {
                ancestors.push((node.id(), nodes.len(), state));
            }
        }
        nodes.push(ViewNode { node: node.id(), parent, readable, visibility: Visibility::Hidden });
    }
    Ok(nodes)
}

/// [ACL-2] Whether an element is readable, given its own permissions and whether its parent is
/// readable.
pub(crate) fn is_readable(direct: DirectPermissions, parent_readable: bool) -> bool {
    let denied = direct.deny.is_some() && !mutant::active("ACL-2/remove");
    let allowed = direct.read || direct.write;
    if mutant::active("ACL-2/weaken") && allowed {
        return true;
    }
    !denied && (allowed || parent_readable)
}

/// Determines each node's visibility. The list is processed backwards, so that a visible node can
/// make its ancestors visible.
fn set_visibility(nodes: &mut [ViewNode]) {
    for index in (0..nodes.len()).rev() {
        if nodes[index].readable {
            nodes[index].visibility = Visibility::Full;
        }
        let parent = nodes[index].parent;
        if nodes[index].visibility != Visibility::Hidden
            && nodes[parent].visibility == Visibility::Hidden
        {
            nodes[parent].visibility = Visibility::IdOnly;
        }
    }
}

/// Removes all attributes except `id`.
fn keep_only_id(view: &mut Document, node: NodeId) {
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
