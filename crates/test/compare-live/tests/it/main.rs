//! Our tools and Debian's, on our CIB manager and on Debian's, each with each: the
//! same output, messages, exit status and files; and the same requests to both
//! managers.

#[path = "../../../../bin/pcmk-tools/tests/it/beside.rs"]
#[allow(dead_code, reason = "shared with the tests of the tools on files")]
mod beside;
#[path = "../../../../core/pacemaker/cib/tests/it/documents.rs"]
mod documents;
mod lines;
mod pairs;
#[path = "../../../../core/pacemaker/cib/tests/it/reference.rs"]
#[allow(dead_code, reason = "of what runs cibadmin on files, its arguments are shown")]
mod reference;
#[path = "../../../../core/pacemaker/cib/tests/it/requests.rs"]
mod requests;
mod same;
mod shells;
mod tools;

/// All our tools in one program.
pub(crate) const OURS: &str = env!("CARGO_BIN_EXE_live-tools");
/// Our CIB manager.
pub(crate) const OUR_BASED: &str = env!("CARGO_BIN_EXE_live-based");
