//! Histories from seeds.

use sim::cib_disk::{Bench, Plan, SOMETHING, Seen};

fn run(seeds: std::ops::Range<u64>, plan: Plan) -> Seen {
    let mut seen = Seen::default();
    for seed in seeds {
        let first = (seed % 3 != 0).then_some(SOMETHING);
        match Bench::run(seed, plan, first) {
            Ok(more) => seen = seen.and(more),
            Err(why) => panic!("{why}"),
        }
    }
    println!("{seen:?}");
    seen
}

/// How many: a few here, as many as one likes by hand.
fn seeds(usual: u64) -> u64 {
    let given = std::env::var("CIB_DISK_SEEDS").ok();
    given.and_then(|given| given.parse().ok()).unwrap_or(usual)
}

#[test]
fn the_last_acknowledged_change_survives_a_power_cut_at_every_write_and_sync() {
    let seen = run(0..seeds(2), Plan { steps: 150, lives: 3, faults: false });
    assert!(seen.states > 1000 && seen.replayed > 100 && seen.settled > 100, "{seen:?}");
}

#[test]
fn it_survives_on_disks_that_fail_fill_and_fall_silent() {
    let seen = run(100..100 + seeds(4), Plan { steps: 150, lives: 3, faults: true });
    assert!(seen.states > 1000 && seen.replayed > 100 && seen.unwell > 50, "{seen:?}");
}
