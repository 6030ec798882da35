//! Mutation testing: for each mutant of a stack, searches for a seed that detects it.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;

use super::{Failure, Plan, Subject, run};
use crate::TraceRetention;

/// The result of the search for one mutant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MutantResult {
    pub mutant: &'static str,
    /// The seed that detected the mutant and the name of its failure, or `None` if the mutant
    /// survived.
    pub found: Option<(u64, String)>,
    /// The number of seeds tried.
    pub tried: u64,
}

/// For each of `mutants`, tries up to `limit` seeds from `first` on until one fails. A mutant
/// is active in one thread only, so the searches run in parallel on all processors.
pub fn search_mutants(
    subject: &dyn Subject,
    mutants: &[&'static str],
    first: u64,
    limit: u64,
    mut progress: impl FnMut(&MutantResult),
) -> Vec<MutantResult> {
    let next = AtomicUsize::new(0);
    let (sender, receiver) = mpsc::channel();
    let mut results = Vec::new();
    std::thread::scope(|scope| {
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        for _ in 0..processors {
            let sender = sender.clone();
            let next = &next;
            scope.spawn(move || {
                while let Some(mutant) = mutants.get(next.fetch_add(1, Ordering::Relaxed)) {
                    if sender.send(search_one(subject, mutant, first, limit)).is_err() {
                        return;
                    }
                }
            });
        }
        drop(sender);
        for result in receiver {
            progress(&result);
            results.push(result);
        }
    });
    results.sort_by_key(|result| mutants.iter().position(|mutant| *mutant == result.mutant));
    results
}

fn fails_without(mutant: &'static str, plan: &Plan, found: &Failure) -> bool {
    sansio::mutant::set(None);
    let fault = run(plan, TraceRetention::Hash).fault;
    sansio::mutant::set(Some(mutant));
    fault.is_some_and(|fault| fault.name() == found.name())
}

fn search_one(subject: &dyn Subject, mutant: &'static str, first: u64, limit: u64) -> MutantResult {
    sansio::mutant::set(Some(mutant));
    let mut result = MutantResult { mutant, found: None, tried: 0 };
    let first = first.max(subject.first_mutant_seed(mutant));
    for seed in first..first.saturating_add(limit) {
        result.tried += 1;
        let plan = subject.mutant_plan(mutant, seed);
        let fault = run(&plan, TraceRetention::Hash).fault;
        // A failure that also occurs without the mutant does not count as a detection.
        if let Some(fault) = fault.filter(|fault| !fails_without(mutant, &plan, fault)) {
            result.found = Some((seed, fault.name().to_string()));
            break;
        }
    }
    sansio::mutant::set(None);
    result
}
