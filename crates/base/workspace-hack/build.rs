//! Cargo considers build dependencies only if a crate has a build script.

use syn as _;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
}
