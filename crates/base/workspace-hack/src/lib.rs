//! This crate has no code. It enables the same features of shared dependencies for every crate
//! above `sansio`.
//!
//! Cargo chooses features for each invocation. Without this crate, `cargo test -p controld`
//! would choose fewer than the workspace build, and compile the base tier and everything above it again.

use {bitflags as _, crypto_common as _, digest as _, zeroize as _};
