//! Runs the target that `SYSTOLE_FUZZ_TARGET` names under libFuzzer.
//!
//! If `SYSTOLE_FUZZ_COVERAGE` names a file, the arguments are corpus directories instead. The
//! driver replays them and writes their coverage to that file.
#![no_main]

mod coverage;
mod limits;

use std::path::Path;
use std::process::exit;
use std::sync::LazyLock;

type Target = fn(&[u8]);

#[cfg(feature = "targets")]
const FIND: fn(&str) -> Option<Target> = fuzz_targets::find;
#[cfg(not(feature = "targets"))]
const FIND: fn(&str) -> Option<Target> = |_| None;

static TARGET: LazyLock<Target> = LazyLock::new(|| {
    let name = std::env::var("SYSTOLE_FUZZ_TARGET").unwrap_or_default();
    FIND(&name).unwrap_or_else(|| {
        eprintln!("SYSTOLE_FUZZ_TARGET: unknown target {name:?}; see `cargo xtask fuzz --list`");
        exit(2)
    })
});

libfuzzer_sys::fuzz_target!(init: initialize(), |input: &[u8]| TARGET(input));

fn initialize() {
    let target = *TARGET;
    limits::install_signal_stack();
    if let Some(report) = std::env::var_os("SYSTOLE_FUZZ_COVERAGE") {
        if let Err(error) = coverage::write(target, std::env::args().skip(1), Path::new(&report)) {
            eprintln!("cannot measure the coverage: {error}");
            exit(2);
        }
        exit(0);
    }
}
