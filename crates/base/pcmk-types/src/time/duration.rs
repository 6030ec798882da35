//! ISO 8601 durations.

use crate::number::is_space;
use crate::time::ParseError;
use crate::time::error::{Expected, Reason, excerpt};

/// A duration in calendar units. The length of a year or a month depends on the date that it is
/// added to, so the four fields are not converted into each other.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Duration {
    pub years: i32,
    pub months: i32,
    /// Days, including 7 for each week.
    pub days: i32,
    /// Seconds, including those of hours and minutes.
    pub seconds: i32,
}

impl Duration {
    /// [TIME-5] Parses a duration such as `P1Y2M3W4DT5H6M7S`, up to white space or a `/`.
    ///
    /// The units may come in any order, and numbers may be signed. If years or months are repeated,
    /// the last value applies; repetitions of other units add up. A fraction without an integer
    /// part counts as 0, and any other fraction is rejected.
    ///
    /// # Errors
    /// The text has another form, a number has no unit, or an amount needs more than 31 bits.
    pub fn parse(text: &str) -> Result<Self, ParseError> {
        let error = |reason| ParseError::new(text, Expected::Duration, reason);
        let units = text.strip_prefix('P').ok_or_else(|| error(Reason::MissingDurationPrefix))?;
        if units.is_empty() || units.starts_with(is_space) {
            return Err(error(Reason::EmptyDuration));
        }
        let end = units.find(|c| c == '/' || is_space(c)).unwrap_or(units.len());
        let mut rest = &units[..end];
        let mut amount = Self::default();
        let mut in_time = false;
        while !rest.is_empty() {
            if let Some(after) = rest.strip_prefix('T') {
                in_time = true;
                rest = after;
                continue;
            }
            let (value, after) = number(rest, &units[end - rest.len()..]).map_err(error)?;
            let unit = after.chars().next().ok_or_else(|| error(Reason::MissingUnit))?;
            amount.add(value, unit, in_time).map_err(error)?;
            rest = &after[unit.len_utf8()..];
        }
        Ok(amount)
    }

    /// The length in seconds as an interval, in which a year has 365 days and a month has 30.
    /// Negative years, months and days count as 0. Unlike this function, Pacemaker up to 3.0 does
    /// not count the first year and the first day (see upstream commit 5b715ebfcb).
    pub fn interval_s(self) -> i64 {
        let years = 365 * i64::from(self.years.max(0));
        let months = 30 * i64::from(self.months.max(0));
        let days = i64::from(self.days.max(0));
        (years + months + days) * crate::time::datetime::DAY_S + i64::from(self.seconds)
    }

    fn add(&mut self, value: i32, unit: char, in_time: bool) -> Result<(), Reason> {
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
            _ => return Err(Reason::Unit(unit)),
        };
        let sum = i64::from(*part) + i64::from(value) * factor;
        *part = i32::try_from(sum).map_err(|_| Reason::AmountTooLarge)?;
        Ok(())
    }
}

/// Splits off a signed number of at most ten digits, or a fraction, which counts as 0. `context` is
/// the rest of the input, which an error quotes.
fn number<'a>(text: &'a str, context: &str) -> Result<(i32, &'a str), Reason> {
    let missing = || Reason::MissingNumber { at: excerpt(context) };
    let digits_of = |text: &str| text.bytes().take_while(u8::is_ascii_digit).count();
    let fraction = text.strip_prefix(['.', ',']);
    if let Some(fraction) = fraction {
        let digits = digits_of(fraction);
        return if digits == 0 { Err(missing()) } else { Ok((0, &fraction[digits..])) };
    }
    let unsigned = text.strip_prefix(['-', '+', ':']).unwrap_or(text);
    let digits = digits_of(unsigned).min(10);
    if digits == 0 {
        return Err(missing());
    }
    let (number, rest) = unsigned.split_at(digits);
    let value: i32 = number.parse().map_err(|_| Reason::NumberTooLarge { at: excerpt(context) })?;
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
    fn invalid_input_is_rejected() {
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
