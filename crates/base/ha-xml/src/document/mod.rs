//! The tree: records in pages, links by number.

mod access;
mod changes;
mod compact;
mod copy;
mod edit;
mod ids;
mod node;

use std::num::NonZeroU32;

use triomphe::Arc;

use crate::names::{Name, Names};
use crate::paged::Paged;
use crate::text::{TextRef, Texts};

pub use changes::{Changes, Outer, Savepoint};
pub use node::{Attr, Attrs, Children, Descendants, Kind, NodeRef};

use changes::Log;

/// The most attributes of an element: a run of them lies in one page.
pub(crate) const MOST_ATTRIBUTES: usize = ATTRIBUTES_PAGE;

pub(crate) const ATTRIBUTES_PAGE: usize = 1024;
pub(crate) const NODES_PAGE: usize = 128;
const BUCKETS_PAGE: usize = 1024;

/// How deep elements may be nested where nothing else is said: libxml2's limit.
pub(crate) const DEPTH: u32 = 256;

/// A node of a document, valid in it and in every snapshot that has the node.
///
/// A number is used again only after the change that removed its node was
/// committed.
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

    /// The number, for tables of a caller's own.
    pub fn number(self) -> u32 {
        self.0.get()
    }
}

/// One node: 44 bytes.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Record {
    pub(crate) parent: Option<NodeId>,
    pub(crate) prev: Option<NodeId>,
    pub(crate) next: Option<NodeId>,
    pub(crate) first: Option<NodeId>,
    pub(crate) last: Option<NodeId>,
    /// The neighbours in the index of ids, see `ids`.
    pub(crate) id_next: Option<NodeId>,
    pub(crate) id_prev: Option<NodeId>,
    /// Where its run of attributes starts; a text has its content as the one
    /// attribute without a name.
    pub(crate) attrs: u32,
    pub(crate) attrs_len: u16,
    pub(crate) attrs_cap: u16,
    pub(crate) name: Name,
    pub(crate) in_ids: bool,
    /// The offset behind its start tag in the source, 0 for none.
    pub(crate) source: u32,
}

/// One attribute: 12 bytes.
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

/// A document: one element with all that is in it.
///
/// A clone is a snapshot: it costs a few pointers, is `Send`, and never
/// changes; the document goes on changing beside it. See the crate's header
/// for the costs.
#[derive(Debug, Clone)]
pub struct Document {
    nodes: Paged<Record, NODES_PAGE>,
    attrs: Paged<AttrRecord, ATTRIBUTES_PAGE>,
    texts: Texts,
    names: Arc<Names>,
    root: NodeId,
    count: u32,
    depth_limit: u32,
    free_nodes: Option<NodeId>,
    /// Free runs of attributes by the power of two that fits in; the first
    /// record of a run holds the next run (`at`) and its length.
    free_attrs: [u32; 11],
    ids: Option<ids::Ids>,
    log: Option<Box<Log>>,
}

/// What a parser has gathered, see [`Document::assemble`].
pub(crate) struct Parts {
    pub(crate) nodes: Vec<Record>,
    pub(crate) attrs: Paged<AttrRecord, ATTRIBUTES_PAGE>,
    pub(crate) source: Arc<String>,
    pub(crate) decoded: String,
    pub(crate) names: Names,
    pub(crate) depth_limit: u32,
}

impl Document {
    /// A document that is one empty element.
    ///
    /// # Errors
    /// [`EditError::InvalidName`](crate::EditError::InvalidName).
    pub fn new(root: &str) -> Result<Self, crate::EditError> {
        let mut names = Names::new();
        let name = names.intern(root).map_err(|refused| edit::refusal(refused, root))?;
        let nodes = [Record::default(), Record { name, ..Record::default() }];
        Ok(Self {
            nodes: Paged::with_room(&nodes, 8),
            // Record 0 stands for "no run".
            attrs: Paged::with_room(&[AttrRecord::default()], 32),
            texts: Texts::empty(),
            names: Arc::new(names),
            root: NodeId::from_index(1),
            count: 1,
            depth_limit: DEPTH,
            free_nodes: None,
            free_attrs: [0; 11],
            ids: None,
            log: None,
        })
    }

    /// A document of parsed records: 0 is a blank in both arrays, the root is 1.
    pub(crate) fn assemble(parts: Parts) -> Self {
        let Parts { nodes, attrs, source, decoded, names, depth_limit } = parts;
        Self {
            count: u32::try_from(nodes.len() - 1).expect("bounded by the parser"),
            nodes: Paged::from_slice(&nodes),
            attrs,
            texts: Texts::parsed(source, decoded),
            names: Arc::new(names),
            root: NodeId::from_index(1),
            depth_limit,
            free_nodes: None,
            free_attrs: [0; 11],
            ids: None,
            log: None,
        }
    }

    #[inline]
    pub(crate) fn record(&self, node: NodeId) -> &Record {
        self.nodes.at(node.index())
    }

    fn record_mut(&mut self, node: NodeId) -> &mut Record {
        self.nodes.at_mut(node.index())
    }

    #[inline]
    pub(crate) fn attr_records(&self, record: &Record) -> &[AttrRecord] {
        self.attrs.run(record.attrs as usize, usize::from(record.attrs_len))
    }

    #[inline]
    pub(crate) fn value(&self, attr: AttrRecord) -> &str {
        self.texts.text(attr.value())
    }

    pub(crate) fn names(&self) -> &Names {
        &self.names
    }

    /// About how long the values and contents are together.
    pub(crate) fn texts_bytes(&self) -> usize {
        self.texts.bytes()
    }

    pub(crate) fn source(&self) -> Option<&str> {
        self.texts.source()
    }
}

#[cfg(test)]
mod tests;
