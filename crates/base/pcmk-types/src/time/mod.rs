//! Dates, times and durations as Pacemaker parses and prints them.
//!
//! [`Time`] is a point in time with a UTC offset, [`Duration`] an amount in calendar units, and
//! [`Period`] the span between two times. The parsers accept the same ISO 8601 forms and deviations
//! as Pacemaker's `iso8601` tool; `docs/spec/time.md` specifies them.
//!
//! This module reads no clock. The caller passes the current time and the local UTC offset as a
//! [`LocalClock`].
//!
//! ```
//! use pcmk_types::time::{Duration, LocalClock, Time, TimeFormat};
//!
//! let clock = LocalClock { epoch_s: 0, utc_offset_s: 3600 };
//! let time = Time::parse("2024-W09-4 23:30:00 -02:00", clock).unwrap();
//! assert_eq!(time.format(TimeFormat::UTC), "2024-03-01 01:30:00Z");
//! let later = time.plus(Duration::parse("P1MT30M").unwrap());
//! assert_eq!(later.format(TimeFormat::UTC), "2024-03-30 02:00:00Z");
//! ```

mod calendar;
mod datetime;
mod duration;
mod error;
mod format;
mod parse;
mod period;
mod scan;

pub use calendar::{
    MONTH_NAMES, WEEKDAY_NAMES, days_before_month, days_in_month, days_in_year, is_leap_year,
    month_abbreviation, weekday_abbreviation,
};
pub use datetime::{IsoWeek, Time};
pub use duration::Duration;
pub use error::ParseError;
pub use format::{DateFormat, TimeFormat};
pub use period::Period;

/// A reading of the wall clock with the local UTC offset. Parsers use it when the input omits the
/// date or the offset.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LocalClock {
    /// Seconds since 1970-01-01 UTC.
    pub epoch_s: i64,
    /// The offset of the local time zone at that time, in seconds east of UTC.
    pub utc_offset_s: i32,
}
