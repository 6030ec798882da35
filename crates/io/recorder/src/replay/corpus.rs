//! Reads and replays the fuzz corpus of recordings, and seeded mutations of it.

use std::path::Path;

use sansio::Rng;

use super::tests::QueryingCore;
use super::{describe, replay};
use crate::format::Entries;

const MUTATIONS: usize = 2000;

/// Reads and describes all entries. Returns whether the segment is undamaged.
fn read(bytes: &[u8]) -> bool {
    let Ok(entries) = Entries::of(bytes) else { return false };
    let mut damaged = false;
    for entry in entries {
        assert!(!damaged, "no entry follows damage");
        match entry {
            Ok(entry) => assert!(!describe(&entry).is_empty()),
            Err(damage) => {
                damaged = true;
                assert!(damage.at <= bytes.len());
            }
        }
    }
    !damaged
}

#[test]
fn recordings_are_read_without_trust() {
    let fuzz = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/fuzz");
    let entries = std::fs::read_dir(fuzz.join("corpus/recording")).unwrap();
    let mut files: Vec<_> = entries.map(|entry| entry.unwrap().path()).collect();
    files.sort();
    let mut whole = Vec::new();
    for (seed, file) in files.iter().enumerate() {
        let original = std::fs::read(file).unwrap();
        if read(&original) {
            whole.push(file.file_name().unwrap().to_str().unwrap());
        }
        let mut rng = Rng::new(seed as u64);
        for _ in 0..MUTATIONS {
            let mut bytes = original.clone();
            for _ in 0..=rng.below(4) {
                let at = usize::try_from(rng.below(bytes.len().max(1) as u64)).unwrap();
                match rng.below(4) {
                    0 => bytes.truncate(at),
                    1 => bytes.push(u8::try_from(rng.below(256)).unwrap()),
                    _ if at < bytes.len() => bytes[at] ^= 1 << rng.below(8),
                    _ => {}
                }
            }
            read(&bytes);
        }
    }
    assert_eq!(whole, ["last-segment", "whole"]);
}

#[test]
fn recordings_are_replayed_without_trust() {
    let directory =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/fuzz/corpus/recording");
    for entry in std::fs::read_dir(directory).unwrap() {
        let file = entry.unwrap().path();
        let make = |_, _: &[u8]| Err::<QueryingCore, _>("no core in this test".into());
        let report = replay(std::slice::from_ref(&file), make, |_| {});
        assert!(report.is_same() && !report.gaps.is_empty(), "{}: {report:?}", file.display());
    }
}
