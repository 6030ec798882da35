//! The client's record of acknowledged writes, and the search for two primaries in it.

use std::collections::BTreeMap;

/// A line that `writer.py` printed. Times are in nanoseconds since the Unix epoch.
#[derive(Debug)]
pub(super) struct Acknowledgement {
    pub(super) node: u32,
    pub(super) row: u64,
    /// PostgreSQL's timeline or Redis's replication ID. It changes with each promotion.
    term: String,
    pub(super) sent: u64,
    pub(super) received: u64,
}

impl Acknowledgement {
    pub(super) fn parse(line: &str) -> Self {
        let [node, row, term, sent, received] = line.split_whitespace().collect::<Vec<_>>()[..]
        else {
            panic!("the writer printed {line:?}");
        };
        Acknowledgement {
            node: node.parse().unwrap(),
            row: row.parse().unwrap(),
            term: term.to_owned(),
            sent: sent.parse().unwrap(),
            received: received.parse().unwrap(),
        }
    }
}

/// Describes two nodes that were primaries at the same time, if there are any.
///
/// Within one term, a node was certainly the primary from the receipt of its first acknowledgement
/// until the last acknowledged write was sent. A late reply therefore causes no false alarm.
pub(super) fn find_two_primaries(writes: &[Acknowledgement]) -> Option<String> {
    let mut periods = BTreeMap::new();
    for write in writes {
        periods.entry((write.node, &write.term)).or_insert(write.received..0).end = write.sent;
    }
    let mut pairs = periods.iter().flat_map(|a| periods.iter().map(move |b| (a, b)));
    let overlap = pairs.find(|(((node_a, _), a), ((node_b, _), b))| {
        node_a != node_b && a.start < b.end && b.start < a.end
    });
    overlap.map(|(a, b)| format!("{a:?} overlaps {b:?}"))
}

#[test]
fn only_overlapping_terms_are_two_primaries() {
    let overlaps = |text: &str| {
        let writes: Vec<_> = text.split(',').map(Acknowledgement::parse).collect();
        find_two_primaries(&writes).is_some()
    };
    let late_reply = "1 1 a 10 11, 2 2 b 30 31, 2 3 b 40 41, 1 4 a 20 50";
    let failback = "1 1 a 10 11, 2 2 b 20 21, 2 3 b 30 31, 1 4 c 40 41";
    let stale_primary = "1 1 a 10 11, 2 2 b 20 21, 1 3 a 30 31";
    assert_eq!([late_reply, failback, stale_primary].map(overlaps), [false, false, true]);
}
