//! The proleptic Gregorian calendar, in which years may be 0 or negative.

/// The length of each month in a common year.
const MONTH_LENGTHS: [i32; 12] = [31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];
/// The length of the 400-year cycle after which the calendar repeats.
const CYCLE_DAYS: i64 = 146_097;
const CYCLE_YEARS: i64 = 400;

/// The names of the months in the C locale.
pub const MONTH_NAMES: [&str; 12] = [
    "January",
    "February",
    "March",
    "April",
    "May",
    "June",
    "July",
    "August",
    "September",
    "October",
    "November",
    "December",
];
/// The names of the days of the week in the C locale, from Sunday.
pub const WEEKDAY_NAMES: [&str; 7] =
    ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"];

/// `Jan` for 1 to `Dec` for 12, and `???` for any other number.
pub fn month_abbreviation(month: u32) -> &'static str {
    abbreviation(&MONTH_NAMES, month.wrapping_sub(1))
}

/// `Sun` for 0 to `Sat` for 6, and `???` for any other number.
pub fn weekday_abbreviation(weekday: u32) -> &'static str {
    abbreviation(&WEEKDAY_NAMES, weekday)
}

fn abbreviation(names: &[&'static str], index: u32) -> &'static str {
    let name = usize::try_from(index).ok().and_then(|index| names.get(index).copied());
    name.map_or("???", |name| &name[..3])
}

pub fn is_leap_year(year: i32) -> bool {
    year % 4 == 0 && (year % 100 != 0 || year % 400 == 0)
}

pub fn days_in_year(year: i32) -> i32 {
    365 + i32::from(is_leap_year(year))
}

/// The length of month 1 to 12, and 0 for any other number.
pub fn days_in_month(month: u32, year: i32) -> i32 {
    let index = usize::try_from(month).unwrap_or(0).wrapping_sub(1);
    let days = MONTH_LENGTHS.get(index).copied().unwrap_or(0);
    days + i32::from(month == 2 && is_leap_year(year))
}

/// The number of days in the year before the first day of a month.
pub fn days_before_month(month: u32, year: i32) -> i32 {
    (1..month.min(13)).map(|before| days_in_month(before, year)).sum()
}

/// Days between 0001-01-01 and the first of January of a year.
pub(crate) fn days_before_year(year: i32) -> i64 {
    let past = i64::from(year) - 1;
    past * 365 + past.div_euclid(4) - past.div_euclid(100) + past.div_euclid(400)
}

/// Converts days since 0001-01-01 to a year and a day of that year, counted from 1. The result
/// saturates at the first and last day that an `i32` year can represent.
pub(crate) fn year_and_day(day: i64) -> (i32, i32) {
    let cycles = day.div_euclid(CYCLE_DAYS);
    let day_of_cycle = day.rem_euclid(CYCLE_DAYS);
    let (year, day_of_year) = (0..=1)
        .rev()
        .find_map(|correction| year_in_cycle(day_of_cycle, correction))
        .unwrap_or((1, 0));
    let year = cycles.saturating_mul(CYCLE_YEARS).saturating_add(year);
    match i32::try_from(year) {
        Ok(year) => (year, day_of_year + 1),
        Err(_) if year > 0 => (i32::MAX, days_in_year(i32::MAX)),
        Err(_) => (i32::MIN, 1),
    }
}

/// The year and the zero-based day for a day of a 400-year cycle, or `None` if the estimate of the
/// year is wrong. The estimate ignores leap days and can be one too high, so the caller tries a
/// `correction` of 1 and of 0.
fn year_in_cycle(day_of_cycle: i64, correction: i64) -> Option<(i64, i32)> {
    let year = day_of_cycle / 365 + 1 - correction;
    let start = days_before_year(i32::try_from(year).ok()?);
    let day_of_year = i32::try_from(day_of_cycle - start).ok()?;
    let length = days_in_year(i32::try_from(year).ok()?);
    (0..length).contains(&day_of_year).then_some((year, day_of_year))
}

/// The weekday of January 1, from 1 for Monday to 7 for Sunday. The divisions truncate towards 0 as
/// in Pacemaker, so the result may be 0 or negative before year 1.
pub(crate) fn weekday_of_january_1(year: i32) -> i32 {
    let past = year.saturating_sub(1);
    let (centuries, years) = (past / 100, past % 100);
    1 + (centuries % 4 * 5 + years + years / 4) % 7
}

/// 52 or 53: a year has as many ISO weeks as Thursdays.
pub(crate) fn weeks_in_year(year: i32) -> i32 {
    let first = weekday_of_january_1(year);
    52 + i32::from(first == 4 || (first == 3 && is_leap_year(year)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn days_and_years_are_inverse() {
        for year in (-2000..4000).chain([i32::MIN + 400, i32::MAX]) {
            let first = days_before_year(year);
            assert_eq!(year_and_day(first), (year, 1));
            let last = first + i64::from(days_in_year(year)) - 1;
            assert_eq!(year_and_day(last), (year, days_in_year(year)));
        }
        assert_eq!(year_and_day(i64::MAX / 2), (i32::MAX, 365));
        assert_eq!(year_and_day(i64::MIN / 2), (i32::MIN, 1));
    }

    #[test]
    fn days_since_1970() {
        for (days, date) in [
            (0, (1970, 1, 1)),
            (-1, (1969, 12, 31)),
            (58, (1970, 2, 28)),
            (59, (1970, 3, 1)),
            (11_016, (2000, 2, 29)),
            (19_675, (2023, 11, 14)),
            (20_778, (2026, 11, 21)),
            (24_855, (2038, 1, 19)),
        ] {
            assert_eq!(crate::time::Time::from_epoch(days * 86_400).gregorian(), date, "{days}");
        }
    }

    #[test]
    fn abbreviations() {
        assert_eq!([0, 1, 12, 13].map(month_abbreviation), ["???", "Jan", "Dec", "???"]);
        assert_eq!([0, 6, 7].map(weekday_abbreviation), ["Sun", "Sat", "???"]);
    }

    #[test]
    fn weeks() {
        assert_eq!(weekday_of_january_1(2024), 1);
        assert_eq!(weekday_of_january_1(1), 1);
        for (year, weeks) in
            [(2004, 53), (2009, 53), (2015, 53), (2020, 53), (2024, 52), (2026, 53)]
        {
            assert_eq!(weeks_in_year(year), weeks, "{year}");
        }
    }

    #[test]
    fn months() {
        assert_eq!(days_in_month(2, 2000), 29);
        assert_eq!(days_in_month(2, 1900), 28);
        assert_eq!((days_in_month(0, 1), days_in_month(13, 1)), (0, 0));
        assert_eq!(days_before_month(13, 2024), 366);
    }
}
