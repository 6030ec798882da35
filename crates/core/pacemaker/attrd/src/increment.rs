//! Values that count: `value++` and `value+=N`.

use pcmk_types::score::{increment_score, parse_score};

/// As many bytes stand before the sign, whatever they are.
const WORD: usize = "value".len();

/// What a value becomes: one that asks for a sum is added to the present one, any
/// other is what it is (None).
pub(crate) fn increased(value: &str, present: Option<&str>) -> Option<i32> {
    let sign = value.as_bytes().get(WORD..WORD + 2)?;
    let summand = match sign {
        b"++" => 1,
        b"+=" => value.get(WORD + 2..).and_then(parse_score).unwrap_or(0),
        _ => return None,
    };
    let present = present.and_then(parse_score).unwrap_or(0);
    Some(increment_score(present, summand))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sums_are_scores() {
        for (value, present, becomes) in [
            ("value++", None, Some(1)),
            ("value++", Some("41"), Some(42)),
            ("value+=5", Some("2"), Some(7)),
            ("value+=INFINITY", Some("2"), Some(1_000_000)),
            ("value++", Some("INFINITY"), Some(1_000_000)),
            ("value++", Some("infinity"), Some(1)),
            ("value+=infinity", Some("2"), Some(2)),
            ("value++", Some("green"), Some(1)),
            ("value+=", Some("3"), Some(3)),
            ("value+=-4", Some("3"), Some(-1)),
            ("value+", Some("3"), None),
            ("c++", Some("3"), None),
            ("", None, None),
            ("\u{e4}\u{e4}\u{e4}++", Some("3"), None),
        ] {
            assert_eq!(increased(value, present), becomes, "{value}");
        }
    }
}
