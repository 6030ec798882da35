//! Replays the seeds that have found a fault. The default run has time for a third of them.

use super::{Case, draw, verdict};

/// Defines the tests `NAME::sample` and `NAME::remainder` for a list of seeds and their situations.
macro_rules! regression_seeds {
    ($name:ident, $draw:path, $seeds:expr) => {
        mod $name {
            use super::*;

            fn replay(is_sample: bool) {
                regressions::replay($draw, &$seeds[..], is_sample);
            }

            #[test]
            fn sample() {
                replay(true);
            }

            #[test]
            #[ignore = "long: the other regression seeds"]
            fn remainder() {
                replay(false);
            }
        }
    };
}
pub(super) use regression_seeds;

/// Replays every third seed, or all the others.
pub(super) fn replay(draw_case: fn(u64, u32) -> Case, seeds: &[(u64, &str)], is_sample: bool) {
    let selected = seeds.iter().enumerate().filter(|(i, _)| i.is_multiple_of(3) == is_sample);
    for (_, (seed, situation)) in selected {
        let case = draw_case(*seed, draw::node_count(*seed));
        assert_eq!(verdict(&case, &case.config), None, "seed {seed}: {situation}");
    }
}
