//! The fuzz targets. Each is a plain function that panics if its input reveals a bug.
//!
//! `tests/fuzz` has the libFuzzer driver, the lists of targets and their corpus. This crate's tests
//! run every file of the corpus, so a finding becomes a test when its input is added there.

/// Defines a module's `TARGETS` from functions that return whether they accepted their input. The
/// tests use that result to check the seeds.
macro_rules! targets {
    ($($name:literal => $function:path,)+) => {
        pub(crate) const TARGETS: &[$crate::Target] = &[$(($name, |bytes| _ = $function(bytes))),+];

        #[test]
        fn seeds_are_accepted() {
            $($crate::tests::assert_seeds_are_accepted($name, $function);)+
        }
    };
}

mod corosync;
mod documents;
mod local;
mod pacemaker;
#[cfg(test)]
mod tests;

pub(crate) type Target = (&'static str, fn(&[u8]));

/// The targets of each list in `tests/fuzz/targets`.
const AREAS: [(&str, &[Target]); 4] = [
    ("corosync", corosync::TARGETS),
    ("documents", documents::TARGETS),
    ("local", local::TARGETS),
    ("pacemaker", pacemaker::TARGETS),
];

/// Looks up a target by its name in `tests/fuzz/targets`.
pub fn find(name: &str) -> Option<fn(&[u8])> {
    let mut targets = AREAS.into_iter().flat_map(|(_, targets)| targets);
    targets.find(|target| target.0 == name).map(|target| target.1)
}

/// Splits an input into records. Each has `N` bytes of header, a little-endian 16-bit length and a
/// payload. The last payload may be shorter than its length.
fn records<const N: usize>(mut bytes: &[u8]) -> impl Iterator<Item = ([u8; N], &[u8])> {
    std::iter::from_fn(move || {
        let (header, rest) = bytes.split_first_chunk::<N>()?;
        let (len, rest) = rest.split_first_chunk::<2>()?;
        let (payload, rest) = rest.split_at(usize::from(u16::from_le_bytes(*len)).min(rest.len()));
        bytes = rest;
        Some((*header, payload))
    })
}
