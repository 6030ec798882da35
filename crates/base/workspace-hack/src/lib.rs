//! This crate has no code. It enables the features that `crypto` needs in the crates below
//! md-5, for every other user of md-5.
//!
//! Cargo chooses features for each invocation. Without this crate, `cargo test -p controld`
//! would choose fewer than the workspace build, and compile ha-xml and everything above it again.
