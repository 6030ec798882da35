//! Times and durations as text.

use std::fmt::Write;

use crate::time::calendar::{month_abbreviation, weekday_abbreviation};
use crate::time::{Duration, Time};

/// How a date is written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Form {
    /// `2024-02-28`
    #[default]
    Calendar,
    /// `2024-059`
    Ordinal,
    /// `2024-W09-3`
    Week,
    /// Seconds since the beginning of year 1, without date and time.
    Era,
    /// Seconds since 1970, likewise.
    Epoch,
}

/// What is written of a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Style {
    /// How the date is written.
    pub form: Form,
    /// In the time's own offset, and with it; else in UTC.
    pub local: bool,
    /// The date.
    pub date: bool,
    /// The time of day.
    pub time: bool,
    /// Millionths of a second that belong to the time.
    pub micros: Option<u32>,
}

impl Style {
    /// `2024-02-28 12:30:00Z`
    pub const UTC: Self =
        Self { form: Form::Calendar, local: false, date: true, time: true, micros: None };
    /// `2024-02-28 13:30:00 +01:00`
    pub const LOCAL: Self = Self { local: true, ..Self::UTC };

    /// With another form.
    pub fn form(self, form: Form) -> Self {
        Self { form, ..self }
    }
}

impl Time {
    /// As text. Years before year 1 are written as C's unsigned numbers.
    pub fn show(self, style: Style) -> String {
        match style.form {
            Form::Era => with_micros(self.era_s(), style.micros),
            Form::Epoch if self.year < 1 => with_micros(self.era_s() - EPOCH_S, style.micros),
            Form::Epoch => with_micros(self.epoch_s(), style.micros),
            _ => self.readable(style),
        }
    }

    fn readable(self, style: Style) -> String {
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

    fn date(self, form: Form) -> String {
        match form {
            Form::Week => {
                let week = self.iso_week();
                format!("{}-W{:02}-{}", as_c(week.year), week.week, week.weekday)
            }
            Form::Ordinal => {
                let (year, day) = self.ordinal();
                format!("{}-{day:03}", as_c(year))
            }
            _ => {
                let (year, month, day) = self.gregorian();
                format!("{:04}-{month:02}-{day:02}", as_c(year))
            }
        }
    }

    /// As C's `ctime` writes the local time: `Wed Feb 28 12:30:00 2024`.
    pub fn show_like_ctime(self) -> String {
        let (year, month, day) = self.gregorian();
        let (hour, minute, second) = self.time_of_day();
        let weekday = weekday_abbreviation(self.iso_week().weekday % 7);
        let month = month_abbreviation(month);
        format!("{weekday} {month} {day:>2} {hour:02}:{minute:02}:{second:02} {year}")
    }
}

impl Duration {
    /// As text: `1 year  2 months  3 days 14706 seconds (4 hours 5 minutes 6
    /// seconds)`, with blanks where the reference has them.
    pub fn show(self) -> String {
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
const EPOCH_S: i64 = 62_135_596_800;

fn plural(amount: i64, unit: &str) -> String {
    format!("{unit}{}", if amount == 1 { "" } else { "s" })
}

fn with_micros(seconds: i64, micros: Option<u32>) -> String {
    micros.map_or_else(|| seconds.to_string(), |micros| format!("{seconds}.{micros:06}"))
}

fn as_c(year: i32) -> u32 {
    year.cast_unsigned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::Here;

    #[test]
    fn times_in_all_forms() {
        let here = Here { epoch_s: 1_709_123_400, utc_offset_s: 3600 };
        let time = Time::at(here);
        assert_eq!(time.show(Style::UTC), "2024-02-28 12:30:00Z");
        assert_eq!(time.show(Style::LOCAL), "2024-02-28 13:30:00 +01:00");
        assert_eq!(time.show(Style::UTC.form(Form::Ordinal)), "2024-059 12:30:00Z");
        assert_eq!(time.show(Style::UTC.form(Form::Week)), "2024-W09-3 12:30:00Z");
        assert_eq!(time.show(Style::UTC.form(Form::Epoch)), "1709123400");
        assert_eq!(time.show(Style::UTC.form(Form::Era)), "63844720200");
        assert_eq!(time.show_like_ctime(), "Wed Feb 28 13:30:00 2024");
        let micros = Style { micros: Some(7), ..Style::UTC };
        assert_eq!(time.show(micros), "2024-02-28 12:30:00.000007Z");
        assert_eq!(time.show(Style { time: false, ..Style::UTC }), "2024-02-28");
    }

    #[test]
    fn durations() {
        let shown = |text| Duration::parse(text).expect(text).show();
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
