//! Formats times and durations as Pacemaker prints them.

use std::fmt::Write;

use crate::time::calendar::{month_abbreviation, weekday_abbreviation};
use crate::time::{Duration, Time};

/// The representation of a date.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DateFormat {
    /// `2024-02-28`
    #[default]
    Calendar,
    /// `2024-059`
    Ordinal,
    /// `2024-W09-3`
    Week,
    /// Seconds since 0001-01-01, instead of a date and a time of day.
    SinceYearOne,
    /// Seconds since 1970-01-01, instead of a date and a time of day.
    Epoch,
}

/// The options of [`Time::format`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimeFormat {
    pub form: DateFormat,
    /// Whether to print the time with its own offset instead of in UTC.
    pub local: bool,
    pub date: bool,
    pub time: bool,
    /// Microseconds to print after the seconds. A [`Time`] does not store them.
    pub micros: Option<u32>,
}

impl TimeFormat {
    /// `2024-02-28 12:30:00Z`
    pub const UTC: Self =
        Self { form: DateFormat::Calendar, local: false, date: true, time: true, micros: None };
    /// `2024-02-28 13:30:00 +01:00`
    pub const LOCAL: Self = Self { local: true, ..Self::UTC };

    /// The same options with another representation of the date.
    pub fn form(self, form: DateFormat) -> Self {
        Self { form, ..self }
    }
}

impl Time {
    /// [TIME-20] Formats the time. As in Pacemaker, a negative year is printed as the unsigned
    /// 32-bit number with the same bits.
    pub fn format(self, style: TimeFormat) -> String {
        match style.form {
            DateFormat::SinceYearOne => with_micros(self.era_s(), style.micros),
            DateFormat::Epoch if self.year < 1 => {
                with_micros(self.era_s() - YEAR_ONE_TO_EPOCH_S, style.micros)
            }
            DateFormat::Epoch => with_micros(self.epoch_s(), style.micros),
            _ => self.format_date_and_time(style),
        }
    }

    fn format_date_and_time(self, style: TimeFormat) -> String {
        let time = if style.local { self } else { self.utc() };
        let mut text = String::new();
        if style.date {
            text.push_str(&time.date(style.form));
        }
        if !style.time {
            return text;
        }
        if !text.is_empty() {
            text.push(' ');
        }
        let (hour, minute, second) = time.time_of_day();
        let _ = write!(text, "{hour:02}:{minute:02}:{second:02}");
        if let Some(micros) = style.micros {
            let _ = write!(text, ".{micros:06}");
        }
        match time.offset_s {
            0 => text.push('Z'),
            offset => {
                let sign = if offset < 0 { '-' } else { '+' };
                let minutes = offset.unsigned_abs() / 60;
                let _ = write!(text, " {sign}{:02}:{:02}", minutes / 60, minutes % 60);
            }
        }
        text
    }

    fn date(self, form: DateFormat) -> String {
        match form {
            DateFormat::Week => {
                let week = self.iso_week();
                format!("{}-W{:02}-{}", unsigned_year(week.year), week.week, week.weekday)
            }
            DateFormat::Ordinal => {
                let (year, day) = self.ordinal();
                format!("{}-{day:03}", unsigned_year(year))
            }
            _ => {
                let (year, month, day) = self.gregorian();
                format!("{:04}-{month:02}-{day:02}", unsigned_year(year))
            }
        }
    }

    /// Formats the local time like C's `ctime`: `Wed Feb 28 12:30:00 2024`.
    pub fn format_ctime(self) -> String {
        let (year, month, day) = self.gregorian();
        let (hour, minute, second) = self.time_of_day();
        let weekday = weekday_abbreviation(self.iso_week().weekday % 7);
        let month = month_abbreviation(month);
        format!("{weekday} {month} {day:>2} {hour:02}:{minute:02}:{second:02} {year}")
    }
}

impl Duration {
    /// [TIME-21] Formats the duration with Pacemaker's padding, for example as `1 year  2 months  3
    /// days 14706 seconds (4 hours 5 minutes 6 seconds)`.
    pub fn format(self) -> String {
        let mut text = String::new();
        for (amount, unit, width) in
            [(self.years, "year", 4), (self.months, "month", 2), (self.days, "day", 2)]
        {
            if amount != 0 {
                let _ = write!(text, "{amount:>width$} {} ", plural(amount.into(), unit));
            }
        }
        if self.seconds == 0 && !text.is_empty() {
            return text;
        }
        let seconds = i64::from(self.seconds);
        let _ = write!(text, "{seconds} {}", plural(seconds, "second"));
        let whole = seconds.abs();
        if whole >= 60 {
            let parts =
                [(whole / 3600, "hour"), (whole / 60 % 60, "minute"), (whole % 60, "second")];
            let parts = parts.iter().filter(|(amount, _)| *amount != 0);
            let parts = parts.map(|(amount, unit)| format!("{amount} {}", plural(*amount, unit)));
            let _ = write!(text, " ({})", parts.collect::<Vec<_>>().join(" "));
        }
        text
    }
}

/// Seconds from the beginning of year 1 to 1970.
const YEAR_ONE_TO_EPOCH_S: i64 = 62_135_596_800;

fn plural(amount: i64, unit: &str) -> String {
    format!("{unit}{}", if amount == 1 { "" } else { "s" })
}

fn with_micros(seconds: i64, micros: Option<u32>) -> String {
    micros.map_or_else(|| seconds.to_string(), |micros| format!("{seconds}.{micros:06}"))
}

fn unsigned_year(year: i32) -> u32 {
    year.cast_unsigned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::LocalClock;

    #[test]
    fn times_in_all_forms() {
        let clock = LocalClock { epoch_s: 1_709_123_400, utc_offset_s: 3600 };
        let time = Time::at(clock);
        assert_eq!(time.format(TimeFormat::UTC), "2024-02-28 12:30:00Z");
        assert_eq!(time.format(TimeFormat::LOCAL), "2024-02-28 13:30:00 +01:00");
        assert_eq!(time.format(TimeFormat::UTC.form(DateFormat::Ordinal)), "2024-059 12:30:00Z");
        assert_eq!(time.format(TimeFormat::UTC.form(DateFormat::Week)), "2024-W09-3 12:30:00Z");
        assert_eq!(time.format(TimeFormat::UTC.form(DateFormat::Epoch)), "1709123400");
        assert_eq!(time.format(TimeFormat::UTC.form(DateFormat::SinceYearOne)), "63844720200");
        assert_eq!(time.format_ctime(), "Wed Feb 28 13:30:00 2024");
        let micros = TimeFormat { micros: Some(7), ..TimeFormat::UTC };
        assert_eq!(time.format(micros), "2024-02-28 12:30:00.000007Z");
        assert_eq!(time.format(TimeFormat { time: false, ..TimeFormat::UTC }), "2024-02-28");
    }

    #[test]
    fn durations() {
        let shown = |text| Duration::parse(text).expect(text).format();
        assert_eq!(
            shown("P1Y2M3DT4H5M6S"),
            "   1 year  2 months  3 days 14706 seconds (4 hours 5 minutes 6 seconds)"
        );
        assert_eq!(shown("P1Y"), "   1 year ");
        assert_eq!(shown("P0D"), "0 seconds");
        assert_eq!(shown("PT61S"), "61 seconds (1 minute 1 second)");
        assert_eq!(shown("PT-3600S"), "-3600 seconds (1 hour)");
        assert_eq!(shown("P1DT1S"), " 1 day 1 second");
    }
}
