//! Parses and compares attribute values as Pacemaker does.

use std::cmp::Ordering;

use pcmk_types::number::{integer, is_space, leading_integer};
use pcmk_types::version::compare_versions;

/// An expression's `type`, which selects how values are compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ValueType {
    /// As strings, ignoring case.
    Text,
    /// As integers, or as strings if either is not one.
    Integer,
    /// As floating-point numbers, or as strings if either is not one.
    Number,
    /// As dotted version numbers.
    Version,
    /// The type is invalid, so all values compare equal.
    Unknown,
}

pub(crate) fn compare(left: &str, right: &str, value_type: ValueType) -> Ordering {
    match value_type {
        ValueType::Text => compare_text(left, right),
        ValueType::Integer => match (integer(left), integer(right)) {
            (Some(left), Some(right)) => left.cmp(&right),
            _ => compare_text(left, right),
        },
        ValueType::Number => match (number(left), number(right)) {
            (Some(left), Some(right)) => left.partial_cmp(&right).unwrap_or(Ordering::Equal),
            _ => compare_text(left, right),
        },
        ValueType::Version => compare_versions(left, right),
        ValueType::Unknown => Ordering::Equal,
    }
}

/// Compares like C's `strcasecmp`.
pub(crate) fn compare_text(left: &str, right: &str) -> Ordering {
    let lower = |text: &str| text.bytes().map(|byte| byte.to_ascii_lowercase()).collect::<Vec<_>>();
    lower(left).cmp(&lower(right))
}

/// Parses `5`, `5-`, `-5` or `5-9` into a lower and an upper bound, with `None` for an open end.
/// Returns `None` for any other form.
pub(crate) fn range(text: &str) -> Option<(Option<i64>, Option<i64>)> {
    // -1 means "no bound", even if the configuration spells it out.
    let bound = |number: i64| (number != -1).then_some(number);
    let whole =
        |text: &str| split_integer(text).filter(|(_, rest)| rest.is_empty()).map(|(n, _)| n);
    if let Some(end) = text.strip_prefix('-') {
        return Some((None, bound(whole(end)?)));
    }
    let (start, rest) = split_integer(text)?;
    let end = match rest.strip_prefix('-') {
        Some("") => return Some((bound(start), None)),
        Some(end) => whole(end)?,
        None if rest.is_empty() => start,
        None => return None,
    };
    Some((bound(start), bound(end)))
}

/// The number at the start of a text, as C's `strtod` parses it. Returns `None` if there is none,
/// or if it overflows or underflows. As in Pacemaker, a zero counts as an underflow if it is
/// written with any character outside `0.eE`.
pub(crate) fn number(text: &str) -> Option<f64> {
    let unsigned_at = text.len() - text.trim_start_matches(is_space).len();
    let signed = &text[unsigned_at..];
    let unsigned = signed.strip_prefix(['+', '-']).unwrap_or(signed);
    let (value, length, is_literal_infinity) = unsigned_number(unsigned)?;
    if value.is_infinite() && !is_literal_infinity {
        return None;
    }
    let end = text.len() - unsigned.len() + length;
    let plain_zero = text[..end].bytes().all(|byte| b"0.eE".contains(&byte));
    if value <= f64::MIN_POSITIVE && !plain_zero {
        return None;
    }
    Some(if signed.starts_with('-') { -value } else { value })
}

/// The leading integer and the text after it. A number beyond 64 bits is invalid.
fn split_integer(text: &str) -> Option<(i64, &str)> {
    let number = leading_integer(text).filter(|number| !number.is_clipped)?;
    Some((number.value, number.rest))
}

