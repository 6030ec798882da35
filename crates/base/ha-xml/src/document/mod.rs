//! The document tree: node and attribute records in copy-on-write pages, linked by index.

mod access;
mod changes;
mod compact;
mod copy;
mod edit;
mod ids;
mod node;
mod unchanged;

use std::num::NonZeroU32;

use triomphe::Arc;

use crate::names::{Name, NameTable};
use crate::paged::Paged;
use crate::text::{TextRef, TextStore};

pub use changes::{Changes, OuterChange, Savepoint};
pub use node::{Attr, Attrs, Children, Descendants, Kind, NodeRef};
pub use unchanged::Unchanged;

/// The limit of attributes of one element, which must all fit into one page.
pub(crate) const MAX_ATTRIBUTES: usize = ATTRIBUTES_PAGE;

pub(crate) const ATTRIBUTES_PAGE: usize = 1024;
pub(crate) const NODES_PAGE: usize = 128;
const BUCKETS_PAGE: usize = 1024;
/// The sizes of new attribute runs. Most elements of a large CIB are history entries, with 17 to 20.
const RUN_CAPACITIES: [usize; 12] = [1, 2, 4, 8, 16, 20, 32, 64, 128, 256, 512, ATTRIBUTES_PAGE];

/// The default nesting limit, which is libxml2's.
pub(crate) const DEFAULT_MAX_DEPTH: u32 = 256;

/// The handle of a node. It is valid in its document and in every snapshot that contains the node.
///
/// A handle is reused only after the change that removed its node has been committed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeId(NonZeroU32);

impl NodeId {
    pub(crate) fn from_index(index: usize) -> Self {
        let number = u32::try_from(index).ok().and_then(NonZeroU32::new);
        Self(number.expect("records count from 1 and are bounded"))
    }

    #[inline]
    pub(crate) fn index(self) -> usize {
        self.0.get() as usize
    }

    /// The handle as a number, for use as a key in the caller's tables.
    pub fn number(self) -> u32 {
        self.0.get()
    }
}

/// The storage of one node (44 bytes).
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct NodeRecord {
    pub(crate) parent: Option<NodeId>,
    pub(crate) prev: Option<NodeId>,
    pub(crate) next: Option<NodeId>,
    pub(crate) first: Option<NodeId>,
    pub(crate) last: Option<NodeId>,
    /// The neighbours in the node's bucket of the ID index.
    pub(crate) id_next: Option<NodeId>,
    pub(crate) id_prev: Option<NodeId>,
    /// The start of the node's attribute run. A text, CDATA section or comment stores its content
    /// as a single unnamed attribute.
    pub(crate) attrs: u32,
    pub(crate) attrs_len: u16,
    pub(crate) attrs_cap: u16,
    pub(crate) name: Name,
    pub(crate) is_indexed: bool,
    /// The offset in the source just after the start tag, or 0 if the node was not parsed.
    pub(crate) source: u32,
}

/// The storage of one attribute (12 bytes): its name, and the fields of its value's [`TextRef`].
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct AttrRecord {
    pub(crate) at: u32,
    len_and_plain: u32,
    page: u16,
    pub(crate) name: Name,
}

impl AttrRecord {
    #[inline]
    pub(crate) fn new(name: Name, value: TextRef) -> Self {
        let TextRef { at, len_and_plain, page } = value;
        Self { at, len_and_plain, page, name }
    }

    #[inline]
    pub(crate) fn value(self) -> TextRef {
        TextRef { at: self.at, len_and_plain: self.len_and_plain, page: self.page }
    }
}

/// An XML document: a root element and its descendants.
///
/// A clone is a snapshot. It copies a few pointers, is `Send`, and is not affected by later edits
/// of the original. The crate documentation describes the costs.
#[derive(Debug, Clone)]
pub struct Document {
    nodes: Paged<NodeRecord, NODES_PAGE>,
    attrs: Paged<AttrRecord, ATTRIBUTES_PAGE>,
    texts: TextStore,
    names: Arc<NameTable>,
    root: NodeId,
    count: u32,
    depth_limit: u32,
    free_nodes: Option<NodeId>,
    /// Free lists of attribute runs, one for each of the [`RUN_CAPACITIES`]. The
    /// first record of a free run holds the start of the next one (`at`) and its own capacity.
    free_attrs: [u32; RUN_CAPACITIES.len()],
    ids: Option<ids::IdIndex>,
    log: Option<Box<Changes>>,
}

/// The parser's output; see [`Document::assemble`].
pub(crate) struct ParsedParts {
    pub(crate) nodes: Vec<NodeRecord>,
    pub(crate) attrs: Paged<AttrRecord, ATTRIBUTES_PAGE>,
    pub(crate) source: Arc<String>,
    pub(crate) decoded: String,
    pub(crate) names: NameTable,
    pub(crate) depth_limit: u32,
}

impl Document {
    /// A document with only an empty root element.
    ///
    /// # Errors
    /// [`EditError::InvalidName`](crate::EditError::InvalidName).
    pub fn new(root: &str) -> Result<Self, crate::EditError> {
        let mut names = NameTable::new();
        let name = names.intern(root).map_err(|error| edit::intern_error(error, root))?;
        let nodes = [NodeRecord::default(), NodeRecord { name, ..NodeRecord::default() }];
        Ok(Self {
            nodes: Paged::with_capacity(&nodes, 8),
            // Record 0 is reserved, so that index 0 can mean "no run".
            attrs: Paged::with_capacity(&[AttrRecord::default()], 32),
            texts: TextStore::empty(),
            names: Arc::new(names),
            root: NodeId::from_index(1),
            count: 1,
            depth_limit: DEFAULT_MAX_DEPTH,
            free_nodes: None,
            free_attrs: [0; RUN_CAPACITIES.len()],
            ids: None,
            log: None,
        })
    }

    /// Builds a document from parsed records. Index 0 of both arrays is unused, and the root is
    /// node 1.
    pub(crate) fn assemble(parts: ParsedParts) -> Self {
        let ParsedParts { nodes, attrs, source, decoded, names, depth_limit } = parts;
        Self {
            count: u32::try_from(nodes.len() - 1).expect("bounded by the parser"),
            nodes: Paged::from_slice(&nodes),
            attrs,
            texts: TextStore::parsed(source, decoded),
            names: Arc::new(names),
            root: NodeId::from_index(1),
            depth_limit,
            free_nodes: None,
            free_attrs: [0; RUN_CAPACITIES.len()],
            ids: None,
            log: None,
        }
    }

    #[inline]
    pub(crate) fn record(&self, node: NodeId) -> &NodeRecord {
        self.nodes.at(node.index())
    }

    fn record_mut(&mut self, node: NodeId) -> &mut NodeRecord {
        self.nodes.at_mut(node.index())
    }

    #[inline]
    pub(crate) fn attr_records(&self, record: &NodeRecord) -> &[AttrRecord] {
        self.attrs.run(record.attrs as usize, usize::from(record.attrs_len))
    }

    #[inline]
    pub(crate) fn value(&self, attr: AttrRecord) -> &str {
        self.texts.text(attr.value())
    }

    pub(crate) fn names(&self) -> &NameTable {
        &self.names
    }

    /// The approximate total length of all values and contents.
    pub(crate) fn texts_bytes(&self) -> usize {
        self.texts.bytes()
    }

    pub(crate) fn source(&self) -> Option<&str> {
        self.texts.source()
    }
}

#[cfg(test)]
mod tests;
