//! Parses numbers as C's strtoll(3) and sscanf(3) do, and formats them as printf(3) does.

/// Parses a decimal integer in the range `min..=max`. White space may precede it, and nothing may
/// follow it.
pub fn parse_integer(text: &[u8], min: i64, max: i64) -> Option<i64> {
    let (negative, digits) = sign_and_digits(text)?;
    if digits.len() != trim_start(text).len() - usize::from(has_sign(text)) {
        return None;
    }
    let magnitude = value(digits).filter(|value| *value <= 1 << 63)?;
    let number = if negative { -i128::from(magnitude) } else { i128::from(magnitude) };
    let number = i64::try_from(number).ok()?;
    (min..=max).contains(&number).then_some(number)
}

/// Parses the integer at the start of a text, saturating at the limits of the type.
pub fn scan_i64(text: &[u8]) -> Option<i64> {
    let (negative, digits) = sign_and_digits(text)?;
    let magnitude = i128::from(value(digits).unwrap_or(u64::MAX));
    let number = if negative { -magnitude } else { magnitude };
    let number = number.clamp(i64::MIN.into(), i64::MAX.into());
    i64::try_from(number).ok()
}

/// Parses the integer at the start of a text. As in C, a negative number wraps around.
pub fn scan_u64(text: &[u8]) -> Option<u64> {
    let (negative, digits) = sign_and_digits(text)?;
    let Some(magnitude) = value(digits) else { return Some(u64::MAX) };
    Some(if negative { magnitude.wrapping_neg() } else { magnitude })
}

/// Parses the decimal number, infinity or NaN at the start of a text.
pub fn scan_float(text: &[u8]) -> Option<f64> {
    Some(float_text(text)?.parse().expect("a text that was taken for a number"))
}

/// Like [`scan_float`], but rounds directly to `f32`.
pub fn scan_float32(text: &[u8]) -> Option<f32> {
    Some(float_text(text)?.parse().expect("a text that was taken for a number"))
}

/// Formats like C's `%f`, with six decimal places.
pub(crate) fn fixed(number: f64) -> String {
    match number {
        n if n.is_nan() => if n.is_sign_negative() { "-nan" } else { "nan" }.into(),
        n if n.is_infinite() => if n < 0.0 { "-inf" } else { "inf" }.into(),
        n => format!("{n:.6}"),
    }
}

fn trim_start(text: &[u8]) -> &[u8] {
    let is_blank = |b: &u8| matches!(b, b' ' | b'\t'..=b'\r');
    let start = text.iter().position(|b| !is_blank(b)).unwrap_or(text.len());
    &text[start..]
}

fn has_sign(text: &[u8]) -> bool {
    matches!(trim_start(text), [b'+' | b'-', ..])
}

fn sign_and_digits(text: &[u8]) -> Option<(bool, &[u8])> {
    let text = trim_start(text);
    let (negative, text) = match text {
        [b'-', rest @ ..] => (true, rest),
        [b'+', rest @ ..] => (false, rest),
        _ => (false, text),
    };
    let digits = leading_digits(text);
    (!digits.is_empty()).then_some((negative, digits))
}

fn leading_digits(text: &[u8]) -> &[u8] {
    let end = text.iter().position(|b| !b.is_ascii_digit()).unwrap_or(text.len());
    &text[..end]
}

fn value(digits: &[u8]) -> Option<u64> {
    digits
        .iter()
        .try_fold(0_u64, |value, digit| value.checked_mul(10)?.checked_add(u64::from(digit - b'0')))
}

/// Extracts the number at the start of a text, in a syntax that Rust can parse.
fn float_text(text: &[u8]) -> Option<String> {
    let text = trim_start(text);
    let unsigned = match text {
        [b'+' | b'-', rest @ ..] => rest,
        _ => text,
    };
    let sign = if text.first() == Some(&b'-') { "-" } else { "" };
    for word in ["inf", "nan"] {
        if starts_with_word(unsigned, word) {
            // After "infi", the rest of "infinity" must follow.
            let is_truncated =
                starts_with_word(unsigned, "infi") && !starts_with_word(unsigned, "infinity");
            return (!is_truncated).then(|| format!("{sign}{word}"));
        }
    }
    let integer_part = leading_digits(unsigned);
    let after = &unsigned[integer_part.len()..];
    let fraction = match after {
        [b'.', rest @ ..] => leading_digits(rest),
        _ => &[],
    };
    if integer_part.is_empty() && fraction.is_empty() {
        return None;
    }
    let point = usize::from(after.first() == Some(&b'.'));
    let exponent = exponent(&after[point + fraction.len()..]);
    let text = |digits: &[u8]| String::from_utf8_lossy(digits).into_owned();
    Some(format!("{sign}0{}.{}0{exponent}", text(integer_part), text(fraction)))
}

fn starts_with_word(text: &[u8], word: &str) -> bool {
    text.get(..word.len()).is_some_and(|start| start.eq_ignore_ascii_case(word.as_bytes()))
}

/// The exponent at the start of a text. One without digits is ignored.
fn exponent(text: &[u8]) -> String {
    let [b'e' | b'E', rest @ ..] = text else { return String::new() };
    let (sign, rest) = match rest {
        [b'-', rest @ ..] => ("-", rest),
        [b'+', rest @ ..] => ("", rest),
        _ => ("", rest),
    };
    match leading_digits(rest) {
        [] => String::new(),
        digits => format!("e{sign}{}", String::from_utf8_lossy(digits)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whole_numbers_leave_nothing_over() {
        assert_eq!(parse_integer(b"17", 1, 20), Some(17));
        assert_eq!(parse_integer(b" \t+17", 1, 20), Some(17));
        assert_eq!(parse_integer(b"-1", -5, 20), Some(-1));
        for text in ["", " ", "17x", "17 ", "0x11", "-", "21", "0", "99999999999999999999"] {
            assert_eq!(parse_integer(text.as_bytes(), 1, 20), None, "{text:?}");
        }
        assert_eq!(parse_integer(b"-9223372036854775808", i64::MIN, 0), Some(i64::MIN));
        assert_eq!(parse_integer(b"9223372036854775808", i64::MIN, i64::MAX), None);
    }

    #[test]
    fn scanned_numbers_end_where_they_end() {
        assert_eq!(scan_i64(b" -12abc"), Some(-12));
        assert_eq!(scan_i64(b"99999999999999999999"), Some(i64::MAX));
        assert_eq!(scan_i64(b"-99999999999999999999"), Some(i64::MIN));
        assert_eq!(scan_i64(b"abc"), None);
        assert_eq!(scan_u64(b"-1"), Some(u64::MAX));
        assert_eq!(scan_u64(b"99999999999999999999"), Some(u64::MAX));
        assert_eq!(scan_u64(b""), None);
    }

    #[test]
    fn floats_are_scanned_and_shown() {
        let shown = |text: &str| scan_float(text.as_bytes()).map(fixed);
        assert_eq!(shown("1.5x").unwrap(), "1.500000");
        assert_eq!(shown("-.25").unwrap(), "-0.250000");
        assert_eq!(shown("3.").unwrap(), "3.000000");
        assert_eq!(shown("1e3").unwrap(), "1000.000000");
        assert_eq!(shown("-Infinity").unwrap(), "-inf");
        assert_eq!(shown("nan").unwrap(), "nan");
        assert_eq!(shown("1e").unwrap(), "1.000000");
        assert_eq!(shown("."), None);
        assert_eq!(shown("x"), None);
        assert_eq!(scan_float32(b"0.1").map(|f| fixed(f.into())).unwrap(), "0.100000");
    }
}
