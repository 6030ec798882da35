//! Differential testing of the scheduler: compares upstream's `crm_simulate` with Systole's on CIBs
//! that are generated from seeds.
//!
//! [`config`] generates a configuration and [`history`] a status section. Alternatively,
//! [`recorded`] mutates an existing CIB. A [`campaign`] may let the reference extend the history by
//! simulating transitions with injected failures. It then uses [`compare`] on both outputs, and
//! [`shrink`] on each CIB that shows a difference. [`versions`] lists the expected differences.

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
