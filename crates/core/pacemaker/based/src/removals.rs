//! Finds the services that leave the configuration. The event journal ends their outages.

use std::collections::BTreeMap;

use event_journal::Event;
use ha_xml::NodeRef;

/// The event for a format 2 patchset that has turned `before` into `after`, if it removes a service.
pub(crate) fn services_removed(
    patch: NodeRef<'_>,
    before: NodeRef<'_>,
    after: NodeRef<'_>,
) -> Option<Event> {
    let deletes = |change: NodeRef<'_>| {
        change.attr("operation") == Some("delete")
            && change.attr("path").is_some_and(|it| it.starts_with("/cib/configuration"))
    };
    if !patch.elements().any(deletes) {
        return None;
    }
    let remaining = primitives(after);
    let (mut deleted, mut uncloned) = (Vec::new(), Vec::new());
    for (id, was_cloned) in primitives(before) {
        match remaining.get(id) {
            None => deleted.push(id.to_owned()),
            Some(false) if was_cloned => uncloned.push(id.to_owned()),
            Some(_) => {}
        }
    }
    (!(deleted.is_empty() && uncloned.is_empty()))
        .then_some(Event::ServicesRemoved { deleted, uncloned })
}

/// The ID of each primitive, with whether it is in a clone or bundle.
fn primitives(cib: NodeRef<'_>) -> BTreeMap<&str, bool> {
    let resources = cib.child("configuration").and_then(|it| it.child("resources"));
    let found = resources.into_iter().flat_map(NodeRef::elements).flat_map(|top| {
        let is_cloned = !(top.is("primitive") || top.is("group"));
        let all = std::iter::once(top).chain(top.descendants()).filter(|it| it.is("primitive"));
        all.filter_map(move |it| Some((it.xml_id()?, is_cloned)))
    });
    found.collect()
}

#[cfg(test)]
mod tests {
    use ha_xml::Document;
    use ha_xml::patchset::{self, AttrOrder};

    use super::*;

    #[test]
    fn a_primitive_that_only_changes_its_group_is_not_removed() {
        let cib = |epoch: u32, inside: &str| {
            let version = format!("admin_epoch='0' epoch='{epoch}' num_updates='0'");
            let text = format!(
                "<cib {version}><configuration><resources>{inside}</resources></configuration></cib>"
            );
            Document::parse(text.as_bytes()).unwrap()
        };
        let old = cib(
            1,
            "<primitive id='a'/><primitive id='b'/><clone id='cs'><primitive id='c'/></clone>",
        );
        let new = cib(2, "<group id='g'><primitive id='a'/></group><primitive id='c'/>");
        let patch = patchset::diff(&old, &new, AttrOrder::Ignored).unwrap();
        let expected =
            Event::ServicesRemoved { deleted: vec!["b".into()], uncloned: vec!["c".into()] };
        assert_eq!(services_removed(patch.root(), old.root(), new.root()), Some(expected));
    }
}
