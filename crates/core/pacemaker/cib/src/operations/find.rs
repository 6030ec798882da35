//! Finds the element that an operation applies to.

use ha_xml::{Document, Name, NodeId, NodeRef};

/// The first descendant of `top`, in document order, that satisfies the predicate. With `with_top`,
/// `top` itself is tested first.
pub(super) fn first<'a>(
    top: NodeRef<'a>,
    with_top: bool,
    mut is_match: impl FnMut(NodeRef<'a>) -> bool,
) -> Option<NodeRef<'a>> {
    let top_if_included = with_top.then_some(top);
    top_if_included
        .into_iter()
        .chain(top.descendants())
        .find(|node| node.is_element() && is_match(*node))
}

/// The first element at or below `top` with this name and ID. If `id` is `None`, the element must
/// have none. A unique ID is looked up in the index if there is one.
pub(super) fn first_same<'a>(
    document: &'a Document,
    top: NodeId,
    name: &str,
    id: Option<&'a str>,
) -> Option<NodeRef<'a>> {
    let name = document.find_name(name)?;
    let top = document.node(top);
    let same = |node: NodeRef<'_>| node.name_number() == name && node.xml_id() == id;
    if let Some(id) = id.filter(|_| document.has_id_index()) {
        let mut found = document.by_id(id).filter(|node| node.name_number() == name);
        let first_match = found.next()?;
        if found.next().is_none() {
            let is_inside =
                first_match == top || first_match.ancestors().any(|ancestor| ancestor == top);
            return is_inside.then_some(first_match);
        }
    }
    first(top, true, same)
}

/// The first child with this name and, if one is given, this attribute value.
pub(super) fn child(
    document: &Document,
    parent: NodeId,
    name: &str,
    attr: Option<(Name, &str)>,
) -> Option<NodeId> {
    let name = document.find_name(name)?;
    let parent = document.node(parent);
    let is_match = |child: NodeRef<'_>| {
        child.name_number() == name
            && attr.is_none_or(|(attr, value)| child.attr_by(attr) == Some(value))
    };
    if let Some((_, id)) = attr.filter(|(attr, _)| Some(*attr) == document.find_name("id"))
        && document.has_id_index()
        // The histories of all nodes use the same IDs, so a short list is faster than the index.
        && parent.children().nth(4).is_some()
    {
        let mut found = document.children_by_id(parent.id(), id).filter(|n| is_match(*n));
        let first_match = found.next()?;
        if found.next().is_none() {
            return Some(first_match.id());
        }
    }
    parent.elements().find(|child| is_match(*child)).map(NodeRef::id)
}
