//! Moments, and arithmetic on them.

use std::cmp::Ordering;

use crate::time::calendar::{
    days_before_month, days_before_year, days_in_month, days_in_year, january_first, weeks_in_year,
    year_and_day,
};
use crate::time::{Duration, Here};

/// Seconds of a day.
pub(crate) const DAY_S: i64 = 86_400;

/// A moment by its date, its time of day, and the offset from UTC that both
/// are in.
///
/// Moments are ordered by when they are, whatever their offsets
/// ([`Time::compare`]); `==` asks whether they are written alike.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Time {
    pub(crate) year: i32,
    /// Day of the year from 1. May be 366 in a short year after years were
    /// added, until something else is.
    pub(crate) day: i32,
    /// Second of the day.
    pub(crate) second: i32,
    /// Seconds east of UTC.
    pub(crate) offset_s: i32,
}

/// A date by year, week and day of the week as ISO 8601 counts them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IsoWeek {
    /// The year that the week belongs to.
    pub year: i32,
    /// From 1.
    pub week: u32,
    /// 1 is Monday, 7 Sunday.
    pub weekday: u32,
}

impl Time {
    /// A moment by the clock, in local time. Seconds of the offset are dropped.
    pub fn at(here: Here) -> Self {
        let offset_s = here.utc_offset_s / 60 * 60;
        let local = here.epoch_s.saturating_add(i64::from(here.utc_offset_s));
        let (year, day) = year_and_day(days_before_year(1970) + local.div_euclid(DAY_S));
        Self { year, day, second: small(local.rem_euclid(DAY_S)), offset_s }
    }

    /// A moment in UTC, in seconds since 1970.
    pub fn from_epoch(epoch_s: i64) -> Self {
        Self::at(Here { epoch_s, utc_offset_s: 0 })
    }

    /// Seconds since 1970-01-01 UTC.
    pub fn epoch_s(self) -> i64 {
        self.utc_s() - days_before_year(1970) * DAY_S
    }

    /// Seconds since the beginning of year 1, in UTC; earlier years count nothing.
    pub fn era_s(self) -> i64 {
        let utc = self.utc();
        let years = if utc.year > 0 { days_before_year(utc.year) } else { 0 };
        let days = i64::from(utc.day - 1).max(0);
        (years + days) * DAY_S + i64::from(utc.second)
    }

    /// The same moment, written in UTC.
    pub fn utc(self) -> Self {
        match self.offset_s {
            0 => self,
            offset => Self { offset_s: 0, ..self.plus_seconds(-i64::from(offset)) },
        }
    }

    /// Earlier or later, as moments.
    pub fn compare(self, other: Self) -> Ordering {
        let key = |time: Self| {
            let utc = time.utc();
            (utc.year, utc.day, utc.second)
        };
        key(self).cmp(&key(other))
    }

    /// Year, month and day of the month, both from 1. Year 0 has no months: the
    /// day is that of the year then, as in the reference.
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

