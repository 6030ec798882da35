//! The executables of pacemakerd and its six subdaemons. Each one prepares its process and runs the
//! daemon's core in the `host` driver.
//!
//! Most of them are in `src/bin`. The CIB manager and the fencer are in this library, because
//! `compare-live` builds them too. [`startup`] has the steps that the daemons share.

pub mod based;
pub mod fenced;
pub mod startup;
