//! Groups the events of all nodes into incidents, each with its cause, outcome and downtimes.
//!
//! | Step | Module | Result |
//! |---|---|---|
//! | 1 | `logs` | Entries for the nodes that have only a log |
//! | 2 | `merge` | One sequence without the copies that several nodes have recorded |
//! | 3 | `losses` | Which side of each split was lost, and when it was last heard |
//! | 4 | `grouping`, `services`, `coverage` | The outages, and the cause that each of them belongs to |
//! | 5 | `summary`, `steps` | The headline and the list of events |
//!
//! docs/spec/event-journal.md has the rules.

mod cause;
mod coverage;
mod draft;
mod entry;
mod grouping;
mod logs;
mod losses;
mod merge;
mod services;
mod steps;
mod summary;

pub use cause::Cause;
pub use entry::{Entry, Fact};
pub use logs::from_log;
pub use merge::drop_routine_probes;
pub use services::{Downtime, ServiceState};
pub use steps::Step;
pub use summary::{Incident, Outcome};

/// The incidents in the entries of all nodes, which may be in any order. The oldest comes first.
/// `now_ms` is the end of the period that the entries cover, and `is_partial` means that a node has not
/// answered.
pub fn incidents(entries: Vec<Entry>, now_ms: i64, is_partial: bool) -> Vec<Incident> {
    let entries = merge::merge(entries);
    let (drafts, services) = grouping::group(&entries, now_ms, is_partial);
    let incidents = drafts.into_iter().filter(draft::Draft::is_incident);
    incidents.map(|draft| Incident::new(draft, &entries, &services, now_ms)).collect()
}

/// All events from `since_ms` on as one list.
pub fn all_steps(entries: Vec<Entry>, since_ms: i64) -> Vec<Step> {
    let mut steps = steps::steps(merge::merge(entries).iter());
    steps.retain(|step| step.time_ms >= since_ms);
    let first_ms = steps.first().map_or(0, |step| step.elapsed_ms);
    steps.iter_mut().for_each(|step| step.elapsed_ms -= first_ms);
    steps
}

/// The last incident that involves a failure or a shutdown, or else the last one. An incident without
/// an outage does not count if it began during such a one with an outage.
pub fn last_failover(incidents: &[Incident]) -> Option<usize> {
    let Some(last) = incidents.iter().rposition(|it| it.is_failover) else {
        return incidents.len().checked_sub(1);
    };
    let encloses_last = |it: &Incident| {
        it.is_failover
            && !it.services.is_empty()
            && incidents[last].services.is_empty()
            && incidents[last].began_ms < it.began_ms.saturating_add_unsigned(it.duration_ms)
    };
    incidents[..last].iter().rposition(encloses_last).or(Some(last))
}
