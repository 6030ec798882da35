//! A user's access to every element of a document, for `cibadmin --show-access`.

use ha_xml::{Document, NodeId, NodeRef};

use crate::acl::evaluator::{Evaluator, MatchState, TooCostly, WriteAccess};
use crate::acl::permissions::Acl;
use crate::acl::view::is_readable;

/// A user's access to one element.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Access {
    /// The element is hidden from the user.
    Denied,
    Readable,
    Writable,
}

impl Acl {
    /// Returns the user's access to each element, in document order. Returns `None` if the
    /// permissions exceed the limits on their evaluation.
    pub fn access(&self, doc: &Document) -> Option<Vec<(NodeId, Access)>> {
        let evaluator = Evaluator::new(self, doc).ok()?;
        element_access(&evaluator).ok()
    }
}

/// An ancestor of the current element, with what its children inherit from it.
struct Ancestor {
    node: NodeId,
    state: MatchState,
    readable: bool,
    write_access: WriteAccess,
}

fn element_access(evaluator: &Evaluator<'_>) -> Result<Vec<(NodeId, Access)>, TooCostly> {
    let mut result = Vec::new();
    let mut ancestors: Vec<Ancestor> = Vec::new();
    let root = evaluator.doc.root();
    for node in std::iter::once(root).chain(root.descendants()).filter(|node| node.is_element()) {
        let parent_id = node.parent().map(NodeRef::id);
        while ancestors.last().is_some_and(|parent| Some(parent.node) != parent_id) {
            ancestors.pop();
        }
        let (state, direct) = match ancestors.last() {
            Some(parent) => evaluator.enter(&parent.state, node)?,
            None => evaluator.enter(&evaluator.initial_state(), node)?,
        };
        let parent = ancestors.last();
        let readable = is_readable(direct, parent.is_some_and(|parent| parent.readable));
        let write_access =
            parent.map_or(WriteAccess::Unspecified, |parent| parent.write_access).for_child(direct);
        let access = match write_access {
            _ if !readable => Access::Denied,
            WriteAccess::Writable => Access::Writable,
            WriteAccess::Unspecified | WriteAccess::Denied(_) => Access::Readable,
        };
        result.push((node.id(), access));
        ancestors.push(Ancestor { node: node.id(), state, readable, write_access });
    }
    Ok(result)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_nearest_permission_counts() {
        let doc = Document::parse(
            b"<cib><configuration><nodes><node id='1'/></nodes><resources><primitive id='p'/>\
              </resources><acls><acl_target id='tony'><role id='r'/></acl_target><acl_role id='r'>\
              <acl_permission id='a' kind='read' xpath='/cib'/>\
              <acl_permission id='b' kind='deny' xpath='//nodes'/>\
              <acl_permission id='c' kind='write' xpath='//node'/>\
              <acl_permission id='d' kind='write' xpath='//resources'/>\
              <acl_permission id='e' kind='read' xpath='//primitive'/>\
              </acl_role></acls></configuration></cib>",
        )
        .expect("well-formed");
        let access = Acl::for_user(&doc, "tony", &[]).access(&doc).expect("cheap");
        let access_of = |name: &str| {
            access.iter().find(|(node, _)| doc.node(*node).is(name)).map(|(_, access)| *access)
        };
        assert_eq!(access_of("cib"), Some(Access::Readable));
        assert_eq!(access_of("nodes"), Some(Access::Denied));
        assert_eq!(access_of("node"), Some(Access::Writable));
        assert_eq!(access_of("primitive"), Some(Access::Writable));
        assert_eq!(access_of("acls"), Some(Access::Readable));
        let other = Acl::for_user(&doc, "other", &[]).access(&doc).expect("cheap");
        assert!(other.iter().all(|(_, access)| *access == Access::Denied));
    }
}
