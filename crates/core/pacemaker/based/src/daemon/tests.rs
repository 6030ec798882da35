//! Clients of a daemon that is alone, and messages of peers that need no answer.

mod clients;
mod corpus;
mod disk;
mod hostile;
mod kit;
mod logs;
mod newer;
mod peers;
mod remote;

/// Every planted mistake makes one of the rules' tests fail.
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
