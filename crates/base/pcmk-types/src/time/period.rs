//! Spans between two moments.

use crate::time::error::Subject;
use crate::time::{Duration, Here, ParseError, Time};

/// From one moment to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Period {
    /// Its beginning.
    pub start: Time,
    /// Its end; may lie before the beginning.
    pub end: Time,
}

impl Period {
    /// Reads `START/END`, `START/DURATION`, `DURATION/END`, or a duration from
    /// now on.
    ///
    /// # Errors
    /// A part that is none, two durations, a start alone, an end that is no day.
    pub fn parse(text: &str, here: Here) -> Result<Self, ParseError> {
        let refuse = |why: &str| ParseError::new(text, Subject::Period, why);
        let second = text.split_once('/').map(|(_, second)| second);
        let is_duration = |part: &str| part.starts_with('P');
        let period = match second {
            _ if text.is_empty() => return Err(refuse("it is empty")),
            Some(end) if is_duration(text) && is_duration(end) => {
                return Err(refuse("it has two durations"));
            }
            Some(end) if is_duration(text) => {
                let length = Duration::parse(text)?;
                let end = Time::parse(end, here)?;
                Self { start: end.minus(length), end }
            }
            Some(length) if is_duration(length) => {
                let start = Time::parse(text, here)?;
                Self { start, end: start.plus(Duration::parse(length)?) }
            }
            Some(end) => Self { start: Time::parse(text, here)?, end: Time::parse(end, here)? },
            None if is_duration(text) => {
                let start = Time::at(here);
                Self { start, end: start.plus(Duration::parse(text)?) }
            }
            None => {
                Time::parse(text, here)?;
                return Err(refuse("it has no duration or ending time"));
            }
        };
        match (period.start.exists(), period.end.exists()) {
            (true, true) => Ok(period),
            (false, _) => Err(refuse("its start is not a valid date")),
            (_, false) => Err(refuse("its end is not a valid date")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::Style;

    #[test]
    fn errors_name_the_part_that_is_wrong() {
        for (text, place, ending) in [
            ("", "crm_time_parse_period", "No ISO 8601 time period given"),
            ("2019-01-01/", "parse_date", "No ISO 8601 date/time specification given"),
            ("2019-13-01/P1M", "parse_date", "because '13' is not a valid month"),
            ("2019-10-01T25:00Z/P1M", "crm_time_parse_sec", "because 25 is not a valid hour"),
            ("P1Z/2019-02-20", "crm_time_parse_duration", "'Z' is not a valid time unit"),
            ("P1YM/2019-02-20", "crm_time_parse_duration", "no valid integer at 'M/2019-02-20'"),
        ] {
            let why = Period::parse(text, Here::default()).expect_err(text);
            assert_eq!(why.place(), place, "{text}");
            assert!(why.to_string().ends_with(ending), "{why}");
        }
    }

    #[test]
    fn all_forms() {
        let here = Here { epoch_s: 86_400, utc_offset_s: 0 };
        for (text, start, end) in [
            ("2005-040/2005-043", "2005-02-09 00:00:00Z", "2005-02-12 00:00:00Z"),
            ("2005-040/P1M", "2005-02-09 00:00:00Z", "2005-03-09 00:00:00Z"),
            ("P1Y/20200229", "2019-03-01 00:00:00Z", "2020-02-29 00:00:00Z"),
            ("PT1H", "1970-01-02 00:00:00Z", "1970-01-02 01:00:00Z"),
            ("epoch/P1D", "1970-01-01 00:00:00Z", "1970-01-02 00:00:00Z"),
        ] {
            let period = Period::parse(text, here).expect(text);
            assert_eq!(period.start.show(Style::UTC), start, "{text}");
            assert_eq!(period.end.show(Style::UTC), end, "{text}");
        }
        for text in ["", "P1D/P1D", "2005-040", "2005-040/", "/2005-040", "x/P1D", "P1D/x", "P/"] {
            assert!(Period::parse(text, here).is_err(), "{text}");
        }
    }
}
