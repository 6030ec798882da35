//! Tests of a stand-alone daemon. Messages from peers are injected, and messages to peers are
//! recorded.

mod clients;
mod corpus;
mod disk;
mod hostile;
mod kit;
mod logs;
mod newer;
mod peers;
mod remote;
mod scores;

/// Every mutant makes one of the tests fail.
#[cfg(debug_assertions)]
#[test]
fn every_mutant_is_found() {
    let rules =
        [clients::RULES, disk::RULES, peers::RULES, remote::RULES, crate::route::RULES].concat();
    for mutant in crate::MUTANTS.iter().chain(crate::REMOTE_MUTANTS) {
        sansio::mutant::set(Some(mutant));
        let found = rules.iter().any(|rule| std::panic::catch_unwind(rule).is_err());
        sansio::mutant::set(None);
        assert!(found, "{mutant} survives");
    }
}
