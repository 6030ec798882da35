//! Power losses in generated histories.

use sim::cib_disk::{Bench, CONFIGURED_CIB, Coverage, Plan};

fn run(seeds: std::ops::Range<u64>, plan: Plan) -> Coverage {
    let mut coverage = Coverage::default();
    for seed in seeds {
        let first = (seed % 3 != 0).then_some(CONFIGURED_CIB);
        match Bench::run(seed, plan, first) {
            Ok(more) => coverage = coverage.plus(more),
            Err(why) => panic!("{why}"),
        }
    }
    println!("{coverage:?}");
    coverage
}

/// The number of seeds: `CIB_DISK_SEEDS`, or else `default`.
fn seeds(default: u64) -> u64 {
    let configured = std::env::var("CIB_DISK_SEEDS").ok();
    configured.and_then(|configured| configured.parse().ok()).unwrap_or(default)
}

#[test]
fn the_last_acknowledged_change_survives_a_power_cut_at_every_write_and_sync() {
    let coverage = run(0..seeds(2), Plan { steps: 150, runs: 3, faults: false });
    assert!(
        coverage.states > 1000 && coverage.replayed > 100 && coverage.settled > 100,
        "{coverage:?}"
    );
}

#[test]
fn it_survives_on_disks_that_fail_fill_and_fall_silent() {
    let coverage = run(100..100 + seeds(4), Plan { steps: 150, runs: 3, faults: true });
    assert!(
        coverage.states > 1000 && coverage.replayed > 100 && coverage.faults > 50,
        "{coverage:?}"
    );
}
