//! Numbers at the beginning of a text, as C's `scanf` takes them.

/// What is left of a text while numbers are taken from it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Scan<'a>(pub(crate) &'a str);

/// How a conversion ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scanned {
    Number(i32),
    /// Something else stands there.
    Other,
    /// The text ended before anything stood there.
    End,
}

impl Scan<'_> {
    /// A number with an optional sign behind blanks; the sign counts as one of
    /// at most `width` characters. Too large ones keep their lowest 32 bits, as
    /// the C library's.
    pub(crate) fn number(&mut self, width: usize) -> Scanned {
        let text = self.0.trim_start_matches(is_space);
        if text.is_empty() {
            return Scanned::End;
        }
        let bytes = text.as_bytes();
        let sign = usize::from(width > 1 && matches!(bytes[0], b'+' | b'-'));
        let digits = bytes[sign..].iter().take(width - sign);
        let digits = digits.take_while(|byte| byte.is_ascii_digit()).count();
        if digits == 0 {
            return Scanned::Other;
        }
        let (number, rest) = text.split_at(sign + digits);
        self.0 = rest;
        Scanned::Number(low_bits(number))
    }

    /// Exactly this text.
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

/// Numbers with literals between them, as many as match: the values, and
/// whether the text ended before the first.
pub(crate) fn numbers<const N: usize>(
    text: &str,
    widths: [usize; N],
    between: &[&str],
) -> (Vec<i32>, bool) {
    let mut scan = Scan(text);
    let mut found = Vec::with_capacity(N);
    for (index, width) in widths.into_iter().enumerate() {
        if index > 0 && !scan.literal(between[index - 1]) {
            break;
        }
        match scan.number(width) {
            Scanned::Number(value) => found.push(value),
            Scanned::Other => break,
            Scanned::End => return (found, index == 0),
        }
    }
    (found, false)
}

/// A field without a limit.
pub(crate) const ANY: usize = usize::MAX;

/// Blanks of the C locale.
pub(crate) fn is_space(c: char) -> bool {
    matches!(c, ' ' | '\t' | '\n' | '\x0b' | '\x0c' | '\r')
}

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
        assert_eq!(numbers("2024-01-15T", [ANY; 3], &dashes), (vec![2024, 1, 15], false));
        assert_eq!(numbers(" 20-  3-+4", [ANY; 3], &dashes), (vec![20, 3, 4], false));
        assert_eq!(numbers("20240115", [4, 2, 2], &["", ""]), (vec![2024, 1, 15], false));
        assert_eq!(numbers("2024 1-1", [4, 2, 2], &["", ""]), (vec![2024, 1, -1], false));
        assert_eq!(numbers("  ", [ANY; 3], &dashes), (vec![], true));
        assert_eq!(numbers("x", [ANY; 3], &dashes), (vec![], false));
        assert_eq!(numbers("4294967297-", [ANY; 3], &dashes), (vec![1], false));
        assert_eq!(numbers("99999999999999999999", [ANY; 3], &dashes), (vec![-1], false));
    }
}
