//! Searches for the first element below another one that fits.

use ha_xml::{Document, Name, NodeId, NodeRef};

/// The first element in document order that fits: `top` itself where it may,
/// then what is in it.
pub(super) fn first<'a>(
    top: NodeRef<'a>,
    with_top: bool,
    mut fits: impl FnMut(NodeRef<'a>) -> bool,
) -> Option<NodeRef<'a>> {
    let own = with_top.then_some(top);
    own.into_iter().chain(top.descendants()).find(|node| node.is_element() && fits(*node))
}

/// The first of this name and id, or of this name and without an id, from
/// `top` on. With an index of ids this does not walk.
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
        let one = found.next()?;
        if found.next().is_none() {
            let is_inside = one == top || one.ancestors().any(|above| above == top);
            return Some(one).filter(|_| is_inside);
        }
    }
    first(top, true, same)
}

/// The first child of this name, and with this value of an attribute where one
/// is given.
pub(super) fn child(
    document: &Document,
    parent: NodeId,
    name: &str,
    attr: Option<(Name, &str)>,
) -> Option<NodeId> {
    let name = document.find_name(name)?;
    let parent = document.node(parent);
    let fits = |child: NodeRef<'_>| {
        child.name_number() == name
            && attr.is_none_or(|(attr, value)| child.attr_by(attr) == Some(value))
    };
    if let Some((_, id)) = attr.filter(|(attr, _)| Some(*attr) == document.find_name("id"))
        && document.has_id_index()
    {
        let mut found = document.by_id(id).filter(|n| n.parent() == Some(parent) && fits(*n));
        let one = found.next()?;
        if found.next().is_none() {
            return Some(one.id());
        }
    }
    parent.elements().find(|child| fits(*child)).map(NodeRef::id)
}
