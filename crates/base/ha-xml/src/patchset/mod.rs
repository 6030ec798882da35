//! Patchsets: what changed in a CIB, as Pacemaker sends and stores it.
//!
//! Format 2 is made and applied; format 1, of peers from before feature set
//! 3.0.9 and of old files, is applied.
//!
//! ```text
//! <diff format="2" digest="...">
//!   <version><source admin_epoch epoch num_updates/><target .../></version>
//!   <change operation="delete" path="/cib/..." [position of a comment]/>
//!   <change operation="create" path="(parent)" position="0"><new element/></change>
//!   <change operation="modify" path="...">
//!     <change-list><change-attr name operation="set|unset" value/></change-list>
//!     <change-result><the element with all its attributes/></change-result>
//!   </change>
//!   <change operation="move" path="..." position="2"/>
//! </diff>
//! ```
//! First come the deletions in their order, then the rest in the order of the
//! new document, an element's move behind the changes inside of it.
//!
//! ```
//! use ha_xml::{Document, patchset};
//! let old = Document::parse(b"<cib epoch='1'><a id='x'/></cib>").unwrap();
//! let mut new = old.snapshot();
//! new.begin();
//! let a = new.by_id("x").next().unwrap().id();
//! new.set_attr(a, "v", "1").unwrap();
//! let patch = patchset::from_changes(&new.commit().unwrap(), &new).unwrap();
//! let mut copy = old.snapshot();
//! patchset::apply(&mut copy, patch.root(), patchset::Check::default()).unwrap();
//! assert!(copy.same_as(&new));
//! ```

mod apply;
mod describe;
mod diff;
mod emit;
mod make;
mod marks;
mod path;
mod v1;
mod version;

use std::fmt;

use pcmk_types::FeatureSet;

pub use apply::{Check, apply};
pub use describe::Describer;
pub use diff::{AttrOrder, diff};
pub use make::from_changes;
pub use path::find;
pub use version::{Version, Versions, versions};

use crate::document::{Document, NodeRef};
use crate::write::Escaping;

/// Why a patchset was not applied; the document is as before.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PatchError {
    /// The document is older than what the patchset starts from: it needs a
    /// synchronization (the reference's `pcmk_rc_diff_resync`).
    TooNew {
        /// The document's version.
        have: Version,
        /// The version that the patchset starts from.
        need: Version,
    },
    /// The document is newer than what the patchset starts from, or the
    /// patchset raises nothing (the reference's `pcmk_rc_old_data`).
    TooOld {
        /// The document's version.
        have: Version,
        /// The version that the patchset starts from.
        need: Version,
    },
    /// A path of a change leads to nothing (`pcmk_rc_diff_failed`).
    NotFound {
        /// The change's operation.
        operation: String,
        /// Its path.
        path: String,
    },
    /// The patchset is not made as patchsets are (`pcmk_rc_diff_failed`).
    Malformed(String),
    /// A format that is neither 1 nor 2 (`EINVAL`).
    UnknownFormat(String),
    /// The outcome has another digest than the patchset says
    /// (`pcmk_rc_diff_failed`).
    WrongDigest {
        /// What the patchset says.
        expected: String,
        /// What came out.
        calculated: String,
    },
}

impl fmt::Display for PatchError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TooNew { have, need } => {
                write!(f, "the patch applies to version {need}, but the CIB is only at {have}")
            }
            Self::TooOld { have, need } => {
                write!(f, "the patch applies to version {need}, but the CIB is already at {have}")
            }
            Self::NotFound { operation, path } => {
                write!(f, "cannot apply a {operation} change: {path} does not exist")
            }
            Self::Malformed(what) => write!(f, "the patch is malformed: {what}"),
            Self::UnknownFormat(format) => {
                write!(f, "the patch has format {format:?}; only 1 and 2 are supported")
            }
            Self::WrongDigest { expected, calculated } => {
                write!(
                    f,
                    "the patched CIB has digest {calculated}, but the patch expects {expected}"
                )
            }
        }
    }
}

impl std::error::Error for PatchError {}

/// Writes the digest of the outcome into a patchset.
pub fn set_digest(patch: &mut Document, digest: &str) {
    let root = patch.root().id();
    patch.set_attr(root, "digest", digest).expect("hexadecimal digits");
}

/// The digest that a patchset has from a document of this feature set: format
/// 2 of digests from 3.0.5 on, else format 1.
pub fn digest_for(node: NodeRef<'_>, feature_set: Option<&str>, escaping: Escaping) -> String {
    let v2 = FeatureSet::parse_or_zero(feature_set).has_digest_v2();
    if v2 { crate::digest::v2(node, escaping) } else { crate::digest::v1(node, escaping) }
}

#[cfg(test)]
mod tests;
