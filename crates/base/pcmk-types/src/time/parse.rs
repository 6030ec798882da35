//! Dates and times from text.

use crate::time::calendar::{
    days_before_month, days_in_month, days_in_year, january_first, weeks_in_year,
};
use crate::time::datetime::DAY_S;
use crate::time::error::Subject;
use crate::time::scan::{ANY, is_space, numbers};
use crate::time::{Here, ParseError, Time};

impl Time {
    /// Reads a date (`YYYY-MM-DD`, `YYYYMMDD`, `YYYY-DDD`, `YYYY-Www-D`), with
    /// a time behind `T` or a blank (`HH`, `HH:MM`, `HH:MM:SS`, `HHMMSS`) and an
    /// offset, with or without a blank (`Z` stands anywhere); a time alone, which
    /// is of today; or `epoch`. What follows is not looked at.
    ///
    /// A date alone is midnight in UTC; a time without offset is local.
    ///
    /// # Errors
    /// Another form, or a day or time that does not exist.
    pub fn parse(text: &str, here: Here) -> Result<Self, ParseError> {
        let refuse = |why: &str| ParseError::new(text, Subject::Date, why);
        if text.is_empty() {
            return Err(refuse("it is empty"));
        }
        let bare_time = text.strip_prefix('T');
        let bare_time =
            bare_time.or_else(|| (text.as_bytes().get(2) == Some(&b':')).then_some(text));
        let (date, time) = match bare_time {
            Some(time) => (Self::at(here), Some(time)),
            None if is_epoch(text) => return Ok(Self::from_epoch(0)),
            None => (date(text).map_err(|why| refuse(&why))?, time_behind(text)),
        };
        let parsed = match time {
            Some(time) => date.with_time(time, here)?,
            None => date,
        };
        if parsed.exists() { Ok(parsed) } else { Err(refuse("there is no such day")) }
    }

    fn with_time(self, text: &str, here: Here) -> Result<Self, ParseError> {
        let second = time_of_day(text)?;
        let offset = attached_offset(text)
            .or_else(|| text.find('Z').map(|at| &text[at..]))
            .or_else(|| text.find(' ').map(|at| text[at..].trim_start_matches(is_space)));
        let offset_s = match offset {
            // The current local offset applies, whatever the date.
            None => here.utc_offset_s,
            Some(offset) => parse_offset(offset)?,
        };
        let time = Self { second, offset_s, ..self };
        if i64::from(second) < DAY_S {
            return Ok(time);
        }
        Ok(Self { second: 0, ..time }.plus_days(1))
    }
}

/// The offset that directly follows a time of day, as in `12:30:00+01:00`.
fn attached_offset(time: &str) -> Option<&str> {
    let rest =
        time.trim_start_matches(|c: char| c.is_ascii_digit() || matches!(c, ':' | '.' | ','));
    let digits = rest.strip_prefix(['+', '-'])?;
    (rest.len() < time.len() && digits.starts_with(|c: char| c.is_ascii_digit())).then_some(rest)
}

fn is_epoch(text: &str) -> bool {
    let word = text.get(..5).is_some_and(|word| word.eq_ignore_ascii_case("epoch"));
    word && text[5..].chars().next().is_none_or(|next| next == '/' || is_space(next))
}

/// The date at the beginning, at midnight in UTC.
fn date(text: &str) -> Result<Time, String> {
    let (mut fields, _) = numbers(text, [ANY; 3], &["-", "-"]);
    if fields.len() == 1 {
        fields = numbers(text, [4, 2, 2], &["", ""]).0;
    }
    if let [year, month, day] = fields[..] {
        return calendar_date(year, month, day);
    }
    if let [year, day] = numbers(text, [ANY; 2], &["-"]).0[..] {
        return ordinal_date(year, day);
    }
    if let [year, week, day] = numbers(text, [ANY; 3], &["-W", "-"]).0[..] {
        return week_date(year, week, day);
    }
    Err("it is not in a supported format".to_owned())
}

/// The day may be 0 or less, as in 2.1.5: so many before the first.
fn calendar_date(year: i32, month: i32, day: i32) -> Result<Time, String> {
    if !(1..=12).contains(&month) {
        return Err(format!("'{month}' is not a valid month"));
    }
    let month = month.unsigned_abs();
    if day > days_in_month(month, year) {
        return Err(format!("'{day}' is not a valid day of the month"));
    }
    ordinal_date(year, day.saturating_add(days_before_month(month, year)))
}

fn ordinal_date(year: i32, day: i32) -> Result<Time, String> {
    if day > days_in_year(year) {
        return Err(format!("year {year} has no day {day}"));
    }
    Ok(Time { year, day, second: 0, offset_s: 0 })
}

/// The week may be 0 or less, as in 2.1.5: so many before the first.
fn week_date(year: i32, week: i32, day: i32) -> Result<Time, String> {
    if week > weeks_in_year(year) {
        return Err(format!("year {year} has no week {week}"));
    }
    if !(1..=7).contains(&day) {
        return Err(format!("'{day}' is not a valid day of the week"));
    }
    let first = i64::from(january_first(year));
    let monday = if first <= 4 { 1 - first } else { 8 - first };
    let start = Time { year, day: 1, second: 0, offset_s: 0 };
    Ok(start.plus_days((i64::from(week) - 1) * 7 + monday + i64::from(day) - 1))
}

