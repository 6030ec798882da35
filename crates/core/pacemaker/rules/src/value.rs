//! Values as Pacemaker reads and compares them.

use std::cmp::Ordering;

use pcmk_types::number::{integer, is_space, leading_integer};
use pcmk_types::version::compare_versions;

/// How two values are compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Type {
    /// As text without case.
    Text,
    /// As whole numbers; as text where one is none.
    Integer,
    /// As numbers; as text where one is none.
    Number,
    /// As versions: numbers between dots.
    Version,
    /// A type that nobody knows: all values are alike.
    Unknown,
}

/// Compares two values.
pub(crate) fn compare(left: &str, right: &str, by: Type) -> Ordering {
    match by {
        Type::Text => compare_text(left, right),
        Type::Integer => match (integer(left), integer(right)) {
            (Some(left), Some(right)) => left.cmp(&right),
            _ => compare_text(left, right),
        },
        Type::Number => match (number(left), number(right)) {
            (Some(left), Some(right)) => left.partial_cmp(&right).unwrap_or(Ordering::Equal),
            _ => compare_text(left, right),
        },
        Type::Version => compare_versions(left, right),
        Type::Unknown => Ordering::Equal,
    }
}

/// Compares as C's `strcasecmp`.
pub(crate) fn compare_text(left: &str, right: &str) -> Ordering {
    let lower = |text: &str| text.bytes().map(|byte| byte.to_ascii_lowercase()).collect::<Vec<_>>();
    lower(left).cmp(&lower(right))
}

/// A lower and an upper bound: `5`, `5-`, `-5`, `5-9`. A bound that is not given
/// is `None`. The outer `None` is for what has another form.
pub(crate) fn range(text: &str) -> Option<(Option<i64>, Option<i64>)> {
    // -1 stands for no bound, also where somebody writes it.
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

/// The number that a text begins with, as C's `strtod` reads it. `None` for no
/// number, one that is too large, and one too small to be told from 0 (also 0
/// itself when it is written with anything but `0.eE`, as in the reference).
pub(crate) fn number(text: &str) -> Option<f64> {
    let unsigned_at = text.len() - text.trim_start_matches(is_space).len();
    let signed = &text[unsigned_at..];
    let unsigned = signed.strip_prefix(['+', '-']).unwrap_or(signed);
    let (value, length, infinite) = unsigned_number(unsigned)?;
    if value.is_infinite() && !infinite {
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

/// A number without sign: its value, its length, and whether it says itself that
/// it is infinite.
fn unsigned_number(text: &str) -> Option<(f64, usize, bool)> {
    let begins =
        |word: &str| text.get(..word.len()).is_some_and(|start| start.eq_ignore_ascii_case(word));
    if begins("infinity") {
        return Some((f64::INFINITY, 8, true));
    }
    if begins("inf") {
        return Some((f64::INFINITY, 3, true));
    }
    if begins("nan") {
        return Some((f64::NAN, 3, false));
    }
    if begins("0x") {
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

/// `0x` with digits and perhaps a fraction and a binary exponent.
fn hexadecimal(text: &str) -> Option<(f64, usize, bool)> {
    let mut value = 0.0_f64;
    let mut scale = 1.0_f64;
    let mut end = 2;
    let (mut seen, mut behind_dot) = (0, false);
    for c in text[2..].chars() {
        match c.to_digit(16) {
            Some(digit) => {
                value = value * 16.0 + f64::from(digit);
                scale *= if behind_dot { 16.0 } else { 1.0 };
                seen += 1;
            }
            None if c == '.' && !behind_dot => behind_dot = true,
            None => break,
        }
        end += 1;
    }
    if seen == 0 {
        // The 0 alone is the number.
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
        assert_eq!(compare("Abc", "aBC", Type::Text), Ordering::Equal);
        assert_eq!(compare("10", "9", Type::Integer), Ordering::Greater);
        assert_eq!(compare("10", "9", Type::Text), Ordering::Less);
        assert_eq!(compare("x10", "x9", Type::Integer), Ordering::Less);
        assert_eq!(compare("1.5", "1.25", Type::Number), Ordering::Greater);
        assert_eq!(compare("a", "b", Type::Unknown), Ordering::Equal);
    }
}
