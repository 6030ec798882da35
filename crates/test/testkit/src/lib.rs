//! Shared helpers for tests.
//!
//! - [`Subprocess`] runs part of a test in a copy of the test binary, usually in namespaces.
//! - [`hide`] gives such a process private system directories, wherever the checkout is.
//! - [`scheduler_cases`] finds upstream's scheduler cases.
//! - [`fixture`] finds files that an earlier release wrote.
//! - [`disk`] simulates a directory with I/O errors and power loss.

mod cases;
pub mod disk;
mod mounts;
mod subprocess;

pub use cases::{scheduler_cases, scheduler_inputs};
pub use mounts::{hide, keeping_checkout};
pub use subprocess::{Subprocess, isolated, unshare};

use std::path::{Path, PathBuf};

/// The root directory of the checkout that this crate was built from.
pub fn checkout() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(3).expect("crates/test/testkit")
}

/// The directory in `tests/fixtures` of each release. `v1` is that of release d29b48d.
pub const RELEASES: [&str; 2] = ["v1", "549456fe"];

/// A path below `tests/fixtures`, such as `v1/cib`. Copy it before a program can write to it.
pub fn fixture(path: &str) -> PathBuf {
    checkout().join("tests/fixtures").join(path)
}
