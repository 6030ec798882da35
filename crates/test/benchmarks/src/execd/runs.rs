//! What agents have written down: the truth about when an executor began which
//! monitor, however busy it is with telling.

use std::collections::BTreeMap;

/// Where the agent of the measurement writes, if it is there.
const FILE: &str = "/tmp/runs";
/// Number of the resource and time, in nanoseconds.
const RECORD: usize = 16;

/// Begins anew.
pub(super) fn forget() {
    std::fs::write(FILE, "").expect("the folder is there");
}

/// When each resource's monitors began, in seconds.
#[derive(Debug, Default)]
pub(super) struct Runs(BTreeMap<u64, Vec<f64>>);

impl Runs {
    /// All since [`forget`].
    pub(super) fn read() -> Self {
        let mut all: BTreeMap<u64, Vec<f64>> = BTreeMap::new();
        for record in std::fs::read(FILE).unwrap_or_default().chunks_exact(RECORD) {
            let number = |part: &[u8]| u64::from_ne_bytes(part.try_into().unwrap_or_default());
            let time = std::time::Duration::from_nanos(number(&record[8..]));
            all.entry(number(&record[..8])).or_default().push(time.as_secs_f64());
        }
        Self(all)
    }

    /// How many resources have been looked at.
    pub(super) fn resources(&self) -> usize {
        self.0.len()
    }

    /// How many monitors have begun.
    pub(super) fn count(&self) -> usize {
        self.0.values().map(Vec::len).sum()
    }

    /// How much longer than its interval each resource has waited, in milliseconds and in
    /// order.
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
