//! Tests of the supervisor on a simulated machine, on which processes run, hang and exit, and
//! Corosync stops and starts.

mod ends;
mod machine;
mod requests;
mod start;
mod storm;

/// The tests that must detect the mutants.
#[cfg(debug_assertions)]
const RULES: &[fn()] = &[start::unauthorized_processes, ends::fatal_exits];

#[cfg(debug_assertions)]
#[test]
fn every_mutant_is_found() {
    for mutant in crate::MUTANTS {
        sansio::mutant::set(Some(mutant));
        let found = RULES.iter().any(|rule| std::panic::catch_unwind(rule).is_err());
        sansio::mutant::set(None);
        assert!(found, "{mutant} survives");
    }
}
