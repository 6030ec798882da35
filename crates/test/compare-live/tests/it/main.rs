//! Runs Systole's and Debian's tools against both CIB managers and both fencers.
//!
//! The modules shared with other crates refer to each other through `crate::`, so they are
//! declared here.

#[path = "../../../../bin/pcmk-tools/tests/it/beside.rs"]
#[allow(dead_code, reason = "shared with the tests of the tools on files")]
mod beside;
mod cib_manager;
#[path = "../../../../core/pacemaker/cib/tests/it/documents.rs"]
mod documents;
mod fencer;
#[path = "../../../../core/pacemaker/cib/tests/it/reference.rs"]
#[allow(dead_code, reason = "of what runs cibadmin on files, its arguments are shown")]
mod reference;
#[path = "../../../../core/pacemaker/cib/tests/it/requests.rs"]
mod requests;

/// Systole's tools in one executable.
pub(crate) const OURS: &str = env!("CARGO_BIN_EXE_live-tools");
/// Systole's CIB manager.
pub(crate) const OUR_BASED: &str = env!("CARGO_BIN_EXE_live-based");
