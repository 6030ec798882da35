use std::fmt;

/// Why a text is no date, time, duration or interval.
///
/// The wording is that of upstream's log, which its test suite matches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ParseError {
    subject: Subject,
    message: String,
}

/// What a text should have been.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Subject {
    Date,
    TimeOfDay,
    Duration,
    Period,
}

impl ParseError {
    /// `why` completes a sentence after "because".
    pub(crate) fn new(text: &str, subject: Subject, why: &str) -> Self {
        let (what, quote) = match subject {
            Subject::Date => ("date/time specification", "'"),
            Subject::TimeOfDay => ("time specification", ""),
            Subject::Duration => ("time duration", "'"),
            Subject::Period => ("time period", "'"),
        };
        let message = if text.is_empty() {
            format!("No ISO 8601 {what} given")
        } else {
            let shown = excerpt(text);
            format!("{quote}{shown}{quote} is not a valid ISO 8601 {what} because {why}")
        };
        Self { subject, message }
    }

    /// The name of the upstream function that logs this error, which its tools print before the
    /// message.
    pub fn place(&self) -> &'static str {
        match self.subject {
            Subject::Date => "parse_date",
            Subject::TimeOfDay => "crm_time_parse_sec",
            Subject::Duration => "crm_time_parse_duration",
            Subject::Period => "crm_time_parse_period",
        }
    }
}

/// As much of an input as a message repeats.
pub(crate) fn excerpt(text: &str) -> String {
    text.chars().take(200).collect()
}

impl fmt::Display for ParseError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for ParseError {}
