//! What must be true of every plan, on clusters from seeds, and what campaigns have found.

mod found;
mod properties;
mod versions;

/// The view of a saved CIB at this time, with the real matcher.
fn view(now: i64) -> sched_model::View {
    let patterns = Some(&sched_cases::Extended as &dyn sched_model::Patterns);
    sched_model::View { now, sanitized: true, patterns, ..Default::default() }
}
