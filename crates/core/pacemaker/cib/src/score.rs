//! Values that add to what is there: `x++` and `x+=5`.

use crate::level::Level;

const INFINITY: i64 = 1_000_000;

/// What setting an attribute to `value` leads to: nothing for the value as it
/// is. `old` is what it has; none: it has not been set.
///
/// Source: `expand_plus_plus` in Pacemaker's lib/common/xml.c (2.1.5),
/// `pcmk__xe_set_score` (2.1.9).
pub(crate) fn expand(level: Level, name: &str, value: &str, old: Option<&str>) -> Option<String> {
    let old = old?;
    let how = value.strip_prefix(name)?.strip_prefix('+')?;
    let add = match how.strip_prefix('=') {
        Some(number) => score(number),
        None if how.starts_with('+') => 1,
        None => return None,
    };
    Some(sum(level, score(old), add).to_string())
}

/// The result of an increment such as `value++` on an attribute that is not set,
/// counted from 0; nothing if `value` is no increment. Pacemaker 2.1.7 and older
/// apply this to whatever they find in the CIB.
pub fn expand_itself(name: &str, value: &str) -> Option<String> {
    expand(Level::LOWEST, name, value, Some("0"))
}

fn sum(level: Level, old: i64, add: i64) -> i64 {
    if level.is_lenient() {
        return (old + add).min(INFINITY);
    }
    if old <= -INFINITY || add <= -INFINITY {
        return -INFINITY;
    }
    if old >= INFINITY || add >= INFINITY {
        return INFINITY;
    }
    (old + add).clamp(-INFINITY, INFINITY)
}

/// A score as Pacemaker reads one; what is none is 0.
fn score(text: &str) -> i64 {
    let is = |name: &str| text.eq_ignore_ascii_case(name);
    if is("INFINITY") || is("+INFINITY") {
        return INFINITY;
    }
    if is("-INFINITY") || is("red") {
        return -INFINITY;
    }
    if is("yellow") || is("green") {
        return 0;
    }
    leading_number(text).unwrap_or(0).clamp(-INFINITY, INFINITY)
}

/// The number that a text begins with, as `strtoll` reads it; the nearest that
/// fits.
pub(crate) fn leading_number(text: &str) -> Option<i64> {
    let text = text.trim_start_matches([' ', '\t', '\n', '\u{b}', '\u{c}', '\r']);
    let (negative, digits) = match text.strip_prefix('-') {
        Some(digits) => (true, digits),
        None => (false, text.strip_prefix('+').unwrap_or(text)),
    };
    let end = digits.find(|c: char| !c.is_ascii_digit()).unwrap_or(digits.len());
    if end == 0 {
        return None;
    }
    let number = digits[..end].parse().unwrap_or(i64::MAX);
    Some(if negative { -number } else { number })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn increments_are_scores() {
        let at = |level, value, old| expand(level, "x", value, old);
        let new = Level::HIGHEST;
        assert_eq!(at(new, "x++", Some("5")).as_deref(), Some("6"));
        assert_eq!(at(new, "x+=3", Some("5")).as_deref(), Some("8"));
        assert_eq!(at(new, "x+=INFINITY", Some("5")).as_deref(), Some("1000000"));
        assert_eq!(at(new, "x+=1", Some("-INFINITY")).as_deref(), Some("-1000000"));
        assert_eq!(at(new, "x+=9", Some("word")).as_deref(), Some("9"));
        assert_eq!(at(new, "x+=99999999999999999999", Some("1")).as_deref(), Some("1000000"));
        for literal in ["y++", "x+", "x", "++", "x-=1", ""] {
            assert_eq!(at(new, literal, Some("5")), None, "{literal}");
        }
        assert_eq!(at(new, "x++", None), None);
        assert_eq!(at(Level::LOWEST, "x+=-5", Some("-INFINITY")).as_deref(), Some("-1000005"));
        assert_eq!(expand_itself("x", "x+=7").as_deref(), Some("7"));
    }

    #[test]
    fn numbers_are_what_a_text_begins_with() {
        assert_eq!(leading_number(" -12x"), Some(-12));
        assert_eq!(leading_number("+3"), Some(3));
        assert_eq!(leading_number("x3"), None);
        assert_eq!(leading_number("-"), None);
    }
}
