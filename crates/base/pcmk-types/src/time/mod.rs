//! Dates, times and durations as Pacemaker reads and writes them.
//!
//! [`Time`] is a moment with the offset that it was given with, [`Duration`] an
//! amount by calendar units, [`Period`] a span between two moments. They are
//! read from ISO 8601 as `iso8601` takes it, with what it tolerates beside it;
//! `docs/spec/time.md` has the rules.
//!
//! There is no clock here: what the current time and the local offset are is
//! said by the caller ([`Here`]).
//!
//! ```
//! use pcmk_types::time::{Duration, Here, Style, Time};
//!
//! let here = Here { epoch_s: 0, utc_offset_s: 3600 };
//! let time = Time::parse("2024-W09-4 23:30:00 -02:00", here).unwrap();
//! assert_eq!(time.show(Style::UTC), "2024-03-01 01:30:00Z");
//! let later = time.plus(Duration::parse("P1MT30M").unwrap());
//! assert_eq!(later.show(Style::UTC), "2024-03-30 02:00:00Z");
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
pub use format::{Form, Style};
pub use period::Period;

/// The moment and the place in which a text is read: some forms leave out the
/// date or the offset.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Here {
    /// Seconds since 1970-01-01 UTC.
    pub epoch_s: i64,
    /// Seconds east of UTC of the local time zone at that moment.
    pub utc_offset_s: i32,
}
