//! Reads integers as C's `sscanf` does, because that defines which dates Pacemaker accepts.

use crate::number::is_space;

/// The input that has not been consumed yet.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Scanner<'a>(pub(crate) &'a str);

/// The result of one `%d` conversion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Conversion {
    Number(i32),
    /// The next character does not start a number.
    Mismatch,
    /// Only white space was left.
    End,
}

impl Scanner<'_> {
    /// Skips white space and reads a number with an optional sign. The sign counts towards the
    /// limit of `width` characters. As in the C library, a number that is too large keeps its low
    /// 32 bits.
    pub(crate) fn number(&mut self, width: usize) -> Conversion {
        let text = self.0.trim_start_matches(is_space);
        if text.is_empty() {
            return Conversion::End;
        }
        let bytes = text.as_bytes();
        let sign = usize::from(width > 1 && matches!(bytes[0], b'+' | b'-'));
        let digits = bytes[sign..].iter().take(width - sign);
        let digits = digits.take_while(|byte| byte.is_ascii_digit()).count();
        if digits == 0 {
            return Conversion::Mismatch;
        }
        let (number, rest) = text.split_at(sign + digits);
        self.0 = rest;
        Conversion::Number(low_bits(number))
    }

    /// Consumes `expected`, and returns whether the input started with it.
    pub(crate) fn literal(&mut self, expected: &str) -> bool {
        match self.0.strip_prefix(expected) {
            Some(rest) => {
                self.0 = rest;
                true
            }
            None => false,
        }
    }
}

/// Reads up to `N` numbers with the given separators, and stops at the first mismatch. Returns the
/// numbers, and whether the text was empty or only white space.
pub(crate) fn scan_numbers<const N: usize>(
    text: &str,
    widths: [usize; N],
    separators: &[&str],
) -> (Vec<i32>, bool) {
    let mut scan = Scanner(text);
    let mut found = Vec::with_capacity(N);
    for (index, width) in widths.into_iter().enumerate() {
        if index > 0 && !scan.literal(separators[index - 1]) {
            break;
        }
        match scan.number(width) {
            Conversion::Number(value) => found.push(value),
            Conversion::Mismatch => break,
            Conversion::End => return (found, index == 0),
        }
    }
    (found, false)
}

/// The width of a field that has no length limit.
pub(crate) const ANY_WIDTH: usize = usize::MAX;

#[expect(clippy::cast_possible_truncation, reason = "that is what the C library does")]
fn low_bits(number: &str) -> i32 {
    let negative = number.starts_with('-');
    let saturated = if negative { i64::MIN } else { i64::MAX };
    number.parse::<i64>().unwrap_or(saturated) as i32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_as_scanf_takes_them() {
        let dashes = ["-", "-"];
        assert_eq!(
            scan_numbers("2024-01-15T", [ANY_WIDTH; 3], &dashes),
            (vec![2024, 1, 15], false)
        );
        assert_eq!(scan_numbers(" 20-  3-+4", [ANY_WIDTH; 3], &dashes), (vec![20, 3, 4], false));
        assert_eq!(scan_numbers("20240115", [4, 2, 2], &["", ""]), (vec![2024, 1, 15], false));
        assert_eq!(scan_numbers("2024 1-1", [4, 2, 2], &["", ""]), (vec![2024, 1, -1], false));
        assert_eq!(scan_numbers("  ", [ANY_WIDTH; 3], &dashes), (vec![], true));
        assert_eq!(scan_numbers("x", [ANY_WIDTH; 3], &dashes), (vec![], false));
        assert_eq!(scan_numbers("4294967297-", [ANY_WIDTH; 3], &dashes), (vec![1], false));
        assert_eq!(
            scan_numbers("99999999999999999999", [ANY_WIDTH; 3], &dashes),
            (vec![-1], false)
        );
    }
}
