//! Documents from seeds, for tests and benchmarks that compare our XML with
//! Debian's libxml2 and Pacemaker.

pub mod cib;
pub mod random;
