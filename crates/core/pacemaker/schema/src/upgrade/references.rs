//! Sets that are given by reference, as sets of their own for as long as an
//! upgrade looks at them.
//!
//! [`unfold`] puts a copy in the place of each reference, with ids that tell
//! where it came from; [`fold`] puts the reference back where the copy still
//! equals the set that it is a copy of.

use ha_xml::{Document, NodeId, NodeRef};

const SETS: [&str; 3] = ["cluster_property_set", "instance_attributes", "meta_attributes"];
/// Before the id of a copied set, as Pacemaker has it: it stays where a copy
/// stays.
const OF_SET: &str = "_cibtr-2_";

fn sets<'d>(document: &'d Document) -> impl Iterator<Item = NodeRef<'d>> {
    let all = document.root().descendants();
    all.filter(|node| node.is_element() && SETS.contains(&node.name()))
}

/// The one set of a name that has an id.
fn originals<'d>(document: &'d Document, name: &str, id: &str) -> Vec<NodeRef<'d>> {
    sets(document).filter(|set| set.name() == name && set.xml_id() == Some(id)).collect()
}

pub(super) fn unfold(document: &mut Document) -> Result<(), String> {
    let old = document.snapshot();
    for set in sets(&old) {
        let Some(id) = set.attr("id-ref") else { continue };
        let [original] = originals(&old, set.name(), id)[..] else {
            return Err(format!(
                "{} refers to {id}, which is not the ID of exactly one {}",
                set.path(),
                set.name()
            ));
        };
        copy(document, set.id(), original, id).map_err(|error| error.to_string())?;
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
    document.set_attr(into, "id", &format!("{OF_SET}{id}"))?;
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
        document.set_attr(node, "id", &format!("_{OF_SET}{id}__{inner}"))?;
    }
    Ok(())
}

pub(super) fn fold(document: &mut Document) -> Result<(), String> {
    let old = document.snapshot();
    for set in sets(&old) {
        let Some(id) = set.xml_id().and_then(|id| id.strip_prefix(OF_SET)) else { continue };
        match originals(&old, set.name(), id)[..] {
            // It went with the upgrade; the copy stays.
            [] => {}
            [original] if are_equal(original, set) => {
                collapse(document, set.id(), id).map_err(|error| error.to_string())?;
            }
            [_] => {}
            _ => return Err(format!("several sets have the ID {id}")),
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

/// The same but for ids, down to the last comment.
fn are_equal(a: NodeRef<'_>, b: NodeRef<'_>) -> bool {
    let (mut inside_a, mut inside_b) = (a.descendants(), b.descendants());
    let base = |node: NodeRef<'_>| node.ancestors().count();
    let (depth_a, depth_b) = (base(a), base(b));
    let alike = |a: NodeRef<'_>, b: NodeRef<'_>| {
        let others = |node: NodeRef<'_>| {
            let attrs = node.attrs().filter(|attr| attr.name != "id");
            attrs.map(|attr| (attr.name.to_string(), attr.value.to_string())).collect::<Vec<_>>()
        };
        a.name() == b.name()
            && a.content() == b.content()
            && others(a) == others(b)
            && base(a) - depth_a == base(b) - depth_b
    };
    if !alike(a, b) {
        return false;
    }
    loop {
        match (inside_a.next(), inside_b.next()) {
            (None, None) => return true,
            (Some(a), Some(b)) if alike(a, b) => {}
            _ => return false,
        }
    }
}
