//! The tests must detect each mutant of `docs/spec/cib-storage.md`.

use std::panic::{AssertUnwindSafe, catch_unwind};

use sim::cib_disk::{Bench, CONFIGURED_CIB, Plan};

use crate::cib_disk::cases;

const MUTANTS: &[&str] = &[
    "STO-1/remove",
    "STO-1/weaken",
    "STO-2/remove",
    "STO-2/weaken",
    "STO-3/remove",
    "STO-3/weaken",
    "STO-4/remove",
    "STO-4/weaken",
    "STO-5/remove",
    "STO-5/weaken",
    "STO-6/remove",
    "STO-6/weaken",
    "STO-7/remove",
    "STO-7/weaken",
    "STO-8/remove",
    "STO-8/weaken",
    "STO-9/remove",
    "STO-9/weaken",
];

/// The first failure with the active mutant, if there is one.
fn first_failure() -> Option<String> {
    for (name, case) in cases::ALL {
        let held = catch_unwind(AssertUnwindSafe(case));
        if !matches!(held, Ok(Ok(()))) {
            return Some((*name).to_string());
        }
    }
    for seed in 0..40 {
        let plan = Plan { steps: 80, runs: 3, faults: seed % 2 == 1 };
        let first = (seed % 3 != 0).then_some(CONFIGURED_CIB);
        let ran = catch_unwind(AssertUnwindSafe(|| Bench::run(seed, plan, first)));
        match ran {
            Ok(Ok(_)) => {}
            Ok(Err(why)) => return Some(why.to_string().chars().take(120).collect()),
            Err(_) => return Some(format!("seed {seed}: a panic")),
        }
    }
    None
}

#[test]
#[ignore = "long: a full campaign"]
fn every_mutant_is_detected() {
    sansio::mutant::set(None);
    assert_eq!(first_failure(), None, "without a mistake");
    let mut survived = Vec::new();
    for mutant in MUTANTS {
        sansio::mutant::set(Some(mutant));
        match first_failure() {
            Some(by) => println!("{mutant:14} {by}"),
            None => survived.push(*mutant),
        }
    }
    sansio::mutant::set(None);
    assert_eq!(survived, [""; 0]);
}
