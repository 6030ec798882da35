//! Resolves `id-ref` attributes.

use ha_xml::NodeRef;

use crate::Findings;

/// The element that `element` refers to by `id-ref`, or `element` itself if it has none. The target
/// must have the same element name. If it is missing or ambiguous, this reports an error and
/// returns `None`.
pub fn resolve<'d>(element: NodeRef<'d>, findings: &mut Findings) -> Option<NodeRef<'d>> {
    let Some(wanted) = element.attr("id-ref") else { return Some(element) };
    let name = element.name();
    let mut targets = element.document().by_id(wanted).filter(|other| other.is(name));
    match (targets.next(), targets.next()) {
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
