//! Planted mistakes, each of which a campaign must find.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;

use super::{Failure as Fault, Plan, Subject, run};
use crate::Keep;

/// What became of one mutant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hunt {
    /// The mutant.
    pub mutant: &'static str,
    /// The seed that found it and what it found; None: it survived.
    pub found: Option<(u64, String)>,
    /// Seeds tried.
    pub tried: u64,
}

/// Switches every mutant of a stack on, one after the other, and looks for a
/// seed from `first` on, at most `limit` of them, that fails. All processors
/// hunt; a mutant is switched on for one thread.
pub fn hunt(
    subject: &dyn Subject,
    first: u64,
    limit: u64,
    mut progress: impl FnMut(&Hunt),
) -> Vec<Hunt> {
    let mutants = subject.mutants();
    let next = AtomicUsize::new(0);
    let (results, arriving) = mpsc::channel();
    let mut hunts = Vec::new();
    std::thread::scope(|scope| {
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        for _ in 0..processors {
            let results = results.clone();
            let (mutants, next) = (&mutants, &next);
            scope.spawn(move || {
                while let Some(mutant) = mutants.get(next.fetch_add(1, Ordering::Relaxed)) {
                    if results.send(hunt_one(subject, mutant, first, limit)).is_err() {
                        return;
                    }
                }
            });
        }
        drop(results);
        for hunt in arriving {
            progress(&hunt);
            hunts.push(hunt);
        }
    });
    hunts.sort_by_key(|hunt| mutants.iter().position(|mutant| *mutant == hunt.mutant));
    hunts
}

fn is_wrong_without(mutant: &'static str, plan: &Plan, found: &Fault) -> bool {
    sansio::mutant::set(None);
    let fault = run(plan, Keep::Hash).fault;
    sansio::mutant::set(Some(mutant));
    fault.is_some_and(|fault| fault.name() == found.name())
}

fn hunt_one(subject: &dyn Subject, mutant: &'static str, first: u64, limit: u64) -> Hunt {
    sansio::mutant::set(Some(mutant));
    let mut hunt = Hunt { mutant, found: None, tried: 0 };
    let first = first.max(subject.first_hunting_seed(mutant));
    for seed in first..first.saturating_add(limit) {
        hunt.tried += 1;
        let plan = subject.hunting_plan(mutant, seed);
        let fault = run(&plan, Keep::Hash).fault;
        // What is wrong without the mistake, too, does not show that it is found.
        if let Some(fault) = fault.filter(|fault| !is_wrong_without(mutant, &plan, fault)) {
            hunt.found = Some((seed, fault.name().to_string()));
            break;
        }
    }
    sansio::mutant::set(None);
    hunt
}
