//! Elements that stand for others by `id-ref`.

use ha_xml::NodeRef;

use crate::Findings;

/// The element itself, or the one of the same name that its `id-ref` names
/// anywhere in the document; nothing where that is missing or not the only one.
pub fn resolve<'d>(element: NodeRef<'d>, findings: &mut Findings) -> Option<NodeRef<'d>> {
    let Some(wanted) = element.attr("id-ref") else { return Some(element) };
    let name = element.name();
    let mut meant = element.document().by_id(wanted).filter(|other| other.is(name));
    match (meant.next(), meant.next()) {
        (Some(only), None) => Some(only),
        _ => {
            findings.error(format!(
                "Ignoring invalid {name} configuration: id-ref '{wanted}' does not reference \
                 a valid object"
            ));
            None
        }
    }
}