/// What stands behind the date and a `T` or a blank.
fn time_behind(text: &str) -> Option<&str> {
    let date_part = |c: char| c.is_ascii_digit() || c == '-' || c == 'W';
    text.trim_start_matches(date_part).strip_prefix([' ', 'T'])
}

/// Seconds of the day, up to a whole day for 24:00:00. Nothing is midnight.
fn time_of_day(text: &str) -> Result<i32, ParseError> {
    let refuse = |why: &str| ParseError::new(text, Subject::TimeOfDay, why);
    let (mut fields, mut ended) = numbers(text, [ANY; 3], &[":", ":"]);
    if fields.len() == 1 {
        let (again, _) = numbers(text, [2; 3], &["", ""]);
        fields = again;
        ended = false;
    }
    if fields.is_empty() && !ended {
        return Err(refuse("it does not begin with a number"));
    }
    fields.resize(3, 0);
    let (hour, minute, second) = (fields[0], fields[1], fields[2]);
    if !(0..24).contains(&hour) && (hour, minute, second) != (24, 0, 0) {
        return Err(refuse(&format!("{hour} is not a valid hour")));
    }
    if !(0..60).contains(&minute) {
        return Err(refuse(&format!("{minute} is not a valid minute")));
    }
    if !(0..60).contains(&second) {
        return Err(refuse(&format!("{second} is not a valid second")));
    }
    Ok(hour * 3600 + minute * 60 + second)
}

/// An offset east of UTC; anything that is none counts as UTC.
fn parse_offset(text: &str) -> Result<i32, ParseError> {
    match text.chars().next() {
        Some('-') => time_of_day(&text[1..]).map(|seconds| -seconds),
        Some('+') => time_of_day(&text[1..]),
        Some('0'..='9') => time_of_day(text),
        _ => Ok(0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::{Form, Style};

    const HERE: Here = Here { epoch_s: 1_700_000_000, utc_offset_s: -3 * 3600 - 1800 };

    fn shown(text: &str) -> String {
        let time = Time::parse(text, HERE).expect(text);
        time.show(Style { form: Form::Calendar, local: true, ..Style::UTC })
    }

    #[test]
    fn dates_in_all_forms() {
        for text in ["2009-12-31", "20091231", "2009-365", "2009-W53-4", "2009-W53-4/P1D"] {
            assert_eq!(shown(text), "2009-12-31 00:00:00Z", "{text}");
        }
        assert_eq!(shown("2009-W01-1"), "2008-12-29 00:00:00Z");
        assert_eq!(shown("2009-W53-7"), "2010-01-03 00:00:00Z");
        assert_eq!(shown("2024-W00-7"), "2023-12-31 00:00:00Z");
        assert_eq!(shown("EPOCH and so on"), "1970-01-01 00:00:00Z");
        assert_eq!(shown("2024-03-00"), "2024-02-29 00:00:00Z");
        assert_eq!(shown("2024-03--5"), "2024-02-24 00:00:00Z");
        assert_eq!(shown("0000-W01-1"), "0000-00-02 00:00:00Z");
        assert_eq!(shown("-5-01-01"), "4294967291-01-01 00:00:00Z");
    }

    #[test]
    fn times_and_offsets() {
        assert_eq!(shown("2024-02-28T24:00:00Z"), "2024-02-29 00:00:00Z");
        assert_eq!(shown("2024-02-28 1230 +0130"), "2024-02-28 12:30:00 +01:30");
        assert_eq!(shown("2024-02-28T12:30:15 -05"), "2024-02-28 12:30:15 -05:00");
        assert_eq!(shown("2024-02-28T12:30+01:00"), "2024-02-28 12:30:00 +01:00");
        assert_eq!(shown("2024-02-28T12:30:15.25-0500"), "2024-02-28 12:30:15 -05:00");
        assert_eq!(shown("2024-02-28T12:30/2025-01-01"), "2024-02-28 12:30:00 -03:30");
        assert_eq!(shown("2024-02-28T12 anything"), "2024-02-28 12:00:00Z");
        assert_eq!(shown("2024-02-28T"), "2024-02-28 00:00:00 -03:30");
        assert_eq!(shown("T10:00 Z"), "2023-11-14 10:00:00Z");
        assert_eq!(shown("10:00"), "2023-11-14 10:00:00 -03:30");
    }

    #[test]
    fn mistakes() {
        for text in [
            "",
            "x",
            "2024",
            "2024-13-01",
            "2024-00-01",
            "2024-02-30",
            "2024-01-00",
            "2024-000",
            "2023-366",
            "2024-W53-1",
            "2024-W01-0",
            "2024-W01-8",
            "2024-01-01Tx",
            "2024-01-01T25",
            "2024-01-01T24:00:01",
            "2024-01-01T12:60",
            "2024-01-01T12:00:60",
            "20240132",
            "2024-01-01T12:00:00 +x",
            "2024-01-01T-1",
            "2024-01-01T1:-1",
            "epochal",
            "\u{e9}\u{e9}",
        ] {
            let why = Time::parse(text, HERE).expect_err(text).to_string();
            assert!(why.contains(" ISO 8601 "), "{why}");
        }
    }
}
