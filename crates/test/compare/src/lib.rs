//! Harnesses that give the same input to Debian's programs and to Systole's.
//!
//! The tests of several daemons and tools use this crate, so it depends on none of them.
//! Comparisons that need Systole's daemons and tools together are in `compare-live`.

pub mod agents;
pub mod based;
pub mod execd;
pub mod single_node;
pub mod xml;
