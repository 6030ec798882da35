//! Parses environment files, /etc/hosts and TIME arguments.
//!
//! The fuzz targets include this file, so it uses nothing else from its crate.

use std::collections::BTreeMap;
use std::net::IpAddr;

use pcmk_types::time::{LocalClock, Time};

/// Returns the local clock at a number of seconds since the epoch.
type TimeZone = fn(i64) -> LocalClock;

pub(super) fn environment(text: &str) -> BTreeMap<String, String> {
    let assignments = text.split(['\n', '\r']).filter_map(|line| {
        let (name, value) = line.trim().trim_start_matches("export ").split_once('=')?;
        let value = value.split(" #").next()?.split("\t#").next()?.trim().trim_matches(['"', '\'']);
        Some((name.trim().to_owned(), value.to_owned()))
    });
    assignments.collect()
}

/// The first address of `name` in the text of /etc/hosts.
pub(super) fn host_address(text: &str, name: &str) -> Option<IpAddr> {
    text.split(['\n', '\r']).find_map(|line| {
        let mut words = line.split('#').next()?.split_whitespace();
        let address: IpAddr = words.next()?.parse().ok()?;
        words.any(|word| word.eq_ignore_ascii_case(name)).then_some(address)
    })
}

pub(super) fn format_time(time: Time) -> String {
    let ((year, month, day), (hour, minute, second)) = (time.gregorian(), time.time_of_day());
    format!("{year}-{month:02}-{day:02} {hour:02}:{minute:02}:{second:02}")
}

/// Parses a TIME argument into seconds since the epoch. A time of day without a date means its
/// latest occurrence at or before `now`.
pub(super) fn time(text: &str, now: i64, local_clock: TimeZone) -> Option<i64> {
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
        let on_day_of = |time| {
            let day = format_time(Time::at(local_clock(time)));
            absolute(&format!("{} {text}", day.split(' ').next()?), now, local_clock)
        };
        return on_day_of(now).filter(|time| *time <= now).or_else(|| on_day_of(now - 86_400));
    }
    absolute(text, now, local_clock)
}

fn absolute(text: &str, now: i64, local_clock: TimeZone) -> Option<i64> {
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
