//! Amounts of time by calendar units.

use crate::time::ParseError;
use crate::time::error::{Subject, excerpt};
use crate::time::scan::is_space;

/// An amount of time. What a year or a month is depends on the day that it is
/// added to, so the four parts are kept apart; weeks are days, hours and
/// minutes seconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Duration {
    /// Years.
    pub years: i32,
    /// Months.
    pub months: i32,
    /// Days, and weeks of seven.
    pub days: i32,
    /// Seconds, and minutes and hours of them.
    pub seconds: i32,
}

impl Duration {
    /// Reads `P1Y2M3W4DT5H6M7S` up to a blank, a `/` or the end: units in any
    /// order (the last year and month count, others add up), numbers with sign.
    /// A fraction without whole part counts as 0, one with it is refused.
    ///
    /// # Errors
    /// Something else, no unit behind a number, a number beyond 31 bits.
    pub fn parse(text: &str) -> Result<Self, ParseError> {
        let refuse = |why: &str| ParseError::new(text, Subject::Duration, why);
        let units = text.strip_prefix('P').ok_or_else(|| refuse("it does not begin with 'P'"))?;
        if units.is_empty() || units.starts_with(is_space) {
            return Err(refuse("nothing follows 'P'"));
        }
        let end = units.find(|c| c == '/' || is_space(c)).unwrap_or(units.len());
        let mut rest = &units[..end];
        let mut amount = Self::default();
        let mut in_time = false;
        while !rest.is_empty() {
            if let Some(behind) = rest.strip_prefix('T') {
                in_time = true;
                rest = behind;
                continue;
            }
            let (value, behind) = number(rest).map_err(|why| {
                refuse(&format!("{why} at '{}'", excerpt(&units[end - rest.len()..])))
            })?;
            let unit =
                behind.chars().next().ok_or_else(|| refuse("the last number has no unit"))?;
            amount.add(value, unit, in_time).map_err(|why| refuse(&why))?;
            rest = &behind[unit.len_utf8()..];
        }
        Ok(amount)
    }

    /// The length in seconds as an interval, in which a year has 365 days and a month has 30.
    /// Pacemaker up to 3.0 does not count the first year and the first day (5b715ebfcb).
    pub fn interval_s(self) -> i64 {
        let years = 365 * i64::from(self.years.max(0));
        let months = 30 * i64::from(self.months.max(0));
        let days = i64::from(self.days.max(0));
        (years + months + days) * crate::time::datetime::DAY_S + i64::from(self.seconds)
    }

    fn add(&mut self, value: i32, unit: char, in_time: bool) -> Result<(), String> {
        let (part, factor) = match unit {
            'Y' => {
                self.years = value;
                return Ok(());
            }
            'M' if !in_time => {
                self.months = value;
                return Ok(());
            }
            'W' => (&mut self.days, 7),
            'D' => (&mut self.days, 1),
            'H' => (&mut self.seconds, 3600),
            'M' => (&mut self.seconds, 60),
            'S' => (&mut self.seconds, 1),
            _ => return Err(format!("'{unit}' is not a valid time unit")),
        };
        let sum = i64::from(*part) + i64::from(value) * factor;
        *part = i32::try_from(sum).map_err(|_| TOO_LARGE.to_owned())?;
        Ok(())
    }
}

const TOO_LARGE: &str = "a number is too large";
const NO_NUMBER: &str = "no valid integer";

/// At most ten digits with a sign; or a fraction, which counts as nothing.
fn number(text: &str) -> Result<(i32, &str), &'static str> {
    let digits_of = |text: &str| text.bytes().take_while(u8::is_ascii_digit).count();
    let fraction = text.strip_prefix(['.', ',']);
    if let Some(fraction) = fraction {
        let digits = digits_of(fraction);
        return if digits == 0 { Err(NO_NUMBER) } else { Ok((0, &fraction[digits..])) };
    }
    let unsigned = text.strip_prefix(['-', '+', ':']).unwrap_or(text);
    let digits = digits_of(unsigned).min(10);
    if digits == 0 {
        return Err(NO_NUMBER);
    }
    let (number, rest) = unsigned.split_at(digits);
    let value: i32 = number.parse().map_err(|_| TOO_LARGE)?;
    Ok((if text.starts_with('-') { -value } else { value }, rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(text: &str) -> Duration {
        Duration::parse(text).expect(text)
    }

    #[test]
    fn units_in_any_order() {
        let amount = Duration { years: 1, months: 2, days: 25, seconds: 18_367 };
        assert_eq!(parsed("P1Y2M3W4DT5H6M7S"), amount);
        assert_eq!(parsed("P4D3W2M1YT7S6M5H and more"), amount);
        assert_eq!(parsed("P9Y1Y2M3W4D1H4HT366M7S/2024-01-01").seconds, 18_000 + 21_967);
        assert_eq!(parsed("P-1Y+2D:3D"), Duration { years: -1, days: 5, ..Duration::default() });
        assert_eq!(parsed("P.5D,25Y"), Duration::default());
        assert_eq!(parsed("PT"), Duration::default());
    }

    #[test]
    fn mistakes() {
        for text in [
            "",
            "P",
            "P ",
            "1D",
            "P1",
            "P1X",
            "PX",
            "P1.5D",
            "PT12345678901S",
            "P2147483648D",
            "P306783379W",
            "PT596524H",
            "P+",
            "P.",
            "P1\u{e9}",
        ] {
            let why = Duration::parse(text).expect_err(text).to_string();
            assert!(why.contains("ISO 8601 time duration"), "{why}");
        }
    }

    #[test]
    fn seconds_of_intervals() {
        let seconds = |text| parsed(text).interval_s();
        assert_eq!(seconds("PT5M"), 300);
        assert_eq!(seconds("P1D"), 86_400);
        assert_eq!(seconds("P3DT1S"), 259_201);
        assert_eq!(seconds("P1M"), 2_592_000);
        assert_eq!(seconds("P2Y"), 63_072_000);
    }
}
