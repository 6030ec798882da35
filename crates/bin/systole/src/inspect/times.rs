//! Reads and prints times, which are seconds since the epoch elsewhere.

use pcmk_types::time::{LocalClock, Time};

pub(crate) fn now_ms() -> i64 {
    host::now().wall.0.div_euclid(1_000_000)
}

pub(crate) fn now() -> i64 {
    now_ms().div_euclid(1000)
}

pub(crate) fn local(epoch_s: i64) -> Time {
    Time::at(local_clock(epoch_s))
}

/// The local date and time, in a form that [`parse`] reads.
pub(crate) fn show(epoch_s: i64) -> String {
    let time = local(epoch_s);
    let ((year, month, day), (hour, minute, second)) = (time.gregorian(), time.time_of_day());
    format!("{year}-{month:02}-{day:02} {hour:02}:{minute:02}:{second:02}")
}

/// Parses a TIME argument into seconds since the epoch. A time of day without a date means its
/// latest occurrence at or before `now`.
pub(crate) fn parse(text: &str, now: i64) -> Option<i64> {
    let text = text.trim();
    if text == "now" {
        return Some(now);
    }
    if let Some(span) = text.strip_suffix(" ago").or(text.strip_prefix('-')) {
        return Some(now - span_s(span)?);
    }
    // Shorter numbers are dates in ISO 8601.
    if let Some(Ok(epoch_s)) =
        text.strip_prefix('@').or(Some(text).filter(|it| it.len() > 8)).map(str::parse::<u32>)
    {
        return Some(epoch_s.into());
    }
    if text.find(':').is_some_and(|at| at <= 2) {
        let on_day_of = |time| absolute(&format!("{} {text}", show(time).split(' ').next()?), now);
        return on_day_of(now).filter(|time| *time <= now).or_else(|| on_day_of(now - 86_400));
    }
    absolute(text, now)
}

fn absolute(text: &str, now: i64) -> Option<i64> {
    // Pacemaker's parser ignores trailing text, which would turn "3:00 pm" into 03:00.
    if !text.chars().all(|c| c.is_ascii_digit() || "-:+. TZ".contains(c)) {
        return None;
    }
    // It would also ignore a time zone after a fraction of a second.
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let text = whole.to_owned() + fraction.trim_start_matches(|c: char| c.is_ascii_digit());
    // The second pass uses the UTC offset of that date, which may differ from today's.
    let near = |time| Time::parse(&text, local_clock(time)).ok().map(Time::epoch_s);
    near(near(now)?)
}

fn span_s(text: &str) -> Option<i64> {
    let (number, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit())?);
    let unit = Some(unit.trim()).filter(|unit| !unit.is_empty())?;
    let units =
        [("seconds", 1), ("minutes", 60), ("hours", 3600), ("days", 86_400), ("weeks", 604_800)];
    let (_, factor) = units.iter().find(|(name, _)| name.starts_with(unit))?;
    Some(i64::from(number.parse::<u16>().ok()?) * factor)
}

fn local_clock(epoch_s: i64) -> LocalClock {
    LocalClock { epoch_s, utc_offset_s: host::utc_offset_at(epoch_s) }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: i64 = 1_772_373_930;

    #[test]
    fn the_documented_forms_are_read() {
        for (text, ago) in [
            ("now", 0),
            ("10 minutes ago", 600),
            ("-2h", 7200),
            ("@1772373900", 30),
            ("1772373900", 30),
            ("2026-03-01T15:05:30.250+01:00", 0),
            (&show(NOW - 5), 5),
            (&show(NOW)[11..16], 30),
            (&show(NOW + 5)[11..], 86_395),
        ] {
            assert_eq!(parse(text, NOW), Some(NOW - ago), "{text}");
        }
    }

    #[test]
    fn anything_else_is_refused() {
        for text in ["", "soon", "3:00 pm", "25:00", "5 ago", "2 months ago", "2026-13-01"] {
            assert_eq!(parse(text, NOW), None, "{text}");
        }
    }
}
