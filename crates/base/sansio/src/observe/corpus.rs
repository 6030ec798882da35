//! Parses the fuzz corpus of observations, with truncations, deletions and bit flips at every byte.

use crate::observe::Observation;

const CORPUS: &[(&str, &str)] = &[
    ("deliver", include_str!("../../../../../tests/fuzz/corpus/observation/deliver")),
    ("empty-text", include_str!("../../../../../tests/fuzz/corpus/observation/empty-text")),
    ("half-a-letter", include_str!("../../../../../tests/fuzz/corpus/observation/half-a-letter")),
    ("mark", include_str!("../../../../../tests/fuzz/corpus/observation/mark")),
    ("power", include_str!("../../../../../tests/fuzz/corpus/observation/power")),
    ("quorum", include_str!("../../../../../tests/fuzz/corpus/observation/quorum")),
    ("ring-up", include_str!("../../../../../tests/fuzz/corpus/observation/ring-up")),
    ("start", include_str!("../../../../../tests/fuzz/corpus/observation/start")),
    ("state", include_str!("../../../../../tests/fuzz/corpus/observation/state")),
    ("too-late", include_str!("../../../../../tests/fuzz/corpus/observation/too-late")),
    ("view", include_str!("../../../../../tests/fuzz/corpus/observation/view")),
];

/// Returns whether `line` parses. If it does, asserts that it survives a round trip.
fn parses(line: &str) -> bool {
    let Ok(observation) = line.parse::<Observation>() else { return false };
    assert_eq!(observation.to_string().parse(), Ok(observation));
    true
}

#[test]
fn mutated_lines_round_trip_or_are_rejected() {
    let mut valid = Vec::new();
    for (name, text) in CORPUS {
        let bytes = text.as_bytes();
        for at in 0..bytes.len() {
            let mut cut = bytes[..at].to_vec();
            parses(&String::from_utf8_lossy(&cut));
            cut.extend_from_slice(&bytes[at + 1..]);
            parses(&String::from_utf8_lossy(&cut));
            for bit in 0..8 {
                let mut flipped = bytes.to_vec();
                flipped[at] ^= 1 << bit;
                parses(&String::from_utf8_lossy(&flipped));
            }
        }
        valid.extend(parses(text).then_some(*name));
    }
    valid.sort_unstable();
    let good = ["deliver", "empty-text", "mark", "power", "quorum", "ring-up", "start", "state"];
    assert_eq!(valid, [&good[..], &["view"]].concat());
}
