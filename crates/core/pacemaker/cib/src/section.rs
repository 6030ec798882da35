//! Names of sections and where they are.

use ha_xml::{Document, NodeRef};

/// Sections below `configuration`, by Pacemaker's lib/common/cib.c.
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

/// Where a section is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Place {
    /// The document's own element; also for `all`, and when nothing is said.
    Whole,
    /// A child of it.
    Top,
    /// A child of the configuration.
    Configuration,
    /// A name that is no section; operations then work on the whole document.
    Unknown,
}

pub(crate) fn place(section: Option<&str>) -> Place {
    match section {
        None | Some("cib" | "all") => Place::Whole,
        Some("configuration" | "status") => Place::Top,
        Some(name) if BELOW_CONFIGURATION.contains(&name) => Place::Configuration,
        Some(_) => Place::Unknown,
    }
}

/// The element of a section. Nothing when it is not there or there twice; the
/// document's own element for a name that is no section.
pub(crate) fn find<'a>(document: &'a Document, section: Option<&str>) -> Option<NodeRef<'a>> {
    find_in(document.root(), section)
}

/// The same in a CIB that need not be a document's own element.
pub(crate) fn find_in<'a>(root: NodeRef<'a>, section: Option<&str>) -> Option<NodeRef<'a>> {
    match place(section) {
        Place::Unknown => Some(root),
        Place::Whole => Some(root).filter(|root| root.is("cib")),
        _ if !root.is("cib") => None,
        Place::Top => only(root.elements().filter(|child| Some(child.name()) == section)),
        Place::Configuration => {
            let parts = root.elements().filter(|child| child.is("configuration"));
            only(parts.flat_map(NodeRef::elements).filter(|child| Some(child.name()) == section))
        }
    }
}

/// The parent of a section that is missing, where it may be made.
pub(crate) fn parent<'a>(document: &'a Document, section: &str) -> Option<NodeRef<'a>> {
    let root = Some(document.root()).filter(|root| root.is("cib"));
    match place(Some(section)) {
        Place::Whole | Place::Unknown => None,
        Place::Top => root,
        Place::Configuration => root?.child("configuration"),
    }
}

/// Whether a missing section may be made, wherever its parent is.
pub(crate) fn has_parent(section: &str) -> bool {
    matches!(place(Some(section)), Place::Top | Place::Configuration)
}

/// The one element; nothing for none and for several.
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
