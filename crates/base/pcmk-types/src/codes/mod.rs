//! Numbers by which programs and functions say how it went.

mod agent;
mod errno;
mod exit;
mod rc;

pub use agent::agent_status_text;
pub use exit::ExitCode;
pub use rc::{LegacyCode, ReturnCode};
