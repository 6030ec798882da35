//! Properties of plans for generated clusters, regressions from campaigns, and version differences.

mod found;
mod properties;
mod scratch;
mod versions;

/// Options for unpacking a saved CIB at time `now`, with the real regex matcher.
fn view(now: i64) -> sched_model::UnpackOptions {
    let patterns = Some(&sched_cases::PosixMatcher as &dyn sched_model::RegexMatcher);
    sched_model::UnpackOptions { now, sanitized: true, patterns, ..Default::default() }
}
