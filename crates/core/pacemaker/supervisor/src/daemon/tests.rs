//! The supervisor on a machine that the tests play: processes that run, hang and
//! die, names that they serve, a membership daemon that comes and goes.

mod ends;
mod machine;
mod requests;
mod start;
mod storm;

/// What the mutants of the specification must break.
#[cfg(debug_assertions)]
const RULES: &[fn()] = &[start::strangers, ends::fatal_ends];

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
