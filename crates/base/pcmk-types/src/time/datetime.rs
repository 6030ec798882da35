//! Points in time, and calendar arithmetic on them.

use std::cmp::Ordering;

use crate::time::calendar::{
    days_before_month, days_before_year, days_in_month, days_in_year, weekday_of_january_1,
    weeks_in_year, year_and_day,
};
use crate::time::{Duration, LocalClock};

pub(crate) const DAY_S: i64 = 86_400;

/// A point in time, stored as a local date, a local time of day and their offset from UTC.
///
/// [`Time::compare`] orders instants regardless of their offsets, whereas `==` also requires the
/// same offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Time {
    pub(crate) year: i32,
    /// The day of the year, from 1. After [`Time::plus_years`] it can be 366 in a common year,
    /// until the next addition normalizes it.
    pub(crate) day: i32,
    /// Seconds since midnight.
    pub(crate) second: i32,
    /// Seconds east of UTC.
    pub(crate) offset_s: i32,
}

/// An ISO 8601 week date.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IsoWeek {
    /// The year that the week belongs to. Around January 1 it can differ from the calendar year.
    pub year: i32,
    /// The week number, from 1.
    pub week: u32,
    /// 1 is Monday, 7 Sunday.
    pub weekday: u32,
}

impl Time {
    /// The clock's time in its local time zone. The stored offset is truncated to whole minutes.
    pub fn at(clock: LocalClock) -> Self {
        let offset_s = clock.utc_offset_s / 60 * 60;
        let local = clock.epoch_s.saturating_add(i64::from(clock.utc_offset_s));
        let (year, day) = year_and_day(days_before_year(1970) + local.div_euclid(DAY_S));
        Self { year, day, second: exact_i32(local.rem_euclid(DAY_S)), offset_s }
    }

    /// The UTC time for a number of seconds since 1970.
    pub fn from_epoch(epoch_s: i64) -> Self {
        Self::at(LocalClock { epoch_s, utc_offset_s: 0 })
    }

    /// Seconds since 1970-01-01 UTC.
    pub fn epoch_s(self) -> i64 {
        self.utc_s() - days_before_year(1970) * DAY_S
    }

    /// Seconds since 0001-01-01 UTC. For an earlier time, only the day of the year and the time of
    /// day count.
    pub fn era_s(self) -> i64 {
        let utc = self.utc();
        let years = if utc.year > 0 { days_before_year(utc.year) } else { 0 };
        let days = i64::from(utc.day - 1).max(0);
        (years + days) * DAY_S + i64::from(utc.second)
    }

    /// The same instant with offset 0.
    pub fn utc(self) -> Self {
        match self.offset_s {
            0 => self,
            offset => Self { offset_s: 0, ..self.plus_seconds(-i64::from(offset)) },
        }
    }

    /// Compares two instants, regardless of their offsets.
    pub fn compare(self, other: Self) -> Ordering {
        let key = |time: Self| {
            let utc = time.utc();
            (utc.year, utc.day, utc.second)
        };
        key(self).cmp(&key(other))
    }

    /// The year, month and day of the month, the last two from 1. As in Pacemaker, year 0 gives
    /// month 0 and the day of the year.
    pub fn gregorian(self) -> (i32, u32, u32) {
        if self.year == 0 {
            return (0, 0, unsigned(self.day));
        }
        let (month, day) = self.month_and_day();
        (self.year, month, unsigned(day))
    }

    /// Year, and day of the year from 1.
    pub fn ordinal(self) -> (i32, u32) {
        (self.year, unsigned(self.day))
    }

    /// Hour, minute, second.
    pub fn time_of_day(self) -> (u32, u32, u32) {
        let second = unsigned(self.second);
        (second / 3600, second / 60 % 60, second % 60)
    }

    /// Seconds east of UTC.
    pub fn offset_s(self) -> i32 {
        self.offset_s
    }

    pub fn iso_week(self) -> IsoWeek {
        let first = weekday_of_january_1(self.year);
        let weekday = (self.day + first - 2).rem_euclid(7) + 1;
        let week = (self.day + 6 - weekday + first) / 7 - i32::from(first > 4);
        let (year, week) = if week < 1 {
            let year = self.year.saturating_sub(1);
            (year, weeks_in_year(year))
        } else if week > weeks_in_year(self.year) {
            (self.year.saturating_add(1), 1)
        } else {
            (self.year, week)
        };
        IsoWeek { year, week: unsigned(week), weekday: unsigned(weekday) }
    }

    /// Adds a duration in the order years, months, days, seconds. If the resulting month does not
    /// have the day, its last day is used.
    pub fn plus(self, duration: Duration) -> Self {
        self.plus_years(i64::from(duration.years))
            .plus_months(i64::from(duration.months))
            .plus_days(i64::from(duration.days))
            .plus_seconds(i64::from(duration.seconds))
    }

    /// Subtracts a duration, in the same order as [`Self::plus`].
    pub fn minus(self, duration: Duration) -> Self {
        let earlier = self.plus_years(-i64::from(duration.years));
        let earlier = match duration.months {
            0 => earlier,
            months => earlier.plus_months(-i64::from(months)),
        };
        earlier.plus_days(-i64::from(duration.days)).plus_seconds(-i64::from(duration.seconds))
    }

    /// Adds years and keeps the day of the year. Day 366 remains 366 even in a common year, until
    /// days or months are added.
    pub fn plus_years(self, years: i64) -> Self {
        Self { year: saturating_i32(i64::from(self.year).saturating_add(years)), ..self }
    }

