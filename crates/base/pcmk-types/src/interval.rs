//! Intervals and timeouts: `10`, `10s`, `5min`, `100 ms`, `PT5M`.

use crate::time::Duration;

use crate::number::{is_space, leading_integer};

/// Each unit's prefix, with the factor and divisor that give milliseconds. The first match applies.
const UNITS: [(&str, i64, i64); 5] =
    [("s", 1000, 1), ("ms", 1, 1), ("us", 1, 1000), ("m", 60_000, 1), ("h", 3_600_000, 1)];

/// Parses an integer with a unit into milliseconds, as `crm_get_msec` does. The default unit is
/// seconds. Decimals are dropped, only the start of the unit is compared, and the result saturates.
///
/// Returns `None` for a negative number, an unknown unit, or a text without a number.
pub fn milliseconds(text: &str) -> Option<i64> {
    let leading = leading_integer(text).filter(|leading| leading.value >= 0)?;
    let unit = leading.rest.trim_start_matches(|c: char| c.is_ascii_digit() || c == '.');
    let unit = unit.trim_start_matches(is_space);
    let begins = |name: &str| {
        unit.get(..name.len()).is_some_and(|beginning| beginning.eq_ignore_ascii_case(name))
    };
    let (_, factor, divisor) =
        if unit.is_empty() { UNITS[0] } else { *UNITS.iter().find(|(name, ..)| begins(name))? };
    Some(leading.value.checked_mul(factor).map_or(i64::MAX, |amount| amount / divisor))
}

/// Parses an interval as `pcmk_parse_interval_spec` does: like [`milliseconds`], or as an ISO 8601
/// duration. The result saturates at 32 bits.
pub fn interval_ms(text: &str) -> Option<u32> {
    let amount = if text.starts_with('P') {
        let seconds = Duration::parse(text).ok()?.interval_s();
        seconds.min(i64::from(u32::MAX / 1000)) * 1000
    } else {
        milliseconds(text)?
    };
    (amount >= 0).then(|| u32::try_from(amount).unwrap_or(u32::MAX))
}

/// Like [`interval_ms`], but a missing or invalid interval is 0.
pub fn interval_ms_or_zero(text: Option<&str>) -> u32 {
    text.and_then(interval_ms).unwrap_or(0)
}

/// The cluster option `stonith-watchdog-timeout` in milliseconds, given sbd's watchdog timeout.
/// 0 disables watchdog fencing. As in Pacemaker, a negative or invalid value means twice sbd's
/// timeout.
pub fn stonith_watchdog_ms(text: &str, sbd_ms: u32) -> u32 {
    interval_ms(text.trim()).unwrap_or(sbd_ms.saturating_mul(2))
}

/// An interval as logs and tools print it: `1d2h3m4.005s`, `10ms`, `0s`.
pub fn readable_interval(interval_ms: impl Into<u64>) -> String {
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
        assert_eq!([None, Some("x"), Some("2")].map(interval_ms_or_zero), [0, 0, 2000]);
    }

    #[test]
    fn watchdog_timeouts() {
        let values = ["-1", " -5s", "20", "20 seconds", "PT20S", "0", "-0", "auto"];
        let expected = [10_000, 10_000, 20_000, 20_000, 20_000, 0, 0, 10_000];
        assert_eq!(values.map(|text| stonith_watchdog_ms(text, 5000)), expected);
    }

    #[test]
    fn intervals_are_formatted_with_units() {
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
            assert_eq!(readable_interval(ms), text);
        }
    }
}
