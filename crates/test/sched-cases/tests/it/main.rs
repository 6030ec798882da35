//! What must be true of every plan, on clusters from seeds, and what campaigns have found.

mod found;
mod properties;
mod versions;

/// The view of a saved CIB at this time, with the real matcher.
fn view(now: i64) -> sched_model::UnpackOptions {
    let patterns = Some(&sched_cases::PosixMatcher as &dyn sched_model::RegexMatcher);
    sched_model::UnpackOptions { now, sanitized: true, patterns, ..Default::default() }
}
