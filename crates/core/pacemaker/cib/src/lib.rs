//! The CIB: one document, its version, and the operations that change it.
//!
//! [`Cib`] keeps the document and what is derived from it. A request is a
//! [`Call`]; [`Cib::query`] and [`Cib::perform`] make an [`Outcome`] of it:
//!
//! ```text
//! Call ──▶ operation ──▶ rights ──▶ version counted ──▶ patchset ──▶ stamps ──▶ schema ──▶ Outcome
//!             │                                                                    │
//!             └────────── refused at any step: the document is as before ──────────┘
//! ```
//!
//! # Invariants
//! - A refused request leaves the document as it was, byte for byte: every
//!   change is made in an open change of the document that is rolled back.
//! - Every node that carries out the same requests on the same document at the
//!   same [`Level`] has the same document after each but for the stamps, which
//!   digests leave out.
//! - What a request costs follows what it changes, not the document: but for
//!   searches without an id, and requests that bring a whole CIB.
//!
//! Everything in a call is hostile: from clients without rights, from peers,
//! from files. Numbered requirements: `docs/spec/cib.md`.
//!
//! ```
//! use cib::{Call, Cib, Operation};
//! use ha_xml::Document;
//!
//! let mut cib = Cib::empty(pcmk_types::FeatureSet::HIGHEST, schema::Version::new(3, 9), 1);
//! let input = Document::parse(b"<node id='1' uname='alice'/>").unwrap();
//! let call = Call { section: Some("nodes"), input: Some(input.root()), ..Call::new(Operation::Create) };
//! let outcome = cib.perform(&call);
//! assert!(outcome.is_ok() && outcome.configuration_changed);
//! assert_eq!(cib.version().to_string(), "0.2.0");
//! // It is there already.
//! assert_eq!(cib.perform(&call).code, pcmk_types::codes::LegacyCode(-17));
//! ```

mod access;
pub mod acl;
mod call;
mod counting;
mod document;
mod editor;
mod operations;
mod schemas;
mod score;
mod section;
mod transaction;
mod validity;
mod version;

pub use call::{Call, CallOptions, Operation, Outcome, Refresh};
pub use document::Cib;
pub use ha_xml::patchset::Version;
pub use schemas::{initial_feature_set, newest_schema, too_new, usable_schema};
pub use score::expand_itself as increment_from_zero;

#[cfg(test)]
mod tests;
