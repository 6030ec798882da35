//! Reads and prints times, which are seconds since the epoch elsewhere.

use pcmk_types::time::{LocalClock, Time};

use super::syntax;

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
    syntax::format_time(local(epoch_s))
}

/// Parses a TIME argument in the local time zone.
pub(crate) fn parse(text: &str, now: i64) -> Option<i64> {
    syntax::time(text, now, local_clock)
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
