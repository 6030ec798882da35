//! Clusters from seeds, and what a reference's `crm_simulate` decides about them beside ours.
//!
//! A [`config`] comes from a seed; its [`history`] is invented, or made by the reference
//! itself, which runs transitions in thought with failures between them ([`campaign`]).
//! Or it is one that was [`recorded`], changed in a few places.
//! What two programs say of it is [`compare`]d, and what differs is cut down ([`shrink`]).

pub mod campaign;
pub mod compare;
pub mod config;
mod constraints;
pub mod history;
mod rare;
pub mod recorded;
mod resources;
pub mod shrink;
pub mod tree;
pub mod versions;

/// The real matcher, for tests of core crates, which cannot depend on the io tier.
pub use system_libs::regex::PosixMatcher;
