//! The ranges of a `date_spec` [RULE-5], and the time at which its result changes [RULE-6].

use pcmk_types::codes::ReturnCode;
use pcmk_types::time::Time;

/// The attributes of a `date_spec`, in the order of evaluation.
pub(crate) const FIELD_NAMES: [&str; 11] = [
    "years",
    "months",
    "monthdays",
    "hours",
    "minutes",
    "seconds",
    "yeardays",
    "weekyears",
    "weeks",
    "weekdays",
    "moon",
];

/// Limits the search for the next change, because a `date_spec` may never change again.
const STEPS_MAX: usize = 64;
const DAY_S: i64 = 86_400;

#[derive(Default)]
pub(crate) struct DateSpec {
    limits: Vec<Limit>,
}

/// The inclusive range of one field.
struct Limit {
    /// An index into [`FIELD_NAMES`].
    field: usize,
    low: i64,
    high: i64,
}

impl DateSpec {
    /// Adds the range of a field. Fields are compared in the order in which they were added.
    pub(crate) fn limit(&mut self, field: usize, low: Option<i64>, high: Option<i64>) {
        let (low, high) = (low.unwrap_or(i64::MIN), high.unwrap_or(i64::MAX));
        self.limits.push(Limit { field, low, high });
    }

    /// Returns `OK`, or on which side of its range the first field that does not match is.
    pub(crate) fn compare(&self, time: Time) -> ReturnCode {
        let values = field_values(time);
        match self.limits.iter().find(|limit| !limit.matches(&values)) {
            None => ReturnCode::OK,
            Some(limit) if values[limit.field] < limit.low => ReturnCode::BEFORE_RANGE,
            Some(_) => ReturnCode::AFTER_RANGE,
        }
    }

    /// The next time with another result than `now`, or the time at which the search has ended.
    pub(crate) fn next_change(&self, now: Time) -> Time {
        let passes = |time| self.compare(time) == ReturnCode::OK;
        let (passes_now, mut time) = (passes(now), now);
        for _ in 0..STEPS_MAX {
            let values = field_values(time);
            let wait_s = |limit: &Limit| limit.wait_for_boundary_s(time, values[limit.field]);
            // One field can end a match, but all that do not match must change to begin one.
            let step_s = match passes_now {
                true => self.limits.iter().map(wait_s).min(),
                false => self.limits.iter().filter(|it| !it.matches(&values)).map(wait_s).max(),
            };
            time = time.plus_seconds(step_s.unwrap_or(DAY_S));
            if passes(time) != passes_now {
                break;
            }
        }
        time
    }
}

impl Limit {
    fn matches(&self, values: &[i64]) -> bool {
        (self.low..=self.high).contains(&values[self.field])
    }

    /// The seconds until the field, which has `value` at `time`, reaches a bound or starts again at 0.
    fn wait_for_boundary_s(&self, time: Time, value: i64) -> i64 {
        let (hour, minute, second) = time.time_of_day();
        let day_s = i64::from(hour) * 3600 + i64::from(minute) * 60 + i64::from(second);
        let (unit_s, count) = match FIELD_NAMES[self.field] {
            "hours" => (3600, 24),
            "minutes" => (60, 60),
            "seconds" => (1, 60),
            _ => return DAY_S - day_s,
        };
        let bounds = [self.low, self.high.saturating_add(1)];
        let next = bounds.into_iter().filter(|bound| *bound > value).fold(count, i64::min);
        (next - value) * unit_s - day_s % unit_s
    }
}

/// The fields of a time, in the order of [`FIELD_NAMES`].
fn field_values(time: Time) -> [i64; 11] {
    let (year, month, day) = time.gregorian();
    let (hour, minute, second) = time.time_of_day();
    let (_, year_day) = time.ordinal();
    let week = time.iso_week();
    [
        year.cast_unsigned().into(),
        month.into(),
        day.into(),
        hour.into(),
        minute.into(),
        second.into(),
        year_day.into(),
        week.year.cast_unsigned().into(),
        week.week.into(),
        week.weekday.into(),
        phase_of_the_moon(year, year_day).into(),
    ]
}

/// The phase from 0 (new moon) to 7, where 4 is the full moon. This is NetHack's approximation,
/// from the year's epact in the 19-year cycle and phases of about 22/6 days.
fn phase_of_the_moon(year: i32, year_day: u32) -> u32 {
    let golden = year.cast_unsigned() % 19 + 1;
    let epact = match (11 * golden + 18) % 30 {
        25 if golden > 11 => 26,
        24 => 25,
        other => other,
    };
    ((year_day + epact) * 6 + 11) % 177 / 22 % 8
}

#[cfg(test)]
mod tests {
    use pcmk_types::time::{LocalClock, TimeFormat};

    use super::*;

    /// [RULE-6] 2024-02-28 is a Wednesday.
    #[test]
    fn the_next_change_is_in_the_offset_of_the_time() {
        let business = [("hours", 9, 16), ("weekdays", 1, 5)];
        for (limits, now, expected) in [
            (&business[..], "2024-02-28 12:30:15Z", "2024-02-28 17:00:00Z"),
            (&business, "2024-02-28 12:30:15 +02:00", "2024-02-28 15:00:00Z"),
            (&business, "2024-02-28 17:00:00Z", "2024-02-29 09:00:00Z"),
            (&business, "2024-03-01 18:00:00Z", "2024-03-04 09:00:00Z"),
            (&[("hours", 0, 23), ("months", 2, 2)], "2024-02-28 12:00:00Z", "2024-03-01 00:00:00Z"),
            (&[("hours", 3, 3), ("seconds", 5, 9)], "2024-02-28 03:59:10Z", "2024-02-29 03:00:05Z"),
            (&[("minutes", 0, 14)], "2024-02-28 12:14:59Z", "2024-02-28 12:15:00Z"),
            // The search ends after `STEPS_MAX` days.
            (&[("years", 2005, 2005)], "2024-01-01 12:00:00Z", "2024-03-05 00:00:00Z"),
        ] {
            let mut spec = DateSpec::default();
            for (name, low, high) in limits {
                let field = FIELD_NAMES.iter().position(|it| it == name).unwrap();
                spec.limit(field, Some(*low), Some(*high));
            }
            let next = spec.next_change(Time::parse(now, LocalClock::default()).unwrap());
            assert_eq!(next.format(TimeFormat::UTC), expected, "{limits:?} {now}");
        }
    }

    #[test]
    fn moon() {
        // Full moon on 2024-02-24 and 2024-12-15, new moon on 2024-03-10.
        assert_eq!(phase_of_the_moon(2024, 55), 4);
        assert_eq!(phase_of_the_moon(2024, 350), 4);
        assert_eq!(phase_of_the_moon(2024, 71), 0);
    }
}
