//! Clients of the executor: what tests and measurements ask of ours and of
//! Pacemaker's in the same words.

pub mod room;
mod talk;

pub use talk::{Talk, differences, heard, play, runs};
