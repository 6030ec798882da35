//! Finds the sections of the CIB by name [CIB-3].

use ha_xml::{Document, NodeRef};

/// The sections inside `configuration`, from Pacemaker's `lib/common/cib.c`.
const BELOW_CONFIGURATION: [&str; 10] = [
    "crm_config",
    "nodes",
    "resources",
    "constraints",
    "op_defaults",
    "rsc_defaults",
    "acls",
    "fencing-topology",
    "tags",
    "alerts",
];

/// Where a section is in the CIB.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Location {
    /// The root element. This is also the meaning of `all`, and of no name.
    Root,
    /// A child of the root.
    InRoot,
    /// A child of `configuration`.
    InConfiguration,
    /// The name is not that of a section. Operations then apply to the whole document.
    Unknown,
}

pub(crate) fn location(section: Option<&str>) -> Location {
    match section {
        None | Some("cib" | "all") => Location::Root,
        Some("configuration" | "status") => Location::InRoot,
        Some(name) if BELOW_CONFIGURATION.contains(&name) => Location::InConfiguration,
        Some(_) => Location::Unknown,
    }
}

/// Finds a section's element. Returns `None` if it is missing or duplicated, and the root for an
/// unknown name.
pub(crate) fn find<'a>(document: &'a Document, section: Option<&str>) -> Option<NodeRef<'a>> {
    find_in(document.root(), section)
}

/// Like [`find`], for a CIB that may be nested in another document, such as a request.
pub(crate) fn find_in<'a>(root: NodeRef<'a>, section: Option<&str>) -> Option<NodeRef<'a>> {
    match location(section) {
        Location::Unknown => Some(root),
        Location::Root => Some(root).filter(|root| root.is("cib")),
        _ if !root.is("cib") => None,
        Location::InRoot => only(root.elements().filter(|child| Some(child.name()) == section)),
        Location::InConfiguration => {
            let parts = root.elements().filter(|child| child.is("configuration"));
            only(parts.flat_map(NodeRef::elements).filter(|child| Some(child.name()) == section))
        }
    }
}

/// The element in which a missing section would be created.
pub(crate) fn parent<'a>(document: &'a Document, section: &str) -> Option<NodeRef<'a>> {
    let root = Some(document.root()).filter(|root| root.is("cib"));
    match location(Some(section)) {
        Location::Root | Location::Unknown => None,
        Location::InRoot => root,
        Location::InConfiguration => root?.child("configuration"),
    }
}

/// Whether the name is that of a section below the root, which can be created if it is missing.
pub(crate) fn has_parent(section: &str) -> bool {
    matches!(location(Some(section)), Location::InRoot | Location::InConfiguration)
}

/// The only element, or `None` if there are none or several.
fn only<'a>(mut found: impl Iterator<Item = NodeRef<'a>>) -> Option<NodeRef<'a>> {
    let first = found.next()?;
    found.next().is_none().then_some(first)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sections_are_found_where_they_belong_and_only_when_they_are_one() {
        let text = b"<cib><configuration><nodes/><tags/><tags/></configuration><status><nodes/></status></cib>";
        let document = Document::parse(text).unwrap();
        let path = |section| find(&document, section).map(NodeRef::path);
        assert_eq!(path(None).as_deref(), Some("/cib"));
        assert_eq!(path(Some("all")).as_deref(), Some("/cib"));
        assert_eq!(path(Some("nodes")).as_deref(), Some("/cib/configuration/nodes"));
        assert_eq!(path(Some("status")).as_deref(), Some("/cib/status"));
        assert_eq!(path(Some("tags")), None, "there are two");
        assert_eq!(path(Some("alerts")), None);
        assert_eq!(path(Some("node")).as_deref(), Some("/cib"), "no section: the whole");
        assert_eq!(parent(&document, "alerts").map(NodeRef::path).unwrap(), "/cib/configuration");
        assert_eq!(parent(&document, "node"), None);
    }
}
