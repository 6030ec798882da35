//! A scripted client and a sandbox, with which tests and benchmarks send the same requests to
//! Systole's executor and to Pacemaker's.

pub mod room;
mod talk;

pub use talk::{Talk, differences, heard, play, runs};