    /// The date by week.
    pub fn iso_week(self) -> IsoWeek {
        let first = january_first(self.year);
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

    /// Later by a duration: first its years, then months, days, seconds. A day
    /// of the month that is not there becomes the last one.
    pub fn plus(self, duration: Duration) -> Self {
        self.plus_years(i64::from(duration.years))
            .plus_months(i64::from(duration.months))
            .plus_days(i64::from(duration.days))
            .plus_seconds(i64::from(duration.seconds))
    }

    /// Earlier by a duration, in the same order.
    pub fn minus(self, duration: Duration) -> Self {
        let earlier = self.plus_years(-i64::from(duration.years));
        let earlier = match duration.months {
            0 => earlier,
            months => earlier.plus_months(-i64::from(months)),
        };
        earlier.plus_days(-i64::from(duration.days)).plus_seconds(-i64::from(duration.seconds))
    }

    /// The same day of another year. The 366th day stays one, until days or
    /// months are added.
    pub fn plus_years(self, years: i64) -> Self {
        Self { year: bounded(i64::from(self.year).saturating_add(years)), ..self }
    }

    /// The same day of another month, or its last.
    pub fn plus_months(self, months: i64) -> Self {
        if self.day > days_in_year(self.year) && months >= 0 {
            // The reference counts the months of such a day from a thirteenth,
            // which no other follows.
            return Self { day: days_in_year(self.year), ..self };
        }
        let (month, day) = self.month_and_day();
        let total = i64::from(self.year) * 12 + i64::from(month) - 1 + months;
        let year = bounded(total.div_euclid(12));
        let month = unsigned(small(total.rem_euclid(12))) + 1;
        let day = days_before_month(month, year) + day.min(days_in_month(month, year));
        Self { year, day, ..self }
    }

    /// Weeks of seven days.
    pub fn plus_weeks(self, weeks: i64) -> Self {
        self.plus_days(weeks.saturating_mul(7))
    }

    /// Days, over the bounds of years.
    pub fn plus_days(self, days: i64) -> Self {
        let day = days_before_year(self.year) + i64::from(self.day) - 1;
        let (year, day) = year_and_day(day.saturating_add(days));
        Self { year, day, ..self }
    }

    /// Hours of 3,600 seconds.
    pub fn plus_hours(self, hours: i64) -> Self {
        self.plus_seconds(hours.saturating_mul(3600))
    }

    /// Minutes of 60 seconds.
    pub fn plus_minutes(self, minutes: i64) -> Self {
        self.plus_seconds(minutes.saturating_mul(60))
    }

    /// Seconds, over the bounds of days; there are no leap seconds.
    pub fn plus_seconds(self, seconds: i64) -> Self {
        let total = i64::from(self.second).saturating_add(seconds);
        let time = Self { second: small(total.rem_euclid(DAY_S)), ..self };
        time.plus_days(total.div_euclid(DAY_S))
    }

    /// Whether such a day and second exist.
    pub(crate) fn exists(self) -> bool {
        (1..=days_in_year(self.year)).contains(&self.day)
            && (0..DAY_S).contains(&i64::from(self.second))
    }

    fn utc_s(self) -> i64 {
        let day = days_before_year(self.year) + i64::from(self.day) - 1;
        day * DAY_S + i64::from(self.second) - i64::from(self.offset_s)
    }

    /// The day behind a short year is the first of a thirteenth month.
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

fn bounded(value: i64) -> i32 {
    i32::try_from(value).unwrap_or(if value < 0 { i32::MIN } else { i32::MAX })
}

/// For what is known to be small.
fn small(value: i64) -> i32 {
    debug_assert!(i32::try_from(value).is_ok());
    bounded(value)
}

fn unsigned(value: i32) -> u32 {
    value.unsigned_abs()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::Style;

    fn time(text: &str) -> Time {
        Time::parse(text, Here::default()).expect(text)
    }

    #[test]
    fn months_keep_the_day_or_take_the_last() {
        let shown = |time: Time| time.show(Style::UTC);
        assert_eq!(shown(time("2024-01-31").plus_months(1)), "2024-02-29 00:00:00Z");
        assert_eq!(shown(time("2024-01-31").plus_months(-11)), "2023-02-28 00:00:00Z");
        assert_eq!(shown(time("2024-12-31").plus_months(1)), "2025-01-31 00:00:00Z");
        let leap = time("2024-366").plus_years(1);
        assert_eq!(shown(leap.plus_days(0)), "2026-01-01 00:00:00Z");
        assert_eq!(shown(leap.plus_months(-1)), "2025-12-01 00:00:00Z");
        assert_eq!(shown(leap.plus_months(1)), "2025-12-31 00:00:00Z");
    }

    #[test]
    fn seconds_pass_days_and_years() {
        let new_year = time("2023-12-31 23:59:59Z").plus_seconds(1);
        assert_eq!(new_year.show(Style::UTC), "2024-01-01 00:00:00Z");
        assert_eq!(new_year.plus_seconds(-1).epoch_s(), 1_704_067_199);
        assert_eq!(Time::from_epoch(0).era_s(), 62_135_596_800);
        assert_eq!(time("2024-01-01 12:00:00Z").plus_hours(12).second, 0);
    }

    #[test]
    fn moments_compare_in_utc() {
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
                    let _ = moved.show(Style::UTC);
                }
            }
        }
    }
}
