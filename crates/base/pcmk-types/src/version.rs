//! Versions: numbers separated by dots.

use std::cmp::Ordering;

use crate::number::leading_integer;

/// Compares versions number by number, as `compare_version` does. A missing number is 0, and so
/// is everything from the first character that belongs to no number: `1a.5` equals `1`.
///
/// The comparison terminates for any input. Upstream's loops forever if both versions contain
/// such a character.
pub fn compare_versions(left: &str, right: &str) -> Ordering {
    let (mut left, mut right) = (components(left), components(right));
    loop {
        let (one, two) = match (left.next(), right.next()) {
            (None, None) => return Ordering::Equal,
            (one, two) => (one.unwrap_or(0), two.unwrap_or(0)),
        };
        if one != two {
            return one.cmp(&two);
        }
    }
}

/// The numbers of a version. An empty version is the single number -1, so it precedes `0`.
#[expect(clippy::cast_possible_truncation, reason = "upstream keeps only the low 32 bits")]
pub(crate) fn components(version: &str) -> impl Iterator<Item = i32> {
    let mut rest = version;
    let numbers = std::iter::from_fn(move || {
        let (number, after) = match leading_integer(rest) {
            Some(number) => (number.value as i32, number.rest),
            None if rest.starts_with('.') => (0, rest),
            None => return None,
        };
        rest = after.strip_prefix('.').unwrap_or(after);
        Some(number)
    });
    version.is_empty().then_some(-1).into_iter().chain(numbers)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions() {
        use Ordering::{Equal, Greater, Less};
        for (left, right, order) in [
            ("1.2.3", "1.2.3", Equal),
            ("1.2", "1.2.0", Equal),
            ("1.10", "1.9", Greater),
            ("1.2", "1.2.1", Less),
            ("", "0", Less),
            ("", "", Equal),
            ("1.2a", "1.2b", Equal),
            ("1a", "1.2", Less),
            ("1a", "1.0", Equal),
            ("1..2", "1..2", Equal),
            ("1..2", "1.0.2", Equal),
            ("3.19x.7", "3.19.6", Less),
            ("3.19-7", "3.19", Less),
            ("4294967299.1", "3.1", Equal),
        ] {
            assert_eq!(compare_versions(left, right), order, "{left} {right}");
        }
    }
}
