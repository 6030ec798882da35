//! A scripted client and a sandbox, with which tests and benchmarks send the same requests to
//! Systole's executor and to Pacemaker's.

pub mod sandbox;
mod session;

// COMPAT: compare::execd::room => compare::execd::sandbox
pub use sandbox as room;
pub use session::{Talk, differences, heard, play, runs};
