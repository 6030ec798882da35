//! Decimal integers as C's `strtoll` reads them: white space, an optional sign, then digits.

/// An integer at the start of a text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeadingInteger<'a> {
    /// The value, or the nearest one that fits in 64 bits.
    pub value: i64,
    /// Whether the number does not fit in 64 bits.
    pub is_clipped: bool,
    /// The text after the last digit.
    pub rest: &'a str,
}

/// Splits the leading integer off a text. Returns `None` if there are no digits.
pub fn leading_integer(text: &str) -> Option<LeadingInteger<'_>> {
    let signed = text.trim_start_matches(is_space);
    let unsigned = signed.strip_prefix(['+', '-']).unwrap_or(signed);
    let digits = unsigned.bytes().take_while(u8::is_ascii_digit).count();
    if digits == 0 {
        return None;
    }
    let (number, rest) = signed.split_at(signed.len() - unsigned.len() + digits);
    let limit = if number.starts_with('-') { i64::MIN } else { i64::MAX };
    let parsed = number.parse().ok();
    Some(LeadingInteger { value: parsed.unwrap_or(limit), is_clipped: parsed.is_none(), rest })
}

/// The leading integer, as `pcmk__scan_ll` reads it. A number beyond 64 bits is invalid.
pub fn integer(text: &str) -> Option<i64> {
    let lenient = || leading_integer(text).filter(|number| !number.is_clipped);
    text.parse().ok().or_else(|| lenient().map(|number| number.value))
}

/// The leading integer, clipped to 64 bits.
pub fn clipped_integer(text: &str) -> Option<i64> {
    leading_integer(text).map(|number| number.value)
}

/// The leading integer, clipped to `min..=i32::MAX`. A missing or invalid value gives `min`.
pub fn int_at_least(text: Option<&str>, min: i32) -> i32 {
    let value = text.and_then(clipped_integer).unwrap_or(i64::MIN);
    i32::try_from(value.max(i64::from(min))).unwrap_or(i32::MAX)
}

/// Whether a character is white space in the C locale. Unlike `char::is_ascii_whitespace`, that
/// includes the vertical tab.
pub fn is_space(c: char) -> bool {
    c.is_ascii_whitespace() || c == '\x0b'
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_leading_integer_is_parsed() {
        assert_eq!(clipped_integer(" -12x"), Some(-12));
        assert_eq!(clipped_integer("+3"), Some(3));
        assert_eq!(clipped_integer("x3"), None);
        assert_eq!(clipped_integer("-"), None);
        assert_eq!(integer("\x0b5"), Some(5));
        assert_eq!(leading_integer("5-9").map(|number| number.rest), Some("-9"));
    }

    #[test]
    fn overflow_is_invalid_or_clipped() {
        assert_eq!(integer("9223372036854775808"), None);
        assert_eq!(integer("-9223372036854775808"), Some(i64::MIN));
        assert_eq!(clipped_integer("99999999999999999999"), Some(i64::MAX));
        assert_eq!(clipped_integer("-99999999999999999999"), Some(i64::MIN));
    }

    #[test]
    fn the_minimum_replaces_missing_invalid_and_small_values() {
        let texts = [None, Some("x"), Some("-7"), Some("7x"), Some("99999999999999999999")];
        assert_eq!(texts.map(|text| int_at_least(text, -2)), [-2, -2, -2, 7, i32::MAX]);
    }
}
