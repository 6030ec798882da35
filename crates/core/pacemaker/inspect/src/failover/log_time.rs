//! The time at the beginning of a log line.

use std::fmt;

use pcmk_types::time::{days_before_month, month_abbreviation};

/// Log lines have no year, so dates are counted in a leap year, in which every date exists.
const LEAP_YEAR: i32 = 2000;

/// The time of a log line: milliseconds since the start of the year, in the node's local time.
///
/// `systole timeline` compares nodes across time zones and years, and stores milliseconds since the
/// epoch here instead. It uses only the order and the differences of such values.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogTime(pub u64);

impl LogTime {
    /// Parses `Dec 18 16:21:05` or `Dec 18 16:21:05.520` at the start of a line, and also returns
    /// the rest of the line.
    pub fn parse_prefix(line: &str) -> Option<(Self, &str)> {
        let mut words = line.trim_start().splitn(3, ' ');
        let month = words.next()?;
        let month = (1..=12).find(|number| month_abbreviation(*number) == month)?;
        // Days below ten are padded with a space.
        let (day, rest) = match (words.next()?, words.next()?) {
            ("", rest) => rest.split_once(' ')?,
            found => found,
        };
        let day: u64 = day.parse().ok().filter(|day| (1..=31).contains(day))?;
        let (clock, rest) = rest.split_once(' ')?;
        let (clock, fraction) = clock.split_once('.').unwrap_or((clock, ""));
        let mut parts = clock.split(':').map(|part| part.parse::<u64>().ok());
        let [hours, minutes, seconds] = [parts.next()??, parts.next()??, parts.next()??];
        if hours > 23 || minutes > 59 || seconds > 60 {
            return None;
        }
        let thousandths: String = fraction.chars().chain("000".chars()).take(3).collect();
        let days = days_before(month) + day - 1;
        let in_seconds = ((days * 24 + hours) * 60 + minutes) * 60 + seconds;
        Some((Self(in_seconds * 1000 + thousandths.parse::<u64>().ok()?), rest))
    }

    /// Milliseconds since the epoch if the log was written in `year`, and in UTC.
    pub fn epoch_ms_in_year(self, year: i32) -> i64 {
        let day = self.0 / 86_400_000;
        let lacks_leap_day = !pcmk_types::time::is_leap_year(year) && day >= days_before(3);
        let days: i64 =
            (1970..year).map(|year| i64::from(pcmk_types::time::days_in_year(year))).sum();
        (days - i64::from(lacks_leap_day)) * 86_400_000 + self.0.cast_signed()
    }

    /// The milliseconds since `earlier`, or 0 if that time is later.
    pub fn ms_since(self, earlier: Self) -> u64 {
        self.0.saturating_sub(earlier.0)
    }
}

/// Formats the time as in a log line.
impl fmt::Display for LogTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (seconds, ms) = (self.0 / 1000, self.0 % 1000);
        let days = seconds / 86_400;
        let month = (1..=12).rfind(|month| days_before(*month) <= days).unwrap_or(1);
        let day = days - days_before(month) + 1;
        let (hours, minutes) = (seconds / 3600 % 24, seconds / 60 % 60);
        let month = month_abbreviation(month);
        write!(f, "{month} {day:02} {hours:02}:{minutes:02}:{:02}.{ms:03}", seconds % 60)
    }
}

fn days_before(month: u32) -> u64 {
    days_before_month(month, LEAP_YEAR).unsigned_abs().into()
}
