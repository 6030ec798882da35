//! Finds and runs the files in `tests/scenarios`.

use std::path::{Path, PathBuf};

use scenario::Scenario;
use sim::{Outcome, TraceRetention};

pub(crate) fn directory(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/scenarios").join(name)
}

pub(crate) fn files(name: &str) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(directory(name)).expect("tests/scenarios is there");
    let paths = entries.map(|entry| entry.expect("it can be listed").path());
    let mut files: Vec<PathBuf> =
        paths.filter(|path| path.extension().is_some_and(|ext| ext == "scn")).collect();
    files.sort();
    files
}

pub(crate) fn read(file: &Path) -> Scenario {
    let text = std::fs::read_to_string(file).expect("it can be read");
    scenario::parse(&text).unwrap_or_else(|why| panic!("{}: {why}", file.display()))
}

pub(crate) fn assert_passes(stack: &str, file: &Path, seed: u64) -> Outcome {
    let stack = sim::stacks::find(stack).expect("it is in the table");
    let outcome = stack.run_scenario(&read(file), seed, TraceRetention::Tail(30));
    let outcome = outcome.unwrap_or_else(|why| panic!("{}: {why}", file.display()));
    let found: Vec<String> = outcome.violations.iter().map(ToString::to_string).collect();
    assert!(
        outcome.passed(),
        "{} with seed {seed}: {:?}, missed {:?}, found {}\n{}",
        file.display(),
        outcome.failure,
        outcome.missed,
        found.join("\n"),
        outcome.lines.join("\n")
    );
    outcome
}
