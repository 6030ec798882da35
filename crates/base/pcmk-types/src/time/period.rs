//! ISO 8601 time periods.

use crate::time::error::{Expected, Reason};
use crate::time::{Duration, LocalClock, ParseError, Time};

/// The span between two times.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Period {
    pub start: Time,
    /// The end, which may precede the start.
    pub end: Time,
}

impl Period {
    /// [TIME-6] Parses `START/END`, `START/DURATION`, `DURATION/END`, or a duration that starts
    /// now.
    ///
    /// # Errors
    /// A part is invalid, both parts are durations, there is only a start, or the calculated start
    /// or end is not a valid date.
    pub fn parse(text: &str, clock: LocalClock) -> Result<Self, ParseError> {
        let error = |reason| ParseError::new(text, Expected::Period, reason);
        let second = text.split_once('/').map(|(_, second)| second);
        let is_duration = |part: &str| part.starts_with('P');
        let period = match second {
            _ if text.is_empty() => return Err(error(Reason::Empty)),
            Some(end) if is_duration(text) && is_duration(end) => {
                return Err(error(Reason::TwoDurations));
            }
            Some(end) if is_duration(text) => {
                let length = Duration::parse(text)?;
                let end = Time::parse(end, clock)?;
                Self { start: end.minus(length), end }
            }
            Some(length) if is_duration(length) => {
                let start = Time::parse(text, clock)?;
                Self { start, end: start.plus(Duration::parse(length)?) }
            }
            Some(end) => Self { start: Time::parse(text, clock)?, end: Time::parse(end, clock)? },
            None if is_duration(text) => {
                let start = Time::at(clock);
                Self { start, end: start.plus(Duration::parse(text)?) }
            }
            None => {
                Time::parse(text, clock)?;
                return Err(error(Reason::MissingEnd));
            }
        };
        match (period.start.is_valid(), period.end.is_valid()) {
            (true, true) => Ok(period),
            (false, _) => Err(error(Reason::InvalidStart)),
            (_, false) => Err(error(Reason::InvalidEnd)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::TimeFormat;

    #[test]
    fn errors_name_the_part_that_is_wrong() {
        for (text, function, ending) in [
            ("", "crm_time_parse_period", "No ISO 8601 time period given"),
            ("2019-01-01/", "parse_date", "No ISO 8601 date/time specification given"),
            ("2019-13-01/P1M", "parse_date", "because '13' is not a valid month"),
            ("2019-10-01T25:00Z/P1M", "crm_time_parse_sec", "because 25 is not a valid hour"),
            ("P1Z/2019-02-20", "crm_time_parse_duration", "'Z' is not a valid time unit"),
            ("P1YM/2019-02-20", "crm_time_parse_duration", "no valid integer at 'M/2019-02-20'"),
        ] {
            let why = Period::parse(text, LocalClock::default()).expect_err(text);
            assert_eq!(why.upstream_function(), function, "{text}");
            assert!(why.to_string().ends_with(ending), "{why}");
        }
    }

    #[test]
    fn all_forms() {
        let clock = LocalClock { epoch_s: 86_400, utc_offset_s: 0 };
        for (text, start, end) in [
            ("2005-040/2005-043", "2005-02-09 00:00:00Z", "2005-02-12 00:00:00Z"),
            ("2005-040/P1M", "2005-02-09 00:00:00Z", "2005-03-09 00:00:00Z"),
            ("P1Y/20200229", "2019-03-01 00:00:00Z", "2020-02-29 00:00:00Z"),
            ("PT1H", "1970-01-02 00:00:00Z", "1970-01-02 01:00:00Z"),
            ("epoch/P1D", "1970-01-01 00:00:00Z", "1970-01-02 00:00:00Z"),
        ] {
            let period = Period::parse(text, clock).expect(text);
            assert_eq!(period.start.format(TimeFormat::UTC), start, "{text}");
            assert_eq!(period.end.format(TimeFormat::UTC), end, "{text}");
        }
        for text in ["", "P1D/P1D", "2005-040", "2005-040/", "/2005-040", "x/P1D", "P1D/x", "P/"] {
            assert!(Period::parse(text, clock).is_err(), "{text}");
        }
    }
}
