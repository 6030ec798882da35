//! What a user may do with each element, for who shows it.

use ha_xml::{Document, NodeId, NodeRef};

use crate::acl::marks::{Line, Marks, Standing, TooCostly};
use crate::acl::rules::Acl;
use crate::acl::view::is_readable;

/// What a user may do with an element.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Access {
    /// Nothing: it is not there for him.
    Denied,
    /// See it.
    Readable,
    /// See and change it.
    Writable,
}

impl Acl {
    /// What this user may do with each element, in document order; nothing
    /// when his permissions cannot be worked out (see the crate's header).
    pub fn access(&self, doc: &Document) -> Option<Vec<(NodeId, Access)>> {
        let marks = Marks::of(self, doc).ok()?;
        accesses(&marks).ok()
    }
}

/// An element around the one that is looked at.
struct Around {
    node: NodeId,
    line: Line,
    readable: bool,
    standing: Standing,
}

fn accesses(marks: &Marks<'_>) -> Result<Vec<(NodeId, Access)>, TooCostly> {
    let mut all = Vec::new();
    let mut around: Vec<Around> = Vec::new();
    let root = marks.doc.root();
    for node in std::iter::once(root).chain(root.descendants()).filter(|node| node.is_element()) {
        let up = node.parent().map(NodeRef::id);
        while around.last().is_some_and(|above| Some(above.node) != up) {
            around.pop();
        }
        let (line, own) = match around.last() {
            Some(above) => marks.enter(&above.line, node)?,
            None => marks.enter(&marks.start(), node)?,
        };
        let above = around.last();
        let readable = is_readable(own, above.is_some_and(|above| above.readable));
        let standing = above.map_or(Standing::Unsaid, |above| above.standing).below(own);
        let access = match standing {
            _ if !readable => Access::Denied,
            Standing::Writable => Access::Writable,
            Standing::Unsaid | Standing::Denied(_) => Access::Readable,
        };
        all.push((node.id(), access));
        around.push(Around { node: node.id(), line, readable, standing });
    }
    Ok(all)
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
        let access = Acl::of(&doc, "tony", &[]).access(&doc).expect("cheap");
        let told = |name: &str| {
            access.iter().find(|(node, _)| doc.node(*node).is(name)).map(|(_, access)| *access)
        };
        assert_eq!(told("cib"), Some(Access::Readable));
        assert_eq!(told("nodes"), Some(Access::Denied));
        assert_eq!(told("node"), Some(Access::Writable));
        assert_eq!(told("primitive"), Some(Access::Writable));
        assert_eq!(told("acls"), Some(Access::Readable));
        let other = Acl::of(&doc, "other", &[]).access(&doc).expect("cheap");
        assert!(other.iter().all(|(_, access)| *access == Access::Denied));
    }
}
