//! The increment syntax of attribute values: `value++` and `value+=N`.

use pcmk_types::score::{increment_score, parse_score};

/// The offset of the operator. The bytes before it are not checked.
const OPERATOR_OFFSET: usize = "value".len();

/// If `value` is an increment, returns its sum with the `current` value, calculated as scores.
/// Returns `None` for an ordinary value.
pub(crate) fn expand_increment(value: &str, current: Option<&str>) -> Option<i32> {
    let operator = value.as_bytes().get(OPERATOR_OFFSET..OPERATOR_OFFSET + 2)?;
    let summand = match operator {
        b"++" => 1,
        b"+=" => value.get(OPERATOR_OFFSET + 2..).and_then(parse_score).unwrap_or(0),
        _ => return None,
    };
    let current = current.and_then(parse_score).unwrap_or(0);
    Some(increment_score(current, summand))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sums_are_scores() {
        for (value, current, expected) in [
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
            assert_eq!(expand_increment(value, current), expected, "{value}");
        }
    }
}
