//! `cib-last-written`: the time of day, as people write it.

use sansio::Now;

const DAYS: [&str; 7] = ["Thu", "Fri", "Sat", "Sun", "Mon", "Tue", "Wed"];
const MONTHS: [&str; 12] =
    ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];
const DAY_S: i64 = 86_400;

/// Local time in the form of `ctime(3)`, without a line end.
pub(crate) fn stamp(now: Now) -> String {
    let seconds = now.wall.0.div_euclid(1_000_000_000) + i64::from(now.utc_offset_s);
    let (day, second) = (seconds.div_euclid(DAY_S), seconds.rem_euclid(DAY_S));
    let (year, month, of_month) = civil(day);
    let weekday = DAYS[usize::try_from(day.rem_euclid(7)).unwrap_or(0)];
    let month = MONTHS[usize::try_from(month - 1).unwrap_or(0)];
    let (hour, minute, second) = (second / 3600, second / 60 % 60, second % 60);
    format!("{weekday} {month} {of_month:2} {hour:02}:{minute:02}:{second:02} {year}")
}

/// Year, month and day of the Gregorian calendar for a day counted from
/// 1970-01-01: eras of 400 years, years that begin in March.
fn civil(day: i64) -> (i64, i64, i64) {
    let shifted = day + 719_468;
    let (era, of_era) = (shifted.div_euclid(146_097), shifted.rem_euclid(146_097));
    let year_of_era = (of_era - of_era / 1460 + of_era / 36_524 - of_era / 146_096) / 365;
    let of_year = of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
    let month_from_march = (5 * of_year + 2) / 153;
    let of_month = of_year - (153 * month_from_march + 2) / 5 + 1;
    let month = if month_from_march < 10 { month_from_march + 3 } else { month_from_march - 9 };
    (year_of_era + era * 400 + i64::from(month <= 2), month, of_month)
}

#[cfg(test)]
mod tests {
    use super::*;
    use sansio::{Mono, Wall};

    #[test]
    fn as_ctime_writes_it() {
        let at = |seconds: i64, utc_offset_s| {
            stamp(Now { mono: Mono(0), wall: Wall(seconds * 1_000_000_000), utc_offset_s })
        };
        assert_eq!(at(0, 0), "Thu Jan  1 00:00:00 1970");
        assert_eq!(at(1_795_878_688, 0), "Sat Nov 28 15:11:28 2026");
        assert_eq!(at(951_782_400, -3600), "Mon Feb 28 23:00:00 2000");
        assert_eq!(at(951_782_400, 3600), "Tue Feb 29 01:00:00 2000");
        assert_eq!(at(4_107_542_399, 0), "Sun Feb 28 23:59:59 2100");
        assert_eq!(at(-1, 0), "Wed Dec 31 23:59:59 1969");
    }
}
