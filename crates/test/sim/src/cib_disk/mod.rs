//! The CIB's files under loss of power.
//!
//! [`Bench`] drives a `cib_store::Store` over a `testkit::disk::Folder` through a history
//! from a seed, and looks at *every* moment at which the power can fail at
//! everything that can be left on the disk. Whatever is left, the next start
//! must find the configuration as it was after some change that is not older
//! than the last one that was acknowledged, without an error; the reference must
//! be able to read the files; and settling them must leave nothing but
//! `cib.xml`, its digest and the archives.

mod bench;
mod history;
mod reference;

pub use bench::{Bench, Plan, Seen};
pub use history::{History, NOTHING, SOMETHING};
pub use reference::{accepts, taken_up};