/// Parses an unsigned number into its value, its length in bytes, and whether it is a literal
/// infinity, as opposed to an overflow.
fn unsigned_number(text: &str) -> Option<(f64, usize, bool)> {
    let starts_with_word =
        |word: &str| text.get(..word.len()).is_some_and(|start| start.eq_ignore_ascii_case(word));
    if starts_with_word("infinity") {
        return Some((f64::INFINITY, 8, true));
    }
    if starts_with_word("inf") {
        return Some((f64::INFINITY, 3, true));
    }
    if starts_with_word("nan") {
        return Some((f64::NAN, 3, false));
    }
    if starts_with_word("0x") {
        return hexadecimal(text);
    }
    let digits = |text: &str| text.bytes().take_while(u8::is_ascii_digit).count();
    let mut end = digits(text);
    let whole = end;
    let mut fraction = 0;
    if text[end..].starts_with('.') {
        fraction = digits(&text[end + 1..]);
        end += 1 + fraction;
    }
    if whole + fraction == 0 {
        return None;
    }
    if text[end..].starts_with(['e', 'E']) {
        let sign = usize::from(text[end + 1..].starts_with(['+', '-']));
        let exponent = digits(&text[end + 1 + sign..]);
        end += if exponent > 0 { 1 + sign + exponent } else { 0 };
    }
    Some((text[..end].parse().ok()?, end, false))
}

/// Parses `0x` and hexadecimal digits, with an optional fraction and binary exponent.
fn hexadecimal(text: &str) -> Option<(f64, usize, bool)> {
    let mut value = 0.0_f64;
    let mut scale = 1.0_f64;
    let mut end = 2;
    let (mut digit_count, mut in_fraction) = (0, false);
    for c in text[2..].chars() {
        match c.to_digit(16) {
            Some(digit) => {
                value = value * 16.0 + f64::from(digit);
                scale *= if in_fraction { 16.0 } else { 1.0 };
                digit_count += 1;
            }
            None if c == '.' && !in_fraction => in_fraction = true,
            None => break,
        }
        end += 1;
    }
    if digit_count == 0 {
        // `0x` without digits is the number 0 followed by other text.
        return Some((0.0, 1, false));
    }
    let mut exponent = 0;
    if text[end..].starts_with(['p', 'P'])
        && let Some((power, rest)) = split_integer(&text[end + 1..])
    {
        exponent = i32::try_from(power.clamp(-5000, 5000)).unwrap_or(0);
        end = text.len() - rest.len();
    }
    Some((value / scale * 2.0_f64.powi(exponent), end, false))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges() {
        assert_eq!(range("5"), Some((Some(5), Some(5))));
        assert_eq!(range("5-"), Some((Some(5), None)));
        assert_eq!(range("-5"), Some((None, Some(5))));
        assert_eq!(range("5-9"), Some((Some(5), Some(9))));
        assert_eq!(range("5--9"), Some((Some(5), Some(-9))));
        for text in ["", "-", "x", "5x", "5-x", "5-9-", "-x", "99999999999999999999-"] {
            assert_eq!(range(text), None, "{text}");
        }
    }

    #[test]
    fn numbers() {
        for (text, value) in [
            ("1.5", 1.5),
            (" -2e3x", -2000.0),
            (".5", 0.5),
            ("5.", 5.0),
            ("1e", 1.0),
            ("0x1.8p1", 3.0),
            ("0", 0.0),
            ("inf", f64::INFINITY),
        ] {
            assert_eq!(number(text), Some(value), "{text}");
        }
        for text in ["", "x", ".", "-0", " 0", "0e5", "1e999", "1e-320", "e5", "-"] {
            assert_eq!(number(text), None, "{text}");
        }
        assert_eq!(integer(" -12abc"), Some(-12));
        assert_eq!(integer("9223372036854775808"), None);
    }

    #[test]
    fn by_type() {
        assert_eq!(compare("Abc", "aBC", ValueType::Text), Ordering::Equal);
        assert_eq!(compare("10", "9", ValueType::Integer), Ordering::Greater);
        assert_eq!(compare("10", "9", ValueType::Text), Ordering::Less);
        assert_eq!(compare("x10", "x9", ValueType::Integer), Ordering::Less);
        assert_eq!(compare("1.5", "1.25", ValueType::Number), Ordering::Greater);
        assert_eq!(compare("a", "b", ValueType::Unknown), Ordering::Equal);
    }
}
