//! Finds the resources that would get a placeholder through an `id-ref`.

use ha_xml::NodeRef;

/// The other primitives that refer to the set or the `nvpair` that has, or would get, a parameter
/// of a primitive.
pub(super) fn sharers<'a>(resources: NodeRef<'a>, resource: &str, parameter: &str) -> Vec<&'a str> {
    let named = |name: &'static str| resources.descendants().filter(move |it| it.is(name));
    let resolve = |node: NodeRef<'a>| match node.attr("id-ref") {
        Some(id) => {
            resources.descendants().find(|it| it.is(node.name()) && it.xml_id() == Some(id))
        }
        None => Some(node),
    };
    // The `nvpair`, or else the first set, to which `crm_resource` would add one.
    let holder = |primitive: NodeRef<'a>| {
        let sets =
            || primitive.elements().filter(|it| it.is("instance_attributes")).filter_map(resolve);
        let mut pairs = sets().flat_map(NodeRef::elements).filter_map(resolve);
        pairs
            .find(|it| it.attr("name") == Some(parameter))
            .or_else(|| sets().next())
            .map(NodeRef::id)
    };
    let own = named("primitive").find(|it| it.xml_id() == Some(resource)).and_then(holder);
    let others = named("primitive").filter(|it| own.is_some() && holder(*it) == own);
    others.filter_map(NodeRef::xml_id).filter(|id| *id != resource).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shared_set_or_pair_is_found_from_either_end() {
        let resources = ha_xml::Document::parse(
            b"<resources><primitive id='a'><instance_attributes id='s'>\
              <nvpair id='p' name='key' value='1'/><nvpair id='q' name='user' value='2'/>\
              </instance_attributes></primitive>\
              <primitive id='b'><instance_attributes id-ref='s'/></primitive>\
              <primitive id='c'><instance_attributes id='t'><nvpair id-ref='p'/></instance_attributes>\
              </primitive><primitive id='d'/><primitive id='e'/></resources>",
        )
        .unwrap();
        for (resource, parameter, expected) in [
            ("a", "key", "b c"),
            ("c", "key", "a b"),
            ("a", "user", "b"),
            ("a", "new", "b"),
            ("d", "key", ""),
        ] {
            let found = sharers(resources.root(), resource, parameter).join(" ");
            assert_eq!(found, expected, "{resource} {parameter}");
        }
    }
}
