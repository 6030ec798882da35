//! The CIB: its document, its version, and the operations that read and change it.
//!
//! A request is a [`Call`]. [`Cib::query`] and [`Cib::perform`] execute it and return an
//! [`Outcome`]:
//!
//! ```text
//! Call ──▶ operation ──▶ ACLs ──▶ version ──▶ patchset ──▶ stamps ──▶ schema ──▶ Outcome
//!              │                                                        │
//!              └───── a refusal at any step rolls the document back ────┘
//! ```
//!
//! # Invariants
//! - A refused request leaves the document unchanged, byte for byte. Every edit is made in an *open
//!   change*, which starts with `Document::begin` and is committed only if the request succeeds.
//! - Nodes that execute the same requests on the same document at the same feature set get the same
//!   document, except for the stamps, which digests omit.
//! - The cost of a request is proportional to what it changes, not to the size of the document. The
//!   exceptions are searches without an ID and requests that contain a whole CIB.
//!
//! Everything in a call is untrusted: it comes from unprivileged clients, peers or files.
//! `docs/spec/cib.md` has the numbered requirements.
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
//! // The node exists now, so a second request fails with EEXIST.
//! assert_eq!(cib.perform(&call).code, pcmk_types::codes::LegacyCode(-17));
//! ```

mod access;
pub mod acl;
mod call;
mod changes;
mod document;
mod editor;
mod operations;
mod outcome;
mod schemas;
mod score;
mod section;
mod skeleton;
mod validity;
mod version;

pub use call::{Call, CallOptions, Operation};
pub use document::Cib;
pub use ha_xml::patchset::Version;
pub use outcome::{ChangedSections, Outcome};
pub use schemas::{initial_feature_set, newest_schema, too_new, usable_schema};
pub use score::increment_from_zero;
pub use skeleton::add_build_defaults;

#[cfg(test)]
mod tests;
