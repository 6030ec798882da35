//! Decides whether a series of samples is flat.

/// The minimum of each quarter of a series. Clients and agents cause peaks, but only what is never
/// released raises the minimum.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Floors(pub(super) [u64; 4]);

impl Floors {
    /// Returns `None` for fewer than four samples.
    pub(super) fn of(samples: &[u64]) -> Option<Self> {
        let start = |quarter: usize| samples.len() * quarter / 4;
        let floor = |quarter: usize| samples[start(quarter)..start(quarter + 1)].iter().min();
        Some(Self([*floor(0)?, *floor(1)?, *floor(2)?, *floor(3)?]))
    }

    /// The level after the first quarter, in which caches and buffers fill.
    pub(super) fn baseline(&self) -> u64 {
        self.0[1]
    }

    pub(super) fn is_flat(&self, tolerance: u64) -> bool {
        self.0[3] <= self.baseline() + tolerance
    }
}

/// Converts running totals, sampled at the given seconds, to their increases per minute.
pub(super) fn rates_per_minute(totals: &[u64], seconds: &[u64]) -> Vec<u64> {
    let intervals = totals.windows(2).zip(seconds.windows(2));
    intervals.map(|(sum, at)| sum[1].saturating_sub(sum[0]) * 60 / (at[1] - at[0]).max(1)).collect()
}

#[test]
fn warm_up_and_peaks_are_flat() {
    for samples in [[1, 5, 9, 9, 9, 9, 9, 9], [5, 5, 5, 70, 5, 5, 5, 90], [9, 8, 7, 6, 5, 4, 3, 2]]
    {
        assert!(Floors::of(&samples).unwrap().is_flat(0), "{samples:?}");
    }
}

#[test]
fn steady_late_and_noisy_leaks_are_found() {
    for samples in [[1, 2, 3, 4, 5, 6, 7, 8], [5, 5, 5, 5, 5, 5, 9, 9], [1, 90, 3, 90, 5, 6, 7, 8]]
    {
        let floors = Floors::of(&samples).unwrap();
        assert!(!floors.is_flat(3) && floors.is_flat(4), "{samples:?}");
    }
}

#[test]
fn each_quarter_needs_a_sample() {
    assert_eq!(Floors::of(&[1, 2, 3]), None);
    assert_eq!(Floors::of(&[1, 2, 3, 5, 4]), Some(Floors([1, 2, 3, 4])));
}

#[test]
fn a_rate_does_not_depend_on_the_length_of_a_step() {
    assert_eq!(rates_per_minute(&[0, 10, 50, 150], &[0, 30, 150, 210]), [20, 20, 100]);
}
