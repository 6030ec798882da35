//! Exit statuses of programs and return codes of functions.

mod exit;
mod rc;

pub use exit::ExitCode;
pub use rc::{LegacyCode, ReturnCode};
