//! Reads the start times that the benchmark's agent records. They are accurate even if the executor
//! is too busy to send notifications.

use std::collections::BTreeMap;

/// The agent appends to this file if it exists.
const FILE: &str = "/tmp/runs";
/// The size of a record: the resource's number and the time in nanoseconds, each as a `u64`.
const RECORD_LEN: usize = 16;

/// Creates or empties the file.
pub(super) fn clear() {
    std::fs::write(FILE, "").expect("the folder is there");
}

/// When each resource's monitors began, in seconds.
#[derive(Debug, Default)]
pub(super) struct Runs(BTreeMap<u64, Vec<f64>>);

impl Runs {
    /// Reads all runs since [`clear`].
    pub(super) fn read() -> Self {
        let mut all: BTreeMap<u64, Vec<f64>> = BTreeMap::new();
        for record in std::fs::read(FILE).unwrap_or_default().as_chunks::<RECORD_LEN>().0 {
            let number = |part: &[u8]| u64::from_ne_bytes(part.try_into().unwrap_or_default());
            let time = std::time::Duration::from_nanos(number(&record[8..]));
            all.entry(number(&record[..8])).or_default().push(time.as_secs_f64());
        }
        Self(all)
    }

    /// The number of resources that were monitored at least once.
    pub(super) fn resources(&self) -> usize {
        self.0.len()
    }

    /// How many monitors have begun.
    pub(super) fn count(&self) -> usize {
        self.0.values().map(Vec::len).sum()
    }

    /// The sorted delays in milliseconds by which consecutive monitors exceeded their interval.
    pub(super) fn late_ms(&self, interval_ms: u32) -> Vec<f64> {
        let gaps = |times: &Vec<f64>| -> Vec<f64> {
            times
                .windows(2)
                .map(|two| (two[1] - two[0]) * 1000.0 - f64::from(interval_ms))
                .collect()
        };
        let mut late: Vec<f64> = self.0.values().flat_map(gaps).collect();
        late.sort_by(f64::total_cmp);
        late
    }
}
