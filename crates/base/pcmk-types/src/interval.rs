//! Intervals and timeouts: `10`, `10s`, `5min`, `100 ms`, `PT5M`.

use crate::Duration;
use crate::scan::is_space;

/// Units by what they begin with, the first that fits counts: what one is, in
/// milliseconds, and what of it is one millisecond.
const UNITS: [(&str, i64, i64); 5] =
    [("s", 1000, 1), ("ms", 1, 1), ("us", 1, 1000), ("m", 60_000, 1), ("h", 3_600_000, 1)];

/// Milliseconds of a whole number with a unit, seconds without one. Decimals
/// are dropped, units matched by their beginning without case, as the
/// reference does; too large amounts become the largest.
///
/// `None` for negative numbers, other units and what is no number.
pub fn milliseconds(text: &str) -> Option<i64> {
    let text = text.trim_start_matches(is_space);
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    let behind = unsigned.trim_start_matches(|c: char| c.is_ascii_digit());
    let digits = &unsigned[..unsigned.len() - behind.len()];
    if digits.is_empty() {
        return None;
    }
    let number: i64 = digits.parse().unwrap_or(i64::MAX);
    if text.starts_with('-') && number != 0 {
        return None;
    }
    let unit = behind.trim_start_matches(|c: char| c.is_ascii_digit() || c == '.');
    let unit = unit.trim_start_matches(is_space);
    let begins = |name: &str| {
        unit.get(..name.len()).is_some_and(|beginning| beginning.eq_ignore_ascii_case(name))
    };
    let (_, factor, divisor) =
        if unit.is_empty() { UNITS[0] } else { *UNITS.iter().find(|(name, ..)| begins(name))? };
    Some(number.checked_mul(factor).map_or(i64::MAX, |amount| amount / divisor))
}

/// Milliseconds of an interval: as [`milliseconds`], or an ISO 8601 duration;
/// at most the largest number of 32 bits. `None` for what is neither.
pub fn interval_ms(text: &str) -> Option<u32> {
    let amount = if text.starts_with('P') {
        let seconds = Duration::parse(text).ok()?.interval_s();
        seconds.min(i64::from(u32::MAX / 1000)) * 1000
    } else {
        milliseconds(text)?
    };
    (amount >= 0).then(|| u32::try_from(amount).unwrap_or(u32::MAX))
}

/// The cluster option `stonith-watchdog-timeout` in milliseconds, given sbd's watchdog timeout.
/// 0 disables watchdog fencing. As in Pacemaker, a negative or invalid value means twice sbd's
/// timeout.
pub fn stonith_watchdog_ms(text: &str, sbd_ms: u32) -> u32 {
    interval_ms(text.trim()).unwrap_or(sbd_ms.saturating_mul(2))
}

/// An interval for people: `1d2h3m4.005s`, `10ms`, `0s`.
pub fn readable(interval_ms: impl Into<u64>) -> String {
    let mut text = String::new();
    let mut left: u64 = interval_ms.into();
    for (unit, length) in [("d", 86_400_000), ("h", 3_600_000), ("m", 60_000)] {
        if left >= length {
            text.push_str(&format!("{}{unit}", left / length));
            left %= length;
        }
    }
    match (left / 1000, left % 1000) {
        (0, 0) if text.is_empty() => text.push_str("0s"),
        (0, 0) => {}
        (0, ms) => text.push_str(&format!("{ms}ms")),
        (s, 0) => text.push_str(&format!("{s}s")),
        (s, ms) => text.push_str(&format!("{s}.{ms:03}s")),
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn units() {
        for (text, ms) in [
            ("10", 10_000),
            (" 10s", 10_000),
            ("10 seconds", 10_000),
            ("5min", 300_000),
            ("5M", 300_000),
            ("5Months", 300_000),
            ("100ms", 100),
            ("2500us", 2),
            ("1hr", 3_600_000),
            ("3.9.1 ms", 3),
            ("+4", 4000),
            ("-0", 0),
            ("99999999999999999999s", i64::MAX),
        ] {
            assert_eq!(milliseconds(text), Some(ms), "{text}");
        }
        for text in ["", "s", "-1", "10x", "10d", "-", "\u{e9}", "1\u{e9}"] {
            assert_eq!(milliseconds(text), None, "{text}");
        }
    }

    #[test]
    fn intervals() {
        assert_eq!(interval_ms("PT5M"), Some(300_000));
        assert_eq!(interval_ms("P1D"), Some(86_400_000));
        assert_eq!(interval_ms("P1000Y"), Some(4_294_967_000));
        assert_eq!(interval_ms("5000000s"), Some(u32::MAX));
        assert_eq!(interval_ms("PT-1S"), None);
        assert_eq!(interval_ms("P5"), None);
        assert_eq!(interval_ms("x"), None);
    }

    #[test]
    fn watchdog_timeouts() {
        let values = ["-1", " -5s", "20", "20 seconds", "PT20S", "0", "-0", "auto"];
        let expected = [10_000, 10_000, 20_000, 20_000, 20_000, 0, 0, 10_000];
        assert_eq!(values.map(|text| stonith_watchdog_ms(text, 5000)), expected);
    }

    #[test]
    fn for_people() {
        for (ms, text) in [
            (0, "0s"),
            (10, "10ms"),
            (10_000, "10s"),
            (61_500, "1m1.500s"),
            (60_000, "1m"),
            (93_784_005, "1d2h3m4.005s"),
            (86_400_010, "1d10ms"),
            (31_536_000_000_u64, "365d"),
        ] {
            assert_eq!(readable(ms), text);
        }
    }
}
