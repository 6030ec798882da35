//! Helpers for the checkers' tests, which write traces as text.

use sansio::observe::Observation;

use crate::checkers::{Settings, check};

/// Settings for `count` nodes, with time limits of 100 ns so that traces can use small numbers.
pub(crate) fn settings(count: u32) -> Settings {
    let mut settings = Settings::majority(count);
    settings.minority_stop_ns = 100;
    settings.fence_window_ns = 100;
    settings
}

/// Parses one observation per line.
pub(crate) fn trace(text: &str) -> Vec<Observation> {
    text.lines().map(|line| line.trim().parse().expect(line)).collect()
}

/// The checker name of each violation in `text`, in time order.
pub(crate) fn caught(settings: &Settings, text: &str) -> Vec<&'static str> {
    check(settings, &trace(text)).into_iter().map(|violation| violation.checker).collect()
}

/// The printed lines of all violations in `text`.
pub(crate) fn check_lines(settings: &Settings, text: &str) -> Vec<String> {
    let found = check(settings, &trace(text));
    found.iter().flat_map(|v| v.to_string().lines().map(String::from).collect::<Vec<_>>()).collect()
}
