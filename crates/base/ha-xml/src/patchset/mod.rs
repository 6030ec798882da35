//! Patchsets: the differences between two CIBs, as Pacemaker sends and stores them.
//!
//! This module creates and applies format 2. It only applies format 1, which old files and peers
//! below feature set 3.0.9 use.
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
//! The deletions come first, in the order in which they happened. The other changes follow in the
//! order of the new document, with an element's move after the changes inside it.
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
//! patchset::apply(&mut copy, patch.root(), patchset::ApplyChecks::default()).unwrap();
//! assert!(copy.same_as(&new));
//! ```

mod apply;
mod delta;
mod describe;
mod diff;
mod emit;
mod from_log;
mod path;
mod v1;
mod version;

use pcmk_types::FeatureSet;

pub use apply::{ApplyChecks, apply};
pub use describe::Describer;
pub use diff::{AttrOrder, diff};
pub use from_log::from_changes;
pub use path::find;
pub use version::{Version, Versions, versions};

use crate::document::{Document, NodeRef};
use crate::error::EditError;
use crate::write::Escaping;

/// Why a patchset was not applied. The document is unchanged. Each variant names Pacemaker's
/// return code for it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PatchError {
    /// The patchset is ahead of the document, which needs a full sync (`pcmk_rc_diff_resync`).
    #[error("the patch applies to version {need}, but the CIB is only at {have}")]
    TooNew { have: Version, need: Version },
    /// The document is newer than the patchset's source, or the patchset does not increase the
    /// version (`pcmk_rc_old_data`).
    #[error("the patch applies to version {need}, but the CIB is already at {have}")]
    TooOld { have: Version, need: Version },
    /// `pcmk_rc_diff_failed`.
    #[error("cannot apply a {operation} change: {path} does not exist")]
    NotFound { operation: String, path: String },
    /// `pcmk_rc_diff_failed`.
    #[error("the patch is malformed: {0}")]
    Malformed(MalformedPatch),
    /// `EINVAL`.
    #[error("the patch has format {0:?}; only 1 and 2 are supported")]
    UnknownFormat(String),
    /// `pcmk_rc_diff_failed`.
    #[error("the patched CIB has digest {calculated}, but the patch expects {expected}")]
    WrongDigest { expected: String, calculated: String },
}

/// The defect of a malformed patchset.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MalformedPatch {
    #[error("a {operation} change has no path")]
    MissingPath { operation: String },
    #[error("a create change has no content")]
    MissingContent,
    #[error("a modify change has no result")]
    MissingResult,
    #[error("unknown operation {operation:?}")]
    UnknownOperation { operation: String },
    #[error("it moves the root element")]
    MovesRoot,
    #[error("it moves or removes the root element")]
    DisplacesRoot,
    #[error("move to position {position}, but the last position is {last}")]
    PositionOutOfRange { position: usize, last: usize },
    /// `part` is `diff-removed` or `diff-added` of a format 1 patchset.
    #[error("{part} has more than one element")]
    SeveralRoots { part: &'static str },
    #[error(transparent)]
    Edit(EditError),
}

impl From<MalformedPatch> for PatchError {
    fn from(defect: MalformedPatch) -> Self {
        Self::Malformed(defect)
    }
}

impl From<EditError> for PatchError {
    fn from(error: EditError) -> Self {
        Self::Malformed(match error {
            EditError::Misplaced => MalformedPatch::DisplacesRoot,
            error => MalformedPatch::Edit(error),
        })
    }
}

/// Stores the digest of the patched document in a patchset.
pub fn set_digest(patch: &mut Document, digest: &str) {
    let root = patch.root().id();
    patch.set_attr(root, "digest", digest).expect("hexadecimal digits");
}

/// The digest that patchsets use at this feature set: `v2` from 3.0.5 on, and `v1` below.
pub fn digest_for(node: NodeRef<'_>, feature_set: Option<&str>, escaping: Escaping) -> String {
    let v2 = FeatureSet::parse_or_zero(feature_set).has_digest_v2();
    if v2 { crate::digest::v2(node, escaping) } else { crate::digest::v1(node, escaping) }
}

#[cfg(test)]
mod tests;
