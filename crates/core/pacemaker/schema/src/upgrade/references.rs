//! Temporarily expands `id-ref` attribute sets for the transformation to 3.0, which treats a set
//! differently depending on where it is used.
//!
//! [`expand`] replaces each reference with a copy whose IDs record the original. [`restore`] turns
//! a copy back into a reference if it still equals the original.

use ha_xml::{Document, NodeId, NodeRef};

use super::TransformError;

const SETS: [&str; 3] = ["cluster_property_set", "instance_attributes", "meta_attributes"];
/// Pacemaker's prefix for the ID of a copied set. It remains in the result if the copy does.
const COPY_PREFIX: &str = "_cibtr-2_";

fn sets<'d>(document: &'d Document) -> impl Iterator<Item = NodeRef<'d>> {
    let all = document.root().descendants();
    all.filter(|node| node.is_element() && SETS.contains(&node.name()))
}

/// All sets with this element name and ID.
fn originals<'d>(document: &'d Document, name: &str, id: &str) -> Vec<NodeRef<'d>> {
    sets(document).filter(|set| set.name() == name && set.xml_id() == Some(id)).collect()
}

pub(super) fn expand(document: &mut Document) -> Result<(), TransformError> {
    let old = document.snapshot();
    for set in sets(&old) {
        let Some(id) = set.attr("id-ref") else { continue };
        let [original] = originals(&old, set.name(), id)[..] else {
            return Err(TransformError::UnresolvedReference {
                path: set.path(),
                id: id.to_owned(),
                element: set.name().to_owned(),
            });
        };
        copy(document, set.id(), original, id)?;
    }
    Ok(())
}

fn copy(
    document: &mut Document,
    into: NodeId,
    original: NodeRef<'_>,
    id: &str,
) -> Result<(), ha_xml::EditError> {
    document.clear_attrs(into);
    document.set_attr(into, "id", &format!("{COPY_PREFIX}{id}"))?;
    for attr in original.attrs().filter(|attr| attr.name != "id") {
        document.set_attr(into, attr.name, attr.value)?;
    }
    for child in original.children() {
        document.insert_copy(into, None, child)?;
    }
    let inside = document.node(into).descendants().filter(|node| node.is_element());
    let ids: Vec<_> =
        inside.filter_map(|node| Some((node.id(), node.xml_id()?.to_string()))).collect();
    for (node, inner) in ids {
        document.set_attr(node, "id", &format!("_{COPY_PREFIX}{id}__{inner}"))?;
    }
    Ok(())
}

pub(super) fn restore(document: &mut Document) -> Result<(), TransformError> {
    let old = document.snapshot();
    for set in sets(&old) {
        let Some(id) = set.xml_id().and_then(|id| id.strip_prefix(COPY_PREFIX)) else { continue };
        match originals(&old, set.name(), id)[..] {
            // The upgrade removed the original, so the copy stays.
            [] => {}
            [original] if are_equal(original, set) => {
                collapse(document, set.id(), id)?;
            }
            [_] => {}
            _ => return Err(TransformError::AmbiguousSet { id: id.to_owned() }),
        }
    }
    Ok(())
}

fn collapse(document: &mut Document, set: NodeId, id: &str) -> Result<(), ha_xml::EditError> {
    let children: Vec<_> = document.node(set).children().map(NodeRef::id).collect();
    for child in children {
        document.remove(child)?;
    }
    document.clear_attrs(set);
    document.set_attr(set, "id-ref", id).map(drop)
}

/// Whether two subtrees are equal apart from their IDs. Comments count too.
fn are_equal(a: NodeRef<'_>, b: NodeRef<'_>) -> bool {
    let (mut inside_a, mut inside_b) = (a.descendants(), b.descendants());
    let depth = |node: NodeRef<'_>| node.ancestors().count();
    let (depth_a, depth_b) = (depth(a), depth(b));
    let nodes_equal = |a: NodeRef<'_>, b: NodeRef<'_>| {
        let attrs_without_id = |node: NodeRef<'_>| {
            let attrs = node.attrs().filter(|attr| attr.name != "id");
            attrs.map(|attr| (attr.name.to_string(), attr.value.to_string())).collect::<Vec<_>>()
        };
        a.name() == b.name()
            && a.content() == b.content()
            && attrs_without_id(a) == attrs_without_id(b)
            && depth(a) - depth_a == depth(b) - depth_b
    };
    if !nodes_equal(a, b) {
        return false;
    }
    loop {
        match (inside_a.next(), inside_b.next()) {
            (None, None) => return true,
            (Some(a), Some(b)) if nodes_equal(a, b) => {}
            _ => return false,
        }
    }
}
