//! Tests the CIB's files under power loss.
//!
//! [`Bench`] runs a `cib_store::Store` on a simulated disk through a history that a seed generates.
//! At *every* moment at which the power could fail, it checks every state that could remain on the
//! disk:
//! - The next start loads the last acknowledged change or a later one, and logs no error.
//! - Pacemaker can read the files.
//! - Settling leaves only `cib.xml`, its digest and the archives.

mod bench;
mod error;
mod history;
mod upstream;

pub use bench::{Bench, Coverage, Plan};
pub use error::BenchError;
pub use history::{CONFIGURED_CIB, EMPTY_CIB, History};
pub use upstream::{UpstreamError, read_as_upstream};
