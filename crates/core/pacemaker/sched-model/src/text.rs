//! Values as configurations write them: booleans, scores, durations, versions.
//!
//! Each reader takes what the reference takes, trailing characters included.

use std::cmp::Ordering;

/// The score that nothing outweighs.
pub const INFINITY: i32 = 1_000_000;

/// A boolean, or nothing when the word is none.
pub fn boolean(word: &str) -> Option<bool> {
    let any = |words: &[&str]| words.iter().any(|w| word.eq_ignore_ascii_case(w));
    if any(&["true", "on", "yes", "y", "1"]) {
        Some(true)
    } else if any(&["false", "off", "no", "n", "0"]) {
        Some(false)
    } else {
        None
    }
}

/// Whether a value is there and means yes.
pub fn is_true(word: Option<&str>) -> bool {
    word.and_then(boolean).unwrap_or(false)
}

/// Why a number could not be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NotANumber {
    /// It is larger than 64 bits hold; the sign is known.
    TooLarge {
        /// Whether it is below zero.
        negative: bool,
    },
    /// No digits.
    NoDigits,
}

/// The leading integer of a text: blanks, a sign, digits; and what follows it.
pub fn leading_integer(text: &str) -> Result<(i64, &str), NotANumber> {
    let is_blank = |c: &u8| c.is_ascii_whitespace() || *c == b'\x0b';
    let rest = &text[text.bytes().take_while(is_blank).count()..];
    let (negative, digits_on) = match rest.as_bytes().first() {
        Some(b'-') => (true, &rest[1..]),
        Some(b'+') => (false, &rest[1..]),
        _ => (false, rest),
    };
    let end = digits_on.bytes().take_while(u8::is_ascii_digit).count();
    if end == 0 {
        return Err(NotANumber::NoDigits);
    }
    let mut value: i64 = 0;
    for digit in digits_on[..end].bytes() {
        let digit = i64::from(digit - b'0');
        let next = value
            .checked_mul(10)
            .and_then(|v| if negative { v.checked_sub(digit) } else { v.checked_add(digit) });
        value = next.ok_or(NotANumber::TooLarge { negative })?;
    }
    Ok((value, &digits_on[end..]))
}

/// The leading integer alone.
pub fn integer(text: &str) -> Option<i64> {
    leading_integer(text).ok().map(|(value, _)| value)
}

/// An integer of 32 bits, at least `min`; `min` where there is none.
pub fn int_at_least(text: Option<&str>, min: i32) -> i32 {
    let Some(text) = text else { return min };
    match leading_integer(text) {
        Ok((value, _)) => {
            i32::try_from(value.clamp(i64::from(min), i64::from(i32::MAX))).unwrap_or(min)
        }
        Err(NotANumber::TooLarge { negative: false }) => i32::MAX,
        Err(_) => min,
    }
}

/// What the colours of node health are worth.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Colours {
    /// Score of `red`.
    pub red: i32,
    /// Score of `yellow`.
    pub yellow: i32,
    /// Score of `green`.
    pub green: i32,
}

/// A score between -INFINITY and INFINITY; nothing when it is none.
pub fn score(text: &str, colours: &Colours) -> Option<i32> {
    match text {
        "INFINITY" | "+INFINITY" => return Some(INFINITY),
        "-INFINITY" => return Some(-INFINITY),
        _ => {}
    }
    for (word, value) in
        [("red", colours.red), ("yellow", colours.yellow), ("green", colours.green)]
    {
        if text.eq_ignore_ascii_case(word) {
            return Some(value);
        }
    }
    match leading_integer(text) {
        Ok((value, _)) => {
            let bounded = value.clamp(-i64::from(INFINITY), i64::from(INFINITY));
            i32::try_from(bounded).ok()
        }
        Err(NotANumber::TooLarge { negative }) => Some(if negative { -INFINITY } else { INFINITY }),
        Err(NotANumber::NoDigits) => None,
    }
}

/// The sum of two scores; -INFINITY wins over INFINITY.
pub fn add_scores(one: i32, two: i32) -> i32 {
    if one <= -INFINITY || two <= -INFINITY {
        -INFINITY
    } else if one >= INFINITY || two >= INFINITY {
        INFINITY
    } else {
        (one + two).clamp(-INFINITY, INFINITY)
    }
}

/// A score as it is shown.
pub fn readable_score(score: i32) -> String {
    if score >= INFINITY {
        "INFINITY".to_owned()
    } else if score <= -INFINITY {
        "-INFINITY".to_owned()
    } else {
        score.to_string()
    }
}

pub use ha_time::interval::{milliseconds, readable as readable_interval};

/// An interval in milliseconds: a duration with a unit or one of ISO 8601; 0 where it is none.
pub fn interval_ms(text: Option<&str>) -> u32 {
    text.and_then(ha_time::interval::interval_ms).unwrap_or(0)
}

/// Compares two versions, number by number; nothing is lower than all.
pub fn compare_versions(one: Option<&str>, two: Option<&str>) -> Ordering {
    let (Some(one), Some(two)) = (one, two) else { return one.is_some().cmp(&two.is_some()) };
    let part =
        |parts: &mut std::str::Split<'_, char>| parts.next().map(|p| integer(p).unwrap_or(0));
    let (mut ones, mut twos) = (one.split('.'), two.split('.'));
    loop {
        match (part(&mut ones), part(&mut twos)) {
            (None, None) => return Ordering::Equal,
            (a, b) => match a.unwrap_or(0).cmp(&b.unwrap_or(0)) {
                Ordering::Equal => {}
                unequal => return unequal,
            },
        }
    }
}

/// Compares names with the numbers in them as numbers, letters without case.
pub fn compare_names(one: &str, two: &str) -> Ordering {
    let (mut a, mut b) = (one.as_bytes(), two.as_bytes());
    while let (Some(&x), Some(&y)) = (a.first(), b.first()) {
        let order = if x.is_ascii_digit() && y.is_ascii_digit() {
            let (num_a, len_a) = number_at(a);
            let (num_b, len_b) = number_at(b);
            (a, b) = (&a[len_a..], &b[len_b..]);
            num_a.cmp(&num_b).then(len_a.cmp(&len_b))
        } else {
            (a, b) = (&a[1..], &b[1..]);
            x.to_ascii_lowercase().cmp(&y.to_ascii_lowercase())
        };
        if order != Ordering::Equal {
            return order;
        }
    }
    a.len().min(1).cmp(&b.len().min(1))
}

fn number_at(text: &[u8]) -> (u64, usize) {
    let len = text.iter().take_while(|c| c.is_ascii_digit()).count();
    let value = text[..len]
        .iter()
        .fold(0_u64, |sum, c| sum.saturating_mul(10).saturating_add(u64::from(c - b'0')));
    (value, len)
}
