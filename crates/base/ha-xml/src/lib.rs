//! XML as the cluster uses it.
//!
//! [`Document`] is one tree in an arena: elements with attributes in order,
//! comments, sections, texts where they matter. It is read with [`NodeRef`],
//! changed by [`NodeId`], written byte for byte as Pacemaker writes it, and
//! digested as Pacemaker digests it.
//!
//! # How it is kept
//! Records of nodes (44 bytes) and attributes (12 bytes) lie in pages; names
//! are numbers; values are slices of pages of text, of which the first is the
//! source itself. Pages are shared by reference count, so that
//! - a **snapshot** ([`Document::snapshot`]) costs a few pointers, is `Send`,
//!   and never changes while the document goes on;
//! - a **change** costs what it touches: the first write to a page that a
//!   snapshot shares copies this page (some kilobytes), and the first write of
//!   all after a snapshot copies the table of pages (8 bytes for each);
//! - **undo** ([`Document::rollback`]) is taking up the snapshot of
//!   [`Document::begin`] again, byte for byte by construction; there are no
//!   inverse operations that could be wrong.
//!
//! Why pages and not an undo log alone: the CIB is validated, scheduled and
//! written to disk by jobs while it changes; each needs the whole tree of one
//! moment. Why a log beside the pages: patchsets, validation and access
//! control want to know *which* nodes were touched; [`Changes`] names them.
//!
//! # Bounds
//! Sources, nesting, attributes of an element and different names are bounded
//! ([`ParseOptions`]); there are no document types and no entities but the
//! five. No walk is recursive. Hostile input costs time in proportion to its
//! length.
//!
//! # What differs from libxml2
//! Namespaces are not resolved: a name with a colon is a name. Processing
//! instructions and what stands beside the root are not kept. A document that
//! is not well-formed is refused as a whole. Files go through the crate
//! `xml-file`, which repairs unambiguous mistakes first.
//!
//! ```
//! use ha_xml::{Document, Form};
//!
//! let mut cib = Document::parse(br#"<cib epoch="1"><nodes><node id="1"/></nodes></cib>"#).unwrap();
//! let seen = cib.snapshot();
//! cib.begin();
//! let nodes = cib.root().child("nodes").unwrap().id();
//! let node = cib.add_element(nodes, "node").unwrap();
//! cib.set_attr(node, "id", "2").unwrap();
//! assert_eq!(cib.node(node).path(), "/cib/nodes/node[@id='2']");
//! assert_eq!(cib.changes().unwrap().created(&cib).count(), 1);
//! cib.rollback();
//! assert!(cib.same_as(&seen));
//! ```

mod chars;
#[cfg(test)]
mod corpus;
pub mod digest;
mod document;
mod element;
mod error;
mod escape;
pub mod file;
mod names;
mod paged;
mod parse;
pub mod patchset;
mod text;
mod write;
pub mod xpath;

pub use document::{
    Attr, Attrs, Changes, Children, Descendants, Document, Kind, NodeId, NodeRef, Outer, Savepoint,
};
pub use element::Element;
pub use error::{EditError, ParseError};
pub use escape::{Escape, escape_controls};
pub use names::Name;
pub use parse::{ParseOptions, TextMode};
pub use write::{Escaping, Form};
