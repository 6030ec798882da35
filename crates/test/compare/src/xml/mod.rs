//! Generated documents, for tests and benchmarks that compare Systole's XML handling with libxml2
//! and Pacemaker.

pub mod cib;
pub mod random;
