//! Checks the files in `tests/fuzz` against the targets, and runs the corpus.

use std::fs;
use std::path::PathBuf;

use crate::{AREAS, Target, find};

fn path(relative: &str) -> PathBuf {
    testkit::checkout().join("tests/fuzz").join(relative)
}

fn sorted<T: Ord>(items: impl IntoIterator<Item = T>) -> Vec<T> {
    let mut items = Vec::from_iter(items);
    items.sort();
    items
}

fn file_names(directory: &str) -> Vec<String> {
    let entries = fs::read_dir(path(directory)).expect(directory);
    sorted(entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()))
}

pub(crate) fn seed(target: &str, file: &str) -> Vec<u8> {
    fs::read(path(&format!("corpus/{target}/{file}"))).expect(file)
}

fn corpus(target: &str) -> Vec<(Vec<u8>, String)> {
    let files = file_names(&format!("corpus/{target}"));
    files.into_iter().map(|file| (seed(target, &file), file)).collect()
}

fn all_targets() -> impl Iterator<Item = Target> {
    AREAS.into_iter().flat_map(|(_, targets)| targets).copied()
}

/// A target must accept at least one file of its corpus, and every file named `valid-*`.
pub(crate) fn assert_seeds_are_accepted(target: &str, accepts: fn(&[u8]) -> bool) {
    let (accepted, rejected): (Vec<_>, Vec<_>) =
        corpus(target).into_iter().partition(|(bytes, _)| accepts(bytes));
    assert!(!accepted.is_empty(), "{target} accepts none of its seeds");
    for (_, file) in rejected {
        assert!(!file.starts_with("valid-"), "{target} rejects {file}");
    }
}

/// Checks a line of a list, and returns the target's name.
fn check_line(line: &str) -> &str {
    let fields: Vec<&str> = line.split_whitespace().collect();
    let [name, "network" | "local", max_len, sources] = fields[..] else {
        panic!("malformed line: {line}");
    };
    for source in sources.split(',') {
        assert!(testkit::checkout().join(source).exists(), "{name}: {source} does not exist");
    }
    let max_len: usize = max_len.parse().expect(line);
    let seeds = corpus(name);
    assert!(!seeds.is_empty(), "{name} has no seeds");
    for (bytes, file) in seeds {
        assert!(bytes.len() <= max_len, "the fuzzer would truncate {name}/{file}");
    }
    name
}

#[test]
fn the_lists_describe_the_targets() {
    assert_eq!(file_names("targets"), sorted(AREAS.map(|(area, _)| format!("{area}.txt"))));
    for (area, targets) in AREAS {
        let list = fs::read_to_string(path(&format!("targets/{area}.txt"))).unwrap();
        let lines = list.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
        assert_eq!(sorted(lines.map(check_line)), sorted(targets.iter().map(|target| target.0)));
    }
}

#[test]
fn each_corpus_and_dictionary_belongs_to_one_target() {
    assert_eq!(file_names("corpus"), sorted(all_targets().map(|target| target.0)));
    for file in file_names("dictionaries") {
        assert!(file.strip_suffix(".dict").and_then(find).is_some(), "{file}");
    }
}

#[test]
fn no_file_of_the_corpus_causes_a_panic() {
    let run_all = || {
        let mut failures = Vec::new();
        for (name, target) in all_targets() {
            for (bytes, file) in corpus(name).into_iter().chain([(Vec::new(), "(empty)".into())]) {
                if std::panic::catch_unwind(|| target(&bytes)).is_err() {
                    failures.push(format!("{name}/{file}"));
                }
            }
        }
        failures
    };
    let thread = std::thread::Builder::new().stack_size(sansio::STACK_BYTES).spawn(run_all);
    let failures = thread.unwrap().join().unwrap();
    assert!(failures.is_empty(), "{failures:?}");
}
