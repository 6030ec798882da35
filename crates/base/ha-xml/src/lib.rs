//! The XML library of the daemons and tools.
//!
//! A [`Document`] is a tree of elements with ordered attributes, comments, CDATA sections and,
//! optionally, text. Read it through [`NodeRef`] and edit it through [`NodeId`]. Its serialization
//! and its [`digest`]s match Pacemaker's byte for byte. [`xpath`] searches a document, [`patchset`]
//! computes and applies differences, [`delta`] keeps a copy in another process current,
//! and [`Element`] builds XML that is only written.
//!
//! # Storage
//! Node records (44 bytes) and attribute records (12 bytes) are stored in pages. Names are
//! interned. Values are slices of text pages, the first of which is the parsed source. Pages are
//! reference-counted and copied on write:
//! - A **snapshot** ([`Document::snapshot`]) copies a few pointers, is `Send`, and is not affected
//!   by later edits.
//! - An **edit** costs time in proportion to what it touches. The first write to a shared page
//!   copies that page (a few kilobytes), and the first write after a snapshot also copies the page
//!   table.
//! - A **rollback** ([`Document::rollback`]) restores the snapshot that [`Document::begin`] took.
//!   It is exact by construction, because there are no inverse operations that could be wrong.
//!
//! An undo log alone would not be enough: jobs validate, schedule and write the CIB while it
//! changes, and each needs a consistent tree. Pages alone would not be enough either: patchsets,
//! validation and access control need to know *which* nodes were touched, and [`Changes`] records
//! that.
//!
//! # Limits
//! The source size, the nesting depth, the attributes per element and the number of distinct names
//! are limited ([`ParseOptions`]). DOCTYPEs are rejected, and so are all entities except the five
//! predefined ones. Parsing, copying and writing are not recursive. Parsing hostile input takes
//! time in proportion to its length.
//!
//! # Differences from libxml2
//! Namespaces are not resolved, so a colon is an ordinary part of a name. Processing instructions
//! and comments outside the root element are dropped. A document that is not well-formed is
//! rejected as a whole. Files are read through [`file`](mod@file), which repairs unambiguous errors
//! first.
//!
//! ```
//! use ha_xml::{Document, Form};
//!
//! let mut cib = Document::parse(br#"<cib epoch="1"><nodes><node id="1"/></nodes></cib>"#).unwrap();
//! let snapshot = cib.snapshot();
//! cib.begin();
//! let nodes = cib.root().child("nodes").unwrap().id();
//! let node = cib.add_element(nodes, "node").unwrap();
//! cib.set_attr(node, "id", "2").unwrap();
//! assert_eq!(cib.node(node).path(), "/cib/nodes/node[@id='2']");
//! assert_eq!(cib.changes().unwrap().created(&cib).count(), 1);
//! cib.rollback();
//! assert!(cib.same_as(&snapshot));
//! ```

mod chars;
#[cfg(test)]
mod corpus;
pub mod delta;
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
    Attr, Attrs, Changes, Children, Descendants, Document, Kind, NodeId, NodeRef, OuterChange,
    Savepoint, Unchanged,
};
pub use element::Element;
pub use error::{EditError, ParseError};
pub use escape::{Escape, escape_controls};
pub use names::Name;
pub use parse::{ParseOptions, TextMode};
pub use write::{Escaping, Form};
