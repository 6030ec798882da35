//! Errors of the ISO 8601 parsers. The wording is upstream's, which its test suite matches.

use std::fmt;

/// The maximum number of characters of the input that a message quotes.
const MAX_EXCERPT_CHARS: usize = 200;

/// An invalid date, time of day, duration or period.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub struct ParseError {
    /// The start of the invalid text.
    input: String,
    expected: Expected,
    reason: Reason,
}

/// The kind of value that was being parsed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Expected {
    Date,
    TimeOfDay,
    Duration,
    Period,
}

/// Why the input is invalid. Each message completes a sentence after "because".
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Reason {
    #[error("it is empty")]
    Empty,

    #[error("it is not in a supported format")]
    UnsupportedFormat,
    #[error("there is no such day")]
    NoSuchDay,
    #[error("'{0}' is not a valid month")]
    Month(i32),
    #[error("'{0}' is not a valid day of the month")]
    DayOfMonth(i32),
    #[error("year {year} has no day {day}")]
    DayOfYear { year: i32, day: i32 },
    #[error("year {year} has no week {week}")]
    Week { year: i32, week: i32 },
    #[error("'{0}' is not a valid day of the week")]
    Weekday(i32),

    #[error("it does not begin with a number")]
    MissingHour,
    #[error("{0} is not a valid hour")]
    Hour(i32),
    #[error("{0} is not a valid minute")]
    Minute(i32),
    #[error("{0} is not a valid second")]
    Second(i32),

    #[error("it does not begin with 'P'")]
    MissingDurationPrefix,
    #[error("nothing follows 'P'")]
    EmptyDuration,
    #[error("no valid integer at '{at}'")]
    MissingNumber { at: String },
    #[error("a number is too large at '{at}'")]
    NumberTooLarge { at: String },
    #[error("a number is too large")]
    AmountTooLarge,
    #[error("the last number has no unit")]
    MissingUnit,
    #[error("'{0}' is not a valid time unit")]
    Unit(char),

    #[error("it has two durations")]
    TwoDurations,
    #[error("it has no duration or ending time")]
    MissingEnd,
    #[error("its start is not a valid date")]
    InvalidStart,
    #[error("its end is not a valid date")]
    InvalidEnd,
}

impl ParseError {
    pub(crate) fn new(text: &str, expected: Expected, reason: Reason) -> Self {
        Self { input: excerpt(text), expected, reason }
    }

    /// The name of the upstream function that logs this error, which its tools print before the
    /// message.
    pub fn upstream_function(&self) -> &'static str {
        match self.expected {
            Expected::Date => "parse_date",
            Expected::TimeOfDay => "crm_time_parse_sec",
            Expected::Duration => "crm_time_parse_duration",
            Expected::Period => "crm_time_parse_period",
        }
    }
}

impl fmt::Display for ParseError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { input, expected, reason } = self;
        let (what, quote) = match expected {
            Expected::Date => ("date/time specification", "'"),
            Expected::TimeOfDay => ("time specification", ""),
            Expected::Duration => ("time duration", "'"),
            Expected::Period => ("time period", "'"),
        };
        if input.is_empty() {
            write!(f, "No ISO 8601 {what} given")
        } else {
            write!(f, "{quote}{input}{quote} is not a valid ISO 8601 {what} because {reason}")
        }
    }
}

/// The part of an input that a message quotes.
pub(crate) fn excerpt(text: &str) -> String {
    text.chars().take(MAX_EXCERPT_CHARS).collect()
}
