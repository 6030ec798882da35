//! Parses integers as upstream does.

use services::cmap::{Type, Value};

/// Parses a decimal integer. `None` if it is malformed or outside the range of the type.
pub(crate) fn parse(text: &[u8], value_type: Type) -> Option<Value> {
    if value_type == Type::U64 {
        return parse_u64(text).map(Value::U64);
    }
    typed(skip_space(text)?.parse().ok()?, value_type)
}

/// The number as a value of an integer type, if it fits.
pub(crate) fn typed(number: i64, value_type: Type) -> Option<Value> {
    Some(match value_type {
        Type::I8 => Value::I8(number.try_into().ok()?),
        Type::U8 => Value::U8(number.try_into().ok()?),
        Type::I16 => Value::I16(number.try_into().ok()?),
        Type::U16 => Value::U16(number.try_into().ok()?),
        Type::I32 => Value::I32(number.try_into().ok()?),
        Type::U32 => Value::U32(number.try_into().ok()?),
        Type::U64 => Value::U64(number.try_into().ok()?),
        _ => return None,
    })
}

/// The minimum and maximum of an integer type.
pub(crate) fn range(value_type: Type) -> (i128, i128) {
    match value_type {
        Type::I8 => (i8::MIN.into(), i8::MAX.into()),
        Type::U8 => (0, u8::MAX.into()),
        Type::I16 => (i16::MIN.into(), i16::MAX.into()),
        Type::U16 => (0, u16::MAX.into()),
        Type::I32 => (i32::MIN.into(), i32::MAX.into()),
        Type::U32 => (0, u32::MAX.into()),
        _ => (0, u64::MAX.into()),
    }
}

/// Parses the name of a differentiated services code point, or its number in C's notation.
pub(crate) fn parse_dscp(text: &[u8]) -> Option<u8> {
    let number =
        |digits: &[u8], radix| u8::from_str_radix(str::from_utf8(digits).ok()?, radix).ok();
    let value = match text {
        b"ef" => 46,
        [b'c', b's', class @ b'0'..=b'7'] => (class - b'0') * 8,
        [b'a', b'f', class @ b'1'..=b'4', drop @ b'1'..=b'3'] => {
            (class - b'0') * 8 + (drop - b'0') * 2
        }
        [b'0', b'x' | b'X', digits @ ..] => number(digits, 16)?,
        [b'0', ..] => number(text, 8)?,
        _ => number(text, 10)?,
    };
    (value < 64).then_some(value)
}

/// Parses a decimal `u64`. As with C's `strtoull`, a negative number wraps around.
fn parse_u64(text: &[u8]) -> Option<u64> {
    let text = skip_space(text)?;
    match text.strip_prefix('-') {
        Some(rest) if !rest.starts_with('+') => rest.parse().ok().map(u64::wrapping_neg),
        _ => text.parse().ok(),
    }
}

/// Skips leading white space, as C's `strtoll` does.
fn skip_space(text: &[u8]) -> Option<&str> {
    let text = std::str::from_utf8(text).ok()?;
    Some(text.trim_start_matches([' ', '\t', '\n', '\x0b', '\x0c', '\r']))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_code_point_is_a_name_or_a_number_of_six_bits() {
        for (text, value) in
            [("cs6", 48), ("af41", 34), ("ef", 46), ("0x2e", 46), ("056", 46), ("0", 0)]
        {
            assert_eq!(parse_dscp(text.as_bytes()), Some(value), "{text}");
        }
        for text in ["", "64", "-1", "cs8", "af44", "EF", "0x", "08"] {
            assert_eq!(parse_dscp(text.as_bytes()), None, "{text}");
        }
    }

    #[test]
    fn numbers_are_decimal_and_in_range() {
        assert_eq!(parse(b"+7", Type::U8), Some(Value::U8(7)));
        assert_eq!(parse(b"-7", Type::I32), Some(Value::I32(-7)));
        assert_eq!(parse(b"007", Type::U32), Some(Value::U32(7)));
        assert_eq!(parse(b"4294967295", Type::U32), Some(Value::U32(u32::MAX)));
        assert_eq!(parse(b"18446744073709551615", Type::U64), Some(Value::U64(u64::MAX)));
        for text in ["", "-", "256", "-1", "1x", "0x1", "1 ", "9999999999999999999999", "\u{663}"] {
            assert_eq!(parse(text.as_bytes(), Type::U8), None, "{text}");
        }
        assert_eq!(parse(b"-1", Type::U64), Some(Value::U64(u64::MAX)));
        assert_eq!(parse(b"-+1", Type::U64), None);
    }
}