    /// Adds months and keeps the day of the month, or uses the last day if the month is shorter.
    pub fn plus_months(self, months: i64) -> Self {
        if self.day > days_in_year(self.year) && months >= 0 {
            // [TIME-11] Pacemaker puts day 366 of a common year in a thirteenth month, and cannot
            // count forwards from there.
            return Self { day: days_in_year(self.year), ..self };
        }
        let (month, day) = self.month_and_day();
        let total = i64::from(self.year) * 12 + i64::from(month) - 1 + months;
        let year = saturating_i32(total.div_euclid(12));
        let month = unsigned(exact_i32(total.rem_euclid(12))) + 1;
        let day = days_before_month(month, year) + day.min(days_in_month(month, year));
        Self { year, day, ..self }
    }

    pub fn plus_weeks(self, weeks: i64) -> Self {
        self.plus_days(weeks.saturating_mul(7))
    }

    pub fn plus_days(self, days: i64) -> Self {
        let day = days_before_year(self.year) + i64::from(self.day) - 1;
        let (year, day) = year_and_day(day.saturating_add(days));
        Self { year, day, ..self }
    }

    pub fn plus_hours(self, hours: i64) -> Self {
        self.plus_seconds(hours.saturating_mul(3600))
    }

    pub fn plus_minutes(self, minutes: i64) -> Self {
        self.plus_seconds(minutes.saturating_mul(60))
    }

    /// Adds seconds, with a carry into the date. Leap seconds are ignored.
    pub fn plus_seconds(self, seconds: i64) -> Self {
        let total = i64::from(self.second).saturating_add(seconds);
        let time = Self { second: exact_i32(total.rem_euclid(DAY_S)), ..self };
        time.plus_days(total.div_euclid(DAY_S))
    }

    /// Whether the day of the year and the time of day are in range.
    pub(crate) fn is_valid(self) -> bool {
        (1..=days_in_year(self.year)).contains(&self.day)
            && (0..DAY_S).contains(&i64::from(self.second))
    }

    fn utc_s(self) -> i64 {
        let day = days_before_year(self.year) + i64::from(self.day) - 1;
        day * DAY_S + i64::from(self.second) - i64::from(self.offset_s)
    }

    /// The month and the day of the month. Day 366 of a common year is day 1 of month 13.
    fn month_and_day(self) -> (u32, i32) {
        let mut left = self.day;
        for month in 1..=12 {
            let length = days_in_month(month, self.year);
            if left <= length {
                return (month, left);
            }
            left -= length;
        }
        (13, left)
    }
}

fn saturating_i32(value: i64) -> i32 {
    i32::try_from(value).unwrap_or(if value < 0 { i32::MIN } else { i32::MAX })
}

/// Converts a value that the caller has already reduced to the range of `i32`.
fn exact_i32(value: i64) -> i32 {
    debug_assert!(i32::try_from(value).is_ok());
    saturating_i32(value)
}

fn unsigned(value: i32) -> u32 {
    value.unsigned_abs()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::TimeFormat;

    fn time(text: &str) -> Time {
        Time::parse(text, LocalClock::default()).expect(text)
    }

    #[test]
    fn months_keep_the_day_or_take_the_last() {
        let shown = |time: Time| time.format(TimeFormat::UTC);
        assert_eq!(shown(time("2024-01-31").plus_months(1)), "2024-02-29 00:00:00Z");
        assert_eq!(shown(time("2024-01-31").plus_months(-11)), "2023-02-28 00:00:00Z");
        assert_eq!(shown(time("2024-12-31").plus_months(1)), "2025-01-31 00:00:00Z");
        let leap = time("2024-366").plus_years(1);
        assert_eq!(shown(leap.plus_days(0)), "2026-01-01 00:00:00Z");
        assert_eq!(shown(leap.plus_months(-1)), "2025-12-01 00:00:00Z");
        assert_eq!(shown(leap.plus_months(1)), "2025-12-31 00:00:00Z");
    }

    #[test]
    fn added_seconds_carry_into_days_and_years() {
        let new_year = time("2023-12-31 23:59:59Z").plus_seconds(1);
        assert_eq!(new_year.format(TimeFormat::UTC), "2024-01-01 00:00:00Z");
        assert_eq!(new_year.plus_seconds(-1).epoch_s(), 1_704_067_199);
        assert_eq!(Time::from_epoch(0).era_s(), 62_135_596_800);
        assert_eq!(time("2024-01-01 12:00:00Z").plus_hours(12).second, 0);
    }

    #[test]
    fn times_are_compared_in_utc() {
        let east = time("2024-01-01 01:00:00 +02:00");
        assert_eq!(east.compare(time("2023-12-31 23:00:00Z")), Ordering::Equal);
        assert_eq!(east.compare(time("2024-01-01")), Ordering::Less);
        assert_eq!(east.utc().gregorian(), (2023, 12, 31));
    }

    #[test]
    fn nothing_overflows() {
        let last = Time { year: i32::MAX, day: 365, second: 86_399, offset_s: -86_400 };
        let first = Time { year: i32::MIN, day: 1, second: 0, offset_s: 86_400 };
        for time in [last, first] {
            for change in [i64::MIN, i64::MAX, -1, 1] {
                for moved in [
                    time.plus_years(change),
                    time.plus_days(change),
                    time.plus_weeks(change),
                    time.plus_seconds(change),
                    time.plus_hours(change),
                    time.plus_months(change.clamp(-1 << 33, 1 << 33)),
                ] {
                    let _ = (moved.utc(), moved.epoch_s(), moved.era_s(), moved.iso_week());
                    let _ = moved.format(TimeFormat::UTC);
                }
            }
        }
    }
}
