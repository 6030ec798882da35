//! Parses ISO 8601 dates and times.

use crate::number::is_space;
use crate::time::calendar::{
    days_before_month, days_in_month, days_in_year, weekday_of_january_1, weeks_in_year,
};
use crate::time::datetime::DAY_S;
use crate::time::error::{Expected, Reason};
use crate::time::scan::{ANY_WIDTH, scan_numbers};
use crate::time::{LocalClock, ParseError, Time};

impl Time {
    /// [TIME-1] Parses a date with an optional time, a time on the current date, or `epoch`.
    ///
    /// A date is `YYYY-MM-DD`, `YYYYMMDD`, `YYYY-DDD` or `YYYY-Www-D`. A time (`HH`, `HH:MM`,
    /// `HH:MM:SS` or `HHMMSS`) follows after `T` or a space. An offset may follow the time, with or
    /// without a space, and a `Z` anywhere after the date means UTC. Trailing text is ignored.
    ///
    /// A date without a time means midnight UTC. A time without an offset is local.
    ///
    /// # Errors
    /// The text has another form, or the date or time does not exist.
    pub fn parse(text: &str, clock: LocalClock) -> Result<Self, ParseError> {
        let error = |reason| ParseError::new(text, Expected::Date, reason);
        if text.is_empty() {
            return Err(error(Reason::Empty));
        }
        let bare_time = text.strip_prefix('T');
        let bare_time =
            bare_time.or_else(|| (text.as_bytes().get(2) == Some(&b':')).then_some(text));
        let (date, time) = match bare_time {
            Some(time) => (Self::at(clock), Some(time)),
            None if is_epoch(text) => return Ok(Self::from_epoch(0)),
            None => (date(text).map_err(error)?, time_after_date(text)),
        };
        let parsed = match time {
            Some(time) => date.with_time(time, clock)?,
            None => date,
        };
        if parsed.is_valid() { Ok(parsed) } else { Err(error(Reason::NoSuchDay)) }
    }

    fn with_time(self, text: &str, clock: LocalClock) -> Result<Self, ParseError> {
        let second = time_of_day(text)?;
        let offset = attached_offset(text)
            .or_else(|| text.find('Z').map(|at| &text[at..]))
            .or_else(|| text.find(' ').map(|at| text[at..].trim_start_matches(is_space)));
        let offset_s = match offset {
            // The current local offset applies, whatever the date.
            None => clock.utc_offset_s,
            Some(offset) => parse_offset(offset)?,
        };
        let time = Self { second, offset_s, ..self };
        if i64::from(second) < DAY_S {
            // [TIME-4] 24:00:00 is midnight of the next day.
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

/// Parses the date at the start of `text`, as midnight UTC.
fn date(text: &str) -> Result<Time, Reason> {
    let (mut fields, _) = scan_numbers(text, [ANY_WIDTH; 3], &["-", "-"]);
    if fields.len() == 1 {
        fields = scan_numbers(text, [4, 2, 2], &["", ""]).0;
    }
    if let [year, month, day] = fields[..] {
        return calendar_date(year, month, day);
    }
    if let [year, day] = scan_numbers(text, [ANY_WIDTH; 2], &["-"]).0[..] {
        return ordinal_date(year, day);
    }
    if let [year, week, day] = scan_numbers(text, [ANY_WIDTH; 3], &["-W", "-"]).0[..] {
        return week_date(year, week, day);
    }
    Err(Reason::UnsupportedFormat)
}

/// As in Pacemaker 2.1.5, a day of 0 or less counts backwards from the first of the month.
fn calendar_date(year: i32, month: i32, day: i32) -> Result<Time, Reason> {
    if !(1..=12).contains(&month) {
        return Err(Reason::Month(month));
    }
    let month = month.unsigned_abs();
    if day > days_in_month(month, year) {
        return Err(Reason::DayOfMonth(day));
    }
    ordinal_date(year, day.saturating_add(days_before_month(month, year)))
}

fn ordinal_date(year: i32, day: i32) -> Result<Time, Reason> {
    if day > days_in_year(year) {
        return Err(Reason::DayOfYear { year, day });
    }
    Ok(Time { year, day, second: 0, offset_s: 0 })
}

/// As in Pacemaker 2.1.5, a week of 0 or less counts backwards from the first week.
fn week_date(year: i32, week: i32, day: i32) -> Result<Time, Reason> {
    if week > weeks_in_year(year) {
        return Err(Reason::Week { year, week });
    }
    if !(1..=7).contains(&day) {
        return Err(Reason::Weekday(day));
    }
    let first = i64::from(weekday_of_january_1(year));
    let monday = if first <= 4 { 1 - first } else { 8 - first };
    let start = Time { year, day: 1, second: 0, offset_s: 0 };
    Ok(start.plus_days((i64::from(week) - 1) * 7 + monday + i64::from(day) - 1))
}

/// The text after the date and its separator, which is `T` or a space.
fn time_after_date(text: &str) -> Option<&str> {
    let date_part = |c: char| c.is_ascii_digit() || c == '-' || c == 'W';
    text.trim_start_matches(date_part).strip_prefix([' ', 'T'])
}

/// Parses a time of day into seconds since midnight. 24:00:00 gives a whole day, and an empty text
/// gives 0.
fn time_of_day(text: &str) -> Result<i32, ParseError> {
    let error = |reason| ParseError::new(text, Expected::TimeOfDay, reason);
    let (mut fields, mut is_blank) = scan_numbers(text, [ANY_WIDTH; 3], &[":", ":"]);
    if fields.len() == 1 {
        let (unseparated, _) = scan_numbers(text, [2; 3], &["", ""]);
        fields = unseparated;
        is_blank = false;
    }
    if fields.is_empty() && !is_blank {
        return Err(error(Reason::MissingHour));
    }
    fields.resize(3, 0);
    let (hour, minute, second) = (fields[0], fields[1], fields[2]);
    if !(0..24).contains(&hour) && (hour, minute, second) != (24, 0, 0) {
        return Err(error(Reason::Hour(hour)));
    }
    if !(0..60).contains(&minute) {
        return Err(error(Reason::Minute(minute)));
    }
    if !(0..60).contains(&second) {
        return Err(error(Reason::Second(second)));
    }
    Ok(hour * 3600 + minute * 60 + second)
}

/// Parses an offset into seconds east of UTC. A text that starts with neither a sign nor a digit
/// means UTC.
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
    use crate::time::{DateFormat, TimeFormat};

    const CLOCK: LocalClock = LocalClock { epoch_s: 1_700_000_000, utc_offset_s: -3 * 3600 - 1800 };

    fn shown(text: &str) -> String {
        let time = Time::parse(text, CLOCK).expect(text);
        time.format(TimeFormat { form: DateFormat::Calendar, local: true, ..TimeFormat::UTC })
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
    fn invalid_input_is_rejected() {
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
            let why = Time::parse(text, CLOCK).expect_err(text).to_string();
            assert!(why.contains(" ISO 8601 "), "{why}");
        }
    }
}
