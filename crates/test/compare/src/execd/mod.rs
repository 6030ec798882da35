//! A scripted client and a sandbox, with which tests and benchmarks send the same requests to
//! Systole's executor and to Pacemaker's.

pub mod sandbox;
mod session;

pub use session::{
    ExecdSession, differences, extract_transcript, is_process_running, print_transcript,
};
